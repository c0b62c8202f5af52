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
		if !ok || fmt.Sprint(*got) != fmt.Sprint(*want) { // as text, an empty list equals a missing one
			return fmt.Errorf("the broker has the partition %+v, and the controller %+v", got, want)
		}
		delete(expected, id)
	}
	if len(expected) > 0 {
		return fmt.Errorf("the broker lacks %d of the controller's partitions", len(expected))
	}
	return nil
}

type partitionID struct {
	topic records.UUID
	index int32
}
