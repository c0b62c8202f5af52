package quorum

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// register registers a broker over HTTP, through node i.
func register(t testing.TB, q *harness.Quorum, i int, id int32) {
	t.Helper()
	body := fmt.Sprintf(`{"brokerId": %d, "brokerHost": "127.0.0.1", "brokerPort": %d}`, id, 20000+id)
	post(t, q, i, "/register_broker", body)
}

// post sends a change over HTTP, through node i.
func post(t testing.TB, q *harness.Quorum, i int, path, body string) {
	t.Helper()
	resp, err := q.Nodes[i].Do("POST", path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode/100 != 2 {
		t.Fatalf("%s %s through %s: %s %s %v", path, body, q.Nodes[i].Addr, resp.Status, text, err)
	}
}

// TestQuorumSurvivesEachFailure kills two leaders, stops the third with SIGTERM, and at last kills
// all nodes. Creates go on, and no acknowledged topic is lost.
func TestQuorumSurvivesEachFailure(t *testing.T) {
	t.Parallel()
	q := harness.StartQuorum(t)
	register(t, q, (q.Leader(t)+1)%3, 101) // a follower, which forwards the request
	c := &creator{client: newClient(t, q)}
	for range 5 {
		c.create(t)
	}
	for range 2 {
		dead := q.Leader(t)
		q.Nodes[dead].Kill()
		took := c.create(t)
		t.Logf("killed node %d: the next topic was created %v later", dead+1, took.Round(time.Millisecond))
		for range 5 {
			c.create(t)
		}
		q.Nodes[dead].Start(t)
		q.WaitVoters(t, 3)
		c.check(t, q)
	}

	leaving := q.Leader(t)
	before, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	longest := c.during(t, "stop", func() error { return q.Nodes[leaving].Process().Stop(stepTimeout) })
	t.Logf("stopped node %d: the slowest create took %v", leaving+1, longest.Round(time.Millisecond))
	after, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	steppedDown := strings.Contains(q.Nodes[leaving].Process().Output().String(), "no longer the leader")
	if after.LeaderEpoch <= before.LeaderEpoch || !steppedDown {
		t.Errorf("epoch %d before the stop, %d after it: the node did not transfer its leadership",
			before.LeaderEpoch, after.LeaderEpoch)
	}
	q.Nodes[leaving].Start(t)
	q.WaitVoters(t, 3)

	for _, y := range q.Nodes {
		y.Kill()
	}
	for _, y := range q.Nodes {
		y.Launch()
	}
	for _, y := range q.Nodes {
		y.WaitReady(t)
	}
	c.create(t)
	q.WaitVoters(t, 3)
	c.check(t, q)
}

// TestFollowersAnswerReadsAndNameTheLeader sends reads, a change and a Fetch to a follower.
func TestFollowersAnswerReadsAndNameTheLeader(t *testing.T) {
	t.Parallel()
	q := harness.StartSteadyQuorum(t)
	leader := q.Leader(t)
	follower := (leader + 1) % 3
	register(t, q, follower, 101)
	c := &creator{client: newClient(t, q)}
	c.create(t)
	c.check(t, q) // reads GET /get_metadata of each node

	metadata := kmsg.NewPtrMetadataRequest()
	metadata.SetVersion(12)
	resp, err := q.Ask(t.Context(), follower, metadata)
	if err != nil {
		t.Fatal(err)
	}
	if m := resp.(*kmsg.MetadataResponse); m.ControllerID != int32(leader+1) || len(m.Topics) != 1 {
		t.Errorf("a follower returned controller %d, topics %+v", m.ControllerID, m.Topics)
	}

	create := kmsg.NewPtrCreateTopicsRequest()
	create.SetVersion(7)
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "not-here", 1, 1
	create.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	if resp, err = q.Ask(t.Context(), follower, create); err != nil {
		t.Fatal(err)
	}
	if got := resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; got != kerr.NotController.Code {
		t.Errorf("a follower refused CreateTopics with %v", kerr.ErrorForCode(got))
	}

	p, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	fetch := kmsg.NewPtrFetchRequest()
	fetch.SetVersion(17)
	fetch.MaxBytes, fetch.ReplicaState.ID = 1<<20, 900
	part := kmsg.NewFetchRequestTopicPartition()
	part.CurrentLeaderEpoch, part.LastFetchedEpoch, part.PartitionMaxBytes = p.LeaderEpoch, 0, 1<<20
	of := kmsg.NewFetchRequestTopic()
	of.TopicID, of.Partitions = [16]byte{15: 1}, []kmsg.FetchRequestTopicPartition{part}
	fetch.Topics = []kmsg.FetchRequestTopic{of}
	if resp, err = q.Ask(t.Context(), follower, fetch); err != nil {
		t.Fatal(err)
	}
	f := resp.(*kmsg.FetchResponse)
	got := f.Topics[0].Partitions[0]
	knowsLeader := got.CurrentLeader.LeaderID == int32(leader+1) && got.CurrentLeader.LeaderEpoch == p.LeaderEpoch
	if got.ErrorCode != kerr.NotLeaderForPartition.Code || !knowsLeader {
		t.Errorf("a follower refused Fetch with %v and leader %+v", kerr.ErrorForCode(got.ErrorCode), got.CurrentLeader)
	}
	if len(f.Brokers) != 1 || fmt.Sprintf("%s:%d", f.Brokers[0].Host, f.Brokers[0].Port) != q.Nodes[leader].Addr {
		t.Errorf("a follower returned the leader's address %+v, want %s", f.Brokers, q.Nodes[leader].Addr)
	}
}

// TestFollowerHasTheChangesItAcknowledged reads each topic from the follower that forwarded its
// creation.
func TestFollowerHasTheChangesItAcknowledged(t *testing.T) {
	t.Parallel()
	q := harness.StartSteadyQuorum(t)
	follower := (q.Leader(t) + 1) % 3
	register(t, q, follower, 101)
	for i := range 20 {
		name := fmt.Sprintf("topic-%d", i)
		post(t, q, follower, "/create_topic", fmt.Sprintf(`{"name": %q}`, name))
		if _, err := q.Nodes[follower].Get("/get_topic/" + name); err != nil {
			t.Fatal(err)
		}
	}
}

// TestNodeWithEmptyDirectoryRejoins deletes the directory of a follower. The node gets the log from
// the others and votes again.
func TestNodeWithEmptyDirectoryRejoins(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.StartQuorum(t)
	register(t, q, 0, 101)
	c := &creator{client: newClient(t, q)}
	c.create(t)
	emptied := (q.Leader(t) + 1) % 3
	if emptied == 0 {
		emptied = (emptied + 1) % 3 // without -e, node 1 would start another cluster
		if emptied == q.Leader(t) {
			emptied = 2
		}
	}
	q.Nodes[emptied].Kill()
	if err := os.RemoveAll(q.Nodes[emptied].Dir); err != nil {
		t.Fatal(err)
	}
	q.Nodes[emptied].Start(t)
	q.WaitVoters(t, 3)
	c.check(t, q)
	q.Nodes[q.Leader(t)].Kill()
	c.create(t) // needs the vote of the emptied node
}

func TestRefusedJoinSaysWhy(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	first := harness.StartYakt(t, "-i", "1")
	second := harness.StartYakt(t, "-i", "2", "-e", "1/"+first.Addr)
	for name, test := range map[string]struct {
		args []string
		want []string
	}{
		"an id in use": {
			[]string{"-i", "2", "-e", "1/" + first.Addr},
			[]string{"node 1/" + first.Addr + " says", "node id 2 is in use", second.Addr},
		},
		"another cluster": {
			[]string{"-i", "3", "-e", "1/" + first.Addr, "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qk"},
			[]string{first.ClusterID, "MkU3OEVBNTcwNTJENDM2Qk"},
		},
	} {
		p := harness.StartServer(t, append([]string{"-a", harness.FreeAddr(t), "-d", t.TempDir()}, test.args...)...)
		if err := p.Wait(stepTimeout); err == nil {
			t.Errorf("%s: the node exited with status 0", name)
		}
		for _, s := range test.want {
			if !strings.Contains(p.Output().String(), s) {
				t.Errorf("%s: %q is missing:\n%s", name, s, p.Output())
			}
		}
	}
}
