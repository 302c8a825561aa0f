{{- define "sluice.applyScript" -}}
# Helm starts this while the pods may still be starting.
until sluice cluster health; do sleep 2; done
sluice apply --file /etc/sluice-job/cluster.json --execute {{- if .Values.apply.prune }} --prune{{ end }}
{{- end }}

{{- with .Values.apply.file }}
{{- $name := print (include "sluice.name" $) "-apply" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" $ | nindent 4 }}
data:
  cluster.json: {{ toPrettyJson . | quote }}
---
{{- $job := dict "root" $ "name" "apply" "hook" "post-install,post-upgrade" "script" (include "sluice.applyScript" $) }}
{{ include "sluice.job" (merge $job (dict "retries" 2 "configMap" $name "secret" $.Values.apply.secret)) }}
{{- end }}
