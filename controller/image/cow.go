package image

// This file has the copy-on-write map in which an image keeps its state. Images and edits share the nodes of a tree.
// An edit copies a node before its first change, and from then on changes its own copy in place. So a change costs a
// few nodes however large the cluster is, and no reader of an earlier image ever sees it.

import (
	"cmp"
	"iter"

	"github.com/tidwall/btree"
)

// owner marks the nodes that one Edit has created since its last Image. The edit can modify only
// these nodes in place. Owners are compared by address, so the type must not have size zero: Go may
// give all such values the same address, and an edit would then change the nodes of an image.
type owner struct{ _ byte }

// treeDegree gives the nodes of a tree 15 to 31 entries. Topics have random ids, so nearly each new
// topic of a batch copies a node. Larger nodes cost more time and garbage, see BenchmarkNewTopics.
// Smaller nodes save no more time.
const treeDegree = 16

// tree is an ordered map with copy-on-write nodes. The zero value is empty. A copy of the struct is
// a version of the map: the next write under another owner copies the nodes that it changes.
type tree[K cmp.Ordered, V any] struct {
	// entries is nil until the first write.
	entries *btree.Map[K, V]
	// owner marks the edit that has written to the tree last. Only that one may change entries in place.
	owner *owner
}

// makeWritable gives the tree entries that o may change. Several goroutines can do this at once with their own copies
// of the tree.
func (t *tree[K, V]) makeWritable(o *owner) {
	if t.owner == o {
		return
	}

	if t.entries == nil {
		t.entries = btree.NewMap[K, V](treeDegree)
	} else {
		// btree.Map.Copy writes to its receiver. On the shared map that would be a data race, so it gets a private
		// copy of the map's struct.
		private := *t.entries
		t.entries = private.Copy()
	}
	t.owner = o
}

// set stores a value. It returns the value that it replaces, if there is one.
func (t *tree[K, V]) set(o *owner, key K, value V) (old V, replaced bool) {
	t.makeWritable(o)
	return t.entries.Set(key, value)
}

// delete removes a key, and reports whether the tree had it. If not, it copies nothing.
func (t *tree[K, V]) delete(o *owner, key K) bool {
	if _, ok := t.get(key); !ok {
		return false
	}
	t.makeWritable(o)
	t.entries.Delete(key)
	return true
}

func (t *tree[K, V]) get(key K) (V, bool) {
	if t.entries == nil {
		var zero V
		return zero, false
	}
	return t.entries.Get(key)
}

func (t *tree[K, V]) len() int {
	if t.entries == nil {
		return 0
	}
	return t.entries.Len()
}

// scan calls yield for all keys in order, until yield returns false.
func (t *tree[K, V]) scan(yield func(K, V) bool) {
	if t.entries != nil {
		t.entries.Scan(yield)
	}
}

// scanFrom calls yield in order for all keys that are not less than key.
func (t *tree[K, V]) scanFrom(key K, yield func(K, V) bool) {
	if t.entries != nil {
		t.entries.Ascend(key, yield)
	}
}

// values iterates over the values in the order of their keys.
func (t *tree[K, V]) values() iter.Seq[V] {
	entries := t.entries
	return func(yield func(V) bool) {
		if entries != nil {
			entries.Scan(func(_ K, v V) bool { return yield(v) })
		}
	}
}

// keyBufferSize is the size of the arrays on the stack in which keys are built. Only a longer key needs the heap for that.
const keyBufferSize = 64

// appendKeyPart appends a part of a composite key. Composite keys order like the lists of their parts, and different
// lists have different keys.
//
// A part ends with the bytes 0, 1. A zero inside it becomes 0, 0xff. So no text can look like the end of a part, and the
// end sorts before anything with which a longer part could go on.
func appendKeyPart(key []byte, part string) []byte {
	for i := range len(part) {
		key = append(key, part[i])
		if part[i] == 0 {
			key = append(key, 0xff)
		}
	}
	return append(key, 0, 1)
}
