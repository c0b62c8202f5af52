package image

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"yakt/records"
)

// Topic is one topic of one image. It is immutable.
type Topic struct {
	ID   records.UUID
	Name string

	owner         *owner
	numPartitions int
	chunks        []*chunk // by partition id / chunkSize; nil for a chunk without partitions
}

const (
	chunkSize = 32 // number of partitions that an edit copies to change one of them
	chunkBits = 5

	// MaxPartitions is the largest number of partitions of a topic. It limits the memory that a
	// record with a wrong partition id can take.
	MaxPartitions = 1 << 24
)

// chunk holds up to chunkSize partitions with consecutive ids.
type chunk struct {
	owner      *owner
	present    uint32 // one bit for each id, because Apache's checkpoints can have partitions in any order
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
	var v Partition
	p.expandInto(&v)
	return v, true
}

// Partitions iterates over the partitions by id.
func (t *Topic) Partitions() iter.Seq2[int32, Partition] { return t.PartitionsFrom(0) }

// PartitionsFrom iterates by id over the partitions whose ids are not less than first.
func (t *Topic) PartitionsFrom(first int32) iter.Seq2[int32, Partition] {
	return func(yield func(int32, Partition) bool) {
		var v Partition
		t.eachBetween(first, MaxPartitions, func(id int32, p *partition) bool {
			p.expandInto(&v)
			return yield(id, v)
		})
	}
}

// find returns the partition with this id, or nil. Callers must not modify it.
func (t *Topic) find(id int32) *partition {
	n := int(id) >> chunkBits
	if id < 0 || n >= len(t.chunks) {
		return nil
	}
	c := t.chunks[n]
	if i := id % chunkSize; c != nil && c.present&(1<<i) != 0 {
		return &c.partitions[i]
	}
	return nil
}

func (t *Topic) each(yield func(int32, *partition) bool) bool {
	return t.eachBetween(0, MaxPartitions, yield)
}

// eachBetween is each for the partitions whose id is at least from and less than below.
func (t *Topic) eachBetween(from, below int32, yield func(int32, *partition) bool) bool {
	for n := int(from) >> chunkBits; n < len(t.chunks); n++ {
		c, base := t.chunks[n], int32(n)<<chunkBits
		if base >= below {
			break
		}
		if c == nil {
			continue
		}
		for i := max(from-base, 0); i < min(below-base, int32(len(c.partitions))); i++ {
			if c.present&(1<<i) != 0 && !yield(base+i, &c.partitions[i]) {
				return false
			}
		}
	}
	return true
}

// topics holds the topics of an image.
type topics struct {
	byName tree[string, *Topic]
	byID   tree[string, string] // names; the key is the id's 16 bytes
	// byMetric has the names with a '.' or '_', by their name in metrics. Metrics replace each '.'
	// with a '_', so different topics can have the same name there.
	byMetric tree[string, string]
	lists    listTables
	counts   counts
}

// Topic returns the topic with this id.
func (i *Image) Topic(id records.UUID) (*Topic, bool) {
	name, ok := i.topics.byID.get(string(id[:]))
	if !ok {
		return nil, false
	}
	return i.topics.byName.get(name)
}

// TopicByName returns the topic with this name.
func (i *Image) TopicByName(name string) (*Topic, bool) { return i.topics.byName.get(name) }

// Topics iterates over the topics by name.
func (i *Image) Topics() iter.Seq[*Topic] { return i.topics.byName.values() }

// TopicsFrom iterates by name over the topics whose names are not less than name.
func (i *Image) TopicsFrom(name string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		i.topics.byName.scanFrom(name, func(_ string, t *Topic) bool { return yield(t) })
	}
}

// NumTopics returns the number of topics.
func (i *Image) NumTopics() int { return i.topics.byName.len() }

// CollidingTopics iterates over the other topics that have the same name in metrics, where each '.'
// is a '_'. Kafka refuses a new topic that collides.
func (i *Image) CollidingTopics(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		prefix := metricKey(name, "")
		i.topics.byMetric.scanFrom(prefix, func(key, other string) bool {
			if !strings.HasPrefix(key, prefix) {
				return false
			}
			return other == name || yield(other)
		})
	}
}

// metricKey returns the key of a topic in topics.byMetric. Without the name, it returns the prefix
// of the keys of all topics that collide with the one called like.
func metricKey(like, name string) string {
	var buf [64]byte
	key := appendKeyPart(buf[:0], strings.ReplaceAll(like, ".", "_"))
	return string(append(key, name...))
}

// EachPartition calls yield for each partition, by topic name and id, until yield returns false. It
// allocates nothing, so use it for large scans. p is valid only until yield returns.
func (i *Image) EachPartition(yield func(t *Topic, id int32, p *Partition) bool) {
	var v Partition
	i.topics.byName.scan(func(_ string, t *Topic) bool {
		return t.each(func(id int32, p *partition) bool {
			p.expandInto(&v)
			return yield(t, id, &v)
		})
	})
}

// EachPartitionOfBroker is EachPartition for the partitions that can change with the broker's
// state. The broker is their leader, an in-sync replica, or an eligible or last known leader
// replica. The scan ends after the last of them, and costs nothing if there are none.
func (i *Image) EachPartitionOfBroker(broker int32, yield func(t *Topic, id int32, p *Partition) bool) {
	i.EachPartitionOfBrokerFrom(Place{}, broker, yield)
}

// Place is a position in the order of EachPartition. It needs no partition at this position. The
// zero value is the start.
type Place struct {
	Topic     string
	Partition int32
}

// EachPartitionOfBrokerFrom is EachPartitionOfBroker with another start. After the last partition
// it continues with the first one and ends at its start, so it visits all partitions.
func (i *Image) EachPartitionOfBrokerFrom(from Place, broker int32, yield func(t *Topic, id int32, p *Partition) bool) {
	left := i.topics.counts.dependent(broker)
	if left == 0 {
		return
	}
	var v Partition
	var topic *Topic
	visit := func(id int32, p *partition) bool {
		if !p.dependsOn(broker) {
			return true
		}
		left--
		p.expandInto(&v)
		return yield(topic, id, &v) && left > 0
	}
	more := true
	i.topics.byName.scanFrom(from.Topic, func(name string, t *Topic) bool {
		topic = t
		if name == from.Topic {
			more = t.eachBetween(from.Partition, MaxPartitions, visit)
		} else {
			more = t.each(visit)
		}
		return more
	})
	if !more || from == (Place{}) {
		return
	}
	i.topics.byName.scan(func(name string, t *Topic) bool {
		topic = t
		if name >= from.Topic {
			if name == from.Topic {
				t.eachBetween(0, from.Partition, visit)
			}
			return false
		}
		return t.each(visit)
	})
}

func (p *partition) dependsOn(broker int32) bool {
	return p.leader == broker || p.isr.has(broker) ||
		p.extras != nil && (p.extras.elr.has(broker) || p.extras.lastKnownELR.has(broker))
}

// EachLeaderless is EachPartition for the partitions without a leader.
func (i *Image) EachLeaderless(yield func(t *Topic, id int32, p *Partition) bool) {
	i.EachPartitionOfBroker(records.NoLeader, yield)
}

// EachUnpreferred is EachPartition for the partitions that their preferred leader does not lead. It
// starts at a place. While there are no such partitions, it costs nothing.
func (i *Image) EachUnpreferred(from Place, yield func(t *Topic, id int32, p *Partition) bool) {
	var v Partition
	left := i.topics.counts.unpreferred
	i.topics.byName.scanFrom(from.Topic, func(name string, t *Topic) bool {
		first := int32(0)
		if name == from.Topic {
			first = from.Partition
		}
		return left > 0 && t.eachBetween(first, MaxPartitions, func(id int32, p *partition) bool {
			if !p.unpreferred() {
				return true
			}
			left--
			p.expandInto(&v)
			return yield(t, id, &v) && left > 0
		})
	})
}

func (e *Edit) replayTopic(o *owner, r *records.Topic, offset int64) {
	ts := &e.head.topics
	t := &Topic{ID: r.TopicID, Name: r.Name, owner: o}
	if other, ok := ts.byName.set(o, t.Name, t); ok {
		fail(r, offset, "topic %q exists already, with id %v", r.Name, other.ID)
	}
	if name, ok := ts.byID.set(o, string(t.ID[:]), t.Name); ok {
		fail(r, offset, "topic id %v is already that of %q", r.TopicID, name)
	}
	if strings.ContainsAny(t.Name, "._") {
		ts.byMetric.set(o, metricKey(t.Name, t.Name), t.Name)
	}
	e.lastTopic = t
}

func (e *Edit) replayRemoveTopic(o *owner, r *records.RemoveTopic, offset int64) {
	ts := &e.head.topics
	t, ok := e.head.Topic(r.TopicID)
	if !ok {
		fail(r, offset, "no topic has id %v", r.TopicID)
	}
	t.each(func(_ int32, p *partition) bool {
		ts.counts.add(o, p, -1)
		return true
	})
	ts.byName.delete(o, t.Name)
	ts.byID.delete(o, string(r.TopicID[:]))
	ts.byMetric.delete(o, metricKey(t.Name, t.Name))
	e.head.configs.delete(o, configKey(ConfigTopic, t.Name))
	e.lastTopic = nil
}

func (e *Edit) replayPartition(o *owner, r *records.Partition, offset int64) {
	if r.PartitionID < 0 || r.PartitionID >= MaxPartitions {
		fail(r, offset, "partition id %d", r.PartitionID)
	}
	t := e.writableTopic(o, r, r.TopicID, offset)
	c, i := t.writableChunk(o, r.PartitionID), int(r.PartitionID%chunkSize)
	p := newPartition(&e.head.topics.lists, o, r, offset)
	if i >= len(c.partitions) {
		c.grow(i + 1)
	}
	if c.present&(1<<i) == 0 {
		c.present |= 1 << i
		t.numPartitions++
	} else {
		e.head.topics.counts.add(o, &c.partitions[i], -1)
		e.head.topics.counts.addElection(&c.partitions[i], r.Leader, r.LeaderRecoveryState)
	}
	c.partitions[i] = p
	e.head.topics.counts.add(o, &p, 1)
}

// grow extends the chunk to n partitions. It allocates few spare ones, because most topics stay
// small. Doubling would waste the memory that chunks of values save.
func (c *chunk) grow(n int) {
	if n > cap(c.partitions) {
		c.partitions = append(make([]partition, 0, min(chunkSize, n+n/4)), c.partitions...)
	}
	c.partitions = c.partitions[:n]
}

func (e *Edit) replayPartitionChange(o *owner, r *records.PartitionChange, offset int64) {
	t := e.writableTopic(o, r, r.TopicID, offset)
	if t.find(r.PartitionID) == nil {
		fail(r, offset, "topic %q has no partition %d", t.Name, r.PartitionID)
	}
	p := &t.writableChunk(o, r.PartitionID).partitions[r.PartitionID%chunkSize]
	before := *p
	p.change(&e.head.topics.lists, o, r, offset)
	e.head.topics.counts.change(o, &before, p)
	e.head.topics.counts.addElection(&before, r.Leader, r.LeaderRecoveryState)
}

func (e *Edit) replayClearELR(o *owner, r *records.ClearELR, offset int64) {
	if r.TopicName != "" {
		t, ok := e.head.topics.byName.get(r.TopicName)
		if !ok {
			fail(r, offset, "there is no topic %q", r.TopicName)
		}
		e.clearELR(o, t)
		return
	}
	// A scan does not allow changes of the tree.
	for _, t := range slices.Collect(e.head.Topics()) {
		e.clearELR(o, t)
	}
}

func (e *Edit) clearELR(o *owner, t *Topic) {
	t.each(func(id int32, p *partition) bool {
		if x := p.getExtras(); x.elr != nil || x.lastKnownELR != nil {
			before := *p
			p = &e.makeTopicWritable(o, t).writableChunk(o, id).partitions[id%chunkSize]
			p.clearELR()
			e.head.topics.counts.change(o, &before, p)
		}
		return true
	})
}

// writableTopic returns the topic with this id for changes in place.
func (e *Edit) writableTopic(o *owner, r records.Record, id records.UUID, offset int64) *Topic {
	if e.lastTopic != nil && e.lastTopic.ID == id {
		return e.lastTopic
	}
	t, ok := e.head.Topic(id)
	if !ok {
		fail(r, offset, "no topic has id %v", id)
	}
	e.lastTopic = e.makeTopicWritable(o, t)
	return e.lastTopic
}

// makeTopicWritable returns the head's version of the topic for changes in place.
func (e *Edit) makeTopicWritable(o *owner, t *Topic) *Topic {
	if t.owner == o {
		return t
	}
	if e.lastTopic != nil && e.lastTopic.ID == t.ID {
		return e.lastTopic
	}
	c := *t
	c.owner = o
	c.chunks = slices.Clone(t.chunks)
	e.head.topics.byName.set(o, c.Name, &c)
	e.lastTopic = &c
	return &c
}

// writableChunk returns the chunk of the partition for changes in place, and creates it if
// necessary. The topic must be writable.
func (t *Topic) writableChunk(o *owner, id int32) *chunk {
	n := int(id) >> chunkBits
	for len(t.chunks) <= n {
		t.chunks = append(t.chunks, nil)
	}
	switch c := t.chunks[n]; {
	case c == nil:
		t.chunks[n] = &chunk{owner: o}
	case c.owner != o:
		t.chunks[n] = &chunk{owner: o, present: c.present, partitions: slices.Clone(c.partitions)}
	}
	return t.chunks[n]
}

// MetadataTopic is the name of the metadata log. An image never has a topic with this name.
const MetadataTopic = "__cluster_metadata"

// InternalTopic reports whether Kafka uses the topic itself. Clients see this as a flag.
func InternalTopic(name string) bool {
	return strings.HasPrefix(name, "__") && slices.Contains(InternalTopics(), name)
}

// InternalTopics returns the names of those topics.
func InternalTopics() []string {
	return []string{"__consumer_offsets", "__transaction_state", "__share_group_state"}
}

// maxTopicName is the longest name in bytes. The name of a partition's directory is longer by
// "-<partition>".
const maxTopicName = 249

// CheckTopicName returns an error if the name is not allowed. The error does not contain a name
// that is too long.
func CheckTopicName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("it is empty")
	case name == "." || name == "..":
		return fmt.Errorf("%q would name a directory", name)
	case len(name) > maxTopicName:
		return fmt.Errorf("it has %d bytes; at most %d are allowed", len(name), maxTopicName)
	case strings.ContainsFunc(name, func(r rune) bool { return !allowedInTopicName(r) }):
		return fmt.Errorf("%q has characters other than ASCII letters, digits, '.', '_' and '-'", name)
	}
	return nil
}

func allowedInTopicName(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '_' || r == '-'
}
