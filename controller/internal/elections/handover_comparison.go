package elections

// This file compares the logs of one handover. It first asks the leader where its log ends, and then asks the successors until they
// have reached that offset. The follower of a busy partition never has the very latest record, so it may take a moment.
// A comparison with quick brokers usually ends within one check. Otherwise it goes on through later ones, and holds up no other.

import (
	"slices"
	"time"

	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
)

const (
	// catchUpTime is how long the successors of a quick leader get. The change can then still be written within maxLogEndAge.
	catchUpTime = maxLogEndAge - RecheckInterval
	// maxTargetWait is how long a leader's answer may wait for the first requests to the successors. A round can take seconds.
	maxTargetWait = 15 * time.Second
)

// comparison has the requests for one handover.
type comparison struct {
	beganAt time.Time
	leader  *brokerinfo.LogEndRequest
	// successors has the latest query of each successor, in their order. It is empty until the leader has answered.
	successors []successorQuery
	// nextTarget is a further request to the leader, while a successor's request awaits its turn. Otherwise it is nil.
	nextTarget *brokerinfo.LogEndRequest
	// firstLag describes the first successor that was found behind the leader's answer, or is empty. Later answers would
	// understate the lag, since the leader's log has grown meanwhile.
	firstLag string
	// isSlow says that an answer has not come within the check that asked for it.
	isSlow bool
}

// successorQuery is a request to a successor, with the leader's answer that it has to reach.
type successorQuery struct {
	*brokerinfo.LogEndRequest
	target *brokerinfo.TimedPosition
}

// lag returns how many records of its target the successor lacks. It returns 0 if either broker has not told its offset.
func (q successorQuery) lag() int64 {
	answer := q.Answer()
	if answer == nil || answer.Err != nil || q.target.Err != nil {
		return 0
	}
	return max(q.target.Offset-answer.Offset, 0)
}

// logEnds is what the brokers have answered about one handover so far.
type logEnds struct {
	// awaited is a broker whose answer is under way, or None.
	awaited int32
	// lagging is the successor with the shortest log among those that lack records, or None. Any successor may become the
	// leader later, so the handover has to wait for this one. lag counts those records.
	lagging int32
	lag     int64
	// err is the first error in the answers of the leader and the successors.
	err error
	// brokerInDoubt is the successor whose answer is err, or the first successor if err is the leader's.
	brokerInDoubt int32
	// unreachable says that at least one of them cannot be asked at all.
	unreachable bool
	// pending is the error of one that can be asked and has not answered in time, or nil.
	pending error
	// arrivedAt is when the latest answer came.
	arrivedAt time.Time
}

// askSuccessors queues the requests that are due once the leader has answered. Even after an error of the leader they are
// needed, since a successor whose disk hangs blocks the handover.
func (cmp *comparison) askSuccessors(c *brokerinfo.Cluster, poller *brokerinfo.LogEndPoller, h *Handover) {
	if cmp.leader.Answer() == nil {
		return
	}
	ask := func(id int32) *brokerinfo.LogEndRequest {
		return poller.Queue(c.Image, c.Now, brokerinfo.ReplicaOf(h.Key(), id))
	}
	if cmp.successors == nil {
		for _, id := range h.successors {
			cmp.successors = append(cmp.successors, successorQuery{LogEndRequest: ask(id), target: cmp.leader.Answer()})
		}
		return
	}

	for i, query := range cmp.successors {
		if cmp.needsRepeat(query, c.Now) {
			cmp.successors[i].LogEndRequest = ask(h.successors[i])
		}
	}
	cmp.advanceTargets(c.Now)
	if cmp.nextTarget == nil && slices.ContainsFunc(cmp.successors, successorQuery.AwaitsTurn) {
		cmp.nextTarget = ask(h.before.Leader)
	}
}

// advanceTargets gives each request that still awaits its turn a later answer of the leader, once the successor has had its time
// to reach that. Otherwise a successor that trails by half a minute would seem to have caught up after a wait of that length.
func (cmp *comparison) advanceTargets(now time.Time) {
	if cmp.nextTarget == nil {
		return
	}
	next := cmp.nextTarget.Answer()
	if next == nil || allowsCatchUp(next, now) {
		return
	}
	cmp.nextTarget = nil
	for i, query := range cmp.successors {
		if query.AwaitsTurn() && next.Err == nil {
			cmp.successors[i].target = next
		}
	}
}

// needsRepeat reports whether a check has found a successor behind, and it has had some time since.
func (cmp *comparison) needsRepeat(query successorQuery, now time.Time) bool {
	return cmp.firstLag != "" && query.lag() > 0 && hasPassed(RecheckInterval/2, query.Answer().ArrivedAt, now)
}

// allowsCatchUp reports whether the successors may still reach an answer of the leader. Their fetches wait at a slow leader as
// long as the controller's request has, so no follower of a busy partition can be closer than that.
func allowsCatchUp(leader *brokerinfo.TimedPosition, now time.Time) bool {
	leaderDelay := leader.ArrivedAt.Sub(leader.SentAt)
	return now.Sub(leader.ArrivedAt).Abs() <= catchUpTime+leaderDelay
}

// isObsolete reports whether the next requests would be about a log end that is too old.
func (cmp *comparison) isObsolete(h *Handover, now time.Time) bool {
	leader := cmp.leader.Answer()
	switch {
	case leader == nil:
		return false
	case cmp.successors == nil:
		return hasPassed(maxTargetWait, leader.ArrivedAt, now)
	}
	return cmp.firstLag != "" && cmp.logEnds(h).lagging != goals.None && !allowsCatchUp(leader, now)
}

// logEnds gathers the answers.
func (cmp *comparison) logEnds(h *Handover) logEnds {
	ends := logEnds{awaited: goals.None, lagging: goals.None}
	leader := cmp.leader.Answer()
	if leader == nil || cmp.successors == nil {
		ends.awaited = h.before.Leader
		return ends
	}
	ends.add(leader, h.successors[0])

	for i, id := range h.successors {
		answer := cmp.successors[i].Answer()
		if answer == nil {
			ends.awaited = id
			continue
		}
		ends.add(answer, id)
		if lag := cmp.successors[i].lag(); lag > ends.lag {
			ends.lagging, ends.lag = id, lag
		}
	}
	return ends
}

// add takes the time and the error of an answer. inDoubt is the successor about which an error leaves the caller in the dark.
func (ends *logEnds) add(answer *brokerinfo.TimedPosition, inDoubt int32) {
	if answer.ArrivedAt.After(ends.arrivedAt) {
		ends.arrivedAt = answer.ArrivedAt
	}
	if ends.err == nil && answer.Err != nil {
		ends.err, ends.brokerInDoubt = answer.Err, inDoubt
	}
	if answer.Unreachable {
		ends.unreachable = true
	}
	if brokerinfo.IsPending(answer.Err) {
		ends.pending = answer.Err
	}
}
