{{/* The users and ACLs of `logins`, as a file of `sluice apply` in JSON. */}}
{{- define "sluice.loginsFile" -}}
{{- $users := list }}
{{- $acls := list }}
{{- range $user, $rights := .Values.logins }}
  {{- $users = append $users (dict "name" $user "password" (printf "${env:CHART_LOGIN_%d}" (len $users))) }}
  {{- range $rights }}{{ $acls = append $acls (merge (dict "principal" $user) .) }}{{ end }}
{{- end }}
{{- dict "users" $users "acls" $acls | toJson }}
{{- end }}

{{- range $user, $_ := .Values.logins }}
{{- $name := printf "%s-login-%s" (include "sluice.name" $) $user }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
data:
  password: {{ dig "data" "password" (randAlphaNum 32 | b64enc) (lookup "v1" "Secret" $.Release.Namespace $name) }}
{{- end }}
