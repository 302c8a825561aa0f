{{/* Names one attempt. It stays while the values of `recover` do, so a later upgrade or restart recovers nothing. Empty without them. */}}
{{- define "sluice.recoveryToken" -}}
{{- $recover := .Values.recover | default dict }}
{{- if not (kindIs "invalid" $recover.from) }}
{{- $prefix := printf "%d-%t-" (int $recover.from) ($recover.acceptLoss | default false) }}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.name" .) }}
{{- $previous := dig "metadata" "annotations" "sluice/recovery" "" $existing }}
{{- hasPrefix $prefix $previous | ternary $previous (print $prefix .Release.Revision) }}
{{- end }}
{{- end }}

{{/* Not empty in the revision that begins an attempt. */}}
{{- define "sluice.startsRecovery" -}}
{{ if hasSuffix (print "-" .Release.Revision) (include "sluice.recoveryToken" .) }}true{{ end }}
{{- end }}

{{/* Takes `root` and `values`. */}}
{{- define "sluice.recoverContainer" -}}
{{- $values := .root.Values -}}
- name: recover
  {{- include "sluice.container" . | nindent 2 }}
  # To the image's entry point, "node" alone means `sluice node`.
  args: [env, node, --input-type=module, --eval, {{ .root.Files.Get "scripts/recover" | quote }}]
  env:
    - { name: DATA_DIR, value: /data }
    - { name: VOTERS, value: {{ quote $values.voters }} }
    - { name: NODE_DOMAIN, value: {{ include "sluice.nodeDomain" .root }} }
    - { name: SURVIVOR, value: {{ quote $values.recover.from }} }
    - { name: ACCEPT_LOSS, value: {{ quote ($values.recover.acceptLoss | default false) }} }
    - { name: TOKEN, value: {{ include "sluice.recoveryToken" .root | quote }} }
  resources: {{ toJson $values.resources }}
  volumeMounts:
    - { name: data, mountPath: /data }
    - { name: tmp, mountPath: /tmp }
{{- end }}

{{/* Succeeds if the survivor has a quorum. */}}
{{- define "sluice.survivorServes" -}}
/sluice/docker/healthcheck {{ include "sluice.name" . }}-{{ .Values.recover.from }}.{{ include "sluice.nodeDomain" . }}:9644 2>/dev/null
{{- end }}

{{- define "sluice.checkRecoveryScript" -}}
if {{ include "sluice.survivorServes" . }}; then
  echo "Nothing was changed, because pod {{ .Values.recover.from }} has a quorum. A pod with a new volume copies from the others by itself."
  exit 1
fi
{{- end }}

{{/* Kubernetes updates no pod while one is unready, so this job replaces them all. A rollback to this revision runs it again. */}}
{{- define "sluice.replacePodsScript" -}}
{{ include "sluice.survivorServes" . }} && exit 0
NODE_EXTRA_CA_CERTS=/run/api/ca.crt node --input-type=module --eval '
  import { readFileSync } from "node:fs"
  const headers = { authorization: `Bearer ${readFileSync("/run/api/token")}` }
  const pods = "https://kubernetes.default.svc/api/v1/namespaces/{{ .Release.Namespace }}/pods"
  for (let id = 0; id < {{ int .Values.replicas }}; id++) {
    const response = await fetch(`${pods}/{{ include "sluice.name" . }}-${id}`, { method: "DELETE", headers })
    if (!response.ok && response.status !== 404) throw new Error(await response.text())
  }'
{{- end }}

{{/* A refused attempt never gets a quorum, so Helm fails at its timeout. */}}
{{- define "sluice.rewindScript" -}}
until {{ include "sluice.survivorServes" . }}; do sleep 2; done
# A partition that stays offline must not keep the other groups from being rewound.
SECONDS=0
until sluice cluster health >/dev/null 2>&1 || ((SECONDS > 120)); do sleep 2; done
sluice group rewind
{{- end }}

{{- /* Every upgrade with recover.from has this hook, because Helm skips it after a timeout. */}}
{{- if include "sluice.recoveryToken" . }}
{{ include "sluice.job" (dict "root" $ "name" "rewind" "hook" "post-upgrade" "script" (include "sluice.rewindScript" $)) }}
{{- end }}

{{- if include "sluice.startsRecovery" . }}
---
{{- $name := print (include "sluice.name" $) "-recover" }}
{{- $pods := list }}
{{- range $id := until (int $.Values.replicas) }}{{ $pods = append $pods (printf "%s-%d" (include "sluice.name" $) $id) }}{{ end }}
{{ include "sluice.job" (dict "root" $ "name" "check-recovery" "hook" "pre-upgrade" "script" (include "sluice.checkRecoveryScript" $)) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
rules: [{ apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }} }]
---
{{- /* It is no hook, because Helm runs those only after the pods are ready. */}}
{{- $job := dict "root" $ "name" (print "recover-" $.Release.Revision) "retries" 5 "apiAccount" $name }}
{{ include "sluice.job" (merge $job (dict "script" (include "sluice.replacePodsScript" $))) }}
{{- end }}
