package controller

// This file has the contract between the controller and the replicated log, in both directions. Log is what the
// controller asks of the log. Apply, Checkpoint and Restore are the state machine that the log calls in turn.
// A checkpoint is Kafka's snapshot file (KIP-630).

import (
	"context"
	"fmt"
	"io"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

// Log is Kafka's metadata log, as the controller uses it. Package raftlog implements it, and so
// does the simulator.
//
// Any goroutine may call the methods. A callback never runs inside the call that received it.
type Log interface {
	// ClusterID returns the id of the cluster.
	ClusterID() string

	// Append proposes a batch and returns at once. Batches keep the order of the calls. It calls
	// done exactly once, in the same order:
	//
	//   - With nil after the batch is committed and applied. A batch inside a metadata transaction
	//     is applied with the transaction's last one (records.Sequence).
	//   - With syscall.ENOSPC if the disk has too little space. Nothing was written.
	//   - With another error if the log rejected or dropped the batch, or if the outcome is
	//     unknown.
	//
	// The log stores authors beside the batch and does not read them.
	Append(b records.Batch, authors []byte, done func(error))
	// Full reports whether the disk has only its reserve left, here or on too many other voters. The controller then refuses
	// the changes of users.
	Full() bool

	// Barrier calls done(nil) after everything that was committed before the call is applied here.
	// This node must still lead then.
	Barrier(done func(error))
	// Verify calls done(nil) after a majority has confirmed, since the call, that this node leads.
	Verify(done func(error))
	// Confirmed reports whether a majority has confirmed, within this time, that this node leads.
	// It neither waits nor asks.
	Confirmed(within time.Duration) bool

	// Leading returns the term that this node leads; ok is false if it does not lead. It returns
	// the term from the election on, before the controller is active.
	Leading() (term int32, ok bool)
	// Leader returns the leader and its epoch as one pair. The id is -1 while it is unknown.
	Leader() (id int32, epoch int32)
	// Replayed reports whether this node has caught up with the committed log since its start.
	Replayed() bool
	// Notify sets the function to call after each possible change of Leading, Leader or Voters.
	// The log also calls it once at the beginning. It must not block.
	Notify(func())

	// StartOffset returns the first offset that Read can serve.
	StartOffset() int64
	// EndOffset returns the high watermark: the end of the committed and applied log.
	EndOffset() int64
	// Read returns contiguous whole batches, from the one that contains offset. It returns at
	// least one batch, and more while they fit into maxBytes. At the end offset it returns none.
	// It fails for an offset outside of StartOffset to EndOffset.
	Read(offset int64, maxBytes int) ([]byte, error)
	// Wait returns nil when EndOffset is above offset, or when Leader differs from the given pair.
	// It fails if ctx ends or the log closes. To miss no change, call Leader first, then check the
	// awaited condition, then call Wait.
	Wait(ctx context.Context, offset int64, leader, epoch int32) error
	// EpochEnd returns the largest epoch up to the given one that has batches, and its end offset.
	EpochEnd(epoch int32) (found int32, end int64, ok bool)
	// StartsWithOldVoters reports whether a reader that begins now would meet the address of a voter that has
	// left it. New observers wait meanwhile.
	StartsWithOldVoters() bool
	// KeepForReaders sets the function that reports whether an observer is catching up, and has not reached an
	// offset yet. The log may postpone a checkpoint for it.
	KeepForReaders(needsLogBefore func(offset int64) bool)

	// LatestSnapshot returns the id of the newest stored checkpoint; ok is false without any.
	LatestSnapshot() (id records.SnapshotID, ok bool)
	// OldestSnapshot returns the id of the oldest stored checkpoint; ok is false without any.
	OldestSnapshot() (id records.SnapshotID, ok bool)
	// OpenSnapshot opens a stored checkpoint. The error is fs.ErrNotExist if it is not stored.
	OpenSnapshot(records.SnapshotID) (interface {
		io.ReaderAt
		io.Closer
		Size() int64
	}, error)

	// Progress calls a function for each member of the quorum, while this node leads. Members
	// are the voters, this node included, and the nodes that will vote once they have caught up.
	//
	// The member has all committed records below end. End is 0 until a response in this term
	// reveals the position, and at least StartOffset from then on. answered is when the member last
	// responded, and caughtUp when it last had the whole log. A time is zero without such a response.
	Progress(func(id int32, directory records.UUID, voter bool, end int64, answered, caughtUp time.Time))
	// AddVoter adds the node at an address to the quorum, and returns when that is committed. The
	// node votes later, when it has caught up. The error is fs.ErrInvalid if a retry cannot
	// succeed.
	AddVoter(ctx context.Context, id int32, directory records.UUID, address string) error
	// RemoveVoter removes a member from the quorum, and returns when that is committed. A leader
	// that should remove itself steps down instead and returns an error. The error is
	// fs.ErrInvalid if a retry cannot succeed.
	RemoveVoter(ctx context.Context, id int32, directory records.UUID) error
	// Voters returns the members of raft's configuration that vote, with their endpoints. A node
	// outside the quorum returns the members that it knows.
	Voters() []records.Voter
	// Seats returns one entry for each node id that votes, or may be about to, such as a voter whose directory
	// is being replaced.
	Seats() []records.Voter
}

// Apply implements the state machine of the log. It receives the committed batches that the log has
// accepted, in order.
func (c *Controller) Apply(batches []records.Batch) { c.writer.Apply(batches) }

// Checkpoint implements the state machine of the log. It captures the applied image. The returned
// function writes it and may run later, on any goroutine.
func (c *Controller) Checkpoint() (records.SnapshotID, func(w io.Writer, yield func()) error, error) {
	img := c.writer.Applied()
	id := records.SnapshotID{EndOffset: img.EndOffset(), Epoch: img.Epoch()}
	now := c.clock().UnixMilli()

	write := func(w io.Writer, yield func()) error { return img.WritePacedCheckpoint(w, now, yield) }
	return id, write, nil
}

// Restore implements the state machine of the log. It replaces the image with that of a checkpoint.
func (c *Controller) Restore(id records.SnapshotID, checkpoint io.Reader) error {
	img, err := image.ReadCheckpoint(id, checkpoint)
	if err != nil {
		return fmt.Errorf("controller: restore checkpoint: %w", err)
	}

	c.writer.Restore(img)
	c.logger.Info("checkpoint restored", "offset", id.EndOffset, "epoch", id.Epoch)
	return nil
}
