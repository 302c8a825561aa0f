{{/* The chart's scheduling rules with the user's added, and the service account. */}}
{{- define "sluice.brokerPlacement" -}}
{{- $brokers := dict "matchLabels" (include "sluice.brokerLabels" . | fromYaml) }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $brokers }}
{{- if eq .Values.antiAffinity "preferred" }}{{ $term = dict "weight" 100 "podAffinityTerm" $term }}{{ end }}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- $rules := $affinity.podAntiAffinity | default dict }}
{{- $key := print .Values.antiAffinity "DuringSchedulingIgnoredDuringExecution" }}
{{- $_ := set $rules $key (prepend (get $rules $key | default list) $term) -}}
affinity: {{ set $affinity "podAntiAffinity" $rules | toJson }}
topologySpreadConstraints:
  {{- if .Values.racks.enabled }}
  - topologyKey: {{ .Values.racks.nodeLabel }}
    labelSelector: {{ toJson $brokers }}
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
  {{- end }}
  {{- include "sluice.entries" .Values.topologySpreadConstraints | nindent 2 }}
serviceAccountName: {{ include "sluice.serviceAccount" . | quote }}
{{- end }}

{{/*
What a broker shares with the restore and the rehearsal: its volumes, and its access to the bucket. This continues the container's `env`.
*/}}
{{- define "sluice.brokerAccess" -}}
{{- $store := .Values.objectStore }}
  {{- if $store.credentialsSecret }}
  # Unlike the variables from the same Secret, its files follow a rotation.
  - { name: SLUICE_OBJECT_STORE_CREDENTIALS_PATH, value: /etc/sluice-store }
  {{- end }}
  {{- include "sluice.entries" .Values.env | nindent 2 }}
{{- include "sluice.envFrom" (dict "secret" $store.credentialsSecret "sources" .Values.envFrom) | nindent 0 }}
resources: {{ toJson .Values.resources }}
volumeMounts:
  - { name: data, mountPath: /data }
  - { name: tmp, mountPath: /tmp }
  - { name: config, mountPath: /etc/sluice }
  - { name: probe, mountPath: /etc/sluice-probe }
  {{- if $store.keySecret }}
  - { name: key, mountPath: /etc/sluice-key }
  {{- end }}
  {{- if $store.credentialsSecret }}
  - { name: store, mountPath: /etc/sluice-store }
  {{- end }}
  {{- include "sluice.entries" .Values.extraVolumeMounts | nindent 2 }}
{{- end }}

{{/* The volumes of sluice.brokerAccess, except `data`. Takes `root`. */}}
{{- define "sluice.brokerVolumes" -}}
{{- $values := .root.Values -}}
{{ include "sluice.nodeVolumes" . }}
- { name: probe, configMap: { name: {{ include "sluice.name" .root }}-probe } }
{{- with $values.objectStore.credentialsSecret }}
- { name: store, secret: { secretName: {{ . }}, defaultMode: 0440 } }
{{- end }}
{{- with $values.objectStore.keySecret }}
- { name: key, secret: { secretName: {{ . }}, defaultMode: 0440 } }
{{- end }}
{{ include "sluice.entries" $values.extraVolumes }}
{{- end }}
