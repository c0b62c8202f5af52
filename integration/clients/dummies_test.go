package clients

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// connect returns a client that bootstraps at YAKt.
func connect(t *testing.T, y *harness.Yakt, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(y.Addr))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// The client retries nothing, so each call has to succeed at its first attempt.
func TestDummyBrokersAnswerEachAdminCall(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--dummy-brokers", "6")
	client, ctx := kadm.NewClient(connect(t, y, kgo.RequestRetries(0))), t.Context()
	check := func(call string, ok bool, result any, err error) {
		t.Helper()
		if err != nil || !ok {
			t.Errorf("%s: got %+v and %v", call, result, err)
		}
	}

	brokers, err := client.ListBrokers(ctx)
	check("ListBrokers", slices.Equal(brokers.NodeIDs(), []int32{101, 102, 103, 104, 105, 106}), brokers, err)
	created, err := client.CreateTopic(ctx, 6, int16(len(brokers)), nil, "orders")
	check("CreateTopic", true, created, err)
	for range 20 {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, connect(t, y, kgo.RequestRetries(0)))
		check("Metadata", err == nil && len(resp.Topics) == 1, resp, err)
	}

	ends, err := client.ListEndOffsets(ctx, "orders")
	check("ListEndOffsets", len(ends["orders"]) == 6 && ends["orders"][5].Offset == 0, ends, errors.Join(err, ends.Error()))
	groups, err := client.ListGroups(ctx)
	check("ListGroups", len(groups) == 0, groups, err)
	described, err := client.DescribeGroups(ctx, "readers")
	check("DescribeGroups", errors.Is(described["readers"].Err, kerr.GroupIDNotFound), described, err)
	offsets, err := client.FetchOffsets(ctx, "readers")
	check("FetchOffsets", len(offsets) == 0, offsets, err)
	dirs, err := client.DescribeAllLogDirs(ctx, nil)
	check("DescribeAllLogDirs", len(dirs) == 6, dirs, err)
	producers, err := client.DescribeProducers(ctx, kadm.TopicsSet{"orders": {0: {}}})
	check("DescribeProducers", len(producers.SortedProducers()) == 0, producers, err)
	transactions, err := client.ListTransactions(ctx, nil, nil)
	check("ListTransactions", len(transactions) == 0, transactions, err)

	altered, err := client.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("5000")}}, 104)
	check("AlterBrokerConfigs", len(altered) == 1 && altered[0].Err == nil, altered, err)
	configs, err := client.DescribeBrokerConfigs(ctx, 104)
	isAltered := func(c kadm.Config) bool { return c.Key == "log.retention.ms" && c.MaybeValue() == "5000" }
	check("DescribeBrokerConfigs", len(configs) == 1 && slices.ContainsFunc(configs[0].Configs, isAltered), configs, err)

	if out, err := harness.RunYakt(t, "status", "--server", y.Addr); err != nil || !strings.Contains(out, "6 are dummies") {
		t.Errorf("status: %v\n%s", err, out)
	}
}

// These clients retry for ever after most errors.
func TestMessagesFailAtDummyBrokers(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--dummy-brokers", "3")
	client, ctx := admin(t, y)
	if _, err := client.CreateTopic(ctx, 1, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}

	for name, err := range map[string]error{
		"a producer":     connect(t, y).ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(),
		"a transaction":  connect(t, y, kgo.TransactionalID("writer")).BeginTransaction(),
		"a consumer":     connect(t, y, kgo.ConsumeTopics("orders")).PollFetches(ctx).Err(),
		"a group member": connect(t, y, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("readers")).PollFetches(ctx).Err(),
	} {
		if !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("%s got %v", name, err)
		}
	}

	// A real broker that has taken a dummy's id fetches from the other dummies. It pauses only after an error of a partition.
	conn, err := y.Dial(ctx, "follower")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	resp, err := conn.Request(&kmsg.FetchRequest{Version: 11, ReplicaID: 101, Topics: []kmsg.FetchRequestTopic{
		{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{{}}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	fetched := resp.(*kmsg.FetchResponse)
	if len(fetched.Topics) != 1 || fetched.Topics[0].Partitions[0].ErrorCode == 0 || fetched.Topics[0].Partitions[0].RecordBatches == nil {
		t.Errorf("a follower got %+v", fetched)
	}
}

func TestFirstRefusalOfEachKindIsExplainedInTheLog(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--dummy-brokers", "1")
	y.Send(t, "POST", "/create_topic", `{"name": "orders"}`)
	produceTo := func(topic string, acks int16) kmsg.Request {
		return &kmsg.ProduceRequest{Version: 9, Acks: acks, Topics: []kmsg.ProduceRequestTopic{
			{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{}}},
		}}
	}

	for _, req := range []kmsg.Request{
		produceTo("missing", 1),
		&kmsg.DescribeGroupsRequest{Groups: []string{"readers"}},
		&kmsg.JoinGroupRequest{Group: "readers"},
		produceTo("orders", 0),
		&kmsg.JoinGroupRequest{Group: "readers"},
		&kmsg.ConsumerGroupHeartbeatRequest{Group: "readers"},
		&kmsg.InitProducerIDRequest{TransactionalID: new("writer")},
		&kmsg.FetchRequest{Version: 11, ReplicaID: -1, Topics: []kmsg.FetchRequestTopic{
			{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{{}}},
		}},
	} {
		askAsClient(t, y, req) // With acks=0, the connection ends without a response.
	}
	y.Stop(t)

	var explained []string
	explanation := regexp.MustCompile(`level=WARN .*stores no messages.* request=(\w+)`)
	for _, match := range explanation.FindAllStringSubmatch(y.Process().Output().String(), -1) {
		explained = append(explained, match[1])
	}
	if want := []string{"JoinGroup", "Produce", "ConsumerGroupHeartbeat", "InitProducerID", "Fetch"}; !slices.Equal(explained, want) {
		t.Errorf("the log explains %q, want %q", explained, want)
	}
}

// changeRegistration fences or unfences a broker over HTTP.
func changeRegistration(t *testing.T, y *harness.Yakt, broker int32, fenced bool) {
	t.Helper()
	body := fmt.Sprintf(`{"brokerId": %d, "fenced": %v}`, broker, fenced)
	resp, err := y.Do("PUT", "/broker_registration_change", strings.NewReader(body))
	if err != nil || resp.StatusCode/100 != 2 {
		t.Fatalf("%s: %v %v", body, resp, err)
	}
	resp.Body.Close()
}

// checkBrokersAt fails unless a client at a node is told of these brokers, all at one address.
func checkBrokersAt(t *testing.T, y *harness.Yakt, addr string, want ...int32) error {
	client, ctx := admin(t, y)
	brokers, err := client.ListBrokers(ctx)
	elsewhere := func(b kadm.BrokerDetail) bool { return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))) != addr }
	if err != nil || !slices.Equal(brokers.NodeIDs(), want) || slices.ContainsFunc(brokers, elsewhere) {
		return fmt.Errorf("got %+v and %v, want %v at %s", brokers, err, want, addr)
	}
	return nil
}

func TestDummyBrokersFollowThePortAndKeepTheirState(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--dummy-brokers", "3")
	client, ctx := admin(t, y)
	if _, err := client.CreateTopic(ctx, 6, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	changeRegistration(t, y, 102, true)
	before := y.MustMetadata(t)

	for _, args := range [][]string{{"--dummy-brokers", "3"}, {"--dummy-brokers", "1"}, nil} {
		y.Kill()
		y.Addr, y.Args = harness.FreeAddr(t), args
		y.Start(t)
		harness.Eventually(t, clientTimeout, "the dummies move", func() error { return checkBrokersAt(t, y, y.Addr, 101, 103) })
		after := y.MustMetadata(t)
		if !reflect.DeepEqual(after.Topics, before.Topics) || !reflect.DeepEqual(after.Brokers, before.Brokers) {
			t.Errorf("with %v, the metadata has changed from\n%+v\nto\n%+v", args, before, after)
		}
	}
}

// awaitDummiesAt waits until the dummies have exactly the addresses of some nodes.
func awaitDummiesAt(t *testing.T, nodes []*harness.Yakt) {
	t.Helper()
	harness.Eventually(t, clientTimeout, "the dummies move", func() error {
		resp, err := askAsClient(t, nodes[0], &kmsg.MetadataRequest{Version: 12})
		if err != nil {
			return err
		}
		got, want := map[string]bool{}, map[string]bool{}
		for _, b := range resp.(*kmsg.MetadataResponse).Brokers {
			if b.NodeID > 100 {
				got[net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))] = true
			}
		}
		for _, y := range nodes {
			want[y.Addr] = true
		}
		if !reflect.DeepEqual(got, want) {
			return fmt.Errorf("they are at %v, want %v", got, want)
		}
		return nil
	})
}

// askAsClient sends one request to a node.
func askAsClient(t *testing.T, y *harness.Yakt, req kmsg.Request) (kmsg.Response, error) {
	conn, err := y.Dial(t.Context(), "test")
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.RequestWithin(req, clientTimeout)
}

// startDummyQuorum starts three controllers with three dummies.
func startDummyQuorum(t *testing.T) *harness.Quorum {
	q := harness.ListedQuorum(t)
	for _, y := range q.Nodes {
		y.Args = append(y.Args, "--dummy-brokers", "3", "--override", harness.SteadyLeader)
	}
	q.StartAll(t)
	return q
}

func TestDummyBrokersFollowTheRunningControllers(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := startDummyQuorum(t)
	awaitDummiesAt(t, q.Nodes)
	first := q.Leader(t)
	leader, standby, other := q.Nodes[first], q.Nodes[(first+1)%3], q.Nodes[(first+2)%3]

	// Clients send these to any broker, and only the active controller can answer them.
	for _, req := range []kmsg.Request{
		&kmsg.InitProducerIDRequest{},
		&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
			{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
		}},
	} {
		resp, err := askAsClient(t, standby, req)
		switch resp := resp.(type) {
		case *kmsg.InitProducerIDResponse:
			err = kerr.ErrorForCode(resp.ErrorCode)
		case *kmsg.DescribeQuorumResponse:
			err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		if err != nil {
			t.Errorf("%T at a standby: %v", req, err)
		}
	}

	other.Kill()
	awaitDummiesAt(t, []*harness.Yakt{standby, leader})

	leader.Kill()
	if _, err := askAsClient(t, standby, &kmsg.MetadataRequest{Version: 12}); err != nil {
		t.Errorf("Metadata without a quorum: %v", err)
	}
}

func TestStandbysHostNoDummiesBesideARealBroker(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := startDummyQuorum(t)
	awaitDummiesAt(t, q.Nodes)
	leader := q.Leader(t)
	harness.StartFakeBroker(t, q.Nodes[leader], 7)
	awaitDummiesAt(t, q.Nodes[leader:leader+1])

	if err := createAt(t, q.Nodes[(leader+1)%3], "orders"); !errors.Is(err, kerr.NotController) {
		t.Errorf("a change at a standby got %v, want NOT_CONTROLLER", err)
	}
}

func createAt(t *testing.T, y *harness.Yakt, topic string) error {
	resp, err := askAsClient(t, y, &kmsg.CreateTopicsRequest{
		Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}},
	})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
}

func TestDummyBrokersMakeWayForARealOne(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, harness.ListController, "--dummy-brokers", "2")
	client, ctx := admin(t, y)
	if _, err := client.CreateTopic(ctx, 2, 2, nil, "early"); err != nil {
		t.Fatal(err)
	}
	real := harness.StartFakeBroker(t, y, 7)

	if _, err := client.CreateTopic(ctx, 1, 2, nil, "late"); !errors.Is(err, kerr.InvalidReplicationFactor) {
		t.Errorf("two replicas with one real broker: %v", err)
	}
	if _, err := client.CreateTopic(ctx, 6, 1, nil, "late"); err != nil {
		t.Fatal(err)
	}
	late, _ := y.MustMetadata(t).Topic("late")
	for _, p := range late.Partitions {
		if !slices.Equal(p.Replicas, []int32{real.ID}) {
			t.Errorf("a new partition has the replicas %v", p.Replicas)
		}
	}

	y.Stop(t)
	out, err := harness.RunYakt(t, "server", "-a", y.Addr, "-d", y.Dir, "--dummy-brokers", "2")
	if err == nil || !strings.Contains(out, "real broker 7") {
		t.Errorf("the flag beside a real broker: %v\n%s", err, out)
	}
	out, err = harness.RunYakt(t, "server", "-a", y.Addr, "-d", y.Dir, "--dummy-catch-up", "1s")
	if err == nil || !strings.Contains(out, "real broker 7") {
		t.Errorf("--dummy-catch-up beside a real broker: %v\n%s", err, out)
	}
	y.Args = []string{harness.ListController}
	y.Start(t)

	warns := func() bool {
		out, _ := harness.RunYakt(t, "status", "--server", y.Addr, "--json")
		return strings.Contains(out, "BROKERS_MIXED")
	}
	if !warns() {
		t.Error("status does not warn of the dummies")
	}

	// This is the remedy.
	client, ctx = admin(t, y)
	if _, err := client.DeleteTopic(ctx, "early"); err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"101", "102"} {
		if out, err := harness.RunYakt(t, "unregister", id, "--server", y.Addr); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	if warns() {
		t.Error("status still warns after the remedy")
	}
}

func TestDrainOntoDummiesNamesTheFlagThatLetsItFinish(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y := harness.StartYakt(t, "--dummy-brokers", "3")
	y.Send(t, "POST", "/v1/topics", `{"name": "orders", "numPartitions": 3, "replicationFactor": 2}`)

	const flag = "--dummy-catch-up"
	out, err := harness.RunYakt(t, "drain", "103", "--server", y.Addr)
	if err != nil || !strings.Contains(out, flag) || strings.Contains(out, "--wait") {
		t.Errorf("the preview must name the flag, and offer no command that waits: %v\n%s", err, out)
	}
	for _, command := range [][]string{{"drain", "103", "--yes"}, {"goals"}} {
		out, err := harness.RunYakt(t, append(command, "--wait", "--server", y.Addr)...)
		exit, _ := errors.AsType[*exec.ExitError](err)
		if exit == nil || exit.ExitCode() != 1 || !strings.Contains(out, flag) {
			t.Errorf("%v: %v\n%s", command, err, out)
		}
	}

	y.Stop(t)
	y.Args = append(y.Args, flag+"=0s")
	y.Start(t)
	for _, command := range [][]string{{"goals"}, {"drain", "103", "--undo"}, {"rebalance", "--yes"}} {
		if out, err := harness.RunYakt(t, append(command, "--wait", "--server", y.Addr)...); err != nil {
			t.Fatalf("%v: %v\n%s", command, err, out)
		}
	}
	topic, _ := y.MustMetadata(t).Topic("orders")
	replicas := map[int32]int{}
	for _, p := range topic.Partitions {
		for _, id := range p.Replicas {
			replicas[id]++
		}
	}
	if want := map[int32]int{101: 2, 102: 2, 103: 2}; !reflect.DeepEqual(replicas, want) {
		t.Errorf("after the rebalance, the brokers have these numbers of replicas: %v", replicas)
	}
}

func TestNodeAnswersOnlyForDummiesAtItsOwnAddress(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--dummy-brokers", "1")
	harness.StartFakeBrokerAt(t, y, 7, y.Addr) // Its advertised.listeners is wrong.
	resp, err := y.Do("POST", "/register_broker", strings.NewReader(`{"brokerId": 8, "brokerHost": "127.0.0.1", "brokerPort": 1}`))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()

	for _, tc := range []struct {
		cluster string
		node    int32
		want    error
	}{
		{y.ClusterID, 1, nil},
		{y.ClusterID, 101, nil},
		{"another", 101, kerr.RebootstrapRequired},
		{y.ClusterID, 7, kerr.RebootstrapRequired},
		{y.ClusterID, 8, kerr.RebootstrapRequired},
		{y.ClusterID, 9, kerr.RebootstrapRequired},
	} {
		conn, err := y.Dial(t.Context(), "test")
		if err != nil {
			t.Fatal(err)
		}
		resp, err := conn.Request(&kmsg.ApiVersionsRequest{
			Version: 5, ClientSoftwareName: "test", ClientSoftwareVersion: "1", ClusterID: &tc.cluster, NodeID: tc.node,
		})
		conn.Close()
		if err != nil {
			t.Fatal(err)
		}
		if got := kerr.ErrorForCode(resp.(*kmsg.ApiVersionsResponse).ErrorCode); got != tc.want {
			t.Errorf("%+v: got %v", tc, got)
		}
	}
}
