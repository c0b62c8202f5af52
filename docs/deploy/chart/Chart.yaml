apiVersion: v2
name: yakt
description: A quorum of YAKt controllers for Apache Kafka brokers
type: application
version: 0.2.0
appVersion: 0.1.0
# Each pod takes its node id from the label apps.kubernetes.io/pod-index.
kubeVersion: ">=1.28.0-0"
