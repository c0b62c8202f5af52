package query

// This file lets responses share encoded topics (docs/design/clients.md#responses-share-encoded-topics), because
// encoding took most of the time of Metadata and DescribeTopicPartitions. These queries let kmsg encode their response
// without topics, and insert the topics' bytes into the result. A layout is a number for one way to encode a topic,
// which depends on the API and its version.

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

// encodeBufferSize is the room that a buffer has at least when a single topic is encoded into it.
const encodeBufferSize = 1 << 10

// encodedTopics are the topics of a response.
type encodedTopics []encodedTopic

type encodedTopic struct {
	// bytes is the encoded topic. Responses share it, so it must not change. It is nil if the topic's name is too long
	// to encode.
	bytes []byte
	// operations are the authorized operations. They depend on the caller, so each response sets them in its own copy of
	// the bytes.
	operations int32
}

// eachErrorCode calls f with the error code of each topic. It is the first field of all versions.
func (topics encodedTopics) eachErrorCode(f func(code int16)) {
	for i := range topics {
		if topics[i].bytes != nil {
			code := int16(binary.BigEndian.Uint16(topics[i].bytes))
			f(code)
		}
	}
}

// insert puts the topics into an encoded response, whose empty list of topics ends at the position listEnd. flexible says
// that the version has compact lists and tagged fields (KIP-482). withOperations says that its topics have the field for
// authorized operations. Like kmsg, insert returns nil if a part cannot be encoded.
func (topics encodedTopics) insert(resp []byte, listEnd int, flexible, withOperations bool) []byte {
	if resp == nil {
		return nil // kmsg could not encode a field.
	}

	// What follows the list is saved, because the topics overwrite it.
	rest := bytes.Clone(resp[listEnd:])
	needed := binary.MaxVarintLen32 + len(rest)
	for i := range topics {
		if topics[i].bytes == nil {
			return nil
		}
		needed += len(topics[i].bytes)
	}
	resp = slices.Grow(resp[:listEnd], needed)

	// An empty list is only its length, which is replaced. A compact list has the length plus one as a varint, and that
	// takes one byte for an empty list.
	if flexible {
		resp = binary.AppendUvarint(resp[:listEnd-1], uint64(len(topics)+1))
	} else {
		resp = binary.BigEndian.AppendUint32(resp[:listEnd-int32Bytes], uint32(len(topics)))
	}

	// The operations are the last field of a topic. In a flexible version, one byte for the tagged fields follows them.
	operationsFromEnd := int32Bytes
	if flexible {
		operationsFromEnd++
	}
	for i := range topics {
		resp = append(resp, topics[i].bytes...)
		if withOperations {
			binary.BigEndian.PutUint32(resp[len(resp)-operationsFromEnd:], uint32(topics[i].operations))
		}
	}
	return append(resp, rest...)
}
