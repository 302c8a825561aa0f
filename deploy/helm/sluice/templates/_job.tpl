{{/*
Runs `script` with the rights of a node. Takes `root`, `name` and `script`, and optionally a Helm `hook`, `weight`, `retries`,
`isConfigOptional`, a `configMap` to mount, a `secret` and `env` for its environment, and an `apiAccount` for calls to Kubernetes.
*/}}
{{- define "sluice.job" -}}
{{- $resources := dict "requests" (dict "cpu" "100m" "memory" "128Mi") "limits" (dict "memory" "512Mi") }}
{{- $values := include "sluice.podValues" (list .root (dict "resources" $resources) .root.Values.jobs) | fromJson }}
{{- with .apiAccount }}{{ $_ := set $values "serviceAccountName" . }}{{ end }}
{{- $pod := dict "root" .root "values" $values -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "sluice.name" .root }}-{{ .name }}
  {{- $hook := dict "helm.sh/hook" .hook "helm.sh/hook-weight" (.weight | default 0 | toString) }}
  {{- $_ := set $hook "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
  {{- $_ := set $hook "helm.sh/hook-output-log-policy" "hook-failed" }}
  {{- include "sluice.metadata" (dict "root" .root "annotations" (empty .hook | ternary dict $hook)) | nindent 2 }}
spec:
  backoffLimit: {{ .retries | default 0 }}
  activeDeadlineSeconds: 3600
  template:
    metadata:
      labels: {{- include "sluice.labels" .root | nindent 8 }}
        {{- include "sluice.entries" $values.podLabels | nindent 8 }}
      annotations: {{ toJson $values.podAnnotations }}
    spec:
      {{- include "sluice.podSpec" $pod | nindent 6 }}
      restartPolicy: Never
      {{- with include "sluice.initContainers" $pod }}
      initContainers: {{- . | nindent 8 }}
      {{- end }}
      containers:
        - name: {{ .name }}
          {{- include "sluice.container" $pod | nindent 10 }}
          args:
            - bash
            - -euc
            - |
              {{- .script | trim | nindent 14 }}
          env:
            - { name: SLUICE_COMMAND_CONFIG, value: /etc/sluice/client.properties }
            {{- include "sluice.entries" (concat (.env | default list) ($values.env | default list)) | nindent 12 }}
          {{- include "sluice.envFrom" (dict "secret" .secret "sources" $values.envFrom) | nindent 10 }}
          resources: {{ toJson $values.resources }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/sluice }
            {{- if .apiAccount }}
            - { name: api, mountPath: /run/api }
            {{- end }}
            {{- if .configMap }}
            - { name: job, mountPath: /etc/sluice-job }
            {{- end }}
            {{- include "sluice.entries" $values.extraVolumeMounts | nindent 12 }}
      volumes:
        {{- include "sluice.nodeVolumes" . | nindent 8 }}
        {{- include "sluice.entries" $values.extraVolumes | nindent 8 }}
        {{- if .apiAccount }}
        {{- include "sluice.apiVolume" . | nindent 8 }}
        {{- end }}
        {{- with .configMap }}
        - { name: job, configMap: { name: {{ . }} } }
        {{- end }}
{{- end }}
