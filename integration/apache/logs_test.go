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
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestBrokerTellsTheLastEpochOfALog compares what the controller learns about logs without a leader with the broker's
// files. The other broker leads last and stays down, so nobody is elected.
func TestBrokerTellsTheLastEpochOfALog(t *testing.T) {
	tier.Soak(t, "crashes")
	needJava(t)
	t.Parallel()
	authorizer := []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
	}
	file := filepath.Join(harness.TempDir(t), "controller.properties")
	if err := os.WriteFile(file, []byte(strings.Join(authorizer, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	y := harness.StartYakt(t, harness.WithKafkasDefaults("--config", file)...)
	properties := append(authorizer, "log.cleaner.backoff.ms=200", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0")
	asked := StartBroker(t, Current, 101, y, ByBootstrapServers(y), properties...)
	other := StartBroker(t, Current, 102, y, ByBootstrapServers(y), properties...)
	asked.WaitUnfenced(t)
	other.WaitUnfenced(t)
	writeOddLogs(t, y, asked, other)

	// vague has the logs whose epoch the broker cannot tell, with what it tells instead.
	vague := map[string]string{"expired": "has no records and ends at offset 30", "unreadable": "ends at offset 30 in epoch 0 or later"}
	compare := func() {
		t.Helper()
		asked.WaitUnfenced(t)
		for topic := range oddLogs {
			want, isVague := vague[topic]
			if !isVague {
				batches := asked.batches(t, topic)
				last := batches[len(batches)-1]
				want = fmt.Sprintf("ends at offset %d in epoch %d", last.end(), last.PartitionLeaderEpoch)
			}
			waitPrinted(t, y, "of broker 101 "+want+";", "elect", topic, "--unclean")
		}
	}

	// Only a broker that has not restarted remembers an epoch in which it has led and written nothing.
	thaw, err := asked.Process().Freeze()
	if err != nil {
		t.Fatal(err)
	}
	for topic := range oddLogs {
		waitLeader(t, y, topic, other.ID)
	}
	other.Stop(t)
	if err := thaw(); err != nil {
		t.Fatal(err)
	}
	compare()

	asked.Kill()
	asked.loseTail(t, "cut", 20)
	asked.Start(t)
	compare()

	// The files get a new directory id, and one log loses its list of epochs on the way.
	asked.Stop(t)
	asked.Format(t)
	if err := os.Remove(filepath.Join(asked.logDir("unordered"), "leader-epoch-checkpoint")); err != nil {
		t.Fatal(err)
	}
	vague["unordered"] = "ends at offset 30 in epoch 0 or later"
	asked.Start(t)
	compare()
}

// oddLogs describes topics that get ten records in each of three leader epochs.
var oddLogs = map[string]struct {
	// step is how much later the timestamps of each epoch are than those of the one before.
	step    time.Duration
	configs []string
}{
	"ordered":    {step: time.Minute},
	"compacted":  {step: time.Minute, configs: []string{"cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0"}},
	"expired":    {step: time.Minute, configs: []string{"retention.ms=1"}},
	"cut":        {step: time.Minute}, // loses its last epoch in a crash
	"unordered":  {step: -time.Minute},
	"idle":       {step: -time.Minute}, // gets nothing in the last epoch
	"trimmed":    {step: -time.Minute}, // starts within the last epoch
	"unreadable": {step: -time.Minute}, // may only be described
}

// writeOddLogs creates and fills the topics of oddLogs. The first broker leads them afterwards.
func writeOddLogs(t *testing.T, y *harness.Yakt, first, second *Broker) {
	client := first.Client(t)
	admin := kadm.NewClient(client)
	replicas := []int32{first.ID, second.ID}
	for topic, log := range oddLogs {
		createAssigned(t, client, topic, replicas, log.configs...)
	}

	began := time.Now().Add(-time.Hour)
	for round := range 3 {
		for topic := range oddLogs {
			preferFirst(t, y, admin, topic, replicas)
		}
		waitSeenLeader(t, first, replicas[0])
		waitSeenLeader(t, second, replicas[0])
		for topic, log := range oddLogs {
			if topic != "idle" || round < 2 {
				produceAt(t, client, topic, 10, began.Add(time.Duration(round)*log.step))
			}
		}
		slices.Reverse(replicas)
	}

	var start kadm.Offsets
	start.AddOffset("trimmed", 0, 25, -1)
	harness.Eventually(t, runningTimeout, "the first records are deleted", func() error {
		deleted, err := admin.DeleteRecords(t.Context(), start)
		return errors.Join(err, deleted.Error())
	})
	harness.Eventually(t, runningTimeout, "retention and compaction have run", func() error {
		expired, compacted := first.batches(t, "expired"), first.batches(t, "compacted")
		if len(expired) > 0 || len(compacted) == 0 || compacted[0].holdsFirstRecord() {
			return fmt.Errorf("the logs have %d and %d batches", len(expired), len(compacted))
		}
		return nil
	})

	onlyDescribe := kadm.NewACLs().Topics("unreadable").ResourcePatternType(kadm.ACLPatternLiteral).
		Allow("User:ANONYMOUS").Operations(kadm.OpDescribe)
	if created, err := admin.CreateACLs(t.Context(), onlyDescribe); err != nil || created[0].Err != nil {
		t.Fatal(created, err)
	}
}

// createAssigned creates a topic with one partition. Each config has the form key=value.
func createAssigned(t *testing.T, client *kgo.Client, name string, replicas []int32, configs ...string) {
	t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}

	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(t.Context(), client)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err != nil {
		t.Fatalf("create %s: %v", name, err)
	}
}

// preferFirst orders the replicas of a topic's only partition, and elects the first one.
func preferFirst(t *testing.T, y *harness.Yakt, admin *kadm.Client, name string, replicas []int32) {
	t.Helper()
	harness.Eventually(t, runningTimeout, fmt.Sprintf("broker %d leads %s", replicas[0], name), func() error {
		_, orderErr := admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{name: {0: replicas}})
		_, electErr := admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{name: {0: {}}})
		if topic, _ := y.MustMetadata(t).Topic(name); topic.Partitions[0].Leader != replicas[0] {
			return errors.Join(fmt.Errorf("%+v", topic), orderErr, electErr)
		}
		return nil
	})
}

// waitSeenLeader waits until a broker knows who leads all topics. Until then, it might accept records in an old epoch.
func waitSeenLeader(t *testing.T, b *Broker, leader int32) {
	t.Helper()
	seed := b.Client(t).SeedBrokers()[0]
	harness.Eventually(t, runningTimeout, fmt.Sprintf("broker %d knows that %d leads", b.ID, leader), func() error {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), seed)
		if err != nil {
			return err
		}
		for _, topic := range resp.Topics {
			if topic.Partitions[0].Leader != leader {
				return fmt.Errorf("%+v", topic)
			}
		}
		return nil
	})
}

// produceAt writes records with acks=all. They have the same key and timestamp, so the last one is not the newest.
func produceAt(t *testing.T, client *kgo.Client, topic string, n int, timestamp time.Time) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), runningTimeout)
	defer cancel()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Key: []byte("key"), Value: []byte("value"), Timestamp: timestamp}
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatalf("produce to %s: %v", topic, err)
	}
}

// storedBatch is a record batch in a broker's segment file.
type storedBatch struct {
	kmsg.RecordBatch
	file     string
	position int64
}

func (b storedBatch) end() int64 { return b.FirstOffset + int64(b.LastOffsetDelta) + 1 }

// holdsFirstRecord reports whether this is the batch at offset 0, and compaction has removed nothing from it.
func (b storedBatch) holdsFirstRecord() bool { return int64(b.NumRecords) == b.end() }

// logDir returns the directory of a topic's first partition.
func (b *Broker) logDir(topic string) string {
	return filepath.Join(filepath.Dir(b.file), "data", topic+"-0")
}

// batches reads the log of a topic's first partition. It skips a segment that the broker deletes meanwhile.
func (b *Broker) batches(t *testing.T, topic string) (all []storedBatch) {
	t.Helper()
	const offsetAndLength = 12 // the bytes of a batch that its length does not count
	files, _ := filepath.Glob(filepath.Join(b.logDir(topic), "*.log"))
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
		batch := storedBatch{file: file}
		for batch.ReadFrom(content[batch.position:]) == nil {
			all = append(all, batch)
			batch.position += offsetAndLength + int64(batch.Length)
		}
	}
	return all
}

// loseTail cuts a stopped broker's log at an offset in its last segment, as a loss of power does.
func (b *Broker) loseTail(t *testing.T, topic string, end int64) {
	t.Helper()
	batches := b.batches(t, topic)
	i := slices.IndexFunc(batches, func(batch storedBatch) bool { return batch.FirstOffset == end })
	if i < 0 {
		t.Fatalf("no batch of %s on broker %d begins at offset %d", topic, b.ID, end)
	}
	if err := os.Truncate(batches[i].file, batches[i].position); err != nil {
		t.Fatal(err)
	}
}
