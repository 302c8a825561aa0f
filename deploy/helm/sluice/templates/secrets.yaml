{{/*
A Secret with a certificate. The existing one stays while its hosts and its period are the same.
Takes `root`, `ca`, `name`, `commonName` and `hosts`.
*/}}
{{- define "sluice.certificate" -}}
{{- $inputs := list .hosts .ca.Cert (include "sluice.certificatePeriod" .root) | toJson | sha256sum }}
{{- $existing := lookup "v1" "Secret" .root.Release.Namespace .name -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .name }}
  {{- include "sluice.metadata" (dict "root" .root "annotations" (dict "sluice/inputs" $inputs)) | nindent 2 }}
data:
  ca.crt: {{ b64enc .ca.Cert }}
  {{- if eq $inputs (dig "metadata" "annotations" "sluice/inputs" "" $existing) }}
  tls-combined.pem: {{ get $existing.data "tls-combined.pem" }}
  {{- else }}
  {{- $addresses := list }}
  {{- range .hosts }}
    {{- if regexMatch "^[0-9.]+$" . }}{{ $addresses = append $addresses . }}{{ end }}
  {{- end }}
  {{- $issued := genSignedCert .commonName $addresses .hosts (int .root.Values.security.certificateDays) .ca }}
  tls-combined.pem: {{ print $issued.Key $issued.Cert | b64enc }}
  {{- end }}
{{- end }}

{{- $name := include "sluice.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $domain := include "sluice.domain" . }}
{{- $security := .Values.security }}

{{- if and $security.enabled (not $security.passwordSecret) }}
{{- $existing := lookup "v1" "Secret" $namespace (print $name "-passwords") }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-passwords
  # The volumes outlive the release, and hold the users with these passwords.
  {{- include "sluice.metadata" (dict "root" $ "annotations" (dict "helm.sh/resource-policy" "keep")) | nindent 2 }}
data:
  admin: {{ dig "data" "admin" (randAlphaNum 32 | b64enc) $existing }}
  services: {{ dig "data" "services" (randAlphaNum 32 | b64enc) $existing }}
{{- end }}

{{- $caCertificate := "" }}
{{- if and $security.enabled (not $security.nodeCertificateSecret) }}
{{- $ca := dict }}
{{- with lookup "v1" "Secret" $namespace (print $name "-ca") }}
  {{- $ca = buildCustomCert (get .data "tls.crt") (get .data "tls.key") }}
{{- else }}
  {{- $ca = genCA (print $name "-ca") 3650 }}
{{- end }}
{{- $caCertificate = $ca.Cert }}
---
# No pod mounts this.
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}-ca
  {{- include "sluice.metadata" (dict "root" $ "annotations" (dict "helm.sh/resource-policy" "keep")) | nindent 2 }}
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}

{{- $hosts := list "localhost" (print "*." (include "sluice.nodeDomain" .)) }}
{{- $hosts = concat $hosts (list $name (print $name "." $namespace) (print $name "." $namespace ".svc") (print $name "." $domain)) }}
{{- $shared := include "sluice.shared" . | fromJson }}
{{- if $shared.enabled }}{{ $hosts = append $hosts $shared.host | uniq }}{{ end }}
{{- if .Values.external.enabled }}
  {{- range $id := until (int .Values.replicas) }}
    {{- $hosts = append $hosts ($.Values.external.host | replace "{id}" (toString $id)) | uniq }}
  {{- end }}
{{- end }}
---
{{ include "sluice.certificate" (dict "root" . "ca" $ca "name" (print $name "-node-tls") "commonName" "sluice-node" "hosts" $hosts) }}

{{- $hosts = list "localhost" (printf "*.%s-services.%s" $name $domain) }}
{{- range $service, $_ := .Values.services }}
  {{- $host := print $name "-" $service }}
  {{- $hosts = concat $hosts (list $host (print $host "." $namespace) (print $host "." $namespace ".svc") (print $host "." $domain)) }}
{{- end }}
---
{{ include "sluice.certificate" (dict "root" . "ca" $ca "name" (print $name "-service-tls") "commonName" "sluice-service" "hosts" $hosts) }}
{{- else if $security.enabled }}
{{- $caCertificate = lookup "v1" "Secret" $namespace $security.nodeCertificateSecret | dig "data" "ca.crt" "" | b64dec }}
{{- end }}

{{- with $caCertificate }}
---
# For clients. The nodes' Secret also has it, but beside the key of a super user.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-ca-certificate
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
data:
  ca.crt: {{ quote . }}
{{- end }}
