package records

// This file has the records with which new controllers continue the log of old ones: after a migration from or to
// Apache's controllers, after a recovery of the quorum, and after a restore from a backup. All of these share three
// dangers (docs/design/migration.md#no-broker-halts):
//
//   - An old controller may still run, and hold elections. So the new log continues in a much higher epoch.
//   - A broker may have records of the old controllers that the new log lacks. So the log records the place at which it
//     was continued. From that, a controller can tell whether a broker knows lost metadata.
//   - Those lost records may have given out producer ids. So the new log skips far ahead in these ids.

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
	// epochStep is the distance between the epochs that are possible at one moment.
	epochStep = 10_000_000
	// minEpochJump is how far the new epoch should be above that of the old controllers. It keeps an old controller
	// behind for five months, if that tries an election every 1.5 s.
	minEpochJump = 9_000_000
	// maxEpochSteps limits the multiple. It allows ten migrations in and out below the highest term that a node
	// accepts. That term rises with the time too.
	maxEpochSteps = 20
	// fallbackEpochJump is the distance that a new epoch keeps even when the steps are used up.
	fallbackEpochJump = 2 * RestoredGap
)

// epochClockStart is the second that the time in an epoch counts from.
var epochClockStart = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// Lost records may have given out producer ids, and so may another attempt to continue the same log.
// A broker would drop the messages of a second owner as duplicates. So each new epoch has a range of
// its own.
const (
	// producerIDsPerEpoch is the size of that range. An epoch has 31 bits, so the ids stay below 2⁵³, which JSON
	// readers keep exact.
	producerIDsPerEpoch = 1 << 22
	// minSkippedProducerIDs is how far the new ids are at least above those of the old log.
	minSkippedProducerIDs = 1 << 32
	// noBroker is the broker id and the broker epoch in the record that skips producer ids. No broker gets them.
	noBroker = -1
)

// restorationBatchBytes is the size at which a Restoration closes a batch, as a busy leader does.
const restorationBatchBytes = 512 << 10

// Restoration begins the epoch in which other controllers continue a log.
type Restoration struct {
	// Time is the moment of the change. It determines the new epoch, and is the timestamp of the batches.
	Time time.Time
	// Level is the log's metadata.version, which determines the versions of Records.
	Level MetadataVersion
	// Records yields the first metadata records of the new epoch. It is nil if there are none.
	Records iter.Seq[Record]

	// LastEpoch is the epoch of the last batch in the old log.
	LastEpoch int32
	// Proven is the highest epoch that the old controllers had reached, if the old log is proven to have all their
	// committed records. Otherwise it is 0.
	Proven int32
	// NextProducerID is the first producer id that the old log has not given out. The new epoch continues far above
	// it. If it is nil, no ids are skipped.
	NextProducerID *int64
}

// Epoch returns the new epoch, if the old controllers have reached the epoch last.
//
// The result rises by one each second. So if a migration or a restore is done again, the second
// cluster gets higher epochs than the first one had, and brokers follow it.
func (r Restoration) Epoch(last int32) int32 {
	// The seconds are negative if the clock is wrong.
	seconds := int64(r.Time.Sub(epochClockStart) / time.Second)

	// Take the first step that leaves the old controllers far enough behind.
	epoch := max(0, seconds) + epochStep
	for epoch < int64(last)+minEpochJump {
		epoch += epochStep
	}

	// Nodes refuse a term that is too high for the time as forged. The first step is always allowed.
	highestAllowed := max(epochStep, seconds+maxEpochSteps*epochStep)
	epoch = min(epoch, highestAllowed)

	// Even beyond that limit, the gap must show that the log was continued here.
	epoch = max(epoch, int64(last)+fallbackEpochJump)

	// A leader epoch has 31 bits.
	return int32(min(epoch, math.MaxInt32))
}

// Batches returns the first batches of the epoch, from an offset on. They begin with a LeaderChange
// to the given node, which has the Continuation.
func (r Restoration) Batches(offset int64, epoch, node int32) ([]Batch, error) {
	series := newBatchSeries(offset, epoch, r.Time.UnixMilli())

	change := &LeaderChange{
		LeaderID:       node,
		Voters:         []int32{node},
		GrantingVoters: []int32{node},
		Continues:      &Continuation{Offset: offset, LastEpoch: r.LastEpoch, Proven: r.Proven, Epoch: epoch},
	}
	if err := series.current.AddControl(change); err != nil {
		return nil, err
	}
	series.closeBatch() // Metadata records cannot share a batch with a control record.

	if r.NextProducerID != nil {
		skip := SkipProducerIDs(*r.NextProducerID, epoch)
		if err := series.current.Add(skip, VersionOf(skip, r.Level)); err != nil {
			return nil, err
		}
	}

	if r.Records != nil {
		for record := range r.Records {
			if series.current.Size() >= restorationBatchBytes {
				series.closeBatch()
			}
			if err := series.current.Add(record, VersionOf(record, r.Level)); err != nil {
				return nil, err
			}
		}
	}

	series.closeBatch()
	return series.closed, nil
}

// SkipProducerIDs returns the record after which producer ids come from the new epoch's own range. If that is not far above
// oldNextID, they come from the range of an epoch that is some steps higher. A fixed distance from oldNextID would give two
// attempts to continue one log the same ids.
func SkipProducerIDs(oldNextID int64, epoch int32) *ProducerIDs {
	const idsPerStep = epochStep * producerIDsPerEpoch
	next := int64(epoch) * producerIDsPerEpoch
	if missing := oldNextID + minSkippedProducerIDs - next; missing > 0 {
		steps := (missing-1)/idsPerStep + 1
		next += steps * idsPerStep
	}
	return &ProducerIDs{BrokerID: noBroker, BrokerEpoch: noBroker, NextProducerID: next}
}

// batchSeries builds consecutive batches that have the same epoch and timestamp.
type batchSeries struct {
	epoch       int32
	timestampMs int64
	// closed has the batches that are complete.
	closed []Batch
	// current builds the batch that follows them.
	current *BatchBuilder
}

// newBatchSeries returns a series whose first record gets the offset.
func newBatchSeries(offset int64, epoch int32, timestampMs int64) *batchSeries {
	return &batchSeries{epoch: epoch, timestampMs: timestampMs, current: NewBatchBuilder(offset, epoch, timestampMs)}
}

// closeBatch completes the current batch and begins the next one. It does nothing if the batch is empty.
func (s *batchSeries) closeBatch() {
	batch := s.current.Batch()
	if batch == nil {
		return
	}
	s.closed = append(s.closed, batch)
	s.current = NewBatchBuilder(batch.EndOffset(), s.epoch, s.timestampMs)
}

// Continuation is the place at which a migration, a recovery or a restore has continued a log.
// Only there can a broker have records that the log lacks. It never changes once it is in a record.
type Continuation struct {
	// Offset is the end of the old log.
	Offset int64
	// LastEpoch is the epoch of the last batch in the old log.
	LastEpoch int32
	// Proven is the highest epoch that the old controllers had reached, if the old log is proven to
	// have all their committed records. Otherwise it is 0.
	Proven int32
	// Epoch is the first epoch of the new log.
	Epoch int32

	// Earlier is the continuation before this one in the same log, or nil. It is always nil in a LeaderChange, which
	// has only its own place.
	Earlier *Continuation
}

// Covers reports whether the old log has all committed records of an epoch. Raft guarantees that
// for the epochs before its last one. For any later epoch it takes a proof.
func (c *Continuation) Covers(epoch int32) bool { return epoch < c.LastEpoch || epoch <= c.Proven }

// Origin identifies a log by its latest continuation. It is zero before the first one. Controllers
// exchange it as it is, in big endian, so the order and the types of its fields must stay.
type Origin struct {
	// Empty says that the node has no log yet.
	Empty bool
	// Offset is the end of the old log.
	Offset int64
	// LastEpoch is the epoch of the last batch in the old log.
	LastEpoch int32
	// Epoch is the first epoch of the new log.
	Epoch int32
}

// Admits reports whether a node whose log has the other origin may enter the quorum of this log. A node
// that has missed a migration, a recovery or a restore may not, because the two logs would be mixed.
func (o Origin) Admits(other Origin) bool { return other.Empty || o == other }

// continuationTag is the tag under which a LeaderChange and a SnapshotHeader store their continuations. It is far
// from the tags that Kafka assigns. Kafka's readers skip the field.
const continuationTag = 22_859

// These are the positions of the fields in a stored Continuation, which begins with its Offset, and its size in bytes.
const (
	continuationAtLastEpoch = 8
	continuationAtProven    = 12
	continuationAtEpoch     = 16
	continuationSize        = 20
)

// continuations writes or reads a chain of continuations as a tagged field that is not in Kafka's schema. JSON does
// not have it.
func (c *codec) continuations(field **Continuation) {
	switch {
	case c.mode == writing && *field != nil:
		// The codec's set of pending tags cannot hold so high a tag, so the field is written as an unknown one.
		tagged := UnknownTag{Tag: continuationTag, Data: encodeContinuations(*field)}
		c.unknownTags(&[]UnknownTag{tagged})
	case c.mode == readingTags && c.tag == continuationTag:
		data := c.take("continuations", int(c.tagSize))
		decodeContinuations(data, field)
		c.advanceToNextTag()
	}
}

// encodeContinuations returns the stored form of a continuation and all earlier ones, the latest first.
func encodeContinuations(latest *Continuation) []byte {
	var data []byte
	for place := latest; place != nil; place = place.Earlier {
		data = binary.BigEndian.AppendUint64(data, uint64(place.Offset))
		data = binary.BigEndian.AppendUint32(data, uint32(place.LastEpoch))
		data = binary.BigEndian.AppendUint32(data, uint32(place.Proven))
		data = binary.BigEndian.AppendUint32(data, uint32(place.Epoch))
	}
	return data
}

// decodeContinuations reads what encodeContinuations returns, and stores the chain in latest. It ignores bytes at the
// end that are too few for a continuation.
func decodeContinuations(data []byte, latest **Continuation) {
	// link points to where the next continuation belongs.
	link := latest
	for len(data) >= continuationSize {
		place := &Continuation{
			Offset:    int64(binary.BigEndian.Uint64(data)),
			LastEpoch: int32(binary.BigEndian.Uint32(data[continuationAtLastEpoch:])),
			Proven:    int32(binary.BigEndian.Uint32(data[continuationAtProven:])),
			Epoch:     int32(binary.BigEndian.Uint32(data[continuationAtEpoch:])),
		}
		*link = place
		link = &place.Earlier
		data = data[continuationSize:]
	}
}
