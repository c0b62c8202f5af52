package shared

// This file keeps topics as the bytes that they have in responses to Metadata and DescribeTopicPartitions, because
// encoding them takes most of the time of these requests. A layout is one way to encode a topic: a version of
// Metadata, or the form of DescribeTopicPartitions. See docs/design/clients.md#responses-share-encoded-topics.

import (
	"encoding/binary"
	"sync"
	"sync/atomic"

	"yakt/controller/image"
	"yakt/controller/query"
)

const (
	// maxEncodedBytes limits the memory of encodedTopics. About 300,000 partitions with three replicas fit.
	maxEncodedBytes = 32 << 20
	// entryOverhead is an estimate of the bytes that an entry takes whatever the size of its topic.
	entryOverhead = 256
)

// Topics keeps the encoded topics for the latest state of the brokers. The zero value is ready, and
// any goroutine may use it.
type Topics struct {
	// latest belongs to the state of the brokers in the image of the latest request.
	latest atomic.Pointer[encodedTopics]
}

// For returns the encoded topics that belong to the brokers of an image. The leaders and the offline replicas in a
// response depend on the brokers, so the first request after a change of them starts with an empty cache.
func (t *Topics) For(img *image.Image) query.Encoded {
	brokers := img.BrokerState()
	cache := t.latest.Load()
	if cache == nil || cache.brokers != brokers {
		cache = &encodedTopics{brokers: brokers, topics: map[uint64]encodedTopic{}}
		t.latest.Store(cache)
	}
	return cache
}

// encodedTopics is the cache for one state of the brokers. It implements query.Encoded for any goroutine.
//
// An entry counts only for the very *image.Topic that it was made from. Each change of a topic creates
// another one, so no entry can be stale.
type encodedTopics struct {
	// brokers is the state of the brokers with which all entries were encoded.
	brokers image.BrokerState

	// mu protects the fields below.
	mu sync.Mutex
	// topics has each entry under its encodedKey.
	topics map[uint64]encodedTopic
	// bytes is the sum of the costs of all entries.
	bytes int
}

// encodedTopic is one state of a topic in one layout.
type encodedTopic struct {
	topic  *image.Topic
	layout int16
	bytes  []byte
}

// encodedKey returns the key of an entry, from the first half of the topic's id and the layout. Different entries with
// the same key replace each other, as a newer state of a topic does with an older one.
func encodedKey(t *image.Topic, layout int16) uint64 {
	return binary.LittleEndian.Uint64(t.ID[:]) + uint64(layout)
}

// cost estimates the memory that an entry takes. The bytes count twice, because the entry also keeps its topic in
// memory, which the image may no longer have.
func (e encodedTopic) cost() int { return entryOverhead + 2*len(e.bytes) }

// Get returns this very state of a topic in a layout, or nil. It implements query.Encoded.
func (e *encodedTopics) Get(t *image.Topic, layout int16) []byte {
	e.mu.Lock()
	found := e.topics[encodedKey(t, layout)]
	e.mu.Unlock()

	if found.topic != t || found.layout != layout {
		return nil
	}
	return found.bytes
}

// Put keeps an encoded topic, unless it alone exceeds the limit. It implements query.Encoded.
func (e *encodedTopics) Put(t *image.Topic, layout int16, encoded []byte) {
	added := encodedTopic{topic: t, layout: layout, bytes: encoded}
	if added.cost() > maxEncodedBytes {
		return
	}
	key := encodedKey(t, layout)

	e.mu.Lock()
	defer e.mu.Unlock()

	if replaced, ok := e.topics[key]; ok {
		e.bytes -= replaced.cost()
	}
	e.topics[key] = added
	e.bytes += added.cost()
	e.evict()
}

// evict removes entries until the rest is within the limit. The caller holds mu.
//
// The order of a map makes the choice random. If a client reads all topics again and again, and not all of them fit,
// some are then still there the next time. Evicting the least recently used one would make each read a miss.
func (e *encodedTopics) evict() {
	for key, entry := range e.topics {
		if e.bytes <= maxEncodedBytes {
			return
		}
		delete(e.topics, key)
		e.bytes -= entry.cost()
	}
}
