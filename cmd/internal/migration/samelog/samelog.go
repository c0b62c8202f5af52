// Package samelog checks that a follower of a metadata log still follows the same log.
//
// Raft compares two logs by offsets and epochs. That is not enough for a follower that outlives its quorum: controllers
// that were formatted again, or whose volumes were restored, write another log with the same cluster id, offsets and
// epochs. The follower would append its records to those of the first log. So after each new connection to a leader, it
// fetches its last batch once more, and compares the bytes. A batch has the millisecond of its creation, so no other log
// has the same one.
package samelog

import (
	"bytes"
	"fmt"
	"io"

	"yakt/records"
	"yakt/wire"
)

// A Reason says why a follower's records are not known to be the leader's.
type Reason int

const (
	// Diverged means that the leader has another log.
	Diverged Reason = iota
	// Unverifiable means that there is nothing to compare: the follower has only a checkpoint, or the leader sends no
	// records for its position.
	Unverifiable
)

// A Follower is a log that continues the records which it has from earlier connections or processes.
type Follower interface {
	wire.MetadataLog
	// LastBatch returns the batch to compare, and the epoch of the record before it. The batch is nil if there is none.
	LastBatch() (batch records.Batch, epochBefore int32)
	// Distrust is called if the comparison fails. Unless it returns an error, fetching continues at End.
	Distrust(Reason) error
}

// Verify returns a log that passes records and high watermarks on to a follower only after the comparison.
func Verify(follower Follower) wire.MetadataLog { return &verifier{Follower: follower} }

// A verifier hides the last batch of its follower until the leader has sent that batch again.
type verifier struct {
	Follower
	// expected is the batch that the present leader has yet to show. It is nil once the comparison has ended.
	expected records.Batch
	// epochBefore is the epoch of the record before that batch.
	epochBefore int32
	// received is what the leader has sent in its place, or nil.
	received []byte
}

// Leader implements wire.MetadataLog. It begins a comparison.
func (v *verifier) Leader(quorum wire.Quorum) error {
	if err := v.Follower.Leader(quorum); err != nil {
		return err
	}
	return v.beginComparison()
}

// beginComparison makes the next Fetch ask for the follower's last batch.
func (v *verifier) beginComparison() error {
	v.expected, v.epochBefore = v.LastBatch()
	v.received = nil

	end, _ := v.Follower.End()
	if v.expected == nil && end > 0 {
		return v.Distrust(Unverifiable)
	}
	return nil
}

// End implements wire.MetadataLog. During a comparison, the log seems to end before the expected batch.
func (v *verifier) End() (offset int64, epoch int32) {
	if v.expected == nil {
		return v.Follower.End()
	}
	return v.expected.BaseOffset(), v.epochBefore
}

// Append implements wire.MetadataLog. During a comparison it appends nothing, and the next Fetch asks for the rest.
func (v *verifier) Append(batches []byte) error {
	if v.expected == nil {
		return v.Follower.Append(batches)
	}
	v.received = batches
	return nil
}

// Replace implements wire.MetadataLog. A checkpoint ends the comparison, because it leaves none of the earlier records.
func (v *verifier) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	v.expected = nil
	return v.Follower.Replace(offset, epoch, size, file)
}

// Truncate implements wire.MetadataLog. A comparison continues with the new last batch.
func (v *verifier) Truncate(offset int64, epoch int32) error {
	if err := v.Follower.Truncate(offset, epoch); err != nil || v.expected == nil {
		return err
	}
	return v.beginComparison()
}

// Committed implements wire.MetadataLog. During a comparison, it acts on the response that has just arrived.
func (v *verifier) Committed(highWatermark int64) (done bool, err error) {
	switch {
	case v.expected == nil:
		return v.Follower.Committed(highWatermark)
	case v.received != nil:
		return false, v.compare()
	case highWatermark > v.expected.BaseOffset():
		return false, nil // The leader has records there, and sends them or a checkpoint next.
	case highWatermark < 0:
		// YAKt's leader answers like this to a log with records from before a restore.
		return false, v.fail(Unverifiable)
	}
	return false, v.fail(Diverged) // The leader's log ends before the batch, without a later epoch.
}

// compare compares the expected batch with the first one that the leader has sent.
func (v *verifier) compare() error {
	leadersBatch, _, err := records.ParseBatch(v.received)
	switch {
	case err != nil:
		return fmt.Errorf("the leader has sent an unreadable batch: %w", err)
	case bytes.Equal(leadersBatch, v.expected):
		v.expected = nil
		v.received = nil
		return nil
	case leadersBatch.LeaderEpoch() != v.expected.LeaderEpoch():
		// This also happens within one log, when a new leader replaces a batch that was not committed.
		return v.Truncate(v.expected.BaseOffset(), v.epochBefore)
	}
	return v.fail(Diverged)
}

// fail ends the comparison without a proof.
func (v *verifier) fail(reason Reason) error {
	v.expected = nil
	v.received = nil
	return v.Distrust(reason)
}
