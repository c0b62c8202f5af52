package cow

import "unsafe"

const (
	// nodeBits is the number of bits of an index that choose among the children of one node of an Array.
	nodeBits = 4
	// nodeSize is that number of children. Changes are scattered, so nearly each one copies a node, which must be small.
	nodeSize = 1 << nodeBits
)

// Array is a list of pointers with copy-on-write nodes. The zero value is empty. As with a [Map], a copy of the struct is
// a version of the list.
//
// It is a tree in which the digits of an index are the path to its element. So it compares no keys, and a change copies
// at most one small node for each digit: five for a million elements.
type Array[T any] struct {
	root *node
	// levels is the number of nodes on the path from the root to an element.
	levels int
	length int
}

// node is one node of an Array.
type node struct {
	owner *Owner
	// children are of the type *T in the lowest level, and *node above it.
	children [nodeSize]unsafe.Pointer
}

// digit returns the child that leads to an index, in a level of the tree. The lowest level is 0.
func digit(index, level int) int { return (index >> (level * nodeBits)) & (nodeSize - 1) }

// writableNode returns a node that o may change. It creates one that is missing, and copies one that an image shares.
func writableNode(n *node, o *Owner) *node {
	switch {
	case n == nil:
		return &node{owner: o}
	case n.owner != o:
		return &node{owner: o, children: n.children}
	}
	return n
}

// At returns the element at an index, which must exist.
func At[T any](a *Array[T], index int) *T {
	n := a.root
	for level := a.levels - 1; level > 0; level-- {
		n = (*node)(n.children[digit(index, level)])
	}
	return (*T)(n.children[digit(index, 0)])
}

// Put replaces the element at an index, which must exist.
func Put[T any](a *Array[T], o *Owner, index int, element *T) {
	a.root = writableNode(a.root, o)
	n := a.root
	for level := a.levels - 1; level > 0; level-- {
		link := &n.children[digit(index, level)]
		n = writableNode((*node)(*link), o)
		*link = unsafe.Pointer(n)
	}
	n.children[digit(index, 0)] = unsafe.Pointer(element)
}

// Push adds an element at the end, and returns its index.
func Push[T any](a *Array[T], o *Owner, element *T) (index int) {
	index = a.length
	if a.levels == 0 || index == 1<<(a.levels*nodeBits) {
		// The full tree becomes the first child of a new root.
		a.root = &node{owner: o, children: [nodeSize]unsafe.Pointer{unsafe.Pointer(a.root)}}
		a.levels++
	}
	a.length++
	Put(a, o, index, element)
	return index
}

// Pop removes the last element, which must exist, and returns it. The nodes stay for later elements.
func Pop[T any](a *Array[T], o *Owner) *T {
	index := a.length - 1
	last := At(a, index)
	Put(a, o, index, nil)
	a.length--
	return last
}
