package image

import (
	"cmp"
	"iter"

	"github.com/tidwall/btree"
)

// owner marks the nodes that one Edit has created since its last Image. The edit can modify only
// these nodes in place. Owners are compared by address, so the type must not have size zero.
type owner struct{ _ byte }

// treeDegree gives the nodes of a tree 15 to 31 entries. Topics have random ids, so nearly each new
// topic of a batch copies a node. Larger nodes cost more time and garbage, see BenchmarkNewTopics.
// Smaller nodes save no more time.
const treeDegree = 16

// tree is an ordered map with copy-on-write nodes. The zero value is empty. A copy of the struct is
// a version of the map: the next write under another owner copies the nodes that it changes.
type tree[K cmp.Ordered, V any] struct {
	entries *btree.Map[K, V]
	owner   *owner
}

// makeWritable makes the tree writable for o. Several goroutines can do this with their own copies of the
// tree. Therefore own copies the map's struct first, because btree.Map.Copy writes to its receiver.
func (t *tree[K, V]) makeWritable(o *owner) {
	switch {
	case t.owner == o:
	case t.entries == nil:
		t.entries = btree.NewMap[K, V](treeDegree)
		t.owner = o
	default:
		m := *t.entries
		t.entries = m.Copy()
		t.owner = o
	}
}

// set returns the value that it replaces, if there is one.
func (t *tree[K, V]) set(o *owner, key K, value V) (old V, replaced bool) {
	t.makeWritable(o)
	return t.entries.Set(key, value)
}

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

func (t *tree[K, V]) values() iter.Seq[V] {
	m := t.entries
	return func(yield func(V) bool) {
		if m != nil {
			m.Scan(func(_ K, v V) bool { return yield(v) })
		}
	}
}

// appendKeyPart appends a part of a composite key. Composite keys order like the lists of their parts,
// and different lists have different keys.
func appendKeyPart(key []byte, s string) []byte {
	for i := range len(s) {
		key = append(key, s[i])
		if s[i] == 0 {
			key = append(key, 0xff)
		}
	}
	return append(key, 0, 1)
}
