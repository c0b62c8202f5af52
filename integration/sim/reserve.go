package sim

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/sim/invariant"
	"yakt/records"
)

// A nearly full disk has only its reserve left. The controller keeps that for the changes that
// brokers need. Once the reserve is used up too, the log refuses all batches but control batches.

// space says until when the disk of a node lacks room.
type space struct{ nearlyFullUntil, fullUntil time.Duration }

// Full implements controller.Log.
func (n *node) Full() bool { return n.w.now < n.nearlyFullUntil }

// fillDisks fills the disk of one node, or of all, because they have the same size.
func fillDisks(w *world) {
	nodes := w.nodes
	if w.chance(0.3) {
		nodes = []*node{w.randomNode()}
	}
	d, usedUp := w.between(0, w.pace.session), w.chance(0.4)
	for _, n := range nodes {
		w.tracef("node %d: its disk is nearly full for %v, reserve used up %v", n.id, d, usedUp)
		n.nearlyFullUntil = max(n.nearlyFullUntil, w.now+d)
		if usedUp {
			n.fullUntil = max(n.fullUntil, w.now+d/2)
		}
	}
}

// checkReserve checks that a new batch does not spend the reserve on new partitions. A transaction
// may have been planned while there was room.
func (n *node) checkReserve(b records.Batch, authors []byte) {
	if !n.Full() || b.Control() {
		return
	}
	n.w.count("batches on nearly full disks")
	for _, a := range authorsOf(b, authors) {
		if a.Begin == 0 && (a.API == "CreateTopics" || a.API == "CreatePartitions") {
			violate(invariant.ReserveIsForBrokers, "node %d writes %s at %d on a nearly full disk, expected a refusal",
				n.id, a.API, b.BaseOffset())
		}
	}
}

// checkStorageError checks that a disk has lacked room for a request since it was sent.
func (k *call) checkStorageError() {
	until := k.node.nearlyFullUntil
	switch k.request.(type) {
	case *kmsg.BrokerRegistrationRequest, *kmsg.BrokerHeartbeatRequest, *kmsg.AlterPartitionRequest,
		*kmsg.AssignReplicasToDirsRequest, *kmsg.AllocateProducerIDsRequest, *kmsg.ElectLeadersRequest:
		until = k.node.fullUntil
	}
	if k.sentAt >= until {
		violate(invariant.ReserveIsForBrokers, "node %d refuses %v for lack of room, expected enough room since %v",
			k.node.id, k, until)
	}
	k.conn.w.count("responses KAFKA_STORAGE_ERROR")
}

// keepDisksNearlyFull lets the recovery begin on nearly full disks, if the faults have left one.
func (w *world) keepDisksNearlyFull() {
	if slices.ContainsFunc(w.nodes, (*node).Full) {
		for _, n := range w.nodes {
			n.space = space{nearlyFullUntil: w.now + time.Hour, fullUntil: min(n.fullUntil, w.now)}
		}
	}
}

// missingFencing is the stage of the recovery in which a broker dies while all disks are nearly
// full. Once it is fenced, the operator frees some space.
func (w *world) missingFencing() string {
	if !w.nodes[0].Full() {
		return ""
	}
	b, down := w.brokers[0], 3*w.pace.session
	registered, ok := w.oracle.head.Stable().Broker(b.id)
	switch {
	case !w.recovery.sent:
		w.recovery.sent = true
		b.stop(false, down)
	case !ok || registered.Fenced:
		w.count("dead brokers fenced on nearly full disks")
		for _, n := range w.nodes {
			n.nearlyFullUntil = w.now
		}
		return ""
	case b.state != brokerDown:
		violate(invariant.ReserveIsForBrokers, "broker %d has been dead for %v, expected it to be fenced", b.id, down)
	}
	return "the dead broker is not fenced"
}
