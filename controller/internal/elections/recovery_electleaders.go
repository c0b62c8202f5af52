package elections

// This file lets an unclean ElectLeaders request, as from kafka-leader-election.sh, go by the logs too. The request stays
// out of the writer's queue until the running replicas have answered, and until the session of a replica's broker that seems to
// have crashed has ended. Apache's controller shows such an outage only after that session, so its clients expect no refusal.

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/plan"
	"yakt/records/collections"
)

const (
	// uncleanElection is the ElectionType of such a request.
	uncleanElection = 1
	// maxHold is well below the 30 s after which a broker gives up a request that it has forwarded. The request's own timeout
	// does not shorten it, since a short one would make the election a blind one.
	maxHold = 15 * time.Second
	// maxHeld limits the requests that are held, since each round looks at the partitions of each.
	maxHeld = 32
)

// heldRequest is an ElectLeaders request that is held.
type heldRequest struct {
	*kmsg.ElectLeadersRequest
	// covers reports whether the request is for a partition.
	covers  func(image.Place) bool
	arrived time.Time
	// delayed has the partitions that have waited for a session. Only Round uses it.
	delayed map[image.PartitionKey]bool
	// release passes the request on to the writer, with its plan.
	release func(func(*plan.View) plan.Result)
}

// Hold keeps a request if one of its elections depends on the logs or on a session, and reports whether it does. It then calls release
// exactly once, with the plan for the request. The plan of a request that is not held refuses such elections.
func (r *Recovery) Hold(published *plan.View, req *kmsg.ElectLeadersRequest, release func(func(*plan.View) plan.Result)) bool {
	if req.ElectionType != uncleanElection || published.Image.NumLeaderless() == 0 {
		return false
	}

	held := &heldRequest{ElectLeadersRequest: req, covers: coverageOf(req), arrived: published.Now, release: release}
	waits := false
	plan.EachAwaitingSession(published, held.covers, func(image.PartitionKey) { waits = true })
	plan.EachContest(published, held.covers, func(p bestlog.PendingElection) {
		waits = waits || awaitsAnswer(p.Election)
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	if !waits || r.closed || len(r.held) == maxHeld {
		return false
	}
	r.held = append(r.held, held)
	return true
}

// coverageOf returns the function that reports whether a request is for a partition.
func coverageOf(req *kmsg.ElectLeadersRequest) func(image.Place) bool {
	named := map[string][]int32{}
	for _, topic := range req.Topics {
		named[topic.Topic] = append(named[topic.Topic], topic.Partitions...)
	}
	for _, partitions := range named {
		slices.Sort(partitions)
	}

	return func(place image.Place) bool {
		_, isNamed := slices.BinarySearch(named[place.Topic], place.Partition)
		return isNamed || req.Topics == nil
	}
}

// awaitsAnswer reports whether a request has a reason to wait with an election.
func awaitsAnswer(election *bestlog.Election) bool {
	election.Stage = bestlog.Waiting // The request has its own time, whatever is left of the partition's wait.
	outcome := election.Decide()
	return len(outcome.Awaited) > 0 && outcome.EndsAt != bestlog.Never
}

// judgeHeld releases the requests that have their answers or have run out of time, and collects the log requests for
// the others.
func (r *Recovery) judgeHeld(v *plan.View, due dueRequests) {
	r.mu.Lock()
	requests := slices.Clone(r.held)
	r.mu.Unlock()

	for _, held := range requests {
		evidence := evidenceCopy{}
		waits := false
		plan.EachAwaitingSession(v, held.covers, func(at image.PartitionKey) {
			waits = true
			collections.Put(&held.delayed, at, true)
		})
		r.eachElection(v, held.covers, func(w *wait, p bestlog.PendingElection) {
			known := w.evidence
			known.Epochs = p.Election.Epochs
			evidence[p.At] = known
			if awaitsAnswer(p.Election) {
				waits = true
				r.collectRequests(v, w, p, maxTimedBackoff, due)
			}
		})

		switch {
		case !waits:
			r.release(held, evidence, bestlog.Waiting)
		case v.Now.Sub(held.arrived).Abs() >= min(maxHold, r.cfg.Timeout):
			r.release(held, evidence, bestlog.TimedOut)
		}
	}
}

// release passes a request on with the evidence about its partitions, at a stage of the wait, unless Close has done so.
func (r *Recovery) release(held *heldRequest, evidence evidenceCopy, stage bestlog.WaitStage) {
	r.mu.Lock()
	closed := r.closed
	r.held = slices.DeleteFunc(r.held, func(other *heldRequest) bool { return other == held })
	r.mu.Unlock()
	if closed {
		return
	}

	for at, known := range evidence {
		known.Stage = stage
		if held.delayed[at] {
			// The session has used up time that was meant for the answers, so a timeout could truncate a log that is about to be read.
			known.Stage = bestlog.Waiting
		}
		evidence[at] = known
	}
	held.release(informed(held.plan, evidence))
}

func (held *heldRequest) plan(v *plan.View) plan.Result {
	return plan.ElectLeaders(v, held.ElectLeadersRequest)
}

// Close ends the term, and releases the requests that are held.
func (r *Recovery) Close() {
	r.mu.Lock()
	requests := r.held
	r.held = nil
	r.closed = true
	r.mu.Unlock()

	for _, held := range requests {
		held.release(held.plan)
	}
}
