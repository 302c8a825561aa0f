{{/* Restores the backup into the volume of pod 0, and keeps the other brokers from starting until then. Takes `root` and `values`. */}}
{{- define "sluice.restoreContainer" -}}
{{- $values := .root.Values }}
{{- $configs := dict }}
{{- range $key, $value := pick $values.objectStore "url" "region" "endpoint" }}
  {{- if $value }}{{ $_ := set $configs (print "object.store." $key) $value }}{{ end }}
{{- end }}
{{- range $key, $value := $values.config }}
  {{- if hasPrefix "object.store." $key }}{{ $_ := set $configs $key $value }}{{ end }}
{{- end -}}
- name: restore
  {{- include "sluice.container" . | nindent 2 }}
  args:
    - bash
    - -euc
    - {{ .root.Files.Get "scripts/restore" | quote }}
    - restore
    - {{ print "--from=" ($values.restore.from | default $values.objectStore.url) | quote }}
    {{- if $values.objectStore.keySecret }}
    - --key-file=/etc/sluice-key/key
    {{- end }}
    {{- include "sluice.entries" $values.restore.args | nindent 4 }}
  env:
    - { name: DATA_DIR, value: /data }
    - { name: VOTERS, value: {{ quote $values.voters }} }
    - { name: NODE_DOMAIN, value: {{ include "sluice.nodeDomain" .root }} }
    {{- range $key, $value := $configs }}
    - { name: SLUICE_{{ upper $key | replace "." "_" }}, value: {{ include "sluice.configValue" $value | quote }} }
    {{- end }}
  {{- include "sluice.brokerAccess" .root | indent 2 }}
{{- end }}
