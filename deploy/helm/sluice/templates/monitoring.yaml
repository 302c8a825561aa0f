{{- $name := include "sluice.name" . }}
{{- $monitoring := .Values.monitoring }}

{{- if $monitoring.podMonitors }}
{{- /* Each monitor is one job, which the alerts take to be one cluster. With security, the services' metrics need a login. */}}
{{- $ports := dict "broker" "metrics" }}
{{- if not .Values.security.enabled }}{{ $_ := set $ports "service" "http" }}{{ end }}
{{- range $component, $port := $ports }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}-{{ $component }}s
  {{- include "sluice.metadata" (dict "root" $ "labels" $monitoring.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "sluice.labels" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $component }}
  podMetricsEndpoints:
    - port: {{ $port }}
      # A pod's address changes with each restart, and its name does not.
      relabelings: [{ action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance }]
{{- end }}
{{- end }}

{{- if $monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $ "labels" $monitoring.labels) | nindent 2 }}
spec: {{- .Files.Get "monitoring/alerts.yml" | nindent 2 }}
{{- end }}

{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  {{- include "sluice.metadata" (dict "root" $ "labels" (dict "grafana_dashboard" "1")) | nindent 2 }}
data:
  sluice.json: {{ .Files.Get "monitoring/grafana-dashboard.json" | quote }}
{{- end }}
