{{/* Creates the account `name`, unless the values in `account` select an existing one. Also takes `root`. */}}
{{- define "sluice.serviceAccountObject" -}}
{{- if and .name (or .account.create (not .account.name)) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .name }}
  {{- include "sluice.metadata" (dict "root" .root "annotations" .account.annotations) | nindent 2 }}
{{- else if .account.annotations }}
  {{- fail "serviceAccount.name selects an existing account, which the chart cannot annotate: remove serviceAccount.annotations, or set serviceAccount.create" }}
{{- end }}
{{- end }}

{{- include "sluice.serviceAccountObject" (dict "root" . "name" (include "sluice.serviceAccount" .) "account" (.Values.serviceAccount | default dict)) }}
