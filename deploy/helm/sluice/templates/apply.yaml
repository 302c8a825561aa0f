{{- define "sluice.applyScript" -}}
# The pods may still be starting. A broker that stays down must not block the file.
until sluice cluster health || ((SECONDS > 120)); do sleep 2; done
{{- if .Values.logins }}
sluice apply --file /etc/sluice-job/logins.json --reset-passwords --execute
{{- end }}
{{- if .Values.apply.file }}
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
{{- end }}

{{- if or .Values.apply.file .Values.logins }}
{{- $name := print (include "sluice.name" $) "-apply" }}
{{- $logins := include "sluice.loginsFile" . | fromJson }}
{{- $file := deepCopy .Values.apply.file }}
{{- /* Pruning keeps only what the file's sections list. */}}
{{- range $section, $entries := $logins }}
  {{- if and $entries (hasKey $file $section) }}
    {{- $own := get $file $section }}
    {{- if kindIs "map" $own }}
      {{- range $entries }}{{ $_ := set $own .name (omit . "name") }}{{ end }}
    {{- else }}
      {{- $_ := set $file $section (concat ($own | default list) $entries) }}
    {{- end }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
data:
  cluster.json: {{ toPrettyJson $file | quote }}
  {{- if .Values.logins }}
  logins.json: {{ toPrettyJson $logins | quote }}
  {{- end }}
---
{{- /* The weight puts this after the job that unregisters removed brokers, which count as down until then. */}}
{{- $job := dict "root" $ "name" "apply" "hook" "post-install,post-upgrade" "script" (include "sluice.applyScript" $) }}
{{- $env := list }}
{{- range $index, $user := $logins.users }}
  {{- $source := dict "secretKeyRef" (dict "name" (printf "%s-login-%s" (include "sluice.name" $) $user.name) "key" "password") }}
  {{- $env = append $env (dict "name" (print "CHART_LOGIN_" $index) "valueFrom" $source) }}
{{- end }}
{{- if and $.Values.security.enabled (or (hasKey $file "schemas") (hasKey $file "connectors")) }}
  {{- $source := dict "secretKeyRef" (dict "name" (include "sluice.passwordSecret" $) "key" "services") }}
  {{- $env = append $env (dict "name" "CHART_SERVICES_PASSWORD" "valueFrom" $source) }}
{{- end }}
{{- $_ := set $job "env" $env }}
{{ include "sluice.job" (merge $job (dict "weight" 1 "retries" 2 "configMap" $name "secret" $.Values.apply.secret)) }}
{{- end }}
