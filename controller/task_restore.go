package controller

// This file connects the review of the partitions after a loss of metadata to the rest of the controller
// (docs/design/elections.md#a-restore-trusts-no-isr).

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
)

const (
	// restoreInterval is the least time between two runs of the tasks after a restore.
	restoreInterval = time.Second
	// fetchesPerSession limits how long the review waits for the Fetch of a broker whose heartbeats have arrived.
	fetchesPerSession = 3
)

// restoreTasks returns the periodic tasks that review the partitions after a restore, and forget the restore in the end.
func (c *Controller) restoreTasks() []*periodicTask {
	// allHeardAt is since when each unfenced broker has sent a heartbeat in this term. A silent one is fenced in time.
	var allHeardAt time.Time
	var loss plan.LostMetadata
	var isAsking bool
	isReviewDue := func(now time.Time) bool {
		head := c.writer.Head()
		if restore := head.Restore(); restore == nil || restore.Reviewed {
			return true
		}
		if !loss.AnyAhead && c.observers.AnyWaits(now) {
			loss.AnyAhead, isAsking = true, true
			c.askForLostMoves(head, now, func(moves map[image.PartitionKey][]int32) { loss.Moves, isAsking = moves, false })
		}
		if loss.AnyAhead {
			return !isAsking
		}
		if !c.brokers.AllHeard(head) {
			return false
		}
		if allHeardAt.IsZero() {
			allHeardAt = now
		}
		return c.allRanThroughout(head, now) || due(allHeardAt, c.settings.SessionTimeout/fetchesPerSession, now)
	}

	review := &periodicTask{
		name:     "ReviewRestore",
		interval: restoreInterval,
		plan: func(v *plan.View) plan.Result {
			loss.AnyAhead = loss.AnyAhead || c.observers.AnyWaits(v.Now)
			return plan.ReviewRestore(v, loss)
		},
		ready: isReviewDue,
		needed: func(time.Time) bool {
			restore := c.writer.Head().Restore()
			return restore != nil && !restore.Reviewed
		},
	}
	forget := &periodicTask{
		name:     "ForgetRestore",
		interval: restoreInterval,
		plan:     plan.ForgetRestore,
		needed:   func(time.Time) bool { return c.writer.Head().Restore() != nil },
	}
	return []*periodicTask{review, forget}
}

// askForLostMoves asks the brokers in the background, and passes the result to done in the run loop.
func (c *Controller) askForLostMoves(img *image.Image, now time.Time, done func(map[image.PartitionKey][]int32)) {
	// The other brokers may be ahead too, and have yet to show it.
	var ahead, others []*image.Broker
	for b := range img.Brokers() {
		if c.observers.IsWaiting(b.ID, now) {
			ahead = append(ahead, b)
		} else if !b.Manual() && !b.Fenced {
			others = append(others, b)
		}
	}
	brokers := slices.Concat(ahead, others)

	c.balancing.rounds.Go(func() {
		moves := c.balancing.collector.LostMoves(img, brokers, c.querying.gate.DescribeTopics)
		c.writer.Post(func() { done(moves) })
	})
}

// allRanThroughout reports whether each unfenced broker has shown that it has run since before the restore.
func (c *Controller) allRanThroughout(img *image.Image, now time.Time) bool {
	continuity := c.continuity(img, now)
	for b := range img.Brokers() {
		if !b.Fenced && !b.Manual() && continuity(b) != plan.RanThroughout {
			return false
		}
	}
	return true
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
		followsLog := c.observers.FetchedEnd(b.ID) >= 0 && !c.observers.HasStartedAfresh(b.ID)
		switch {
		case c.observers.IsWaiting(b.ID, now):
			return plan.MetadataAhead
		case b.Epoch < restore.Offset && followsLog && c.brokers.Describe(b, now).SendsHeartbeats():
			return plan.RanThroughout
		case c.observers.HasKeptOwnLog(b.ID):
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

// ElectRestored ends the wait for the logs after a restore, for the partitions that a request names. includeEmpty adds those
// that may have moved. A dry run plans the elections, but writes nothing. It checks no permission.
func (c *Controller) ElectRestored(
	ctx context.Context, from access.Caller, req *kmsg.ElectLeadersRequest, includeEmpty, dryRun bool,
) (Elections, error) {
	var findings map[image.Place]report.Finding
	held, err := c.runElections(ctx, from, "ElectLeaders", req, dryRun, func(v *plan.View) (planned plan.Result) {
		if term := c.recovering.term.Load(); term != nil {
			v = term.WithRestoredLogs(v)
		}
		planned, findings = plan.ElectRestored(v, req, includeEmpty)
		return planned
	})
	if err == nil { // Otherwise the plan may still run.
		held.Findings = findings
	}
	return held, err
}
