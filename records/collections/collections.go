// Package collections has the operations on maps and slices that the standard library lacks.
package collections

import (
	"cmp"
	"slices"
)

// Put sets an element of a map, and first makes the map if it is nil.
func Put[M ~map[K]V, K comparable, V any](m *M, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// Without returns a list without some values, in the same order. It never writes to the list, but returns the list itself
// if that contains none of the values. So the caller may append to the result, but must not change its elements.
func Without[T comparable](list []T, values ...T) []T {
	unwanted := func(v T) bool { return slices.Contains(values, v) }
	if !slices.ContainsFunc(list, unwanted) {
		return slices.Clip(list)
	}

	kept := make([]T, 0, len(list)-1)
	for _, v := range list {
		if !unwanted(v) {
			kept = append(kept, v)
		}
	}
	return kept
}

// Union returns the values of some lists in ascending order, each once. It changes none of the lists.
func Union[T cmp.Ordered](lists ...[]T) []T {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}
