package apache

// This file tests `yakt groups` with real brokers, against Kafka's tool. chores_test.go uses the same cluster for `yakt brokers`.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// onCallCluster has SASL_SSL, ACLs and two brokers. No topic has a second replica.
type onCallCluster struct {
	files   *harness.Secured
	server  string
	brokers []*Broker
	client  *kgo.Client
	admin   *kadm.Client
	tools   *Toolbox
}

func TestOnCallNeedsNoneOfKafkasTools(t *testing.T) {
	tier.Soak(t, "tools")
	t.Parallel()
	for version, level := range map[string]string{Current: latestLevel, kafka39: "3.9-IV0"} {
		t.Run(version, func(t *testing.T) {
			c := startOnCallCluster(t, version, level)
			t.Run("LagAndResets", c.lagAndResets)
			t.Run("Transactions", c.transactions)
			t.Run("Compaction", c.compaction)
			t.Run("ExpiredMessages", c.expiredMessages)
			if version == Current {
				t.Run("ConsumerProtocol", c.consumerProtocol)
				t.Run("ShareGroup", c.shareGroup)
				t.Run("StreamsGroup", c.streamsGroup)
			}
			t.Run("RestrictedCaller", c.restrictedCaller)
			t.Run("LogLevel", c.logLevel)
			t.Run("BrokerConfigs", c.brokerConfigs)
			t.Run("Certificate", c.certificate)
			t.Run("ExpiredOffsets", c.expiredOffsets)
			t.Run("DeadCoordinator", c.deadCoordinator)
		})
	}
}

func startOnCallCluster(t *testing.T, version, level string) *onCallCluster {
	needJava(t)
	c := &onCallCluster{files: harness.NewSecured(t, "scram")}
	q := c.files.StartQuorum(t, "--metadata-version", level)
	c.server = q.Nodes[0].Addr

	properties := append(lines(t, c.files.File("broker")), "log.cleaner.backoff.ms=200", "offsets.retention.check.interval.ms=500",
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
		"share.coordinator.state.topic.num.partitions=2", "group.streams.initial.rebalance.delay.ms=0")
	for id := range int32(2) {
		c.brokers = append(c.brokers, StartBroker(t, version, 101+id, q.Nodes[0], ByBootstrapServers(q.Nodes...), properties...))
	}
	for _, b := range c.brokers {
		b.WaitRunning(t)
	}
	c.tools = OpenToolbox(t)
	c.client = c.brokers[0].Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c.admin = kadm.NewClient(c.client)
	return c
}

// try runs the program as a user, on a workstation without Java. In the output, one space stands for any white space.
func (c *onCallCluster) try(t *testing.T, user, line string) (output string, exitCode int) {
	t.Helper()
	var out strings.Builder
	cmd := exec.Command(harness.Binary(t), strings.Fields(line)...)
	cmd.Args = append(cmd.Args, "--timeout=3m") // for a busy machine
	cmd.Env = []string{"YAKT_SERVER=" + c.server, "YAKT_COMMAND_CONFIG=" + c.files.File(user)}
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.files.Dir, &out, &out
	err := harness.RunProcess(t.Context(), cmd)
	if exit, isExit := errors.AsType[*exec.ExitError](err); isExit {
		exitCode = exit.ExitCode()
	} else if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s$ yakt %s\n%s", user, line, &out)
	return strings.Join(strings.Fields(out.String()), " "), exitCode
}

// check returns an error unless a command ends with an exit code, and prints all parts.
func (c *onCallCluster) check(t *testing.T, user, line string, wantCode int, wantParts ...string) (string, error) {
	t.Helper()
	out, code := c.try(t, user, line)
	if code != wantCode || slices.ContainsFunc(wantParts, func(part string) bool { return !strings.Contains(out, part) }) {
		return out, fmt.Errorf("yakt %s: got the exit code %d and %q; want %d and %q", line, code, out, wantCode, wantParts)
	}
	return out, nil
}

func (c *onCallCluster) expect(t *testing.T, user, line string, wantCode int, wantParts ...string) string {
	t.Helper()
	out, err := c.check(t, user, line, wantCode, wantParts...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// await is expect for a state that the brokers reach by themselves.
func (c *onCallCluster) await(t *testing.T, user, line string, wantCode int, wantParts ...string) {
	t.Helper()
	harness.Eventually(t, 3*time.Minute, line, func() error {
		_, err := c.check(t, user, line, wantCode, wantParts...)
		if err != nil {
			harness.Pause(t.Context(), time.Second) // Each attempt starts a process, and logs in.
		}
		return err
	})
}

// paste runs the last command that an output names.
func (c *onCallCluster) paste(t *testing.T, user, output string) {
	t.Helper()
	line, _, _ := strings.Cut(output[strings.LastIndex(output, "`yakt ")+len("`yakt "):], "`")
	c.expect(t, user, line, 0)
}

// kafka runs one of Kafka's tools, and returns some columns of the rows about a group, in order.
func (c *onCallCluster) kafka(t *testing.T, line, group string, columns ...int) (rows []string) {
	t.Helper()
	words := strings.Fields(line)
	args := append(words[1:], "--group", group, "--bootstrap-server", c.brokers[0].Addr, "--command-config", c.files.File("admin"))
	for row := range strings.Lines(c.tools.MustRun(t, toolClasses[words[0]], args...)) {
		if cells := strings.Fields(row); len(cells) > slices.Max(columns) && cells[0] == group {
			var picked []string
			for _, column := range columns {
				picked = append(picked, cells[column])
			}
			rows = append(rows, strings.Join(picked, " "))
		}
	}
	slices.Sort(rows)
	return rows
}

// checkLag compares the offset, end, lag and member of each partition with Kafka's tool, which counts expired messages as lag.
func (c *onCallCluster) checkLag(t *testing.T, group string) {
	t.Helper()
	var described struct {
		Partitions []struct {
			Topic                                string
			Partition, Offset, End, Lag, Expired int
			Members                              []string
		}
	}
	if err := json.Unmarshal([]byte(c.expect(t, "admin", "groups describe --json "+group, 0)), &described); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, p := range described.Partitions {
		got = append(got, fmt.Sprintf("%s %d %d %d %d %s", p.Topic, p.Partition, p.Offset, p.End, p.Lag+p.Expired, append(p.Members, "-")[0]))
	}
	if want := c.kafka(t, "kafka-consumer-groups --describe", group, 1, 2, 3, 4, 5, 6); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("YAKt shows %q, and Kafka's tool %q", got, want)
	}
}

// checkReset resets a group, and compares its offsets with those that Kafka's tool has planned. It then undoes the reset.
func (c *onCallCluster) checkReset(t *testing.T, group, ours, theirs string) {
	t.Helper()
	offsets := func() []string { return c.kafka(t, "kafka-consumer-groups --describe", group, 1, 2, 3) }
	before := offsets()
	want := c.kafka(t, "kafka-consumer-groups --reset-offsets --all-topics --dry-run "+theirs, group, 1, 2, 3)

	file := filepath.Join(harness.TempDir(t), "old.csv")
	out := c.expect(t, "admin", fmt.Sprintf("groups reset %s %s --save %s --yes", group, ours, file), 0)
	if got := offsets(); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("%s has set %q, but Kafka's tool plans %q", ours, got, want)
	}
	if got := c.kafka(t, "kafka-consumer-groups --reset-offsets --dry-run --from-file "+file, group, 1, 2, 3); len(got) != len(before) {
		t.Errorf("Kafka's tool reads the saved offsets as %q, want %q", got, before)
	}
	c.paste(t, "admin", out)
}

// anHourAgo is the time of the first message in each partition of fill. Each further one is a second later.
var anHourAgo = time.Now().Add(-time.Hour).Truncate(time.Second).UTC()

// fill creates a topic with two partitions, and writes ten messages with two keys to each.
func (c *onCallCluster) fill(t *testing.T, topic string, flags ...string) {
	t.Helper()
	c.expect(t, "admin", "topics create --partitions 2 --replicas 1 "+topic+" "+strings.Join(flags, " "), 0)
	var records []*kgo.Record
	for i := range 20 {
		at := anHourAgo.Add(time.Duration(i/2) * time.Second)
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(i % 2), Key: []byte{byte(i % 4)}, Value: []byte("v"), Timestamp: at})
	}
	if err := c.client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// commit sets a group's offsets in the partitions from 0 on.
func (c *onCallCluster) commit(t *testing.T, group, topic string, offsets ...int64) {
	t.Helper()
	committed := kadm.Offsets{}
	for partition, offset := range offsets {
		committed.AddOffset(topic, int32(partition), offset, -1)
	}
	harness.Eventually(t, time.Minute, "commit", func() error { return c.admin.CommitAllOffsets(t.Context(), group, committed) })
}

func (c *onCallCluster) lagAndResets(t *testing.T) {
	c.fill(t, "orders")
	c.commit(t, "billing", "orders", 4, 7)
	member := c.brokers[0].Client(t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	c.await(t, "admin", "groups", 0, "billing classic Stable 1 2 9 0")
	c.checkLag(t, "billing")
	c.expect(t, "admin", "groups describe billing --watch --interval 10ms --count 2", 0, "steady")
	c.paste(t, "admin", c.expect(t, "admin", "topics delete orders --dry-run", 0, "`yakt groups --topic orders"))
	c.expect(t, "admin", "groups reset billing --to-earliest --yes", 1, "stop its consumers")
	c.expect(t, "admin", "groups delete billing --yes", 1, "stop its consumers")
	member.Close()
	c.await(t, "admin", "groups", 0, "billing classic Empty 0 2 9 0")

	at := anHourAgo.Add(2 * time.Second)
	c.checkReset(t, "billing", "--to-time "+at.Format(time.RFC3339), "--to-datetime "+at.Format("2006-01-02T15:04:05.000Z"))
	c.checkReset(t, "billing", "--to-time 2999-01-01", "--to-datetime 2999-01-01T00:00:00.000Z")
	for _, flag := range []string{"--to-earliest", "--to-latest", "--to-offset=5", "--to-offset=99", "--shift-by=-5", "--shift-by=2"} {
		c.checkReset(t, "billing", flag, flag)
	}

	// An undo also takes back the offsets in a topic that the group has never read.
	c.fill(t, "refunds")
	c.paste(t, "admin", c.expect(t, "admin", "groups reset billing --topic refunds --to-latest --save refunds.csv --yes", 0))
	c.expect(t, "admin", "groups", 0, "billing classic Empty 0 2 9 0")

	out := c.expect(t, "admin", "groups delete billing --save deleted.csv --yes", 0)
	c.expect(t, "admin", "groups describe billing", 1, "does not exist")
	c.paste(t, "admin", out)
	c.expect(t, "admin", "groups", 0, "billing classic Empty 0 2 9 0")

	// A consumer goes on where the reset says.
	c.expect(t, "admin", "groups reset billing --topic orders:1 --to-latest --yes", 0)
	c.expect(t, "admin", "groups reset billing --topic orders:0 --shift-by=-2", 1, "read 2 again")
	c.expect(t, "admin", "groups reset billing --topic orders:0 --shift-by=-2 --yes", 0)
	member = c.brokers[0].Client(t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	ctx, cancel := context.WithTimeout(t.Context(), runningTimeout)
	defer cancel()
	if first := consumeRecords(t, ctx, member, 8)[0]; first.Partition != 0 || first.Offset != 2 {
		t.Errorf("the consumer begins at offset %d of partition %d", first.Offset, first.Partition)
	}
}

func (c *onCallCluster) transactions(t *testing.T) {
	c.fill(t, "payments")
	c.commit(t, "ledger", "payments", 10, 10)
	producer := c.brokers[0].Client(t, kgo.TransactionalID("payer"), kgo.TransactionTimeout(10*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func() {
		must(producer.BeginTransaction())
		must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "payments"}).FirstErr())
	}
	write()
	must(producer.EndTransaction(t.Context(), kgo.TryCommit))
	write()
	must(producer.EndTransaction(t.Context(), kgo.TryAbort))
	write()

	c.await(t, "admin", "groups describe ledger", 0, "payments 0 10 15 5 0") // three messages and two markers
	c.checkLag(t, "ledger")
	c.checkReset(t, "ledger", "--to-latest", "--to-latest")

	id, epoch, err := producer.ProducerID(t.Context())
	must(err)
	harness.Eventually(t, time.Minute, "the transaction has an offset", func() error {
		_, addErr := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: "payer", ProducerID: id, ProducerEpoch: epoch, Group: "ledger"}).
			RequestWith(t.Context(), producer)
		topics, topicErr := c.admin.ListTopics(t.Context(), "payments")
		resp, err := (&kmsg.TxnOffsetCommitRequest{
			TransactionalID: "payer", ProducerID: id, ProducerEpoch: epoch, Group: "ledger", Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic: "payments", TopicID: topics["payments"].ID,
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 11, LeaderEpoch: -1}},
			}},
		}).RequestWith(t.Context(), producer)
		if err := errors.Join(addErr, topicErr, err); err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	c.expect(t, "admin", "groups describe ledger", 0, "payments 0 10 15 5 0")
	c.expect(t, "admin", "groups reset ledger --to-earliest --yes", 3, "an open transaction")
	must(producer.EndTransaction(t.Context(), kgo.TryCommit))
	c.await(t, "admin", "groups reset ledger --to-earliest --dry-run", 0, "payments 0 11 0")
}

func (c *onCallCluster) compaction(t *testing.T) {
	c.fill(t, "prices", "-c cleanup.policy=compact -c segment.ms=1000 -c min.cleanable.dirty.ratio=0")
	c.commit(t, "cache", "prices", 1, 1)
	if err := c.client.ProduceSync(t.Context(), &kgo.Record{Topic: "prices", Key: []byte("rolls the segment")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, 3*time.Minute, "the log is compacted", func() error {
		listed, err := c.admin.ListOffsetsAfterMilli(t.Context(), anHourAgo.UnixMilli(), "prices")
		if first, _ := listed.Lookup("prices", 0); err == nil && first.Offset != 8 {
			return fmt.Errorf("its first message is at %d", first.Offset)
		}
		return err
	})

	c.expect(t, "admin", "groups describe cache", 0, "prices 0 1 11 10 0")
	c.checkLag(t, "cache")
	c.checkReset(t, "cache", "--to-time 2h", "--by-duration PT2H")
}

func (c *onCallCluster) expiredMessages(t *testing.T) {
	c.fill(t, "clicks")
	c.commit(t, "slow", "clicks", 2, 9)
	start := kadm.Offsets{}
	start.AddOffset("clicks", 0, 6, -1)
	if _, err := c.admin.DeleteRecords(t.Context(), start); err != nil {
		t.Fatal(err)
	}
	c.await(t, "admin", "groups --topic clicks", 0, "slow classic Empty 0 2 5 4")
	c.checkLag(t, "slow")
	c.checkReset(t, "slow", "--to-earliest", "--to-earliest")
}

// expiredOffsets commits with an old version of the request, which can name its own retention.
func (c *onCallCluster) expiredOffsets(t *testing.T) {
	c.commit(t, "brief", "orders", 1)
	c.expect(t, "admin", "groups describe brief", 0)
	coordinator := c.admin.FindGroupCoordinators(t.Context(), "brief")["brief"]
	conn, err := c.files.Login(t, "admin").Connect(t.Context(), c.brokers[coordinator.NodeID-101].Addr, "old")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	topics := []kmsg.OffsetCommitRequestTopic{{Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 2}}}}
	if _, err := conn.Request(&kmsg.OffsetCommitRequest{Version: 4, Group: "brief", Generation: -1, RetentionTimeMillis: 1, Topics: topics}); err != nil {
		t.Fatal(err)
	}
	c.await(t, "admin", "groups describe brief", 1, "its offsets have expired")
	c.expect(t, "admin", "groups reset brief --topic orders --to-offset 2 --yes", 1, "--create")
	c.expect(t, "admin", "groups reset brief --topic orders --to-offset 2 --create consumer --yes", 0)
	c.checkLag(t, "brief")
}

func (c *onCallCluster) consumerProtocol(t *testing.T) {
	c.commit(t, "modern", "orders", 3, 3)
	member := c.brokers[0].Client(t, kgo.ConsumerGroup("modern"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
		kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
	c.await(t, "admin", "groups describe modern", 0, "modern consumer Stable 1 2 14 0", "orders 1 3 10 7 0 kgo@")
	c.checkLag(t, "modern")
	c.expect(t, "admin", "groups reset modern --to-earliest --yes", 1, "stop its consumers")
	member.Close()
	c.await(t, "admin", "groups", 0, "modern consumer Empty")
	c.checkReset(t, "modern", "--to-earliest", "--to-earliest")
}

func (c *onCallCluster) shareGroup(t *testing.T) {
	c.await(t, "admin", "groups reset queue --create share --topic orders --to-offset 6 --yes", 0)
	c.await(t, "admin", "groups", 0, "queue share Empty 0 2 8 0")
	if got := c.kafka(t, "kafka-share-groups --describe", "queue", 1, 2, 3, 4); !slices.Equal(got, []string{"orders 0 6 4", "orders 1 6 4"}) {
		t.Errorf("Kafka's tool shows %q", got)
	}
	c.paste(t, "admin", c.expect(t, "admin", "groups reset queue --topic orders --topic refunds --to-earliest --save queue.csv --yes", 0))
	c.await(t, "admin", "groups", 0, "queue share Empty 0 2 8 0")

	member := c.brokers[0].Client(t, kgo.ShareGroup("queue"), kgo.ConsumeTopics("orders"))
	ctx, cancel := context.WithTimeout(t.Context(), runningTimeout)
	defer cancel()
	for _, r := range consumeRecords(t, ctx, member, 1) {
		if r.Offset < 6 {
			t.Errorf("the member gets the offset %d", r.Offset)
		}
	}
	c.await(t, "admin", "groups describe queue", 0, "queue share Stable 1 2", "kgo@")
	c.expect(t, "admin", "groups reset queue --to-earliest --yes", 1, "stop its consumers")
	member.Close()
	c.await(t, "admin", "groups delete queue --yes", 0)
}

// streamsGroup sends the heartbeats of an application with one subtopology.
func (c *onCallCluster) streamsGroup(t *testing.T) {
	c.commit(t, "counter", "orders", 5, 5)
	coordinator := c.client.Broker(int(c.admin.FindGroupCoordinators(t.Context(), "counter")["counter"].NodeID))
	beat := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	beat.Group, beat.MemberID, beat.ProcessID, beat.RebalanceTimeoutMillis = "counter", "thread-1", new("process"), 60_000
	beat.ActiveTasks, beat.StandbyTasks, beat.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	beat.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"orders"}}},
	}
	send := func() *kmsg.StreamsGroupHeartbeatResponse {
		resp, err := beat.RequestWith(t.Context(), coordinator)
		if err != nil || resp.ErrorCode != 0 {
			t.Fatalf("heartbeat: %+v, %v", resp, err)
		}
		beat.MemberEpoch, beat.Topology = resp.MemberEpoch, nil
		return resp
	}
	harness.Eventually(t, time.Minute, "the member has tasks", func() error {
		if resp := send(); len(resp.ActiveTasks) == 0 {
			return fmt.Errorf("got %+v", resp)
		}
		return nil
	})

	c.expect(t, "admin", "groups describe counter", 0, "counter streams Stable 1 2 10 0", "orders 1 5 10 5 0 kgo@127.0.0.1 thread-1")
	c.expect(t, "admin", "groups reset counter --topic orders --to-earliest --yes", 1, "stop its consumers")
	beat.MemberEpoch = -1
	send()
	c.expect(t, "admin", "groups reset counter --to-earliest --yes", 1, "name its input topics")
	c.expect(t, "admin", "groups reset counter --topic orders --to-earliest --yes", 0, "state stores")
	c.expect(t, "admin", "groups", 0, "counter streams Empty 0 2 20 0")
}

// restrictedCaller gives alice the permissions of docs/operate/consumer-groups.md step by step.
func (c *onCallCluster) restrictedCaller(t *testing.T) {
	allow := func(flags string) { c.expect(t, "admin", "acls create --allow-principal alice --yes "+flags, 0) }
	c.commit(t, "alice-app", "orders", 1, 1)
	c.commit(t, "alice-app", "refunds", 1, 1)
	c.commit(t, "alice-app", "clicks", 8, 8)
	allow("--operation describe --group alice-app --topic orders --topic refunds")
	c.await(t, "alice", "groups", 0, "EXPIRED alice-app classic Empty 0 4 36 0 Note: This has only the groups and topics")
	c.expect(t, "alice", "groups describe billing", 1, "the permission Describe on the group")
	c.expect(t, "alice", "groups --topic clicks", 1, "the permission Describe on the topic")
	c.expect(t, "alice", "groups delete alice-app --yes", 1, "the permission Delete on the group")
	c.expect(t, "alice", "groups reset alice-app --to-latest --yes", 1, "name those to move with --topic")

	allow("--operation read --topic orders")
	c.await(t, "alice", "groups reset alice-app --topic orders --to-latest --yes", 1, "the permission Read on the group")
	allow("--operation read --group alice-app")
	c.expect(t, "alice", "groups reset alice-app --topic orders --topic refunds --to-latest --yes", 1, `Read on the topic "refunds"`)
	c.expect(t, "admin", "groups", 0, "alice-app classic Empty 0 6 40 0")
	c.await(t, "alice", "groups reset alice-app --topic orders --to-latest --yes", 0)
	c.expect(t, "admin", "groups", 0, "alice-app classic Empty 0 6 22 0")

	// With this permission, the brokers list all groups, but describe no more of them.
	allow("--operation describe --cluster")
	c.await(t, "alice", "groups --listener secure", 3, "alice-app classic Empty 0 4 18 0", "billing classic Empty ? ? ? ?")
}

func (c *onCallCluster) deadCoordinator(t *testing.T) {
	groupAt := map[int32]string{}
	for i := range 10 {
		group := fmt.Sprint("spread-", i)
		c.commit(t, group, "orders", 1, 1)
		groupAt[c.admin.FindGroupCoordinators(t.Context(), group)[group].NodeID] = group
	}
	if len(groupAt) != 2 {
		t.Fatalf("the coordinators are %v", groupAt)
	}

	c.brokers[1].Kill()
	c.expect(t, "admin", "groups", 3, "102")
	c.await(t, "admin", "groups", 3, "the brokers [102] leave", "the partition is offline", groupAt[101]+" classic Empty 0 2 >=9 0")
	c.expect(t, "alice", "groups", 3, "the brokers [102] are down")
	c.expect(t, "admin", "groups describe "+groupAt[102], 3, "has no coordinator")
	c.expect(t, "admin", "groups delete --yes "+groupAt[102], 3, "has no coordinator")
	c.expect(t, "admin", "groups reset --to-latest --yes "+groupAt[101], 3, "the partition is offline")
	c.expect(t, "admin", "groups describe "+groupAt[101], 3, ">=9")
}

// BenchmarkGroupLag lists the lag of all groups in turns with Kafka's tool. Each group reads six partitions of one of 50 topics.
func BenchmarkGroupLag(b *testing.B) {
	const goal, topics, partitions = 5, 50, 6
	y := harness.StartYakt(b, "--metadata-version", latestLevel)
	broker := StartBroker(b, Current, 101, y, ByBootstrapServers(y))
	broker.WaitRunning(b)
	admin := kadm.NewClient(broker.Client(b))
	for i := range topics {
		if _, err := admin.CreateTopic(b.Context(), partitions, 1, nil, fmt.Sprint("topic-", i)); err != nil {
			b.Fatal(err)
		}
	}

	table := "| groups | `yakt groups` | `kafka-consumer-groups --describe --all-groups` | ratio |\n| --- | --- | --- | --- |\n"
	created := 0
	for _, groups := range tier.BenchmarkSize([]int{10, 2000}, []int{10}) {
		for ; created < groups; created++ {
			offsets := kadm.Offsets{}
			for p := range int32(partitions) {
				offsets.AddOffset(fmt.Sprint("topic-", created%topics), p, 0, -1)
			}
			harness.Eventually(b, time.Minute, "commit", func() error {
				return admin.CommitAllOffsets(b.Context(), fmt.Sprint("group-", created), offsets)
			})
		}

		var ours, theirs []time.Duration
		for range tier.BenchmarkSize(3, 1) {
			ours = append(ours, timeListing(b, exec.Command(harness.Binary(b), "groups", "--server", y.Addr), groups))
			tool := ToolCommand(b, toolClasses["kafka-consumer-groups"], "--bootstrap-server", broker.Addr, "--describe", "--all-groups")
			theirs = append(theirs, timeListing(b, tool, groups*partitions))
		}
		ratio := medianTime(theirs).Seconds() / medianTime(ours).Seconds()
		table += fmt.Sprintf("| %d | %.3f s | %.1f s | %.0f |\n", groups, medianTime(ours).Seconds(), medianTime(theirs).Seconds(), ratio)
		if ratio < goal {
			b.Errorf("with %d groups, YAKt is %.1f times as fast, want %d", groups, ratio, goal)
		}
	}
	fmt.Print("\n", table)
}

// timeListing runs a command, which must print so many rows about groups.
func timeListing(b *testing.B, cmd *exec.Cmd, rows int) time.Duration {
	var out strings.Builder
	cmd.Stdout = &out
	start := time.Now()
	err := harness.RunProcess(b.Context(), cmd)
	elapsed := time.Since(start)
	if got := strings.Count(out.String(), "\ngroup-"); err != nil || got != rows {
		b.Fatalf("%s: got %d rows and %v, want %d", cmd, got, err, rows)
	}
	return elapsed
}
