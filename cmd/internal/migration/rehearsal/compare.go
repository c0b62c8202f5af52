package rehearsal

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"yakt/cmd/internal/datadir"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// shownDifferences is the number of records that the comparison prints for each side.
const shownDifferences = 3

// recordSum identifies a record by its content.
type recordSum [sha256.Size]byte

// compareCheckpoint compares an image with Apache's checkpoint at the same offset, record by
// record. The order does not matter. It returns the result as a sentence, or the differences as an
// error.
//
// The sums of all records are in memory, not the records. A second pass finds those that differ.
func compareCheckpoint(old *migrate.Apache, img *image.Image) (result string, err error) {
	left := map[recordSum]int{}
	count := 0
	err = eachRecord(old, func(r records.Record) {
		left[sumOf(r)]++
		count++
	})
	if err != nil {
		return "", err
	}
	ours := map[recordSum]records.Record{}
	for r := range img.Records() {
		sum := sumOf(r)
		if left[sum] == 0 {
			ours[sum] = r
			continue
		}
		if left[sum]--; left[sum] == 0 {
			delete(left, sum)
		}
	}
	if len(left)+len(ours) == 0 {
		return fmt.Sprintf("All %d records of Apache's checkpoint at offset %d are the same in YAKt.",
			count, old.Checkpoint.EndOffset), nil
	}
	var theirs, own []string
	err = eachRecord(old, func(r records.Record) {
		if left[sumOf(r)] > 0 && len(theirs) < shownDifferences {
			theirs = append(theirs, describeRecord(r))
		}
	})
	if err != nil {
		return "", err
	}
	for _, r := range ours {
		if len(own) < shownDifferences {
			own = append(own, describeRecord(r))
		}
	}
	return "", fmt.Errorf("%d records of Apache's checkpoint at offset %d are missing, and %d others are there; "+
		"report this. Missing: %s. Others: %s", len(left), old.Checkpoint.EndOffset, len(ours),
		strings.Join(theirs, ", "), strings.Join(own, ", "))
}

// eachRecord calls see with each record of Apache's newest checkpoint.
func eachRecord(old *migrate.Apache, see func(records.Record)) error {
	file, err := old.OpenCheckpoint()
	if err != nil {
		return err
	}
	defer file.Close()
	return datadir.EachRecord(file, see)
}

// sumOf returns the same sum for records that mean the same.
func sumOf(r records.Record) recordSum {
	r = normalized(r)
	text, err := records.AppendRecord(nil, r, records.VersionOf(r, records.LatestMetadataVersion))
	if err != nil {
		text = fmt.Append(nil, r) // a value that no version has
	}
	return sha256.Sum256(text)
}

// normalized returns a record whose lists are in order, if their order has no meaning.
func normalized(r records.Record) records.Record {
	byName := func(a, b records.FeatureRange) int { return strings.Compare(a.Name, b.Name) }
	byType := func(a, b records.QuotaEntity) int { return strings.Compare(a.Type, b.Type) }
	byListener := func(a, b records.Endpoint) int { return strings.Compare(a.Name, b.Name) }
	switch r := r.(type) {
	case *records.RegisterBroker:
		c := *r
		c.Features = slices.SortedFunc(slices.Values(r.Features), byName)
		c.EndPoints = slices.SortedFunc(slices.Values(r.EndPoints), byListener)
		return &c
	case *records.RegisterController:
		c := *r
		c.Features = slices.SortedFunc(slices.Values(r.Features), byName)
		c.EndPoints = slices.SortedFunc(slices.Values(r.EndPoints), byListener)
		return &c
	case *records.ClientQuota:
		c := *r
		c.Entity = slices.SortedFunc(slices.Values(r.Entity), byType)
		return &c
	}
	return r
}

// describeRecord returns the type and the name of a record, without secrets.
func describeRecord(r records.Record) string {
	switch r := r.(type) {
	case *records.Topic:
		return "topic " + r.Name
	case *records.Partition:
		return fmt.Sprintf("partition %d of topic %v", r.PartitionID, r.TopicID)
	case *records.Config:
		return fmt.Sprintf("config %s of %q", r.Name, r.ResourceName)
	case *records.FeatureLevel:
		return fmt.Sprintf("feature %s at level %d", r.Name, r.Level)
	case *records.RegisterBroker:
		return fmt.Sprintf("broker %d", r.BrokerID)
	}
	return r.APIKey().String()
}
