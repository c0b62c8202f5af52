package store

// This file has the "stable values": small named values that must survive a restart. hashicorp/raft keeps its term
// and its vote there, through Set, Get, SetUint64 and GetUint64. A failure of the database ends the goroutine that
// calls one of those (see failure.go). All other code uses Value and SetValue, which return the failure.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

var _ raft.StableStore = (*Store)(nil)

// ErrNotFound means that a stable value does not exist. Its text must stay, because raft compares it.
var ErrNotFound = errors.New("not found")

// These are the names under which raft stores its term, and the term and the candidate of its last vote.
const (
	currentTermName   = "CurrentTerm"
	voteTermName      = "LastVoteTerm"
	voteCandidateName = "LastVoteCand"
)

// These are the names of the values that record this node's place in its quorum, for Value and SetValue.
var (
	// KeyAdmitted is set if the node must not ask to join: it was admitted, or waits to be added.
	KeyAdmitted = []byte("LetIn")
	// KeyBootstrapped is set once a majority of the listed voters of a new quorum votes.
	KeyBootstrapped = []byte("Begun")
	// KeyQuarantine has a directory id, and why that directory is quarantined, that is, excluded from the quorum.
	KeyQuarantine = []byte("Aside")
	// KeyInUse has the id of a restored directory once a broker has used it.
	KeyInUse = []byte("InUse")
)

// uint64Len is the size of a stable value that is a number.
const uint64Len = 8

// encodeUint64 returns the stable value for a number.
func encodeUint64(number uint64) []byte { return binary.BigEndian.AppendUint64(nil, number) }

// stableKey returns the key in the database of the stable value with a name.
func stableKey(name string) []byte { return append([]byte{keyStable}, name...) }

// setStable adds a stable value to a write.
func setStable(batch *pebble.Batch, name string, value []byte) {
	must(batch.Set(stableKey(name), value, nil))
}

// Set implements raft.StableStore. With the candidate of a vote, it also writes the term that SetUint64 has held back.
// Only raft may call it, because a failure ends the goroutine.
func (s *Store) Set(key, value []byte) error {
	unblock := s.markBlocked()
	defer unblock()

	name := string(key)
	batch := database(s).NewBatch()
	if name == voteCandidateName {
		addPendingVoteTerm(s, batch)
	}
	setStable(batch, name, value)

	err := writeSynced(s, batch, "store "+name)
	return s.exitOnError(err)
}

// addPendingVoteTerm moves the term of a vote from memory into a write, if there is one that waits for its candidate.
func addPendingVoteTerm(s *Store, batch *pebble.Batch) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.votePending {
		s.votePending = false
		setStable(batch, voteTermName, encodeUint64(s.pendingVoteTerm))
	}
}

// Get implements raft.StableStore. Only raft may call it, because a failure ends the goroutine.
func (s *Store) Get(key []byte) ([]byte, error) {
	value, err := s.Value(key)
	if err != nil && err != ErrNotFound {
		return nil, s.exitOnError(err)
	}
	return value, err
}

// SetUint64 implements raft.StableStore. Only raft may call it, because a failure ends the goroutine.
//
// raft stores a vote in two steps, first its term and then its candidate. A crash between them would leave the new term
// beside the candidate of an earlier vote. So the store keeps the term in memory until Set writes both.
func (s *Store) SetUint64(key []byte, v uint64) error {
	name := string(key)
	switch name {
	case voteTermName:
		s.mu.Lock()
		s.pendingVoteTerm = v
		s.votePending = true
		s.mu.Unlock()
		return nil
	case currentTermName:
		return s.setTerm(v)
	}

	unblock := s.markBlocked()
	defer unblock()

	batch := database(s).NewBatch()
	setStable(batch, name, encodeUint64(v))
	err := writeSynced(s, batch, "store "+name)
	return s.exitOnError(err)
}

// setTerm stores a new current term, and passes it to OnTerm once it is durable.
func (s *Store) setTerm(term uint64) error {
	// Brokers see the term as Kafka's leader epoch, which is an int32.
	if term > math.MaxInt32 {
		panic(fmt.Sprintf("raftlog: term %d is too high for a leader epoch", term))
	}
	if term == s.Term() {
		return nil // At start, raft stores the term that it has just read.
	}

	unblock := s.markBlocked()
	defer unblock()

	batch := database(s).NewBatch()
	setStable(batch, currentTermName, encodeUint64(term))
	if err := writeSynced(s, batch, "store the term"); err != nil {
		return s.exitOnError(err)
	}

	s.mu.Lock()
	s.term = term
	s.mu.Unlock()
	if s.OnTerm != nil {
		s.OnTerm(term)
	}
	return nil
}

// GetUint64 implements raft.StableStore. Only raft may call it, because a failure ends the
// goroutine.
func (s *Store) GetUint64(key []byte) (uint64, error) {
	// raft must read back what it has set, even while SetUint64 holds that back.
	if string(key) == voteTermName {
		s.mu.Lock()
		term := s.pendingVoteTerm
		isPending := s.votePending
		s.mu.Unlock()
		if isPending {
			return term, nil
		}
	}

	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != uint64Len {
		err := s.fail(fmt.Errorf("raftlog: %s is damaged: it has %d bytes instead of 8", key, len(value)))
		return 0, s.exitOnError(err)
	}
	return binary.BigEndian.Uint64(value), nil
}

// Term returns the highest term that this node has stored, or 0 in an empty database.
func (s *Store) Term() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.term
}

// Vote returns the candidate that this node has voted for in a term, as raft's transport has encoded it: the server
// id, "@" and the address. It returns nil if the last stored vote is not of that term, or cannot be read.
func (s *Store) Vote(term uint64) []byte {
	termOfVote, err := s.Value([]byte(voteTermName))
	if err != nil || len(termOfVote) != uint64Len {
		return nil
	}
	if binary.BigEndian.Uint64(termOfVote) != term {
		return nil
	}

	candidate, _ := s.Value([]byte(voteCandidateName)) // It is nil after an error.
	return candidate
}

// Unused reports whether this node has never voted, and was never recovered. A migration may only be undone on
// that evidence, so the answer is false if the database cannot be read.
func (s *Store) Unused() bool {
	_, err := s.Value([]byte(voteTermName))
	neverVoted := err == ErrNotFound

	formerIdentity, err := s.identityRow([]byte(keyFormerIdentity))
	neverRecovered := err == nil && formerIdentity == ""

	return neverVoted && neverRecovered
}

// Value returns a copy of a stable value, or ErrNotFound. Any goroutine may call it.
func (s *Store) Value(key []byte) ([]byte, error) {
	release, err := s.keepOpen()
	if err != nil {
		return nil, err
	}
	defer release()

	value, closer, err := database(s).Get(stableKey(string(key)))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, s.fail(s.explainFailedRead(fmt.Errorf("raftlog: read %s: %w", key, err)))
	}
	defer closer.Close()
	return append([]byte{}, value...), nil
}

// SetValue stores a stable value, and returns once it is durable. Any goroutine may call it.
func (s *Store) SetValue(key, value []byte) error {
	batch := database(s).NewBatch()
	setStable(batch, string(key), value)
	operation := "store " + string(key)

	// A failed write can end the goroutine that made it (see pebbleLogger.Fatalf), so the write gets one of its own.
	outcome := make(chan error, 1)
	go func() {
		// The deferred function also runs if writeSynced never returns. It then sends this first error.
		err := fmt.Errorf("raftlog: %s: the database failed", operation)
		defer func() { outcome <- err }()
		err = writeSynced(s, batch, operation)
	}()
	return <-outcome
}
