package writer

// A committed record cannot be taken back. If brokers cannot replay it, they skip it, and their
// metadata differs from the controller's from then on. So the writer replays the records of each
// plan on an edit of the head first, and proposes them only if all of them fit. The head is the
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

// tryReplay adds records to the end of an edit. After an error the edit is unusable.
func tryReplay(edit *image.Edit, recs []records.Record) (err error) {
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

	for _, r := range recs {
		before := edit.View()
		if err := checkDirectories(before, r); err != nil {
			return err
		}
		edit.Replay(r, before.EndOffset())
	}
	return nil
}

// replay adds the records of a plan to the round's edit. head is the image on which the round began.
//
// All plans of a round share one edit, so that they copy each node of the image only once. A failed replay leaves
// that edit half changed, and it is then built again from the records of the earlier plans.
func (r *round) replay(head *image.Image, recs []records.Record) error {
	err := tryReplay(r.edit, recs)
	if err == nil {
		r.replayed = append(r.replayed, recs)
		return nil
	}

	r.edit = head.Edit()
	for _, earlier := range r.replayed {
		if err := tryReplay(r.edit, earlier); err != nil {
			panic(err) // The same records have fitted the same image before.
		}
	}
	return err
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
	return fmt.Errorf("%w: partition %s-%d changes from %d to %d replicas, but the record has no log directory ids",
		errUnreplayable, topic.Name, change.PartitionID, len(old.Replicas), len(change.Replicas))
}
