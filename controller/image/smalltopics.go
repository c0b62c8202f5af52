package image

// This file keeps a topic with at most one partition in one allocation instead of four. Clusters with very many topics
// have mostly such topics, and the garbage collector's work grows with the number of objects.

import (
	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// newSmallTopic returns a topic without partitions that has room for partition 0.
func newSmallTopic(o *cow.Owner, id records.UUID, name string) *Topic {
	var memory struct {
		topic      Topic
		chunks     [1]*chunk
		chunk      chunk
		partitions [1]partition
	}
	memory.chunk = chunk{owner: o, partitions: memory.partitions[:0]}
	memory.chunks[0] = &memory.chunk
	memory.topic = Topic{ID: id, Name: name, owner: o, chunks: memory.chunks[:]}
	return &memory.topic
}

// isSmall reports whether the topic has no other partition than 0.
func (t *Topic) isSmall() bool { return len(t.chunks) == 1 && len(t.chunks[0].partitions) <= 1 }

// copyOnlyChunk copies the partition of a small topic, if it has one, into a new topic with an empty chunk.
func (t *Topic) copyOnlyChunk(small *Topic) {
	from, to := small.chunks[0], t.chunks[0]
	to.present = from.present
	to.partitions = append(to.partitions, from.partitions...)
	t.numPartitions = small.numPartitions
}

// enlarge replaces a small topic of the head with a writable one whose chunk is an allocation of its own. Later versions
// of the topic share that chunk, which would otherwise keep this version and all its other chunks in memory.
func (e *Edit) enlarge(o *cow.Owner, small *Topic) *Topic {
	t := &Topic{ID: small.ID, Name: small.Name, owner: o, chunks: []*chunk{{owner: o}}}
	t.copyOnlyChunk(small)

	table := &e.head.topics.table
	_, index := table.find(t.ID)
	table.replace(o, index, t)
	e.lastTopic = t
	return t
}
