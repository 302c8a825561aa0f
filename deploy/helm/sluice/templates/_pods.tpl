{{/*
The values of one kind of pod, as JSON. Takes a list: the root, and then the values that override the shared ones, in order.
Labels, annotations and security contexts merge by key. Every other value replaces the previous one.
*/}}
{{- define "sluice.podValues" -}}
{{- $values := (first .).Values }}
{{- $merged := include "sluice.mergedDefaults" $values | fromYaml }}
{{- $shared := pick $values "nodeSelector" "tolerations" "priorityClassName" "schedulerName" "podLabels" "podAnnotations" "podSecurityContext" "containerSecurityContext" }}
{{- $replaced := dict }}
{{- range $layer := prepend (rest .) $shared }}
  {{- range $key, $value := $layer }}
    {{- if hasKey $merged $key }}
      {{- range $field, $content := $value }}
        {{- $_ := set (get $merged $key) $field $content }}
        {{- if kindIs "invalid" $content }}{{ $_ := unset (get $merged $key) $field }}{{ end }}
      {{- end }}
    {{- else }}
      {{- $_ := set $replaced $key $value }}
    {{- end }}
  {{- end }}
{{- end }}
{{- merge $replaced $merged | toJson }}
{{- end }}

{{/* These meet the restricted level of the Pod Security Standards. */}}
{{- define "sluice.mergedDefaults" -}}
podLabels: {{ .commonLabels | default dict | toJson }}
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
  {{- if not (hasKey . "podSecurityContext") }}
  # `helm upgrade --reuse-values` hides the defaults that the previous chart did not have.
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  {{- end }}
containerSecurityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
{{- end }}

{{/* What all pods have in common. Takes `root`, and `values` from sluice.podValues. */}}
{{- define "sluice.podSpec" -}}
automountServiceAccountToken: false
# Sluice would read variables such as SLUICE_PORT as configs.
enableServiceLinks: false
securityContext: {{ toJson .values.podSecurityContext }}
imagePullSecrets: {{ toJson .root.Values.imagePullSecrets }}
{{- $account := .values.serviceAccountName | default "default" | toYaml }}
serviceAccountName: {{ $account }}
# Kubernetes copies the name to this alias and back. Unless Helm owns both, the pods keep an account that a rollback has deleted.
serviceAccount: {{ $account }}
{{- range $key, $value := pick .values "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" "schedulerName" }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* What all containers have in common. Takes the same. */}}
{{- define "sluice.container" -}}
image: {{ .root.Values.image | quote }}
imagePullPolicy: {{ .root.Values.imagePullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{ toJson .values.containerSecurityContext }}
{{- end }}

{{/* The user's init containers, which default to the image and security context of the others. Takes the same. */}}
{{- define "sluice.initContainers" -}}
{{- range .values.initContainers }}
{{- $container := include "sluice.container" $ | fromYaml }}
{{- range $key, $value := . }}{{ $_ := set $container $key $value }}{{ end }}
- {{ toJson $container }}
{{- end }}
{{- end }}

{{/* Continues a list or a map with the user's entries, if there are any. */}}
{{- define "sluice.entries" -}}
{{ with . }}{{ toYaml . }}{{ end }}
{{- end }}

{{/* Takes the user's `sources`, and optionally a `secret`. */}}
{{- define "sluice.envFrom" -}}
{{- $sources := .sources | default list }}
{{- with .secret }}{{ $sources = prepend $sources (dict "secretRef" (dict "name" .)) }}{{ end }}
{{- with $sources }}envFrom: {{ toJson . }}{{ end }}
{{- end }}
