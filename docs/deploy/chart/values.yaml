# docs/install.md describes the chart, and how to grow and shrink the quorum.

image:
  # Build the image, push it to your registry, and name it here. The bare name only works on nodes
  # that already have the image.
  repository: yakt
  # Empty: the appVersion of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of controllers. Three survive the loss of one, and five the loss of two.
replicas: 3
# Fewer replicas are refused until this is the present number. It confirms that `yakt quorum remove`
# has removed the others.
shrinkFrom: 0
# The node id of the first controller. A pod's name ends with its node id. Never change it later.
firstNodeId: 1
# From `kafka-storage.sh random-uuid`. Empty: the default of apache/kafka, which is the same everywhere.
clusterId: ""
# For a new cluster, such as 4.0-IV3 for brokers of Kafka 4.0. Empty: YAKt's default.
metadataVersion: ""

port: 9093
# For the probes and Prometheus, without TLS or authentication.
healthPort: 8080
clusterDomain: cluster.local
# The names by which browsers reach the web page through an Ingress or another proxy.
hostNames: []

# text or json.
logFormat: text
logLevel: info

# Further lines for the properties file. They win over those of the chart.
properties: ""
#  default.replication.factor=3
#  min.insync.replicas=2

# Further variables of the container. KAFKA_* variables are settings too, and can come from a Secret.
env: []

tls:
  # A Secret with tls.crt, tls.key and ca.crt. The certificate must be valid for
  # *.NAME.NAMESPACE.svc.cluster.local, as a server and as a client. Empty: no TLS.
  secretName: ""
  # The entry of the Secret that has both key and certificate, such as cert-manager's
  # tls-combined.pem. With it, a renewed certificate needs no restart.
  combinedKey: ""
  # Whether clients need a certificate. Without `required`, any client controls the cluster.
  clientAuth: required

storage:
  size: 10Gi
  # Empty: the default class.
  className: ""

# The node reads its memory limit, and collects garbage more often near it.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# Pods are spread evenly over nodes, and over zones where that is possible. With ScheduleAnyway, an
# uneven spread over nodes is accepted too.
spreadOverNodes: DoNotSchedule
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
podLabels: {}
podAnnotations: {}

# On OpenShift, set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
