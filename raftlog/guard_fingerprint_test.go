package raftlog

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// TestFingerprintStandsForTheLastEntryWithData checks both errors: two logs that differ must not be mixed, and a log
// with nothing to compare must not be quarantined.
func TestFingerprintStandsForTheLastEntryWithData(t *testing.T) {
	logWith := func(kind raft.LogType, data string) *Log {
		return logWithEntries(t,
			&raft.Log{Index: 5, Term: 2, Type: kind, Data: []byte(data)},
			&raft.Log{Index: 6, Term: 3, Type: raft.LogNoop},
			&raft.Log{Index: 7, Term: 3, Type: raft.LogBarrier},
		)
	}
	last := entryID{Index: 7, Term: 3}
	own := logWith(raft.LogCommand, "a")
	want, _ := own.fingerprintOf(last)

	for name, test := range map[string]struct {
		log         *Log
		last        entryID
		known, same bool
	}{
		"the same log":           {logWith(raft.LogCommand, "a"), last, true, true},
		"another batch":          {logWith(raft.LogCommand, "b"), last, true, false},
		"the end of a snapshot":  {logWith(raft.LogNoop, ""), last, false, false},
		"an entry that it lacks": {own, entryID{Index: 8, Term: 3}, false, false},
		"another term":           {own, entryID{Index: 7, Term: 4}, false, false},
	} {
		got, known := test.log.fingerprintOf(test.last)
		if known != test.known || bytes.Equal(got, want) != test.same {
			t.Errorf("%s: the fingerprint is %q instead of %q, and is known: %v", name, got, want, known)
		}
	}
}

// TestFollowerIsQuarantinedOnlyByAnotherFingerprint sends a follower the requests of several leaders.
func TestFollowerIsQuarantinedOnlyByAnotherFingerprint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower := loneVoter(t, func(*Config) {})
		var first raft.Log
		must(follower.store.Entry(1, &first))

		for _, step := range []struct {
			name        string
			previous    raft.Log
			quarantined bool
		}{
			{"the same entry", first, false},
			{"a leader without a fingerprint", raft.Log{Index: 1, Term: first.Term, Type: raft.LogNoop}, false},
			{"an entry that the follower lacks", raft.Log{Index: 2, Term: first.Term}, false},
			{"another entry", raft.Log{Index: 1, Term: first.Term}, true},
		} {
			leader := localNode{logWithEntries(t, &step.previous)}
			request := &raft.AppendEntriesRequest{PrevLogEntry: step.previous.Index, PrevLogTerm: step.previous.Term}
			follower.checkFingerprint(leader.WithFingerprint(request))
			if why := follower.QuarantineReason(); (why != "") != step.quarantined {
				t.Errorf("after %s, the reason for a quarantine is %q", step.name, why)
			}
		}
	})
}
