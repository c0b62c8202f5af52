package records

import "encoding/binary"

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
		data := c.take("continuations", int(c.size))
		for ; len(data) >= continuationSize; data = data[continuationSize:] {
			epoch := func(at int) int32 { return int32(binary.BigEndian.Uint32(data[at:])) }
			*p = &Continuation{
				Offset: int64(binary.BigEndian.Uint64(data)), LastEpoch: epoch(8), Proven: epoch(12), Epoch: epoch(16),
			}
			p = &(*p).Earlier
		}
		c.nextTag()
	}
}
