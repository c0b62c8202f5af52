package workplan

// This file has helpers for the lists that plans and their messages use. A message names only the first few of a list,
// since a cluster can have a million partitions.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/query"
)

const (
	// maxNamedPartitions is the number of partitions that a query.NamedPartitions names. It only counts the others.
	maxNamedPartitions = 100
	// maxNamesInText is the number of names in one sentence.
	maxNamesInText = 10
)

// Without returns a list without some values. It never writes to the list, but returns the list itself if that has none
// of the values. So the caller must not write to the result either.
func Without[T comparable](list []T, values ...T) []T {
	unwanted := func(v T) bool { return slices.Contains(values, v) }
	if !slices.ContainsFunc(list, unwanted) {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), unwanted)
}

// AddNamed counts a partition in a list, and names it with a reason if the list has room.
func AddNamed(list *query.NamedPartitions, t *image.Topic, id int32, reason string) {
	list.Count++
	if len(list.First) < maxNamedPartitions {
		list.First = append(list.First, query.NamedPartition{Topic: t.Name, Partition: id, Reason: reason})
	}
}

// JoinFirst lists the first few names for a sentence, and says how many more there are.
func JoinFirst(names []string) string {
	if len(names) > maxNamesInText {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamesInText], ", "), len(names)-maxNamesInText)
	}
	return strings.Join(names, ", ")
}

// joinFirstIDs is JoinFirst for the ids of brokers.
func joinFirstIDs(ids []int32) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = strconv.Itoa(int(id))
	}
	return JoinFirst(names)
}
