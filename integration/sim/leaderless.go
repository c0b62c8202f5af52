package sim

import (
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// retry follows an error of the log. The controller may wait for a tick before it tries again.
type retry int8

const (
	noRetry      retry = iota
	retryUnknown       // the operation that has failed may still have steps to do
	retryAtTick        // the writer has been idle since the error
)

// checkIdle checks a controller whose writer has found nothing to do. If it waits for no result of
// the log either, only a tick or a request can wake it. So no partition may still need an election.
func (n *node) checkIdle() {
	if len(n.unreported) > 0 || n.verifying > 0 {
		return
	}
	if n.retry != noRetry {
		n.retry = retryAtTick
		return
	}
	img := n.ctl.Image()
	if !n.ctl.Active() || !n.leading || img.Epoch() != n.term || img.NumLeaderless() == 0 {
		return
	}
	n.w.count("idle with offline partitions")
	img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if p.HasLeader() || img.Restore().Doubts(p) {
			return true
		}
		rules := n.w.oracle.rulesOf(img, t.Name)
		rules.unclean = rules.unclean && n.guesses.awaitsUntil == 0
		all := candidates(img, p, rules)
		if n.w.recoveryTimeout > 0 && len(p.Replicas) > 1 { // Only clean elections wait for no logs.
			all = cleanCandidates(p)
			if hasCrashedMember(img, p) {
				return true
			}
		}
		if move, ours := img.Config(image.ConfigBroker, "2147483647", fmt.Sprintf("yakt.balance.move.%v.%d", t.ID, id)); ours {
			var added int32 // only an operator elects the balancer's new replica uncleanly
			if fmt.Sscan(move, &added); slices.Contains(p.Adding, added) || rules.unclean && !p.InISR(added) && !slices.Contains(p.ELR, added) {
				all = without(all, []int32{added})
			}
		}
		if i := slices.IndexFunc(all, func(id int32) bool { return replicaOnline(img, p, id) }); i >= 0 {
			violate(invariant.ElectionsNeedNoTimer, "node %d is idle at %d while %s-%d is %+v, expected the election of %d",
				n.id, img.EndOffset(), t.Name, id, *p, all[i])
		}
		return true
	})
}

// recordResult records a result that the log reports to the controller.
func (n *node) recordResult(err error) {
	if err != nil {
		n.retry = retryUnknown
	}
}

// candidates returns the replicas that may lead a partition, if they are online.
func candidates(img *image.Image, p *image.Partition, rules topicRules) []int32 {
	switch {
	case rules.unclean:
		return p.Replicas
	case len(p.ISR)+len(p.ELR) == 0 && len(p.LastKnownELR) == 1 && img.ELREnabled():
		return p.LastKnownELR
	}
	return cleanCandidates(p)
}

// cleanCandidates returns the replicas that may lead because they have every acknowledged record.
func cleanCandidates(p *image.Partition) []int32 {
	if len(p.ISR) > 0 {
		return p.ISR
	}
	return p.ELR
}

// missingElection names a partition that still waits for logs, although the metadata allows an election.
func (w *world) missingElection() (missing string) {
	if w.recoveryTimeout == 0 {
		return ""
	}
	img := w.oracle.head.Stable()
	img.EachPartitionOfBroker(records.NoLeader, func(t *image.Topic, id int32, p *image.Partition) bool {
		if !img.Restore().Doubts(p) && leaderByMetadata(img, p, w.oracle.rulesOf(img, t.Name)) != records.NoLeader {
			missing = w.describePartition(partitionKey{t.ID, id}) + " has no leader"
		}
		return missing == ""
	})
	return missing
}
