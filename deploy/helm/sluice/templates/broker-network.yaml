{{- $name := include "sluice.name" . }}
{{- $external := .Values.external }}
# The bootstrap address.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $ "annotations" .Values.serviceAnnotations) | nindent 2 }}
spec:
  selector: {{- include "sluice.brokerLabels" . | nindent 4 }}
  ports: [{ name: kafka, port: 9092 }]
---
# A DNS name per broker. A broker that is not ready needs it to catch up, and may already lead partitions.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "sluice.brokerLabels" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092 }
    - { name: replication, port: 9093 }
    - { name: controller, port: 9192 }
{{- $shared := include "sluice.shared" . | fromJson }}
{{- if $shared.enabled }}
---
# Any broker serves every request here.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-shared
  {{- include "sluice.metadata" (dict "root" $ "annotations" $shared.annotations) | nindent 2 }}
spec:
  type: {{ $shared.type }}
  selector: {{- include "sluice.brokerLabels" . | nindent 4 }}
  ports:
    - name: kafka
      port: {{ $shared.port }}
      targetPort: 9095
      {{- if eq $shared.type "NodePort" }}
      nodePort: {{ $shared.port }}
      {{- end }}
  {{- with $shared.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
{{- end }}
{{- if $external.enabled }}
{{- range $id := until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external-{{ $id }}
  {{- include "sluice.metadata" (dict "root" $ "annotations" (toJson $external.annotations | replace "{id}" (toString $id) | fromJson)) | nindent 2 }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
  {{- if eq $external.type "NodePort" }}
  ports: [{ name: kafka, port: 9094, nodePort: {{ add $external.firstNodePort $id }} }]
  {{- else }}
  ports: [{ name: kafka, port: 9094 }]
  loadBalancerSourceRanges: {{ toJson $external.loadBalancerSourceRanges }}
  {{- end }}
{{- end }}
{{- end }}
