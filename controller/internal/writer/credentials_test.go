package writer

import (
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/harness/testenv"
	"yakt/records"
)

// credentialID names the credential of a user for one mechanism.
type credentialID struct {
	user      string
	mechanism int8
}

func setCredential(user string, mechanism int8) records.Record {
	return &records.UserScramCredential{Name: user, Mechanism: mechanism}
}

func removeCredential(user string, mechanism int8) records.Record {
	return &records.RemoveUserScramCredential{Name: user, Mechanism: mechanism}
}

// credentialsAfterRestart returns the credentials of a broker with KAFKA-20774 that has fetched the whole log at once. In
// each delta it applies the removals first, which is the worst order.
func (f *fixture) credentialsAfterRestart() map[credentialID]bool {
	known := map[credentialID]bool{}
	delta := map[credentialID]bool{} // false is a removal
	applyDelta := func() {
		dropped := map[int8]bool{}
		for id, isSet := range delta {
			if !isSet {
				delete(known, id)
				hasMechanism := func(other credentialID) bool { return other.mechanism == id.mechanism }
				dropped[id.mechanism] = !slices.ContainsFunc(slices.Collect(maps.Keys(known)), hasMechanism)
			}
		}
		for id, isSet := range delta {
			if isSet && !dropped[id.mechanism] {
				known[id] = true
			}
		}
		clear(delta)
	}

	for _, batch := range f.committed {
		if batch.Control() {
			continue
		}
		recs, err := batch.Decode()
		if err != nil {
			f.t.Fatal(err)
		}
		for _, r := range recs {
			switch r := r.(type) {
			case *records.BeginTransaction:
				applyDelta()
			case *records.UserScramCredential:
				delta[credentialID{r.Name, r.Mechanism}] = true
			case *records.RemoveUserScramCredential:
				delta[credentialID{r.Name, r.Mechanism}] = false
			}
		}
	}
	applyDelta()
	return known
}

func TestRestartedBrokerKnowsAllUsers(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(), 0))
	for range 100 {
		f := start(t, nil)
		want := map[credentialID]bool{}
		for range 8 {
			var recs []records.Record
			for _, user := range random.Perm(3)[:1+random.IntN(3)] {
				id := credentialID{string(rune('a' + user)), int8(1 + random.IntN(2))}
				if want[id] && random.IntN(4) > 0 {
					recs = append(recs, removeCredential(id.user, id.mechanism))
					delete(want, id)
				} else {
					recs = append(recs, setCredential(id.user, id.mechanism))
					want[id] = true
				}
			}
			if refusal := f.write(recs...); refusal != nil {
				t.Fatal(refusal)
			}
			if got := f.credentialsAfterRestart(); !maps.Equal(got, want) {
				t.Fatalf("the broker knows %v, want %v; the log has %s", got, want, f.written(0))
			}
		}
	}
}

func TestChangeOfCredentialsIsSplitOnlyIfItReplacesAllUsers(t *testing.T) {
	const sha256, sha512 = image.ScramSHA256, image.ScramSHA512
	const set, remove = "UserScramCredential", "RemoveUserScramCredential"
	transaction := func(recs string) string { return "[BeginTransaction " + recs + " EndTransaction]" }
	f := start(t, nil)
	for i, step := range []struct {
		recs []records.Record
		want string
	}{
		{[]records.Record{setCredential("a", sha256)}, transaction(set)},
		{[]records.Record{setCredential("b", sha256)}, "[" + set + "]"},
		{[]records.Record{removeCredential("a", sha256), setCredential("c", sha256)}, transaction(remove + " " + set)},
		{[]records.Record{removeCredential("b", sha256), setCredential("b", sha512)}, transaction(remove + " " + set)},
		{[]records.Record{removeCredential("c", sha256), setCredential("d", sha256)}, "[" + set + "] " + transaction(remove)},
	} {
		from := f.endOffset()
		response := new(kmsg.AlterUserSCRAMCredentialsResponse)
		outcome := f.run(&Operation{Name: "test", Plan: func(*plan.View) plan.Result {
			return plan.Result{Records: step.recs, Response: response}
		}})
		if got := f.written(from); got != step.want || outcome.Response != response || outcome.End != f.endOffset() {
			t.Errorf("step %d has written %s with the outcome %+v, want %s", i, got, outcome, step.want)
		}
	}
}

func TestIndivisibleOperationIsOneTransaction(t *testing.T) {
	f := start(t, nil)
	f.write(setCredential("old", image.ScramSHA256), setCredential("other", image.ScramSHA256))
	from := f.endOffset()
	recs := []records.Record{removeCredential("old", image.ScramSHA256), setCredential("new", image.ScramSHA512), &records.NoOp{}}
	f.run(&Operation{Name: "test", Plan: func(*plan.View) plan.Result { return plan.Result{Records: recs, Indivisible: true} }})
	if got, want := f.written(from), "[BeginTransaction RemoveUserScramCredential UserScramCredential NoOp EndTransaction]"; got != want {
		t.Errorf("the log has %s, want %s", got, want)
	}
}

func TestPostponedRemovalSkipsACredentialThatIsGone(t *testing.T) {
	f := start(t, nil)
	f.write(setCredential("old", image.ScramSHA256))
	replacement := track([]records.Record{removeCredential("old", image.ScramSHA256), setCredential("new", image.ScramSHA256)})
	from := f.endOffset()
	f.writer.Schedule(&replacement.Operation)
	f.writer.Schedule(&track([]records.Record{removeCredential("old", image.ScramSHA256)}).Operation)
	f.settle()
	if got := f.written(from); !replacement.succeeded() || strings.Count(got, "RemoveUserScramCredential") != 1 {
		t.Errorf("the outcomes are %v, and the log has %s", replacement.outcomes, got)
	}
}

func TestRemovalWithoutTransactionsIsLogged(t *testing.T) {
	var log strings.Builder
	f := start(t, func(cfg *Config) {
		cfg.Settings.MetadataVersion = 12
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	f.write(setCredential("a", image.ScramSHA256))
	from := f.endOffset()
	refusal := f.write(removeCredential("a", image.ScramSHA256), setCredential("b", image.ScramSHA256))
	got := f.written(from)
	if refusal != nil || got != "[RemoveUserScramCredential UserScramCredential]" || strings.Count(log.String(), "KAFKA-20774") != 1 {
		t.Errorf("the refusal is %v, the records are %s, and the log is %s", refusal, got, &log)
	}
}
