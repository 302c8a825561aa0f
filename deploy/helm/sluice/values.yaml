# See docs/operate/kubernetes.md.

# Required. Build it from Sluice's Dockerfile, and push it to your registry.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# Objects are named RELEASE-sluice. These replace `sluice` or the whole name, and cannot change after the installation.
nameOverride: ""
fullnameOverride: ""
# For every object of the chart. The pods also get the labels.
commonLabels: {}
commonAnnotations: {}

# The number of brokers. Lowering it drains those that leave.
replicas: 3
# The first pods are also the voters of the controller quorum. This cannot change after the installation.
voters: 3

# Broker configs, such as `log.retention.hours: 24`. Pass secret ones in `env`.
config: {}
env: []
envFrom: []
extraVolumes: []
extraVolumeMounts: []
# Each defaults to the image and the security context of the broker.
initContainers: []
# For the Service of the bootstrap address.
serviceAnnotations: {}
resources:
  requests: { cpu: 250m, memory: 1Gi }
  limits: { memory: 1Gi }
# Kubernetes does not let these change after the installation.
storage:
  size: 20Gi
  className: ""

# With `required`, two brokers never share a Kubernetes node.
antiAffinity: preferred
# Spreads the brokers over zones, and makes each one's zone its rack. This creates a ClusterRole that can get nodes.
racks:
  enabled: false
  nodeLabel: topology.kubernetes.io/zone
# For the brokers, in addition to the two rules above.
affinity: {}
topologySpreadConstraints: []

rollout:
  # safe:   an upgrade or a rollback needs a healthy cluster, and pauses if a broker fails.
  # manual: nothing is checked, and a broker is updated only when you delete its pod. Use it for repairs.
  # force:  nothing is checked, and the brokers restart in turn even if that stops the cluster.
  policy: safe
  # How long `safe` waits for a healthy cluster before it fails. Keep it below Helm's --timeout.
  healthTimeoutSeconds: 120

# For all pods. `brokers`, `jobs`, `serviceDefaults` and each service can override these eight.
nodeSelector: {}
tolerations: []
priorityClassName: ""
schedulerName: ""
podLabels: {}
podAnnotations: {}
# Both are merged into contexts that meet the restricted pod security level. Set an id to null if your platform assigns it.
podSecurityContext: { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
containerSecurityContext: {}

brokers: {}
# Also takes `env`, `envFrom`, `resources`, `extraVolumes`, `extraVolumeMounts`, `initContainers`, `affinity`,
# `topologySpreadConstraints`, and the `serviceAccountName` of an existing account.
jobs: {}

clusterDomain: cluster.local

# Each service, and `serviceDefaults` for all of them, takes `replicas`, `config`, `env`, `envFrom`, `resources`, `extraVolumes`,
# `extraVolumeMounts`, `initContainers`, `affinity`, `topologySpreadConstraints`, `serviceAccount` and `serviceAnnotations`.
services:
  console: { enabled: true }
  registry: { enabled: false }
  rest: { enabled: false }
  connect: { enabled: false }
  sql: { enabled: false }
serviceDefaults:
  replicas: 1
  config: {}
  env: []
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 1Gi }

# TLS, SCRAM logins and ACLs. `enabled` cannot change after the installation.
security:
  enabled: false
  # Without security, this allows a NodePort or a LoadBalancer. Anyone who reaches it can read and delete every topic.
  exposeUnsecured: false
  # The chart generates each Secret that is not named here. This one has the keys `admin` and `services`.
  passwordSecret: ""
  # These have the keys `tls-combined.pem` and `ca.crt`, as cert-manager writes them.
  nodeCertificateSecret: ""
  serviceCertificateSecret: ""
  # The subject of the nodes' certificate.
  nodeSubject: CN=sluice-node
  # An upgrade renews the generated certificates. Raise `certificateRevision` to replace them now.
  certificateDays: 365
  certificateRevision: 1

# One Service for clients outside Kubernetes, at which the cluster appears as one broker.
shared:
  enabled: false
  # Or NodePort, or LoadBalancer.
  type: ClusterIP
  # The address that clients dial. The default suits `kubectl port-forward`. For a NodePort, this is also the node port.
  host: localhost
  port: 9092
  annotations: {}
  loadBalancerSourceRanges: []

# A Service per broker, for clients outside Kubernetes. `{id}` in `host` and `annotations` is the broker's id.
external:
  enabled: false
  type: NodePort
  # The advertised host. For a NodePort without security, the default is the address of the broker's Kubernetes node.
  host: ""
  # The node port of broker 0. The others follow it.
  firstNodePort: 30092
  annotations: {}
  loadBalancerSourceRanges: []

# Applications' users, each with its ACLs, such as `billing: [{ topic: orders, group: billing, roles: [consumer] }]`.
# The Secret RELEASE-sluice-login-USER gets a generated `password`.
logins: {}

# Topics, users, ACLs, quotas, schemas and connectors, which `sluice apply` sets after each installation and upgrade.
apply:
  # The content of its file, such as `topics: [{ name: orders, partitions: 6 }]`.
  file: {}
  prune: false
  # A Secret whose keys the file can use as `password: ${env:KEY}`.
  secret: ""

# The brokers' account, for an IAM role instead of objectStore.credentialsSecret.
serviceAccount:
  # Creates the account even if it has a name, or has no annotations.
  create: false
  # An existing account.
  name: ""
  # Or the annotations of one that the chart creates, such as eks.amazonaws.com/role-arn.
  annotations: {}

# For `backup`, `tiering` and `restore`.
objectStore:
  url: ""
  region: ""
  endpoint: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and optionally AWS_SESSION_TOKEN. A change needs no restart.
  credentialsSecret: ""
  # A Secret whose `key` encrypts the objects. Keep a copy outside the cluster.
  keySecret: ""
backup:
  enabled: false
  # When to rehearse a restore, in cron's format. Without it, you start each rehearsal.
  rehearsalSchedule: ""
tiering:
  enabled: false
# Starts a new cluster from a backup. It never changes a volume that has data.
restore:
  enabled: false
  # The default is objectStore.url.
  from: ""
  # More flags of `sluice restore`, such as [--point=ID].
  args: []
# After most voters have lost their volumes. Pass it to one upgrade only.
recover:
  # The id of the voter whose volume has survived.
  from: null
  # Go on although some partitions have no complete replica left.
  acceptLoss: false

monitoring:
  # These two need the Prometheus Operator.
  podMonitors: false
  alerts: false
  # A ConfigMap for Grafana's sidecar.
  dashboard: false
  # The labels by which your Prometheus selects monitors and rules.
  labels: {}
