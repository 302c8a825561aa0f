{{- $name := include "sluice.name" . }}
{{- $security := .Values.security }}
{{- $shared := include "sluice.shared" . | fromJson }}
{{- $clients := $security.enabled | ternary "SASL_SSL" "PLAINTEXT" }}
{{- $nodes := $security.enabled | ternary "SSL" "PLAINTEXT" }}
{{- $voters := list }}
{{- $bootstrap := list }}
{{- range $id := until (int .Values.voters) }}
  {{- $host := printf "%s-%d.%s" $name $id (include "sluice.nodeDomain" $) }}
  {{- $voters = append $voters (printf "%d@%s:9192" $id $host) }}
  {{- $bootstrap = append $bootstrap (print $host ":9093") }}
{{- end }}

{{- define "sluice.stores" -}}
ssl.keystore.type=PEM
ssl.keystore.location=/etc/sluice/tls-combined.pem
ssl.truststore.type=PEM
ssl.truststore.location=/etc/sluice/ca.crt
{{- end }}
# Nothing here depends on `replicas`, so scaling restarts no broker.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
data:
  server.properties: |
    log.dirs=/data
    controller.quorum.voters={{ join "," $voters }}
    controller.listener.names=CONTROLLER
    inter.broker.listener.name=REPLICATION
    listeners=CLIENT://:9092,REPLICATION://:9093,CONTROLLER://:9192{{ if .Values.external.enabled }},EXTERNAL://:9094{{ end }}{{ if $shared.enabled }},SHARED://:9095{{ end }}
    listener.security.protocol.map=CLIENT:{{ $clients }},EXTERNAL:{{ $clients }},REPLICATION:{{ $nodes }},CONTROLLER:{{ $nodes }}
    {{- if $shared.enabled }},SHARED:{{ $clients }}
    shared.listener.name=SHARED
    {{- end }}
    {{- if $security.enabled }}
    {{- include "sluice.stores" . | nindent 4 }}
    # Scaling down removes external hosts from the certificate.
    ssl.allow.san.changes=true
    listener.name.replication.ssl.client.auth=required
    sasl.enabled.mechanisms=SCRAM-SHA-512
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
    super.users=User:admin;User:sluice-services;User:{{ $security.nodeSubject }}
    {{- with get .Values.config "super.users" }};{{ replace "\\" "\\\\" . }}{{ end }}
    {{- end }}
    {{- with .Values.objectStore }}
    {{- range $key, $value := pick . "url" "region" "endpoint" }}
    {{- if $value }}
    object.store.{{ $key }}={{ $value }}
    {{- end }}
    {{- end }}
    {{- if .keySecret }}
    backup.key.file=/etc/sluice-key/key
    {{- end }}
    {{- end }}
    {{- if .Values.backup.enabled }}
    backup.enable=true
    {{- end }}
    {{- if .Values.tiering.enabled }}
    remote.log.storage.system.enable=true
    {{- end }}
    {{- if and (gt (int .Values.voters) 1) (not (hasKey .Values.config "watchdog.timeout.ms")) }}
    watchdog.timeout.ms=10000
    {{- end }}
    {{- range $key, $value := $security.enabled | ternary (omit .Values.config "super.users") .Values.config }}
    {{ $key }}={{ include "sluice.configValue" $value | replace "\\" "\\\\" }}
    {{- end }}

  # For the chart's jobs, and for `kubectl exec`.
  client.properties: |
    bootstrap.servers={{ join "," $bootstrap }}
    security.protocol={{ $nodes }}
    {{- if $security.enabled }}
    {{- include "sluice.stores" . | nindent 4 }}
    {{- end }}
