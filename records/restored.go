package records

import (
	"encoding/binary"
	"iter"
	"math"
	"time"
)

// RestoredGap is the least distance between the epochs of a restored log and all that a broker
// knows. In a log without a Continuation, controllers recognize that place by the gap.
const RestoredGap = 10_000

// The first epoch after a change of controllers is the time in seconds plus a multiple of epochStep.
const (
	epochStep = 10_000_000
	// minEpochJump keeps an old controller behind for five months, if it tries an election every 1.5 s.
	minEpochJump = 9_000_000
	// maxEpochSteps allows ten migrations in and out below the highest term that a node accepts. That
	// term rises with the time too.
	maxEpochSteps = 20
)

// epochClockStart is the second that the time in an epoch counts from.
var epochClockStart = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// Lost records may have given out producer ids, and so may another attempt to continue the same log.
// A broker would drop the messages of a second owner as duplicates. So each new epoch has a range of
// its own. The ids stay below 2⁵³, which JSON readers keep exact.
const (
	producerIDsPerEpoch   = 1 << 22
	minSkippedProducerIDs = 1 << 32
)

// restorationBatchBytes is the size of a batch in a Restoration, as on a busy leader.
const restorationBatchBytes = 512 << 10

// Restoration begins the epoch in which other controllers continue a log.
type Restoration struct {
	Time    time.Time
	Level   MetadataVersion
	Records iter.Seq[Record] // the first ones of the epoch; nil: none

	LastEpoch, Proven int32 // see Continuation
	// NextProducerID is that of the old log. The new epoch continues far above it; nil: right there.
	NextProducerID *int64
}

// Epoch returns the new epoch, if the old controllers have reached the epoch last.
//
// The result rises by one each second. So if a migration or a restore is done again, the second
// cluster gets higher epochs than the first one had, and brokers follow it.
func (r Restoration) Epoch(last int32) int32 {
	seconds := int64(r.Time.Sub(epochClockStart) / time.Second)
	highest := max(epochStep, seconds+maxEpochSteps*epochStep)
	epoch := max(0, seconds) + epochStep
	for epoch < int64(last)+minEpochJump {
		epoch += epochStep
	}
	return int32(min(max(min(epoch, highest), int64(last)+2*RestoredGap), math.MaxInt32))
}

// Batches returns the first batches of the epoch, from an offset on. They begin with a LeaderChange
// to the given node, which has the Continuation.
func (r Restoration) Batches(offset int64, epoch, node int32) ([]Batch, error) {
	var all []Batch
	b := NewBatchBuilder(offset, epoch, r.Time.UnixMilli())
	finish := func() {
		if batch := b.Batch(); batch != nil {
			all = append(all, batch)
			b = NewBatchBuilder(batch.EndOffset(), epoch, r.Time.UnixMilli())
		}
	}
	leader := &LeaderChange{
		LeaderID: node, Voters: []int32{node}, GrantingVoters: []int32{node},
		Continues: &Continuation{Offset: offset, LastEpoch: r.LastEpoch, Proven: r.Proven, Epoch: epoch},
	}
	if err := b.AddControl(leader); err != nil {
		return nil, err
	}
	finish()
	if r.NextProducerID != nil {
		next := max(int64(epoch)*producerIDsPerEpoch, *r.NextProducerID+minSkippedProducerIDs)
		if err := b.Add(&ProducerIDs{BrokerID: -1, BrokerEpoch: -1, NextProducerID: next}, 0); err != nil {
			return nil, err
		}
	}
	if r.Records == nil {
		finish()
		return all, nil
	}
	for record := range r.Records {
		if b.Size() >= restorationBatchBytes {
			finish()
		}
		if err := b.Add(record, VersionOf(record, r.Level)); err != nil {
			return nil, err
		}
	}
	finish()
	return all, nil
}

// Continuation is the place at which a migration, a recovery or a restore has continued a log.
// Only there can a broker have records that the log lacks. It never changes once it is in a record.
type Continuation struct {
	Offset    int64 // the end of the old log
	LastEpoch int32 // of its last batch
	// Proven is the highest epoch that the old controllers had reached, if the old log is proven to
	// have all their committed records. Otherwise it is 0.
	Proven int32
	Epoch  int32 // the first one of the new log

	Earlier *Continuation // nil in a LeaderChange, which has only its own place
}

// Covers reports whether the old log has all committed records of an epoch. Raft guarantees that
// for the epochs before its last one.
func (c *Continuation) Covers(epoch int32) bool { return epoch < c.LastEpoch || epoch <= c.Proven }

// Origin identifies a log by its latest continuation. It is zero before the first one. Controllers
// exchange it as it is, in big endian.
type Origin struct {
	Empty            bool // the node has no log yet
	Offset           int64
	LastEpoch, Epoch int32
}

// Admits reports whether a node whose log has the other origin may enter the quorum of this log.
func (o Origin) Admits(other Origin) bool { return other.Empty || o == other }

const (
	// continuationTag is far from the tags that Kafka assigns. Its readers skip the field.
	continuationTag  = 22_859
	continuationSize = 20
)

// continuations codes a list of places, the latest first, as a tagged field that is not in Kafka's
// schema.
func (c *codec) continuations(p **Continuation) {
	switch {
	case c.mode == writing && *p != nil:
		var data []byte
		for at := *p; at != nil; at = at.Earlier {
			data = binary.BigEndian.AppendUint64(data, uint64(at.Offset))
			for _, epoch := range []int32{at.LastEpoch, at.Proven, at.Epoch} {
				data = binary.BigEndian.AppendUint32(data, uint32(epoch))
			}
		}
		c.unknownTags(&[]UnknownTag{{Tag: continuationTag, Data: data}})
	case c.mode == readingTags && c.tag == continuationTag:
		data := c.take("continuations", int(c.tagSize))
		for ; len(data) >= continuationSize; data = data[continuationSize:] {
			epoch := func(at int) int32 { return int32(binary.BigEndian.Uint32(data[at:])) }
			*p = &Continuation{
				Offset: int64(binary.BigEndian.Uint64(data)), LastEpoch: epoch(8), Proven: epoch(12), Epoch: epoch(16),
			}
			p = &(*p).Earlier
		}
		c.advanceToNextTag()
	}
}
