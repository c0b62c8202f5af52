package liveness

// This file has the policy max.shutdown.delay. It holds back the controlled shutdown of a healthy broker while one of its
// partitions waits for another replica (catchingup.go), up to the operator's time. The broker repeats its request with each
// heartbeat, and each is decided anew. See docs/reference/policy-rules.md#delayed-shutdowns.
//
// The time counts from the broker's first request, because the broker stops without a handover five minutes after that.

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
)

// shutdownRequest is what a session knows about its broker's request to shut down.
type shutdownRequest struct {
	// notAskedAt is the time of the latest heartbeat without that request, or zero.
	notAskedAt time.Time
	// askedAt is when the broker began to ask. It is zero until a plan needs it.
	askedAt time.Time

	// delayed says that the latest decision has held the shutdown back.
	delayed bool
	// wait is the reason for that decision. The next search begins at its partition, and usually ends there.
	wait catchUpWait
}

// Elected takes the timestamp of the latest batch that this node had applied when it was elected.
func (t *Tracker) Elected(logTimestampMs int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.previousTermEnd = time.UnixMilli(logTimestampMs)
}

// delayShutdown decides whether the shutdown of an active broker has to wait. Plans call it as plan.View.DelayShutdown.
func (t *Tracker) delayShutdown(head *image.Image, b *image.Broker, now time.Time) (_ stored.ShutdownDelay, delayed bool) {
	earlier, isStored := stored.ShutdownDelayOf(head, b)
	request := t.shutdownRequestOf(b, earlier, isStored, now)
	waited := now.Sub(request.askedAt)

	var whyNot string
	switch limit := maxShutdownDelay(head); {
	case limit == 0:
		whyNot = "the policy is off"
	case waited >= limit || waited < 0: // A clock that has gone back must not prolong the delay.
		whyNot = "the time of max.shutdown.delay is over"
	case t.Describe(b, now).MayNeedRestart():
		whyNot = "the broker is not healthy"
	default:
		// A delay outlasts the seconds after a failover in which a starting broker has not found this node yet.
		rule := t.newCatchUpRule(head, nil, isStored, now)
		request.wait, delayed = rule.findWait(b.ID, request.wait.partition)
		whyNot = "no partition that needs the broker has a replica that is catching up"
	}

	switch {
	case delayed && !request.delayed:
		t.cfg.Logger.Info("delaying a controlled shutdown that would block writes, while another broker catches up",
			"broker", b.ID, "awaited", request.wait.awaited, "limit", maxShutdownDelay(head))
	case !delayed && request.delayed:
		t.cfg.Logger.Info("no longer delaying a controlled shutdown", "broker", b.ID, "waited", waited, "reason", whyNot)
	}

	request.delayed = delayed
	t.setShutdownRequest(b, request)
	return stored.ShutdownDelay{Epoch: b.Epoch, Waited: waited, At: now, Awaited: request.wait.awaited}, delayed
}

// maxShutdownDelay returns the value of the policy, or 0 if it is off.
func maxShutdownDelay(img *image.Image) time.Duration {
	return time.Duration(goals.MaxShutdownDelay.In(img)) * time.Millisecond
}

// shutdownRequestOf returns the request of a broker, with the time at which it began to ask. stored is the delay that the
// metadata has for it, if isStored says so.
func (t *Tracker) shutdownRequestOf(b *image.Broker, earlier stored.ShutdownDelay, isStored bool, now time.Time) shutdownRequest {
	t.mu.Lock()
	defer t.mu.Unlock()

	request := t.ensureSession(b.ID, b.Epoch).shutdown
	if !request.askedAt.IsZero() {
		return request
	}

	notAskedAt := request.notAskedAt
	if notAskedAt.IsZero() {
		notAskedAt = t.previousTermEnd
	}

	switch {
	case isStored:
		request.askedAt = now.Add(-earlier.WaitedUntil(now))
	case now.Sub(notAskedAt) > t.silenceLimit():
		request.askedAt = notAskedAt // The broker may have asked all that time, while no controller heard it.
	default:
		request.askedAt = now
	}
	return request
}

func (t *Tracker) setShutdownRequest(b *image.Broker, request shutdownRequest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ensureSession(b.ID, b.Epoch).shutdown = request
}

// isLeaving reports whether a broker has asked to shut down, and is not held back. A delayed one still serves.
func (s *session) isLeaving(b *image.Broker) bool { return s.activity.wantsShutdown && !s.isDelayed(b) }

// isDelayed reports whether a broker's shutdown is held back. A fencing ends that without another decision.
func (s *session) isDelayed(b *image.Broker) bool { return s.shutdown.delayed && b.Active() }

// describeDelay adds the delay of a broker's shutdown to its status, if it has one. The caller holds mu.
func (t *Tracker) describeDelay(status *report.BrokerStatus, b *image.Broker, s *session, now time.Time) {
	if !s.isDelayed(b) {
		return
	}
	left := maxShutdownDelay(t.writer.Image()) - now.Sub(s.shutdown.askedAt)
	status.ShutdownDelaySeconds = max(int64(left.Round(time.Second).Seconds()), 1)
	status.ShutdownAwaits = s.shutdown.wait.awaited
}

// wouldDelay returns the brokers whose shutdown the policy would delay now, if it were on and some brokers were dead.
func (t *Tracker) wouldDelay(img *image.Image, dead []int32, now time.Time) (ids []int32) {
	needed := t.newCatchUpRule(img, dead, false, now).neededBrokers()
	for b := range img.Brokers() {
		if needed[b.ID] && !b.Manual() && !t.Describe(b, now).MayNeedRestart() {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// TryShutdownDelay returns the note of a dry run that says whose shutdown the policy would delay now. There is none if the
// operator has asked for a run without the policy, or if it is off and would do nothing.
func (t *Tracker) TryShutdownDelay(img *image.Image, now time.Time, assumed report.TrialAssumptions) (notes []string) {
	const policy = goals.MaxShutdownDelay
	isOn := policy.In(img) > 0
	if text, isNamed := assumed.Set[policy.String()]; isNamed {
		if _, value, _ := goals.ParsePolicy(policy.String(), text); value == 0 {
			return nil
		}
		isOn = true
	}

	var brokers []string
	for _, id := range t.wouldDelay(img, assumed.Dead, now) {
		brokers = append(brokers, strconv.Itoa(int(id)))
	}
	whose := "broker " + strings.Join(brokers, " or ")

	switch {
	case isOn && brokers == nil:
		return []string{fmt.Sprintf("The policy %s would delay no shutdown now; `yakt can-stop` says whether one is safe.", policy)}
	case isOn:
		return []string{fmt.Sprintf("The policy %s would delay a shutdown of %s, while other replicas catch up.", policy, whose)}
	case brokers != nil:
		return []string{fmt.Sprintf("The policy %s is off; if it were on, it would delay a shutdown of %s.", policy, whose)}
	}
	return nil
}
