{{- if .Values.backup.enabled }}
{{- $resources := dict "resources" .Values.resources "serviceAccountName" (include "sluice.serviceAccount" .) }}
{{- $values := include "sluice.podValues" (list . .Values.jobs $resources) | fromJson }}
{{- $pod := dict "root" . "values" $values }}
{{- $schedule := .Values.backup.rehearsalSchedule }}
# Restores a new point into a scratch volume, and compares it with the cluster.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "sluice.name" . | trunc 42 | trimSuffix "-" }}-rehearsal
  {{- include "sluice.metadata" (dict "root" .) | nindent 2 }}
spec:
  schedule: {{ $schedule | default "@weekly" | quote }}
  suspend: {{ empty $schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      ttlSecondsAfterFinished: 86400
      template:
        metadata:
          labels: {{- include "sluice.labels" . | nindent 12 }}
            {{- include "sluice.entries" $values.podLabels | nindent 12 }}
          annotations: {{ toJson $values.podAnnotations }}
        spec:
          {{- include "sluice.podSpec" $pod | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: rehearsal
              {{- include "sluice.container" $pod | nindent 14 }}
              args:
                - bash
                - -euc
                - |
                  # The command reads the bucket's configs and the login from the directory of a deployment.
                  mkdir /tmp/node && cd /tmp && touch ca.pem
                  cp /etc/sluice/client.properties admin.properties
                  { cat /etc/sluice/server.properties; printenv | sed -En 's/^SLUICE_(OBJECT_STORE_\w+)=/\L\1=/p' | sed -E ':a; s/^([^=]*)_/\1./; ta'; } >node/server.properties
                  exec sluice deploy rehearse --dir /tmp --scratch /data
              env:
                - { name: SLUICE_COMMAND_CONFIG, value: /etc/sluice/client.properties }
              {{- include "sluice.brokerAccess" . | indent 14 }}
          volumes:
            - { name: data, emptyDir: {} }
            {{- include "sluice.brokerVolumes" $pod | nindent 12 }}
{{- end }}
