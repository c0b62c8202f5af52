package brokerinfo

// This file has what the requests to a broker have shown about the way to it, and each question that a feature asks about
// that. Package brokergate sees all requests, and is the only one to record them. It also decides whether a broker hangs.

import (
	"errors"
	"net"
	"time"

	"yakt/controller/transport"
)

const (
	// MinAnswerTimeout is how long a quick broker may send nothing before a request is overdue. A request and its repeat
	// together get the 30 seconds after which clients give up.
	MinAnswerTimeout = 15 * time.Second
	// MaxAnswerTimeout is the same for the slowest broker. One that needs longer serves no client, and counts as hung.
	MaxAnswerTimeout = 30 * time.Second

	// slowResponse is the response time from which on a query can no longer be part of a fresh comparison of two logs.
	slowResponse = MaxLogEndAge / 4
	// roundTripsPerQuery counts ApiVersions and the request, both of a query and of two others that may be ahead of it.
	roundTripsPerQuery = 6
	// failureBackoff is how long a broker that cannot be asked is left alone. Each failed login is a line in its log.
	failureBackoff = 5 * time.Second
)

// Reachability tracks whether this controller can query a broker, and how long that takes. The zero value has seen nothing.
type Reachability struct {
	// Reached says that some process of the broker has answered in this term, however late, or has explicitly refused.
	Reached bool
	// LastErr is the latest failure to ask for log offsets, until a response follows. A PendingError is no failure.
	LastErr error
	// FailingSince and FailedAt are the first and the latest of the failures in a row. They are zero if anything else came last.
	FailingSince, FailedAt time.Time
	// PendingAt is when such a request last ended with a PendingError.
	PendingAt time.Time

	// failures counts the failures in a row.
	failures int
	// responses has the latest two, so that one pause makes no broker slow, and one lucky request makes none quick.
	responses [2]response
}

type response struct {
	// took is the longest time for which the broker has sent nothing.
	took time.Duration
	// throttle is the time for which a quota mutes the connection afterwards.
	throttle time.Duration
}

// NextProcess returns what still holds after a restart of the broker.
func (r Reachability) NextProcess() Reachability {
	return Reachability{Reached: r.Reached, LastErr: r.LastErr}
}

// NextTerm returns what still holds after a failover. No election may rest on what an earlier term has seen.
func (r Reachability) NextTerm() Reachability { return Reachability{responses: r.responses} }

// RecordOutcome records the end of a request for log offsets.
func (r *Reachability) RecordOutcome(err error, now time.Time) {
	switch {
	case err == nil:
		r.Reached = true
		r.LastErr = nil
		r.endFailures()
	case IsPending(err):
		r.PendingAt = now
		r.endFailures()
	default:
		r.Reached = r.Reached || transport.IsRefusal(err)
		r.LastErr = err
		r.FailedAt = now
		if r.failures == 0 {
			r.FailingSince = now
		}
		r.failures++
	}
}

// RecordConnection records that the broker has answered ApiVersions. Earlier timeouts were then late answers, and no failures.
func (r *Reachability) RecordConnection() {
	r.Reached = true
	if IsTimeout(r.LastErr) {
		r.LastErr = nil
		r.endFailures()
	}
}

func (r *Reachability) endFailures() {
	r.failures = 0
	r.FailingSince, r.FailedAt = time.Time{}, time.Time{}
}

// RecordResponse records how long the broker has taken for any request, even if its sender has given up.
func (r *Reachability) RecordResponse(took, throttle time.Duration) {
	if took > MaxAnswerTimeout {
		return // That is the end of a hang, and must not delay the detection of the next.
	}
	r.responses = [2]response{{took, throttle}, r.responses[0]}
}

// Operators.

// SlowResponseTime returns how long a slow broker takes for a request. It returns 0 for any other.
func (r Reachability) SlowResponseTime() time.Duration {
	if took := min(r.responses[0].took, r.responses[1].took); took >= slowResponse {
		return took
	}
	return 0
}

// Throttle returns for how long a quota has lately delayed the controller's requests, or 0.
func (r Reachability) Throttle() time.Duration {
	return max(r.responses[0].throttle, r.responses[1].throttle)
}

// Timeouts.

// ResponseTime returns how long the next request may be expected to take. It is at most MaxAnswerTimeout.
func (r Reachability) ResponseTime() time.Duration {
	return max(r.responses[0].took, r.responses[1].took, min(r.Throttle(), MaxAnswerTimeout))
}

// AnswerTimeout returns how long the broker may send nothing before a request is overdue.
func (r Reachability) AnswerTimeout() time.Duration {
	return min(max(2*r.ResponseTime(), MinAnswerTimeout), MaxAnswerTimeout)
}

// Allowance returns what a caller adds to the timeout of a query, so that it hears a slow broker too.
func (r Reachability) Allowance() time.Duration {
	if r.ResponseTime() < slowResponse {
		return 0
	}
	return roundTripsPerQuery * r.ResponseTime()
}

// PollDelay returns what periodic queries add to their interval. Those to a slow broker would otherwise leave no room for others.
func (r Reachability) PollDelay() time.Duration { return roundTripsPerQuery * r.SlowResponseTime() }

// Handovers and `yakt elect`. They go by weaker evidence if a broker cannot be asked.

// IsFailing reports whether the latest request for log offsets has failed.
func (r Reachability) IsFailing() bool { return r.failures > 0 }

// RulesOutAnswers reports whether the error of a request that has just ended shows that the broker cannot be asked.
func (r Reachability) RulesOutAnswers(err error) bool {
	switch {
	case IsPending(err):
		return false
	case !IsTimeout(err):
		return true
	case r.failures < 2:
		return false // A stall of either side causes one timeout.
	}
	// A broker that accepts connections may only be slow. The gate's ping finds that out within this time.
	return !transport.IsSilence(err) || r.FailedAt.Sub(r.FailingSince) >= MaxAnswerTimeout
}

// isInBackoff reports whether LastErr stands for another request.
func (r Reachability) isInBackoff(now time.Time) bool {
	return r.IsFailing() && r.RulesOutAnswers(r.LastErr) && now.Sub(r.FailedAt).Abs() < failureBackoff
}

// IsTimeout reports whether an error is or wraps a timeout.
func IsTimeout(err error) bool {
	failure, found := errors.AsType[net.Error](err)
	return found && failure.Timeout()
}
