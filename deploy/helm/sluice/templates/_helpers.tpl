{{- define "sluice.name" -}}
{{- $base := .Values.nameOverride | default "sluice" -}}
{{- $name := .Values.fullnameOverride | default (contains $base .Release.Name | ternary .Release.Name (print .Release.Name "-" $base)) -}}
{{- /* This leaves room for the suffixes within Kubernetes' limit of 52 characters for a StatefulSet. */ -}}
{{- $name | trunc 43 | trimSuffix "-" -}}
{{- end }}

{{- define "sluice.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Every broker pod has a DNS name below this one. */}}
{{- define "sluice.nodeDomain" -}}
{{ include "sluice.name" . }}-nodes.{{ include "sluice.domain" . }}
{{- end }}

{{/* Selectors are immutable, so no value may change these. */}}
{{- define "sluice.labels" -}}
app.kubernetes.io/name: sluice
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "sluice.brokerLabels" -}}
{{ include "sluice.labels" . }}
app.kubernetes.io/component: broker
{{- end }}

{{/* An object's labels and annotations. Takes `root`, and optionally its own `labels` and `annotations`. */}}
{{- define "sluice.metadata" -}}
{{- $values := .root.Values -}}
labels: {{ merge (include "sluice.labels" .root | fromYaml) (.labels | default dict) ($values.commonLabels | default dict) | toJson }}
{{- with merge dict (.annotations | default dict) ($values.commonAnnotations | default dict) }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "sluice.rolloutPolicy" -}}
{{ (.Values.rollout).policy | default "safe" }}
{{- end }}

{{/* The values of `shared` as JSON, with the defaults that `helm upgrade --reuse-values` hides. */}}
{{- define "sluice.shared" -}}
{{ merge dict (.Values.shared | default dict) (dict "type" "ClusterIP" "host" "localhost" "port" 9092) | toJson }}
{{- end }}

{{/* The bytes of a size, which Kubernetes may have spelt differently, as 1536Mi for 1.5Gi. */}}
{{- define "sluice.bytes" -}}
{{- $units := dict "" 1.0 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024.0 "Mi" 1048576.0 "Gi" 1073741824.0 "Ti" 1099511627776.0 "Pi" 1125899906842624.0 "m" 0.001 }}
{{- mulf (regexFind "^[0-9.]+" .) (get $units (regexFind "[A-Za-z]*$" .) | default 0) | ceil | int64 }}
{{- end }}

{{/* A config's value. Helm would print a large number as 1e+06. */}}
{{- define "sluice.configValue" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}

{{- define "sluice.passwordSecret" -}}
{{ .Values.security.passwordSecret | default (print (include "sluice.name" .) "-passwords") }}
{{- end }}

{{- define "sluice.nodeCertificateSecret" -}}
{{ .Values.security.nodeCertificateSecret | default (print (include "sluice.name" .) "-node-tls") }}
{{- end }}

{{/* Changes three times within a certificate's lifetime, and with its revision. */}}
{{- define "sluice.certificatePeriod" -}}
{{- $days := .Values.security.certificateDays -}}
{{ int .Values.security.certificateRevision }}-{{ div (now | unixEpoch) (div (mul $days 86400) 3) }}
{{- end }}

{{/* The volumes that brokers and jobs share. Takes `root`, and optionally `isConfigOptional`. */}}
{{- define "sluice.nodeVolumes" -}}
- { name: tmp, emptyDir: {} }
- name: config
  projected:
    defaultMode: 0440
    sources:
      {{- $optional := .isConfigOptional | default false }}
      - configMap: { name: {{ include "sluice.name" .root }}, optional: {{ $optional }} }
      {{- if .root.Values.security.enabled }}
      - secret: { name: {{ include "sluice.nodeCertificateSecret" .root }}, optional: {{ $optional }} }
      {{- end }}
{{- end }}

{{/* The brokers' service account. Empty for the namespace's default one. */}}
{{- define "sluice.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict }}
{{- if or $account.create $account.name $account.annotations .Values.racks.enabled }}
{{- $account.name | default (include "sluice.name" .) }}
{{- end }}
{{- end }}
