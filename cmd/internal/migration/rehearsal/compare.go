package rehearsal

// A checkpoint has all metadata at one offset (KIP-630). This file compares one that Apache's controller has written
// with the records that YAKt produces after loading it. A difference means that a migration would lose or change metadata.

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
	// onlyInApache counts by their sums the records of the checkpoint that have no match in the image yet.
	onlyInApache := map[recordSum]int{}
	total := 0
	err = eachRecord(old, func(record records.Record) {
		onlyInApache[sumOf(record)]++
		total++
	})
	if err != nil {
		return "", err
	}

	onlyInImage := map[recordSum]records.Record{}
	for record := range img.Records() {
		sum := sumOf(record)
		switch onlyInApache[sum] {
		case 0:
			onlyInImage[sum] = record
		case 1:
			delete(onlyInApache, sum)
		default:
			onlyInApache[sum]--
		}
	}

	if len(onlyInApache) > 0 || len(onlyInImage) > 0 {
		return "", differenceError(old, onlyInApache, onlyInImage)
	}
	return fmt.Sprintf("All %d records of Apache's checkpoint at offset %d are the same in YAKt.",
		total, old.Checkpoint.EndOffset), nil
}

// differenceError counts the differences, and names a few of each side. It reads the checkpoint again for that.
func differenceError(old *migrate.Apache, onlyInApache map[recordSum]int, onlyInImage map[recordSum]records.Record) error {
	var missing []string
	err := eachRecord(old, func(record records.Record) {
		if onlyInApache[sumOf(record)] > 0 && len(missing) < shownDifferences {
			missing = append(missing, describeRecord(record))
		}
	})
	if err != nil {
		return err
	}

	var extra []string
	for _, record := range onlyInImage {
		if len(extra) < shownDifferences {
			extra = append(extra, describeRecord(record))
		}
	}
	return fmt.Errorf("YAKt's metadata is missing %d records of Apache's checkpoint at offset %d, and has %d records that are not in the "+
		"checkpoint; report this. Missing: %s. Extra: %s",
		len(onlyInApache), old.Checkpoint.EndOffset, len(onlyInImage),
		strings.Join(missing, ", "), strings.Join(extra, ", "))
}

// eachRecord calls visit with each record of Apache's newest checkpoint.
func eachRecord(old *migrate.Apache, visit func(records.Record)) error {
	file, err := old.OpenCheckpoint()
	if err != nil {
		return err
	}
	defer file.Close()
	return datadir.EachRecord(file, visit)
}

// sumOf returns the same sum for records that mean the same. It encodes them all for one metadata.version, whatever
// version they were written in.
func sumOf(record records.Record) recordSum {
	record = normalized(record)
	version := records.VersionOf(record, records.LatestMetadataVersion)
	encoded, err := records.AppendRecord(nil, record, version)
	if err != nil {
		encoded = fmt.Append(nil, record) // The record has a value that no version can encode.
	}
	return sha256.Sum256(encoded)
}

// normalized returns a record whose lists are sorted, if their order has no meaning. It does not change its argument.
func normalized(record records.Record) records.Record {
	byName := func(a, b records.FeatureRange) int { return strings.Compare(a.Name, b.Name) }
	byType := func(a, b records.QuotaEntity) int { return strings.Compare(a.Type, b.Type) }
	byListener := func(a, b records.Endpoint) int { return strings.Compare(a.Name, b.Name) }

	switch record := record.(type) {
	case *records.RegisterBroker:
		sorted := *record
		sorted.Features = slices.SortedFunc(slices.Values(record.Features), byName)
		sorted.EndPoints = slices.SortedFunc(slices.Values(record.EndPoints), byListener)
		return &sorted
	case *records.RegisterController:
		sorted := *record
		sorted.Features = slices.SortedFunc(slices.Values(record.Features), byName)
		sorted.EndPoints = slices.SortedFunc(slices.Values(record.EndPoints), byListener)
		return &sorted
	case *records.ClientQuota:
		sorted := *record
		sorted.Entity = slices.SortedFunc(slices.Values(record.Entity), byType)
		return &sorted
	}
	return record
}

// describeRecord returns the type and the name of a record. It prints no values, because they may be secrets.
func describeRecord(record records.Record) string {
	switch record := record.(type) {
	case *records.Topic:
		return "topic " + record.Name
	case *records.Partition:
		return fmt.Sprintf("partition %d of topic %v", record.PartitionID, record.TopicID)
	case *records.Config:
		return fmt.Sprintf("config %s of %q", record.Name, record.ResourceName)
	case *records.FeatureLevel:
		return fmt.Sprintf("feature %s at level %d", record.Name, record.Level)
	case *records.RegisterBroker:
		return fmt.Sprintf("broker %d", record.BrokerID)
	}
	return record.APIKey().String()
}
