package cmdtest

// This file runs real nodes inside the test's process, on the loopback interface, and changes their metadata.

import (
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/integration/harness"
	"yakt/raftlog"
)

// createTopicsVersion is the version in which the functions below send CreateTopics.
const createTopicsVersion = 7

// RunNode starts a node on a free port and waits until it serves requests. The node stops with
// the test, or earlier with StopNode.
func RunNode(t testing.TB, s config.Settings) (n *node.Node, addr string) {
	t.Helper()
	s.Addr = "127.0.0.1:0"
	if s.Health == "" {
		s.Health = config.HealthOff
	}

	logger := slog.New(slog.NewTextHandler(io.Discard, nil))
	n, err := node.Start(t.Context(), s, node.Options{Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { StopNode(t, n) })

	harness.Eventually(t, time.Minute, "the node serves requests", n.Ready)
	return n, n.Addr()
}

// StopNode closes a node.
func StopNode(t testing.TB, n *node.Node) {
	t.Helper()
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

// RunQuorum starts a quorum of the nodes 1, 2 and 3, and waits until all have registered. Node 1 gets the given
// settings, and the others join it with the defaults. The returned address is that of node 1.
func RunQuorum(t *testing.T, first config.Settings) (nodes []*node.Node, addr string) {
	t.Helper()
	const size = 3

	founder, addr := RunNode(t, first)
	nodes = append(nodes, founder)
	for id := int32(2); id <= size; id++ {
		s := SettingsIn(t.TempDir())
		s.NodeID = id
		s.Peers = []raftlog.Peer{{NodeID: 1, Addr: addr}}
		joiner, _ := RunNode(t, s)
		nodes = append(nodes, joiner)
	}

	harness.Eventually(t, time.Minute, "all nodes vote and have registered", func() error {
		for id := int32(1); id <= size; id++ {
			if _, ok := founder.Controller().Image().Controller(id); !ok {
				return fmt.Errorf("node %d has not", id)
			}
		}
		return nil
	})
	return nodes, addr
}

// RunFixedNode runs a node whose advertised address is always the same, although its port is not. So a restart on the
// same directory does not count as a move to a new address.
func RunFixedNode(t *testing.T, dir string) *node.Node {
	t.Helper()
	s := SettingsIn(dir)
	s.Advertise = "node.example:5010"
	n, _ := RunNode(t, s)
	return n
}

// Snapshot lets a node take a snapshot.
func Snapshot(t *testing.T, n *node.Node) {
	t.Helper()
	if err := n.Log().Snapshot(); err != nil {
		t.Error(err)
	}
}

// MakeChanges fills the log with records of several kinds. It repeatedly registers a broker, creates a topic, a
// partition and producer ids on it, and fences or unfences it.
//
// Each writer has a broker of its own, so calls with different writers may run concurrently. Calls with the same writer
// need different values of run, which keeps the names of their topics and the ports of the broker apart.
func MakeChanges(t *testing.T, c *controller.Controller, run, writer int) {
	const rounds = 15

	ctx := t.Context()
	broker := int32(100 + writer)
	check := func(operation string, answer plan.ManualResponse, err error) {
		if err != nil || answer.Refusal != nil {
			t.Errorf("%s: %+v, %v", operation, answer, err)
		}
	}

	for round := range rounds {
		port := uint16(1 + round + 100*run)
		registration := plan.ManualBroker{BrokerID: broker, Host: "manual.example", Port: port}
		answer, err := c.Run(ctx, access.Caller{}, registration)
		check("register", answer, err)

		topic := fmt.Sprintf("%d-%d-%d", run, writer, round)
		CreateTopicOn(t, c, topic, broker)
		answer, err = c.Run(ctx, access.Caller{}, plan.NewPartition{TopicName: topic})
		check("create partition", answer, err)

		answer, err = c.Run(ctx, access.Caller{}, plan.ProducerIDAllocation(broker))
		check("allocate producer ids", answer, err)

		fenced := round%2 == 0
		change := plan.RegistrationChange{BrokerID: broker, Fenced: &fenced}
		answer, err = c.Run(ctx, access.Caller{}, change)
		check("fence", answer, err)
	}
}

// CreateTopicOn creates a topic with one partition on a broker.
func CreateTopicOn(t *testing.T, c *controller.Controller, name string, broker int32) {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	// Kafka requires -1 in both fields if the request assigns the replicas itself.
	topic.NumPartitions = -1
	topic.ReplicationFactor = -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{broker}}}

	resp, err := c.Handle(t.Context(), access.Caller{}, newCreateTopics(topic))
	if err != nil || resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != 0 {
		t.Errorf("create topic %s: %+v, %v", name, resp, err)
	}
}

// CreateTopic creates a topic with three partitions of one replica each, over a connection.
func CreateTopic(conn *harness.Conn, name string) error {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	topic.NumPartitions = 3
	topic.ReplicationFactor = 1

	resp, err := conn.Request(newCreateTopics(topic))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
}

// newCreateTopics returns the request that creates one topic.
func newCreateTopics(topic kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = createTopicsVersion
	req.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	return req
}
