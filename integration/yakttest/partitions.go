package yakttest

// This file waits for the leaders and the ISRs of partitions.

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"
	"unicode/utf16"
)

// partitionState has some fields of a partition in GET /v1/topics/NAME.
type partitionState struct {
	Leader   int32   `json:"leader"`
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
}

// partitions returns those of a topic, in the order of their ids.
func (n *nodes) partitions(active *controller, topic string) ([]partitionState, error) {
	var described struct {
		Partitions []partitionState `json:"partitions"`
	}
	err := n.request(active, "GET", "/v1/topics/"+url.PathEscape(topic), nil, &described)
	return described.Partitions, err
}

// awaitActive repeats a check at the active controller until it passes. An error with errRefused ends the wait.
func (n *nodes) awaitActive(check func(active *controller) error) error {
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for deadline := time.Now().Add(waitLimit); ; <-poll.C {
		active, err := n.awaitQuorum()
		if err != nil {
			return err
		}
		if err = check(active); err == nil || errors.Is(err, errRefused) {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %v, %w", waitLimit, err)
		}
	}
}

// awaitPartitionLeader implements Cluster.PartitionLeader.
func (n *nodes) awaitPartitionLeader(topic string, partition int32) (leader int32, err error) {
	err = n.awaitActive(func(active *controller) error {
		partitions, err := n.partitions(active, topic)
		if err != nil {
			return err
		}
		if partition < 0 || int(partition) >= len(partitions) {
			return fmt.Errorf("%w: the topic %q has the partitions 0 to %d, and not %d", errRefused, topic, len(partitions)-1, partition)
		}

		// The controller does not notice at once that a real broker is down.
		leader = partitions[partition].Leader
		if leader < 0 || n.real != nil && n.real.down[leader] {
			return fmt.Errorf("no running broker leads %s-%d", topic, partition)
		}
		return nil
	})
	return leader, err
}

// awaitGroupCoordinator implements Cluster.GroupCoordinator. The leader of the group's partition of offsets coordinates it.
func (n *nodes) awaitGroupCoordinator(group string) (int32, error) {
	if n.real == nil {
		return 0, errors.New("dummy brokers coordinate no groups; set Options.RealBrokers")
	}
	const topic = "__consumer_offsets"
	var partitions []partitionState
	err := n.awaitActive(func(active *controller) (err error) {
		partitions, err = n.partitions(active, topic)
		return err
	})
	if err != nil {
		return 0, err
	}
	return n.awaitPartitionLeader(topic, groupHash(group)%int32(len(partitions)))
}

// groupHash is Kafka's: the absolute value of Java's String.hashCode, or 0 if that overflows.
func groupHash(group string) (hash int32) {
	for _, unit := range utf16.Encode([]rune(group)) {
		hash = 31*hash + int32(unit)
	}
	return max(hash, -hash, 0)
}

// awaitISRs implements Cluster.AwaitISRs.
func (n *nodes) awaitISRs() error {
	if n.real == nil {
		return n.awaitActive(n.checkDummyISRs)
	}
	if _, err := n.awaitQuorum(); err != nil {
		return err
	}
	return n.real.awaitISRs()
}

// checkDummyISRs returns an error if an ISR lacks a dummy that is not fenced. A fenced one has left its ISRs at once.
func (n *nodes) checkDummyISRs(active *controller) error {
	var brokers brokerList
	if err := n.request(active, "GET", "/v1/brokers?limit=1000", nil, &brokers); err != nil {
		return err
	}
	isRunning := map[int32]bool{}
	for _, broker := range brokers.Brokers {
		isRunning[broker.ID] = broker.State != "fenced"
	}

	topics, err := n.underReplicatedTopics(active)
	if err != nil {
		return err
	}
	for _, topic := range topics {
		partitions, err := n.partitions(active, topic)
		if err != nil {
			return errors.New(err.Error()) // A parallel test may have deleted the topic, so a refusal does not end the wait.
		}
		for id, partition := range partitions {
			for _, replica := range partition.Replicas {
				if isRunning[replica] && !slices.Contains(partition.ISR, replica) {
					return fmt.Errorf("the ISR of %s-%d lacks broker %d", topic, id, replica)
				}
			}
		}
	}
	return nil
}

// underReplicatedTopics returns the names of the topics with an incomplete ISR.
func (n *nodes) underReplicatedTopics(active *controller) (names []string, err error) {
	for path := "/v1/topics?limit=1000"; ; {
		var page struct {
			Next   string `json:"next"`
			Topics []struct {
				Name            string `json:"name"`
				Offline         int    `json:"offlinePartitions"`
				UnderReplicated int    `json:"underReplicatedPartitions"`
			} `json:"topics"`
		}
		if err := n.request(active, "GET", path, nil, &page); err != nil {
			return nil, err
		}
		for _, topic := range page.Topics {
			if topic.Offline > 0 || topic.UnderReplicated > 0 {
				names = append(names, topic.Name)
			}
		}
		if page.Next == "" {
			return names, nil
		}
		path = "/v1/topics?limit=1000&after=" + url.QueryEscape(page.Next)
	}
}
