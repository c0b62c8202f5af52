package replay

import (
	"fmt"

	"yakt/records"
)

// comparePartitions returns an error if the records of a broker's snapshot have other partitions than
// the controller's image of the log. Each side computes a partition from its changes, so the two can
// drift apart without any exception. A leader with another epoch can no longer change its ISR.
func comparePartitions(log Log, brokerSnapshot [][]byte) error {
	controller, err := log.image()
	if err != nil {
		return fmt.Errorf("the controller cannot read the log: %w", err)
	}
	expected := map[partitionID]*records.Partition{}
	for r := range controller.Stable().Records() {
		if p, ok := r.(*records.Partition); ok {
			expected[partitionID{p.TopicID, p.PartitionID}] = p
		}
	}

	for _, value := range brokerSnapshot {
		r, _, err := records.ReadRecord(value)
		if err != nil {
			return fmt.Errorf("the controller cannot read the broker's snapshot: %w", err)
		}
		got, ok := r.(*records.Partition)
		if !ok {
			continue
		}
		id := partitionID{got.TopicID, got.PartitionID}
		want, ok := expected[id]
		if !ok {
			return fmt.Errorf("the controller lacks the broker's partition %s", describe(got))
		}
		if describe(got) != describe(want) {
			return fmt.Errorf("the broker has the partition %s, and the controller %s", describe(got), describe(want))
		}
		delete(expected, id)
	}
	if len(expected) > 0 {
		return fmt.Errorf("the broker lacks %d of the controller's partitions", len(expected))
	}
	return nil
}

// describe returns a partition as text, in which an empty list equals a missing one.
//
// MIGRATING and UNASSIGNED both mean that the broker has yet to report a directory. A replica that was
// added before metadata.version tracked directories has the first in a broker and the second in the controller.
func describe(p *records.Partition) string {
	plain := *p
	plain.Directories = nil
	for _, dir := range p.Directories {
		if dir == records.DirectoryMigrating {
			dir = records.DirectoryUnassigned
		}
		plain.Directories = append(plain.Directories, dir)
	}
	return fmt.Sprintf("%+v", plain)
}

type partitionID struct {
	topic records.UUID
	index int32
}
