package apache

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestFollowerThatTheControllerDropsStallsNoWrite takes an unfenced follower out of an ISR, first for a failed disk and then for a
// crash. Sessions and replica.lag.time.max.ms outlast the test, so a leader that waited for the follower would acknowledge nothing.
func TestFollowerThatTheControllerDropsStallsNoWrite(t *testing.T) {
	tier.Soak(t, "crashes")
	needJava(t)
	y := harness.StartYakt(t, "--override", "broker.session.timeout.ms=3600000")
	start := func(id int32, properties ...string) *Broker {
		return StartBroker(t, Current, id, y, ByBootstrapServers(y), append(properties, "broker.heartbeat.interval.ms=500",
			"replica.lag.time.max.ms=3600000", "replica.high.watermark.checkpoint.interval.ms=500")...)
	}
	disks := []string{filepath.Join(harness.TempDir(t), "a"), filepath.Join(harness.TempDir(t), "b")}
	leader, other, follower := start(101), start(102), start(103, "log.dirs="+strings.Join(disks, ","))
	for _, b := range []*Broker{leader, other, follower} {
		b.WaitServing(t)
	}

	client := leader.Client(t, kgo.MetadataMinAge(100*time.Millisecond))
	create := func(topic string, replicas ...int32) {
		createAssigned(t, client, topic, replicas, "min.insync.replicas=1")
		produceAt(t, client, topic, aFew, time.Now())
	}
	await := func(topic, what string, ok func(harness.Partition) bool) {
		t.Helper()
		harness.Eventually(t, runningTimeout, what, func() error {
			if found, _ := y.MustMetadata(t).Topic(topic); !ok(found.Partitions[0]) {
				return fmt.Errorf("got %+v", found)
			}
			return nil
		})
	}
	lacksFollower := func(p harness.Partition) bool { return !slices.Contains(p.ISR, follower.ID) }

	create("failing", leader.ID, follower.ID)
	var failing string
	await("failing", "the follower reports its directory", func(p harness.Partition) bool {
		for _, disk := range disks {
			if directoryID(t, disk) == directoryOf(p, follower) {
				failing = disk
			}
		}
		return failing != ""
	})
	if err := os.Rename(failing, failing+".away"); err != nil { // The next checkpoint fails.
		t.Fatal(err)
	}
	await("failing", "the replica on the failed disk leaves the ISR", lacksFollower)
	produceAt(t, client, "failing", aFew, time.Now())

	create("two", leader.ID, follower.ID)
	create("three", leader.ID, follower.ID, other.ID)
	follower.Kill()
	await("three", "the crashed broker leaves the ISR of three", lacksFollower)
	produceAt(t, client, "three", aFew, time.Now())

	m := y.MustMetadata(t)
	if two, _ := m.Topic("two"); lacksFollower(two.Partitions[0]) || !m.Unfenced(follower.ID) {
		t.Errorf("the crashed broker is fenced, or has left a partition to one replica: %+v", two)
	}
	if page := runYakt(t, "events", "--server", y.Addr, "--topic=three"); !strings.Contains(page, "because broker 103 crashed") {
		t.Errorf("the events do not name the crash:\n%s", page)
	}
	if page, _ := harness.RunYakt(t, "status", "--server", y.Addr); !strings.Contains(page, "BROKER_CRASHED") {
		t.Errorf("the status does not explain the wait:\n%s", page)
	}
	const counted = "yakt_partial_fencings_total 1"
	if page, err := y.Get("/metrics"); err != nil || !strings.Contains(string(page), counted) {
		t.Errorf("the metrics lack %s: %v", counted, err)
	}
}
