//go:build linux

package hunt

import (
	"errors"
	"slices"
)

// This file has the checks of what must never happen. They look back, and wait for nothing.

// review checks the round once the cluster is whole again.
func (r *round) review() error {
	if err := r.checkFencings(); err != nil {
		return err
	}
	if !r.only(routine) {
		r.calmSince = r.moment()
	}
	return r.checkCalm()
}

// checkFencings returns a violation if a live broker was fenced because a controller was late.
func (r *round) checkFencings() error {
	fencings, err := r.fencings()
	if err != nil {
		return err
	}
	var wronged []*machine
	for _, m := range r.brokers {
		wasHit := slices.ContainsFunc(r.faults, func(f *fault) bool { return slices.Contains(f.hit, m) })
		if !wasHit && fencings[m] != r.unfenced[m] {
			r.logEvent("%v was fenced for a while", m)
			wronged = append(wronged, m)
		}
	}

	switch {
	case !r.only(stall | atBroker):
		return nil
	case len(r.brokers) == 0:
		r.tally.skip(noBrokers, stallsFenceNobody)
		return nil
	case len(wronged) == 0:
		r.tally.apply(stallsFenceNobody)
		return nil
	case r.stalls()-r.began.stalls > longStall:
		r.tally.skip(machineStalled, stallsFenceNobody)
		return nil
	}
	r.tally.apply(stallsFenceNobody)
	return stallsFenceNobody.broken("%v was fenced, although it was alive", wronged[0])
}

// checkCalm returns the first error that a controller has logged since the last fault.
func (r *round) checkCalm() error {
	if r.Apache {
		r.tally.skip(apacheLacksIt, calmLogsNoError)
		return nil
	}

	for _, m := range r.controllers {
		line := m.journal.errorSince(r.calmSince.at, "")
		if line == "" || !r.isUpToDate(m) {
			continue
		}
		if r.stalls()-r.calmSince.stalls > longStall {
			r.tally.skip(machineStalled, calmLogsNoError)
			r.calmSince = r.moment() // That stall excuses no later error.
			return nil
		}
		r.tally.apply(calmLogsNoError)
		return calmLogsNoError.broken("%v logs %s", m, line)
	}
	r.tally.apply(calmLogsNoError)
	return nil
}

// checkServers returns a violation if a server has given up without a reason.
func (r *round) checkServers() error {
	if r.ledger.doubtful() {
		return nil
	}
	return errors.Join(r.checkProcesses(), r.checkQuarantines())
}

// checkProcesses returns a violation if a process has ended without a fault that allows it.
func (r *round) checkProcesses() error {
	r.tally.apply(processesStayUp)
	for _, m := range r.servers() {
		if !m.runs() && !m.stopped && !r.suffers(m, having(fatal)) {
			return processesStayUp.broken("the process of %v has ended: %v", m, m.process.Wait(gracePeriod))
		}
		if line := m.journal.fault(); line != "" && m.isBroker() {
			return processesStayUp.broken("%v logs %s", m, line)
		}
	}
	return nil
}

// setAsideMessage is what a controller logs when it takes itself out of the quorum for good.
const setAsideMessage = "this node takes no part in its quorum"

// checkQuarantines returns a violation if a member has been set aside in this round. No fault gives a member
// another log than its quorum, so that is wrong even if a remedy heals it.
func (r *round) checkQuarantines() error {
	if r.Apache {
		r.tally.skip(apacheLacksIt, healthyVotersStay)
		return nil
	}
	if r.some(rivals) {
		r.tally.skip("the operator has restored several controllers", healthyVotersStay)
		return nil
	}

	r.tally.apply(healthyVotersStay)
	for _, m := range r.controllers {
		if line := m.journal.errorSince(r.began.at, setAsideMessage); line != "" {
			return healthyVotersStay.broken("%v logs %s", m, line)
		}
	}
	return nil
}
