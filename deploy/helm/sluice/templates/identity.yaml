{{- /* The volumes are found by name, so brokers with another name would start an empty cluster. */}}
{{- $name := include "sluice.name" . }}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $hasVolumes := not (empty $existing) }}

{{- if not $existing }}
  {{- $selector := include "sluice.brokerLabels" . | fromYaml }}
  {{- $previous := "" }}
  {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
    {{- $owner := regexReplaceAll "^data-(.+)-[0-9]+$" .metadata.name "${1}" }}
    {{- $labels := pick (.metadata.labels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" }}
    {{- if and (eq $owner $name) (ne $owner .metadata.name) }}
      {{- $hasVolumes = true }}
    {{- else if deepEqual $labels $selector }}
      {{- $previous = $owner }}
    {{- end }}
  {{- end }}
  {{- if and $previous (or .Release.IsUpgrade (not $hasVolumes)) }}
    {{- fail (printf "the name must stay %s: brokers named %s would not find the volumes data-%s-N. Set fullnameOverride=%s" $previous $name $previous $previous) }}
  {{- end }}
{{- end }}

{{- if and (.Values.restore).enabled $hasVolumes (ne (dig "metadata" "annotations" "sluice/restore" "" $existing) "true") }}
  {{- fail (printf "restore.enabled needs a new cluster, but the volumes data-%s-N exist. Restore in another namespace, or uninstall the release and delete those claims" $name) }}
{{- end }}
# `helm template` cannot look for the volumes. Kubernetes then reports a change of the name, by refusing to update this.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-name-must-not-change
  {{- include "sluice.metadata" (dict "root" . "annotations" (dict "argocd.argoproj.io/sync-wave" "-1")) | nindent 2 }}
immutable: true
data: { name: {{ quote $name }} }
