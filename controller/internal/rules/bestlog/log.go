// Package bestlog chooses the leader of a partition by the logs of its replicas, where the metadata cannot show which
// one has all acknowledged records. KIP-966 calls that unclean recovery. Everything here is a pure function.
package bestlog

import (
	"cmp"
	"fmt"

	"yakt/controller/image"
)

// NoEpoch is the leader epoch of a log that has never had a record. It is below all others.
const NoEpoch int32 = -1

// LastLedEpoch returns the latest leader epoch in which a record of a partition can have been written.
func LastLedEpoch(p *image.Partition) int32 {
	if p.HasLeader() {
		return p.LeaderEpoch
	}
	return p.LeaderEpoch - 1
}

// Log is what a broker has told about the log of a replica.
//
// Of two logs, the better one has its last record from the later leader epoch, or else is longer. A broker does not
// always reveal that epoch, so a Log has the range in which it must lie.
type Log struct {
	// End is the offset after the last record.
	End int64
	// MinEpoch and MaxEpoch enclose the leader epoch of the last record. Both are NoEpoch if End is 0.
	MinEpoch, MaxEpoch int32
	// AllDeleted says that the log starts at its End, because retention or DeleteRecords has removed all earlier records.
	AllDeleted bool
}

// InDoubt reports whether the log has records, and the last one could be from several epochs.
func (l Log) InDoubt() bool { return l.MinEpoch < l.MaxEpoch && !l.AllDeleted }

// Beats reports whether l is provably better than another log: whichever epochs within their ranges the two have.
func (l Log) Beats(other Log) bool {
	return l.Outlasts(other) || cmp.Or(cmp.Compare(l.MinEpoch, other.MaxEpoch), cmp.Compare(l.End, other.End)) > 0
}

// Outlasts reports whether l ends after a log that has no records. That log has nothing to lose, whatever its epoch was, and
// its election would delete all records from its end on.
func (l Log) Outlasts(other Log) bool { return other.AllDeleted && l.End > other.End }

// ForksFrom reports whether l has records of a deposed leader in place of some in the log of the last leader, which has led
// in lastLedEpoch. From tailStart on, all records of l are from its MinEpoch or later.
//
// Its epoch is then later, and yet it is not better. A leader commits the records of earlier epochs without writing one of
// its own, and acknowledges them when their producer retries. The election of l would delete those.
func (l Log) ForksFrom(ofLastLeader Log, tailStart int64, lastLedEpoch int32) bool {
	ofDeposedLeader := ofLastLeader.MaxEpoch < l.MinEpoch && l.MinEpoch < lastLedEpoch
	return ofDeposedLeader && tailStart < ofLastLeader.End
}

// Compare orders logs by what is proved of them. If any of several logs beats another one, the greatest does.
func Compare(a, b Log) int {
	return cmp.Or(cmp.Compare(a.MinEpoch, b.MinEpoch), cmp.Compare(a.End, b.End))
}

// String describes the log, as the end of a sentence about it.
func (l Log) String() string {
	switch {
	case l.End == 0:
		return "is empty"
	case l.AllDeleted:
		return fmt.Sprintf("has no records and ends at offset %d", l.End)
	case l.MinEpoch == NoEpoch:
		return fmt.Sprintf("ends at offset %d", l.End)
	case l.MinEpoch < l.MaxEpoch:
		return fmt.Sprintf("ends at offset %d in epoch %d or later", l.End, l.MinEpoch)
	}
	return fmt.Sprintf("ends at offset %d in epoch %d", l.End, l.MinEpoch)
}
