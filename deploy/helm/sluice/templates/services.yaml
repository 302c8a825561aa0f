{{- $name := include "sluice.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $domain := include "sluice.domain" . }}
{{- $security := .Values.security }}
{{- $scheme := $security.enabled | ternary "https" "http" }}
{{- $ports := dict "console" 8080 "registry" 8081 "rest" 8082 "connect" 8083 "sql" 8088 }}
{{- $uses := dict "registry" list "rest" (list "registry") "connect" (list "registry") "sql" (list "registry" "connect") "console" (list "registry" "connect" "sql") }}
# A DNS name per instance. Instances forward requests to each other by it, which is why they are StatefulSets.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-services
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "sluice.labels" . | nindent 4 }}
    app.kubernetes.io/component: service

{{- range $service, $own := .Values.services }}
{{- if $own.enabled }}
{{- $values := include "sluice.podValues" (list $ $.Values.serviceDefaults $own) | fromJson }}
{{- $pod := dict "root" $ "values" $values }}
{{- $host := print $name "-" $service }}
{{- $port := get $ports $service }}
{{- $labels := printf "%s\napp.kubernetes.io/component: service\nsluice/service: %s" (include "sluice.labels" $) $service }}
{{- $account := $values.serviceAccount | default dict }}
{{- if or $account.create $account.name $account.annotations }}
  {{- $_ := set $values "serviceAccountName" ($account.name | default $host) }}
  {{- include "sluice.serviceAccountObject" (dict "root" $ "name" $values.serviceAccountName "account" $account) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $host }}
  {{- include "sluice.metadata" (dict "root" $ "labels" (fromYaml $labels) "annotations" $values.serviceAnnotations) | nindent 2 }}
spec:
  selector: {{- $labels | nindent 4 }}
  ports: [{ name: http, port: {{ $port }} }]
  # The console's sessions and the REST Proxy's consumers live in one instance.
  sessionAffinity: ClientIP
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $host }}
  {{- include "sluice.metadata" (dict "root" $ "labels" (fromYaml $labels)) | nindent 2 }}
spec:
  replicas: {{ $values.replicas }}
  serviceName: {{ $name }}-services
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
        {{- include "sluice.entries" $values.podLabels | nindent 8 }}
      annotations:
        {{- if $security.enabled }}
        # A service loads its certificate only when it starts.
        sluice/certificate: {{ include "sluice.certificatePeriod" $ | quote }}
        {{- end }}
        {{- include "sluice.entries" $values.podAnnotations | nindent 8 }}
    spec:
      {{- include "sluice.podSpec" $pod | nindent 6 }}
      {{- with include "sluice.initContainers" $pod }}
      initContainers: {{- . | nindent 8 }}
      {{- end }}
      containers:
        - name: {{ $service }}
          {{- include "sluice.container" $pod | nindent 10 }}
          args:
            {{- if $security.enabled }}
            - bash
            - -euc
            - |
              cat >/tmp/client.properties <<END
              bootstrap.servers=$SLUICE_BOOTSTRAP
              security.protocol=SASL_SSL
              ssl.truststore.type=PEM
              ssl.truststore.location=/etc/sluice/ca.crt
              sasl.mechanism=SCRAM-SHA-512
              sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="sluice-services" password="$PASSWORD";
              END
              exec "$0" "$@" --command-config /tmp/client.properties --kafka-logins
            {{- end }}
            - sluice
            - {{ $service }}
            - start
            - --listen={{ $scheme }}://0.0.0.0:{{ $port }}
            - --set=host.name=$(POD_NAME).{{ $name }}-services.{{ $domain }}
            - --set=allowed.hosts={{ $host }},{{ $host }}.{{ $namespace }},{{ $host }}.{{ $namespace }}.svc,{{ $host }}.{{ $domain }}
            {{- range $other := get $uses $service }}
            {{- if (get $.Values.services $other).enabled }}
            - --{{ $other }}={{ $scheme }}://{{ $name }}-{{ $other }}:{{ get $ports $other }}
            {{- end }}
            {{- end }}
            {{- if eq $service "sql" }}
            - --set=ksql.streams.state.dir=/data/sql
            {{- end }}
            {{- if $security.enabled }}
            {{- $prefix := eq $service "connect" | ternary "listeners.https." "" }}
            - --set={{ $prefix }}ssl.keystore.type=PEM
            - --set={{ $prefix }}ssl.keystore.location=/etc/sluice/tls-combined.pem
            - --set={{ $prefix }}ssl.truststore.type=PEM
            - --set={{ $prefix }}ssl.truststore.location=/etc/sluice/ca.crt
            {{- end }}
            {{- /* $values has passed through JSON, which rounds 64-bit integers. */}}
            {{- range $key, $value := dig "config" $.Values.serviceDefaults.config $own }}
            - {{ printf "--set=%s=%s" $key (include "sluice.configValue" $value) | quote }}
            {{- end }}
          env:
            - { name: SLUICE_BOOTSTRAP, value: "{{ $name }}:9092" }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            {{- if $security.enabled }}
            - name: PASSWORD
              valueFrom: { secretKeyRef: { name: {{ include "sluice.passwordSecret" $ }}, key: services } }
            {{- end }}
            {{- include "sluice.entries" $values.env | nindent 12 }}
          {{- include "sluice.envFrom" (dict "sources" $values.envFrom) | nindent 10 }}
          ports: [{ name: http, containerPort: {{ $port }} }]
          # A service listens only once it has reached the brokers and read its state.
          startupProbe:
            httpGet: { port: http, path: /readyz, scheme: {{ upper $scheme }} }
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 3600
          readinessProbe:
            httpGet: { port: http, path: /readyz, scheme: {{ upper $scheme }} }
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { port: http, path: /livez, scheme: {{ upper $scheme }} }
            timeoutSeconds: 10
            failureThreshold: 6
          resources: {{ toJson $values.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            {{- if $security.enabled }}
            - { name: tls, mountPath: /etc/sluice }
            {{- end }}
            {{- include "sluice.entries" $values.extraVolumeMounts | nindent 12 }}
      volumes:
        - { name: data, emptyDir: {} }
        - { name: tmp, emptyDir: {} }
        {{- if $security.enabled }}
        - name: tls
          secret:
            secretName: {{ $security.serviceCertificateSecret | default (print $name "-service-tls") }}
            defaultMode: 0440
        {{- end }}
        {{- include "sluice.entries" $values.extraVolumes | nindent 8 }}
{{- end }}
{{- end }}
