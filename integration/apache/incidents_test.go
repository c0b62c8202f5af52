package apache

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// stageTimeout limits each wait of a staged incident.
const stageTimeout = 5 * time.Minute

const noLeader = -1

// reportedIncident is an incident in the report of a shadow.
type reportedIncident struct {
	Kind                       string
	Topics                     struct{ First []string }
	ApacheLeaders, YAKtLeaders struct{ First []int32 }
}

// TestReportPredictsWhatYAKtDoes stages the same incidents beside a shadow and under YAKt. The second run takes the leaders that
// it expects from the report of the first.
func TestReportPredictsWhatYAKtDoes(t *testing.T) {
	tier.Soak(t, "shadow")
	needJava(t)
	incidents := stageUnderApache(t)

	var kinds []string
	for _, incident := range incidents {
		kinds = append(kinds, incident.Kind)
	}
	want := []string{"earlier-unclean-election", "same-unclean-election", "new-disk-elected", "broker-failed"}
	if !slices.Equal(kinds, want) {
		t.Fatalf("want the incidents %v, got %+v", want, incidents)
	}
	unclean, sameUnclean, newDisk, crash := incidents[0], incidents[1], incidents[2], incidents[3]

	// The report is about a migrated cluster, which keeps its min.insync.replicas of 1.
	y := harness.StartYakt(t, harness.WithKafkasDefaults("--override", noRebalance, "--override", stageSession)...)
	s := newStage(t, y, y.ClusterID, func(id int32) *Broker { return StartBroker(t, Current, id, y, ByVoters(y), patientRegistration) })

	s.restartCleanly()
	s.enableUncleanElections()
	s.awaitLeaders(unclean.Topics.First, unclean.YAKtLeaders.First)

	s.replaceDisk()
	harness.Eventually(t, stageTimeout, "YAKt leaves the election to an operator", func() error {
		out, _ := harness.RunYakt(t, "why", "wiped", "--server", y.Addr)
		if !strings.Contains(out, directoryID(t, s.dataOfFirst())) || !strings.Contains(out, "--unclean") {
			harness.Pause(t.Context(), time.Second)
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
	s.awaitLeaders(sameUnclean.Topics.First, sameUnclean.YAKtLeaders.First)
	s.awaitLeaders(newDisk.Topics.First, newDisk.YAKtLeaders.First)

	// The new disk has cost no records, and the unclean election has cost the second 100, as the consequences say.
	s.awaitRecords("wiped", 100)
	s.awaitRecords("unclean", 100)

	s.crashLeader()
	s.awaitLeaders(crash.Topics.First, crash.YAKtLeaders.First)
	harness.Eventually(t, time.Minute, "YAKt has not waited for the session", func() error {
		metrics, err := y.Get("/metrics")
		if err != nil || !strings.Contains(string(metrics), "yakt_partial_fencings_total 1") {
			return fmt.Errorf("no partial fencing is counted: %v", err)
		}
		return nil
	})
}

const (
	patientRegistration = "initial.broker.registration.timeout.ms=300000"
	stageSession        = "broker.session.timeout.ms=20000"
	noRebalance         = "auto.leader.rebalance.enable=false"
)

// stageUnderApache returns the incidents that a shadow reports. It checks what they say about Apache's controller.
func stageUnderApache(t *testing.T) []reportedIncident {
	c := Apache{
		Version: Current, Voters: 1, JVM: []string{shortLivedFlags},
		Properties: []string{stageSession, "unclean.leader.election.interval.ms=3600000", noRebalance},
	}.Start(t)
	awaitPort(t, c.Addrs[0])
	shadow := harness.StartShadow(t, harness.TempDir(t), "--server", c.Addrs[0], "--timeout", "2m")
	t.Logf("the shadow's page is at http://%s/", shadow.Addr)
	s := newStage(t, shadow, c.ClusterID, func(id int32) *Broker { return c.StartBroker(t, id, patientRegistration) })

	incidents := func() []reportedIncident {
		return askShadow[struct{ Incidents []reportedIncident }](t, shadow, "/v1/shadow").Incidents
	}
	expectLatest := func(number int, topics []string, leaders ...int32) {
		t.Helper()
		s.awaitLeaders(topics, leaders)
		var all []reportedIncident
		harness.Eventually(t, stageTimeout, fmt.Sprintf("the shadow reports %d incidents", number), func() error {
			if all = incidents(); len(all) != number {
				return fmt.Errorf("got %+v", all)
			}
			return nil
		})
		if last := all[number-1]; !slices.Equal(slices.Sorted(slices.Values(last.Topics.First)), topics) ||
			!slices.Equal(last.ApacheLeaders.First, leaders) {
			t.Errorf("want the topics %v and the leaders %v, got %+v", topics, leaders, last)
		}
	}

	s.restartCleanly()
	if all := incidents(); len(all) > 0 {
		t.Errorf("after the clean restart: %+v", all)
	}

	s.enableUncleanElections()
	expectLatest(1, []string{"unclean"})

	// Apache's controller holds the unclean election when the first broker registers, and elects the new disk at its unfencing.
	s.replaceDisk()
	expectLatest(3, []string{"wiped"}, s.first.ID)
	s.awaitRecords("wiped", 0)

	s.crashLeader()
	expectLatest(4, []string{"three"}, s.first.ID)

	if total := shadowReportOf(t, shadow).Total; total.Differs+total.NotJudged > 0 {
		t.Errorf("got %+v", total)
	}
	t.Log(harness.RunYakt(t, "shadow", "report", "--server", shadow.Addr))
	s.first.Kill()
	return incidents()
}

var stagedTopics = []string{"unclean", "wiped"}

// stage is a cluster of two brokers. Each staged topic has one partition on both, and begins with 100 records.
type stage struct {
	t *testing.T
	// metadata is YAKt or the shadow.
	metadata      *harness.Yakt
	clusterID     string
	first, second *Broker
	newBroker     func(id int32) *Broker
}

func newStage(t *testing.T, metadata *harness.Yakt, clusterID string, start func(id int32) *Broker) *stage {
	s := &stage{t: t, metadata: metadata, clusterID: clusterID, first: start(101), second: start(102), newBroker: start}
	s.awaitStarted(s.first, s.second)
	client := s.first.Client(t)
	defer client.Close()
	for _, topic := range stagedTopics {
		createAssigned(t, client, topic, []int32{s.first.ID, s.second.ID})
		produceAt(t, client, topic, 100, time.Now())
	}
	s.awaitInSync(stagedTopics...)
	return s
}

// crashLeader kills the second broker, which has won the unclean election, once the first has caught up with it. It also leads
// a new topic with a third replica, which alone fails over sooner under YAKt.
func (s *stage) crashLeader() {
	third := s.newBroker(103)
	s.awaitStarted(third)
	client := s.first.Client(s.t)
	defer client.Close()
	createAssigned(s.t, client, "three", []int32{s.second.ID, s.first.ID, third.ID})
	s.awaitInSync("unclean", "three")
	s.second.Kill()
}

// restartCleanly stops and starts all brokers.
func (s *stage) restartCleanly() {
	s.first.Stop(s.t)
	s.second.Stop(s.t)
	s.start(s.first, s.second)
	s.awaitInSync(stagedTopics...)
}

// enableUncleanElections does so while only the second broker runs, which has missed 100 records.
func (s *stage) enableUncleanElections() {
	s.second.Stop(s.t)
	producer := s.first.Client(s.t)
	produceAt(s.t, producer, "unclean", 100, time.Now())
	producer.Close()
	s.first.Stop(s.t)
	s.start(s.second)
	s.awaitLeaders(stagedTopics, nil)

	enable := []kadm.AlterConfig{{Name: "unclean.leader.election.enable", Value: new("true")}}
	results, err := kadm.NewClient(s.second.Client(s.t)).AlterTopicConfigs(s.t.Context(), enable, "unclean")
	if err != nil || results[0].Err != nil {
		s.t.Fatalf("%v: %+v", err, results)
	}
}

// replaceDisk starts the first broker, which has led last, with an empty log directory.
func (s *stage) replaceDisk() {
	if err := os.RemoveAll(s.dataOfFirst()); err != nil {
		s.t.Fatal(err)
	}
	s.first.formatFor(s.t, s.clusterID)
	s.start(s.first)
}

func (s *stage) dataOfFirst() string { return filepath.Join(filepath.Dir(s.first.file), "data") }

func (s *stage) start(brokers ...*Broker) {
	for _, b := range brokers {
		b.Start(s.t)
	}
	s.awaitStarted(brokers...)
}

func (s *stage) awaitStarted(brokers ...*Broker) {
	ctx, cancel := context.WithTimeout(s.t.Context(), stageTimeout)
	defer cancel()
	for _, b := range brokers {
		started := func(log string) bool { return strings.Contains(log, "Kafka Server started") }
		if err := b.Process().Output().WaitFor(ctx, started); err != nil {
			s.t.Fatalf("broker %d does not start: %v", b.ID, err)
		}
	}
}

func awaitPort(t *testing.T, addr string) {
	harness.Eventually(t, stageTimeout, addr+" accepts connections", func() error {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (s *stage) awaitPartitions(topics []string, what string, ok func(harness.Partition) bool) {
	s.t.Helper()
	harness.Eventually(s.t, stageTimeout, fmt.Sprint(topics, " have ", what), func() error {
		m, err := s.metadata.Metadata()
		for _, name := range topics {
			if topic, _ := m.Topic(name); err != nil || len(topic.Partitions) != 1 || !ok(topic.Partitions[0]) {
				return fmt.Errorf("got %+v, %v", topic, err)
			}
		}
		return nil
	})
}

func (s *stage) awaitInSync(topics ...string) {
	s.t.Helper()
	s.awaitPartitions(topics, "all replicas in sync", func(p harness.Partition) bool { return len(p.ISR) == len(p.Replicas) })
}

// awaitLeaders waits until one of these brokers leads each topic. Without brokers, it waits until the topics are offline.
func (s *stage) awaitLeaders(topics []string, brokers []int32) {
	s.t.Helper()
	s.awaitPartitions(topics, fmt.Sprint("the leaders ", brokers), func(p harness.Partition) bool {
		return slices.Contains(brokers, p.Leader) || len(brokers) == 0 && p.Leader == noLeader
	})
}

// awaitRecords waits until the second broker has so many records of a topic on its disk.
func (s *stage) awaitRecords(topic string, want int32) {
	s.t.Helper()
	harness.Eventually(s.t, stageTimeout, fmt.Sprintf("broker %d has %d records of %s", s.second.ID, want, topic), func() error {
		var got int32
		for _, batch := range s.second.batches(s.t, topic) {
			got += batch.NumRecords
		}
		if got != want {
			return fmt.Errorf("it has %d", got)
		}
		return nil
	})
}
