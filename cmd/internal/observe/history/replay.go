package history

// This file gives the derivation of events the metadata as it was before each record. An event needs that to say what
// has changed, but the controller's own image is usually many batches further.

import (
	"slices"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

// maxChangedPartitions limits the partitions that a replayState keeps beside its image.
const maxChangedPartitions = 100_000

// replayState is the metadata before the next record.
//
// It replays records only when an event needs the image. The most frequent records do not: the creation of a topic,
// a change of an ISR, and the fencing of a broker. And the next pass over the queue starts from the controller's image
// again. So most batches are never replayed here.
type replayState struct {
	// scratch is memory that outlasts the state.
	*scratch
	// authors caches the decoded authors of batches.
	authors authorCache
	// lastOfBroker looks up the events of brokers that are stored already.
	lastOfBroker storedEvents

	// edit is the image as far as it has been replayed.
	edit *image.Edit
	// unreplayed has the batches that follow it, and whose events are done.
	unreplayed []records.Batch

	// brokers has the present registrations of the brokers. Everything else in it is out of date. The record of a broker
	// follows thousands of changes of partitions, and this image spares their replay.
	brokers *image.Image

	// records has those of the batch or transaction whose events are being derived. They follow the unreplayed batches.
	records []records.Record
	// base is the offset of the first of these records.
	base int64
	// replayed is how many of them the edit has.
	replayed int

	// changedPartitions has the partitions that have changed since the edit was last brought up to date for them.
	// As long as only partitions and brokers change, these and the edit give the present state of any partition without
	// a replay. It is nil after any other record.
	changedPartitions map[partitionID]*events.PartitionState
	// topics has the topics of these partitions.
	topics map[records.UUID]knownTopic
	// lastTopic is the topic of the partition that was looked up last. The next one usually has the same.
	lastTopic knownTopic
}

// knownTopic is a topic whose partitions have changed.
type knownTopic struct {
	*image.Topic
	// number stands for the topic in a partitionID, which makes that much faster to hash than the topic's id would.
	number int32
}

// partitionID identifies a partition within a replayState.
type partitionID struct {
	// topic is the number of a knownTopic.
	topic int32
	// id is the partition's index in that topic.
	id int32
}

// scratch is memory that the follower uses again and again. A returning broker changes so many
// partitions that their garbage would cost more than their events.
type scratch struct {
	// rows is the array for the events that are not stored yet. It is empty between two passes over the queue.
	rows []row
	// states has the partitions that these events point to.
	states []events.Partition
	// changes is the array for the changes of partitions of the current operation.
	changes []change
	// decoded is the array into which the PartitionChange records of the current batch are decoded.
	decoded []records.PartitionChange
}

// decode returns the records of a data batch. They are valid until the next call.
func (s *scratch) decode(b records.Batch) []records.Record {
	s.decoded = slices.Grow(s.decoded[:0], min(b.Count(), maxStates))
	return must(b.DecodeUsing(s.decoded[:cap(s.decoded)]))
}

// newState returns a state that starts at an image.
func (h *History) newState(img *image.Image) *replayState {
	return &replayState{
		scratch: &h.scratch, authors: authorCache{}, lastOfBroker: h.lastOfBroker, edit: img.Edit(), brokers: img,
	}
}

// skip moves the state past a batch whose records are not looked at.
func (s *replayState) skip(b records.Batch) {
	s.unreplayed = append(s.unreplayed, b)
	s.forgetPartitions()
}

// skipAborted moves the state past the batches of an aborted transaction. These can have records before its beginning
// or after its end, which do count. So only a replay tells the state of the brokers.
func (s *replayState) skipAborted(entries []entry) {
	for _, e := range entries {
		s.skip(e.batch)
	}
	s.image()
	s.brokers = s.edit.Image()
}

// pass moves the state past a record at an offset, unless that is a PartitionChange, for which there is partitionAt.
func (s *replayState) pass(r records.Record, offset int64) {
	switch r.(type) {
	case *records.RegisterBroker, *records.UnregisterBroker, *records.FenceBroker, *records.UnfenceBroker,
		*records.BrokerRegistrationChange:
		edit := s.brokers.Edit()
		edit.Replay(r, offset)
		s.brokers = edit.Image()
	case *records.NoOp:
	default:
		s.forgetPartitions()
	}
}

// begin takes the records of the next batch or transaction, of which the first has the offset base.
func (s *replayState) begin(next []records.Record, base int64) {
	s.records = next
	s.base = base
	s.replayed = 0
}

// end moves the state past the records of begin, which come from these entries.
func (s *replayState) end(entries []entry) {
	// Once the edit has some of the records, their batches can no longer be replayed as a whole.
	if s.replayed > 0 {
		s.imageAt(s.base + int64(len(s.records)))
		return
	}
	for _, e := range entries {
		s.unreplayed = append(s.unreplayed, e.batch)
	}
}

// image replays the batches whose events are done, and returns the result. It is valid until the next replay.
func (s *replayState) image() *image.Image {
	for _, b := range s.unreplayed {
		s.edit.ReplayBatch(b)
	}
	s.unreplayed = nil
	return s.edit.View()
}

// imageAt returns the metadata before an offset of the current records. It cannot go back, so after a call with a later
// offset it returns the metadata of that one. The result is valid until the next replay.
func (s *replayState) imageAt(offset int64) *image.Image {
	s.image()
	for s.base+int64(s.replayed) < offset {
		s.edit.Replay(s.records[s.replayed], s.base+int64(s.replayed))
		s.replayed++
	}
	return s.edit.View()
}

// forgetPartitions records a record that may create or delete partitions, so that partitionAt brings the image up to date again.
func (s *replayState) forgetPartitions() { s.changedPartitions = nil }

// partitionAt returns the name of a topic, and one of its partitions before an offset of the current records. The caller
// must apply the record at that offset to the partition, since the next call returns the same one.
func (s *replayState) partitionAt(offset int64, topicID records.UUID, id int32) (topic string, _ *events.PartitionState) {
	if s.changedPartitions == nil || len(s.changedPartitions) > maxChangedPartitions {
		s.imageAt(offset)
		s.changedPartitions = map[partitionID]*events.PartitionState{}
		s.topics = map[records.UUID]knownTopic{}
		s.lastTopic = knownTopic{}
	}
	if s.lastTopic.Topic == nil || s.lastTopic.ID != topicID {
		s.lastTopic = s.lookUpTopic(topicID)
	}

	key := partitionID{topic: s.lastTopic.number, id: id}
	state := s.changedPartitions[key]
	if state == nil {
		p, _ := s.lastTopic.Partition(id)
		state = &events.PartitionState{
			Leader:   p.Leader,
			Replicas: p.Replicas,
			ISR:      p.ISR,
			ELR:      p.ELR,
			Adding:   p.Adding,
			Removing: p.Removing,
		}
		s.changedPartitions[key] = state
	}
	return s.lastTopic.Name, state
}

// lookUpTopic returns a topic of the image, and gives it a number if it has none yet.
func (s *replayState) lookUpTopic(id records.UUID) knownTopic {
	known := s.topics[id]
	if known.Topic == nil {
		t, _ := s.edit.View().Topic(id)
		known = knownTopic{Topic: t, number: int32(len(s.topics))}
		s.topics[id] = known
	}
	return known
}
