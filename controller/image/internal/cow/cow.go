// Package cow has the copy-on-write map and array in which a metadata image keeps its state.
//
// Images and edits share the nodes of a [Map]. An edit copies a node before its first change, and from then on changes
// its own copy in place. A change therefore costs a few nodes however large the cluster is, and no reader of an earlier
// image ever sees it.
//
// # Why Map has no methods
//
// Go compiles all methods of a generic type again in each package that can reach the type, even through private fields.
// Most packages reach a Map through image.Image. With methods, or with a field of btree's type, each of them would
// compile about 1,500 functions of btree, which doubles the time of a build. Generic functions are compiled only where
// they are called, so this package has the style of the standard package maps. TestGenericsDoNotLeak checks the result.
package cow

import (
	"cmp"
	"iter"
	"unsafe"

	"github.com/tidwall/btree"
)

// Owner marks the nodes that one edit has created since it last produced an image. The edit can modify only
// these nodes in place. Owners are compared by address, so the type must not have size zero: Go may
// give all such values the same address, and an edit would then change the nodes of an image.
type Owner struct{ _ byte }

// degree gives the nodes of a tree 15 to 31 entries. Topics have random ids, so nearly each new
// topic of a batch copies a node. Larger nodes cost more time and garbage, see BenchmarkNewTopics.
// Smaller nodes save no more time.
const degree = 16

// Map is an ordered map with copy-on-write nodes. The zero value is empty. A copy of the struct is
// a version of the map: the next write under another owner copies the nodes that it changes.
type Map[K cmp.Ordered, V any] struct {
	// tree is a *btree.Map[K, V], or nil until the first write. The package comment says why its type is hidden.
	// An interface would be twice as large, and each new image copies more than a dozen maps.
	tree unsafe.Pointer
	// owner marks the edit that has written to the map last. Only that edit may change the tree in place.
	owner *Owner
}

// readable returns the tree of a map, or nil if the map has never been written.
func readable[K cmp.Ordered, V any](m *Map[K, V]) *btree.Map[K, V] {
	return (*btree.Map[K, V])(m.tree) // Only writable sets the field, and always to this type.
}

// writable returns a tree that o may change. Several goroutines can do this at once with their own copies of the map.
func writable[K cmp.Ordered, V any](m *Map[K, V], o *Owner) *btree.Map[K, V] {
	tree := readable(m)
	if m.owner == o {
		return tree
	}

	if tree == nil {
		tree = btree.NewMap[K, V](degree)
	} else {
		// btree.Map.Copy writes to its receiver. On the shared tree that would be a data race, so it gets a private
		// copy of the tree's struct.
		private := *tree
		tree = private.Copy()
	}
	m.tree = unsafe.Pointer(tree)
	m.owner = o
	return tree
}

// LastWriter returns the owner that has written to the map last, or nil. An owner writes nothing after its edit has
// produced an image, so a map has the same entries in two images if it has the same last writer.
func LastWriter[K cmp.Ordered, V any](m *Map[K, V]) *Owner { return m.owner }

// Set stores a value. It returns the value that it replaces, if there is one.
func Set[K cmp.Ordered, V any](m *Map[K, V], o *Owner, key K, value V) (old V, replaced bool) {
	return writable(m, o).Set(key, value)
}

// Delete removes a key, and reports whether the map had it. If not, it copies nothing.
func Delete[K cmp.Ordered, V any](m *Map[K, V], o *Owner, key K) bool {
	if _, ok := Get(m, key); !ok {
		return false
	}
	writable(m, o).Delete(key)
	return true
}

// Get returns the value of a key, and whether the map has the key.
func Get[K cmp.Ordered, V any](m *Map[K, V], key K) (V, bool) {
	tree := readable(m)
	if tree == nil {
		var zero V
		return zero, false
	}
	return tree.Get(key)
}

// Len returns the number of keys.
func Len[K cmp.Ordered, V any](m *Map[K, V]) int {
	tree := readable(m)
	if tree == nil {
		return 0
	}
	return tree.Len()
}

// Scan calls yield for all keys in order, until yield returns false.
func Scan[K cmp.Ordered, V any](m *Map[K, V], yield func(K, V) bool) {
	if tree := readable(m); tree != nil {
		tree.Scan(yield)
	}
}

// ScanFrom is [Scan] for the keys that are not less than first.
func ScanFrom[K cmp.Ordered, V any](m *Map[K, V], first K, yield func(K, V) bool) {
	if tree := readable(m); tree != nil {
		tree.Ascend(first, yield)
	}
}

// All iterates over the keys and values in the order of the keys.
func All[K cmp.Ordered, V any](m *Map[K, V]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { Scan(m, yield) }
}

// Values iterates over the values in the order of their keys.
func Values[K cmp.Ordered, V any](m *Map[K, V]) iter.Seq[V] {
	tree := readable(m)
	return func(yield func(V) bool) {
		if tree != nil {
			tree.Scan(func(_ K, v V) bool { return yield(v) })
		}
	}
}
