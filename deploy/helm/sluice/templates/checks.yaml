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

{{- if and $values.backup.enabled (not $values.objectStore.keySecret) (ne (toString (get $values.config "backup.unencrypted.enable")) "true") }}
  {{- fail "backup.enabled needs objectStore.keySecret. To back up without encryption, set backup.unencrypted.enable to true in config" }}
{{- end }}

{{- if ($values.restore).enabled }}
  {{- if not (or $values.restore.from $values.objectStore.url) }}
    {{- fail "restore.enabled needs objectStore.url or restore.from, such as s3://BUCKET/PREFIX" }}
  {{- end }}
  {{- if and $values.security.enabled (not $values.security.passwordSecret) (not (lookup "v1" "Secret" .Release.Namespace (include "sluice.passwordSecret" .))) }}
    {{- fail "restore.enabled needs security.passwordSecret: the restored users keep their passwords, so generated ones would not work" }}
  {{- end }}
{{- else if or ($values.restore).from ($values.restore).args }}
  {{- fail "restore.from and restore.args need restore.enabled=true: without it a new cluster starts empty" }}
{{- end }}

{{- if not (kindIs "invalid" ($values.recover).from) }}
  {{- if ge (int $values.recover.from) (int $values.voters) }}
    {{- fail (printf "recover.from must be a voter: a pod from 0 to %d" (sub $values.voters 1)) }}
  {{- end }}
  {{- if or .Release.IsInstall ($values.restore).enabled }}
    {{- fail "recover.from needs helm upgrade of the release that has the volumes, without restore.enabled" }}
  {{- end }}
{{- else if ($values.recover).acceptLoss }}
  {{- fail "recover.acceptLoss needs recover.from, the id of the pod whose volume is left" }}
{{- end }}

{{- range $user, $_ := $values.logins }}
  {{- if not $values.security.enabled }}
    {{- fail "logins needs security.enabled=true: without it the cluster has no users" }}
  {{- end }}
  {{- if has $user (list "admin" "sluice-services") }}
    {{- fail (printf "logins.%s is a super user: choose another name" $user) }}
  {{- end }}
{{- end }}

{{- if and ($values.serviceDefaults.serviceAccount).create ($values.serviceDefaults.serviceAccount).name }}
  {{- fail "serviceDefaults.serviceAccount cannot have both create and name: each service would create the same account" }}
{{- end }}

{{- with $values.external }}
  {{- if and .enabled (eq .type "LoadBalancer") (not (contains "{id}" .host)) }}
    {{- fail "external.host must contain {id}, as in kafka-{id}.example.com: each broker has its own load balancer" }}
  {{- end }}
  {{- if and .enabled $values.security.enabled (not .host) }}
    {{- fail "external.host is required with security.enabled: the brokers' certificate must name it" }}
  {{- end }}
{{- end }}

{{- $shared := include "sluice.shared" . | fromJson }}
{{- range $key, $service := dict "external" $values.external "shared" $shared }}
  {{- if and .enabled (ne .type "LoadBalancer") .loadBalancerSourceRanges }}
    {{- fail (printf "%s.loadBalancerSourceRanges needs %s.type=LoadBalancer: it does not restrict a %s" $key $key .type) }}
  {{- end }}
  {{- if and .enabled (ne .type "ClusterIP") (not $values.security.enabled) (not $values.security.exposeUnsecured) }}
    {{- fail (printf "%s.type=%s needs security.enabled=true: anyone who reaches it could read and delete every topic. If your network prevents that, set security.exposeUnsecured=true" $key .type) }}
  {{- end }}
{{- end }}

{{- with $shared }}
  {{- if and .enabled (eq .type "LoadBalancer") (eq .host "localhost") }}
    {{- fail "shared.host must be the name that clients dial, such as kafka.example.com: with localhost, they would leave the load balancer" }}
  {{- end }}
  {{- if and .enabled (eq .type "NodePort") (eq (int .port) 9092) }}
    {{- fail "set shared.port to a node port, such as 30090, and shared.host to the address of a Kubernetes node" }}
  {{- end }}
{{- end }}

{{- with $values.security }}
  {{- if ne (empty .nodeCertificateSecret) (empty .serviceCertificateSecret) }}
    {{- fail "set both security.nodeCertificateSecret and security.serviceCertificateSecret, or neither: they must trust each other" }}
  {{- end }}
  {{- if and (not .enabled) (or .passwordSecret .nodeCertificateSecret) }}
    {{- fail "the Secrets in security need security.enabled=true: without it the cluster has no TLS and no logins" }}
  {{- end }}
  {{- if and (not .nodeCertificateSecret) (ne .nodeSubject "CN=sluice-node") }}
    {{- fail "security.nodeSubject needs security.nodeCertificateSecret: the generated certificate has the subject CN=sluice-node" }}
  {{- end }}
  {{- range $key := list "authorizer.class.name" "listener.name.replication.ssl.client.auth" }}
    {{- if and $values.security.enabled (hasKey $values.config $key) }}
      {{- fail (printf "remove %s from config: security.enabled sets it" $key) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.name" .) }}
  {{- $voters := get .metadata.annotations "sluice/voters" }}
  {{- if ne $voters (toString $values.voters) }}
    {{- fail (printf "voters must stay %s: the quorum was formed with them. Change replicas to add or remove brokers" $voters) }}
  {{- end }}
  {{- /* The chart 0.2.0 left rollingUpdate to Kubernetes' default, and server-side apply cannot remove a field that Helm does not own. */}}
  {{- $isOldChart := not (hasKey .metadata.annotations "sluice/restore") }}
  {{- if and $isOldChart .spec.updateStrategy.rollingUpdate (eq (include "sluice.rolloutPolicy" $) "manual") }}
    {{- $patch := `{"spec":{"updateStrategy":{"rollingUpdate":null}}}` }}
    {{- fail (printf "rollout.policy=manual cannot replace the previous chart's update strategy. First run this, which restarts nothing: kubectl --namespace %s patch statefulset %s --patch '%s'" .metadata.namespace .metadata.name $patch) }}
  {{- end }}
  {{- $claim := (first .spec.volumeClaimTemplates).spec }}
  {{- $size := $claim.resources.requests.storage }}
  {{- $orphan := printf "kubectl --namespace %s delete statefulset %s --cascade=orphan" .metadata.namespace .metadata.name }}
  {{- if ne (include "sluice.bytes" $size) (include "sluice.bytes" $values.storage.size) }}
    {{- fail (printf "Kubernetes does not let storage.size change from %s. To grow the volumes, raise the size of each claim data-%s-N with kubectl edit. Then run this, which stops no pod, and repeat the upgrade: %s" $size .metadata.name $orphan) }}
  {{- end }}
  {{- if ne ($claim.storageClassName | default "") $values.storage.className }}
    {{- fail (printf "Kubernetes does not let storage.className change from %q. To use the new class for new volumes, run this, which stops no pod, and repeat the upgrade: %s" ($claim.storageClassName | default "") $orphan) }}
  {{- end }}
  {{- $security := get .metadata.annotations "sluice/security" }}
  {{- if ne $security (toString $values.security.enabled) }}
    {{- fail (printf "security.enabled must stay %s: a restarted broker could not reach the others. Install a second release, and mirror the topics" $security) }}
  {{- end }}
{{- end }}
