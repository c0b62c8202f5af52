package image

// This file stores the topics with their partitions, and replays the records that change them.
//
// A topic keeps its partitions in chunks, so a change of one partition copies only its topic's list of chunks and one
// chunk. Topics and chunks are copy-on-write like the trees: an edit changes in place only those that have its owner,
// see package cow.

import (
	"iter"
	"slices"
	"strings"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// Topic is one topic of one image. It is immutable.
type Topic struct {
	ID   records.UUID
	Name string

	// owner marks the edit that has created this version of the topic. Only that one may change it.
	owner         *cow.Owner
	numPartitions int
	// chunks has the partitions. The index is the partition id divided by chunkSize. A chunk without partitions is nil.
	chunks []*chunk
}

const (
	// chunkBits is the number of low bits of a partition id that choose its place in a chunk.
	chunkBits = 5
	// chunkSize is the number of partitions that an edit copies to change one of them. chunk.present has a bit for each.
	chunkSize = 1 << chunkBits

	// MaxPartitions is the largest number of partitions of a topic. It limits the memory that a
	// record with a wrong partition id can take.
	MaxPartitions = 1 << 24
)

// chunk holds up to chunkSize partitions with consecutive ids.
type chunk struct {
	// owner marks the edit that has created this version of the chunk. Only that one may change it.
	owner *cow.Owner
	// present has a bit for each element of partitions that exists. There can be gaps, because Apache's checkpoints
	// can have partitions in any order.
	present uint32
	// partitions is indexed by the partition id modulo chunkSize.
	partitions []partition
}

// NumPartitions returns the number of partitions.
func (t *Topic) NumPartitions() int { return t.numPartitions }

// Partition returns the partition with this id.
func (t *Topic) Partition(id int32) (Partition, bool) {
	p := t.find(id)
	if p == nil {
		return Partition{}, false
	}

	var view Partition
	p.expandInto(&view)
	return view, true
}

// Partitions iterates over the partitions by id.
func (t *Topic) Partitions() iter.Seq2[int32, Partition] { return t.PartitionsFrom(0) }

// PartitionsFrom iterates by id over the partitions whose ids are not less than first.
func (t *Topic) PartitionsFrom(first int32) iter.Seq2[int32, Partition] {
	return func(yield func(int32, Partition) bool) {
		var view Partition
		t.eachBetween(first, MaxPartitions, func(id int32, p *partition) bool {
			p.expandInto(&view)
			return yield(id, view)
		})
	}
}

// find returns the partition with this id, or nil. Callers must not modify it.
func (t *Topic) find(id int32) *partition {
	index := int(id) >> chunkBits
	if id < 0 || index >= len(t.chunks) {
		return nil
	}

	c := t.chunks[index]
	slot := id % chunkSize
	if c == nil || c.present&(1<<slot) == 0 {
		return nil
	}
	return &c.partitions[slot]
}

// each calls yield for all partitions by id. It returns false if yield has ended the iteration.
func (t *Topic) each(yield func(int32, *partition) bool) bool {
	return t.eachBetween(0, MaxPartitions, yield)
}

// eachBetween calls yield for the partitions whose id is at least from and less than below. It returns false if yield has
// ended the iteration.
func (t *Topic) eachBetween(from, below int32, yield func(int32, *partition) bool) bool {
	for index := int(from) >> chunkBits; index < len(t.chunks); index++ {
		c := t.chunks[index]
		firstID := int32(index) << chunkBits
		if firstID >= below {
			break
		}
		if c == nil {
			continue
		}

		// The range can begin and end inside a chunk.
		firstSlot := max(from-firstID, 0)
		endSlot := min(below-firstID, int32(len(c.partitions)))
		for slot := firstSlot; slot < endSlot; slot++ {
			if c.present&(1<<slot) == 0 {
				continue
			}
			if !yield(firstID+slot, &c.partitions[slot]) {
				return false
			}
		}
	}
	return true
}

// topics holds the topics of an image.
type topics struct {
	table topicTable
	// byMetric has the names with a '.' or '_', by metricKey. Metrics replace each '.' with a '_', so different topics
	// can have the same name there.
	byMetric cow.Map[string, string]
	// reassigning has the number of partitions that are being reassigned, by the name of each topic that has any.
	reassigning cow.Map[string, int]
	// lists has the lists of brokers and directories that the partitions share.
	lists listTables
	// counts summarizes the partitions. Each change of a partition must update it.
	counts counts
}

// Topic returns the topic with this id.
func (i *Image) Topic(id records.UUID) (*Topic, bool) {
	t, _ := i.topics.table.find(id)
	return t, t != nil
}

// TopicByName returns the topic with this name.
func (i *Image) TopicByName(name string) (*Topic, bool) { return i.topics.table.named(name) }

// Topics iterates over the topics by name.
func (i *Image) Topics() iter.Seq[*Topic] { return i.TopicsFrom("") }

// TopicsFrom iterates by name over the topics whose names are not less than name.
func (i *Image) TopicsFrom(name string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		i.topics.table.scanFrom(name, func(_ string, t *Topic) bool { return yield(t) })
	}
}

// NumTopics returns the number of topics.
func (i *Image) NumTopics() int { return i.topics.table.len() }

// CollidingTopics iterates over the other topics that have the same name in metrics, where each '.'
// is a '_'. Kafka refuses a new topic that collides.
func (i *Image) CollidingTopics(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		prefix := metricKey(name, "")
		cow.ScanFrom(&i.topics.byMetric, prefix, func(key, other string) bool {
			if !strings.HasPrefix(key, prefix) {
				return false
			}
			if other == name {
				return true // A topic does not collide with itself.
			}
			return yield(other)
		})
	}
}

// metricKey returns the name that a topic has in metrics, followed by a suffix. With the topic's own name as the suffix,
// that is its key in topics.byMetric. With an empty suffix, it is the prefix of the keys of all topics that collide with it.
func metricKey(topic, suffix string) string {
	var buf [keyBufferSize]byte
	key := appendKeyPart(buf[:0], strings.ReplaceAll(topic, ".", "_"))
	key = append(key, suffix...)
	return string(key)
}

// replayTopic adds a topic without partitions.
func (e *Edit) replayTopic(o *cow.Owner, r *records.Topic, offset int64) {
	all := &e.head.topics
	t := newSmallTopic(o, r.TopicID, r.Name)

	// The write is also the check for a duplicate. It need not be undone, because an edit is unusable after a failure.
	other := all.table.add(o, t)
	if other != nil && other.Name == t.Name {
		fail(r, offset, "topic %q exists already, with id %v", r.Name, other.ID)
	}
	if other != nil {
		fail(r, offset, "topic id %v is already that of %q", r.TopicID, other.Name)
	}

	if strings.ContainsAny(t.Name, "._") {
		cow.Set(&all.byMetric, o, metricKey(t.Name, t.Name), t.Name)
	}
	e.lastTopic = t
}

// replayRemoveTopic removes a topic with its partitions and its configs.
func (e *Edit) replayRemoveTopic(o *cow.Owner, r *records.RemoveTopic, offset int64) {
	all := &e.head.topics
	t, index := all.table.find(r.TopicID)
	if t == nil {
		fail(r, offset, "no topic has id %v", r.TopicID)
	}

	t.each(func(_ int32, p *partition) bool {
		all.counts.add(o, p, -1)
		return true
	})

	all.table.remove(o, index)
	cow.Delete(&all.byMetric, o, metricKey(t.Name, t.Name))
	cow.Delete(&all.reassigning, o, t.Name)
	cow.Delete(&e.head.configs, o, configKey(ConfigTopic, t.Name))

	// Otherwise a later record for the removed topic could still find it there.
	e.lastTopic = nil
}

// replayPartition adds a partition, or replaces the whole state of one that exists.
func (e *Edit) replayPartition(o *cow.Owner, r *records.Partition, offset int64) {
	if r.PartitionID < 0 || r.PartitionID >= MaxPartitions {
		fail(r, offset, "partition id %d", r.PartitionID)
	}

	t := e.writableTopic(o, r, r.TopicID, offset)
	if r.PartitionID > 0 && t.isSmall() {
		t = e.enlarge(o, t)
	}
	c := t.writableChunk(o, r.PartitionID)
	slot := int(r.PartitionID % chunkSize)
	p := newPartition(&e.head.topics.lists, o, r, offset)
	if slot >= len(c.partitions) {
		c.grow(slot + 1)
	}

	totals := &e.head.topics.counts
	isNew := c.present&(1<<slot) == 0
	if isNew {
		c.present |= 1 << slot
		t.numPartitions++
	} else {
		replaced := &c.partitions[slot]
		totals.add(o, replaced, -1)
		totals.addElection(replaced, r.Leader, r.LeaderRecoveryState)
	}

	e.head.topics.countReassignment(o, t.Name, &c.partitions[slot], &p)
	c.partitions[slot] = p
	totals.add(o, &p, 1)
	e.head.topics.listTopic(o, t.Name, &p, nil)
}

// grow extends the chunk to n partitions. It allocates only a quarter more, because most topics stay small. Doubling would
// waste the memory that a chunk saves by holding values instead of pointers.
func (c *chunk) grow(n int) {
	if n > cap(c.partitions) {
		capacity := min(chunkSize, n+n/4)
		c.partitions = append(make([]partition, 0, capacity), c.partitions...)
	}
	c.partitions = c.partitions[:n]
}

// replayPartitionChange changes a partition that exists.
func (e *Edit) replayPartitionChange(o *cow.Owner, r *records.PartitionChange, offset int64) {
	t := e.writableTopic(o, r, r.TopicID, offset)
	if t.find(r.PartitionID) == nil {
		fail(r, offset, "topic %q has no partition %d", t.Name, r.PartitionID)
	}

	c := t.writableChunk(o, r.PartitionID)
	p := &c.partitions[r.PartitionID%chunkSize]
	before := *p
	p.change(&e.head.topics.lists, o, r, offset)

	e.head.topics.counts.change(o, &before, p)
	e.head.topics.counts.addElection(&before, r.Leader, r.LeaderRecoveryState)
	e.head.topics.countReassignment(o, t.Name, &before, p)
	e.head.topics.listTopic(o, t.Name, p, before.replicas)
}

// replayClearELR removes the eligible leader replicas (KIP-966) of one topic, or of all if the record names none.
func (e *Edit) replayClearELR(o *cow.Owner, r *records.ClearELR, offset int64) {
	if r.TopicName != "" {
		t, ok := e.head.topics.table.named(r.TopicName)
		if !ok {
			fail(r, offset, "there is no topic %q", r.TopicName)
		}
		e.clearELR(o, r, t, offset)
		return
	}

	// The topics are collected first, because clearELR changes the table, and a scan does not allow that.
	for _, t := range slices.Collect(e.head.Topics()) {
		e.clearELR(o, r, t, offset)
	}
}

// clearELR removes the eligible leader replicas and the last known leaders of a topic. A partition that has neither does
// not change, and keeps its epoch.
func (e *Edit) clearELR(o *cow.Owner, r *records.ClearELR, t *Topic, offset int64) {
	t.each(func(id int32, p *partition) bool {
		x := p.getExtras()
		if x.elr == nil && x.lastKnownELR == nil {
			return true
		}

		// p may belong to an image, so the change goes to the edit's own version of it.
		before := *p
		c := e.writableTopic(o, r, t.ID, offset).writableChunk(o, id)
		after := &c.partitions[id%chunkSize]
		after.clearELR()

		e.head.topics.counts.change(o, &before, after)
		return true
	})
}

// writableTopic returns the topic with this id for changes in place. If there is none, the replay of r fails. If an image
// shares the topic, it puts a copy into the head.
func (e *Edit) writableTopic(o *cow.Owner, r records.Record, id records.UUID, offset int64) *Topic {
	if e.lastTopic != nil && e.lastTopic.ID == id {
		return e.lastTopic
	}

	table := &e.head.topics.table
	t, index := table.find(id)
	if t == nil {
		fail(r, offset, "no topic has id %v", id)
	}
	if t.owner != o {
		t = t.copyFor(o)
		table.replace(o, index, t)
	}
	e.lastTopic = t
	return t
}

// copyFor returns a copy of the topic that an owner may change. Unless the topic is small, the copy shares its chunks.
func (t *Topic) copyFor(o *cow.Owner) *Topic {
	if !t.isSmall() {
		return &Topic{ID: t.ID, Name: t.Name, owner: o, numPartitions: t.numPartitions, chunks: slices.Clone(t.chunks)}
	}
	small := newSmallTopic(o, t.ID, t.Name)
	small.copyOnlyChunk(t)
	return small
}

// writableChunk returns the chunk of a partition for changes in place. It creates one that is missing, and copies one that
// an image shares. The topic must be writable.
func (t *Topic) writableChunk(o *cow.Owner, id int32) *chunk {
	index := int(id) >> chunkBits
	for len(t.chunks) <= index {
		t.chunks = append(t.chunks, nil)
	}

	c := t.chunks[index]
	switch {
	case c == nil:
		t.chunks[index] = &chunk{owner: o}
	case c.owner != o:
		t.chunks[index] = &chunk{owner: o, present: c.present, partitions: slices.Clone(c.partitions)}
	}
	return t.chunks[index]
}
