{{- $name := include "sluice.name" . }}
{{- $external := .Values.external }}
{{- $shared := include "sluice.shared" . | fromJson }}
{{- $placement := include "sluice.brokerPlacement" . | fromYaml }}
{{- $values := include "sluice.podValues" (list . .Values.brokers $placement (pick .Values "initContainers")) | fromJson }}
{{- $pod := dict "root" . "values" $values }}
{{- $restores := (.Values.restore).enabled | default false }}
{{- $facts := dict "sluice/voters" (toString .Values.voters) "sluice/security" (toString .Values.security.enabled) "sluice/restore" (toString $restores) }}
{{- $recovery := include "sluice.recoveryToken" . }}
{{- with $recovery }}{{ $_ := set $facts "sluice/recovery" . }}{{ end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $ "labels" (include "sluice.brokerLabels" . | fromYaml) "annotations" $facts) | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No pod becomes ready without a quorum, so they must start together. Updates still replace one at a time.
  podManagementPolicy: Parallel
  {{- if eq (include "sluice.rolloutPolicy" .) "manual" }}
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  {{- else }}
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  {{- end }}
  selector:
    matchLabels: {{- include "sluice.brokerLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "sluice.brokerLabels" . | nindent 8 }}
        {{- include "sluice.entries" $values.podLabels | nindent 8 }}
      annotations:
        sluice/config: {{ (include (print .Template.BasePath "/broker-config.yaml") . | fromYaml).data | toJson | sha256sum }}
        {{- include "sluice.entries" $values.podAnnotations | nindent 8 }}
    spec:
      {{- include "sluice.podSpec" $pod | nindent 6 }}
      # A controlled shutdown moves the leaders and syncs every log.
      terminationGracePeriodSeconds: 120
      {{- if or $values.initContainers .Values.racks.enabled $restores $recovery }}
      initContainers:
        {{- include "sluice.initContainers" $pod | nindent 8 }}
        {{- if .Values.racks.enabled }}
        {{- include "sluice.rackContainer" $pod | nindent 8 }}
        {{- end }}
        {{- if $recovery }}
        {{- include "sluice.recoverContainer" $pod | nindent 8 }}
        {{- end }}
        {{- if $restores }}
        {{- include "sluice.restoreContainer" $pod | nindent 8 }}
        {{- end }}
      {{- end }}
      containers:
        - name: broker
          {{- include "sluice.container" $pod | nindent 10 }}
          args:
            - bash
            - -euc
            - |
              id=${HOSTNAME##*-}
              host=$HOSTNAME.{{ include "sluice.nodeDomain" . }}
              options=(--node-id "$id" --advertise "CLIENT://$host:9092" --advertise "REPLICATION://$host:9093")
              {{- if $external.enabled }}
              {{- if eq $external.type "NodePort" }}
              port=$(({{ $external.firstNodePort }} + id))
              {{- else }}
              port=9094
              {{- end }}
              options+=(--advertise "EXTERNAL://{{ $external.host | default "$NODE_IP" | replace "{id}" "${id}" }}:$port")
              {{- end }}
              {{- if $shared.enabled }}
              options+=(--advertise SHARED://{{ $shared.host }}:{{ $shared.port }})
              {{- end }}
              {{- if .Values.racks.enabled }}
              options+=(--rack "$(cat /tmp/rack)")
              {{- end }}
              exec sluice start --config /etc/sluice/server.properties "${options[@]}"
          env:
            - { name: SLUICE_COMMAND_CONFIG, value: /etc/sluice/client.properties }
            - { name: NODE_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
            {{- if .Values.security.enabled }}
            - name: ADMIN_PASSWORD
              valueFrom: { secretKeyRef: { name: {{ include "sluice.passwordSecret" . }}, key: admin } }
            - name: SERVICES_PASSWORD
              valueFrom: { secretKeyRef: { name: {{ include "sluice.passwordSecret" . }}, key: services } }
            - name: SLUICE_SASL_SCRAM_INITIAL_USERS
              value: SCRAM-SHA-512=[name=admin,password="$(ADMIN_PASSWORD)"];SCRAM-SHA-512=[name=sluice-services,password="$(SERVICES_PASSWORD)"]
            {{- end }}
          {{- include "sluice.brokerAccess" . | indent 10 }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: metrics, containerPort: 9644 }
          # A pod is not ready until this has passed once, so a rolling restart waits for its replicas to catch up.
          # That may take hours, and a restart would not help, so the probe never gives up.
          startupProbe:
            exec: { command: [bash, /etc/sluice-probe/startup] }
            periodSeconds: 2
            timeoutSeconds: 30
            failureThreshold: 1000000000
          # Liveness depends on no other broker, so one failure does not spread. Nor does readiness, except with a shared
          # address: its Service must drop a broker that is fenced or cut off, because that broker closes every connection.
          readinessProbe:
            httpGet: { port: metrics, path: {{ if (include "sluice.shared" . | fromJson).enabled }}/health/shared-address{{ else }}/readyz{{ end }} }
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { port: metrics, path: /livez }
            timeoutSeconds: 10
            failureThreshold: 6
      volumes:
        {{- include "sluice.brokerVolumes" $pod | nindent 8 }}
        {{- if .Values.racks.enabled }}
        {{- include "sluice.apiVolume" . | nindent 8 }}
        {{- end }}
  # These are immutable, so they get no common labels or annotations.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ .Values.storage.size }} } }
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "sluice.brokerLabels" . | nindent 6 }}
