package apache

// These tests give neither the controller nor the brokers any setting about replicas, beyond what the README has.

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// forSingleBroker matches the properties with which one broker serves groups and transactions.
var forSingleBroker = regexp.MustCompile(`(?m)^.*\.(replication\.factor|min\.isr)=1\n`)

// startBrokerOfThree is StartBroker without those properties.
func startBrokerOfThree(t *testing.T, id int32, y *harness.Yakt) *Broker {
	t.Helper()
	b := newBroker(t, Current, id, ByBootstrapServers(y))
	b.yakt = y
	properties, err := os.ReadFile(b.file)
	if err == nil {
		err = os.WriteFile(b.file, forSingleBroker.ReplaceAll(properties, nil), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	b.Format(t)
	b.Start(t)
	return b
}

func TestNewClusterCoversAllItsTopics(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	y := harness.StartYakt(t)
	brokers := []*Broker{startBrokerOfThree(t, 101, y), startBrokerOfThree(t, 102, y), startBrokerOfThree(t, 103, y)}
	for _, b := range brokers {
		b.WaitUnfenced(t)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	produce(t, ctx, brokers[0].Client(t, kgo.AllowAutoTopicCreation()), "automatic", 1)
	y.Send(t, "POST", "/v1/topics", `{"name": "orders"}`)
	if err := newOrderWorkload(t, brokers[0]).round(ctx); err != nil {
		t.Fatal(err)
	}

	harness.Eventually(t, 3*time.Minute, "all topics are covered", func() error {
		return checkCovered(y, "automatic", "orders", "__consumer_offsets", "__transaction_state")
	})
}

func TestClusterGrowsIntoTheGuaranteeWithoutAFailedWrite(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	y := harness.StartYakt(t)
	first := StartBroker(t, Current, 101, y, ByBootstrapServers(y))
	first.WaitUnfenced(t)
	y.Send(t, "POST", "/v1/topics", `{"name": "orders", "numPartitions": 2}`)
	y.Send(t, "POST", "/v1/topics", `{"name": "moved", "replicationFactor": 1}`)

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	workload := newOrderWorkload(t, first)
	stopWorkload := repeatInBackground(t, ctx, workload.round)
	producer := first.Client(t)
	stopProducer := repeatInBackground(t, ctx, func(ctx context.Context) error {
		return producer.ProduceSync(ctx, &kgo.Record{Topic: "moved", Value: []byte("value")}).FirstErr()
	})

	brokers := []*Broker{first, startBrokerOfThree(t, 102, y), startBrokerOfThree(t, 103, y)}
	for _, b := range brokers {
		b.WaitUnfenced(t)
	}

	// Kafka's request moves one topic, and the balancer then grows all.
	moves, err := kadm.NewClient(first.Client(t)).AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"moved": {0: {102}}})
	if err := errors.Join(err, moves.Error()); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, 3*time.Minute, "the topic has moved", func() error {
		if topic, _ := y.MustMetadata(t).Topic("moved"); !slices.Equal(topic.Partitions[0].Replicas, []int32{102}) {
			return fmt.Errorf("it is %+v", topic)
		}
		return nil
	})
	harness.Eventually(t, 10*time.Minute, "all topics are covered", func() error {
		followGuaranteeRemedy(t, y)
		return checkCovered(y, "moved", "orders", "__consumer_offsets", "__transaction_state")
	})

	stopWorkload()
	stopProducer()
	checkNoWriteLackedReplicas(t, brokers)
}

func TestTopicsThatAreCreatedWhileTheBrokersStartEndUpCovered(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	streamsLibs := downloadStreams(t)
	y := harness.StartYakt(t)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()

	var brokers []*Broker
	var counter *harness.Process
	var stopProducers []func()
	for i, topic := range []string{"words", "second", "third"} {
		nextStart := time.Now().Add(time.Minute)
		b := startBrokerOfThree(t, int32(101+i), y)
		b.WaitUnfenced(t)
		brokers = append(brokers, b)

		// Each producer creates its topic with the brokers that run by now.
		producer := b.Client(t, kgo.AllowAutoTopicCreation())
		stopProducers = append(stopProducers, repeatInBackground(t, ctx, func(ctx context.Context) error {
			return producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("word")}).FirstErr()
		}))
		if created, _ := y.MustMetadata(t).Topic(topic); len(created.Partitions[0].Replicas) != len(brokers) {
			t.Fatalf("with %d brokers, the new topic is %+v", len(brokers), created)
		}
		if counter == nil {
			counter = startCounter(t, streamsLibs, b)
		}
		harness.Pause(ctx, time.Until(nextStart))
	}

	harness.Eventually(t, 10*time.Minute, "all topics are covered", func() error {
		return checkCovered(y, "words", "second", "third", "counts", "counter-byword-repartition", "counter-totals-changelog",
			"__consumer_offsets")
	})
	printed := counter.Output().Len()
	harness.Eventually(t, 3*time.Minute, "the application goes on", func() error {
		if !strings.Contains(counter.Output().Since(printed), "counted") {
			return errors.New("it has no new result")
		}
		return nil
	})

	for _, stop := range stopProducers {
		stop()
	}
	if output := counter.Output().String(); strings.Contains(output, "failed") {
		t.Errorf("the application has failed:\n%s", output)
	}
	checkNoWriteLackedReplicas(t, brokers)
}

// downloadStreams returns the directory with the jars of Kafka Streams.
func downloadStreams(t *testing.T) string {
	t.Helper()
	description, err := xml.Marshal(project{
		ModelVersion: "4.0.0", GroupID: "yakt", ArtifactID: "streams", Version: Current, Packaging: "pom",
		Dependencies: []dependency{{GroupID: "org.apache.kafka", ArtifactID: "kafka-streams", Version: Current}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return Download(t, Current+"-streams", description)
}

// startCounter starts a Kafka Streams application, which creates a topic to repartition, a changelog and its output.
func startCounter(t *testing.T, libs string, b *Broker) *harness.Process {
	t.Helper()
	installed, _ := findJava() // needJava has checked it
	cmd := exec.Command(installed.Path, toolHeap, shortLivedFlags, "-cp", filepath.Join(libs, "*"),
		filepath.Join("testdata", "Counter.java"), b.Addr, harness.TempDir(t))
	return harness.StartProcess(t, "Kafka Streams application", cmd)
}

func checkNoWriteLackedReplicas(t *testing.T, brokers []*Broker) {
	t.Helper()
	for _, b := range brokers {
		// Clients retry such a write, so only the broker's log shows it.
		if strings.Contains(b.Log(), "NotEnoughReplicas") {
			t.Errorf("broker %d has rejected a write for lack of in-sync replicas", b.ID)
		}
	}
}

// orderWorkload writes to the topic "orders" in transactions, and reads it in a group that commits its offsets.
type orderWorkload struct{ producer, member *kgo.Client }

func newOrderWorkload(t *testing.T, b *Broker) orderWorkload {
	return orderWorkload{
		producer: b.Client(t, kgo.TransactionalID("cashier")),
		member: b.Client(t, kgo.ConsumerGroup("shipping"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
			kgo.FetchIsolationLevel(kgo.ReadCommitted())),
	}
}

// round takes one message from the producer to the group's committed offsets.
func (w orderWorkload) round(ctx context.Context) error {
	if err := w.producer.BeginTransaction(); err != nil {
		return err
	}
	if err := w.producer.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("order")}).FirstErr(); err != nil {
		return err
	}
	if err := w.producer.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	if err := w.member.PollFetches(ctx).Err(); err != nil {
		return err
	}
	return w.member.CommitUncommittedOffsets(ctx)
}

// repeatInBackground runs a step once, and then repeats it until stop is called. Any error fails the test.
func repeatInBackground(t *testing.T, ctx context.Context, step func(context.Context) error) (stop func()) {
	t.Helper()
	if err := step(ctx); err != nil {
		t.Fatal(err)
	}

	var stopping atomic.Bool
	outcome := make(chan error, 1)
	go func() {
		pace := time.NewTicker(10 * time.Millisecond)
		defer pace.Stop()

		var err error
		for err == nil && !stopping.Load() {
			<-pace.C
			err = step(ctx)
		}
		outcome <- errors.Join(err, step(ctx))
	}()
	return func() {
		t.Helper()
		stopping.Store(true)
		if err := <-outcome; err != nil {
			t.Errorf("a write has failed: %v", err)
		}
	}
}

// printedChange matches a command in a remedy that changes something.
var printedChange = regexp.MustCompile("`yakt ([^`]* --yes[^`]*)`")

// followGuaranteeRemedy runs the commands that the status prints for the topics outside the guarantee, and waits for their moves.
func followGuaranteeRemedy(t *testing.T, y *harness.Yakt) {
	t.Helper()
	var report struct {
		Checks []struct{ Code, Remedy string }
	}
	out, _ := harness.RunYakt(t, "status", "--server", y.Addr, "--json") // It fails for any warning.
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&report); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	run := func(command string) {
		t.Helper()
		t.Log("yakt", command)
		args := strings.Fields(command)
		if !strings.Contains(command, "--server") {
			args = append(args, "--server", y.Addr)
		}
		if out, err := harness.RunYakt(t, args...); err != nil {
			t.Fatalf("yakt %s: %v\n%s", command, err, out)
		}
	}
	for _, check := range report.Checks {
		if check.Code != "TOPICS_OUTSIDE_GUARANTEE" {
			continue
		}
		for _, match := range printedChange.FindAllStringSubmatch(check.Remedy, -1) {
			run(match[1])
		}
		run("goals --wait")
	}
}

// checkCovered returns an error unless some topics are covered, and have three replicas in sync.
func checkCovered(y *harness.Yakt, topics ...string) error {
	for _, name := range topics {
		body, err := y.Get("/v1/topics/" + name)
		if err != nil {
			return err
		}
		type partition struct{ ISR []int32 }
		var topic struct {
			Guarantee  struct{ Status string }
			Partitions []partition
		}
		if err := json.Unmarshal(body, &topic); err != nil {
			return err
		}
		if topic.Guarantee.Status != "covered" || slices.ContainsFunc(topic.Partitions, func(p partition) bool { return len(p.ISR) != 3 }) {
			return fmt.Errorf("topic %s is %s", name, body)
		}
	}
	return nil
}
