package sources

// This file finds the records that two logs have in common. Their ends do not tell: a restore continues an old log in a much
// higher epoch, and controllers on old volumes use offsets and epochs a second time. Where both logs have batches, those are
// compared. Where one has only a snapshot, the other is presumed to agree with it unless something contradicts that.

import (
	"cmp"
	"slices"

	"yakt/cmd/internal/datadir"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// position is the offset after a record, with the leader epoch of that record.
type position = records.SnapshotID

// history has what identifies the records of a log.
type history struct {
	// start is the position of the snapshot that the batches continue, or zero.
	start   position
	batches []batchID
	// marks has the places at which a migration or a restore has continued the log, oldest first.
	marks []records.Continuation
	// log has the batches themselves.
	log *migrate.Apache
}

// batchID identifies a batch. The checksum covers its records and its time.
type batchID struct {
	end      position
	checksum uint32
}

// historyOf reads the history of a log, except for its marks.
func historyOf(log *migrate.Apache) (history, error) {
	asRead := *log // A replay may move the start of the original.
	h := history{log: &asRead}
	if log.Checkpoint != nil {
		h.start = *log.Checkpoint
	}
	for batch, err := range log.Batches() {
		if err != nil {
			return h, err
		}
		h.batches = append(h.batches, batchID{position{EndOffset: batch.EndOffset(), Epoch: batch.LeaderEpoch()}, batch.CRC()})
	}
	return h, nil
}

func (h history) end() position {
	if len(h.batches) == 0 {
		return h.start
	}
	return h.batches[len(h.batches)-1].end
}

// batchBefore returns the batch with the record before an offset, if the log still has it.
func (h history) batchBefore(offset int64) (_ batchID, found bool) {
	if offset <= h.start.EndOffset || offset > h.end().EndOffset {
		return batchID{}, false
	}
	i, _ := slices.BinarySearchFunc(h.batches, offset, func(b batchID, offset int64) int { return cmp.Compare(b.end.EndOffset, offset) })
	return h.batches[i], true
}

// passesThrough reports whether the log has a record at a position, as far as offsets and epochs can tell.
func (h history) passesThrough(p position) bool {
	for _, mark := range h.marks {
		wasCutOff := p.Epoch < mark.Epoch && (p.Epoch > mark.LastEpoch || p.EndOffset > mark.Offset)
		if wasCutOff {
			return false
		}
	}
	if batch, found := h.batchBefore(p.EndOffset); found {
		return batch.end.Epoch == p.Epoch
	}
	return p == h.start || (p.EndOffset < h.start.EndOffset && p.Epoch <= h.start.Epoch)
}

// imageAt returns the metadata at the end of one of the log's batches, or at its start.
func (h history) imageAt(offset int64) (*image.Image, error) {
	start, err := datadir.CheckpointOf(h.log)
	if err != nil {
		return nil, err
	}
	return datadir.Replay(start, func(yield func(records.Batch, error) bool) {
		for batch, err := range h.log.Batches() {
			if (err == nil && batch.EndOffset() > offset) || !yield(batch, err) {
				return
			}
		}
	})
}

// commonPart is the beginning of a log that another one has too.
type commonPart struct {
	end position
	// verified says that a batch is equal in both logs. Otherwise the part is only presumed to be common.
	verified bool
}

// commonWith returns the part of s that other has too. found is false if the logs may have parted before the start of s.
func (s *Source) commonWith(other *Source) (common commonPart, found bool) {
	common.end = s.history.start
	if !other.mayHave(common.end, s) {
		return common, false
	}

	for _, batch := range s.history.batches {
		theirs, comparable := other.history.batchBefore(batch.end.EndOffset)
		switch {
		case comparable && theirs == batch:
			common = commonPart{end: batch.end, verified: true}
		case comparable:
			// An epoch that is used twice may have different records in the presumed part too.
			beginsEpoch := batch.end.Epoch > common.end.Epoch || theirs.end.Epoch > common.end.Epoch
			return common, common.verified || beginsEpoch
		case other.mayHave(batch.end, s):
			common.end = batch.end
		default:
			return common, true
		}
	}
	return common, true
}

// mayHave reports whether s may have the record at a position of another source.
func (s *Source) mayHave(p position, of *Source) bool {
	// A controller that has started on an old volume has no mark. But it stores where its log ended, once a broker tells.
	loss := s.Image.Loss()
	sawLossSince := s.Image.Lineage().ObservedIn > of.Image.Lineage().ObservedIn
	if sawLossSince && loss != nil && loss.Limit != nil && p.EndOffset > loss.Limit.EndOffset {
		return false
	}
	return s.history.passesThrough(p)
}

// Contains reports whether the log of s has all records of another.
func (s *Source) Contains(other *Source) bool {
	if s == other {
		return true
	}
	common, found := other.commonWith(s)
	return found && common.end == other.history.end() && (common.verified || mayPrecede(other.Image, s.Image))
}

// mayPrecede reports whether later can have come from earlier. It looks at the numbers that never go back in one history.
func mayPrecede(earlier, later *image.Image) bool {
	if earlier.NextProducerID() > later.NextProducerID() {
		return false
	}
	for broker := range earlier.Brokers() {
		if since, registered := later.Broker(broker.ID); registered && since.Epoch < broker.Epoch {
			return false
		}
	}
	for topic := range earlier.Topics() {
		since, exists := later.Topic(topic.ID)
		if !exists {
			continue
		}
		for id, p := range topic.Partitions() {
			if now, exists := since.Partition(id); !exists || now.PartitionEpoch < p.PartitionEpoch {
				return false
			}
		}
	}
	return true
}

// hasChangesBeyond reports whether s may have a change of topics, replicas, configs or access that other has never had.
// The jump of a restore, elections and idle records are no such changes.
func (s *Source) hasChangesBeyond(other *Source) (bool, error) {
	fingerprint := s.Image.Fingerprint()
	if fingerprint == other.Image.Fingerprint() {
		return false, nil
	}

	common, found := s.commonWith(other)
	if !found {
		// A snapshot may have replaced the records of a restore. The metadata still tells what was restored.
		restored, isRestored := s.restoredAt()
		return !isRestored || !other.mayHave(restored, s) || s.Image.Loss().Fingerprint != fingerprint, nil
	}

	shared, err := s.history.imageAt(common.end.EndOffset)
	if err != nil {
		return false, err
	}
	isShared := common.verified || mayPrecede(shared, other.Image)
	return !isShared || shared.Stable().Fingerprint() != fingerprint, nil
}

// restoredAt returns the position from which the log was continued at its latest loss of metadata.
func (s *Source) restoredAt() (_ position, found bool) {
	loss := s.Image.Loss()
	if loss == nil {
		return position{}, false
	}
	for _, mark := range s.history.marks {
		if mark.Offset == loss.Offset {
			return position{EndOffset: mark.Offset, Epoch: mark.LastEpoch}, true
		}
	}
	if loss.Limit == nil {
		return position{}, false
	}
	return *loss.Limit, true
}

// hasJumpedFrom reports whether s was restored or recovered, and other has not followed that.
func (s *Source) hasJumpedFrom(other *Source) bool {
	return slices.ContainsFunc(s.history.marks, func(mark records.Continuation) bool {
		first := position{EndOffset: mark.Offset + 1, Epoch: mark.Epoch}
		return mark.Proven == 0 && !other.history.passesThrough(first)
	})
}
