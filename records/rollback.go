package records

// This file has the "last entry", with which a quorum of YAKt hands its log back to Apache's controllers
// (docs/design/migration.md#a-last-entry-starts-the-rollback). The quorum commits it to raft's log, and commits no
// record after it. Each node then writes a directory for Apache's controller from its own log.
//
// The last entry is a batch with one record. That is no metadata record, and brokers never see it. Its value is:
//
//	rollbackMagic | int32 epoch in which Apache's controllers start | a control batch with KRaftVoters

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
)

// rollbackMagic begins the only record of a last entry, and ends with the version of its format. No metadata record
// begins like that, so a release that does not know last entries stops at one, and never counts anything after it.
const rollbackMagic = "YAKtlast\x01"

// ErrRollback means that a batch is the last entry of its log. It takes no offset, and no batch
// counts after it.
var ErrRollback = fmt.Errorf("%w: it closes the log for a rollback to Apache's controllers", ErrNotNext)

// Rollback is the content of the last entry that a quorum commits before Apache's controllers
// continue its log.
type Rollback struct {
	// Epoch is the leader epoch in which Apache's controllers start.
	Epoch int32
	// Last is the batch that ends the log which they get. It has a KRaftVoters record that names them.
	Last Batch
}

// NewRollback returns the Rollback of a log that ends at an offset in lastEpoch. Of r it uses only the
// time. voters are Apache's controllers.
func NewRollback(offset int64, lastEpoch int32, r Restoration, voters []Voter) (*Rollback, error) {
	builder := NewBatchBuilder(offset, lastEpoch, r.Time.UnixMilli())
	if err := builder.AddControl(&KRaftVoters{Voters: voters}); err != nil {
		return nil, err
	}
	return &Rollback{Epoch: r.Epoch(lastEpoch), Last: builder.Batch()}, nil
}

// Lists reports whether one of Apache's voters has a node id.
func (h *Rollback) Lists(node int32) bool {
	voters := h.Last.KRaftVoters().Voters
	return slices.ContainsFunc(voters, func(v Voter) bool { return v.ID == node })
}

// Entry returns the batch for the raft log. It has the offset, the epoch and the time of Last.
func (h *Rollback) Entry() Batch {
	value := []byte(rollbackMagic)
	value = binary.BigEndian.AppendUint32(value, uint32(h.Epoch))
	value = append(value, h.Last...)

	builder := NewBatchBuilder(h.Last.BaseOffset(), h.Last.LeaderEpoch(), h.Last.Timestamp())
	if err := builder.addValue(value); err != nil {
		panic(err) // The batch can only be too large, and no quorum has that many voters.
	}
	return builder.Batch()
}

// Log returns the batches that a node hands to Apache's controller, and whether they are the whole log.
// own yields the batches of the node's log. stored is the last entry that follows them, or nil.
//
// Only the whole log ends with Last, and only that batch names the new directories as voters. So a controller
// with a shorter log, which may lack committed records, cannot stand for election.
func (h *Rollback) Log(own iter.Seq2[Batch, error], stored *Rollback) (log iter.Seq2[Batch, error], whole bool) {
	hasThisEntry := stored != nil && bytes.Equal(stored.Entry(), h.Entry())
	if !hasThisEntry {
		// The node still hands back what it has. Its controller does vote, but not for a controller from before the
		// migration, whose log is older. With an empty log it would vote for any other.
		return own, false
	}

	wholeLog := func(yield func(Batch, error) bool) {
		for batch, err := range own {
			if !yield(batch, err) {
				return
			}
		}
		yield(h.Last, nil)
	}
	return wholeLog, true
}

// ParseRollback reads the result of Entry. It returns nil for any other data.
func ParseRollback(entry []byte) *Rollback {
	batch, _, err := ParseBatch(entry)
	if err != nil {
		return nil
	}
	return batch.rollback()
}

// rollback returns the content of a batch that is a last entry, or nil for any other batch.
func (b Batch) rollback() *Rollback {
	if b.Control() || b.Count() != 1 {
		return nil
	}

	for only, err := range b.Records() {
		if err != nil {
			return nil
		}
		return parseRollbackValue(only.Value)
	}
	return nil
}

// parseRollbackValue reads the value of the record in a last entry. It returns nil for any other value. The result
// does not refer to value.
func parseRollbackValue(value []byte) *Rollback {
	content, hasMagic := bytes.CutPrefix(value, []byte(rollbackMagic))
	if !hasMagic || len(content) < int32Size {
		return nil
	}

	epoch := int32(binary.BigEndian.Uint32(content))
	last, _, err := ParseBatch(bytes.Clone(content[int32Size:]))
	if err != nil || last.KRaftVoters() == nil {
		return nil
	}
	return &Rollback{Epoch: epoch, Last: last}
}
