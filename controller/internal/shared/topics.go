package shared

import (
	"encoding/binary"
	"sync"
	"sync/atomic"

	"yakt/controller/image"
	"yakt/controller/query"
)

// maxEncodedBytes limits the memory of encodedTopics. About 300,000 partitions with three replicas
// fit.
const maxEncodedBytes = 32 << 20

// encodedTopics keeps the topics of Metadata and DescribeTopicPartitions responses as bytes. It
// implements query.Encoded for any goroutine.
//
// An entry counts only for the very topic of the image that it was made from. Each change creates
// another topic, so no entry can be stale. The first request after a change of the brokers starts
// with an empty one.
type encodedTopics struct {
	brokers image.BrokerState

	mu     sync.Mutex
	topics map[uint64]encodedTopic // by encodedKey
	bytes  int
}

// encodedKey returns a key for an entry. Different entries with the same key replace each other.
func encodedKey(t *image.Topic, layout int16) uint64 {
	return binary.LittleEndian.Uint64(t.ID[:]) + uint64(layout)
}

type encodedTopic struct {
	topic  *image.Topic
	layout int16
	bytes  []byte
}

// cost returns the memory that an entry takes. It includes the topic, which the image may no longer
// have.
func (e encodedTopic) cost() int { return 256 + 2*len(e.bytes) }

// Get implements query.Encoded.
func (e *encodedTopics) Get(t *image.Topic, layout int16) []byte {
	e.mu.Lock()
	found := e.topics[encodedKey(t, layout)]
	e.mu.Unlock()
	if found.topic != t || found.layout != layout {
		return nil
	}
	return found.bytes
}

// Put implements query.Encoded. It removes random entries to make room. If a client reads all
// topics again and again, and not all of them fit, some are still there the next time.
func (e *encodedTopics) Put(t *image.Topic, layout int16, encoded []byte) {
	added := encodedTopic{t, layout, encoded}
	if added.cost() > maxEncodedBytes {
		return
	}
	key := encodedKey(t, layout)
	e.mu.Lock()
	defer e.mu.Unlock()
	if old, ok := e.topics[key]; ok {
		e.bytes -= old.cost()
	}
	e.topics[key] = added
	e.bytes += added.cost()
	for other, old := range e.topics {
		if e.bytes <= maxEncodedBytes {
			break
		}
		delete(e.topics, other)
		e.bytes -= old.cost()
	}
}

// Topics keeps the encoded topics for the latest state of the brokers. The zero value is ready, and
// any goroutine may use it.
type Topics struct{ latest atomic.Pointer[encodedTopics] }

// For returns the encoded topics that belong to the brokers of an image.
func (t *Topics) For(img *image.Image) query.Encoded {
	state := img.BrokerState()
	e := t.latest.Load()
	if e == nil || e.brokers != state {
		e = &encodedTopics{brokers: state, topics: map[uint64]encodedTopic{}}
		t.latest.Store(e)
	}
	return e
}
