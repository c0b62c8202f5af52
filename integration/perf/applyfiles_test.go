package perf

// This file has the input of BenchmarkApply in the formats of both tools. A service has one topic, and a principal with seven ACLs.
// topicctl has neither users nor quotas. Each template gets the name of a service.

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"yakt/integration/harness"
)

const aclsPerService = 7

const strimziTopic = `---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: %s
spec:
  partitions: 1
  replicas: 1
  config:
    retention.ms: 86400000
    min.insync.replicas: 1
`

const strimziUser = `---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: %s
spec:
  authorization:
    type: simple
    acls:
      - resource: {type: topic, name: %[1]s}
        operations: [Read, Write, Describe, DescribeConfigs]
      - resource: {type: group, name: %[1]s}
        operations: [Read]
      - resource: {type: transactionalId, name: %[1]s}
        operations: [Write, Describe]
`

// topicctlCluster gets the address of a broker instead.
const topicctlCluster = `meta: {name: perf, environment: test, region: local}
spec:
  bootstrapAddrs: ["%s"]
`

const topicctlTopic = `---
meta: {name: %s, cluster: perf, environment: test, region: local}
spec:
  partitions: 1
  replicationFactor: 1
  retentionMinutes: 1440
  placement: {strategy: any}
  settings:
    min.insync.replicas: 1
`

const topicctlACLs = `---
meta: {name: %s, cluster: perf, environment: test, region: local}
spec:
  acls:
    - resource: {type: topic, name: %[1]s, patternType: literal, principal: "User:%[1]s", host: "*", permission: allow}
      operations: [Read, Write, Describe, DescribeConfigs]
    - resource: {type: group, name: %[1]s, patternType: literal, principal: "User:%[1]s", host: "*", permission: allow}
      operations: [Read]
    - resource: {type: transactionalid, name: %[1]s, patternType: literal, principal: "User:%[1]s", host: "*", permission: allow}
      operations: [Write, Describe]
`

func yaktPipeline(b *testing.B, c *cluster, owner string) pipeline {
	dir := b.TempDir()
	command := func(verb string, flags ...string) [][]string {
		return [][]string{append([]string{harness.Binary(b), verb, "--server", c.leader, "-f", dir, "--owner", owner}, flags...)}
	}
	return pipeline{
		write: func(services, topics int) {
			writeServices(b, filepath.Join(dir, "topics.yaml"), strimziTopic, owner, topics)
			writeServices(b, filepath.Join(dir, "users.yaml"), strimziUser, owner, services)
		},
		apply: command("apply", "--yes"),
		diff:  command("diff"),
	}
}

func topicctlPipeline(b *testing.B, c *cluster, program string) pipeline {
	dir := b.TempDir()
	clusterFile, topicsFile, aclsFile := filepath.Join(dir, "cluster.yaml"), filepath.Join(dir, "topics.yaml"), filepath.Join(dir, "acls.yaml")
	if err := os.WriteFile(clusterFile, fmt.Appendf(nil, topicctlCluster, c.reader.Addr), 0o600); err != nil {
		b.Fatal(err)
	}
	command := func(args ...string) []string {
		return append(append([]string{program}, args...), "--cluster-config", clusterFile)
	}
	return pipeline{
		write: func(services, topics int) {
			writeServices(b, topicsFile, topicctlTopic, "shop", topics)
			writeServices(b, aclsFile, topicctlACLs, "shop", services)
		},
		apply: [][]string{
			command("apply", topicsFile, "--skip-confirm", "--sleep-loop-duration", "5ms"),
			command("create", "acls", aclsFile, "--skip-confirm"),
		},
		diff: [][]string{command("check", topicsFile), command("create", "acls", aclsFile, "--dry-run")},
	}
}

// writeServices writes a template once for each of an owner's first services.
func writeServices(b *testing.B, file, template, owner string, count int) {
	var text bytes.Buffer
	for i := range count {
		fmt.Fprintf(&text, template, fmt.Sprintf("%s-service-%d", owner, i))
	}
	if err := os.WriteFile(file, text.Bytes(), 0o600); err != nil {
		b.Fatal(err)
	}
}
