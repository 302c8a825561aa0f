{{- define "sluice.applyScript" -}}
# The pods may still be starting. A broker that stays down must not block the file.
until sluice cluster health || ((SECONDS > 120)); do sleep 2; done
sluice apply --file /etc/sluice-job/cluster.json --execute {{- if .Values.apply.prune }} --prune{{ end }}
{{- end }}

{{- with .Values.apply.file }}
{{- $name := print (include "sluice.name" $) "-apply" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
data:
  cluster.json: {{ toPrettyJson . | quote }}
---
{{- /* The weight puts this after the job that unregisters removed brokers, which count as down until then. */}}
{{- $job := dict "root" $ "name" "apply" "hook" "post-install,post-upgrade" "script" (include "sluice.applyScript" $) }}
{{ include "sluice.job" (merge $job (dict "weight" 1 "retries" 2 "configMap" $name "secret" $.Values.apply.secret)) }}
{{- end }}
