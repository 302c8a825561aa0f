# See docs/operate/kubernetes.md.

# Required. Build it from Sluice's Dockerfile, and push it to your registry.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The number of brokers. Lowering it drains those that leave.
replicas: 3
# The first pods are also the voters of the controller quorum. This cannot change after the installation.
voters: 3

# Broker configs, such as `log.retention.hours: 24`. Pass secret ones in `env`.
config: {}
env: []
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

# For all pods.
nodeSelector: {}
tolerations: []
podAnnotations: {}
clusterDomain: cluster.local

# Each also takes `replicas`, `config`, `env` and `resources`, which replace those of `serviceDefaults`.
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

# Topics, users, ACLs and quotas, which `sluice apply` sets after each installation and upgrade.
apply:
  # The content of its file, such as `topics: [{ name: orders, partitions: 6 }]`.
  file: {}
  prune: false
  # A Secret whose keys the file can use as `password: ${env:KEY}`.
  secret: ""

# The brokers' account, for an IAM role instead of objectStore.credentialsSecret.
serviceAccount:
  # An existing account.
  name: ""
  # Or the annotations of one that the chart creates, such as eks.amazonaws.com/role-arn.
  annotations: {}

# For `backup` and `tiering`.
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
tiering:
  enabled: false

monitoring:
  # These two need the Prometheus Operator.
  podMonitors: false
  alerts: false
  # A ConfigMap for Grafana's sidecar.
  dashboard: false
  # The labels by which your Prometheus selects monitors and rules.
  labels: {}
