package promises

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/fakelogs"
	"yakt/integration/harness/tier"
)

// TestAutomaticMinimumOfTheReleaseFollowsTheFiles upgrades a cluster in which nobody has chosen min.insync.replicas. Only the
// stored marker allows today's program to replace that value with the one in the brokers' files.
func TestAutomaticMinimumOfTheReleaseFollowsTheFiles(t *testing.T) {
	tier.Soak(t, "releases")
	automaticMinimum.checkLive(t)
}

var automaticMinimum = format{name: "automatic-minimum", since: withRestoreWaits, write: writeAutomaticMinimum, check: checkAutomaticMinimum}

func writeAutomaticMinimum(t *testing.T, s sample) {
	y, _, _ := serveTopic(t, s.release, s.node(), 1)
	awaitStored(t, s.release, y, "yakt.balance.policy.minisr.automatic")
	s.kill(t, y, forOutages...)
}

func checkAutomaticMinimum(t *testing.T, s sample) {
	const stored, inFiles = 2, 3
	y := todaysProgram(t).serve(t, s.node(), forOutages...)
	must(t, checkConfig(t, y, kmsg.ConfigResourceTypeBroker, "", "min.insync.replicas", fmt.Sprint(stored)))

	brokers := []*steppedBroker{registeredBroker(t, y, 101), registeredBroker(t, y, 102)}
	for _, b := range brokers {
		b.moveTo(t, y, listenWithLogs(t, fakelogs.ServeWithMinISR(inFiles, func() int { return stored })))
	}
	awaitWithHeartbeats(t, y, "the value of the files", brokers, func() error {
		return checkConfig(t, y, kmsg.ConfigResourceTypeBroker, "", "min.insync.replicas", fmt.Sprint(inFiles))
	})
}

// TestHeldMinimumOfTheReleaseEnds upgrades a controller while a single replica moves. Only the stored hold tells today's
// program that the topic's min.insync.replicas of 1 is not the user's, and ends with the move.
func TestHeldMinimumOfTheReleaseEnds(t *testing.T) {
	tier.Soak(t, "releases")
	heldMinimum.checkLive(t)
}

var heldMinimum = format{name: "held-minimum", since: withRestoreWaits, write: writeHeldMinimum, check: checkHeldMinimum}

func writeHeldMinimum(t *testing.T, s sample) {
	y, source, target := serveTopic(t, s.release, s.node(), 1)
	createSingleReplica(t, y, "single", source)
	ask(t, y, reassignment("single", []int32{target.id}))
	awaitStored(t, s.release, y, "yakt.balance.policy.minisr.held.")
	s.kill(t, y, forOutages...)
}

func checkHeldMinimum(t *testing.T, s sample) {
	y := todaysProgram(t).serve(t, s.node(), forOutages...)
	must(t, checkConfig(t, y, kmsg.ConfigResourceTypeTopic, "single", "min.insync.replicas", "1"))

	ask(t, y, reassignment("single", nil))
	harness.Eventually(t, waitTimeout, "the end of the hold", func() error {
		return checkConfig(t, y, kmsg.ConfigResourceTypeTopic, "single", "min.insync.replicas", "2")
	})
}

// createSingleReplica creates a topic with one partition on one broker.
func createSingleReplica(t *testing.T, y *harness.Yakt, topic string, b *steppedBroker) {
	ask(t, y, &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{b.id}}},
	}}})
}

// reassignment returns the request that moves a topic's first partition. Without replicas, it cancels the move.
func reassignment(topic string, replicas []int32) kmsg.Request {
	return &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 60_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
	}}}
}

// checkConfig returns an error unless the controller describes a config with a value.
func checkConfig(t *testing.T, y *harness.Yakt, kind kmsg.ConfigResourceType, resource, name, want string) error {
	resp := ask(t, y, &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kind, ResourceName: resource, ConfigNames: []string{name}},
	}})
	var got string
	for _, config := range resp.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		if config.Name == name && config.Value != nil {
			got = *config.Value
		}
	}
	if got != want {
		return fmt.Errorf("%s of %v %q is %q, want %q", name, kind, resource, got, want)
	}
	return nil
}
