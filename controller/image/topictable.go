package image

// This file finds topics by name and by id.
//
// The topics are in an array, and the maps by name and by id have only their indexes. A change of a partition replaces
// one element of the array, and neither searches among names nor writes to a map. So it costs nearly the same for any
// number of topics.

import (
	"encoding/binary"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// topicTable has the topics of an image.
type topicTable struct {
	// array has no gaps: the last topic takes the place of one that is removed. Its order has no meaning.
	array cow.Array[Topic]
	// byName has the index of each topic.
	byName cow.Map[string, int]
	// byFirstHalf has the indexes by the first half of the topics' ids. A number lies in the tree's node, whereas each
	// comparison of a string would wait for another place in memory.
	byFirstHalf cow.Map[uint64, int]
	// byWholeID has the topics whose first half was taken, by all 16 bytes. Random ids leave it empty.
	byWholeID cow.Map[string, int]
}

func firstHalf(id records.UUID) uint64 { return binary.BigEndian.Uint64(id[:]) }

func (table *topicTable) len() int { return cow.Len(&table.byName) }

func (table *topicTable) at(index int) *Topic { return cow.At(&table.array, index) }

// named returns the topic with a name.
func (table *topicTable) named(name string) (*Topic, bool) {
	index, ok := cow.Get(&table.byName, name)
	if !ok {
		return nil, false
	}
	return table.at(index), true
}

// find returns the topic with an id and its index, or nil.
func (table *topicTable) find(id records.UUID) (_ *Topic, index int) {
	if index, ok := cow.Get(&table.byFirstHalf, firstHalf(id)); ok {
		if t := table.at(index); t.ID == id {
			return t, index
		}
	}
	if index, ok := cow.Get(&table.byWholeID, string(id[:])); ok {
		return table.at(index), index
	}
	return nil, 0
}

// scanFrom calls yield by name for the topics whose names are not less than first, until it returns false.
//
// Topics lie in memory in the order of their creation, so each costs a scan several cache misses in a row. It therefore takes
// them in batches, whose misses overlap.
func (table *topicTable) scanFrom(first string, yield func(name string, t *Topic) bool) {
	var batch [scanBatchSize]*Topic
	filled := 0
	yieldBatch := func() (goOn bool) {
		topics := batch[:filled]
		filled = 0
		prefetch(topics)
		for _, t := range topics {
			if !yield(t.Name, t) {
				return false
			}
		}
		return true
	}

	cow.ScanFrom(&table.byName, first, func(_ string, index int) bool {
		batch[filled] = table.at(index)
		filled++
		return filled < len(batch) || yieldBatch()
	})
	yieldBatch()
}

// scanBatchSize is about the number of cache misses that a processor can have outstanding.
const scanBatchSize = 16

// prefetch brings the first partition of each topic into the processor's cache. Go has no instruction for that. The result
// only keeps the compiler from dropping the reads.
//
//go:noinline
func prefetch(topics []*Topic) (unused int32) {
	var chunks [scanBatchSize]*chunk
	for i, t := range topics {
		if len(t.chunks) > 0 {
			chunks[i] = t.chunks[0]
		}
	}
	for _, c := range chunks {
		if c != nil && len(c.partitions) > 0 {
			unused += c.partitions[0].leader
		}
	}
	return unused
}

// scan is scanFrom for all topics.
func (table *topicTable) scan(yield func(name string, t *Topic) bool) { table.scanFrom("", yield) }

// add stores a new topic. If another one has its name or its id, add returns that one, and the table is unusable.
func (table *topicTable) add(o *cow.Owner, t *Topic) (other *Topic) {
	index := cow.Push(&table.array, o, t)
	if otherIndex, taken := cow.Set(&table.byName, o, t.Name, index); taken {
		return table.at(otherIndex)
	}
	if other, _ := table.find(t.ID); other != nil {
		return other
	}

	if otherIndex, taken := cow.Set(&table.byFirstHalf, o, firstHalf(t.ID), index); taken {
		cow.Set(&table.byFirstHalf, o, firstHalf(t.ID), otherIndex)
		cow.Set(&table.byWholeID, o, string(t.ID[:]), index)
	}
	return nil
}

// replace stores another version of the topic at an index.
func (table *topicTable) replace(o *cow.Owner, index int, t *Topic) {
	cow.Put(&table.array, o, index, t)
}

// remove removes the topic at an index.
func (table *topicTable) remove(o *cow.Owner, index int) {
	t := table.at(index)
	cow.Delete(&table.byName, o, t.Name)
	if !cow.Delete(&table.byWholeID, o, string(t.ID[:])) {
		cow.Delete(&table.byFirstHalf, o, firstHalf(t.ID))
	}

	last := cow.Pop(&table.array, o)
	if last == t {
		return
	}
	cow.Put(&table.array, o, index, last)
	cow.Set(&table.byName, o, last.Name, index)
	if _, ok := cow.Get(&table.byWholeID, string(last.ID[:])); ok {
		cow.Set(&table.byWholeID, o, string(last.ID[:]), index)
	} else {
		cow.Set(&table.byFirstHalf, o, firstHalf(last.ID), index)
	}
}
