package recovery

// This file lets an unclean ElectLeaders request, as from kafka-leader-election.sh, go by the logs too. The request stays
// out of the writer's queue until the running replicas have answered.

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/bestlog"
	"yakt/controller/internal/goals"
	"yakt/controller/plan"
)

const (
	// uncleanElection is the ElectionType of such a request.
	uncleanElection = 1
	// maxHold is well below the 30 s after which a broker gives up a request that it has forwarded. The request's own timeout
	// does not shorten it, since a short one would make the election a blind one.
	maxHold = 15 * time.Second
	// maxRequests limits the requests that are held, since each round looks at the partitions of each.
	maxRequests = 32
)

// request is an ElectLeaders request that is held.
type request struct {
	*kmsg.ElectLeadersRequest
	// covers reports whether the request is for a partition.
	covers  func(image.Place) bool
	arrived time.Time
	// release passes the request on to the writer, with its plan.
	release func(func(*plan.View) plan.Result)
}

// Hold keeps a request if one of its elections depends on the logs, and reports whether it does. It then calls release
// exactly once, with the plan for the request. The plan of a request that is not held refuses such elections.
func (r *Recovery) Hold(published *plan.View, req *kmsg.ElectLeadersRequest, release func(func(*plan.View) plan.Result)) bool {
	if req.ElectionType != uncleanElection || published.Image.NumLeaderless() == 0 {
		return false
	}

	held := &request{ElectLeadersRequest: req, covers: coverageOf(req), arrived: published.Now, release: release}
	waits := false
	plan.EachContest(published, held.covers, func(p bestlog.Contested) {
		waits = waits || awaitsAnswer(p.Contest)
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	if !waits || r.closed || len(r.requests) == maxRequests {
		return false
	}
	r.requests = append(r.requests, held)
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

// awaitsAnswer reports whether a request has a reason to wait with a contest.
func awaitsAnswer(contest *bestlog.Contest) bool {
	contest.Patience = bestlog.ForRunning // The request has its own time, whatever is left of the partition's wait.
	outcome := contest.Decide()
	return len(outcome.Awaited) > 0 && !outcome.Indefinite
}

// judgeRequests releases the requests that have their answers or have run out of time, and collects the questions for
// the others.
func (r *Recovery) judgeRequests(v *plan.View, due dueQuestions) {
	r.mu.Lock()
	requests := slices.Clone(r.requests)
	r.mu.Unlock()

	for _, held := range requests {
		var contested []goals.Partition
		waits := false
		r.eachContest(v, held.covers, func(w *wait, p bestlog.Contested) {
			contested = append(contested, p.At)
			if awaitsAnswer(p.Contest) {
				waits = true
				r.collectQuestions(v, w, p, maxRetryPause, due)
			}
		})

		switch {
		case !waits:
			r.release(v.Image, held, contested, bestlog.ForRunning)
		case v.Now.Sub(held.arrived).Abs() >= min(maxHold, r.cfg.Timeout):
			r.release(v.Image, held, contested, bestlog.ForNone)
		}
	}
}

// release passes a request on with the evidence about its partitions, unless Close has done so.
func (r *Recovery) release(img *image.Image, held *request, contested []goals.Partition, patience bestlog.Patience) {
	r.mu.Lock()
	closed := r.closed
	r.requests = slices.DeleteFunc(r.requests, func(other *request) bool { return other == held })
	r.mu.Unlock()
	if closed {
		return
	}

	evidence := make(evidenceCopy, len(contested))
	for _, at := range contested {
		_, p := at.Lookup(img)
		e := r.waits[at].evidence
		e.PartitionEpoch = p.PartitionEpoch
		e.Patience = patience
		evidence[at] = e
	}
	held.release(informed(held.plan, evidence))
}

func (held *request) plan(v *plan.View) plan.Result {
	return plan.ElectLeaders(v, held.ElectLeadersRequest)
}

// Close ends the term, and releases the requests that are held.
func (r *Recovery) Close() {
	r.mu.Lock()
	requests := r.requests
	r.requests = nil
	r.closed = true
	r.mu.Unlock()

	for _, held := range requests {
		held.release(held.plan)
	}
}
