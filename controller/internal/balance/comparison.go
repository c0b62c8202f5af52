package balance

// This file compares the logs of one handover. It first asks the leader where its log ends, and then asks the successors until they
// have reached that offset. The follower of a busy partition never has the very latest record, so it may take a moment.
// A comparison with quick brokers usually ends within one check. Otherwise it goes on through later ones, and holds up no other.

import (
	"time"

	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/goals"
)

const (
	// catchUpTime is how long the successors of a quick leader get. The change can then still be written within maxLogEndAge.
	catchUpTime = maxLogEndAge - recheckInterval
	// maxTargetWait is how long a leader's answer may wait for the first requests to the successors. A round can take seconds.
	maxTargetWait = 15 * time.Second
)

// comparison has the requests for one handover.
type comparison struct {
	beganAt time.Time
	leader  *brokerinfo.LogEndRequest
	// successors has the latest request to each successor, in their order. It is empty until the leader has answered.
	successors []*brokerinfo.LogEndRequest
	// firstLag describes the first successor that was found behind the leader's answer, or is empty. Later answers would
	// understate the lag, since the leader's log has grown meanwhile.
	firstLag string
	// isSlow says that an answer has not come within the check that asked for it.
	isSlow bool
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
func (cmp *comparison) askSuccessors(c *Cluster, poller *brokerinfo.LogEndPoller, h *handover) {
	if cmp.leader.Answer() == nil {
		return
	}
	if cmp.successors == nil {
		cmp.successors = make([]*brokerinfo.LogEndRequest, len(h.successors))
	}
	for i, request := range cmp.successors {
		if request == nil || cmp.needsRepeat(request, c.Now) {
			cmp.successors[i] = poller.Queue(c.Image, c.Now, brokerinfo.ReplicaOf(h.partition.at, h.successors[i]))
		}
	}
}

// needsRepeat reports whether a check has found a successor behind, and it has had some time since.
func (cmp *comparison) needsRepeat(request *brokerinfo.LogEndRequest, now time.Time) bool {
	answer := request.Answer()
	return cmp.firstLag != "" && answer != nil && cmp.lagOf(answer) > 0 && hasPassed(recheckInterval/2, answer.ArrivedAt, now)
}

// lagOf returns how many records of the leader's answer a successor lacks. It returns 0 if either has not told its offset.
func (cmp *comparison) lagOf(successor *brokerinfo.TimedPosition) int64 {
	leader := cmp.leader.Answer()
	if leader.Err != nil || successor.Err != nil {
		return 0
	}
	return max(leader.Offset-successor.Offset, 0)
}

// leaderDelay returns how long the leader has taken for its answer.
func (cmp *comparison) leaderDelay() time.Duration {
	leader := cmp.leader.Answer()
	return leader.ArrivedAt.Sub(leader.SentAt)
}

// allowsCatchUp reports whether the successors may still reach the leader's answer. Their fetches wait at a slow leader as
// long as the controller's request has, so no follower of a busy partition can be closer than that.
func (cmp *comparison) allowsCatchUp(now time.Time) bool {
	return now.Sub(cmp.leader.Answer().ArrivedAt).Abs() <= catchUpTime+cmp.leaderDelay()
}

// isObsolete reports whether the next requests would be about a log end that is too old.
func (cmp *comparison) isObsolete(h *handover, now time.Time) bool {
	leader := cmp.leader.Answer()
	switch {
	case leader == nil:
		return false
	case cmp.successors == nil:
		return hasPassed(maxTargetWait, leader.ArrivedAt, now)
	}
	return cmp.firstLag != "" && cmp.logEnds(h).lagging != goals.None && !cmp.allowsCatchUp(now)
}

// logEnds gathers the answers.
func (cmp *comparison) logEnds(h *handover) logEnds {
	ends := logEnds{awaited: goals.None, lagging: goals.None}
	leader := cmp.leader.Answer()
	if leader == nil || cmp.successors == nil {
		ends.awaited = h.partition.Leader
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
		if lag := cmp.lagOf(answer); lag > ends.lag {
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
