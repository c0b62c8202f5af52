//go:build linux

package hunt

import "slices"

// This file says what a round may demand. It asks no server, and goes by the faults alone.

// suffers reports whether a fault that is in force hits a machine, and satisfies a condition.
func (r *round) suffers(m *machine, such func(*fault) bool) bool {
	return slices.ContainsFunc(r.faults, func(f *fault) bool { return !f.ended && such(f) && slices.Contains(f.hit, m) })
}

func having(t trait) func(*fault) bool { return func(f *fault) bool { return f.is(t) } }

// sound returns the machines that have to work.
func (r *round) sound(machines []*machine) []*machine {
	harms := func(f *fault) bool { return !f.is(harmless) && !f.completed }
	return slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool {
		return r.suffers(m, harms) || r.isLostWithoutDNS(m)
	})
}

// isLostWithoutDNS reports whether a controller needs a lookup that fails. A new process finds nobody,
// and nobody finds a new address.
func (r *round) isLostWithoutDNS(m *machine) bool {
	isBlind := func(m *machine) bool { return r.suffers(m, having(blinds)) }
	isNewProcess := m.startedAt > r.began.at
	hasNewAddress := m.movedAt > r.began.at || r.suffers(m, having(moves|atNewNode))
	return (isNewProcess && isBlind(m)) || (hasNewAddress && slices.ContainsFunc(r.controllers, isBlind))
}

// hasMajority reports whether the cluster has to work. A member that is being added or removed counts as
// a voter that is not sound, so the answer holds for the quorum before and after that change.
func (r *round) hasMajority() bool {
	return len(r.sound(r.controllers)) > len(r.controllers)/2 && !r.ledger.doubtful()
}

// isDisturbed reports whether a fault is in force that may keep an operation from succeeding.
func (r *round) isDisturbed() bool {
	return slices.ContainsFunc(r.faults, func(f *fault) bool { return !f.ended && !f.isOperation() && f.disturbs() })
}

// witnesses returns the running nodes whose word counts. That of a release does not, and Apache's
// controllers have none.
func (r *round) witnesses() []*machine {
	return slices.DeleteFunc(slices.Clone(r.controllers), func(m *machine) bool {
		return r.Apache || !r.isUpToDate(m) || r.suffers(m, having(halts))
	})
}
