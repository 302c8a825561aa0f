{{/* Sets `leaving` to the registered brokers among the pods that go. It fails if the cluster does not respond. */}}
{{- define "sluice.leavingScript" -}}
leaving=$(sluice cluster health --output json | node --print '
  const { nodes } = JSON.parse(fs.readFileSync(0))
  nodes.map((node) => node.nodeId).filter((id) => id >= {{ .to }} && id < {{ .from }}).join(" ")')
{{- end }}

{{- define "sluice.drainScript" -}}
{{ include "sluice.leavingScript" . }}
for id in $leaving; do
  sluice node drain "$id" --execute
done
{{- if eq (include "sluice.rolloutPolicy" .root) "safe" }}
# A broker may have failed during the drain.
{{ include "sluice.healthScript" . }}
{{- end }}
{{- end }}

{{- define "sluice.removeScript" -}}
{{ include "sluice.leavingScript" . }}
for id in $leaving; do
  # A running broker would register again.
  while nc -z -w 2 "{{ include "sluice.name" .root }}-$id.{{ include "sluice.nodeDomain" .root }}" 9093; do sleep 1; done
  sluice node remove "$id" --execute
done
{{- end }}

{{- /* If the drain fails, Helm stops the upgrade before it has changed anything. */}}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.name" .) }}
{{- $scale := dict "root" . "from" (dig "spec" "replicas" 0 $existing | int) "to" (int .Values.replicas) }}
{{- if lt $scale.to $scale.from }}
{{ include "sluice.job" (dict "root" . "name" "drain" "hook" "pre-upgrade" "script" (include "sluice.drainScript" $scale)) }}
---
{{ include "sluice.job" (dict "root" . "name" "remove" "hook" "post-upgrade" "script" (include "sluice.removeScript" $scale)) }}
{{- end }}
