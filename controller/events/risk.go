package events

import (
	"slices"

	"yakt/controller/image"
	"yakt/records"
)

// RiskOf returns the reason why a change of a partition may lose records that were acknowledged with
// acks=all, or nothing. The history makes a PartitionsUnclean event of each such change.
//
// restarted reports whether a broker has registered after an unclean shutdown, and has not been
// fenced or begun to stop since. No record says that.
func RiskOf(p *image.Partition, r *records.PartitionChange, restarted func(broker int32) bool) Cause {
	heir := r.Leader
	if heir == records.LeaderUnchanged {
		heir = p.Leader
	}
	if heir == records.NoLeader && len(r.ISR) == 1 {
		heir = r.ISR[0] // it will lead once it can, in an election that looks clean
	}
	recovers := r.LeaderRecoveryState == image.Recovering
	switch {
	case !p.HasLeader() && replacesDirectory(p, r):
		return DirectoryReplaced
	case heir == records.NoLeader, heir == p.Leader && !recovers:
		return ""
	case len(p.ISR)+len(p.ELR) == 0 && slices.Equal(p.LastKnownELR, []int32{heir}):
		return LastKnownLeader
	case recovers, !hasAllRecords(p, heir) && !completesReassignment(p, r):
		return OutOfSync
	case !p.HasLeader() && r.Leader == heir && p.InISR(heir) && restarted(heir):
		return UncleanShutdown // without ELR, the last member stays in the ISR whatever it has lost
	}
	return ""
}

// hasAllRecords reports whether the controller relies on a replica to have every acknowledged record.
func hasAllRecords(p *image.Partition, broker int32) bool {
	return p.InISR(broker) || slices.Contains(p.ELR, broker)
}

// completesReassignment reports whether the leader leaves as planned. The same record may then add
// its successor to the ISR, at the leader's request. A cancellation removes added replicas instead.
func completesReassignment(p *image.Partition, r *records.PartitionChange) bool {
	return r.Replicas != nil && !slices.Contains(r.Replicas, p.Leader) &&
		slices.Contains(p.Removing, p.Leader) && !slices.Contains(p.Adding, p.Leader)
}

// replacesDirectory reports whether the new leader turns up in another log directory, or, without a
// new leader, a replica that may lead. After the replacement of a failed disk, it is empty there.
func replacesDirectory(p *image.Partition, r *records.PartitionChange) bool {
	if r.Replicas != nil || len(r.Directories) != len(p.Directories) {
		return false
	}
	for i, was := range p.Directories {
		id, is := p.Replicas[i], r.Directories[i]
		known := was != records.DirectoryUnassigned && was != records.DirectoryMigrating
		if !known || is == was || is == records.DirectoryLost {
			continue
		}

		hasClaim := hasAllRecords(p, id) || slices.Contains(p.LastKnownELR, id)
		if id == r.Leader || (r.Leader < 0 && hasClaim) {
			return true
		}
	}
	return false
}
