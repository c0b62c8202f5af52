package elections

// This file names what a check can find about a handover. Each check sets the state afresh from the brokers' answers, so any
// state can follow any other.

import "time"

// checksPerTurn is the number of checks for which a partition keeps its turn. It lets the follower of a busy partition reach
// the log end from the first of them.
const checksPerTurn = 4

// HandoverState says whether a handover may be written, or what it waits for.
type HandoverState int8

const (
	// Unchecked means that there is no present finding.
	Unchecked HandoverState = iota
	// Comparing means that a slow broker has yet to answer, and that nothing speaks against the handover so far.
	Comparing
	// Late means that the successors had caught up, but the answers came too late to show that they still have. The handover
	// waits for a quicker comparison, or for a steady ISR.
	Late
	// Unreachable means that one of its brokers cannot be asked at all. The handover waits for a steady ISR.
	Unreachable
	// Blocked means that a successor lacks records or may lack them, and that a steady ISR is no substitute.
	Blocked
	// Confirmed means that the successors have the leader's records, or that there are no successors.
	Confirmed
	// Presumed means that a steady ISR stands in for a fresh comparison. The change may lose records with acks=1.
	Presumed
)

// Finding is the result of checking one handover.
type Finding struct {
	State HandoverState
	// Reason says why the change has to wait. It is empty in the states Unchecked, Confirmed and Presumed.
	Reason string
	// FallbackCause says why the state is Presumed, as a part of a sentence.
	FallbackCause string
	// TimeToSettle is how long a handover that is Late or Unreachable still has to wait for a steady ISR. Otherwise it is 0.
	TimeToSettle time.Duration
	// Flapping says that it has waited for much longer than an ISR needs to settle. Each change of the ISR starts that wait
	// again, so a follower that keeps leaving and rejoining holds the handover up for ever.
	Flapping bool
	// WaitingSince is when the handover was first checked, in the partition's present epoch.
	WaitingSince time.Time

	// Slow says that its comparison takes more than one check. It must then be part of each check, and takes no other's room.
	Slow bool
	// ResponseTime is how long the slowest broker of such a handover takes for a request.
	ResponseTime time.Duration

	// checks counts its checks in a row, with this one.
	checks int
}

// MayBeWritten reports whether there is enough evidence for the change.
func (f Finding) MayBeWritten() bool { return f.State == Confirmed || f.State == Presumed }

// AwaitsSteadyISR reports whether the handover passes once its ISR has been steady for long enough.
func (f Finding) AwaitsSteadyISR() bool { return f.State == Late || f.State == Unreachable }

// EndsTurn reports whether a handover that waits has to make room for another: it has had its checks, or further ones are of
// no use until its ISR has settled. One that waits for a slow broker keeps no other from its turn.
func (f Finding) EndsTurn() bool {
	return !f.Slow && (f.AwaitsSteadyISR() || f.checks >= checksPerTurn)
}
