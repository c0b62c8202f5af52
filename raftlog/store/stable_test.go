package store

import (
	"math"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// restart closes a store of openTest, and opens it again.
func restart(t *testing.T, s *Store) *Store {
	t.Helper()
	must(s.Close())
	s, _ = openTest(t, s.fs)
	return s
}

func TestStableValuesSurviveARestartAndAreWrittenOnlyOnce(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	var terms []uint64
	s.OnTerm = func(term uint64) { terms = append(terms, term) }
	must(s.SetUint64([]byte("other"), 3))
	for range 2 {
		must(s.SetUint64([]byte(currentTermName), 7))
		s.RecordCommitted(5)
		must(s.SyncCommitted())
	}
	if len(terms) != 1 || s.Term() != 7 || s.Metrics().Syncs != 3 {
		t.Errorf("the terms %v are announced, and there are %d syncs", terms, s.Metrics().Syncs)
	}

	s = restart(t, s)
	must(s.SyncCommitted())
	if other, _ := s.GetUint64([]byte("other")); other != 3 || s.Term() != 7 || s.Committed() != 5 || s.Metrics().Syncs != 0 {
		t.Errorf("the values are %d, %d and %d after %d syncs", other, s.Term(), s.Committed(), s.Metrics().Syncs)
	}
}

func TestDamagedNumberPreventsAStart(t *testing.T) {
	for _, name := range []string{currentTermName, committedName} {
		s, _ := openTest(t, vfs.NewMem())
		must(s.SetValue([]byte(name), []byte{1, 2, 3}))
		must(s.Close())
		if _, err := Open(s.fs, "raft", nil, quiet, nil); err == nil || !strings.Contains(err.Error(), name+" is damaged") {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}

func TestTermThatIsNoLeaderEpochIsNeverStored(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	setTerm := func(term uint64) error {
		return CatchPanic(func() error { return s.SetUint64([]byte(currentTermName), term) })
	}
	if setTerm(math.MaxInt32) != nil || setTerm(math.MaxInt32+1) == nil || s.Term() != math.MaxInt32 {
		t.Errorf("the term is %d", s.Term())
	}
}

func TestVoteCountsOnlyForItsTermAndEndsTheTimeUnused(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	if s.Vote(0) != nil || !s.Unused() {
		t.Error("a new store has voted")
	}
	must(s.SetUint64([]byte(voteTermName), 7))
	must(s.Set([]byte(voteCandidateName), []byte("2@b")))
	if string(s.Vote(7)) != "2@b" || s.Vote(8) != nil || s.Unused() {
		t.Errorf("the votes are %q and %q, and Unused is %v", s.Vote(7), s.Vote(8), s.Unused())
	}
}

// TestVoteWithADamagedTermIsNoVote prevents a panic on a term that is too short.
func TestVoteWithADamagedTermIsNoVote(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	must(s.SetValue([]byte(voteTermName), []byte{7}))
	must(s.SetValue([]byte(voteCandidateName), []byte("2@b")))
	if vote := s.Vote(7); vote != nil {
		t.Errorf("with a damaged term, the vote is %q", vote)
	}
}

func TestInterruptedRecoveryKeepsThatTheNodeHasJoined(t *testing.T) {
	for _, joined := range []bool{false, true} {
		s, _ := openTest(t, vfs.NewMem())
		former, next := NewIdentity("cluster", 1), NewIdentity("cluster", 1)
		former.Joined, next.Joined = joined, joined
		must(s.Recover(next, former, Takeover{Index: 1, Term: 2}))

		s = restart(t, s)
		valid, err := former.Claim(s.fs, s, "")
		_, notAdmitted := s.Value(KeyAdmitted)
		if err != nil || valid != next || s.Unused() || (notAdmitted == nil) != joined {
			t.Errorf("joined: %v, and the identity is %+v with %v; admission: %v", joined, valid, err, notAdmitted)
		}
	}
}

func TestOnlyALogPastItsBootstrapCountsAsOne(t *testing.T) {
	for name, test := range map[string]struct {
		then func(*Store) error
		had  bool
	}{
		"nothing":        {func(*Store) error { return nil }, false},
		"a later term":   {func(s *Store) error { return s.SetUint64([]byte(currentTermName), 2) }, true},
		"a second entry": {func(s *Store) error { return s.StoreLog(entry(2)) }, true},
	} {
		s, _ := openTest(t, vfs.NewMem())
		must(s.Bootstrap(raft.Configuration{}))
		must(test.then(s))
		first, _ := s.FirstIndex()
		if had, err := s.HadLog(s.fs, ""); had != test.had || err != nil || first != 1 {
			t.Errorf("%s: HadLog is %v with %v, and the first entry is %d", name, had, err, first)
		}
	}
}
