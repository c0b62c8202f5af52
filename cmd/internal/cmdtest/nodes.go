package cmdtest

import (
	"cmp"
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

// RunNode starts a node on a free port and waits until it serves requests. The node stops with
// the test, or earlier with StopNode.
func RunNode(t testing.TB, s config.Settings) (n *node.Node, addr string) {
	t.Helper()
	s.Addr, s.Health = "127.0.0.1:0", cmp.Or(s.Health, config.HealthOff)
	n, err := node.Start(t.Context(), s, node.Options{Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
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

// RunQuorum starts three nodes of one quorum, and returns the address of the first one.
func RunQuorum(t *testing.T, first config.Settings) (nodes []*node.Node, addr string) {
	t.Helper()
	n, addr := RunNode(t, first)
	nodes = append(nodes, n)
	for id := int32(2); id <= 3; id++ {
		s := SettingsIn(t.TempDir())
		s.NodeID = id
		s.Peers = []raftlog.Peer{{NodeID: 1, Addr: addr}}
		n, _ := RunNode(t, s)
		nodes = append(nodes, n)
	}
	harness.Eventually(t, time.Minute, "all nodes vote and have registered", func() error {
		for id := range int32(3) {
			if _, ok := nodes[0].Controller().Image().Controller(id + 1); !ok {
				return fmt.Errorf("node %d has not", id+1)
			}
		}
		return nil
	})
	return nodes, addr
}

// RunFixedNode runs a node whose advertised address never changes. A restart then does not move the
// node.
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

// MakeChanges registers a broker and creates topics, partitions and producer ids on it.
func MakeChanges(t *testing.T, c *controller.Controller, run, writer int) {
	ctx := t.Context()
	broker := int32(100 + writer)
	check := func(operation string, answer plan.ManualResponse, err error) {
		if err != nil || answer.Refusal != nil {
			t.Errorf("%s: %+v, %v", operation, answer, err)
		}
	}
	for i := range 15 {
		registration := plan.ManualBroker{BrokerID: broker, Host: "manual.example", Port: uint16(1 + i + 100*run)}
		answer, err := c.RegisterManually(ctx, access.Caller{}, registration)
		check("register", answer, err)
		name := fmt.Sprintf("%d-%d-%d", run, writer, i)
		CreateTopicOn(t, c, name, broker)
		answer, err = c.CreatePartition(ctx, access.Caller{}, plan.NewPartition{TopicName: name})
		check("create partition", answer, err)
		answer, err = c.AllocateProducerIDsFor(ctx, access.Caller{}, broker)
		check("allocate producer ids", answer, err)
		fenced := i%2 == 0
		change := plan.RegistrationChange{BrokerID: broker, Fenced: &fenced}
		answer, err = c.ChangeRegistration(ctx, access.Caller{}, change)
		check("fence", answer, err)
	}
}

// CreateTopicOn creates a topic with one partition on a broker.
func CreateTopicOn(t *testing.T, c *controller.Controller, name string, broker int32) {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	topic.NumPartitions = -1
	topic.ReplicationFactor = -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{broker}}}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	req.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	resp, err := c.Handle(t.Context(), access.Caller{}, req)
	if err != nil || resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != 0 {
		t.Errorf("create topic %s: %+v, %v", name, resp, err)
	}
}

// CreateTopic creates a topic over a connection.
func CreateTopic(conn *harness.Conn, name string) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	topic.NumPartitions = 3
	topic.ReplicationFactor = 1
	req.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	resp, err := conn.Request(req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
}
