{{/*
Runs `script` as a Helm hook, with the rights of a node. Takes `root`, `name`, `hook` and `script`, and optionally `weight`,
`retries`, `isConfigOptional`, a `configMap` to mount and a `secret` and `env` for its environment.
*/}}
{{- define "sluice.job" -}}
{{- $resources := dict "requests" (dict "cpu" "100m" "memory" "128Mi") "limits" (dict "memory" "512Mi") }}
{{- $values := include "sluice.podValues" (list .root (dict "resources" $resources) .root.Values.jobs) | fromJson }}
{{- $pod := dict "root" .root "values" $values -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "sluice.name" .root }}-{{ .name }}
  {{- $hook := dict "helm.sh/hook" .hook "helm.sh/hook-weight" (.weight | default 0 | toString) }}
  {{- $_ := set $hook "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
  {{- $_ := set $hook "helm.sh/hook-output-log-policy" "hook-failed" }}
  {{- include "sluice.metadata" (dict "root" .root "annotations" $hook) | nindent 2 }}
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
            {{- if .configMap }}
            - { name: job, mountPath: /etc/sluice-job }
            {{- end }}
            {{- include "sluice.entries" $values.extraVolumeMounts | nindent 12 }}
      volumes:
        {{- include "sluice.nodeVolumes" . | nindent 8 }}
        {{- include "sluice.entries" $values.extraVolumes | nindent 8 }}
        {{- with .configMap }}
        - { name: job, configMap: { name: {{ . }} } }
        {{- end }}
{{- end }}
