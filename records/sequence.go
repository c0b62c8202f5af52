package records

// This file has the rule that turns raft's log into Kafka's metadata log. Each raft entry is one batch, which the
// leader has stamped with a base offset and a leader epoch when it planned the batch. The leader epoch and raft's term
// are the same number.
//
// A batch "counts" if it becomes a part of the metadata log. Any other batch is dropped, and takes no offset.
// docs/design/log-and-writer.md has the reasons.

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
	// End is the offset of the next record. Batches that are held back do not advance it.
	End int64
	// Epoch is the leader epoch of the last batch that counts, or 0 before the first one.
	Epoch int32

	// held describes the batches of the open transaction. It is zero if there is none.
	held heldBatches
	// handedBack says that a Rollback has ended the log, so that Apache's controllers can continue it.
	handedBack bool
}

// heldBatches describes the batches that a Sequence holds back. The caller keeps the batches themselves.
type heldBatches struct {
	// count is the number of these batches.
	count int
	// end is the offset after the last one.
	end int64
	// timestamp is the timestamp of the last one.
	timestamp int64
}

// firstTerm is the lowest term in which raft can have a leader.
const firstTerm = 1

// NextIn is Next for the data of a raft entry, which must be exactly one batch. It also returns the
// batch, whether it counts or not. Bytes after the batch cause ErrNotNext. Any other error means
// that the data is not a batch.
func (s *Sequence) NextIn(data []byte, term int32) (b Batch, counts int, err error) {
	b, rest, err := ParseBatch(data)
	if err != nil {
		return nil, 0, err
	}
	if len(rest) > 0 {
		return b, 0, fmt.Errorf("%w: %d bytes follow it", ErrNotNext, len(rest))
	}

	counts, err = s.Next(b, term)
	return b, counts, err
}

// Next takes the next batch that raft committed, and the term of its raft entry. It returns how
// many batches count from now on: the batch and those held back before it. It returns 0 if it holds
// the batch back too. After ErrNotNext the Sequence is unchanged, except that nothing counts after
// ErrRollback.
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
	// Apache's controllers may be continuing the log already. A further batch here would make two logs of it.
	if s.handedBack {
		return 0, fmt.Errorf("%w: the log has ended with a rollback", ErrNotNext)
	}

	continuesTransaction := s.continuesHeld(b, term)
	if !continuesTransaction {
		if err := s.checkContinuesLog(b, term); err != nil {
			return 0, err
		}
		if b.rollback() != nil {
			s.handedBack = true
			return 0, ErrRollback
		}
		// The batch takes the place of any that are held back, so those never count.
		s.held = heldBatches{}
	}

	s.held.count++
	s.held.end = b.EndOffset()
	s.held.timestamp = b.Timestamp()

	// Raft may still lose the rest of an open transaction, so brokers must not see its beginning yet.
	if b.leavesTransactionOpen(continuesTransaction) {
		return 0, nil
	}

	counts = s.held.count
	*s = Sequence{End: b.EndOffset(), Epoch: term}
	return counts, nil
}

// checkContinuesLog returns an error that wraps ErrNotNext, unless the batch is at the position for which its leader
// planned it.
func (s *Sequence) checkContinuesLog(b Batch, term int32) error {
	switch {
	case b.BaseOffset() != s.End:
		// The batch was planned on another log, as when raft has lost the one before it. It would leave a gap in the
		// offsets, or repeat some.
		return fmt.Errorf("%w: its offset is %d, but the log ends at %d", ErrNotNext, b.BaseOffset(), s.End)
	case b.LeaderEpoch() != term:
		// The batch was planned in another term than the one of its raft entry.
		return fmt.Errorf("%w: its leader epoch is %d, but it was replicated in epoch %d", ErrNotNext, b.LeaderEpoch(), term)
	case term < s.Epoch || term < firstTerm:
		// The epochs in a log never decrease.
		return fmt.Errorf("%w: its epoch is %d, but the log has reached epoch %d", ErrNotNext, term, s.Epoch)
	case term > s.Epoch && !b.opensEpoch():
		// As in Kafka, each epoch begins with a LeaderChange.
		return fmt.Errorf("%w: epoch %d does not begin with a LeaderChange record", ErrNotNext, term)
	}
	return nil
}

// continuesHeld reports whether the batch continues the transaction that is held back.
func (s *Sequence) continuesHeld(b Batch, term int32) bool {
	if !s.Holding() {
		return false
	}

	// All batches that are held back have the Sequence's epoch.
	sameTerm := term == s.Epoch && b.LeaderEpoch() == term
	// The offset alone would also fit a part of another attempt at the transaction. The timestamp tells them apart.
	nextPart := b.BaseOffset() == s.held.end && b.Timestamp() == s.held.timestamp+1
	return sameTerm && nextPart && !b.Control()
}

// Holding reports whether batches are held back. A snapshot does not contain them, so no node may
// take one now.
func (s *Sequence) Holding() bool { return s.held.count > 0 }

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
		// This is the usual case of a batch outside a transaction. The next call reuses its memory.
		return held[:0], held
	}
	// The values before the last n belong to transactions whose place another batch has taken.
	return nil, held[len(held)-n:]
}

// leavesTransactionOpen reports whether a metadata transaction is open after the batch. openBefore tells whether one
// was open before it. If not, only a batch whose first record begins a transaction can leave one open, so most
// batches need a look at one record.
func (b Batch) leavesTransactionOpen(openBefore bool) bool {
	if b.Control() {
		return false
	}

	open := openBefore
	for raw, err := range b.Records() {
		if err != nil {
			return false
		}

		switch KeyOf(raw.Value) {
		case KeyBeginTransaction:
			open = true
		case KeyEndTransaction, KeyAbortTransaction:
			open = false
		default:
			isFirst := raw.Offset == b.BaseOffset()
			if isFirst && !open {
				return false
			}
		}
	}
	return open
}

// opensEpoch reports whether the batch begins with a LeaderChange. It looks only at the key of the first record.
func (b Batch) opensEpoch() bool {
	if !b.Control() {
		return false
	}

	for first, err := range b.Records() {
		if err != nil {
			return false
		}
		controlType, err := parseControlKey(first.Key)
		return err == nil && controlType == ControlLeaderChange
	}
	return false
}
