package recovery

// This file knows which brokers the controller cannot ask, so that no election waits for them in vain. In an outage a
// firewall looks like a broker that is about to open its port. So the brokers also get a question in calm times.

import (
	"sync"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/goals"
	"yakt/controller/plan"
)

const (
	// unreachableAfter is how long a broker that has never answered must fail, while it is unfenced and sends heartbeats.
	unreachableAfter = 10 * time.Second

	// These are the times between two checks of a broker: while the result is open, after a bad one, and after a good one.
	// Each refusal is a line in the broker's log.
	checkInterval        = 2 * time.Second
	blockedCheckInterval = time.Minute
	workingCheckInterval = 5 * time.Minute
)

// Access knows which brokers cannot be asked for their logs. It outlasts terms. Any goroutine may use it, and the zero
// value is ready for use.
type Access struct {
	mu      sync.Mutex
	brokers map[int32]brokerAccess
	// anyAnswered says that some broker has answered since this process started.
	anyAnswered bool
}

// brokerAccess is what the questions to one broker have shown.
type brokerAccess struct {
	// answered says that any process of the broker has answered.
	answered bool
	// blocked says that elections do not wait for the broker.
	blocked bool
	// obstacle is what an operator has to mend, or nil. It may concern only some topics, or have begun lately.
	obstacle error

	// epoch is the broker epoch to which the other fields belong.
	epoch int64
	// failingSince is when the present run of failures began. It is zero if there is none.
	failingSince time.Time
	// checkedAt is the time of the last check, and pause is the time until the next.
	checkedAt time.Time
	pause     time.Duration
}

// Askable reports whether an election may expect an answer of a broker, once that serves.
func (a *Access) Askable(b *image.Broker) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !b.Manual() && !a.brokers[b.ID].blocked
}

// stateOf returns what is known about a process of a broker. The caller holds mu.
func (a *Access) stateOf(b *image.Broker) brokerAccess {
	state := a.brokers[b.ID]
	if state.epoch != b.Epoch {
		return brokerAccess{answered: state.answered, blocked: state.blocked, obstacle: state.obstacle, epoch: b.Epoch}
	}
	return state
}

// takeCheck notes that a broker is checked now. It returns false instead if no check is due.
func (a *Access) takeCheck(b *image.Broker, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	state := a.stateOf(b)
	if now.Sub(state.checkedAt).Abs() < state.pause {
		return false
	}
	state.checkedAt = now
	state.pause = checkInterval
	goals.Put(&a.brokers, b.ID, state)
	return true
}

// note takes a reply into account.
func (a *Access) note(v *plan.View, result reply) {
	b := result.broker
	refuses := brokerinfo.IsRefusal(result.err)
	sendsHeartbeats := v.Sessions.MetadataOffset(b.ID, b.Epoch) >= 0 && v.Inquiry.Standing(b).Runs

	a.mu.Lock()
	defer a.mu.Unlock()
	state := a.stateOf(b)
	state.checkedAt = v.Now
	state.pause = checkInterval

	switch {
	case len(result.answers) > 0:
		a.anyAnswered = true
		state = brokerAccess{answered: true, epoch: b.Epoch, checkedAt: v.Now, pause: workingCheckInterval}
		if first := result.answers[0]; first.Refused {
			state.obstacle = first.Err
		}
	case refuses && !state.answered:
		// One that has answered before gets more time, since a single failed login must not make an election blind.
		state.blocked = true
		state.obstacle = result.err
	case !sendsHeartbeats:
		// After a power failure, a new controller finds dead brokers unfenced. Their silence says nothing about the way.
		state.failingSince = time.Time{}
	case state.failingSince.IsZero():
		state.failingSince = v.Now
	case v.Now.Sub(state.failingSince) >= unreachableAfter:
		state.obstacle = result.err

		// If others answer, a broker for which an election is waiting is more likely slow to start than cut off.
		mayBeSlow := a.anyAnswered && v.Image.NumLeaderless() > 0
		state.blocked = state.blocked || refuses || (!state.answered && !mayBeSlow)
	}

	if state.obstacle != nil {
		state.pause = blockedCheckInterval
	}
	goals.Put(&a.brokers, b.ID, state)
}

// obstacles says for each unfenced broker that does not answer why that is.
func (a *Access) obstacles(img *image.Image) (reasons map[int32]string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for b := range img.Brokers() {
		if obstacle := a.brokers[b.ID].obstacle; obstacle != nil && !b.Fenced && !b.Manual() {
			goals.Put(&reasons, b.ID, obstacle.Error())
		}
	}
	return reasons
}
