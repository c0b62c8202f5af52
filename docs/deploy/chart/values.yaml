# docs/install/kubernetes.md describes the chart, with upgrades, backups and rescues.

image:
  # A published chart names its image here. With the chart of a clone, build the image, push it to your
  # registry, and name it here. A name without a registry only works on nodes that already have the image.
  repository: yakt
  # Empty: the appVersion of the chart. Quote a tag such as "1.10".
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

# RollingUpdate restarts the pods after a change, and with OnDelete you do. Empty: RollingUpdate if Helm
# can check the pods first, and OnDelete for tools that only render the templates.
updateStrategy: ""
# Each pod that you delete returns without a controller, so that commands can repair its volume.
maintenance: false
# An image such as apache/kafka:4.4.0 runs Apache's controllers instead, after `yakt migrate out`.
apacheImage: ""
# Continue the log that Apache's controllers have left on the volumes. Keep it afterwards.
takeOver: false

backup:
  # When to add a backup to the volume NAME-backups, such as "0 3 * * *". Empty: never.
  schedule: ""
  keep: 14
  # Room for two backups more than you keep.
  size: 10Gi
  # Empty: the default class. Choose one that does not fail together with the controllers' volumes.
  className: ""
  # An image such as busybox starts the pod NAME-backups, through which you can read that volume.
  readerImage: ""

port: 9093
# For the probes, without TLS or authentication.
healthPort: 8080
# Serve /metrics there too, to every pod. serviceMonitor.enabled implies that, and so does an open cluster.
exposeMetrics: false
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

# The chart does not render without TLS and authentication, unless this is true. Every pod that
# reaches the port of such an open cluster controls it.
insecure: false

tls:
  # A Secret with tls.crt, tls.key and ca.crt. The certificate must be valid for
  # *.NAME.NAMESPACE.svc.cluster.local, as a server and as a client. Empty: no TLS.
  secretName: ""
  # The entry of the Secret that has both key and certificate, such as cert-manager's
  # tls-combined.pem. With it, a renewed certificate needs no restart.
  combinedKey: ""
  # Whether clients need a certificate. Any other value than `required` needs SASL_SSL or `insecure`.
  clientAuth: required

storage:
  size: 10Gi
  # Empty: the default class.
  className: ""

# The node reads its memory limit, and collects garbage more often near it.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# Pods are spread evenly over at least three nodes, and over zones where that is possible. With fewer
# nodes you need ScheduleAnyway, and the loss of one node can then cost the majority.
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
