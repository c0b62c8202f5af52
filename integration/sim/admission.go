package sim

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// After a loss of metadata, the controller withholds its log also from brokers that know no lost record. This file says when
// it may, and when a loss may begin. It also has the operator who accepts one.

const (
	// beginLossAPI is the operation that begins a loss which a broker has revealed.
	beginLossAPI = "BeginLoss"
	// acceptCommand is the client id of `yakt accept-loss`.
	acceptCommand = "accept-loss"
)

// checkWithholding checks a response when a node gives it. A broker without lost records must be served, except after a loss.
func (b *broker) checkWithholding(n *node, req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	asked := &req.Topics[0].Partitions[0]
	if withholds(resp) && !b.mustAwaitAdmission(n.ctl.Image(), asked.FetchOffset > 0) {
		violate(invariant.OnlyLostRecordsMakeWait, "node %d lets broker %d wait at %d, epoch %d, with the loss %+v; expected to serve it",
			n.id, b.id, asked.FetchOffset, asked.LastFetchedEpoch, n.ctl.Image().Loss())
	}
}

// withholds reports whether a response has neither an error nor a high watermark.
func withholds(resp *kmsg.FetchResponse) bool {
	if resp.ErrorCode != 0 || len(resp.Topics) == 0 {
		return false
	}
	p := &resp.Topics[0].Partitions[0]
	return p.ErrorCode == 0 && p.HighWatermark < 0
}

// mustAwaitAdmission reports whether a broker may get no records, although it has no lost ones.
func (b *broker) mustAwaitAdmission(img *image.Image, hasLog bool) bool {
	if !hasLog && slices.ContainsFunc(b.w.brokers, func(other *broker) bool { return other.mayRevealLoss }) {
		return true // It may be the witness of a loss that the log does not have yet.
	}

	loss := img.Loss()
	switch {
	case loss == nil:
		return false
	case img.Restore().AwaitsReview(), slices.Contains(slices.Concat(loss.Awaited, loss.Ahead, loss.Leftovers), b.id):
		return true
	case loss.Accepted:
		return false
	case !loss.Followed:
		return len(loss.Awaited)+len(loss.Ahead) > 0
	}
	return !hasLog && len(loss.Awaited) > 0
}

// checkLossRecord checks a record that stores the loss. Only a restore or a true witness begins one.
func (o *oracle) checkLossRecord(now *image.Image, r *records.Config, by author) {
	w := o.w
	if r.Name != image.LossKey || by.API == restoreAPI {
		return
	}
	if by.API != beginLossAPI {
		if now.Loss() == nil {
			violate(invariant.LossesNeedAWitness, "%s stores the loss %s, expected none without a restore or a witness", by.API, *r.Value)
		}
		return
	}

	hasWitness := false
	for _, b := range w.brokers {
		if _, registered := now.Broker(b.id); registered {
			hasWitness = hasWitness || b.mayRevealLoss
			b.mayRevealLoss = false
		}
	}
	if !hasWitness {
		violate(invariant.LossesNeedAWitness, "the loss %s begins, expected a broker with lost records that no loss has counted", *r.Value)
	}
	w.count("losses observed")
	w.histories.abandonProducerIDs()
}

// learnServedBrokers lets a standby ask the active controller which brokers it has served, as it does every few seconds.
func (n *node) learnServedBrokers() {
	w, active := n.w, n.w.leader()
	if active != nil && active != n && n.connected(active) && w.now >= n.nextSurvey {
		n.ctl.RecordServed(active.ctl.ServedBrokers())
		n.nextSurvey = w.now + w.pace.session/3
	}
}

// acceptLoss is `yakt accept-loss --yes`. The metadata has the result.
func (n *node) acceptLoss() {
	n.w.tracef("node %d: the operator accepts the loss", n.id)
	caller := operatorCaller
	caller.ClientID = acceptCommand
	n.tasks.Go(func() {
		_ = n.ctl.AcceptLoss(impatient{context.Background()}, caller)
		n.stepSoon()
	})
}

// attendToLosses is the operator of Chaos, who accepts each loss and ends the waits for logs, until the next history begins.
func (w *world) attendToLosses(history uint64) {
	w.after(w.between(10*time.Millisecond, w.pace.session), func() {
		if w.replaced != history {
			return
		}
		img, n := w.oracle.head.Stable(), w.workingController()
		switch {
		case n == nil:
		case img.Loss().IsOpen():
			w.count("losses accepted")
			n.acceptLoss()
		case img.Restore() != nil && w.chance(0.3):
			n.electRestored(true)
		}
		w.attendToLosses(history)
	})
}
