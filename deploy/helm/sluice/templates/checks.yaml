{{- /* The rules that values.schema.json cannot express. */}}
{{- $values := .Values }}

{{- if not $values.image }}
  {{- fail "image is required: build Sluice's Dockerfile, push it to your registry, and pass --set image=NAME:TAG" }}
{{- end }}

{{- if lt (int $values.replicas) (int $values.voters) }}
  {{- fail (printf "replicas (%v) cannot be lower than voters (%v): the first pods are the controller quorum" $values.replicas $values.voters) }}
{{- end }}

{{- if and (or $values.backup.enabled $values.tiering.enabled) (not $values.objectStore.url) }}
  {{- fail "backup and tiering need objectStore.url, such as s3://BUCKET/PREFIX" }}
{{- end }}

{{- with $values.external }}
  {{- if and .enabled (eq .type "LoadBalancer") (not (contains "{id}" .host)) }}
    {{- fail "external.host must contain {id}, as in kafka-{id}.example.com: each broker has its own load balancer" }}
  {{- end }}
  {{- if and .enabled $values.security.enabled (not .host) }}
    {{- fail "external.host is required with security.enabled: the brokers' certificate must name it" }}
  {{- end }}
{{- end }}

{{- with $values.security }}
  {{- if ne (empty .nodeCertificateSecret) (empty .serviceCertificateSecret) }}
    {{- fail "set both security.nodeCertificateSecret and security.serviceCertificateSecret, or neither: they must trust each other" }}
  {{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.name" .) }}
  {{- $voters := get .metadata.annotations "sluice/voters" }}
  {{- if ne $voters (toString $values.voters) }}
    {{- fail (printf "voters must stay %s: the quorum was formed with them. Change replicas to add or remove brokers" $voters) }}
  {{- end }}
  {{- $security := get .metadata.annotations "sluice/security" }}
  {{- if ne $security (toString $values.security.enabled) }}
    {{- fail (printf "security.enabled must stay %s: a restarted broker could not reach the others. Install a second release, and mirror the topics" $security) }}
  {{- end }}
{{- end }}
