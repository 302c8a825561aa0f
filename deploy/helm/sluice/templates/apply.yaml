{{- define "sluice.applyScript" -}}
# The pods may still be starting. A broker that stays down must not block the file.
until sluice cluster health || ((SECONDS > 120)); do sleep 2; done
flags=()
{{- $registry := dict "name" "registry" "port" 8081 "command" "schema" }}
{{- $connect := dict "name" "connect" "port" 8083 "command" "connector" }}
{{- range $section, $service := dict "schemas" $registry "connectors" $connect }}
{{- if and (hasKey $.Values.apply.file $section) (get $.Values.services .name).enabled }}
{{- $address := printf "%s-%s:%d" (include "sluice.name" $) .name .port }}
{{- $variable := print "SLUICE_" (upper .name) }}
own=()
if [[ ! -v {{ $variable }} ]]; then
  {{- if $.Values.security.enabled }}
  password=$(node --print 'encodeURIComponent(process.env.CHART_SERVICES_PASSWORD)')
  export {{ $variable }}="https://sluice-services:$password@{{ $address }}"
  own=(--{{ .name }}-ca /etc/sluice/ca.crt)
  {{- else }}
  export {{ $variable }}=http://{{ $address }}
  {{- end }}
fi
until sluice {{ .command }} list "${own[@]}" >/dev/null || ((SECONDS > 240)); do sleep 2; done
flags+=("${own[@]}")
{{- end }}
{{- end }}
sluice apply --file /etc/sluice-job/cluster.json --execute {{- if .Values.apply.prune }} --prune{{ end }} "${flags[@]}"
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
{{- if and $.Values.security.enabled (or (hasKey . "schemas") (hasKey . "connectors")) }}
  {{- $source := dict "secretKeyRef" (dict "name" (include "sluice.passwordSecret" $) "key" "services") }}
  {{- $_ := set $job "env" (list (dict "name" "CHART_SERVICES_PASSWORD" "valueFrom" $source)) }}
{{- end }}
{{ include "sluice.job" (merge $job (dict "weight" 1 "retries" 2 "configMap" $name "secret" $.Values.apply.secret)) }}
{{- end }}
