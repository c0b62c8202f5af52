package risks

// This file judges the start and the cancellation of reassignments.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

// The codes of reassignments.
const (
	// FewerReplicas says that a reassignment lowers a replication factor. It needs consent.
	FewerReplicas Code = "FEWER_REPLICAS"
	// MoveStallsWrites says that a partition rejects writes with acks=all while it moves. It needs consent.
	MoveStallsWrites Code = "MOVE_STALLS_WRITES"
	// DiskOverflows says that the copies exceed a broker's free space. It needs consent if the change adds one of them.
	DiskOverflows Code = "DISK_OVERFLOWS"
	// SharedDiskOverflows says that they exceed it if log directories share a file system, as they appear to.
	SharedDiskOverflows Code = "SHARED_DISK_OVERFLOWS"
	// DiskAboveLimit says that the new replicas may fill a disk beyond the balancer's limit.
	DiskAboveLimit Code = "DISK_ABOVE_LIMIT"
	// PoorRackSpread says that a partition ends up in one rack, or spread worse over the racks.
	PoorRackSpread Code = "POOR_RACK_SPREAD"
	// TargetInactive says that a move waits for a broker that is fenced or stopping.
	TargetInactive Code = "TARGET_INACTIVE"
	// MoveUnthrottled says that replicas are copied without a throttle.
	MoveUnthrottled Code = "MOVE_UNTHROTTLED"
	// BalancerMayOverride says that the balancer may undo a reassignment or a cancellation.
	BalancerMayOverride Code = "BALANCER_MAY_OVERRIDE"
	// CancelDropsInSync says that a cancellation removes in-sync replicas, or may do so. It needs consent.
	CancelDropsInSync Code = "CANCEL_DROPS_IN_SYNC"
	// CancelLosesMessages says that a cancellation leaves no in-sync replica. It needs consent.
	CancelLosesMessages Code = "CANCEL_LOSES_MESSAGES"
	// CancelRefused says that the controller would refuse one of the cancellations.
	CancelRefused Code = "CANCEL_REFUSED"
)

// maxMoveRisks limits the risks with the same code. A plan can have thousands of partitions.
const maxMoveRisks = 10

// OfReassignments returns the risks of starting some reassignments. inactive has the state of each broker that is not active.
func OfReassignments(forecast report.Forecast, inactive map[int32]string) []Risk {
	var ofMoves, ofReceivers []Risk
	for _, move := range forecast.Moves {
		ofMoves = append(ofMoves, ofMove(move)...)
		ofMoves = append(ofMoves, ofChangedMove(move)...)
	}
	for _, receiver := range forecast.Receivers {
		ofReceivers = append(ofReceivers, ofReceiver(receiver, inactive[receiver.Broker])...)
	}
	// These come last, so that the limit on each code drops no risk that needs consent in their favour.
	for _, former := range forecast.FormerTargets {
		ofReceivers = append(ofReceivers, ofFormerTarget(former)...)
	}

	found := slices.Concat(firstOfEachCode(ofMoves, maxMoveRisks), firstOfEachCode(ofReceivers, maxMoveRisks))
	if len(forecast.Receivers) > 0 {
		found = append(found, warning(MoveUnthrottled, "this change sets no throttle, so the copying can slow down clients; "+
			"`yakt drain`, `yakt rebalance` and `yakt replicas` throttle their moves"))
	}
	return found
}

func ofMove(m report.MoveForecast) (found []Risk) {
	name := fmt.Sprintf("%s-%d", m.Topic, m.Partition)
	if len(m.Replicas) < m.Factor {
		found = append(found, danger(FewerReplicas,
			"the replication factor of %s falls from %d to %d, which deletes copies of its messages", name, m.Factor, len(m.Replicas)))
	}
	if m.Stalls {
		found = append(found, danger(MoveStallsWrites,
			"%s has fewer replicas than its min.insync.replicas, so it rejects writes with acks=all until new replicas have caught up", name))
	}

	if m.OnlyRack != "" {
		found = append(found, warning(PoorRackSpread,
			"all replicas of %s end up in the rack %.100q, so it goes offline if that rack fails", name, m.OnlyRack))
	} else if m.WorseSpread {
		found = append(found, warning(PoorRackSpread,
			"%s ends up in fewer racks or less evenly spread, so a rack failure takes more of its replicas offline", name))
	}
	if m.Balanced {
		found = append(found, warning(BalancerMayOverride,
			"the balancer has a move or a goal for %s, and may override this request; see `yakt goals`", name))
	}

	if m.WhyStallUnknown != "" {
		found = append(found, Unchecked("the effect of min.insync.replicas on writes during the move", m.WhyStallUnknown))
	}
	if m.SizeUnknown {
		found = append(found, Unchecked("the disk space for "+name, "no in-sync replica has reported its size"))
	}
	return found
}

// ofReceiver returns the risks for a broker that copies replicas. inactiveState is "" if the broker is active.
func ofReceiver(r report.ReceiverForecast, inactiveState string) (found []Risk) {
	if inactiveState != "" {
		found = append(found, warning(TargetInactive,
			"broker %d is %s, so a move onto it waits until it is active again", r.Broker, inactiveState))
	}

	if r.OverflowsIfShared && !r.Overflows {
		toCopy, free := printed.ComparedBytes(r.Bytes, r.FreeBytesIfShared)
		found = append(found, warning(SharedDiskOverflows, "the log directories of broker %d appear to share a file system; if they do, "+
			"it must copy %s into %s of free disk space, which fills them and can halt the broker", r.Broker, toCopy, free))
	}

	toCopy, free := printed.ComparedBytes(r.Bytes, r.FreeBytes)
	figures := fmt.Sprintf("broker %d must copy %s and has %s of free disk space", r.Broker, toCopy, free)
	switch {
	case r.WhySpaceUnknown != "":
		found = append(found, Unchecked(fmt.Sprint("the free space of broker ", r.Broker), r.WhySpaceUnknown))
	case r.Overflows:
		found = append(found, danger(DiskOverflows, "%s; a log directory will fill up and fail, which can halt the broker", figures))
	case r.ExceedsLimit:
		found = append(found, warning(DiskAboveLimit, "%s; a log directory may end up above the balancer's disk limit", figures))
	}
	return found
}

// A Cancellation is a running reassignment that is about to be cancelled.
type Cancellation struct {
	image.Place
	// Adding has the replicas that the cancellation removes.
	Adding []int32
	// Replicas has all present replicas, and Removing those that the reassignment would remove.
	Replicas, Removing []int32
	// Original has the replicas before the partition began to move. It is nil if they are unknown.
	Original []int32
	// ISR is nil if the caller may not see it.
	ISR []int32
	// ByBalancer says that the reassignment is a move of the balancer.
	ByBalancer bool
	// Refusal is the controller's message if it would refuse the cancellation.
	Refusal string
}

// OfCancellations returns the risks of cancelling some reassignments.
func OfCancellations(all []Cancellation) []Risk {
	var found []Risk
	for _, c := range all {
		var droppedInSync []string
		for _, broker := range c.ISR {
			if slices.Contains(c.Adding, broker) {
				droppedInSync = append(droppedInSync, fmt.Sprint(broker))
			}
		}

		switch {
		case c.ISR == nil:
			found = append(found, danger(CancelDropsInSync,
				"%s-%d may lose in-sync replicas; that is unknown without DESCRIBE on the topic", c.Topic, c.Partition))
		case len(droppedInSync) == len(c.ISR):
			found = append(found, danger(CancelLosesMessages,
				"no original replica of %s-%d is in sync, so acknowledged messages can be lost", c.Topic, c.Partition))
		case len(droppedInSync) > 0:
			found = append(found, danger(CancelDropsInSync,
				"%s-%d loses its in-sync replicas on %s", c.Topic, c.Partition, strings.Join(droppedInSync, ",")))
		}

		if c.Refusal != "" {
			found = append(found, warning(CancelRefused, "%s", strings.TrimSuffix(c.Refusal, ".")))
		} else if c.ISR != nil {
			found = append(found, c.leftovers()...)
		}
		if c.ByBalancer {
			found = append(found, warning(BalancerMayOverride,
				"the balancer may start its own moves again; to stop it, run `yakt goals --pause`"))
		}
	}
	return firstOfEachCode(found, maxMoveRisks)
}
