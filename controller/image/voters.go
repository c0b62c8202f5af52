package image

// This file has what the log says about the controllers: the quorum, from control records (KIP-595, KIP-853), and the
// registrations of controllers, from metadata records (KIP-919).

import (
	"iter"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// quorum holds the state from control records. An aborted metadata transaction does not change it.
type quorum struct {
	// kraftVersion is the finalized kraft.version.
	kraftVersion int16
	// voters is the latest voter set, or nil.
	voters *records.KRaftVoters
	// leader is the latest LeaderChange, or nil if none has come since the checkpoint.
	leader *records.LeaderChange
	// continues is the latest place at which other controllers have continued the log, as after a migration or a
	// restore. It links to the earlier ones, and is nil if there is none.
	continues *records.Continuation
}

// KRaftVersion returns the finalized kraft.version.
func (i *Image) KRaftVersion() int16 { return i.quorum.kraftVersion }

// Voters returns the latest voter set in the log, or nil if there is none. Callers must not modify
// it.
func (i *Image) Voters() *records.KRaftVoters { return i.quorum.voters }

// Leader returns the leader and the epoch of the image's last batch. The leader comes from the last
// LeaderChange, because each epoch begins with one. It is -1 after a checkpoint, which has none.
func (i *Image) Leader() (id, epoch int32) {
	if i.quorum.leader == nil {
		return -1, i.epoch
	}
	return i.quorum.leader.LeaderID, i.epoch
}

// ContinuationAfter returns the first place at which other controllers have continued the log after
// an epoch, or nil if the log knows of none.
func (i *Image) ContinuationAfter(epoch int32) (first *records.Continuation) {
	// The list begins with the latest place, so the last one that the loop visits is the first in time.
	for c := i.quorum.continues; c != nil && c.Epoch > epoch; c = c.Earlier {
		first = c
	}
	return first
}

// controlRecords returns the control records of a checkpoint. Both are nil at kraft.version 0. The
// voters are also nil if there are none.
func (i *Image) controlRecords() (*records.KRaftVersion, *records.KRaftVoters) {
	if i.quorum.kraftVersion == 0 {
		return nil, nil
	}
	return &records.KRaftVersion{Version: i.quorum.kraftVersion}, i.quorum.voters
}

// ReplayControl applies the control record at the offset. A checkpoint's header sets the timestamp.
// The image keeps the record, so the caller must not modify it later.
func (e *Edit) ReplayControl(c records.ControlRecord, offset int64) {
	e.beginWrite()

	switch c := c.(type) {
	case *records.LeaderChange:
		e.head.quorum.leader = c
		if c.Continues != nil {
			latest := *c.Continues
			latest.Earlier = e.head.quorum.continues
			e.head.quorum.continues = &latest
		}
	case *records.KRaftVersion:
		e.head.quorum.kraftVersion = c.Version
	case *records.KRaftVoters:
		e.head.quorum.voters = c
	case *records.SnapshotHeader:
		e.head.timestamp = c.LastContainedLogTimestamp
		e.head.quorum.continues = c.Continues
	}

	e.head.endOffset = max(e.head.endOffset, offset+1)
}

// Controller returns the registration of the controller with this id (KIP-919). Callers must not
// modify it. A registration remains after the controller is gone, until a client removes it
// (KIP-1312).
func (i *Image) Controller(id int32) (*records.RegisterController, bool) {
	return cow.Get(&i.controllers, id)
}

// Controllers iterates over the registered controllers by id.
func (i *Image) Controllers() iter.Seq[*records.RegisterController] {
	return cow.Values(&i.controllers)
}

func (e *Edit) replayRegisterController(o *cow.Owner, r *records.RegisterController) {
	c := *r
	c.EndPoints = sortedEndpoints(r.EndPoints)
	c.Features = sortedFeatures(r.Features)
	c.Unknown = nil // An image drops unknown tagged fields.
	cow.Set(&e.head.controllers, o, c.ControllerID, &c)
}

func (e *Edit) replayUnregisterController(o *cow.Owner, r *records.UnregisterController, offset int64) {
	existed := cow.Delete(&e.head.controllers, o, r.ControllerID)
	if !existed {
		fail(r, offset, "controller %d is not registered", r.ControllerID)
	}
}
