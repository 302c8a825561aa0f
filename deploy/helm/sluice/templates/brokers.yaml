{{- $name := include "sluice.name" . }}
{{- $external := .Values.external }}
{{- $store := .Values.objectStore }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.brokerLabels" . | nindent 4 }}
  annotations:
    sluice/voters: {{ quote .Values.voters }}
    sluice/security: {{ quote .Values.security.enabled }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No pod becomes ready without a quorum, so they must start together. Updates still replace one at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "sluice.brokerLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "sluice.brokerLabels" . | nindent 8 }}
      annotations:
        sluice/config: {{ include (print .Template.BasePath "/broker-config.yaml") . | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "sluice.podSpec" . | nindent 6 }}
      # A controlled shutdown moves the leaders and syncs every log.
      terminationGracePeriodSeconds: 120
      affinity:
        podAntiAffinity:
          {{- $brokers := dict "matchLabels" (include "sluice.brokerLabels" . | fromYaml) }}
          {{- $sameNode := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $brokers }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $sameNode }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: {{ toJson $sameNode }} }]
          {{- end }}
      {{- if .Values.racks.enabled }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.racks.nodeLabel }}
          labelSelector: {{ toJson $brokers }}
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
      initContainers: {{- include "sluice.rackContainer" . | nindent 8 }}
      {{- end }}
      {{- with include "sluice.serviceAccount" . }}
      serviceAccountName: {{ . }}
      {{- end }}
      containers:
        - name: broker
          {{- include "sluice.container" . | nindent 10 }}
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
            {{- if $store.credentialsSecret }}
            # Unlike the variables from the same Secret, its files follow a rotation.
            - { name: SLUICE_OBJECT_STORE_CREDENTIALS_PATH, value: /etc/sluice-store }
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with $store.credentialsSecret }}
          envFrom: [{ secretRef: { name: {{ . }} } }]
          {{- end }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: metrics, containerPort: 9644 }
          # A pod is not ready until this has passed once, so a rolling restart waits for its replicas to catch up.
          # That may take hours, and a restart would not help, so the probe never gives up.
          startupProbe:
            httpGet: { port: metrics, path: /health/in-sync }
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 1000000000
          # These two depend on no other broker, so one failure does not spread.
          readinessProbe:
            httpGet: { port: metrics, path: /readyz }
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { port: metrics, path: /livez }
            timeoutSeconds: 10
            failureThreshold: 6
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/sluice }
            {{- if $store.keySecret }}
            - { name: key, mountPath: /etc/sluice-key }
            {{- end }}
            {{- if $store.credentialsSecret }}
            - { name: store, mountPath: /etc/sluice-store }
            {{- end }}
      volumes:
        {{- include "sluice.nodeVolumes" . | nindent 8 }}
        {{- with $store.credentialsSecret }}
        - { name: store, secret: { secretName: {{ . }}, defaultMode: 0440 } }
        {{- end }}
        {{- with $store.keySecret }}
        - { name: key, secret: { secretName: {{ . }}, defaultMode: 0440 } }
        {{- end }}
        {{- if .Values.racks.enabled }}
        {{- include "sluice.rackVolume" . | nindent 8 }}
        {{- end }}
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
  labels: {{- include "sluice.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "sluice.brokerLabels" . | nindent 6 }}
