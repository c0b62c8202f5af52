package events

// This file decides whether a change of a partition may lose records that were acknowledged with acks=all. The
// history, the warning in the controller's log and the simulator all ask here, so they agree.
//
// The ISR of a partition has its in-sync replicas. The ELR has replicas that have left the ISR, but still have all
// acknowledged records, and LastKnownELR has its last leader (KIP-966). A leader from outside the ISR and the ELR may
// lack records, and its followers then truncate their logs to match it.

import (
	"slices"

	"yakt/controller/image"
	"yakt/records"
)

// RiskOf returns the reason why a change of a partition may lose records that were acknowledged with
// acks=all, or "". p is the partition before the change, and img the metadata then. The history makes a
// PartitionsUnclean event of each such change.
//
// restarted reports whether a broker has registered after an unclean shutdown, and may not have
// led since.
func RiskOf(img *image.Image, p *image.Partition, r *records.PartitionChange, restarted func(broker int32) bool) Cause {
	// After a restore, the directories may be out of date too. The election reads the logs, and is unclean if they are gone.
	if !p.HasLeader() && replacesDirectory(p, r) && !img.Restore().Doubts(p) {
		return DirectoryReplaced
	}

	// An unclean election marks its winner as recovering (KIP-704). Without that, only a new leader is a risk.
	next := nextLeader(p, r)
	markedUnclean := r.LeaderRecoveryState == image.Recovering
	if next == records.NoLeader || (next == p.Leader && !markedUnclean) {
		return ""
	}

	// The ELR may still have others: the record that takes the last of them out of it also elects the last leader.
	if len(p.ISR) == 0 && !hasAllRecords(p, next) && slices.Equal(p.LastKnownELR, []int32{next}) {
		return LastKnownLeader
	}

	// Not every leader that may lack records is marked. The cancellation of a reassignment can remove the whole ISR.
	inSync := hasAllRecords(p, next) || completesReassignment(p, r)
	if markedUnclean || !inSync {
		return OutOfSync
	}

	// Without ELR, the last member stays in the ISR, whatever it has lost in an unclean shutdown.
	lastMemberReturns := !p.HasLeader() && r.Leader == next && p.InISR(next)
	if lastMemberReturns && restarted(next) {
		return UncleanShutdown
	}
	return ""
}

// nextLeader returns the broker that leads after a change, or that is bound to lead next. It may be records.NoLeader.
func nextLeader(p *image.Partition, r *records.PartitionChange) int32 {
	leader := r.Leader
	if leader == records.LeaderUnchanged {
		leader = p.Leader
	}

	// The only member of a new ISR will lead once it can. That election will look clean, so the risk is in this change.
	if leader == records.NoLeader && len(r.ISR) == 1 {
		return r.ISR[0]
	}
	return leader
}

// hasAllRecords reports whether the controller relies on a replica to have every acknowledged record.
func hasAllRecords(p *image.Partition, broker int32) bool {
	return p.InISR(broker) || slices.Contains(p.ELR, broker)
}

// completesReassignment reports whether the leader leaves as a reassignment has planned. The same record may then add
// its successor to the ISR, at the leader's request, so the successor is in sync although the old ISR lacks it.
func completesReassignment(p *image.Partition, r *records.PartitionChange) bool {
	leaderLeaves := r.Replicas != nil && !slices.Contains(r.Replicas, p.Leader)
	if !leaderLeaves {
		return false
	}

	// A cancellation also removes replicas, but those that the reassignment was adding.
	return slices.Contains(p.Removing, p.Leader) && !slices.Contains(p.Adding, p.Leader)
}

// replacesDirectory reports whether the new leader turns up in another log directory, or, without a
// new leader, a replica that may lead. After the replacement of a failed disk, it is empty there.
func replacesDirectory(p *image.Partition, r *records.PartitionChange) bool {
	// The directories are listed in the order of the replicas, so they can only be compared if those stay.
	if r.Replicas != nil || len(r.Directories) != len(p.Directories) {
		return false
	}

	for i, oldDir := range p.Directories {
		broker := p.Replicas[i]
		newDir := r.Directories[i]
		oldIsKnown := oldDir != records.DirectoryUnassigned && oldDir != records.DirectoryMigrating
		if !oldIsKnown || newDir == oldDir || newDir == records.DirectoryLost {
			continue
		}

		electsNobody := r.Leader < 0
		mayLeadLater := hasAllRecords(p, broker) || slices.Contains(p.LastKnownELR, broker)
		if broker == r.Leader || (electsNobody && mayLeadLater) {
			return true
		}
	}
	return false
}
