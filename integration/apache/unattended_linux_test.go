package apache

// This file leaves a cluster with small disks alone with its policies, under a load that would fill two of the disks.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	// usualUnattended is how long the disks fill in a run of full size.
	usualUnattended = 30 * time.Minute

	// paddedRecordSize is the size of each record. The producer writes initialRecords at once, which takes the smallest disk
	// close to relieve.above, and then laterRecords at a steady pace.
	paddedRecordSize = 8 << 10
	initialRecords   = 100 << 20 / paddedRecordSize
	laterRecords     = 200 << 20 / paddedRecordSize

	// fullPercent is the usage at which a disk counts as full.
	fullPercent = 97

	growingTopic, growingPartitions = "growing", 24
	laggingTopic                    = "lagging"
	// laggingBroker has the follower that lags, and crashingBroker is the one that enters a crash loop.
	laggingBroker, crashingBroker = 105, 102
)

// unattendedDisks has the MiB of the disks of the brokers 101 to 105. Each of the last three can hold all partitions, so
// there is always a disk with room.
var unattendedDisks = []int{100, 160, 600, 700, 800}

// TestUnattendedClusterKeepsItsDisksAndReplicas sets the policies, and then gives no command. A producer fills the disks
// unevenly, topics come and go, and one follower lags. At last a broker enters a crash loop.
func TestUnattendedClusterKeepsItsDisksAndReplicas(t *testing.T) {
	tier.Soak(t, "unattended")
	length := size(usualUnattended, 5*time.Minute)
	needJava(t)
	c := startUnattended(t)
	c.startProducer(t, usualUnattended/laterRecords)
	c.makeFollowerLag(t)
	c.yakt(t, "policy", "set", "relieve.above=75%", "repair.after=1m", "move.rate=2MiB")

	for end := time.Now().Add(length); time.Now().Before(end); {
		c.passSecond(t)
	}
	c.crashUntilRepaired(t)

	if lagging, _ := c.metadata(t).Topic(laggingTopic); slices.Contains(lagging.Partitions[0].ISR, laggingBroker) {
		t.Errorf("the follower has not lagged to the end: %+v", lagging)
	}
	c.throttleLaggingTopic(t, kadm.DeleteConfig)
	c.awaitRest(t)

	events := c.goalEvents(t)
	reliefs := len(reliefBegins.FindAllString(events, -1))
	t.Logf("%d reliefs and %d deleted topics; the peaks of the disks were %v %%\n%s", reliefs, c.deletedTopics, c.peaks, events)
	if length >= usualUnattended && reliefs < 3 {
		t.Error("the load has needed too few reliefs to show anything")
	}
	c.checkRecords(t)
}

// reliefBegins matches the event with which a relief begins.
var reliefBegins = regexp.MustCompile(`relieve broker \d+ was set`)

// unattended is a cluster on small disks, with what the test has seen of it.
type unattended struct {
	balanced
	// logDirs has the directory of each broker, which is a file system of its own.
	logDirs []string
	// peaks has the highest usage of each broker's disk, in percent.
	peaks []int
	// reportedAt is when the test last logged the disks.
	reportedAt time.Time

	// passingTopic is the latest of the topics that come and go, and replacedAt is when it was created.
	passingTopic  string
	replacedAt    time.Time
	deletedTopics int
}

// startUnattended starts the brokers, and creates the topics that stay. Each small disk has two thirds of the partitions.
func startUnattended(t *testing.T) *unattended {
	c := &unattended{peaks: make([]int, len(unattendedDisks))}
	c.q = harness.StartSteadyQuorum(t)
	for i, size := range unattendedDisks {
		id := int32(101 + i)
		properties := onSmallDisk(t, size)
		c.logDirs = append(c.logDirs, strings.TrimPrefix(properties[0], "log.dirs="))

		// An old replica keeps its space for as long as it does by default.
		properties = append(properties, "log.segment.delete.delay.ms=60000")
		properties = append(properties, "initial.broker.registration.timeout.ms=600000")
		if id == laggingBroker {
			// A throttle lets one fetch pass about every ten seconds, however large that is.
			properties = append(properties, "replica.fetch.max.bytes=16384")
		}
		c.brokers = append(c.brokers, StartBroker(t, Current, id, c.q.Nodes[0], ByBootstrapServers(c.q.Nodes...), properties...))
	}
	for _, b := range c.brokers {
		awaitSlowStart(t, b)
	}
	c.connect(t)
	c.assign(t, laggingTopic, 103, 104, laggingBroker)

	topic := kmsg.CreateTopicsRequestTopic{
		Topic: growingTopic, NumPartitions: -1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}},
	}
	lists := [][]int32{{101, 103, 104}, {102, 104, 105}, {103, 101, 102}}
	for id := range int32(growingPartitions) {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: id, Replicas: lists[id%3]}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	if resp, err := req.RequestWith(t.Context(), c.client); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	return c
}

// awaitSlowStart waits until a broker has started. A long test should not fail because other work delays five JVMs.
func awaitSlowStart(t *testing.T, b *Broker) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	started := func(log string) bool { return strings.Contains(log, "Kafka Server started") }
	if err := b.Process().Output().WaitFor(ctx, started); err != nil {
		t.Fatalf("broker %d does not start: %v", b.ID, err)
	}
}

// paddingClient returns a client that writes records to the partitions that they name, with acks=all and in small batches.
func (c *unattended) paddingClient(t *testing.T) *kgo.Client {
	return c.brokers[0].Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10), kgo.MetadataMinAge(time.Second))
}

// startProducer writes the initial records, and then one in each interval until the test ends.
func (c *unattended) startProducer(t *testing.T, interval time.Duration) {
	client := c.paddingClient(t)
	ctx := t.Context()
	results := make(chan string, initialRecords+laterRecords)
	padding := make([]byte, paddedRecordSize)
	random := rand.New(rand.NewPCG(1, 2))

	send := func(n int) {
		// The first partitions get several times as much as the last ones.
		partition := min(random.Int32N(growingPartitions), random.Int32N(2*growingPartitions))
		record := &kgo.Record{Topic: growingTopic, Partition: partition, Key: padding, Value: fmt.Append(nil, n)}
		if n%20 == 0 {
			record.Topic = laggingTopic
			record.Partition = 0
		}

		began := time.Now()
		client.Produce(ctx, record, func(_ *kgo.Record, err error) {
			if err != nil {
				results <- fmt.Sprintln("failed", err)
				return
			}
			results <- fmt.Sprintln("acknowledged", n, time.Since(began).Microseconds())
		})
	}
	c.producer = &acknowledgements{has: map[int]bool{}, lines: func() string {
		var text strings.Builder
		for range len(results) {
			text.WriteString(<-results)
		}
		return text.String()
	}}

	for n := range initialRecords {
		send(n)
	}
	if err := client.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	go func() {
		pace := time.NewTicker(interval)
		defer pace.Stop()
		for n := initialRecords; ctx.Err() == nil; n++ {
			<-pace.C
			send(n)
		}
	}()
}

// makeFollowerLag keeps one replica out of the ISR, although its broker serves and its other replicas are in sync. A throttle
// holds back only a replica that is out of sync already, so the broker has to be away for a moment.
func (c *unattended) makeFollowerLag(t *testing.T) {
	c.throttleLaggingTopic(t, kadm.SetConfig)
	follower := c.brokers[laggingBroker-101]
	follower.Stop(t)
	c.writePadding(t, laggingTopic, 1<<20)
	follower.Start(t)
	awaitSlowStart(t, follower)

	// The set-up has made records wait, which says nothing about the policies.
	c.producer.awaitMore(t, aFew)
}

// throttleLaggingTopic sets or deletes the throttle with which the leader of the lagging topic starves its follower. It is
// on the leader's side, which the balancer does not use.
func (c *unattended) throttleLaggingTopic(t *testing.T, op kadm.IncrementalOp) {
	rate := kadm.AlterConfig{Op: op, Name: "leader.replication.throttled.rate", Value: new("1")}
	if set, err := c.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{rate}); err != nil || set[0].Err != nil {
		t.Fatal(set, err)
	}
	list := kadm.AlterConfig{Op: op, Name: "leader.replication.throttled.replicas", Value: new("*")}
	if set, err := c.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{list}, laggingTopic); err != nil || set[0].Err != nil {
		t.Fatal(set, err)
	}
}

// writePadding writes some bytes to the first partition of a topic, as records that the test does not count.
func (c *unattended) writePadding(t *testing.T, topic string, bytes int) {
	client := c.paddingClient(t)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	var records []*kgo.Record
	for range bytes / paddedRecordSize {
		records = append(records, &kgo.Record{Topic: topic, Key: make([]byte, paddedRecordSize)})
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatalf("write to %s: %v\n%s", topic, err, c.status(t))
	}
}

// passSecond lets a second of the load pass. It fails if a send has failed, a disk is full or a broker has died by itself.
func (c *unattended) passSecond(t *testing.T) {
	harness.Pause(t.Context(), time.Second)
	c.producer.read(t)

	usage := make([]int, len(c.brokers))
	for i, b := range c.brokers {
		var fs syscall.Statfs_t
		if err := syscall.Statfs(c.logDirs[i], &fs); err != nil {
			t.Fatal(err)
		}
		usage[i] = int(100 - 100*fs.Bavail/fs.Blocks)
		c.peaks[i] = max(c.peaks[i], usage[i])
		if b.ID != crashingBroker {
			b.CheckUp(t)
		}
	}
	if slices.Max(usage) >= fullPercent {
		t.Fatalf("a disk is full while others have room: %v %%\n%s\n%s", usage, c.status(t), c.goalEvents(t))
	}
	if time.Since(c.reportedAt) >= time.Minute {
		c.reportedAt = time.Now()
		t.Logf("%s: the disks are %v %% full", c.reportedAt.Format(time.TimeOnly), usage)
	}

	// That is more often than a deleted topic frees its space, so some deletion is always pending.
	if time.Since(c.replacedAt) >= 40*time.Second {
		c.replacePassingTopic(t)
	}
}

// goalEvents returns what the policies have done.
func (c *unattended) goalEvents(t *testing.T) string {
	return c.yakt(t, "events", "--type", "goal", "--limit", "1000")
}

// replacePassingTopic deletes a topic, and creates and fills another one, which the controller places.
func (c *unattended) replacePassingTopic(t *testing.T) {
	if c.passingTopic != "" {
		if _, err := c.admin.DeleteTopic(t.Context(), c.passingTopic); err != nil {
			t.Fatal(err)
		}
		c.deletedTopics++
	}

	c.passingTopic = fmt.Sprint("passing-", c.deletedTopics)
	c.replacedAt = time.Now()
	configs := map[string]*string{"min.insync.replicas": new("2")}
	if _, err := c.admin.CreateTopic(t.Context(), 2, 3, configs, c.passingTopic); err != nil {
		t.Fatal(err)
	}
	c.writePadding(t, c.passingTopic, 256<<10)
}

// crashUntilRepaired kills a broker, and again each time that it has registered, until it has no replica left.
func (c *unattended) crashUntilRepaired(t *testing.T) {
	const restartDelay, timeout = 15 * time.Second, 15 * time.Minute
	b := c.brokers[crashingBroker-101]
	b.CheckUp(t)
	m := c.metadata(t)
	replicas := m.replicasOn(b.ID)
	registered, _ := m.Broker(b.ID)

	b.Kill()
	began := time.Now()
	killedAt := began
	running := false
	crashes := 0
	for m.replicasOn(b.ID) > 0 {
		if time.Since(began) > timeout {
			t.Fatalf("broker %d still has %d replicas after %d crashes:\n%s", b.ID, m.replicasOn(b.ID), crashes, c.status(t))
		}
		c.passSecond(t)
		m = c.metadata(t)

		latest, _ := m.Broker(b.ID)
		switch {
		case running && latest.BrokerEpoch != registered.BrokerEpoch:
			b.Kill()
			registered = latest
			killedAt = time.Now()
			running = false
			crashes++
		case !running && time.Since(killedAt) >= restartDelay:
			b.Start(t)
			running = true
		}
	}
	b.Kill()

	t.Logf("the %d replicas of broker %d were replaced %v after its first crash; it has registered %d times since",
		replicas, b.ID, time.Since(began).Round(time.Second), crashes)
	if replicas == 0 || crashes == 0 {
		t.Error("that was no repair of a broker in a crash loop")
	}
}

// replicasOn counts the replicas of a broker.
func (m balancedImage) replicasOn(broker int32) (n int) {
	for _, topic := range m.Topics {
		for _, p := range topic.Partitions {
			if slices.Contains(p.Replicas, broker) {
				n++
			}
		}
	}
	return n
}

// awaitRest waits until each partition has three replicas in sync, and no throttle remains.
func (c *unattended) awaitRest(t *testing.T) {
	harness.Eventually(t, 5*time.Minute, "the cluster is at rest", func() error {
		c.passSecond(t)
		m := c.metadata(t)
		for _, topic := range m.Topics {
			for _, p := range topic.Partitions {
				if len(p.Replicas) != 3 || len(p.ISR) != 3 {
					return fmt.Errorf("%s has the partition %+v", topic.Name, p)
				}
			}
		}
		if throttles := m.throttles(); throttles != nil {
			return fmt.Errorf("throttles remain: %v", throttles)
		}
		return nil
	})
}

// checkRecords reads the topics, and fails unless they have each acknowledged record.
func (c *unattended) checkRecords(t *testing.T) {
	longest := c.producer.awaitMore(t, aFew)
	count := len(c.producer.has)

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c.producer.checkStored(ctx, t, c.brokers[0].Client(t, kgo.ConsumeTopics(growingTopic, laggingTopic)))
	t.Logf("all %d acknowledged records are stored; the longest wait was %v", count, longest)
}
