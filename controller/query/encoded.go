package query

import (
	"bytes"
	"encoding/binary"
	"slices"

	"yakt/controller/image"
)

// Encoded keeps encoded topics for later responses. It belongs to one state of the brokers, because
// the leaders and the offline replicas in a response depend on them.
type Encoded interface {
	// Get returns the topic in a layout, or nil. It never returns another state of the topic.
	Get(t *image.Topic, layout int16) []byte
	// Put offers an encoded topic, which must not change later.
	Put(t *image.Topic, layout int16, encoded []byte)
}

// cachedTopic returns the topic as an earlier response had it, or nil.
func (q *Context) cachedTopic(t *image.Topic, layout int16) []byte {
	if q.Encoded == nil {
		return nil
	}
	return q.Encoded.Get(t, layout)
}

// cacheTopic offers an encoded topic to later responses.
func (q *Context) cacheTopic(t *image.Topic, layout int16, encoded []byte) {
	if q.Encoded != nil {
		q.Encoded.Put(t, layout, encoded)
	}
}

// encodedTopics are the topics of a response. Responses share the bytes. The authorized operations
// depend on the caller, so each response sets them in its own copy.
type encodedTopics []encodedTopic

type encodedTopic struct {
	bytes      []byte // It is nil if the topic's name is too long to encode.
	operations int32
}

// eachErrorCode calls f with the error code of each topic. It is the first field of all versions.
func (l encodedTopics) eachErrorCode(f func(code int16)) {
	for i := range l {
		if l[i].bytes != nil {
			f(int16(binary.BigEndian.Uint16(l[i].bytes)))
		}
	}
}

// insert puts the topics into an encoded response. The response has an empty list of topics that
// ends at the position at. Like kmsg, it returns nil if a part cannot be encoded.
func (l encodedTopics) insert(resp []byte, at int, flexible, withOperations bool) []byte {
	if resp == nil {
		return nil // kmsg could not encode a field
	}
	rest := bytes.Clone(resp[at:])
	size := binary.MaxVarintLen32 + len(rest)
	for i := range l {
		if l[i].bytes == nil {
			return nil
		}
		size += len(l[i].bytes)
	}
	resp = slices.Grow(resp[:at], size)
	operationsAt := 4 // from the end of the topic
	if flexible {
		resp = binary.AppendUvarint(resp[:at-1], uint64(len(l)+1))
		operationsAt++ // the tags are last
	} else {
		resp = binary.BigEndian.AppendUint32(resp[:at-4], uint32(len(l)))
	}
	for i := range l {
		resp = append(resp, l[i].bytes...)
		if withOperations {
			binary.BigEndian.PutUint32(resp[len(resp)-operationsAt:], uint32(l[i].operations))
		}
	}
	return append(resp, rest...)
}
