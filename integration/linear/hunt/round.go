//go:build linux

package hunt

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"yakt/integration/harness"
)

// round runs a plan in a cluster that is whole, and leaves it whole.
type round struct {
	*cluster
	plan
	rand     *rand.Rand
	began    moment
	unfenced map[*machine]int32 // the result of fencings at that moment
	faults   []*fault           // in the order of their beginning
}

// fault is a blow that has been struck.
type fault struct {
	blow  // its target is the role that the node really had
	hit   []*machine
	end   func()
	ended bool
}

// errSpent ends a cluster of which nothing more can be demanded. It is no finding.
var errSpent = errors.New("a voter has forgotten changes that no majority may have")

func (c *cluster) play(p plan) error {
	r := &round{cluster: c, plan: p, rand: rand.New(rand.NewPCG(p.seed, 0))}
	c.note("round %d: %v", p.number, p)
	c.diary.turn()
	for _, step := range []func() error{r.prepare, r.strike, r.judge, r.followCanStop, r.heal, r.review} {
		if err := step(); err != nil {
			return errors.Join(err, r.checkProcesses())
		}
	}
	return nil
}

// prepare watches the calm cluster, and takes the snapshots that the faults need. They are out of
// date before the first fault. Otherwise nobody could tell a copy from a node that has moved.
func (r *round) prepare() (err error) {
	if r.some(copies | rewinds) {
		for _, m := range r.controllers {
			m.snapshotAt = r.now()
			r.must(m.takeSnapshot())
		}
	}
	if err := r.pass(2 * time.Second); err != nil {
		return err
	}
	if err := r.await(patience, r.works(r.controllers, r.brokers)...); err != nil {
		return err
	}
	if r.unfenced, err = r.fencings(); err != nil {
		return err
	}
	return r.checkCalm()
}

// strike causes the faults, and gives them time to show.
func (r *round) strike() error {
	r.began = r.moment()
	for i, b := range r.blows {
		if i > 0 {
			if err := r.pass(r.pause); err != nil {
				return err
			}
		}
		f := r.aim(b)
		r.note("%v begins: %v", f.blow, f.hit)
		r.faults = append(r.faults, f)
		f.end = f.begin(r.cluster, f.hit[0])
	}
	return r.pass(timeToShow)
}

// aim finds the machines that a blow hits.
func (r *round) aim(b blow) *fault {
	switch {
	case b.is(atAll):
		return &fault{blow: b, hit: r.controllers}
	case b.is(atBroker):
		return &fault{blow: b, hit: []*machine{pick(r.rand, r.brokers)}}
	}
	var first *machine
	if len(r.faults) > 0 && r.faults[0].hitsOneNode() {
		first = r.faults[0].hit[0]
	}
	leader := r.leader()
	m := pick(r.rand, without(r.controllers, leader, first))
	if b.target == sameNode {
		m = first
	} else if b.target == theLeader && leader != first {
		m = leader
	}
	if b.target = aFollower; m == leader {
		b.target = theLeader
	}
	return &fault{blow: b, hit: []*machine{m}}
}

// suffers reports whether a fault that is in force hits a machine, and satisfies a condition.
func (r *round) suffers(m *machine, such func(*fault) bool) bool {
	return slices.ContainsFunc(r.faults, func(f *fault) bool { return !f.ended && such(f) && slices.Contains(f.hit, m) })
}

func having(t trait) func(*fault) bool { return func(f *fault) bool { return f.is(t) } }

// sound returns the machines that have to work. It asks no server, and goes by the faults alone.
func (r *round) sound(machines []*machine) []*machine {
	blind := func(m *machine) bool { return r.suffers(m, having(blinds)) }
	return slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool {
		// Without DNS, a new process finds nobody, and nobody finds a new address.
		lost := blind(m) && m.startedAt > r.began.at || m.movedAt > r.began.at && slices.ContainsFunc(r.controllers, blind)
		return lost || r.suffers(m, func(f *fault) bool { return !f.is(harmless) })
	})
}

// hasMajority reports whether the cluster has to work.
func (r *round) hasMajority() bool { return len(r.sound(r.controllers)) >= 2 && !r.ledger.doubtful() }

// demandService returns a violation unless the sound part of the cluster works within a limit.
func (r *round) demandService(limit time.Duration) error {
	if !r.hasMajority() {
		return nil
	}
	return r.await(limit, r.works(r.sound(r.controllers), r.sound(r.brokers))...)
}

// witnesses returns the running nodes whose word counts. That of a release does not, and Apache's
// controllers have none.
func (r *round) witnesses() []*machine {
	return slices.DeleteFunc(slices.Clone(r.controllers), func(m *machine) bool {
		return r.Apache || r.suffers(m, having(released|halts))
	})
}

// judge checks the cluster while the faults are in force.
func (r *round) judge() error {
	r.note("sound: %v", r.sound(r.servers()))
	err := r.demandService(patience)
	if r.hasMajority() {
		direct, forwarded := r.ledger.outage(r.controllers, r.began.at, r.now()), r.ledger.outage(r.brokers, r.began.at, r.now())
		r.note("longest time without a change: %v, through a broker %v", direct, forwarded)
		r.outages.add(r.faults, direct, forwarded)
	}
	if err == nil {
		err = r.checkClaims(r.witnesses())
	}
	if err == nil && r.ledger.doubtful() {
		return errSpent
	}
	return err
}

// followCanStop does what an operator would: if can-stop says yes for a controller, it stops it.
// It prefers a sound one, because the others need that most.
func (r *round) followCanStop() error {
	all := r.permissions(r.witnesses())
	if len(all) == 0 {
		return nil
	}
	unsound := func(p permission) bool { return !slices.Contains(r.sound(r.controllers), p.to) }
	if risky := slices.DeleteFunc(slices.Clone(all), unsound); len(risky) > 0 {
		all = risky
	}
	p := pick(r.rand, all)
	r.note("%v says that %v can stop", p.by, p.to)
	if err := r.checkProcesses(); err != nil {
		return err
	}
	p.to.stop()
	if err := r.pass(2 * time.Second); err != nil {
		return err
	}
	change := r.changeSucceeds(r.now())
	return r.await(patience, demand{yesMeansNoHarm, func() error {
		if err := change.met(); err != nil {
			return fmt.Errorf("%w; %v had said that %v can stop", err, p.by, p.to)
		}
		return nil
	}})
}

// heal ends one fault after another, and the cluster has to work in between. So a first fault is
// also judged if the second has cost the majority. Harmless ones end last: a node must get its place
// back while its copy still runs.
func (r *round) heal() error {
	for _, harmlessOnes := range []bool{false, true} {
		for _, f := range slices.Backward(r.faults) {
			if f.is(harmless) != harmlessOnes {
				continue
			}
			if err := r.checkProcesses(); err != nil {
				return err
			}
			r.revive()
			if err := r.demandService(recoveryLimit); err != nil {
				return err
			}
			r.note("%v ends", f.blow)
			f.end()
			if f.is(fatal) {
				harness.Pause(r.ctx, time.Second) // the process may be just ending
			}
			f.ended = true
			r.revive()
		}
	}
	return r.settle(recoveryLimit)
}

// revive starts the servers that are down, unless a fault keeps them down.
func (r *round) revive() {
	for _, m := range r.servers() {
		if !m.runs() && !r.suffers(m, having(halts|fatal)) {
			r.start(m)
		}
	}
}

// review checks what must not have happened at any time of the round.
func (r *round) review() error {
	fencings, err := r.fencings()
	if err != nil {
		return err
	}
	for _, m := range r.brokers {
		hit := slices.ContainsFunc(r.faults, func(f *fault) bool { return slices.Contains(f.hit, m) })
		if hit || fencings[m] == r.unfenced[m] {
			continue
		}
		r.note("%v was fenced for a while", m)
		if r.only(stall|atBroker) && r.stalls()-r.began.stalls < longStall {
			return stallsFenceNobody.broken("%v was fenced, although it was alive", m)
		}
	}
	if !r.only(routine) {
		r.calmSince = r.moment()
	}
	return errors.Join(r.checkCalm(), r.checkProcesses())
}

// checkProcesses returns a violation if a server has given up without a fault that allows it.
func (r *round) checkProcesses() error {
	if r.ledger.doubtful() {
		return nil
	}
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

func without(machines []*machine, others ...*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool { return slices.Contains(others, m) })
}
