package sim

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"
)

// A controller asks brokers on goroutines that wait for each response. Here those are coroutines: one runs until it
// has to wait, and an event resumes it. The controller's own code for its requests and their timeouts thus runs in
// simulated time, and a seed still repeats.

var (
	errNoBroker = errors.New("connection refused")
	errNoRoute  = errors.New("no such host")
)

// loginError is what the controller's client returns if a broker rejects its credentials.
type loginError struct{}

func (loginError) Error() string { return "authentication failed" }
func (loginError) Refused() bool { return true }

// questioner is a coroutine of a controller that sends requests to a broker.
type questioner struct {
	// sleep suspends it for some simulated time. It returns false if the simulation has ended.
	sleep func(time.Duration) bool
	stop  func()
}

// questionStarter returns controller.Config.StartQuestion. Only some scenarios have brokers that take time to answer.
func (n *node) questionStarter() func(ask func()) {
	w := n.w
	if !w.hasHardships() {
		return nil
	}
	return func(ask func()) {
		q := new(questioner)
		next, stop := iter.Pull(func(yield func(time.Duration) bool) {
			q.sleep = yield
			ask()
		})
		q.stop = stop
		w.questioners = append(w.questioners, q)

		var resume func()
		resume = func() {
			caller := w.asking
			w.asking = q
			pause, sleeps := next()
			w.asking = caller

			if sleeps {
				n.after(pause, resume)
			} else {
				w.questioners = slices.DeleteFunc(w.questioners, func(other *questioner) bool { return other == q })
			}
		}
		resume()
	}
}

// stopQuestioners ends the coroutines that still wait when the simulation is over.
func (w *world) stopQuestioners() {
	for len(w.questioners) > 0 {
		w.asking, w.questioners = w.questioners[0], w.questioners[1:]
		w.asking.stop()
	}
}

// receive returns once the broker has worked on a request for some time, or with the error that its sender gets.
func (b *broker) receive(ctx context.Context, work time.Duration) error {
	w := b.w
	if w.asking == nil { // Several goroutines may be asking, and none of them can wait.
		if !b.listens() {
			return errNoBroker
		}
		return nil
	}

	switch {
	case b.powerless || b.frozen || b.lacksRoute() && w.obstacles.silentRoutes:
		return w.waitForResponse(ctx, forever)
	case b.lacksRoute():
		return errNoRoute
	case !b.listens():
		return errNoBroker
	case b.rejectsLogins():
		w.count("logins rejected")
		return loginError{}
	case work == 0:
		return nil
	}

	incarnation := b.incarnation
	if err := w.waitForResponse(ctx, work); err != nil {
		return err
	}
	if b.incarnation != incarnation || !b.listens() {
		return errNoBroker
	}
	w.count("slow answers")
	return nil
}

// waitForResponse suspends the running questioner for some time, or until the deadline of its request.
func (w *world) waitForResponse(ctx context.Context, d time.Duration) error {
	// The deadline is on the real clock, and was set just now. Rounding up removes the real time that has passed since.
	deadline, limited := ctx.Deadline()
	if !limited {
		violate("questions-have-a-timeout", "a request to a broker has no deadline")
	}
	timeout := (time.Until(deadline) + time.Second - 1).Truncate(time.Second)

	if !w.asking.sleep(min(d, timeout)) {
		return context.Canceled
	}
	if d >= timeout {
		w.count("questions timed out")
		return context.DeadlineExceeded
	}
	return nil
}
