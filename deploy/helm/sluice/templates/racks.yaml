{{/* A pod cannot see the labels of its node, so this container requests them. Only it mounts the token. */}}
{{- define "sluice.rackContainer" -}}
- name: rack
  {{- include "sluice.container" . | nindent 2 }}
  command:
    - node
    - --input-type=module
    - --eval
    - |
      import { readFileSync, writeFileSync } from 'node:fs'
      const { NODE_NAME, LABEL } = process.env
      const response = await fetch(`https://kubernetes.default.svc/api/v1/nodes/${NODE_NAME}`, {
        headers: { authorization: `Bearer ${readFileSync('/run/api/token')}` },
        signal: AbortSignal.timeout(30_000),
      })
      if (!response.ok) throw new Error(`Cannot get node ${NODE_NAME}: ${await response.text()}`)
      const rack = (await response.json()).metadata.labels[LABEL]
      if (!rack) throw new Error(`Node ${NODE_NAME} has no label ${LABEL}. Add it, or change racks.nodeLabel.`)
      writeFileSync('/tmp/rack', rack)
  env:
    - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
    - { name: LABEL, value: {{ .root.Values.racks.nodeLabel }} }
    - { name: NODE_EXTRA_CA_CERTS, value: /run/api/ca.crt }
  resources: {{ toJson .root.Values.resources }}
  volumeMounts:
    - { name: tmp, mountPath: /tmp }
    - { name: api, mountPath: /run/api }
{{- end }}

{{- define "sluice.apiVolume" -}}
- name: api
  projected:
    sources:
      - serviceAccountToken: { path: token }
      - configMap: { name: kube-root-ca.crt }
{{- end }}

{{- if .Values.racks.enabled }}
{{- $name := include "sluice.name" . }}
{{- $role := printf "%s:%s:racks" .Release.Namespace $name }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
rules: [{ apiGroups: [""], resources: [nodes], verbs: [get] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  {{- include "sluice.metadata" (dict "root" $) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }} }
subjects: [{ kind: ServiceAccount, name: {{ include "sluice.serviceAccount" . }}, namespace: {{ quote .Release.Namespace }} }]
{{- end }}
