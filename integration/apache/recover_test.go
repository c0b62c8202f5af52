package apache

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// dataDir returns the broker's log directory.
func (b *Broker) dataDir() string { return filepath.Join(filepath.Dir(b.file), "data") }

// discardMetadata deletes the metadata log of a stopped broker.
func (b *Broker) discardMetadata(t testing.TB) {
	t.Helper()
	if err := os.RemoveAll(filepath.Join(b.dataDir(), "__cluster_metadata-0")); err != nil {
		t.Fatal(err)
	}
}

// leadersOf returns the leader of each partition of a topic.
func leadersOf(t *testing.T, y *harness.Yakt, name string) (leaders []int32) {
	t.Helper()
	topic, _ := y.MustMetadata(t).Topic(name)
	for _, p := range topic.Partitions {
		leaders = append(leaders, p.Leader)
	}
	return leaders
}

// waitSettled waits until all partitions of a topic have a leader, in an epoch from after the latest recovery. It returns that epoch.
func waitSettled(t *testing.T, y *harness.Yakt, name string, earlierEpoch int32) (epoch int32) {
	t.Helper()
	harness.Eventually(t, runningTimeout, name+" has leaders that are not in doubt", func() error {
		var topic struct {
			Partitions []struct{ Leader, LeaderEpoch int32 }
		}
		body, err := y.Get("/v1/topics/" + name)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(body, &topic); err != nil {
			return err
		}
		for _, p := range topic.Partitions {
			if p.Leader <= 0 || p.LeaderEpoch < earlierEpoch+1_000_000 {
				return errors.New(string(body))
			}
			epoch = p.LeaderEpoch
		}
		return nil
	})
	return epoch
}

// TestRecoveryUnderWritesKeepsTheLeaders recovers the quorum while one broker is dead, and then rebuilds it from a broker.
func TestRecoveryUnderWritesKeepsTheLeaders(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	q := harness.StartSteadyQuorum(t)
	brokers := startThree(t, q.Nodes[0], func(int) string { return ByBootstrapServers(q.Nodes...) })
	y := q.Nodes[q.Leader(t)]
	steady := startSteadyProducer(t, brokers[0], 3, 3)
	y.Send(t, "PATCH", "/v1/topics/"+steady.topic, `{"configs": {"min.insync.replicas": "2"}}`)
	waitInSync(t, y, steady.topic, 3)
	steady.waitFor(t, aFew)
	before := leadersOf(t, y, steady.topic)

	y.Kill() // It is the first, so no other node has more records.
	for _, other := range q.Nodes {
		other.Kill()
	}
	dead := brokers[2]
	dead.Kill()
	runYakt(t, "quorum", "recover", y.Dir, "--yes")
	y.Launch()
	y.WaitUp(t)
	epoch := waitSettled(t, y, steady.topic, 0)
	for i, leader := range leadersOf(t, y, steady.topic) {
		if leader < 0 || (leader == before[i]) == (before[i] == dead.ID) {
			t.Errorf("partition %d is led by %d, and was by %d; expected a change only for broker %d", i, leader, before[i], dead.ID)
		}
	}
	waitInSync(t, y, steady.topic, 2)
	steady.waitFor(t, aFew)

	before = leadersOf(t, y, steady.topic)
	y.Kill()
	steady.waitFor(t, aFew)
	work := harness.TempDir(t)
	copied := filepath.Join(work, "copy")
	copyNewestMetadata(t, brokers[:2], copied)
	y.Dir = filepath.Join(work, "new")
	runYakt(t, "migrate", "in", copied, "-i", fmt.Sprint(1+slices.Index(q.Nodes, y)), "-a", y.Addr, "-d", y.Dir, "--yes")
	steady.pause()
	y.Launch()
	y.WaitUp(t)
	waitSettled(t, y, steady.topic, epoch)
	steady.waitFor(t, aFew)
	t.Logf("during the rebuild, the producer has waited at most %v", steady.pause())
	if after := leadersOf(t, y, steady.topic); !slices.Equal(after, before) {
		t.Errorf("the leaders are %v, and were %v", after, before)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	consume(t, ctx, brokers[0].Client(t, kgo.ConsumeTopics(steady.topic)), steady.stop(t))
}

// copyNewestMetadata copies the longest metadata log among some brokers into a folder, for `yakt migrate in`.
func copyNewestMetadata(t *testing.T, brokers []*Broker, to string) {
	t.Helper()
	const log = "__cluster_metadata-0"
	size := func(b *Broker) (total int64) {
		segments, _ := filepath.Glob(filepath.Join(b.dataDir(), log, "*.log"))
		for _, segment := range segments {
			if info, err := os.Stat(segment); err == nil {
				total += info.Size()
			}
		}
		return total
	}
	newest := slices.MaxFunc(brokers, func(a, b *Broker) int { return int(size(a) - size(b)) })

	identity, err := os.ReadFile(filepath.Join(newest.dataDir(), "meta.properties"))
	if err == nil {
		err = os.CopyFS(filepath.Join(to, log), os.DirFS(filepath.Join(newest.dataDir(), log)))
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(to, "meta.properties"), identity, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestRestoreElectsTheLogsThatHaveTheMessages restores a backup that is out of date for each of its topics:
//   - The backup's leader of "tail" has a longer log than its successor, but of an earlier epoch.
//   - "moved" has gone to another broker.
//   - "unused" has no messages, and has not moved.
func TestRestoreElectsTheLogsThatHaveTheMessages(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	y := harness.StartYakt(t)
	first, second := StartBroker(t, Current, 101, y, ByBootstrapServers(y)), StartBroker(t, Current, 102, y, ByBootstrapServers(y))
	both := []*Broker{first, second}
	startAll := func() {
		for _, b := range both {
			b.Start(t)
		}
		for _, b := range both {
			b.WaitUnfenced(t)
		}
	}
	for _, b := range both {
		b.WaitRunning(t)
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	for name, replicas := range map[string][]int32{"tail": {101, 102}, "moved": {101}, "unused": {102}} {
		create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: name, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
			Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("1")}},
		})
	}
	if _, err := create.RequestWith(ctx, first.Client(t)); err != nil {
		t.Fatal(err)
	}
	produce(t, ctx, first.Client(t), "tail", 100)
	produce(t, ctx, first.Client(t), "moved", 100)
	work := harness.TempDir(t)
	file := filepath.Join(work, "metadata.backup")
	runYakt(t, "backup", "--server", y.Addr, file)

	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("moved", 0, []int32{102})
	if _, err := kadm.NewClient(first.Client(t)).AlterPartitionAssignments(ctx, move); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, runningTimeout, "broker 101 has given up its replica", func() error {
		if _, err := os.Stat(filepath.Join(first.dataDir(), "moved-0")); err == nil {
			return os.ErrExist
		}
		return nil
	})

	// Without a controller, the frozen follower stays in the ISR.
	y.Kill()
	thaw, err := second.Process().Freeze()
	if err != nil {
		t.Fatal(err)
	}
	leaderOnly := first.Client(t, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
	produce(t, ctx, leaderOnly, "tail", 1) // It may reach the follower, in the response to its waiting Fetch.
	produce(t, ctx, leaderOnly, "tail", 500)
	first.Kill()
	if err := thaw(); err != nil {
		t.Fatal(err)
	}
	y.Start(t)
	harness.Eventually(t, runningTimeout, "broker 102 leads", func() error {
		if leaders := leadersOf(t, y, "tail"); leaders[0] != second.ID {
			return fmt.Errorf("the leader is %d", leaders[0])
		}
		return nil
	})
	produce(t, ctx, second.Client(t), "tail", 100)

	second.Stop(t)
	y.Kill()
	y.Dir = filepath.Join(work, "new")
	runYakt(t, "restore", file, "-d", y.Dir, "--yes")
	y.Launch()
	waitCheck(t, y, "RESTORE_AWAITS_LOGS")
	runYakt(t, "accept-loss", "--yes", "--server", y.Addr)
	for _, b := range both {
		b.discardMetadata(t)
	}
	startAll()
	waitCheck(t, y, "--include-empty")
	waitInSync(t, y, "tail", 2)
	ends, err := kadm.NewClient(second.Client(t)).ListEndOffsets(ctx, "tail")
	if end, _ := ends.Lookup("tail", 0); err != nil || end.Offset < 200 || end.Offset > 201 {
		t.Errorf("the topic ends at %d, expected the 200 messages that were acknowledged with acks=all: %v", end.Offset, err)
	}

	if out, err := harness.RunYakt(t, "elect", "--restored", "--yes", "--server", y.Addr); err == nil || leadersOf(t, y, "moved")[0] >= 0 {
		t.Fatalf("the command does not skip the partition that has moved:\n%s", out)
	}

	// The steps of docs/recover/disasters.md.
	strays, _ := filepath.Glob(filepath.Join(second.dataDir(), "moved-0.*-stray"))
	if len(strays) != 1 {
		t.Fatalf("the stray folders are %v", strays)
	}
	first.Stop(t)
	folder := filepath.Join(first.dataDir(), "moved-0")
	if err := os.RemoveAll(folder); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(folder, os.DirFS(strays[0])); err != nil {
		t.Fatal(err)
	}
	if err := removeIndexes(folder); err != nil {
		t.Fatal(err)
	}
	first.Start(t)
	first.WaitUnfenced(t)
	consume(t, ctx, first.Client(t, kgo.ConsumeTopics("moved")), 100)

	runYakt(t, "elect", "--restored", "--include-empty", "--yes", "--server", y.Addr)
	waitSettled(t, y, "unused", 0)
}
