package sim

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/sim/invariant"
	"yakt/records"
)

// After the history was replaced, a broker may know records or epochs that the new one lacks. The
// controller must let it wait and name it in its log. The operator then applies the remedy.

// stranding says why a broker may have to wait. It is 0 for one that must be served.
type stranding int8

const (
	strandedAtContinuation stranding = iota + 1 // the log has the place at which it was continued
	strandedWithoutTrace                        // the nodes have just started on older directories
)

// strandBrokers marks the brokers that know more than the new history.
func (w *world) strandBrokers(how stranding) {
	for _, b := range w.brokers {
		f := &b.follower
		_, elected := w.leaders[f.leader.epoch]
		b.mayRevealLoss = how == strandedWithoutTrace && !w.oracle.beginsWith(f.log)
		f.stranded, f.hasHalted, f.waitedAt = 0, false, processKey{}
		knowsLostEpoch := !elected && (how == strandedWithoutTrace || f.leader.epoch > w.oracle.head.Epoch())
		if !w.oracle.beginsWith(f.log) || f.leader.epoch > 0 && knowsLostEpoch {
			w.tracef("broker %d: knows more than the new history", b.id)
			f.stranded = how
		}
	}
}

// beginsWith reports whether a log is the beginning of the history.
func (o *oracle) beginsWith(log []records.Batch) bool { return beginsWith(o.batches, log) }

// seemsPartOf reports whether the position of the copy is in the log of a node, or before its start.
func (f *follower) seemsPartOf(n *node) bool {
	offset, last := f.position()
	epoch, end, ok := n.EpochEnd(last)
	return ok && epoch == last && offset <= end || !ok && offset <= n.startOffset
}

// unrecognizable reports whether a node cannot know that its response would harm the broker. This is
// a limit of the design. Nodes on older directories use offsets and epochs a second time, and a
// Fetch shows nothing else of a broker's log.
func (b *broker) unrecognizable(n *node) bool {
	f := &b.follower
	offset, last := f.position()
	if f.elected.id >= 0 && n.leader.id >= 0 && n.leader.epoch == f.elected.epoch && n.leader.id != f.elected.id {
		return last != n.leader.epoch || offset <= n.endOffset // it would name a second leader
	}
	return f.stranded == strandedWithoutTrace && n.leader.id == n.id && !b.w.oracle.beginsWith(f.log) &&
		f.seemsPartOf(n) && f.waitedAt != processKey{n.id, n.incarnation}
}

// waits records an empty response of the leader.
func (b *broker) waits(n *node) {
	if b.follower.stranded == 0 {
		b.w.count("fetches withheld")
		return
	}
	b.w.count("fetches that wait")
	b.follower.waitedAt = processKey{n.id, n.incarnation}
}

// reportWaiting is called when a node logs that a broker knows lost records. The operator reads that
// some time later.
func (n *node) reportWaiting(id int32) {
	w := n.w
	i := slices.IndexFunc(w.brokers, func(b *broker) bool { return b.id == id })
	if i < 0 {
		return
	}
	b := w.brokers[i]
	n.reported = append(n.reported, id)
	if b.follower.stranded == 0 && n.answersOtherProcess {
		return // The report is true of the sender.
	}
	if b.follower.stranded == 0 && (b.isBeyondLimit(n) || b.passesForLeftover(n)) {
		w.count("served brokers taken for lost ones")
		b.follower.stranded = strandedWithoutTrace
	}
	if b.follower.stranded == 0 { // it has heard of a later term before this leader
		if b.follower.leader.epoch <= n.term {
			offset, epoch := b.follower.position()
			violate(invariant.OnlyLostRecordsMakeWait, "node %d reports that broker %d knows lost records at %d, epoch %d, with the loss %+v",
				n.id, id, offset, epoch, n.ctl.Image().Loss())
		}
		w.count("healthy brokers reported")
		return
	}
	if w.scenario == Chaos {
		b.resetAfterConsent()
	}
}

// resetAfterConsent applies the remedy some time later, once no loss is open.
func (b *broker) resetAfterConsent() {
	w := b.w
	w.after(w.between(10*time.Millisecond, w.pace.session), func() {
		switch {
		case b.follower.stranded == 0 || b.emptyCopy:
		case w.oracle.head.Stable().Loss().IsOpen():
			b.resetAfterConsent()
		default:
			w.count("waiting brokers restarted")
			b.restartWithEmptyCopy()
		}
	})
}

// isBeyondLimit reports whether an observed loss awaits the broker, whose log goes on after the place where the histories part.
// If a failover has made the quorum forget that it has served this broker, nothing shows which history that log has.
func (b *broker) isBeyondLimit(n *node) bool {
	loss := n.ctl.Image().Loss()
	if !loss.Lists(b.id) || loss.Limit == nil {
		return false
	}
	offset, last := b.follower.position()
	return offset > loss.Limit.EndOffset || last > loss.Limit.Epoch
}

// passesForLeftover reports whether a restore has gone back to a time at which the broker still had the log of an earlier loss.
// The record that it has discarded that log since is lost, and its position cannot show it.
func (b *broker) passesForLeftover(n *node) bool {
	loss := n.ctl.Image().Loss()
	return loss != nil && slices.Contains(loss.Leftovers, b.id)
}

// turnsAway reports whether a response refuses the first registration of a broker that waits. It comes at once, and changes nothing.
func (k *call) turnsAway(resp kmsg.Response) bool {
	r, ok := k.request.(*kmsg.BrokerRegistrationRequest)
	return ok && k.submitting && refusedWith(resp, kerr.BrokerNotAvailable) && slices.Contains(k.node.reported, r.BrokerID) &&
		anyUnregistered([]int32{r.BrokerID})(state{Image: k.node.ctl.Image()})
}

// letsStop reports whether a response lets a broker stop that waits and whose registration the log
// lacks. Such a response changes nothing and claims nothing, whenever it comes.
func (k *call) letsStop(resp kmsg.Response) bool {
	h, ok := k.request.(*kmsg.BrokerHeartbeatRequest)
	return ok && h.WantShutdown && resp.(*kmsg.BrokerHeartbeatResponse).ShouldShutdown &&
		slices.Contains(k.node.reported, h.BrokerID) &&
		staleEpoch(h.BrokerID, h.BrokerEpoch)(state{Image: k.node.ctl.Image()})
}

// restartWithEmptyCopy is the remedy: a controlled shutdown, and a start without the copy of the log.
func (b *broker) restartWithEmptyCopy() {
	b.w.tracef("broker %d: the operator stops it to empty its copy of the log", b.id)
	b.emptyCopy = true
	switch b.state {
	case brokerRunning:
		b.stopping = true
	case brokerRegistering:
		b.stop(false, b.w.around(b.w.pace.heartbeat))
	}
}
