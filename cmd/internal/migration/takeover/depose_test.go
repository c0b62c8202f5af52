package takeover

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/security"
	"yakt/integration/harness/fakeapache"
)

func TestWinnerDeposesApachesControllersEvenIfTheyHaveNotAnsweredYet(t *testing.T) {
	const sealedEpoch = 7
	beginsNextEpoch := func(req kmsg.Request) bool {
		vote, ok := req.(*kmsg.VoteRequest)
		return ok && vote.Topics[0].Partitions[0].CandidateEpoch == sealedEpoch+1
	}

	for name, test := range map[string]struct {
		known   peer
		offered kmsg.Key
		deposed bool
	}{
		"known as Apache's":             {peer{status: Status{Role: Apache}}, kmsg.Vote, true},
		"no answer yet":                 {peer{}, kmsg.Vote, true},
		"the last question has failed":  {peer{failure: "i/o timeout"}, kmsg.Vote, true},
		"a node that waits":             {peer{status: Status{Role: Waiting}}, kmsg.Vote, false},
		"no answer yet, and is another": {peer{}, kmsg.Metadata, false},
	} {
		secure, err := security.Load(config.Default())
		if err != nil {
			t.Fatal(err)
		}
		winner := New(config.Default(), secure, slog.New(slog.DiscardHandler))
		winner.facts.stored.Epoch = sealedEpoch
		other := fakeapache.Start(t, "127.0.0.1:0", test.offered)
		winner.facts.peers[other.Addr] = test.known

		winner.depose(t.Context())
		winner.Wait()
		if deposed := slices.ContainsFunc(other.Requests(), beginsNextEpoch); deposed != test.deposed {
			t.Errorf("%s: these requests have arrived: %+v", name, other.Requests())
		}
	}
}
