//go:build linux

package hunt

import (
	"fmt"
	"slices"
	"time"
)

const (
	// steadyTime is how long a good answer has to last. In that time each controller calls each other
	// one five times.
	steadyTime = 10 * time.Second
	// steadyAnswers is how often it has to be seen meanwhile, so that slow requests do not miss a break.
	steadyAnswers = 6
	// probeInterval is the pause between two requests to all controllers.
	probeInterval = 400 * time.Millisecond
	// toleratedRelapses is how often a good answer may turn bad again. The end of a fault can cause a late
	// election, and a busy machine a late answer.
	toleratedRelapses = 2
)

// streak follows an answer that has to become good and stay so.
type streak struct {
	// good counts the good answers since the last bad one.
	good int
	// began is the time of the first of them.
	began moment
	// relapses counts how often a good answer has turned bad while this machine was running.
	relapses int
}

// observe adds an answer.
func (s *streak) observe(now moment, good bool) {
	if good {
		if s.good == 0 {
			s.began = now
		}
		s.good++
		return
	}

	stalled := now.stalls-s.began.stalls > longStall
	if s.good > 0 && !stalled {
		s.relapses++
	}
	s.good = 0
}

func (s *streak) isSteady(now moment) bool {
	return s.good >= steadyAnswers && now.at-s.began.at >= steadyTime
}

func (s *streak) flaps() bool { return s.relapses > toleratedRelapses }

// steadily returns a demand that is met once another one has been met without a break.
func (c *cluster) steadily(d demand) demand {
	var s streak
	return demand{d.check, func() error {
		err := d.met()
		now := c.moment()
		before := s.relapses
		s.observe(now, err == nil)
		if s.relapses > before {
			c.logEvent("%s relapses: %v", d.check, err)
		}

		if s.flaps() {
			c.found(d.check.broken("the answer has turned from good to bad %d times, and now %v", s.relapses, err))
		}
		if err == nil && !s.isSteady(now) {
			return fmt.Errorf("the answer has been good only since %.2f", s.began.at.Seconds())
		}
		return err
	}}
}

// demandSteadyHealth demands of a whole cluster that each node keeps saying ok, and that the stop of
// each controller keeps getting a yes. The commands have to agree.
func (r *round) demandSteadyHealth() error {
	if r.Apache {
		r.tally.skip(apacheLacksIt, statusStaysOK, canStopStaysYes)
		return nil
	}

	allSayOK := demand{statusStaysOK, func() error {
		return firstError(r.controllers, func(m *machine) error { return m.saysOK(r.ctx) })
	}}
	// Each node is asked about one controller, and each controller is asked about once.
	subjects := shuffled(r.rand, r.controllers)
	allSayYes := demand{canStopStaysYes, func() error {
		return firstError(r.controllers, func(m *machine) error {
			return m.saysYes(r.ctx, subjects[slices.Index(r.controllers, m)])
		})
	}}
	pause := func() error { return r.pass(probeInterval) }
	if err := r.awaitWhile(recoveryLimit, pause, r.steadily(allSayOK), r.steadily(allSayYes)); err != nil {
		return err
	}

	m := pick(r.rand, r.controllers)
	return r.await(waitTimeout,
		demand{statusStaysOK, func() error { return r.commandSaysOK(m) }},
		demand{canStopStaysYes, func() error { return r.commandSaysYes(m) }})
}
