package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

var _ raft.StableStore = (*Store)(nil)

// ErrNotFound means that a stable value does not exist. raft compares its text.
var ErrNotFound = errors.New("not found")

// raft's names of the term and the vote.
const (
	currentTermName   = "CurrentTerm"
	voteTermName      = "LastVoteTerm"
	voteCandidateName = "LastVoteCand"
)

// The names of the values that record how this node entered its quorum, for Value and SetValue.
var (
	// KeyAdmitted is set if the node must not ask to join: it was admitted, or waits to be added.
	KeyAdmitted = []byte("LetIn")
	// KeyBootstrapped is set once a majority of the listed voters of a new quorum votes.
	KeyBootstrapped = []byte("Begun")
	// KeyVerdict has a directory id, and why that directory must be set aside.
	KeyVerdict = []byte("Aside")
	// KeyInUse has the id of a restored directory once a broker has used it.
	KeyInUse = []byte("InUse")
)

func stableKey(name string) []byte { return append([]byte{keyStable}, name...) }

// Set implements raft.StableStore.
func (s *Store) Set(key, value []byte) error {
	defer s.markBlocked()()
	b := s.db.NewBatch()
	if string(key) == voteCandidateName {
		s.mu.Lock()
		if s.votePending {
			s.votePending = false
			must(b.Set(stableKey(voteTermName), binary.BigEndian.AppendUint64(nil, s.pendingVoteTerm), nil))
		}
		s.mu.Unlock()
	}
	must(b.Set(stableKey(string(key)), value, nil))
	return s.exitOnError(s.writeSynced(b, "store "+string(key)))
}

// Get implements raft.StableStore. Only raft may call it, because a failure ends the goroutine.
func (s *Store) Get(key []byte) ([]byte, error) {
	value, err := s.Value(key)
	if err != nil && err != ErrNotFound {
		return nil, s.exitOnError(err)
	}
	return value, err
}

// SetUint64 implements raft.StableStore. raft stores a vote in two steps, first its term and then
// its candidate. The store keeps the term in memory until Set writes both, so no crash leaves half
// a vote.
func (s *Store) SetUint64(key []byte, v uint64) error {
	switch string(key) {
	case voteTermName:
		s.mu.Lock()
		s.pendingVoteTerm = v
		s.votePending = true
		s.mu.Unlock()
		return nil
	case currentTermName:
		return s.setTerm(v)
	}
	defer s.markBlocked()()
	b := s.db.NewBatch()
	must(b.Set(stableKey(string(key)), binary.BigEndian.AppendUint64(nil, v), nil))
	return s.exitOnError(s.writeSynced(b, "store "+string(key)))
}

func (s *Store) setTerm(term uint64) error {
	if term > math.MaxInt32 {
		panic(fmt.Sprintf("raftlog: term %d is too high for a leader epoch", term))
	}
	if term == s.Term() {
		return nil // at start, raft stores the term that it has just read
	}
	defer s.markBlocked()()
	b := s.db.NewBatch()
	must(b.Set(stableKey(currentTermName), binary.BigEndian.AppendUint64(nil, term), nil))
	if err := s.writeSynced(b, "store the term"); err != nil {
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
	if string(key) == voteTermName {
		s.mu.Lock()
		v, pending := s.pendingVoteTerm, s.votePending
		s.mu.Unlock()
		if pending {
			return v, nil
		}
	}
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, s.exitOnError(s.fail(fmt.Errorf("raftlog: %s is damaged: it has %d bytes instead of 8", key, len(value))))
	}
	return binary.BigEndian.Uint64(value), nil
}

// Term returns the highest term that this node has stored, or 0 in an empty database.
func (s *Store) Term() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.term
}

// Vote returns the candidate that this node has voted for in a term, in the transport's form. It
// returns nothing without a vote.
func (s *Store) Vote(term uint64) []byte {
	voted, err := s.Value([]byte(voteTermName))
	if err != nil || len(voted) != 8 || binary.BigEndian.Uint64(voted) != term {
		return nil
	}
	candidate, _ := s.Value([]byte(voteCandidateName))
	return candidate
}

// Unused reports whether this node has never voted, and was never recovered.
func (s *Store) Unused() bool {
	_, noVote := s.Value([]byte(voteTermName))
	former, err := s.identityRow([]byte(keyFormerIdentity))
	return noVote == ErrNotFound && err == nil && former == ""
}

// Value returns a stable value, or ErrNotFound. Any goroutine may call it.
func (s *Store) Value(key []byte) ([]byte, error) {
	done, err := s.keepOpen()
	if err != nil {
		return nil, err
	}
	defer done()
	value, closer, err := s.db.Get(stableKey(string(key)))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, s.fail(fmt.Errorf("raftlog: read %s: %w", key, err))
	}
	defer closer.Close()
	return append([]byte{}, value...), nil
}

// SetValue stores a stable value. Any goroutine may call it. A failed write ends the goroutine that
// made it, so SetValue starts one for the write.
func (s *Store) SetValue(key, value []byte) error {
	b := s.db.NewBatch()
	must(b.Set(stableKey(string(key)), value, nil))
	operation := "store " + string(key)
	outcome := make(chan error, 1)
	go func() {
		err := fmt.Errorf("raftlog: %s: the database failed", operation)
		defer func() { outcome <- err }()
		err = s.writeSynced(b, operation)
	}()
	return <-outcome
}

// termFloor is a term that a node always accepts. It leaves room for recoveries and wrong clocks.
const termFloor = 1 << 24

// firstElection is a time before the first leader of any KRaft quorum.
var firstElection = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// MaxTerm returns the highest term that an honest quorum can have reached by now.
//
// Elections take longer than a second, so MaxTerm rises by one each second. All nodes must use the
// same limit. Otherwise a voter could forever refuse a candidate with a forged term of its own.
// Leader epochs have 31 bits, which this limit reaches in the year 2087.
func MaxTerm(now time.Time) uint64 {
	return uint64(termFloor + max(0, int64(now.Sub(firstElection)/time.Second)))
}

// CheckTerm returns an error if no quorum can have reached the term yet.
func CheckTerm(term uint64, now time.Time) error {
	if limit := MaxTerm(now); term > limit {
		return fmt.Errorf("raftlog: term %d is forged: no quorum has reached term %d yet", term, limit)
	}
	return nil
}
