// Package image holds the cluster's metadata as an immutable value, and replays records on it.
//
// An [Image] is the state at one offset. It never changes, so any number of goroutines can read it
// for any time, and all reads are consistent. An [Edit] starts from an image and replays records.
// It belongs to one goroutine. [Edit.Image] returns the new state, and is cheap enough for a call
// after each operation. Several edits can start from the same image at the same time.
//
// All state is in copy-on-write maps and arrays (package cow). An edit modifies in place only the nodes
// that it has created since its last call of Image. An image shares its slices and pointers with
// later images, so callers must not write to them.
//
// Replay panics with a [*ReplayError] on a record that contradicts the image. A node that cannot
// follow the log must stop, or it would diverge from the other nodes. Like Apache Kafka, an image
// drops the unknown tagged fields of records.
//
// This file has the two types, and passes each record to its replay function. These are in the file
// of their subject, such as brokers.go. Their parameter o is the edit's current owner.
package image

import (
	"fmt"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// Image is the cluster's metadata at one offset, like Kafka's MetadataImage. It is immutable. The zero value is the
// empty cluster at offset 0.
type Image struct {
	// endOffset, epoch and timestamp are the position of the image in the log. See the methods of these names.
	endOffset int64
	epoch     int32
	timestamp int64

	// features has the level of each finalized feature that is on, by name.
	features cow.Map[string, int16]
	// brokers and controllers have the registrations, by node id.
	brokers     cow.Map[int32, *Broker]
	controllers cow.Map[int32, *records.RegisterController]
	topics      topics
	// configs has the configs of each resource that has any, by configKey.
	configs cow.Map[string, *resourceConfigs]
	// quotas has the client quotas of each entity that has any, by QuotaKey.
	quotas      cow.Map[string, *Quota]
	producerIDs producerIDs
	acls        acls
	// scram has the SCRAM credentials, by scramKey.
	scram cow.Map[string, *ScramCredential]
	// tokens has the delegation tokens, by token id.
	tokens cow.Map[string, *records.DelegationToken]
	quorum quorum
	// losses has the decoded keys about losses of metadata. It is nil until one of them is stored.
	losses *losses

	// stable is the image before the open metadata transaction, or nil if none is open.
	stable *Image
}

// EndOffset returns the offset after the last record of the image.
func (i *Image) EndOffset() int64 { return i.endOffset }

// Epoch returns the leader epoch of the last batch of the image.
func (i *Image) Epoch() int32 { return i.epoch }

// Timestamp returns the timestamp of the last batch, in milliseconds since the Unix epoch.
func (i *Image) Timestamp() int64 { return i.timestamp }

// Edit returns an edit that starts from the image. It does not write to the image, so several
// goroutines can call it at once.
func (i *Image) Edit() *Edit { return &Edit{head: *i, frozen: i} }

// With returns the image that some records would leave if they came next in the log. It panics like Replay.
func (i *Image) With(recs []records.Record) *Image {
	edit := i.Edit()
	for n, r := range recs {
		edit.Replay(r, i.endOffset+int64(n))
	}
	return edit.Image()
}

// Edit replays records on a copy of an image. It belongs to one goroutine.
type Edit struct {
	// head is the state after the records that the edit has replayed so far.
	head Image
	// owner marks the nodes that the edit has created since its last call of Image. No image has them yet, so the edit
	// may change them in place. It is nil if there are none.
	owner *cow.Owner
	// frozen is an immutable copy of the head. It is nil if the head has changed since the copy was made.
	frozen *Image
	// lastTopic is the topic that the edit has written last, or nil. It belongs to the current owner. It saves a search,
	// because the records of a topic are often adjacent.
	lastTopic *Topic
	// spareChanges is the memory into which each batch's PartitionChange records are decoded. An image keeps no part of such
	// a record. They would otherwise be most of a standby's garbage.
	spareChanges []records.PartitionChange
}

// maxSpareChanges limits the memory that an edit keeps to half a MiB. Most batches have fewer records.
const maxSpareChanges = 2048

// Image returns the current state. Later replays do not change it.
func (e *Edit) Image() *Image {
	if e.frozen == nil {
		head := e.head
		e.frozen = &head

		// The new image shares all nodes with the head. The edit gives up its right to change them in place, or the
		// next replay would change an image that other goroutines are reading.
		e.owner = nil
		e.lastTopic = nil
	}
	return e.frozen
}

// View returns the current state for reading until the next Replay, ReplayControl or Advance. It is
// free, whereas after [Edit.Image] each replay must copy the nodes that it changes.
func (e *Edit) View() *Image {
	if e.frozen != nil {
		return e.frozen
	}
	return &e.head
}

// beginWrite prepares a change of the head. It returns the owner of the nodes that the edit creates.
func (e *Edit) beginWrite() *cow.Owner {
	e.frozen = nil
	if e.owner == nil {
		e.owner = new(cow.Owner)
	}
	return e.owner
}

// Advance sets the position of the edit. It takes the offset after the last record, and the epoch
// and timestamp (in milliseconds) of the record's batch. Replay advances only the offset.
func (e *Edit) Advance(endOffset int64, epoch int32, timestamp int64) {
	e.beginWrite()
	e.head.endOffset = endOffset
	e.head.epoch = epoch
	e.head.timestamp = timestamp
}

// ReplayError is the value of Replay's panic. It does not contain the record, which can hold
// secrets.
type ReplayError struct{ message string }

// Error implements error.
func (e *ReplayError) Error() string { return e.message }

// fail ends the replay of a record that contradicts the image. It panics with a *ReplayError, and never returns.
func fail(r records.Record, offset int64, format string, args ...any) {
	reason := fmt.Sprintf(format, args...)
	panic(&ReplayError{fmt.Sprintf("image: cannot replay %T at offset %d: %s", r, offset, reason)})
}

// Replay applies the record at the offset. For all records of a checkpoint, the offset is the
// checkpoint's end offset - 1, as in Apache Kafka.
//
// Replay panics on a record that contradicts the image. The edit is then unusable. The image can
// share memory with the record, so the caller must not modify the record later.
func (e *Edit) Replay(r records.Record, offset int64) {
	o := e.beginWrite()
	switch r := r.(type) {
	case *records.RegisterBroker:
		e.replayRegisterBroker(o, r, offset)
	case *records.UnregisterBroker:
		e.replayUnregisterBroker(o, r, offset)
	case *records.FenceBroker:
		e.replayFencing(o, r, offset, r.ID, r.Epoch, true)
	case *records.UnfenceBroker:
		e.replayFencing(o, r, offset, r.ID, r.Epoch, false)
	case *records.BrokerRegistrationChange:
		e.replayBrokerRegistrationChange(o, r, offset)
	case *records.RegisterController:
		e.replayRegisterController(o, r)
	case *records.UnregisterController:
		e.replayUnregisterController(o, r, offset)
	case *records.Topic:
		e.replayTopic(o, r, offset)
	case *records.RemoveTopic:
		e.replayRemoveTopic(o, r, offset)
	case *records.Partition:
		e.replayPartition(o, r, offset)
	case *records.PartitionChange:
		e.replayPartitionChange(o, r, offset)
	case *records.ClearELR:
		e.replayClearELR(o, r, offset)
	case *records.Config:
		e.replayConfig(o, r)
		e.replayLosses(r)
	case *records.ClientQuota:
		e.replayClientQuota(o, r)
	case *records.ProducerIDs:
		e.replayProducerIDs(o, r, offset)
	case *records.AccessControlEntry:
		e.replayAccessControlEntry(o, r, offset)
	case *records.RemoveAccessControlEntry:
		e.replayRemoveAccessControlEntry(o, r, offset)
	case *records.UserScramCredential:
		e.replayUserScramCredential(o, r)
	case *records.RemoveUserScramCredential:
		e.replayRemoveUserScramCredential(o, r, offset)
	case *records.DelegationToken:
		e.replayDelegationToken(o, r)
	case *records.RemoveDelegationToken:
		e.replayRemoveDelegationToken(o, r)
	case *records.FeatureLevel:
		e.replayFeatureLevel(o, r, offset)
	case *records.BeginTransaction:
		e.replayBeginTransaction(r, offset)
	case *records.EndTransaction:
		e.replayEndTransaction(r, offset)
	case *records.AbortTransaction:
		e.replayAbortTransaction(r, offset)
	case *records.NoOp:
	case *records.ZkMigrationState:
		// Logs of clusters that came from ZooKeeper have it. Kafka 4.x ignores it.
	default:
		fail(r, offset, "unknown record type")
	}

	e.head.endOffset = max(e.head.endOffset, offset+1)
}

// ReplayBatch applies a data or control batch of the log and advances to its position. It panics if
// the batch does not start at the edit's end offset or is malformed, and in the cases of Replay.
//
// If a metadata transaction begins inside a batch, its stable image ends inside the batch too. No
// checkpoint can end there. Therefore controllers start a batch for each transaction.
func (e *Edit) ReplayBatch(b records.Batch) {
	offset := b.BaseOffset()
	if offset != e.head.endOffset {
		panic(fmt.Sprintf("image: gap or overlap in the metadata log: the next batch has offset %d and epoch %d, "+
			"but offset %d was expected", offset, b.LeaderEpoch(), e.head.endOffset))
	}

	e.beginWrite()
	if b.Control() {
		e.replayControlBatch(b, offset)
	} else {
		e.replayDataBatch(b, offset)
	}
}

// replayControlBatch applies a batch of control records that starts at baseOffset.
func (e *Edit) replayControlBatch(b records.Batch, baseOffset int64) {
	all, err := b.DecodeControl()
	if err != nil {
		panic(&ReplayError{"image: " + err.Error()})
	}

	for i, c := range all {
		e.ReplayControl(c, baseOffset+int64(i))
	}
	e.Advance(b.EndOffset(), b.LeaderEpoch(), b.Timestamp())
}

// replayDataBatch applies a batch of metadata records that starts at baseOffset.
func (e *Edit) replayDataBatch(b records.Batch, baseOffset int64) {
	if needed := min(b.Count(), maxSpareChanges); len(e.spareChanges) < needed {
		e.spareChanges = make([]records.PartitionChange, min(2*needed, maxSpareChanges))
	}
	all, err := b.DecodeUsing(e.spareChanges)
	if err != nil {
		panic(&ReplayError{"image: " + err.Error()})
	}

	for i, r := range all {
		offset := baseOffset + int64(i)
		e.Replay(r, offset)
		// Advance after each record, because a transaction inside the batch saves the position.
		e.Advance(offset+1, b.LeaderEpoch(), b.Timestamp())
	}
}
