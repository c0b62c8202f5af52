package shadow

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/shadow/judge"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// These are the released commits that have added to a shadow's directory.
const (
	firstWithShadow    = "826f6e6c"
	firstWithIncidents = "80a4d7ec"
	// firstWithTwoSuccessors reports a failed leader only if two replicas remain, because only then would YAKt have been faster.
	firstWithTwoSuccessors = "b27433c3"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

var rewrite = flag.Bool("rewrite", false, "build the releases that -run selects, and let them write their archives")

// A story is a log that a released shadow has followed, and a check of the directory that it has left.
type story struct {
	// name is that of its folder in an archive.
	name string
	// since is the first release that stores all that the check needs.
	since string
	// before is the first release that no longer does, if there is one.
	before string
	// commit writes the log, which has a number of changes of configs.
	commit  func(q *fakeQuorum)
	changes int
	// check compares an upgraded shadow with the state that the release has reported.
	check func(t *testing.T, q *fakeQuorum, upgraded *harness.Yakt, want storedState)
}

var (
	counts   = story{name: "counts", since: firstWithShadow, commit: commitFinding, changes: 2, check: checkCounts}
	incident = story{name: "incident", since: firstWithTwoSuccessors, commit: commitFailure(101, 102, 103), changes: 1, check: checkIncident}

	incidentOfTwoReplicas = story{
		name: "incident", since: firstWithIncidents, before: firstWithTwoSuccessors,
		commit: commitFailure(101, 102), changes: 1, check: checkIncident,
	}
)

// isIn reports whether the archive of a release has the story.
func (s story) isIn(commit string) bool {
	isFrom := func(first string) bool { return slices.Contains(harness.ReleasesFrom(first), commit) }
	return isFrom(s.since) && (s.before == "" || !isFrom(s.before))
}

// TestDirectoryOfTheReleaseOpensWhole upgrades a shadow. A checkpoint has replaced the log by then, so only the directory
// can supply the earlier counts and events.
func TestDirectoryOfTheReleaseOpensWhole(t *testing.T) {
	tier.Soak(t, "releases")
	counts.checkLive(t)
}

// TestIncidentOfTheReleaseIsKept upgrades a shadow that has seen a leader fail, and registrations without features, which
// YAKt would refuse. A checkpoint has replaced those records.
func TestIncidentOfTheReleaseIsKept(t *testing.T) {
	tier.Soak(t, "releases")
	incident.checkLive(t)
}

// TestArchiveOfEachReleaseOpensWhole has the same checks, and needs no build of a release unless -rewrite is set.
func TestArchiveOfEachReleaseOpensWhole(t *testing.T) {
	tier.Gate(t)
	for _, commit := range harness.ReleasesFrom(firstWithShadow) {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			stories := slices.DeleteFunc([]story{counts, incident, incidentOfTwoReplicas}, func(s story) bool { return !s.isIn(commit) })
			archive := filepath.Join("testdata", "archives", commit+".tar.gz")
			if *rewrite {
				dir := t.TempDir()
				for _, s := range stories {
					s.write(t, commit, filepath.Join(dir, s.name))
				}
				harness.Pack(t, dir, archive)
			}

			dir := harness.Unpack(t, archive)
			for _, s := range stories {
				t.Run(s.name, func(t *testing.T) { s.open(t, filepath.Join(dir, s.name)) })
			}
		})
	}
}

// checkLive opens what a build of the previous release has just written.
func (s story) checkLive(t *testing.T) {
	dir := t.TempDir()
	s.write(t, harness.PreviousRelease(), dir)
	s.open(t, dir)
}

// startQuorum returns a quorum with the log, and the flag that points a shadow to it.
func (s story) startQuorum(t *testing.T) (q *fakeQuorum, server string) {
	q = startFakeQuorum(t, 101, 1)
	q.locked(func() {
		// A shadow deletes old events, so those of an archive lie in the future.
		q.timestamp = time.Date(2126, time.January, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
		q.commit(bootstrap)
		s.commit(q)
	})
	return q, "--server=" + peers.Addr(loopback, q.ports[1])
}

// write lets the shadow of a release follow the log. It leaves the shadow's directory in dir, with the state that it has reported.
func (s story) write(t *testing.T, commit, dir string) {
	program := harness.BinaryOf(t, commit)
	_, server := s.startQuorum(t)
	released := harness.StartShadowOf(t, program, filepath.Join(dir, "shadow"), server)
	state, err := json.Marshal(awaitHistoryAndCounts(t, released, s.changes))
	must(t, err)
	released.Stop(t)
	must(t, os.WriteFile(filepath.Join(dir, "state.txt"), state, 0o600))
}

// open starts today's shadow on what write has left, after a checkpoint has replaced the log.
func (s story) open(t *testing.T, dir string) {
	var want storedState
	state, err := os.ReadFile(filepath.Join(dir, "state.txt"))
	must(t, err)
	must(t, json.Unmarshal(state, &want))

	q, server := s.startQuorum(t)
	q.locked(q.compact)
	s.check(t, q, harness.StartShadow(t, filepath.Join(dir, "shadow"), server), want)
}

func commitFinding(q *fakeQuorum) {
	q.commit(configRecord("log.retention.ms", "1000"))
	q.commit(&records.ProducerIDs{BrokerID: 101, NextProducerID: 7}) // YAKt would not plan this, so it is a finding.
	q.commit(configRecord("log.retention.ms", "1500"))
}

func checkCounts(t *testing.T, q *fakeQuorum, upgraded *harness.Yakt, want storedState) {
	if len(want.Tally.Differing)+len(want.Tally.Deliberate) == 0 {
		t.Fatalf("the released shadow has no finding: %+v", want.Tally)
	}
	if got := awaitHistoryAndCounts(t, upgraded, 2); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("after the upgrade the shadow has\n%+v\nwant\n%+v", got, want)
	}

	q.locked(func() { q.commit(configRecord("log.retention.ms", "2000")) })
	if got := awaitHistoryAndCounts(t, upgraded, 3).Tally; got.From != want.Tally.From || got.Missed != 0 {
		t.Errorf("the counts do not continue: %+v", got)
	}
}

// commitFailure returns the log in which the first of some replicas fails as their leader.
func commitFailure(replicas ...int32) func(*fakeQuorum) {
	return func(q *fakeQuorum) {
		topic := records.UUID{7}
		var dirs []records.UUID
		for _, id := range replicas {
			dir := records.UUID{byte(id)}
			dirs = append(dirs, dir)
			q.commit(&records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{byte(id)}, LogDirs: []records.UUID{dir}})
		}
		q.commit(&records.Topic{Name: "orders", TopicID: topic},
			&records.Partition{TopicID: topic, Replicas: replicas, ISR: replicas, Leader: replicas[0], Directories: dirs})

		election := records.NewPartitionChange(topic, 0)
		election.Leader, election.ISR = replicas[1], replicas[1:]
		q.commit(election, &records.BrokerRegistrationChange{BrokerID: replicas[0], Fenced: 1})
		q.commit(configRecord("log.retention.ms", "1000"))
	}
}

func checkIncident(t *testing.T, _ *fakeQuorum, upgraded *harness.Yakt, released storedState) {
	before := released.Tally
	if !slices.ContainsFunc(before.Incidents, func(i judge.Incident) bool { return i.Kind == judge.BrokerFailed }) {
		t.Fatalf("want an incident of the kind %s from the released shadow, got %+v", judge.BrokerFailed, before.Incidents)
	}
	after := awaitHistoryAndCounts(t, upgraded, 1).Tally
	if got, want := fmt.Sprint(after.TotalIncidents, after.Incidents), fmt.Sprint(len(before.Incidents), before.Incidents); got != want {
		t.Errorf("after the upgrade the shadow has the incidents\n%s\nwant\n%s", got, want)
	}
}

// storedState has what a shadow keeps in its directory.
type storedState struct {
	Tally  judge.Tally
	Events []struct{ ID, Type, Time string }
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
		read("/v1/shadow", &s.Tally)
		read("/v1/events?type=broker.configured", &struct{ Events any }{&s.Events})
		if s.Tally.Kinds["config"].Sum() != int64(changes) || len(s.Events) != changes {
			return fmt.Errorf("the shadow has %+v", s)
		}
		return nil
	})
	for i := range s.Tally.Incidents {
		s.Tally.Incidents[i].Description = judge.Description{} // It is not stored, and its wording may change.
	}
	return s
}
