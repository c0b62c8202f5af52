package apache

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestBrokerOutlivesTheLeader kills the active controller twice while a broker runs. The broker
// knows the addresses of all three controllers.
func TestBrokerOutlivesTheLeader(t *testing.T) {
	tier.Gate(t)
	needJava(t)
	q := harness.StartQuorum(t, harness.WithKafkasDefaults()...)
	addrs := []string{q.Nodes[0].Addr, q.Nodes[1].Addr, q.Nodes[2].Addr}
	b := StartBroker(t, Current, 101, q.Nodes[0], "controller.quorum.bootstrap.servers="+strings.Join(addrs, ","))
	b.WaitRunning(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	client := b.Client(t, kgo.ConsumeTopics("kept"))
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 3, 1, nil, "kept"); err != nil {
		t.Fatal(err)
	}
	produce(t, ctx, client, "kept", 1000)
	for _, name := range []string{"after-one", "after-two"} {
		dead := q.Leader(t)
		q.Nodes[dead].Kill()
		killed := time.Now()
		createEventually(t, ctx, admin, name, 1, 1)
		took := time.Since(killed).Round(time.Millisecond)
		t.Logf("the broker created a topic %v after the kill of node %d", took, dead+1)
		produce(t, ctx, client, "kept", 1000)
		b.CheckUp(t)
		q.Nodes[dead].Start(t)
		q.WaitVoters(t, 3)
	}
	consume(t, ctx, client, 3000)
	out := Tool(t, Current, quorumTool, "--bootstrap-controller", strings.Join(addrs, ","), "describe", "--replication")
	for _, want := range []string{"Leader", "Follower", "Observer"} {
		if !strings.Contains(out, want) {
			t.Errorf("kafka-metadata-quorum describe --replication does not print %s:\n%s", want, out)
		}
	}
	if n := strings.Count(out, "Follower"); n != 2 {
		t.Errorf("kafka-metadata-quorum describe --replication lists %d followers, want 2:\n%s", n, out)
	}
	out = Tool(t, Current, clusterTool, "list-endpoints", "--bootstrap-controller", addrs[1])
	for _, addr := range addrs {
		if _, port, _ := net.SplitHostPort(addr); !strings.Contains(out, port) {
			t.Errorf("kafka-cluster list-endpoints does not list the controller at %s:\n%s", addr, out)
		}
	}
	out = Tool(t, Current, featuresTool, "--bootstrap-controller", addrs[2], "describe")
	if !strings.Contains(out, "metadata.version") || !strings.Contains(out, "4.3-IV0") {
		t.Errorf("kafka-features describe does not print metadata.version 4.3-IV0:\n%s", out)
	}
	b.Stop(t)
}

// TestBrokersFollowMovedControllers moves two of three controllers to new addresses while two
// brokers run. One broker uses the controllers' own list of voters, the other one only their
// addresses. The third controller must not move: an Apache broker without a leader asks only its
// configured addresses.
func TestBrokersFollowMovedControllers(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	q := harness.ListedQuorum(t)
	q.StartAll(t)
	var addrs, voters []string
	for i, y := range q.Nodes {
		addrs = append(addrs, y.Addr)
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, y.Addr))
	}
	brokers := []*Broker{
		StartBroker(t, Current, 101, q.Nodes[0], "controller.quorum.voters="+strings.Join(voters, ",")),
		StartBroker(t, Current, 102, q.Nodes[0], "controller.quorum.bootstrap.servers="+strings.Join(addrs, ",")),
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	for _, b := range brokers {
		b.WaitRunning(t)
	}
	client := brokers[0].Client(t, kgo.ConsumeTopics("kept"))
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 3, 2, nil, "kept"); err != nil {
		t.Fatal(err)
	}
	produce(t, ctx, client, "kept", 1000)
	for i, y := range q.Nodes[:2] {
		y.Stop(t)
		y.Addr = harness.FreeAddr(t)
		y.Start(t)
		harness.Eventually(t, time.Minute, "the quorum knows the new address", func() error {
			voters, err := q.Voters(ctx)
			if err == nil && voters[int32(i+1)] != y.Addr {
				err = fmt.Errorf("voters %v, but node %d is at %s", voters, i+1, y.Addr)
			}
			return err
		})
		q.WaitVoters(t, 3)
		name := fmt.Sprintf("moved-%d", i+1)
		createEventually(t, ctx, admin, name, 1, 2)
		for _, b := range brokers {
			b.CheckUp(t)
		}
	}
	produce(t, ctx, client, "kept", 1000)
	consume(t, ctx, client, 2000)
	for _, b := range brokers {
		b.Stop(t)
	}
}
