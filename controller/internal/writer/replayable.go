package writer

// A committed record cannot be taken back. If brokers cannot replay it, they skip it, and their
// metadata differs from the controller's from then on. So the writer replays the records of each
// plan on a copy of the head first, and keeps that copy only if all of them fit. The head is the
// image of the metadata with all records that were planned before.

import (
	"errors"
	"fmt"

	"yakt/controller/image"
	"yakt/records"
)

// errUnreplayable marks the error of records that contradict the metadata. It is always a defect of
// the plan.
var errUnreplayable = errors.New("the records cannot be replayed")

// replayOnCopy returns an edit of the head that has the records. The head does not change.
func replayOnCopy(head *image.Image, recs []records.Record) (edit *image.Edit, err error) {
	// Replay panics with a ReplayError if a record contradicts the image. Any other panic goes on.
	defer func() {
		recovered := recover()
		switch cause := recovered.(type) {
		case nil:
		case *image.ReplayError:
			err = fmt.Errorf("%w: %w", errUnreplayable, cause)
		default:
			panic(cause)
		}
	}()

	edit = head.Edit()
	for i, r := range recs {
		if err := checkDirectories(edit.View(), r); err != nil {
			return nil, err
		}
		edit.Replay(r, head.EndOffset()+int64(i))
	}
	return edit, nil
}

// checkDirectories refuses a change of the number of replicas that does not list their directories.
// Kafka's PartitionRegistration throws an exception for it. An image accepts it, because older
// releases have committed such records, and their logs must open.
func checkDirectories(before *image.Image, r records.Record) error {
	change, ok := r.(*records.PartitionChange)
	if !ok || change.Replicas == nil {
		return nil
	}
	if len(change.Directories) > 0 || !before.MetadataVersion().HasDirectories() {
		return nil
	}

	topic, ok := before.Topic(change.TopicID)
	if !ok {
		return nil // The replay reports an unknown topic.
	}
	old, ok := topic.Partition(change.PartitionID)
	if !ok || len(old.Replicas) == len(change.Replicas) {
		return nil
	}
	return fmt.Errorf("%w: partition %s-%d changes from %d to %d replicas without their directories",
		errUnreplayable, topic.Name, change.PartitionID, len(old.Replicas), len(change.Replicas))
}
