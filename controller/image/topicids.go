package image

// This file finds a topic's name by its id, which each replay of a partition's change has to do.

import (
	"encoding/binary"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// topicIDs has the name of each topic, by id.
//
// Its main tree has the first half of an id as its key. A number lies in the tree's node, where each comparison of a
// string would wait for another place in memory. That wait was the largest cost of a fencing among many small topics.
type topicIDs struct {
	byFirstHalf cow.Map[uint64, namedHalf]
	// others has the topics whose first half was taken, by all 16 bytes. Random ids leave it empty.
	others cow.Map[string, string]
}

// namedHalf is the second half of a topic's id, with its name.
type namedHalf struct {
	secondHalf uint64
	name       string
}

func halvesOf(id records.UUID) (first, second uint64) {
	return binary.BigEndian.Uint64(id[:8]), binary.BigEndian.Uint64(id[8:])
}

func (t *topicIDs) get(id records.UUID) (name string, found bool) {
	first, second := halvesOf(id)
	if entry, ok := cow.Get(&t.byFirstHalf, first); ok && entry.secondHalf == second {
		return entry.name, true
	}
	return cow.Get(&t.others, string(id[:]))
}

// add stores the name of an id. If the id has a name already, it returns that one, and t is unusable afterwards.
func (t *topicIDs) add(o *cow.Owner, id records.UUID, name string) (other string, taken bool) {
	first, second := halvesOf(id)
	old, replaced := cow.Set(&t.byFirstHalf, o, first, namedHalf{secondHalf: second, name: name})
	switch {
	case !replaced:
		return cow.Get(&t.others, string(id[:]))
	case old.secondHalf == second:
		return old.name, true
	}

	cow.Set(&t.byFirstHalf, o, first, old)
	return cow.Set(&t.others, o, string(id[:]), name)
}

// delete removes an id that get finds.
func (t *topicIDs) delete(o *cow.Owner, id records.UUID) {
	if !cow.Delete(&t.others, o, string(id[:])) {
		first, _ := halvesOf(id)
		cow.Delete(&t.byFirstHalf, o, first)
	}
}
