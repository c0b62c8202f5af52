package judge

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/records"
)

var withELR = one(&records.FeatureLevel{Name: records.FeatureELRVersion, Level: 1})

func setFenced(broker int32, fenced int8) []records.Record {
	return one(&records.BrokerRegistrationChange{BrokerID: broker, Fenced: fenced})
}

func each(n int, edit func(*change)) (recs []records.Record) {
	for id := range int32(n) {
		recs = append(recs, changeOf(id, edit)...)
	}
	return recs
}

// restart registers a new process of a broker with a log directory, after some changes of partitions.
func (c *cluster) restart(broker int32, dir records.UUID, changes ...records.Record) (epoch int64) {
	epoch = c.cutter.Head().EndOffset()
	c.write(append(changes, &records.RegisterBroker{
		BrokerID: broker, BrokerEpoch: epoch, IncarnationID: records.UUID{9, byte(epoch)}, LogDirs: []records.UUID{dir}, Fenced: true,
		Features: []records.FeatureRange{
			{Name: records.FeatureMetadataVersion, Min: 1, Max: int16(records.LatestMetadataVersion)},
			{Name: records.FeatureELRVersion, Max: 1},
		},
	})...)
	return epoch
}

func (c *cluster) unfence(broker int32, epoch int64, elections ...records.Record) {
	c.write(append(one(&records.BrokerRegistrationChange{BrokerID: broker, BrokerEpoch: epoch, Fenced: -1}), elections...)...)
}

// expectIncident checks that the report has one incident of a kind and no other, and no unexplained or unjudged decision.
func (c *cluster) expectIncident(kind IncidentKind, count int64, apache, yakt []int32) Incident {
	c.t.Helper()
	r := c.tally.Report()
	if len(r.Incidents) != 1 || r.Total.Differs+r.Total.NotJudged > 0 {
		c.t.Fatalf("want one incident, got %+v", r)
	}
	got := r.Incidents[0]
	sameLeaders := slices.Equal(got.ApacheLeaders.First, apache) && slices.Equal(got.YAKtLeaders.First, yakt)
	if got.Kind != kind || got.Count != count || !sameLeaders || !slices.Equal(got.Topics.First, []string{"orders"}) {
		c.t.Errorf("want %d of %s with leaders %v and %v, got %+v", count, kind, apache, yakt, got)
	}
	return got
}

// stoppedCluster has partitions whose only in-sync replica, broker 1, has shut down. It has no ELR.
func stoppedCluster(t *testing.T, partitions int) *cluster {
	c := newCluster(t, partitions, 1)
	c.write(slices.Concat(shutDown, changes(partitions, records.NoLeader))...)
	c.write(fence...)
	return c
}

var newDisk = records.UUID{4}

func toDirectory(n int, dir records.UUID) []records.Record {
	return each(n, func(r *change) { r.Directories = []records.UUID{dir, {2}, {3}} })
}

func TestElectionOfANewDiskIsOneIncident(t *testing.T) {
	for _, n := range []int{1, requestSize + 1} {
		c := stoppedCluster(t, n)
		epoch := c.restart(1, newDisk)
		c.write(toDirectory(n, newDisk)...)
		c.unfence(1, epoch, changes(n, 1)...)

		c.expectIncident(NewDiskElected, int64(n), []int32{1}, nil)
		if got := c.tally.Kinds[Unfencing]; got != (Counts{ByDesign: 1}) {
			t.Errorf("the election is counted as %+v", got)
		}
		if len(c.cutter.newReplicas) > 0 {
			t.Errorf("%d partitions are still remembered", len(c.cutter.newReplicas))
		}

		text, err := json.Marshal(c.tally.Report())
		must(t, err)
		if internal := regexp.MustCompile(`yakt\.balance|2147483647|[A-Z]+_[A-Z]+|\{[a-z]+\}`).Find(text); internal != nil {
			t.Errorf("the report shows %s: %s", internal, text)
		}
	}
}

func TestAssignmentThatElectsANewDiskIsAnIncident(t *testing.T) {
	c := stoppedCluster(t, 2)
	c.unfence(1, c.restart(1, newDisk))
	c.write(each(2, func(r *change) { r.Leader, r.Directories = 1, []records.UUID{newDisk, {2}, {3}} })...)
	c.expectIncident(NewDiskElected, 2, []int32{1}, nil)
}

func TestCleanRestartIsNoIncident(t *testing.T) {
	c := stoppedCluster(t, 2)
	c.unfence(1, c.restart(1, records.UUID{1}), changes(2, 1)...)
	if r := c.tally.Report(); len(r.Incidents) > 0 || r.Total.Same != r.Total.Sum() || r.IncidentSummary == "" {
		t.Errorf("got %+v", r)
	}
}

func TestNewDiskThatNeverLeadsIsBookkeeping(t *testing.T) {
	c := stoppedCluster(t, 1)
	c.restart(1, newDisk)
	c.write(toDirectory(1, newDisk)...)
	epoch := c.restart(1, records.UUID{1}) // The old disk returns.
	c.write(toDirectory(1, records.UUID{1})...)
	c.unfence(1, epoch, changes(1, 1)...)
	if r := c.tally.Report(); len(r.Incidents) > 0 || r.Bookkeeping != 2 || r.Total.Differs > 0 {
		t.Errorf("got %+v", r)
	}
}

func TestFollowerThatCatchesUpOnANewDiskIsBookkeeping(t *testing.T) {
	c := newCluster(t, 1, 1, 3)
	c.unfence(2, c.restart(2, newDisk))
	c.write(changes(1, records.LeaderUnchanged, 1, 3, 2)...)
	if r := c.tally.Report(); len(r.Incidents) > 0 || r.Bookkeeping != 1 || r.Total.Differs > 0 {
		t.Errorf("got %+v", r)
	}
}

func TestUncleanElectionThatOnlyYAKtHoldsIsAnIncident(t *testing.T) {
	for _, resource := range []records.Config{{ResourceType: image.ConfigTopic, ResourceName: "orders"}, {ResourceType: image.ConfigBroker}} {
		c := stoppedCluster(t, 3)
		resource.Name, resource.Value = uncleanKey, new("true")
		c.write(&resource)

		c.expectIncident(EarlierUncleanElection, 3, nil, []int32{2})
		if got := c.tally.Kinds[ConfigChange]; got != (Counts{ByDesign: 1}) {
			t.Errorf("the change is counted as %+v", got)
		}
	}
}

func TestElectionAfterCrashesIsJudged(t *testing.T) {
	c := newCluster(t, 1, 1)
	c.write(withELR...)
	c.write(slices.Concat(setFenced(2, 1), setFenced(3, 1))...)
	c.write(changeOf(0, func(r *change) {
		r.Leader, r.ISR = records.NoLeader, []int32{}
		r.EligibleLeaderReplicas, r.LastKnownELR = []int32{2}, []int32{1}
	})...)
	c.tally = Tally{}

	// The last known leader runs, and wins once the only eligible replica admits a crash.
	c.restart(2, records.UUID{2}, changeOf(0, func(r *change) {
		r.Leader, r.ISR, r.LeaderRecoveryState = 1, []int32{1}, image.Recovering
		r.EligibleLeaderReplicas, r.LastKnownELR = []int32{}, []int32{}
	})...)
	c.expect(Registration, Counts{Same: 1})
	c.expectIncident(LastLeaderElected, 1, []int32{1}, []int32{1})
}

func TestReturnOfTheLastMemberIsAnIncidentOnlyAfterACrash(t *testing.T) {
	c := stoppedCluster(t, 2)
	c.restart(1, records.UUID{1})
	if len(c.tally.Incidents) > 0 {
		t.Errorf("after a controlled shutdown, got %+v", c.tally.Incidents)
	}

	c.restart(1, records.UUID{1})
	if got := c.expectIncident(LastMemberTrusted, 2, []int32{1}, nil); !slices.Equal(got.OtherReplicas.First, []int32{2, 3}) {
		t.Errorf("got %+v", got)
	}
}

func TestFailureOfALeaderIsOneIncidentButItsShutdownIsNone(t *testing.T) {
	const n = 10_000
	c := newCluster(t, n, 1, 2, 3)
	c.write(slices.Concat(changes(n, 2, 2, 3), fence)...)
	if got := c.expectIncident(BrokerFailed, n, []int32{2}, []int32{2}); !slices.Equal(got.FailedBrokers.First, []int32{1}) {
		t.Errorf("got %+v", got)
	}

	c = newCluster(t, 2, 1, 2, 3)
	c.write(slices.Concat(shutDown, changes(2, 2, 2, 3), fence)...)
	if len(c.tally.Incidents) > 0 {
		t.Errorf("got %+v", c.tally.Incidents)
	}
}

// YAKt would have waited for the session too.
func TestFailureOfALeaderWithOneSuccessorIsNoIncident(t *testing.T) {
	c := newCluster(t, 2, 1, 2)
	c.write(slices.Concat(changes(2, 2, 2), fence)...)
	c.expect(Fencing, Counts{Same: 1})
	if len(c.tally.Incidents) > 0 {
		t.Errorf("got %+v", c.tally.Incidents)
	}
}

func TestOutageOfTenThousandPartitionsIsOneIncident(t *testing.T) {
	tier.Gate(t)
	const n = 10_000
	c := stoppedCluster(t, n)
	c.unfence(1, c.restart(1, newDisk))
	c.write(each(n, func(r *change) { r.Leader, r.Directories = 1, []records.UUID{newDisk, {2}, {3}} })...)
	c.cutter.Flush()
	c.expectIncident(NewDiskElected, n, []int32{1}, nil)
}

func TestUncleanElectionThatYAKtWouldHoldTooIsAPossibleLoss(t *testing.T) {
	c := stoppedCluster(t, 1)
	c.settings.Properties = map[string]string{uncleanKey: "true"}
	c.write(setFenced(3, 1)...)
	epoch := c.restart(3, records.UUID{3})
	c.write(slices.Concat(setFenced(2, 1), one(&records.RegisterBroker{BrokerID: 4, Fenced: true, LogDirs: []records.UUID{{5}}}))...)
	c.unfence(3, epoch)
	c.tally = Tally{}

	// Broker 4 has no replica, so only YAKt's next step looks at the partition.
	c.unfence(4, 0, changeOf(0, func(r *change) { r.Leader, r.ISR, r.LeaderRecoveryState = 3, []int32{3}, image.Recovering })...)
	if got := c.expectIncident(SameUncleanElection, 1, []int32{3}, []int32{3}); got.Rank != possibleDataLoss {
		t.Errorf("the harm is %s", got.Harm)
	}
	if r := c.tally.Report(); !strings.HasSuffix(r.Deliberate[0].Differences[0].YAKt, "elects broker 3") {
		t.Errorf("got %+v", r)
	}
}

func TestEachKindOfIncidentHasAHarm(t *testing.T) {
	for kind := range descriptions {
		if !slices.Contains(harms[Incident{Kind: kind}.rank()].kinds, kind) {
			t.Errorf("%s has no harm", kind)
		}
	}
}

func TestRefusalHasAReason(t *testing.T) {
	c := newCluster(t, 1, 1)
	c.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "retention.ms", Value: new("٣")})
	if got := c.expectIncident(Refused, 1, nil, nil); got.Request != ConfigChange || !strings.Contains(got.YAKt, "decimal") {
		t.Errorf("got %+v", got)
	}
}

func TestIncidentsAreBoundedAndRareKindsStay(t *testing.T) {
	var tally Tally
	at := time.Unix(0, 0)
	tally.addEffect(effect{kind: NewDiskElected}, 0, at)
	for i := range int32(1000) {
		at = at.Add(2 * maxIncidentGap)
		for j := range int32(100) {
			tally.addEffect(effect{kind: BrokerFailed, topic: strings.Repeat("t", int(j)), apache: j, yakt: j, broker: i}, 0, at)
		}
	}

	r := tally.Report()
	last := r.Incidents[len(r.Incidents)-1]
	if len(r.Incidents) != 1+maxIncidents || r.TotalIncidents != 1001 || r.Incidents[0].Kind != NewDiskElected {
		t.Errorf("got %d of %d incidents, the first: %+v", len(r.Incidents), r.TotalIncidents, r.Incidents[0])
	}
	if !last.Time.Equal(at) || last.Count != 100 || len(last.Topics.First) != maxNames || !last.Topics.More {
		t.Errorf("got %+v", last)
	}
}

func TestStoredIncidentGoesOn(t *testing.T) {
	var tally, restored Tally
	e := effect{kind: NewDiskElected, topic: "orders", apache: 1, yakt: records.NoLeader, broker: noBroker}
	tally.addEffect(e, 0, time.Unix(0, 0))
	text, err := json.Marshal(tally.Report().Tally)
	must(t, err)
	must(t, json.Unmarshal(text, &restored))

	restored.addEffect(e, 1, time.Unix(1, 0))
	if got := restored.Report().Incidents; len(got) != 1 || got[0].Scope != "orders (2 elections)" {
		t.Errorf("got %+v", got)
	}
}

func TestIncidentEndsOnlyWithAPause(t *testing.T) {
	var tally Tally
	e := effect{kind: BrokerFailed, broker: 1}
	at := time.Unix(0, 0)
	for range 60 {
		at = at.Add(time.Minute)
		tally.addEffect(e, 0, at)
	}
	tally.addEffect(e, 0, at.Add(maxIncidentGap+time.Second))

	if got := tally.Report().Incidents; len(got) != 2 || got[0].Count != 60 || !got[0].Until.Equal(at) {
		t.Errorf("want an incident of one hour and another after the pause, got %+v", got)
	}
}

// A broker that returns to its old disk has its records again, so its election is not that of a new disk.
func TestReplicaThatReturnsToItsOldDiskIsNotNew(t *testing.T) {
	oldDisk, otherDisk := records.UUID{1}, records.UUID{5}
	for name, test := range map[string]struct {
		disks []records.UUID
		isNew bool
	}{
		"the old disk returns":    {[]records.UUID{newDisk, oldDisk}, false},
		"it returns after others": {[]records.UUID{newDisk, otherDisk, oldDisk}, false},
		"another disk follows":    {[]records.UUID{newDisk, otherDisk}, true},
	} {
		c := stoppedCluster(t, 1)
		var epoch int64
		for _, disk := range test.disks {
			epoch = c.restart(1, disk)
			c.write(toDirectory(1, disk)...)
		}
		if isNew := len(c.cutter.newReplicas[image.PartitionKey{Topic: topicID}]) > 0; isNew != test.isNew {
			t.Errorf("%s: the replica counts as new: %v", name, isNew)
		}

		c.unfence(1, epoch, changes(1, 1)...)
		if r := c.tally.Report(); (len(r.Incidents) > 0) != test.isNew || r.Total.Differs > 0 {
			t.Errorf("%s: got %+v", name, r)
		}
	}
}

func TestAdviceToCopyLogsNeedsAnotherReplica(t *testing.T) {
	const advice = "copy its log directories"
	for _, replicas := range [][]int32{{1, 2, 3}, {1}} {
		c := stoppedCluster(t, 1)
		dirs := []records.UUID{{1}, {2}, {3}}[:len(replicas)]
		c.write(each(1, func(r *change) { r.Replicas, r.Directories = replicas, dirs })...)
		c.tally = Tally{}

		epoch := c.restart(1, newDisk)
		c.write(each(1, func(r *change) { r.Directories = append([]records.UUID{newDisk}, dirs[1:]...) })...)
		c.unfence(1, epoch, changes(1, 1)...)

		incidents := c.tally.Report().Incidents
		if len(incidents) != 1 || incidents[0].Rank != possibleDataLoss {
			t.Fatalf("replicas %v: want one possible loss, got %+v", replicas, incidents)
		}
		got := incidents[0].Consequence
		hasOthers := len(replicas) > 1
		if strings.Contains(got, advice) != hasOthers || strings.Contains(got, "brokers 2 and 3") != hasOthers {
			t.Errorf("replicas %v: %s", replicas, got)
		}
	}

	// An older release has not stored the replicas, so there may be some.
	if got := (Incident{Kind: SameUncleanElection}).describe().Consequence; !strings.Contains(got, advice) {
		t.Errorf("a stored incident: %s", got)
	}
}
