package workplan

// This file has helpers for the lists that plans and their messages use. A message names only the first few of a list,
// since a cluster can have a million partitions.

import (
	"strconv"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

const (
	// maxNamedPartitions is the number of partitions that a report.NamedPartitions names. It only counts the others.
	maxNamedPartitions = 100
	// maxNamesInText is the number of names in one sentence.
	maxNamesInText = 10
)

// AddNamed counts a partition in a list, and names it with a reason if the list has room.
func AddNamed(list *report.NamedPartitions, t *image.Topic, id int32, reason string) {
	list.Count++
	if len(list.First) < maxNamedPartitions {
		list.First = append(list.First, report.NamedPartition{Topic: t.Name, Partition: id, Reason: reason})
	}
}

// JoinFirst lists the first few names for a sentence, and says how many more there are.
func JoinFirst(names []string) string { return printed.List(names, maxNamesInText) }

// joinFirstIDs is JoinFirst for the ids of brokers.
func joinFirstIDs(ids []int32) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = strconv.Itoa(int(id))
	}
	return JoinFirst(names)
}
