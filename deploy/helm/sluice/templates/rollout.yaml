{{/* Waits for a healthy cluster. Takes `root` and `isRollback`. */}}
{{- define "sluice.healthScript" -}}
# Argo CD also runs this hook before the installation.
[[ -e $SLUICE_COMMAND_CONFIG ]] || exit 0
SECONDS=0
until report=$(sluice cluster health 2>&1); do
  {{- if .isRollback }}
  # A failed upgrade leaves the highest pod down. Kubernetes replaces that pod first, so no second one stops.
  sluice cluster health --output json | node --eval '
    const { quorumProblem, nodes } = JSON.parse(fs.readFileSync(0))
    const isOnlyLastDown = !nodes.pop().isUp && nodes.every((node) => node.isUp)
    process.exit(quorumProblem === null && isOnlyLastDown ? 0 : 1)' 2>/dev/null && break
  {{- end }}
  if ((SECONDS >= {{ (.root.Values.rollout).healthTimeoutSeconds | default 120 }})); then
    echo "$report"
    echo "No broker was restarted, because the cluster is not healthy."
    echo "If this change is the repair, apply it with helm upgrade and rollout.policy=manual."
    echo "If most voters have lost their volumes, upgrade with recover.from=ID, the pod whose volume is left."
    {{- if .isRollback }}
    echo "Helm leaves this rollback pending, which blocks upgrades. Repeat it when the cluster is healthy, or discard it:"
    echo "kubectl --namespace {{ .root.Release.Namespace }} delete secret --selector owner=helm,name={{ .root.Release.Name }},status=pending-rollback"
    {{- end }}
    exit 1
  fi
  sleep 2
done
{{- end }}

{{- $policy := include "sluice.rolloutPolicy" . }}
# This is not part of the pod template, so a change of the policy restarts no broker.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.name" . }}-probe
  {{- include "sluice.metadata" (dict "root" .) | nindent 2 }}
data:
  startup: |
    POLICY={{ $policy }}
    NODE_DOMAIN={{ include "sluice.nodeDomain" . }}
    READY_HOST={{ include "sluice.name" . }}-ready.{{ include "sluice.domain" . }}
    {{- .Files.Get "scripts/startup-probe" | nindent 4 }}
---
# This name resolves only while a broker is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sluice.name" . }}-ready
  {{- include "sluice.metadata" (dict "root" .) | nindent 2 }}
spec:
  clusterIP: None
  selector: {{- include "sluice.brokerLabels" . | nindent 4 }}
  ports: [{ name: kafka, port: 9092 }]

{{- if eq $policy "safe" }}
{{- /* A recovery begins with an unhealthy cluster. */}}
{{- range $hook := include "sluice.startsRecovery" . | empty | ternary (list "pre-upgrade" "pre-rollback") (list "pre-rollback") }}
{{- $script := include "sluice.healthScript" (dict "root" $ "isRollback" (eq $hook "pre-rollback")) }}
---
{{ include "sluice.job" (dict "root" $ "name" $hook "hook" $hook "weight" -1 "script" $script "isConfigOptional" true) }}
{{- end }}
{{- end }}
