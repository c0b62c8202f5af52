package harness

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/records"
)

// maxDifferences limits the lines of DiffImages. The first ones usually show the cause.
const maxDifferences = 20

// DiffImages returns the records that only one of the images has, a line for each. It returns "" if
// the images are equal. Their positions may differ, and so may facts that no record holds, such as
// registration offsets.
func DiffImages(a, b *image.Image) string {
	if a == b {
		return ""
	}
	var lines []string
	compare := func(name string, x, y any) {
		if !reflect.DeepEqual(x, y) {
			lines = append(lines, fmt.Sprintf("%s: %+v, %+v", name, x, y))
		}
	}
	compare("kraft.version", a.KRaftVersion(), b.KRaftVersion())
	compare("voters", a.Voters(), b.Voters())
	compare("in a transaction", a.InTransaction(), b.InTransaction())
	first, second := comparableRecords(a), comparableRecords(b)
	if !slices.EqualFunc(first, second, sameRecord) {
		lines = append(lines, diffRecords(first, second)...)
	}
	if len(lines) > maxDifferences {
		lines = append(lines[:maxDifferences], fmt.Sprintf("and %d more", len(lines)-maxDifferences))
	}
	return strings.Join(lines, "\n")
}

// comparableRecords returns the records of an image, with the listeners of brokers in the order of their names.
// Apache's snapshots do not keep the order in which they were registered.
func comparableRecords(img *image.Image) []records.Record {
	all := slices.Collect(img.Records())
	for _, record := range all {
		if registration, ok := record.(*records.RegisterBroker); ok {
			byName := func(a, b records.Endpoint) int { return strings.Compare(a.Name, b.Name) }
			registration.EndPoints = slices.SortedStableFunc(slices.Values(registration.EndPoints), byName)
		}
	}
	return all
}

// sameRecord reports whether two records are equal. An image may have millions of partitions, and
// reflection is slow.
func sameRecord(a, b records.Record) bool {
	x, ok := a.(*records.Partition)
	if !ok {
		return reflect.DeepEqual(a, b)
	}
	y, ok := b.(*records.Partition)
	return ok && x.PartitionID == y.PartitionID && x.TopicID == y.TopicID &&
		x.Leader == y.Leader && x.LeaderEpoch == y.LeaderEpoch && x.PartitionEpoch == y.PartitionEpoch &&
		x.LeaderRecoveryState == y.LeaderRecoveryState &&
		slices.Equal(x.Replicas, y.Replicas) && slices.Equal(x.ISR, y.ISR) &&
		slices.Equal(x.RemovingReplicas, y.RemovingReplicas) && slices.Equal(x.AddingReplicas, y.AddingReplicas) &&
		slices.Equal(x.Directories, y.Directories) &&
		slices.Equal(x.EligibleLeaderReplicas, y.EligibleLeaderReplicas) &&
		slices.Equal(x.LastKnownELR, y.LastKnownELR)
}

// diffRecords returns the lines of a diff: "-" for records of the first list, "+" for the second.
func diffRecords(first, second []records.Record) []string {
	surplus := map[string]int{}
	for _, r := range second {
		surplus[recordLine(r)]++
	}
	var lines []string
	for _, r := range first {
		line := recordLine(r)
		if surplus[line] == 0 {
			lines = append(lines, "-"+line)
			continue
		}
		surplus[line]--
	}
	for _, r := range second {
		line := recordLine(r)
		if surplus[line] > 0 {
			lines = append(lines, "+"+line)
			surplus[line]--
		}
	}
	if len(lines) == 0 {
		return []string{"the same records in another order, or nil instead of an empty list"}
	}
	return lines
}

func recordLine(r records.Record) string {
	text, err := records.AppendJSON(nil, r, records.VersionOf(r, records.LatestMetadataVersion))
	if err != nil {
		return fmt.Sprintf("%T: %v", r, err)
	}
	return fmt.Sprintf("%T %s", r, text)
}
