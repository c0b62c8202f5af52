package apache

// This file runs the tools of TestTransactionsSurviveFaults, and collects what they see.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache/verifiable"
	"yakt/integration/harness"
)

const (
	verifiableProducer = "org.apache.kafka.tools.VerifiableProducer"
	verifiableConsumer = "org.apache.kafka.tools.VerifiableConsumer"
	messageCopier      = "org.apache.kafka.tools.TransactionalMessageCopier"

	inputTopic, outputTopic = "input", "output"
	workloadPartitions      = 3
	// copierID is the copier's transactional id, and the name of its group.
	copierID = "copier"

	// With small transactions the copier is slower than the producer, so a fault almost always finds one open.
	// It catches up with large ones at the end.
	messagesPerSecond = 200
	smallTransaction  = 10
	largeTransaction  = 2000

	// progressMessages is the number of further messages that count as progress. They need 20 commits, and the copier aborts every third transaction.
	progressMessages = 20 * smallTransaction
	// progressTimeout covers a client's request timeout, the timeout of a transaction, and a new copier's wait for its group.
	progressTimeout = 3 * time.Minute
)

// verifiableTool is the process of one tool.
type verifiableTool struct {
	*harness.Process
	name   string
	events verifiable.Events
	parsed int // bytes of its output
}

func startVerifiableTool(t *testing.T, name, class string, args ...string) *verifiableTool {
	cmd := java(t, Current, toolHeap, "error", logToStdout, append([]string{shortLivedFlags, class}, args...)...)
	return &verifiableTool{Process: harness.StartProcess(t, name, cmd), name: name}
}

// report returns the events so far.
func (v *verifiableTool) report(t *testing.T) verifiable.Events {
	output := v.Output().Since(v.parsed)
	v.parsed += len(output)
	if err := v.events.Add(output); err != nil {
		t.Fatalf("%s: %v", v.name, err)
	}
	return v.events
}

func (v *verifiableTool) stop(t *testing.T) {
	if err := stopJVM(v.Process, toolTimeout); err != nil {
		t.Fatalf("%s after SIGTERM: %v", v.name, err)
	}
}

// verifiableWorkload has a producer of the input, a copier, and a consumer of the output. They run through all faults.
type verifiableWorkload struct {
	brokers                    []*Broker
	producer, copier, consumer *verifiableTool
	transactionSize            int
	// newProducers counts the producers that have sent a single message, and acknowledged has these messages.
	newProducers int
	acknowledged []verifiable.Message
}

func startVerifiableWorkload(t *testing.T, brokers []*Broker) *verifiableWorkload {
	w := &verifiableWorkload{brokers: brokers, transactionSize: smallTransaction}
	w.runNewProducer(t)
	w.producer = startVerifiableProducer(t, 0, w.servers(), "--throughput", strconv.Itoa(messagesPerSecond))
	w.consumer = w.startConsumer(t, "the live consumer", outputTopic)
	w.startCopier(t)
	return w
}

func (w *verifiableWorkload) servers() string {
	var addrs []string
	for _, b := range w.brokers {
		addrs = append(addrs, b.Addr)
	}
	return strings.Join(addrs, ",")
}

// startVerifiableProducer starts an idempotent producer with acks=all. Its values begin with its number, and its keys reach all partitions.
func startVerifiableProducer(t *testing.T, number int, servers string, args ...string) *verifiableTool {
	// By default the tool never retries. The long linger spares the machine many small requests.
	config := propertiesFile(t, "enable.idempotence=true", "retries=2147483647", "linger.ms=100")
	return startVerifiableTool(t, fmt.Sprint("producer ", number), verifiableProducer, append(args,
		"--bootstrap-server", servers, "--command-config", config, "--topic", inputTopic,
		"--value-prefix", strconv.Itoa(number), "--repeating-keys", "30")...)
}

// startConsumer starts a consumer that reads a topic from its beginning, in a group of its own.
func (w *verifiableWorkload) startConsumer(t *testing.T, name, topic string) *verifiableTool {
	return startVerifiableTool(t, name, verifiableConsumer,
		"--bootstrap-server", w.servers(), "--command-config", propertiesFile(t, "isolation.level=read_committed"),
		"--topic", topic, "--group-id", name, "--enable-autocommit", "--verbose")
}

// startCopier starts a copier of all partitions. It goes on at the offsets that its predecessor has committed.
func (w *verifiableWorkload) startCopier(t *testing.T) {
	w.copier = startVerifiableTool(t, "the copier", messageCopier,
		"--broker-list", w.servers(), "--input-topic", inputTopic, "--output-topic", outputTopic,
		"--group-mode", "--input-partition", "-1", "--consumer-group", copierID, "--use-group-metadata",
		"--transactional-id", copierID, "--transaction-size", strconv.Itoa(w.transactionSize), "--enable-random-aborts")
}

// keepCopying replaces a copier that has ended. One ends when it has copied what the input had at its start, or if a commit times out.
func (w *verifiableWorkload) keepCopying(t *testing.T) {
	select {
	case <-w.copier.Exited():
		if err := w.copier.Wait(toolTimeout); err != nil {
			_, reason, _ := strings.Cut(w.copier.Output().String(), "Shutting down after unexpected error")
			t.Logf("the copier has ended with %v: %.300s", err, reason)
		}
		w.copier.Kill() // A failed test then leaves out its output.
		w.startCopier(t)
	default:
	}
}

// runNewProducer lets a producer with a new id send one message. All these messages have the same partition and sequence number,
// so the leader drops one if its producer id was used before.
func (w *verifiableWorkload) runNewProducer(t *testing.T) {
	// A broker without a block of ids sends a producer elsewhere. After this wait, the producer gets the second id of a new block, and
	// not one that depends on timing.
	first := w.brokers[0]
	client := first.Client(t)
	harness.Eventually(t, time.Minute, "the first broker has producer ids", func() error {
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(t.Context(), client.SeedBrokers()[0])
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})

	w.newProducers++
	producer := startVerifiableProducer(t, w.newProducers, first.Addr, "--max-messages", "1")
	err := producer.Wait(progressTimeout)
	acknowledged := producer.report(t).Acknowledged
	if err != nil || len(acknowledged) != 1 {
		t.Fatalf("%s has ended with %v and %d acknowledgements", producer.name, err, len(acknowledged))
	}
	w.acknowledged = append(w.acknowledged, acknowledged...)
}

// awaitProgress waits until the producer has written to each partition, the copier has committed, and the consumer has read further messages.
func (w *verifiableWorkload) awaitProgress(t *testing.T) {
	t.Helper()
	acknowledgedBefore := len(w.producer.report(t).Acknowledged)
	readBefore := len(w.consumer.report(t).Read)
	copier, copiedBefore := w.copier, w.copier.report(t).Copied

	harness.Eventually(t, progressTimeout, "the workload makes progress", func() error {
		w.keepCopying(t)
		if w.copier != copier {
			copier, copiedBefore = w.copier, 0
		}
		acknowledged := w.producer.report(t).Acknowledged[acknowledgedBefore:]
		partitions := len(lastOfEachPartition(acknowledged))
		copied := copier.report(t).Copied - copiedBefore
		read := len(w.consumer.report(t).Read) - readBefore
		return errorUnless(partitions == workloadPartitions && min(len(acknowledged), copied, read) >= progressMessages,
			"%d further messages are acknowledged in %d partitions, %d copied and %d read", len(acknowledged), partitions, copied, read)
	})
}

// finish stops the producer, lets the other tools catch up, and reads both topics again with new consumers.
func (w *verifiableWorkload) finish(t *testing.T) verifiable.History {
	w.producer.stop(t)
	w.copier.stop(t)
	w.transactionSize = largeTransaction
	w.startCopier(t)

	acknowledged := slices.Concat(w.acknowledged, w.producer.report(t).Acknowledged)
	inputLog := w.readLog(t, inputTopic)
	var stored []verifiable.Message
	for _, entry := range inputLog {
		stored = append(stored, entry.Message)
	}
	last := lastOfEachPartition(stored)

	input := w.readUpTo(t, last, w.startConsumer(t, "the final consumer of the input", inputTopic))
	live := w.readUpTo(t, last, w.consumer)
	final := w.readUpTo(t, last, w.startConsumer(t, "the final consumer of the output", outputTopic))
	w.copier.Kill()
	return verifiable.History{
		Acknowledged: acknowledged,
		InputReads:   []verifiable.Read{input},
		OutputReads:  []verifiable.Read{live, final},
		OutputLog:    w.readLog(t, outputTopic),
	}
}

// lastOfEachPartition returns the value of each partition's last message.
func lastOfEachPartition(messages []verifiable.Message) map[int32]string {
	last := map[int32]string{}
	for _, m := range messages {
		last[m.Partition] = m.Value
	}
	return last
}

// readUpTo waits until a consumer has read the last value of each partition, and stops it. The copier keeps the partitions of the messages.
func (w *verifiableWorkload) readUpTo(t *testing.T, last map[int32]string, consumer *verifiableTool) verifiable.Read {
	err := harness.Poll(progressTimeout, func() error {
		reached := lastOfEachPartition(consumer.report(t).Read)
		if maps.Equal(reached, last) {
			return nil
		}
		w.keepCopying(t)
		return fmt.Errorf("%s has reached %v instead of %v", consumer.name, reached, last)
	})
	if err != nil {
		t.Error(err) // The test goes on, so that the judge names what is missing.
	}
	consumer.stop(t)
	return verifiable.Read{Consumer: consumer.name, Messages: consumer.report(t).Read}
}

// readLog returns all entries of a topic. Kafka's consumer would hide the markers of transactions.
func (w *verifiableWorkload) readLog(t *testing.T, topic string) (log verifiable.Log) {
	ctx, cancel := context.WithTimeout(t.Context(), progressTimeout)
	defer cancel()
	client := w.brokers[0].Client(t, kgo.ConsumeTopics(topic), kgo.KeepControlRecords(), kgo.FetchIsolationLevel(kgo.ReadUncommitted()))

	var ends kadm.ListedOffsets
	harness.Eventually(t, time.Minute, "the end offsets of "+topic, func() (err error) {
		if ends, err = kadm.NewClient(client).ListEndOffsets(ctx, topic); err != nil {
			return err
		}
		return ends.Error()
	})
	unread := ends[topic]
	maps.DeleteFunc(unread, func(_ int32, end kadm.ListedOffset) bool { return end.Offset == 0 })

	for len(unread) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("read %s up to %v: %v", topic, unread, err)
		}
		for record := range fetches.RecordsAll() {
			log = append(log, entryOf(t, record))
			if record.Offset+1 >= unread[record.Partition].Offset {
				delete(unread, record.Partition)
			}
		}
	}
	return log
}

func entryOf(t *testing.T, record *kgo.Record) verifiable.Entry {
	entry := verifiable.Entry{ProducerID: record.ProducerID}
	entry.Position = verifiable.Position{Topic: record.Topic, Partition: record.Partition, Offset: record.Offset}
	if !record.Attrs.IsControl() {
		entry.Value = string(record.Value)
		return entry
	}

	var key kmsg.ControlRecordKey
	if err := key.ReadFrom(record.Key); err != nil {
		t.Fatalf("the marker at %v: %v", entry.Position, err)
	}
	entry.Marker = verifiable.Aborted
	if key.Type == kmsg.ControlRecordKeyTypeCommit {
		entry.Marker = verifiable.Committed
	}
	return entry
}
