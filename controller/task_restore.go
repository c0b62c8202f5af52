package controller

// This file connects the steps after a loss of metadata to the rest of the controller: it begins a loss that a broker has
// revealed, reviews the partitions (docs/design/elections.md#a-restore-trusts-no-isr), and admits the brokers
// (docs/design/migration.md#no-broker-gets-older-metadata).

import (
	"context"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
)

const (
	// restoreInterval is the least time between two runs of the tasks that look at all partitions.
	restoreInterval = time.Second
	// admissionInterval is short, because brokers wait for each run.
	admissionInterval = 100 * time.Millisecond
)

// restoreTasks returns the periodic tasks after a loss of metadata, in the order in which they act.
func (c *Controller) restoreTasks() []*periodicTask {
	begin := &periodicTask{
		name:     "BeginLoss",
		interval: admissionInterval,
		plan: func(v *plan.View) plan.Result {
			revealed, found := c.observers.RevealedLoss(v.Image, v.Now)
			if !found {
				return plan.Result{}
			}
			return plan.BeginLoss(v, revealed)
		},
		needed: func(now time.Time) bool {
			_, found := c.observers.RevealedLoss(c.writer.Head(), now)
			return found
		},
	}
	review := &periodicTask{
		name:     "ReviewRestore",
		interval: restoreInterval,
		plan:     func(v *plan.View) plan.Result { return plan.ReviewRestore(v, c.observers.ShownLogs()) },
		ready:    func(now time.Time) bool { return c.isReviewDue(c.writer.Head(), now) },
	}
	admit := &periodicTask{
		name:     "AdmitBrokers",
		interval: admissionInterval,
		plan:     func(v *plan.View) plan.Result { return plan.AdmitBrokers(v, c.observers.ShownLogs()) },
		needed: func(now time.Time) bool {
			planned := plan.AdmitBrokers(&plan.View{Image: c.writer.Head(), Now: now}, c.observers.ShownLogs())
			return len(planned.Records) > 0
		},
	}
	forget := &periodicTask{
		name:     "ForgetRestore",
		interval: restoreInterval,
		plan:     plan.ForgetRestore,
		needed:   func(time.Time) bool { return c.writer.Head().Restore() != nil },
	}
	return []*periodicTask{begin, review, admit, forget}
}

// isReviewDue reports whether partitions await their review, and the brokers have shown all that it can learn from them.
// A silent broker is fenced in time. For one that sends heartbeats but never fetches, the operator's consent ends the wait.
func (c *Controller) isReviewDue(head *image.Image, now time.Time) bool {
	if !head.Restore().AwaitsReview() {
		return false
	}

	loss := head.Loss()
	if !plan.MayKeepLeaders(loss, c.observers.ShownLogs()) {
		return true // No further broker could change the result.
	}

	isAccepted := loss != nil && loss.Accepted
	for b := range head.Brokers() {
		if b.Fenced || b.Manual() {
			continue
		}
		if !c.observers.HasShownLog(b.ID) && !isAccepted {
			return false
		}
		// Only a heartbeat after its Fetch shows that a broker serves. An earlier review would take a healthy leader's partitions offline.
		if c.brokers.Describe(b, now).Condition == report.Unheard {
			return false
		}
	}
	return c.brokers.AllHeard(head)
}

// continuity returns plan.View.Continuity, which judges each broker only once. It is nil unless the image has a restore.
func (c *Controller) continuity(img *image.Image, now time.Time) func(*image.Broker) plan.Continuity {
	restore := img.Restore()
	if restore == nil {
		return nil
	}

	judge := func(b *image.Broker) plan.Continuity {
		// A new process fetches before it registers, while the heartbeats of the old one still count. If its empty metadata log
		// passed for the old one's, the empty log of a replica that has moved away could win an election.
		keptLog := c.observers.HasKeptOwnLog(b.ID)
		followsLog := (keptLog || c.observers.FetchedEnd(b.ID) >= 0) && !c.observers.HasStartedAfresh(b.ID)
		switch {
		case c.observers.IsWaiting(b.ID, now):
			return plan.MetadataAhead
		case b.Epoch < restore.Offset && followsLog && c.brokers.Describe(b, now).SendsHeartbeats():
			return plan.RanThroughout
		case keptLog:
			return plan.MetadataKept
		}
		return plan.ContinuityUnknown
	}

	cache := map[*image.Broker]plan.Continuity{}
	return func(b *image.Broker) plan.Continuity {
		if _, cached := cache[b]; !cached {
			cache[b] = judge(b)
		}
		return cache[b]
	}
}

// AcceptLoss agrees to lose the metadata that only brokers have, so that brokers without a metadata log may start. It does
// nothing unless a loss is open, and checks no permission.
func (c *Controller) AcceptLoss(ctx context.Context, from access.Caller) error {
	outcome, err := c.runManual(ctx, from, "AcceptLoss", func(v *plan.View) (plan.ManualResponse, plan.Result) {
		return plan.ManualResponse{}, plan.AcceptLoss(v)
	})
	if err == nil && outcome.Refusal != nil {
		return outcome.Refusal
	}
	return err
}
