{{- define "sluice.name" -}}
{{- $name := contains "sluice" .Release.Name | ternary .Release.Name (print .Release.Name "-sluice") -}}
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

{{- define "sluice.labels" -}}
app.kubernetes.io/name: sluice
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "sluice.brokerLabels" -}}
{{ include "sluice.labels" . }}
app.kubernetes.io/component: broker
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

{{/* What all pods have in common. */}}
{{- define "sluice.podSpec" -}}
automountServiceAccountToken: false
# Sluice would read variables such as SLUICE_PORT as configs.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{/* What all containers have in common. */}}
{{- define "sluice.container" -}}
image: {{ .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The volumes that brokers and jobs share. */}}
{{- define "sluice.nodeVolumes" -}}
- { name: tmp, emptyDir: {} }
- name: config
  projected:
    defaultMode: 0440
    sources:
      - configMap: { name: {{ include "sluice.name" . }} }
      {{- if .Values.security.enabled }}
      - secret: { name: {{ include "sluice.nodeCertificateSecret" . }} }
      {{- end }}
{{- end }}

{{/*
Runs `script` as a Helm hook, with the rights of a node. Takes `root`, `name`, `hook` and `script`, and optionally `weight`,
`retries`, a `configMap` to mount and a `secret` for its environment.
*/}}
{{- define "sluice.job" -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "sluice.name" .root }}-{{ .name }}
  labels: {{- include "sluice.labels" .root | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-weight: {{ .weight | default 0 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: {{ .retries | default 0 }}
  activeDeadlineSeconds: 3600
  template:
    metadata:
      labels: {{- include "sluice.labels" .root | nindent 8 }}
      annotations: {{ toJson .root.Values.podAnnotations }}
    spec:
      {{- include "sluice.podSpec" .root | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: {{ .name }}
          {{- include "sluice.container" .root | nindent 10 }}
          args:
            - bash
            - -euc
            - |
              {{- .script | trim | nindent 14 }}
          env:
            - { name: SLUICE_COMMAND_CONFIG, value: /etc/sluice/client.properties }
          {{- with .secret }}
          envFrom: [{ secretRef: { name: {{ . }} } }]
          {{- end }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/sluice }
            {{- if .configMap }}
            - { name: job, mountPath: /etc/sluice-job }
            {{- end }}
      volumes:
        {{- include "sluice.nodeVolumes" .root | nindent 8 }}
        {{- with .configMap }}
        - { name: job, configMap: { name: {{ . }} } }
        {{- end }}
{{- end }}

{{/* The brokers' service account. Empty for the namespace's default one. */}}
{{- define "sluice.serviceAccount" -}}
{{- $account := .Values.serviceAccount }}
{{- if or $account.name $account.annotations .Values.racks.enabled }}
{{- $account.name | default (include "sluice.name" .) }}
{{- end }}
{{- end }}
