package apache

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/jvm"
	"yakt/integration/harness"
)

// runningTimeout limits the time from a broker's start to its first record. An idle machine needs
// five seconds.
const runningTimeout = 90 * time.Second

// Broker is one Apache broker in a process of its own.
type Broker struct {
	ID      int32
	Addr    string
	process *harness.Process
	yakt    *harness.Yakt // the broker's controller; nil if that is Apache's
	login   harness.Login // of clients
	file    string        // the broker's properties
	version string
	jvm     []string   // further options of the JVM
	prefix  []string   // the command that runs it in a network namespace, if any
	life    testing.TB // the end of this test ends the process
}

// ByBootstrapServers returns the property that lists the controllers' addresses. The broker then
// learns the quorum's members from the metadata log.
func ByBootstrapServers(controllers ...*harness.Yakt) string {
	var addrs []string
	for _, y := range controllers {
		addrs = append(addrs, y.Addr)
	}
	return "controller.quorum.bootstrap.servers=" + strings.Join(addrs, ",")
}

// ByVoters returns the property that lists the quorum's members. The list is static. The node ids
// count from 1.
func ByVoters(controllers ...*harness.Yakt) string {
	var voters []string
	for i, y := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, y.Addr))
	}
	return "controller.quorum.voters=" + strings.Join(voters, ",")
}

// StartBroker formats a directory and starts a broker on it. quorum is the result of
// ByBootstrapServers or ByVoters. The test fails if the broker ever logs a fault.
func StartBroker(t testing.TB, version string, id int32, y *harness.Yakt, quorum string, properties ...string) *Broker {
	t.Helper()
	b := newBroker(t, version, id, quorum, properties...)
	b.yakt, b.login = y, y.Login
	b.Format(t)
	b.Start(t)
	return b
}

// Format assigns the broker's empty directories to YAKt's cluster, under new directory ids.
func (b *Broker) Format(t testing.TB) {
	t.Helper()
	b.formatFor(t, b.yakt.ClusterID)
}

// manualTest is the test that follows the manual's steps to start a broker by hand.
const manualTest = "TestBrokerServesToolsAndClients"

// formatFor formats as `yakt dev` does, which saves the start of a JVM. The
// manual's test and those of older brokers run the tool.
func (b *Broker) formatFor(t testing.TB, clusterID string) {
	t.Helper()
	if t.Name() == manualTest || b.version != Current {
		Tool(t, b.version, storageTool, "format", "-t", clusterID, "-c", b.file)
		return
	}
	content, err := os.ReadFile(b.file)
	if err != nil {
		t.Fatal(err)
	}
	settings := map[string]string{}
	for line := range strings.Lines(string(content)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		settings[name] = value
	}
	for dir := range strings.FieldsFuncSeq(settings["log.dirs"]+","+settings["metadata.log.dir"], func(r rune) bool { return r == ',' }) {
		os.Remove(filepath.Join(dir, "meta.properties")) // a formatted directory gets a new id
		if err := jvm.Format(dir, clusterID, b.ID); err != nil {
			t.Fatal(err)
		}
	}
}

// newBroker writes a broker's properties. The caller must format the directory before Start.
func newBroker(t testing.TB, version string, id int32, quorum string, properties ...string) *Broker {
	t.Helper()
	dir := harness.TempDir(t)
	file := filepath.Join(dir, "broker.properties")
	b := &Broker{ID: id, Addr: harness.FreeAddr(t), file: file, version: version, life: t}
	b.jvm = []string{shortLivedFlags}
	lines := append([]string{
		"process.roles=broker",
		fmt.Sprintf("node.id=%d", id),
		"listeners=" + listenerName(quorum, properties) + "://" + b.Addr,
		"controller.listener.names=CONTROLLER",
		quorum,
		"log.dirs=" + filepath.Join(dir, "data"),
		"offsets.topic.replication.factor=1",
		"offsets.topic.num.partitions=5",
		"transaction.state.log.replication.factor=1",
		"transaction.state.log.min.isr=1",
		"transaction.state.log.num.partitions=5",
		"group.initial.rebalance.delay.ms=0",
		"log.cleaner.dedupe.buffer.size=8388608", // The default takes a third of the heap, and twice that while a config changes.
	}, properties...)
	if err := os.WriteFile(b.file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	return b
}

// listenerName returns the name of the broker's listener. Properties that secure the broker name
// another one.
func listenerName(quorum string, properties []string) string {
	for line := range strings.Lines(quorum + "\n" + strings.Join(properties, "\n")) {
		if name, ok := strings.CutPrefix(line, "inter.broker.listener.name="); ok {
			return strings.TrimSpace(name)
		}
	}
	return "PLAINTEXT"
}

// Start starts the broker's process. It also restarts a broker after Stop or Kill.
func (b *Broker) Start(t testing.TB) {
	t.Helper()
	args := append(slices.Clone(b.jvm), brokerMain, b.file)
	cmd := java(b.life, b.version, brokerHeap, brokerLogLevel, logToStdout, args...)
	if b.prefix != nil {
		cmd = exec.Command(b.prefix[0], slices.Concat(b.prefix[1:], cmd.Args)...)
	}
	process := harness.StartProcess(b.life, fmt.Sprintf("broker %d", b.ID), cmd)
	b.process = process
	b.life.Cleanup(func() {
		for _, line := range Faults(process.Output().String()) {
			b.life.Errorf("broker %d: %s", b.ID, line)
		}
	})
}

// faultTexts appear in a broker's log when its metadata or its raft client has failed for good.
var faultTexts = []string{
	"Encountered fatal fault", "Encountered metadata loading fault", "Encountered metadata publishing fault",
	" FATAL ", "Unexpected error in raft IO thread",
}

// Faults returns the lines of a broker's log that report a fault.
func Faults(log string) []string {
	var lines []string
	for line := range strings.Lines(log) {
		if slices.ContainsFunc(faultTexts, func(text string) bool { return strings.Contains(line, text) }) {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

// CheckUp fails the test if the broker's process has ended.
func (b *Broker) CheckUp(t testing.TB) {
	t.Helper()
	select {
	case <-b.process.Exited():
		t.Fatalf("the process of broker %d has ended", b.ID)
	default:
	}
}

// Process returns the broker's latest process.
func (b *Broker) Process() *harness.Process { return b.process }

// Log returns the broker's log since its last start.
func (b *Broker) Log() string { return b.process.Output().String() }

// WaitRunning waits until the broker is unfenced in YAKt's image and serves records.
func (b *Broker) WaitRunning(t testing.TB) {
	t.Helper()
	b.WaitUnfenced(t)
	b.WaitServing(t)
}

// WaitUnfenced waits until the broker is unfenced in YAKt's image, and has opened its port, which it
// does shortly afterwards.
func (b *Broker) WaitUnfenced(t testing.TB) {
	t.Helper()
	harness.Eventually(t, runningTimeout, fmt.Sprintf("broker %d is unfenced", b.ID), func() error {
		b.CheckUp(t)
		m, err := b.yakt.Metadata()
		if err != nil {
			return err
		}
		if !m.Unfenced(b.ID) {
			return fmt.Errorf("brokers: %+v", m.Brokers)
		}
		conn, err := net.Dial("tcp", b.Addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// WaitServing waits until a client has produced a record to the broker and read it back.
func (b *Broker) WaitServing(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), runningTimeout)
	defer cancel()
	topic := fmt.Sprintf("served-by-%d", b.ID)
	client := b.Client(t, kgo.ConsumeTopics(topic))
	// A broker opens its port shortly after the controller unfences it.
	harness.Eventually(t, runningTimeout, fmt.Sprintf("create %s through broker %d", topic, b.ID), func() error {
		b.CheckUp(t)
		err := createOn(ctx, client, topic, b.ID)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
	value := fmt.Sprint(time.Now().UnixNano())
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
		t.Fatalf("produce to broker %d: %v", b.ID, err)
	}
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err0(); err != nil {
			t.Fatalf("consume from broker %d: %v", b.ID, err)
		}
		for r := range fetches.RecordsAll() {
			if string(r.Value) == value {
				return
			}
		}
	}
}

// createOn creates a topic with one partition, whose only replica is on the given broker.
func createOn(ctx context.Context, client *kgo.Client, name string, broker int32) error {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{
		{Partition: 0, Replicas: []int32{broker}},
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 60_000
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return fmt.Errorf("%d topics in the response", len(resp.Topics))
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// Client returns a client of the broker, with the test's credentials for the cluster. The end of
// the test closes it.
func (b *Broker) Client(t testing.TB, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	defaults := []kgo.Opt{
		kgo.SeedBrokers(b.Addr), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.UnknownTopicRetries(1000), // a busy broker needs a moment to learn of a new topic
	}
	client, err := kgo.NewClient(append(append(defaults, b.login.Options()...), options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// Stop sends SIGTERM, as an operator does. The test fails if the broker does not end by itself.
func (b *Broker) Stop(t testing.TB) {
	t.Helper()
	if err := stopJVM(b.process, time.Minute); err != nil {
		t.Fatalf("broker %d after SIGTERM: %v", b.ID, err)
	}
}

// Kill ends the broker with kill -9.
func (b *Broker) Kill() { b.process.Kill() }
