package apache

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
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

const (
	// sessionTimeout is broker.session.timeout.ms: YAKt fences a broker after this silence.
	sessionTimeout = 3 * time.Second
	// replicaLag is replica.lag.time.max.ms. For this long a partition leader counts on a follower
	// that was in sync, even if the controller has already removed it from the ISR. That holds
	// while the follower's broker is unfenced. The leader checks again only when a client produces.
	// A record in flight when a follower loses its directory therefore waits for the client's own
	// timeout.
	replicaLag = 5 * time.Second
	// lifecyclePartitions gives each broker four partitions to lead. Each broker has twelve
	// replicas in two directories.
	lifecyclePartitions = 12
	// recoveryTimeout limits the time from a fault until all replicas are in sync and the preferred
	// replicas lead.
	recoveryTimeout = 2 * time.Minute
	// aFew acknowledgements show that the producer makes progress.
	aFew = 20
)

// lifecycle is a cluster of three brokers. Each broker has its own rack and two log directories. An
// idempotent producer needs two brokers in sync.
type lifecycle struct {
	y       *harness.Yakt
	brokers []*Broker
	clients []*kgo.Client         // one for each broker
	dirs    map[*Broker][2]string // the first also holds the metadata log
	steady  *steadyProducer
}

// TestRestartedBrokersLoseNoRecords stops, kills, freezes and wipes three brokers while an
// idempotent producer runs. YAKt must report the right leaders after each step. At the end each
// acknowledged record must exist once and in order.
func TestRestartedBrokersLoseNoRecords(t *testing.T) {
	tier.Soak(t, "crashes")
	needJava(t)
	l := startLifecycle(t)
	for _, step := range []struct {
		name   string
		run    func(*lifecycle, *testing.T, *Broker)
		broker int
	}{
		{"Spread", (*lifecycle).spread, 0},
		{"StoppedAndStarted", (*lifecycle).stoppedAndStarted, 1},
		{"Killed", (*lifecycle).killed, 2},
		{"Frozen", (*lifecycle).frozen, 0},
		{"Wiped", (*lifecycle).wiped, 1},
		{"DirectoryLost", (*lifecycle).directoryLost, 2},
		{"KilledInTurn", (*lifecycle).killedInTurn, 0},
		{"ReadBack", (*lifecycle).readBack, 2},
	} {
		ok := t.Run(step.name, func(t *testing.T) {
			l.steady.pause()
			began := time.Now()
			step.run(l, t, l.brokers[step.broker])
			took := time.Since(began).Seconds()
			t.Logf("%.1f s; the producer waited up to %.2f s", took, l.steady.pause().Seconds())
		})
		if !ok {
			return // the next step needs three healthy brokers
		}
	}
	for _, b := range l.brokers {
		b.CheckUp(t)
		b.Stop(t)
	}
}

func startLifecycle(t *testing.T) *lifecycle {
	t.Helper()
	l := &lifecycle{dirs: map[*Broker][2]string{}}
	l.y = harness.StartYakt(t, "--config", propertiesFile(t,
		fmt.Sprintf("broker.session.timeout.ms=%d", sessionTimeout.Milliseconds()),
		"min.insync.replicas=2",
		"leader.imbalance.check.interval.seconds=1",
		"metadata.log.max.record.bytes.between.snapshots=4000")) // so that a wiped broker must download a snapshot
	for i := range 3 {
		dir := harness.TempDir(t)
		dirs := [2]string{filepath.Join(dir, "a"), filepath.Join(dir, "b")}
		b := StartBroker(t, Current, int32(101+i), l.y, ByBootstrapServers(l.y),
			"log.dirs="+dirs[0]+","+dirs[1],
			fmt.Sprintf("broker.rack=r%d", i+1),
			"broker.heartbeat.interval.ms=500",
			fmt.Sprintf("replica.lag.time.max.ms=%d", replicaLag.Milliseconds()),
			// A broker notices a lost directory when it next writes this checkpoint there.
			"replica.high.watermark.checkpoint.interval.ms=500")
		l.brokers = append(l.brokers, b)
		l.clients = append(l.clients, b.Client(t))
		l.dirs[b] = dirs
	}
	for _, b := range l.brokers {
		b.WaitUnfenced(t)
	}
	l.steady = startSteadyProducer(t, l.brokers[0], lifecyclePartitions, 3)
	return l
}

// spread checks the placement. Each partition has a replica in each rack. Each broker leads a third
// of the partitions and stores half of its replicas in each of its directories.
func (l *lifecycle) spread(t *testing.T, _ *Broker) {
	m := l.waitRecovered(t)
	for i, b := range l.brokers {
		registered, _ := m.Broker(b.ID)
		if want := fmt.Sprintf("r%d", i+1); registered.Rack != want {
			t.Errorf("broker %d is in rack %q, want %q", b.ID, registered.Rack, want)
		}
		if led := l.led(m, b); len(led) != lifecyclePartitions/3 {
			t.Errorf("broker %d leads %d of %d partitions, want a third", b.ID, len(led), lifecyclePartitions)
		}
		used := map[string]int{}
		for _, p := range l.partitions(m) {
			used[directoryOf(p, b)]++
		}
		for _, dir := range l.dirs[b] {
			if n := used[directoryID(t, dir)]; n != lifecyclePartitions/2 {
				t.Errorf("broker %d stores %d of %d replicas in %s, want half", b.ID, n, lifecyclePartitions, dir)
			}
		}
	}
}

// stoppedAndStarted stops a broker cleanly. The broker must lead no partition when it exits, and
// YAKt must accept its next registration at once.
func (l *lifecycle) stoppedAndStarted(t *testing.T, b *Broker) {
	b.Stop(t)
	if led := l.led(l.y.MustMetadata(t), b); len(led) > 0 {
		t.Errorf("the stopped broker still leads %+v", led)
	}
	if !strings.Contains(b.Log(), "The controller has asked us to exit controlled shutdown") {
		t.Errorf("the broker exited before YAKt allowed it:\n%s", b.Log())
	}
	l.steady.waitFor(t, aFew)
	l.start(t, b)
	l.waitRecovered(t)
	if strings.Contains(b.Log(), "DUPLICATE_BROKER_REGISTRATION") {
		t.Errorf("YAKt did not accept the registration at once:\n%s", b.Log())
	}
}

// killed kills a broker. YAKt must fence it. The broker then leads no partition and is in no ISR.
func (l *lifecycle) killed(t *testing.T, b *Broker) {
	at := time.Now()
	b.Kill()
	l.waitFenced(t, b, at)
	l.steady.waitFor(t, aFew)
	l.start(t, b)
	l.waitRecovered(t)
}

// frozen freezes a broker for longer than its session. After the thaw the broker must continue with
// the same registration.
func (l *lifecycle) frozen(t *testing.T, b *Broker) {
	before, _ := l.y.MustMetadata(t).Broker(b.ID)
	at := time.Now()
	thaw, err := b.process.Freeze()
	if err != nil {
		t.Fatal(err)
	}
	l.waitFenced(t, b, at)
	thawed := time.Now()
	if err := thaw(); err != nil {
		t.Fatal(err)
	}
	b.WaitUnfenced(t)
	t.Logf("unfenced %.2f s after the thaw", time.Since(thawed).Seconds())
	m := l.waitRecovered(t)
	if after, _ := m.Broker(b.ID); after.BrokerEpoch != before.BrokerEpoch {
		t.Errorf("the broker epoch changed from %d to %d", before.BrokerEpoch, after.BrokerEpoch)
	}
}

// wiped deletes all directories of a broker, including its metadata. The broker must copy
// everything from the others before it joins an ISR.
func (l *lifecycle) wiped(t *testing.T, b *Broker) {
	before, _ := l.y.MustMetadata(t).Broker(b.ID)
	b.Kill()
	for _, dir := range l.dirs[b] {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	b.Format(t)
	l.start(t, b)
	m := l.waitRecovered(t) // also checks that each replica is in a registered directory
	after, _ := m.Broker(b.ID)
	for _, id := range before.LogDirs {
		if slices.Contains(after.LogDirs, id) {
			t.Errorf("the wiped directory %s is still registered", id)
		}
	}
	if !strings.Contains(b.Log(), "after downloading snapshot") {
		t.Errorf("the broker did not download a metadata snapshot:\n%s", b.Log())
	}
}

// directoryLost takes away one directory of a broker. The broker must keep leading from the other
// directory. After a restart it must use the returned directory again.
func (l *lifecycle) directoryLost(t *testing.T, _ *Broker) {
	m := l.y.MustMetadata(t)
	leadsFromSecond := slices.IndexFunc(l.brokers, func(b *Broker) bool {
		second := directoryID(t, l.dirs[b][1])
		return slices.ContainsFunc(l.led(m, b), func(p harness.Partition) bool { return directoryOf(p, b) == second })
	})
	if leadsFromSecond < 0 {
		t.Fatalf("no broker leads a partition from its second directory: %+v", l.partitions(m))
	}
	b := l.brokers[leadsFromSecond]
	dir := l.dirs[b][1]
	kept := directoryID(t, l.dirs[b][0])
	at := time.Now()
	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, recoveryTimeout, "the directory is offline", func() error {
		m, err := l.y.Metadata()
		if err != nil {
			return err
		}
		if registered, _ := m.Broker(b.ID); registered.Fenced || !slices.Equal(registered.LogDirs, []string{kept}) {
			return fmt.Errorf("broker %+v", registered)
		}
		for _, p := range l.partitions(m) {
			healthy := directoryOf(p, b) == kept
			inSync := slices.Contains(p.ISR, b.ID)
			leads := p.Leader == b.ID
			preferred := p.Replicas[0] == b.ID
			if inSync != healthy || leads != (healthy && preferred) {
				return fmt.Errorf("partition %+v", p)
			}
		}
		return nil
	})
	t.Logf("its replicas left the ISRs %.2f s after the directory was lost", time.Since(at).Seconds())
	l.steady.waitFor(t, aFew)
	b.CheckUp(t)
	b.Stop(t)
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(dir+".away", dir); err != nil {
		t.Fatal(err)
	}
	l.start(t, b)
	l.waitRecovered(t)
}

// killedInTurn kills and restarts one broker after another for ten minutes. It waits for
// full ISRs before each kill.
func (l *lifecycle) killedInTurn(t *testing.T, _ *Broker) {
	length := size(10*time.Minute, 10*time.Second)
	kills := 0
	for end := time.Now().Add(length); kills == 0 || time.Now().Before(end); kills++ {
		b := l.brokers[kills%len(l.brokers)]
		b.Kill()
		l.start(t, b)
		l.waitRecovered(t)
	}
	t.Logf("%d kills", kills)
}

// readBack checks that the topic holds each acknowledged record once, in order, and no other
// record.
func (l *lifecycle) readBack(t *testing.T, b *Broker) {
	sent := l.steady.stop(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	client := b.Client(t, kgo.ConsumeTopics(l.steady.topic))
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, l.steady.topic)
	if err != nil {
		t.Fatal(err)
	}
	stored := int64(0)
	ends.Each(func(o kadm.ListedOffset) { stored += o.Offset })
	if err := ends.Error(); err != nil || stored != int64(sent) {
		t.Errorf("%d records were acknowledged, but the partitions hold %d: %v", sent, stored, err)
	}
	seen, last := map[int]bool{}, map[int32]int{}
	for _, r := range consumeRecords(t, ctx, client, sent) {
		n, err := strconv.Atoi(string(r.Value))
		if err != nil || n < 0 || n >= sent || seen[n] {
			t.Fatalf("partition %d, offset %d: record %q of %d is a duplicate or was never sent",
				r.Partition, r.Offset, r.Value, sent)
		}
		if before, ok := last[r.Partition]; ok && n < before {
			t.Fatalf("record %d comes after %d in partition %d", n, before, r.Partition)
		}
		seen[n], last[r.Partition] = true, n
	}
	t.Logf("%d records", len(seen))
}

// start starts a stopped broker and logs the time until YAKt unfences it. The broker's previous
// session may still be active.
func (l *lifecycle) start(t *testing.T, b *Broker) {
	t.Helper()
	before, _ := l.y.MustMetadata(t).Broker(b.ID)
	at := time.Now()
	b.Start(t)
	harness.Eventually(t, runningTimeout, fmt.Sprintf("broker %d registers again and is unfenced", b.ID), func() error {
		b.CheckUp(t)
		m, err := l.y.Metadata()
		if err != nil {
			return err
		}
		if now, _ := m.Broker(b.ID); now.Fenced || now.BrokerEpoch == before.BrokerEpoch {
			return fmt.Errorf("the registration was %+v and is %+v", before, now)
		}
		return nil
	})
	t.Logf("broker %d unfenced %.2f s after its start", b.ID, time.Since(at).Seconds())
}

// waitFenced waits until YAKt fences a broker that has been silent since the given time. It checks
// that the broker then leads no partition and is in no ISR.
func (l *lifecycle) waitFenced(t *testing.T, b *Broker, at time.Time) {
	t.Helper()
	var m harness.Metadata
	harness.Eventually(t, time.Minute, fmt.Sprintf("broker %d is fenced", b.ID), func() (err error) {
		if m, err = l.y.Metadata(); err == nil && m.Unfenced(b.ID) {
			return fmt.Errorf("brokers: %+v", m.Brokers)
		}
		return err
	})
	t.Logf("broker %d fenced %.2f s after it fell silent", b.ID, time.Since(at).Seconds())
	for _, p := range l.partitions(m) {
		if p.Leader < 0 || p.Leader == b.ID || slices.Contains(p.ISR, b.ID) {
			t.Errorf("broker %d is fenced, but partition %d is %+v", b.ID, p.PartitionID, p)
		}
	}
}

// waitRecovered waits until the cluster is healthy and the producer makes progress. All replicas
// must be in sync, and each in a registered directory. The preferred replicas must lead. All
// brokers must return the same metadata as YAKt.
func (l *lifecycle) waitRecovered(t *testing.T) harness.Metadata {
	t.Helper()
	var m harness.Metadata
	harness.Eventually(t, recoveryTimeout, "all replicas are in sync and the preferred ones lead", func() (err error) {
		if m, err = l.y.Metadata(); err != nil {
			return err
		}
		if n := len(l.partitions(m)); n != lifecyclePartitions {
			return fmt.Errorf("%d partitions", n)
		}
		for _, p := range l.partitions(m) {
			if len(p.Replicas) != len(l.brokers) || len(p.ISR) != len(l.brokers) || p.Leader != p.Replicas[0] {
				return fmt.Errorf("partition %+v", p)
			}
			for i, id := range p.Replicas {
				if b, _ := m.Broker(id); !slices.Contains(b.LogDirs, p.Directories[i]) {
					return fmt.Errorf("partition %+v uses an unregistered directory of broker %+v", p, b)
				}
			}
		}
		return nil
	})
	for i, b := range l.brokers {
		harness.Eventually(t, time.Minute, fmt.Sprintf("broker %d returns the same metadata", b.ID), func() error {
			b.CheckUp(t)
			return l.checkMetadata(t.Context(), l.clients[i], l.partitions(m))
		})
	}
	l.steady.waitFor(t, aFew)
	return m
}

// checkMetadata compares the metadata of one broker with YAKt's partitions. It asks only the seed
// broker of the client.
func (l *lifecycle) checkMetadata(ctx context.Context, client *kgo.Client, partitions []harness.Partition) error {
	req := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr(l.steady.topic)
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	got := resp.Topics[0].Partitions
	if len(got) != len(partitions) {
		return fmt.Errorf("the broker returns %d partitions: %w", len(got), kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	}
	for _, g := range got {
		p := partitions[g.Partition]
		if g.Leader != p.Leader || len(g.ISR) != len(p.ISR) || len(g.OfflineReplicas) > 0 {
			return fmt.Errorf("YAKt has partition %+v, but the broker returns %+v", p, g)
		}
	}
	return nil
}

func (l *lifecycle) partitions(m harness.Metadata) []harness.Partition {
	topic, _ := m.Topic(l.steady.topic)
	return topic.Partitions
}

// led returns the partitions that a broker leads.
func (l *lifecycle) led(m harness.Metadata, b *Broker) []harness.Partition {
	return slices.DeleteFunc(slices.Clone(l.partitions(m)), func(p harness.Partition) bool { return p.Leader != b.ID })
}

// directoryOf returns the ID of the directory with a broker's replica of a partition.
func directoryOf(p harness.Partition, b *Broker) string {
	return p.Directories[slices.Index(p.Replicas, b.ID)]
}
