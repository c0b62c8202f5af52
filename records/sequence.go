package records

import (
	"errors"
	"fmt"
)

// ErrNotNext means that a batch does not continue the log and therefore does not count.
var ErrNotNext = errors.New("records: the batch does not continue the log")

// Sequence decides which committed batches belong to the metadata log. Every node applies it to
// each batch that raft commits, so all nodes drop the same batches. The zero value is the empty
// log. After a snapshot, set End and Epoch from the snapshot's id.
//
// Raft can lose one proposal and commit a later one of the same term. It can also commit a proposal
// in a later term. Therefore a batch counts only at the position for which its leader planned it.
//
// A metadata transaction (KIP-868) can span several batches. Sequence holds them back until the
// transaction ends, and then all of them count at once. If another batch takes their place, they
// never count. So the log has no incomplete transactions, and no leader needs to abort one.
type Sequence struct {
	End   int64 // offset of the next record
	Epoch int32 // leader epoch of the last batch that counts, 0 before the first

	held       heldBatches
	handedBack bool // by a HandBack
}

// heldBatches describes the batches that a Sequence holds back. All of them have its Epoch.
type heldBatches struct {
	batches        int
	end, timestamp int64
}

// NextIn is Next for the data of a raft entry, which must be exactly one batch. It also returns the
// batch, whether it counts or not. Bytes after the batch cause ErrNotNext. Any other error means
// that the data is not a batch.
func (s *Sequence) NextIn(data []byte, term int32) (b Batch, counts int, err error) {
	b, rest, err := ParseBatch(data)
	switch {
	case err != nil:
		return nil, 0, err
	case len(rest) > 0:
		return b, 0, fmt.Errorf("%w: %d bytes follow it", ErrNotNext, len(rest))
	}
	counts, err = s.Next(b, term)
	return b, counts, err
}

// Next takes the next batch that raft committed, and the term of its raft entry. It returns how
// many batches count from now on: the batch and those held back before it. It returns 0 if it holds
// the batch back too. After ErrNotNext the Sequence is unchanged, except that nothing counts after
// ErrHandBack.
//
// A batch continues the log under three conditions:
//   - Its base offset is the end of the log.
//   - Its leader epoch is the term.
//   - It begins with the LeaderChange that opens the term, or a batch of the same term precedes it.
//
// A batch can instead continue the transaction that is held back. Then it has the same term, the
// next offset and the next timestamp. A leader's timestamps increase while a part may be held back,
// even if it repeats a transaction. So the parts of two attempts never form one transaction.
func (s *Sequence) Next(b Batch, term int32) (counts int, err error) {
	continues := s.continuesHeld(b, term)
	switch {
	case s.handedBack:
		return 0, fmt.Errorf("%w: the log was handed back", ErrNotNext)
	case continues:
	case b.BaseOffset() != s.End:
		return 0, fmt.Errorf("%w: its offset is %d, but the log ends at %d", ErrNotNext, b.BaseOffset(), s.End)
	case b.LeaderEpoch() != term:
		return 0, fmt.Errorf("%w: its leader epoch is %d, but the term is %d", ErrNotNext, b.LeaderEpoch(), term)
	case term < s.Epoch || term < 1:
		return 0, fmt.Errorf("%w: its term is %d, but the log has reached %d", ErrNotNext, term, s.Epoch)
	case term > s.Epoch && !b.opensEpoch():
		return 0, fmt.Errorf("%w: no LeaderChange has opened term %d", ErrNotNext, term)
	case b.handBack() != nil:
		s.handedBack = true
		return 0, ErrHandBack
	default:
		s.held = heldBatches{}
	}
	s.held.batches++
	s.held.end = b.EndOffset()
	s.held.timestamp = b.Timestamp()
	if b.leavesOpen(continues) {
		return 0, nil
	}
	counts = s.held.batches
	*s = Sequence{End: b.EndOffset(), Epoch: term}
	return counts, nil
}

// continuesHeld reports whether the batch continues the transaction that is held back.
func (s *Sequence) continuesHeld(b Batch, term int32) bool {
	return s.Holding() &&
		b.BaseOffset() == s.held.end && b.Timestamp() == s.held.timestamp+1 &&
		term == s.Epoch && b.LeaderEpoch() == term && !b.Control()
}

// NextBytes is another name for NextIn.
func (s *Sequence) NextBytes(data []byte, term int32) (b Batch, counts int, err error) {
	return s.NextIn(data, term)
}

// Holding reports whether batches are held back. A snapshot does not contain them, so no node may
// take one now.
func (s *Sequence) Holding() bool { return s.held.batches > 0 }

// Hold manages the values that a caller keeps for the batches that a Sequence holds back. Call it
// after each Next that succeeds, with the batch's value and the number n that Next returned. It
// returns the values that are still held and those of the n batches that count now. The latter are
// valid until the next call. Hold discards the values of batches that never count.
func Hold[T any](held []T, one T, n int) (still, counts []T) {
	held = append(held, one)
	switch {
	case n == 0:
		return held, nil
	case len(held) == 1:
		return held[:0], held
	}
	return nil, held[len(held)-n:]
}

// leavesOpen reports whether a metadata transaction is open after the batch. The argument tells
// whether one was open before it. If not, only a batch whose first record begins a transaction can
// leave one open, so most batches need a look at one record.
func (b Batch) leavesOpen(open bool) bool {
	if b.Control() {
		return false
	}
	for raw, err := range b.Records() {
		if err != nil {
			return false
		}
		switch key := KeyOf(raw.Value); {
		case key == KeyBeginTransaction:
			open = true
		case key == KeyEndTransaction || key == KeyAbortTransaction:
			open = false
		case !open && raw.Offset == b.BaseOffset():
			return false
		}
	}
	return open
}

// KeyOf returns the type of a record value, or an unused key if the value does not have one.
func KeyOf(value []byte) Key {
	if len(value) < 2 || value[0] != frameVersion {
		return ^Key(0)
	}
	return Key(value[1])
}

// opensEpoch reports whether the batch begins with a LeaderChange.
func (b Batch) opensEpoch() bool {
	if !b.Control() {
		return false
	}
	for raw, err := range b.Records() {
		if err != nil {
			return false
		}
		t, err := ParseControlKey(raw.Key)
		return err == nil && t == ControlLeaderChange
	}
	return false
}
