package shadow

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/shadow/judge"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// These are the released commits that have added to a shadow's directory.
const (
	firstWithShadow    = "826f6e6c"
	firstWithIncidents = "80a4d7ec"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// TestDirectoryOfTheReleaseOpensWhole upgrades a shadow. A checkpoint has replaced the log by then, so only the directory
// can supply the earlier counts and events.
func TestDirectoryOfTheReleaseOpensWhole(t *testing.T) {
	tier.Soak(t, "long")
	for _, commit := range []string{firstWithShadow, firstWithIncidents} {
		t.Run(commit, func(t *testing.T) { directoryOpensWhole(t, commit) })
	}
}

func directoryOpensWhole(t *testing.T, commit string) {
	program := harness.BinaryOf(t, commit)
	q := startFakeQuorum(t, 101, 1)
	dir, server := t.TempDir(), "--server="+peers.Addr(loopback, q.ports[1])
	q.locked(func() {
		q.commit(bootstrap)
		q.commit(configRecord("log.retention.ms", "1000"))
		q.commit(&records.ProducerIDs{BrokerID: 101, NextProducerID: 7}) // YAKt would not plan this, so it is a finding.
		q.commit(configRecord("log.retention.ms", "1500"))
	})

	released := harness.StartShadowOf(t, program, dir, server)
	want := awaitHistoryAndCounts(t, released, 2)
	released.Stop(t)
	if len(want.tally.Differing)+len(want.tally.Deliberate) == 0 {
		t.Fatalf("the released shadow has no finding: %+v", want.tally)
	}
	q.locked(q.compact)

	upgraded := harness.StartShadow(t, dir, server)
	if got := awaitHistoryAndCounts(t, upgraded, 2); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("after the upgrade the shadow has\n%+v\nwant\n%+v", got, want)
	}

	q.locked(func() { q.commit(configRecord("log.retention.ms", "2000")) })
	if got := awaitHistoryAndCounts(t, upgraded, 3).tally; got.From != want.tally.From || got.Missed != 0 {
		t.Errorf("the counts do not continue: %+v", got)
	}
}

// TestIncidentOfTheReleaseIsKept upgrades a shadow that has seen a leader fail, and registrations without features, which
// YAKt would refuse. A checkpoint has replaced those records.
func TestIncidentOfTheReleaseIsKept(t *testing.T) {
	tier.Soak(t, "long")
	q := startFakeQuorum(t, 101, 1)
	dir, server := t.TempDir(), "--server="+peers.Addr(loopback, q.ports[1])
	topic, replicas := records.UUID{7}, []int32{101, 102}
	q.locked(func() {
		q.commit(bootstrap)
		for _, id := range replicas {
			q.commit(&records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{byte(id)}, LogDirs: []records.UUID{{byte(id)}}})
		}
		q.commit(&records.Topic{Name: "orders", TopicID: topic},
			&records.Partition{TopicID: topic, Replicas: replicas, ISR: replicas, Leader: 101, Directories: []records.UUID{{101}, {102}}})

		election := records.NewPartitionChange(topic, 0)
		election.Leader, election.ISR = 102, []int32{102}
		q.commit(election, &records.BrokerRegistrationChange{BrokerID: 101, Fenced: 1})
		q.commit(configRecord("log.retention.ms", "1000"))
	})

	released := harness.StartShadowOf(t, harness.BinaryOf(t, firstWithIncidents), dir, server)
	before := awaitHistoryAndCounts(t, released, 1).tally
	released.Stop(t)
	if !slices.ContainsFunc(before.Incidents, func(i judge.Incident) bool { return i.Kind == judge.BrokerFailed }) {
		t.Fatalf("want an incident of the kind %s from the released shadow, got %+v", judge.BrokerFailed, before.Incidents)
	}
	q.locked(q.compact)

	after := awaitHistoryAndCounts(t, harness.StartShadow(t, dir, server), 1).tally
	if got, want := fmt.Sprint(after.TotalIncidents, after.Incidents), fmt.Sprint(len(before.Incidents), before.Incidents); got != want {
		t.Errorf("after the upgrade the shadow has the incidents\n%s\nwant\n%s", got, want)
	}
}

// storedState has what a shadow keeps in its directory.
type storedState struct {
	tally  judge.Tally
	events []struct{ ID, Type, Time string }
}

// awaitHistoryAndCounts waits until a shadow has judged a number of changes of configs, and has an event for each.
func awaitHistoryAndCounts(t *testing.T, shadow *harness.Yakt, changes int) (s storedState) {
	t.Helper()
	read := func(path string, into any) {
		body, err := shadow.Get(path)
		must(t, err)
		must(t, json.Unmarshal(body, into))
	}
	harness.Eventually(t, time.Minute, fmt.Sprint(changes, " changes in the report and in the history"), func() error {
		s = storedState{}
		read("/v1/shadow", &s.tally)
		read("/v1/events?type=broker.configured", &struct{ Events any }{&s.events})
		if s.tally.Kinds["config"].Sum() != int64(changes) || len(s.events) != changes {
			return fmt.Errorf("the shadow has %+v", s)
		}
		return nil
	})
	for i := range s.tally.Incidents {
		s.tally.Incidents[i].Description = judge.Description{} // It is not stored, and its wording may change.
	}
	return s
}
