package shadow

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/samelog"
	"yakt/cmd/internal/observe/survey"
	"yakt/cmd/internal/shadow/judge"
	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/integration/harness"
	"yakt/records"
	"yakt/wire"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// follower is a shadow to which the test plays the leader.
type follower struct {
	*mirror
	t    testing.TB
	stop func()
}

func startFollower(t testing.TB, dir string) *follower {
	return startFollowerWithin(t, dir, historyBytes)
}

func startFollowerWithin(t testing.TB, dir string, maxBytes int64) *follower {
	s := newShadow(Config{ClusterID: "one", DataDir: dir, Logger: slog.New(slog.DiscardHandler), OnReady: func(string) {}})
	must(t, s.open(maxBytes))
	f := &follower{t: t, mirror: newMirror(s, nil)}
	f.stop = sync.OnceFunc(func() {
		s.history.Close()
		must(t, s.save())
	})
	t.Cleanup(f.stop)
	return f
}

var began = time.Now().UnixMilli()

func batchAt(t testing.TB, offset int64, epoch int32, timestamp int64, recs ...records.Record) records.Batch {
	b := records.NewBatchBuilder(offset, epoch, timestamp)
	for _, r := range recs {
		must(t, b.Add(r, records.VersionOf(r, records.LatestMetadataVersion)))
	}
	return b.Batch()
}

// send appends a batch that is not committed yet.
func (f *follower) send(epoch int32, recs ...records.Record) {
	end, _ := f.End()
	must(f.t, f.Append(batchAt(f.t, end, epoch, began, recs...)))
}

func (f *follower) commitAll() {
	end, _ := f.End()
	_, err := f.Committed(end)
	must(f.t, err)
}

var bootstrap = &records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.LatestMetadataVersion)}

func configRecord(key, value string) records.Record {
	return &records.Config{ResourceType: image.ConfigBroker, Name: key, Value: &value}
}

func (f *follower) expect(retention string, decisions int64) {
	f.t.Helper()
	got, _ := f.shadow.Image().Config(image.ConfigBroker, "", "log.retention.ms")
	if total := f.shadow.report().Total; got != retention || total != (judge.Counts{Same: decisions}) {
		f.t.Errorf("got the value %q and %+v; want %q and %d decisions", got, total, retention, decisions)
	}
}

func TestOnlyCommittedRecordsCount(t *testing.T) {
	f := startFollower(t, t.TempDir())
	f.send(1, bootstrap)
	f.send(1, configRecord("log.retention.ms", "1000"))
	_, err := f.Committed(1)
	must(t, err)
	f.expect("", 0)

	must(t, f.Truncate(1, 1))
	must(t, f.Append(batchAt(t, 1, 2, began, configRecord("log.retention.ms", "3000"))[:40]))
	f.send(2, configRecord("log.retention.ms", "2000"))
	f.commitAll()
	f.expect("2000", 1)

	if err := f.Truncate(1, 1); !errors.As(err, new(lastingError)) {
		t.Errorf("the loss of committed records gives %v", err)
	}
	f.stop()
	for _, later := range []*follower{f, startFollower(t, f.shadow.DataDir)} {
		if err := later.Leader(wire.Quorum{Epoch: 2}); err == nil {
			t.Error("the shadow goes on with another log")
		}
	}
}

func TestRestartCountsNothingTwiceAndShowsTheGap(t *testing.T) {
	dir := t.TempDir()
	var f *follower
	for range 2 {
		f = startFollower(t, dir)
		f.send(1, bootstrap, configRecord("log.retention.ms", "1000"))
		f.commitAll()
		f.expect("1000", 1)
		f.stop()
	}

	later := f.shadow.Image().Edit()
	later.Advance(50, 2, began+1)
	var checkpoint bytes.Buffer
	must(t, later.Image().WriteCheckpoint(&checkpoint, began))

	f = startFollower(t, dir)
	broken := io.MultiReader(bytes.NewReader(checkpoint.Bytes()[:70]), iotest.ErrReader(io.ErrClosedPipe))
	if err := f.Replace(50, 2, 0, broken); err != io.ErrClosedPipe {
		t.Errorf("a broken download gives %v", err)
	}
	must(t, f.Replace(50, 2, 0, &checkpoint))
	f.send(2, configRecord("log.retention.ms", "2000"))
	f.commitAll()
	f.expect("2000", 2)
	if gaps := f.shadow.report().Gaps; !slices.Equal(gaps, []judge.Gap{{From: 2, To: 50, Reason: judge.GapCheckpoint}}) {
		t.Errorf("the gaps are %v", gaps)
	}
}

func TestCountsOfAnotherLogAreNotContinued(t *testing.T) {
	dir := t.TempDir()
	f := startFollower(t, dir)
	f.send(1, bootstrap, configRecord("log.retention.ms", "1000"))
	f.commitAll()
	f.stop()

	if err := newShadow(Config{ClusterID: "two", DataDir: dir}).open(historyBytes); err == nil || !strings.Contains(err.Error(), "cluster one") {
		t.Errorf("another cluster id gives %v", err)
	}
	f = startFollower(t, dir)
	must(t, f.Append(batchAt(t, 0, 1, began+5000, bootstrap)))
	if _, err := f.Committed(1); err == nil || !strings.Contains(err.Error(), "--data-dir") {
		t.Errorf("a new cluster with the same id gives %v", err)
	}
}

// untilCaughtUp ends the fetching once a shadow has all committed records.
type untilCaughtUp struct{ *mirror }

func (u untilCaughtUp) Committed(highWatermark int64) (done bool, err error) {
	_, err = u.mirror.Committed(highWatermark)
	end, _ := u.End()
	return end == highWatermark, err
}

// catchUp connects the shadow to a leader that has a log.
func (f *follower) catchUp(log ...records.Batch) error {
	leaderOfLog := harness.StartFakeCombined(f.t, 1, harness.CombinedState{Cluster: "one", Epoch: 2, Leads: true, Log: log})
	f.askLeader = func(q wire.Quorum) (leader, error) { return leader{Quorum: q}, nil }
	from := client.Client{Servers: []string{leaderOfLog.Addr}, Timeout: time.Minute}
	return from.Follow(f.t.Context(), samelog.Verify(untilCaughtUp{f.mirror}))
}

// TestShadowComparesItsLogAfterEachConnection uses earlier timestamps for the other logs, so only the bytes show them.
func TestShadowComparesItsLogAfterEachConnection(t *testing.T) {
	noOp := func(offset int64, epoch int32, at int64) records.Batch {
		return batchAt(t, offset, epoch, at, &records.NoOp{})
	}
	first := batchAt(t, 0, 1, began, bootstrap)
	for name, test := range map[string]struct {
		later []records.Batch
		lost  bool
	}{
		"the same log":          {[]records.Batch{first, noOp(1, 1, began), noOp(2, 2, began)}, false},
		"a longer other log":    {[]records.Batch{first, noOp(1, 1, began-1), noOp(2, 1, began)}, true},
		"a shorter log":         {[]records.Batch{first}, true},
		"a later epoch instead": {[]records.Batch{first, noOp(1, 2, began-1)}, true},
	} {
		for _, restarts := range []bool{false, true} {
			f := startFollower(t, t.TempDir())
			must(t, f.catchUp(first, noOp(1, 1, began)))
			f.send(1, configRecord("log.retention.ms", "1000")) // No later leader has this batch, which is no loss.
			if restarts {
				f.stop()
				f = startFollower(t, f.shadow.DataDir)
			}

			err := f.catchUp(test.later...)
			if lost := f.shadow.report().LogLost; lost != test.lost || (err != nil) != test.lost {
				t.Errorf("%s, restart %t: the log is lost: %t, %v", name, restarts, lost, err)
			}
		}
	}
}

// TestCountsWithoutALandmarkAreContinued has the file as commit 826f6e6c writes it.
func TestCountsWithoutALandmarkAreContinued(t *testing.T) {
	const released = `{"version":1,"content":{"clusterId":"one","from":0,"to":2,"since":"2026-01-01T00:00:00Z",` +
		`"until":"2026-01-01T00:00:00Z","total":{"same":1,"differsByDesign":0,"differs":0,"notJudged":0},"kinds":{},` +
		`"byDesignReasons":{},"notJudgedReasons":{},"latestDiffers":[],"latestDiffersByDesign":[],"gaps":[],"missedRecords":0}}`
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, tallyFile), []byte(released), 0o600))

	f := startFollower(t, dir)
	then := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	must(t, f.catchUp(batchAt(t, 0, 1, then, bootstrap, configRecord("log.retention.ms", "1000")),
		batchAt(t, 2, 1, then+1, configRecord("log.retention.ms", "2000"))))
	f.expect("2000", 2)
}

func TestSecretsStayOffTheDisk(t *testing.T) {
	dir := t.TempDir()
	f := startFollower(t, dir)
	secret := []byte("hunter2")
	f.send(1, bootstrap, configRecord("ssl.key.password", string(secret)),
		&records.Config{ResourceType: image.ConfigBroker, ResourceName: "7", Name: "plugin.token", Value: new(string(secret))},
		&records.UserScramCredential{Name: "alice", Mechanism: 1, Salt: secret, StoredKey: secret, ServerKey: secret})
	f.commitAll()
	f.stop()

	var all []byte
	must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		content, _ := os.ReadFile(path)
		all = append(all, content...)
		return err
	}))
	if bytes.Contains(all, secret) || !bytes.Contains(all, []byte("plugin.token")) {
		t.Errorf("the files have %q", all)
	}
}

func TestYAKtsOwnDecisionsAreNotCounted(t *testing.T) {
	f := startFollower(t, t.TempDir())
	f.askLeader = func(q wire.Quorum) (leader, error) { return leader{Quorum: q, isYAKt: true}, nil }
	must(t, f.Leader(wire.Quorum{Leader: 1, Epoch: 1}))
	f.send(1, bootstrap, configRecord("log.retention.ms", "1000"))
	f.commitAll()
	f.expect("1000", 0)
}

// surveyOfLeader returns a survey in which the only voter has answered, or has failed with an error.
func surveyOfLeader(err error) survey.Survey {
	return survey.Take(context.Background(), map[int32]string{1: ""}, func(_ context.Context, reply *survey.Reply) error {
		reply.Member.Reachable = err == nil
		return err
	})
}

func TestStopNeedsNewFetchesAndCurrentMetadata(t *testing.T) {
	f := startFollower(t, t.TempDir())
	f.send(1, bootstrap)
	for id := range int32(2) {
		f.send(1, &records.RegisterBroker{BrokerID: 101 + id, IncarnationID: records.UUID{1}})
	}

	f.shadow.streaks.byNode = map[int32]streak{101: {answered: true}, 102: {answered: true}}
	canStop := func(lastFetchMillis int64, epoch int32) health.Stop {
		f.commitAll()
		q := &client.Quorum{Leader: 1, Epoch: epoch, End: 3, Members: []client.Member{
			{ID: 1, Votes: true, Leads: true}, {ID: 101}, {ID: 102, HeardAgo: lastFetchMillis, CaughtAgo: lastFetchMillis},
		}}
		found := surveyOfLeader(nil)
		found.Quorum = q
		found.Since = found.Began.Add(-time.Second)
		return f.shadow.factsOf(t.Context(), found).CanStop(f.shadow.Image(), 101)
	}
	if got := canStop(100, 1); got.Answer != "yes" {
		t.Errorf("with a new fetch: %+v", got)
	}
	if got := canStop(1500, 1); got.Answer != "unknown" {
		t.Errorf("with a fetch from before the question: %+v", got)
	}
	if got := canStop(100, 2); got.Answer != "unknown" || !got.Stale {
		t.Errorf("without the records of the new leader: %+v", got)
	}
}

func TestRefusedShadowDoesNotBlameTheQuorum(t *testing.T) {
	f := startFollower(t, t.TempDir())
	f.shadow.leader.Leader = 1
	f.send(1, bootstrap, &records.RegisterBroker{BrokerID: 101, IncarnationID: records.UUID{1}})
	f.commitAll()

	for _, refusal := range []error{kerr.ClusterAuthorizationFailed, kerr.SaslAuthenticationFailed} {
		facts := f.shadow.factsOf(t.Context(), surveyOfLeader(f.shadow.explain(refusal)))
		report := facts.Status(f.shadow.Image())
		if report.Verdict != "warning" || !strings.Contains(report.Summary, "_FAILED") || facts.CanStop(f.shadow.Image(), 101).Answer == "yes" {
			t.Errorf("%v: got %+v", refusal, report)
		}
	}
}
