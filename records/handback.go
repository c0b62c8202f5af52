package records

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
)

// handBackMagic begins the only record of a last entry. No metadata record begins like that, so a
// release that does not know last entries stops at one, and never counts anything after it.
const handBackMagic = "YAKtlast\x01"

// ErrHandBack means that a batch is the last entry of its log. It takes no offset, and no batch
// counts after it.
var ErrHandBack = fmt.Errorf("%w: it hands the log back to Apache's controllers", ErrNotNext)

// HandBack is the content of the last entry that a quorum commits before Apache's controllers
// continue its log.
type HandBack struct {
	Epoch int32 // in which Apache's controllers start
	Last  Batch // ends their log, with a KRaftVoters record that names them
}

// NewHandBack returns the HandBack of a log that ends at an offset in lastEpoch.
func NewHandBack(offset int64, lastEpoch int32, r Restoration, voters []Voter) (*HandBack, error) {
	b := NewBatchBuilder(offset, lastEpoch, r.Time.UnixMilli())
	if err := b.AddControl(&KRaftVoters{Voters: voters}); err != nil {
		return nil, err
	}
	return &HandBack{Epoch: r.Epoch(lastEpoch), Last: b.Batch()}, nil
}

// Lists reports whether one of Apache's voters has a node id.
func (h *HandBack) Lists(node int32) bool {
	return slices.ContainsFunc(h.Last.KRaftVoters().Voters, func(v Voter) bool { return v.ID == node })
}

// Entry returns the batch for the raft log. It has the offset, the epoch and the time of Last.
func (h *HandBack) Entry() Batch {
	b := NewBatchBuilder(h.Last.BaseOffset(), h.Last.LeaderEpoch(), h.Last.Timestamp())
	value := append(binary.BigEndian.AppendUint32([]byte(handBackMagic), uint32(h.Epoch)), h.Last...)
	if err := b.add(false, nil, value); err != nil {
		panic(err) // no quorum has that many voters
	}
	return b.Batch()
}

// Log returns the batches that a node hands to Apache's controller, and whether they are the whole log.
// stored is the last entry that follows the node's own batches, or nil.
//
// Only the whole log ends with Last. No other controller can stand for election, because only that batch
// names the new directories as voters. It does vote, but not for a controller from before the migration,
// whose log is older. An empty log would vote for any other.
func (h *HandBack) Log(own iter.Seq2[Batch, error], stored *HandBack) (log iter.Seq2[Batch, error], whole bool) {
	if stored == nil || !bytes.Equal(stored.Entry(), h.Entry()) {
		return own, false
	}
	return func(yield func(Batch, error) bool) {
		for b, err := range own {
			if !yield(b, err) {
				return
			}
		}
		yield(h.Last, nil)
	}, true
}

// ParseHandBack reads the result of Entry. It returns nil for any other data.
func ParseHandBack(entry []byte) *HandBack {
	b, _, err := ParseBatch(entry)
	if err != nil {
		return nil
	}
	return b.handBack()
}

func (b Batch) handBack() *HandBack {
	if b.Control() || b.Count() != 1 {
		return nil
	}
	for raw, err := range b.Records() {
		value, ok := bytes.CutPrefix(raw.Value, []byte(handBackMagic))
		if err != nil || !ok || len(value) < 4 {
			break
		}
		if last, _, err := ParseBatch(bytes.Clone(value[4:])); err == nil && last.KRaftVoters() != nil {
			return &HandBack{Epoch: int32(binary.BigEndian.Uint32(value)), Last: last}
		}
	}
	return nil
}
