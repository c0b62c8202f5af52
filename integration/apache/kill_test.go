package apache

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	// creators is the number of clients that create topics at the same time.
	creators = 24
	// minInFlight is the lowest number of unanswered creates at the time of a kill.
	minInFlight = 16
	// partitionsEach is the number of partitions of each topic. A create is then several records,
	// and the test would notice the loss of a part.
	partitionsEach = 3
	// tailEntries is the number of log entries that a round adds after the last snapshot.
	tailEntries = 10_000
	// keepOneIn is the ratio of topics that stay until the end. Each round deletes the others, so
	// that the broker stays small.
	keepOneIn = 8
)

// TestKilledControllerLosesNothing repeatedly kills YAKt while creates are in flight and a broker
// serves a producer. It checks three things:
//
//   - YAKt and the broker have every acknowledged topic, with all partitions.
//   - The broker keeps running and logs no fault.
//   - An observer of the log never sees YAKt take back a committed record.
//
// In one round of five, YAKt writes snapshots all the time. In another, it must read ten thousand
// entries after the last snapshot when it restarts.
func TestKilledControllerLosesNothing(t *testing.T) {
	tier.Soak(t, "failovers")
	kills := size(50, 5) // five have each kind of round once
	needJava(t)
	y := harness.StartYakt(t)
	snapshots := propertiesFile(t, frequentSnapshots)
	b := StartBroker(t, Current, 101, y, ByBootstrapServers(y))
	b.WaitRunning(t)
	observer := harness.StartObserver(t, y, 900)
	steady := startSteadyProducer(t, b, partitionsEach, 1)

	kept := map[string]bool{}
	sum := 0
	for round := range kills {
		if round%5 == 1 {
			waitForCompaction(t, y, b)
		}
		if round%5 == 3 {
			writeEntries(t, y, b, tailEntries) // YAKt must read them when it restarts
		}
		y.Args = nil // for the restart after this round's kill
		if round%5 == 0 {
			y.Args = []string{"--config", snapshots}
		}
		acknowledged, deleted := killRound(t, y, b, round)
		sum += len(acknowledged)
		for _, name := range acknowledged {
			if !deleted[name] {
				kept[name] = true
			}
		}
	}

	sent := steady.stop(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	consume(t, ctx, b.Client(t, kgo.ConsumeTopics(steady.topic)), sent)
	t.Logf("%d kills, %d acknowledged creates, %d topics kept, %d acknowledged records", kills, sum, len(kept), sent)
	if sum < kills/2 { // every second round waits for one
		t.Errorf("YAKt acknowledged only %d creates, too few for a useful test", sum)
	}

	m := y.MustMetadata(t)
	for name := range kept {
		if topic, ok := m.Topic(name); !ok || len(topic.Partitions) != partitionsEach {
			t.Errorf("the acknowledged topic %s is %+v at the end", name, topic)
		}
	}
	observer.WaitFor(t, m.Offset)
	t.Logf("the log begins at %d and ends at %d", y.LogStart(t), m.Offset)
	for _, v := range observer.Violations() {
		t.Errorf("the observer: %s", v)
	}
	b.CheckUp(t)
	b.Stop(t) // the end of the test checks the broker's log for faults
}

// frequentSnapshots makes YAKt write a snapshot after every 4 KiB of log. One snapshot and its
// compaction end just before the next one is due.
const frequentSnapshots = "metadata.log.max.record.bytes.between.snapshots=4096"

// waitForCompaction writes entries until a snapshot has replaced the beginning of the log.
func waitForCompaction(t *testing.T, y *harness.Yakt, b *Broker) {
	t.Helper()
	harness.Eventually(t, time.Minute, "YAKt has compacted its log", func() error {
		if y.LogStart(t) > 0 {
			return nil
		}
		writeEntries(t, y, b, 100)
		return errors.New("the log still begins at offset 0")
	})
}

// writeEntries writes n log entries, one by one.
func writeEntries(t *testing.T, y *harness.Yakt, b *Broker, n int) {
	t.Helper()
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID = b.ID
	for _, known := range y.MustMetadata(t).Brokers {
		if known.BrokerID == b.ID {
			req.BrokerEpoch = known.BrokerEpoch
		}
	}
	conn, err := harness.DialKafka(t.Context(), y.Addr, "tail")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for range n {
		resp, err := conn.Request(req)
		if err != nil {
			t.Fatal(err)
		}
		if err := kerr.ErrorForCode(resp.(*kmsg.AllocateProducerIDsResponse).ErrorCode); err != nil {
			t.Fatal(err)
		}
	}
}

// killRound kills YAKt while creates are in flight, restarts it and checks the topics. It returns
// the names of the acknowledged topics, and those that it deleted at the end.
func killRound(t *testing.T, y *harness.Yakt, b *Broker, round int) (acknowledged []string, deleted map[string]bool) {
	t.Helper()
	prefix := fmt.Sprintf("round-%d-", round)
	var mu sync.Mutex
	var inFlight atomic.Int32
	var sending, creating sync.WaitGroup
	killed := make(chan struct{})
	answered := make(chan struct{})
	var first sync.Once
	sending.Add(creators)
	for worker := range creators {
		creating.Go(func() {
			conn, err := harness.DialKafka(t.Context(), y.Addr, "creator")
			sending.Done()
			if err != nil {
				t.Errorf("dial: %v", err)
				return
			}
			defer conn.Close()
			// Each client sends the next create after a response. So many stay in flight.
			for n := 0; ; n++ {
				name := fmt.Sprintf("%s%d-%d", prefix, worker, n)
				inFlight.Add(1)
				err := createTopic(conn, name)
				select {
				case <-killed: // keep the number that were in flight at the kill
				default:
					inFlight.Add(-1)
				}
				switch {
				case err == nil:
					first.Do(func() { close(answered) })
					mu.Lock()
					acknowledged = append(acknowledged, name)
					mu.Unlock()
				case errors.As(err, new(*kerr.Error)):
					t.Errorf("create %s: %v", name, err)
					return
				default:
					return // the kill closed the connection, so the outcome is unknown
				}
			}
		})
	}
	sending.Wait()
	if round%2 == 1 { // in the other rounds, the kill may come before YAKt has received a create
		select {
		case <-answered:
		case <-time.After(time.Minute):
			t.Error("no response to any create within a minute")
		}
	}
	// A random pause, so that the kills hit every phase of a commit.
	<-time.After(time.Duration(rand.IntN(5000)) * time.Microsecond)
	// On a busy machine, many clients may be between two creates.
	tick := time.NewTicker(100 * time.Microsecond)
	defer tick.Stop()
	timeout := time.After(time.Minute)
	for inFlight.Load() < minInFlight {
		select {
		case <-tick.C:
		case <-timeout:
			t.Fatalf("round %d: only %d creates in flight after a minute, want %d", round, inFlight.Load(), minInFlight)
		}
	}
	atKill := inFlight.Load()
	close(killed)
	y.Kill()
	creating.Wait()
	y.Start(t)
	if t.Failed() {
		t.FailNow()
	}

	m := y.MustMetadata(t)
	for _, name := range acknowledged {
		if _, ok := m.Topic(name); !ok {
			t.Errorf("round %d: YAKt lost the acknowledged topic %s", round, name)
		}
	}
	survivors := map[string]bool{}
	for _, topic := range m.Topics {
		if !strings.HasPrefix(topic.Name, prefix) {
			continue
		}
		survivors[topic.Name] = true
		if len(topic.Partitions) != partitionsEach {
			t.Errorf("round %d: topic %s has %d partitions", round, topic.Name, len(topic.Partitions))
		}
	}
	t.Logf("round %d: %d creates in flight at the kill; %d topics acknowledged, %d found after the restart",
		round, atKill, len(acknowledged), len(survivors))
	b.CheckUp(t)
	waitForTopics(t, b, prefix, survivors)
	return acknowledged, deleteMost(t, y, survivors)
}

// createTopic creates one topic, without a broker in between.
func createTopic(conn *harness.Conn, name string) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.SetVersion(7)
	req.TimeoutMillis = 60_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitionsEach, 1
	req.Topics = append(req.Topics, topic)
	resp, err := conn.Request(req)
	if err != nil {
		return err
	}
	topics := resp.(*kmsg.CreateTopicsResponse).Topics
	if len(topics) != 1 {
		return fmt.Errorf("%d topics in the response", len(topics))
	}
	return kerr.ErrorForCode(topics[0].ErrorCode)
}

// waitForTopics waits until the broker has exactly the given topics among those that begin with
// prefix. The broker must lead all their partitions.
func waitForTopics(t *testing.T, b *Broker, prefix string, want map[string]bool) {
	t.Helper()
	admin := kadm.NewClient(b.Client(t))
	harness.Eventually(t, time.Minute, "the broker has the same topics as YAKt", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		topics, err := admin.ListTopics(ctx)
		if err != nil {
			return err
		}
		for name := range want {
			topic, ok := topics[name]
			if !ok || len(topic.Partitions) != partitionsEach {
				return fmt.Errorf("%s is %+v", name, topic)
			}
			for _, p := range topic.Partitions {
				if p.Leader != b.ID {
					return fmt.Errorf("%s-%d is led by %d: %w", name, p.Partition, p.Leader, p.Err)
				}
			}
		}
		for name := range topics {
			if strings.HasPrefix(name, prefix) && !want[name] {
				return fmt.Errorf("only the broker has topic %s", name)
			}
		}
		return nil
	})
}

// deleteMost deletes the topics of a round, except one in keepOneIn, and returns the deleted names.
func deleteMost(t *testing.T, y *harness.Yakt, topics map[string]bool) map[string]bool {
	t.Helper()
	deleted := map[string]bool{}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.SetVersion(6)
	req.TimeoutMillis = 60_000
	n := 0
	for name := range topics {
		n++
		if n%keepOneIn == 0 {
			continue
		}
		topic := kmsg.NewDeleteTopicsRequestTopic()
		topic.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, topic)
		deleted[name] = true
	}
	conn, err := harness.DialKafka(t.Context(), y.Addr, "deleter")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	resp, err := conn.Request(req)
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range resp.(*kmsg.DeleteTopicsResponse).Topics {
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			t.Errorf("delete %s: %v", *topic.Topic, err)
		}
	}
	return deleted
}
