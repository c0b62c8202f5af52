package apache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// manyRecords is too large for one batch, one segment or one fetch.
const manyRecords = 100_000

// TestBrokerServesToolsAndClients uses one broker for all subtests, because the start of a broker
// takes most of the time.
func TestBrokerServesToolsAndClients(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	y := harness.StartYakt(t, "--metadata-version", latestLevel) // older clusters lack some topic configs
	b := StartBroker(t, Current, 101, y, ByBootstrapServers(y))
	b.WaitRunning(t)
	t.Run("TopicsThroughKafkasTool", func(t *testing.T) { topicsThroughTool(t, y, b) })
	t.Run("ConfigsThroughKafkasTool", func(t *testing.T) { configsThroughTool(t, y, b) })
	t.Run("ConsoleProducerAndConsumer", func(t *testing.T) { consoles(t, b) })
	t.Run("ConsumerGroup", func(t *testing.T) { consumerGroup(t, y, b) })
	t.Run("ManyRecords", func(t *testing.T) { manyRecordsThrough(t, b) })
	t.Run("Transactions", func(t *testing.T) { transactions(t, y, b) })
	t.Run("JavaTransactions", func(t *testing.T) { javaTransactions(t, b) })
	t.Run("ControllerRestart", func(t *testing.T) { controllerRestart(t, y, b) })
	t.Run("BelievedOnlyForItself", func(t *testing.T) { believedOnlyForItself(t, y, b) })
	b.Stop(t)
	if y.MustMetadata(t).Unfenced(b.ID) {
		t.Error("the broker is still unfenced after a clean shutdown")
	}
	// The broker registers again before its old session would have ended. YAKt accepts that at
	// once, because the shutdown was clean.
	b.Start(t)
	b.WaitRunning(t)
	if strings.Contains(b.Log(), "DUPLICATE_BROKER_REGISTRATION") {
		t.Errorf("YAKt refused to register the broker at once after a clean shutdown:\n%s", b.Log())
	}
	b.Stop(t)
}

// TestReplicaSurvivesALostBroker replicates a topic between two brokers and kills one of them. The
// other must serve all records. One broker has a list of voters, the other a list of bootstrap
// servers.
func TestReplicaSurvivesALostBroker(t *testing.T) {
	tier.Gate(t)
	needJava(t)
	y := harness.StartYakt(t, "--list-controller=false")
	const heartbeats = "broker.heartbeat.interval.ms=500"
	first := StartBroker(t, Current, 101, y, ByVoters(y), heartbeats)
	second := StartBroker(t, Current, 102, y, ByBootstrapServers(y), heartbeats)
	first.WaitRunning(t)
	second.WaitRunning(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	client := first.Client(t, kgo.ConsumeTopics("shared"))
	// This client gets only the brokers from YAKt. So it sends CreateTopics to a broker, which
	// forwards the request.
	direct, err := kgo.NewClient(kgo.SeedBrokers(y.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer direct.Close()
	if _, err := kadm.NewClient(direct).CreateTopic(ctx, 4, 2, map[string]*string{"min.insync.replicas": new("1")}, "shared"); err != nil {
		t.Fatal(err)
	}
	produce(t, ctx, client, "shared", 1000)
	led := map[int32]int{}
	topic, _ := y.MustMetadata(t).Topic("shared")
	for _, p := range topic.Partitions {
		led[p.Leader]++
		if len(p.ISR) != 2 {
			t.Errorf("both brokers are up, but partition %+v has lost a replica", p)
		}
	}
	if led[101] != 2 || led[102] != 2 {
		t.Errorf("leaders per broker: %v", led)
	}

	second.Kill()
	harness.Eventually(t, time.Minute, "the first broker leads all partitions", func() error {
		m, err := y.Metadata()
		if err != nil {
			return err
		}
		topic, _ := m.Topic("shared")
		for _, p := range topic.Partitions {
			if p.Leader != first.ID || !slices.Equal(p.ISR, []int32{first.ID}) {
				return fmt.Errorf("partition %+v", p)
			}
		}
		return nil
	})
	produce(t, ctx, client, "shared", 1000)
	consume(t, ctx, client, 2000)

	second.Start(t)
	harness.Eventually(t, runningTimeout, "the second broker is in sync again", func() error {
		m, err := y.Metadata()
		if err != nil {
			return err
		}
		topic, _ := m.Topic("shared")
		for _, p := range topic.Partitions {
			if len(p.ISR) != 2 {
				return fmt.Errorf("partition %+v", p)
			}
		}
		return nil
	})
	second.Stop(t)
	first.Stop(t)
}

// propertiesFile writes the lines to a file for yakt's --config and returns its path.
func propertiesFile(t *testing.T, lines ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestOlderBrokersOutliveTheLeader kills the active controller while a broker of an earlier version
// runs. The cluster has the highest metadata.version that the broker supports.
func TestOlderBrokersOutliveTheLeader(t *testing.T) {
	tier.Soak(t, "versions")
	for _, old := range olderBrokers {
		t.Run("Kafka-"+old.version, func(t *testing.T) {
			needJava(t)
			q := harness.StartQuorum(t, "--metadata-version", old.level)
			b := StartBroker(t, old.version, 101, q.Nodes[0], ByBootstrapServers(q.Nodes...))
			b.WaitRunning(t)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			client := b.Client(t, kgo.ConsumeTopics("before", "after"))
			admin := kadm.NewClient(client)
			if _, err := admin.CreateTopic(ctx, 3, 1, nil, "before"); err != nil {
				t.Fatal(err)
			}
			produce(t, ctx, client, "before", 100)
			q.Nodes[q.Leader(t)].Kill()
			createEventually(t, ctx, admin, "after", 3, 1)
			produce(t, ctx, client, "after", 100)
			consume(t, ctx, client, 200)
			believedOnlyForItself(t, q.Nodes[q.Leader(t)], b)
			advertisesOnlyWhatTheBrokerHas(t, q.Nodes[q.Leader(t)], b)
			b.Stop(t)
		})
	}
}

// topicsThroughTool creates, describes and deletes a topic with kafka-topics. The broker forwards
// the changes to YAKt.
func topicsThroughTool(t *testing.T, y *harness.Yakt, b *Broker) {
	out := Tool(t, Current, topicsTool, "--bootstrap-server", b.Addr,
		"--create", "--topic", "by-tool", "--partitions", "3", "--replication-factor", "1")
	if !strings.Contains(out, "Created topic by-tool") {
		t.Errorf("kafka-topics --create printed:\n%s", out)
	}
	topic, ok := y.MustMetadata(t).Topic("by-tool")
	if !ok || len(topic.Partitions) != 3 {
		t.Fatalf("the created topic is %+v in the image", topic)
	}
	out = Tool(t, Current, topicsTool, "--bootstrap-server", b.Addr, "--describe", "--topic", "by-tool")
	for _, want := range []string{
		"TopicId: " + topic.TopicID, "PartitionCount: 3", "Partition: 2", "Leader: 101", "Isr: 101",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("kafka-topics --describe did not print %q:\n%s", want, out)
		}
	}
	Tool(t, Current, topicsTool, "--bootstrap-server", b.Addr, "--delete", "--topic", "by-tool")
	if _, ok := y.MustMetadata(t).Topic("by-tool"); ok {
		t.Error("the image still has the deleted topic")
	}
	_, stderr, err := runTool(t, Current, "", topicsTool,
		"--bootstrap-server", b.Addr, "--delete", "--topic", "by-tool")
	if err == nil {
		t.Errorf("deleting the topic a second time succeeded: %s", stderr)
	}
}

// consoles sends lines through Kafka's console producer and reads them with its console consumer.
// The broker creates the topic on demand.
func consoles(t *testing.T, b *Broker) {
	var lines []string
	for i := range 100 {
		lines = append(lines, fmt.Sprintf("line %d", i))
	}
	input := strings.Join(lines, "\n") + "\n"
	ToolWithInput(t, Current, input, producerTool, "--bootstrap-server", b.Addr, "--topic", "console")
	out := Tool(t, Current, consumerTool, "--bootstrap-server", b.Addr, "--topic", "console",
		"--from-beginning", "--max-messages", "100", "--timeout-ms", "60000")
	if got := strings.Split(strings.TrimSpace(out), "\n"); !slices.Equal(got, lines) { // the topic has one partition
		t.Errorf("the consumer read %d lines: %.300q", len(got), got)
	}
}

// consumerGroup reads records in a consumer group and commits their offsets. For these the broker
// has YAKt create the topic __consumer_offsets.
func consumerGroup(t *testing.T, y *harness.Yakt, b *Broker) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	admin := kadm.NewClient(b.Client(t))
	if _, err := admin.CreateTopic(ctx, 4, 1, nil, "grouped"); err != nil {
		t.Fatal(err)
	}
	produce(t, ctx, b.Client(t), "grouped", 1000)
	member := b.Client(t, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("grouped"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	consume(t, ctx, member, 1000)
	if err := member.CommitUncommittedOffsets(ctx); err != nil {
		t.Fatal(err)
	}
	offsets, err := admin.FetchOffsets(ctx, "readers")
	if err != nil {
		t.Fatal(err)
	}
	committed := int64(0)
	offsets.Each(func(o kadm.OffsetResponse) { committed += o.At })
	if committed != 1000 {
		t.Errorf("the group has committed %d records", committed)
	}
	if topic, ok := y.MustMetadata(t).Topic("__consumer_offsets"); !ok || len(topic.Partitions) != 5 {
		t.Errorf("__consumer_offsets in the image: %+v", topic)
	}
}

func manyRecordsThrough(t *testing.T, b *Broker) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	client := b.Client(t, kgo.ConsumeTopics("many"))
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 6, 1, nil, "many"); err != nil {
		t.Fatal(err)
	}
	produce(t, ctx, client, "many", manyRecords) // kgo is idempotent by default, so it needs a producer id
	consume(t, ctx, client, manyRecords)
}

// transactions commits one transaction and aborts another. A reader of committed records must see
// only the first.
func transactions(t *testing.T, y *harness.Yakt, b *Broker) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := kadm.NewClient(b.Client(t)).CreateTopic(ctx, 1, 1, nil, "transacted"); err != nil {
		t.Fatal(err)
	}
	producer := b.Client(t, kgo.TransactionalID("transactor"))
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		for i := range 100 {
			value := fmt.Appendf(nil, "%v %d", end == kgo.TryCommit, i)
			producer.Produce(ctx, &kgo.Record{Topic: "transacted", Value: value}, nil)
		}
		if err := producer.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		if err := producer.EndTransaction(ctx, end); err != nil {
			t.Fatal(err)
		}
	}
	// When the reader gets this last record, it has passed the aborted ones.
	produce(t, ctx, b.Client(t), "transacted", 1)
	reader := b.Client(t, kgo.ConsumeTopics("transacted"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for _, value := range consume(t, ctx, reader, 101) {
		if strings.HasPrefix(value, "false") {
			t.Errorf("the reader got the aborted record %q", value)
		}
	}
	if _, ok := y.MustMetadata(t).Topic("__transaction_state"); !ok {
		t.Error("__transaction_state is not in the image")
	}
}

// javaTransactions sends records with Kafka's own producer, in transactions of 100 ms.
func javaTransactions(t *testing.T, b *Broker) {
	out := Tool(t, Current, perfProducer,
		"--topic", "perf", "--num-records", "20000", "--record-size", "100", "--throughput", "-1",
		"--transactional-id", "java", "--transaction-duration-ms", "100",
		"--producer-props", "bootstrap.servers="+b.Addr)
	if !strings.Contains(out, "20000 records sent") {
		t.Errorf("the producer printed:\n%s", out)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	reader := b.Client(t, kgo.ConsumeTopics("perf"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	consume(t, ctx, reader, 20000)
}

// controllerRestart kills and restarts YAKt while a broker runs. No metadata may be lost, and the
// broker must keep working.
func controllerRestart(t *testing.T, y *harness.Yakt, b *Broker) {
	before := y.MustMetadata(t)
	y.Kill()
	y.Start(t)
	b.WaitRunning(t)
	b.CheckUp(t)
	after := y.MustMetadata(t)
	for _, topic := range before.Topics {
		now, ok := after.Topic(topic.Name)
		if !ok || now.TopicID != topic.TopicID || len(now.Partitions) != len(topic.Partitions) {
			t.Errorf("topic %+v is %+v after the restart", topic, now)
		}
	}
	if after.Epoch <= before.Epoch || after.Offset <= before.Offset {
		t.Errorf("before the restart: epoch %d, offset %d; after it: epoch %d, offset %d",
			before.Epoch, before.Offset, after.Epoch, after.Offset)
	}
	if _, err := kadm.NewClient(b.Client(t)).CreateTopic(t.Context(), 3, 1, nil, "after-restart"); err != nil {
		t.Errorf("create through the broker after the restart: %v", err)
	}
}

// createEventually creates a topic through a broker that may still search for the active
// controller. The broker may forward an attempt after its timeout. The next one finds the topic.
func createEventually(
	t *testing.T, ctx context.Context, admin *kadm.Client, topic string, partitions int32, replicas int16,
) {
	t.Helper()
	harness.Eventually(t, time.Minute, "the broker creates topic "+topic, func() error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		_, err := admin.CreateTopic(ctx, partitions, replicas, nil, topic)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
}

// produce sends n numbered records and waits until the brokers have acknowledged all of them.
func produce(t *testing.T, ctx context.Context, client *kgo.Client, topic string, n int) {
	t.Helper()
	failed := make(chan error, 1)
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			select {
			case failed <- err:
			default: // one error is enough
			}
		}
	}
	for i := range n {
		client.Produce(ctx, &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "record %d", i)}, done)
	}
	if err := client.Flush(ctx); err != nil {
		t.Fatalf("produce to %s: %v", topic, err)
	}
	select {
	case err := <-failed:
		t.Fatalf("produce to %s: %v", topic, err)
	default:
	}
}

// consume reads at least n records and returns their values.
func consume(t *testing.T, ctx context.Context, client *kgo.Client, n int) []string {
	t.Helper()
	var values []string
	for _, r := range consumeRecords(t, ctx, client, n) {
		values = append(values, string(r.Value))
	}
	return values
}

// consumeRecords reads at least n records and returns them. Records of one partition are in order.
func consumeRecords(t *testing.T, ctx context.Context, client *kgo.Client, n int) []*kgo.Record {
	t.Helper()
	var records []*kgo.Record
	for len(records) < n {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err0(); err != nil {
			t.Fatalf("consume: %v after %d of %d records", err, len(records), n)
		}
		fetches.EachError(func(topic string, partition int32, err error) {
			t.Logf("consume %s-%d: %v", topic, partition, err)
		})
		records = append(records, fetches.Records()...)
	}
	return records
}
