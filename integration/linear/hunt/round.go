//go:build linux

package hunt

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"yakt/integration/harness"
)

// round runs a plan in a cluster that is whole, and leaves it whole.
type round struct {
	*cluster
	plan
	rand *rand.Rand

	// began is the moment before the first fault.
	began moment
	// unfenced is the result of fencings at that moment, and lastCalmChange the latest change until then.
	unfenced       map[*machine]int32
	lastCalmChange change
	// faults are in the order of their beginning.
	faults []*fault

	// rebuiltAt is when a restore or a recovery has started a new quorum. It is 0 without one.
	rebuiltAt time.Duration
	// survivor is the only controller with a directory, until the operator has recovered the quorum from it.
	survivor *machine
	// remedies counts the steps that the operator has done because `yakt status` said so.
	remedies int
	// lastCodes are those that the operator has last seen in `yakt status`.
	lastCodes string
}

// fault is a blow that has been struck. Its target is the role that the node really had.
type fault struct {
	blow
	hit []*machine
	// end ends a fault, and finish an operation. Both may be nil.
	end    func()
	finish func() error
	// completed is set for an operation after which the operator has seen the cluster whole.
	completed bool
	ended     bool
}

// errSpent ends a cluster of which nothing more can be demanded. It is no finding.
var errSpent = errors.New("a voter has forgotten changes that no majority may have")

func (c *cluster) play(p plan) error {
	r := &round{cluster: c, plan: p, rand: rand.New(rand.NewPCG(p.seed, 0)), began: c.moment()}
	c.logEvent("round %d: %v", p.number, p)
	c.diary.turn()
	c.tally.beginRound()
	defer c.tally.endRound()
	c.tally.apply(nothingIsLost, votersAgree) // The readers apply these all the time.

	steps := []func() error{r.prepare, r.strike, r.judge, r.followCanStop, r.heal, r.review, r.demandSteadyHealth}
	for _, step := range steps {
		if err := step(); err != nil {
			return withCause(err, r.checkServers())
		}
	}
	return r.checkServers()
}

// withCause adds to a finding what may have caused it, unless that is the finding itself.
func withCause(finding, cause error) error {
	if cause == nil || strings.Contains(finding.Error(), cause.Error()) {
		return finding
	}
	return errors.Join(finding, cause)
}

// prepare watches the calm cluster, and takes the snapshots that the faults need. They are out of
// date before the first fault. Otherwise nobody could tell a copy from a node that has moved.
func (r *round) prepare() error {
	if r.some(copies | rewinds) {
		for _, m := range r.controllers {
			m.snapshotAt = r.now()
			r.must(m.takeSnapshot())
		}
	}
	if err := r.pass(2 * time.Second); err != nil {
		return err
	}
	if err := r.await(waitTimeout, r.works(r.controllers, r.brokers)...); err != nil {
		return err
	}

	var err error
	r.unfenced, err = r.fencings()
	if err != nil {
		return err
	}
	return r.checkCalm()
}

// strike causes the faults, and gives them time to show.
func (r *round) strike() error {
	r.began = r.moment()
	r.lastCalmChange = r.ledger.latest(r.controllers)

	for i, b := range r.blows {
		if i > 0 {
			if err := r.pass(r.pause); err != nil {
				return err
			}
		}

		f := r.aim(b)
		r.logEvent("%v begins: %v", f.blow, f.hit)
		r.faults = append(r.faults, f)
		if !f.isOperation() {
			f.end = f.begin(r.cluster, f.hit[0])
			continue
		}
		if err := r.operate(f); err != nil {
			return err
		}
	}
	return r.pass(timeToShow)
}

// operate begins an operation. Half of the time the operator then waits for its result, so the next
// fault comes either in the middle of the operation or after it.
func (r *round) operate(f *fault) error {
	var err error
	f.finish, err = f.procedure(r, f.hit[0])
	if err != nil {
		return err
	}

	canBeWhole := !r.isDisturbed() && !f.is(harmless|halts)
	waits := f.is(rebuilds) || r.rand.IntN(2) == 0
	if !canBeWhole || !waits {
		return nil
	}
	if err := r.makeWhole(); err != nil {
		return err
	}
	r.logEvent("%v is complete", f.blow)
	f.completed = true
	return nil
}

// aim finds the machines that a blow hits.
func (r *round) aim(b blow) *fault {
	switch {
	case b.is(atAll):
		return &fault{blow: b, hit: r.controllers}
	case b.is(atEveryServer):
		return &fault{blow: b, hit: r.servers()}
	case b.is(atBroker):
		return &fault{blow: b, hit: []*machine{pick(r.rand, r.brokers)}}
	case b.is(atNewNode):
		return &fault{blow: b, hit: []*machine{r.newcomer}}
	}

	var first *machine
	if len(r.faults) > 0 && len(r.faults[0].hit) == 1 {
		first = r.faults[0].hit[0]
	}
	leader := r.leader()
	m := pick(r.rand, without(r.controllers, leader, first))
	if b.target == sameNode {
		m = first
	} else if b.target == theLeader && leader != first {
		m = leader
	}

	b.target = aFollower
	if m == leader {
		b.target = theLeader
	}
	return &fault{blow: b, hit: []*machine{m}}
}

// demandService returns a violation unless the sound part of the cluster works within a limit.
func (r *round) demandService(limit time.Duration) error {
	if !r.hasMajority() {
		r.tally.skip(noMajority, changesSucceed, soundNodesFollow, liveBrokersServe)
		if len(r.sound(r.brokers)) < len(r.brokers) {
			r.tally.skip(noMajority, deadBrokersFenced)
		}
		return nil
	}
	return r.await(limit, r.works(r.sound(r.controllers), r.sound(r.brokers))...)
}

// judge checks the cluster while the faults are in force.
func (r *round) judge() error {
	r.logEvent("sound: %v", r.sound(r.servers()))
	err := r.demandService(waitTimeout)
	if r.hasMajority() && !r.some(rebuilds) {
		direct := r.ledger.outage(r.controllers, r.began.at, r.now())
		var forwarded []outage
		if len(r.brokers) > 0 {
			forwarded = append(forwarded, r.ledger.outage(r.brokers, r.began.at, r.now()))
		}
		r.logEvent("longest time without a change: %v, through a broker %v", direct, forwarded)
		r.outages.add(r.faults, direct, forwarded)
	}
	if err != nil {
		return err
	}

	if r.Apache {
		r.tally.skip(apacheLacksIt, okMeansItWorks, yesMeansNoHarm)
	}
	if err := r.checkClaims(r.witnesses()); err != nil {
		return err
	}
	if r.ledger.doubtful() {
		r.tally.skip(votersForgot, checksOfSpentClusters...)
		return errSpent
	}
	return nil
}

// checksOfSpentClusters are those that no longer apply once a voter may have forgotten changes.
var checksOfSpentClusters = []check{
	nothingIsLost, votersAgree, processesStayUp, healthyVotersStay, yesMeansNoHarm, recovers, statusStaysOK, canStopStaysYes,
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
	r.logEvent("%v says that %v can stop", p.by, p.to)

	if err := r.checkServers(); err != nil {
		return err
	}
	p.to.stop()
	if err := r.pass(2 * time.Second); err != nil {
		return err
	}

	change := r.changeSucceeds(r.now())
	return r.await(waitTimeout, demand{yesMeansNoHarm, func() error {
		if err := change.met(); err != nil {
			return fmt.Errorf("%w; %v had said that %v can stop", err, p.by, p.to)
		}
		return nil
	}})
}

// heal ends one fault after another, and the cluster has to work in between. So a first fault is
// also judged if the second has cost the majority. After the last one, the operator starts only the
// servers that `yakt status` names.
func (r *round) heal() error {
	for _, f := range r.orderOfEnds() {
		if err := r.checkServers(); err != nil {
			return err
		}
		r.revive()
		if err := r.demandService(recoveryLimit); err != nil {
			return err
		}

		r.logEvent("%v ends", f.blow)
		if err := r.end(f); err != nil {
			return err
		}
	}

	err := r.makeWhole()
	for _, m := range r.founders {
		m.joins = false
	}
	return err
}

// orderOfEnds puts harmless faults after the others: a node must get its place back while its copy
// still runs. An operation comes last, because an operator finishes it only without faults.
func (r *round) orderOfEnds() []*fault {
	rank := func(f *fault) int {
		switch {
		case f.isOperation():
			return 2
		case f.is(harmless):
			return 1
		}
		return 0
	}
	order := slices.Clone(r.faults)
	slices.Reverse(order)
	slices.SortStableFunc(order, func(a, b *fault) int { return rank(a) - rank(b) })
	return order
}

func (r *round) end(f *fault) error {
	if f.finish != nil {
		if err := f.finish(); err != nil {
			return err
		}
	}
	if f.end != nil {
		f.end()
	}

	if f.is(fatal) {
		harness.Pause(r.ctx, time.Second) // The process may be just ending.
		for _, m := range without(f.hit, running(f.hit)...) {
			m.stopped = true
		}
	}
	f.ended = true
	return nil
}

// revive starts the servers that are down, unless a fault keeps them down.
func (r *round) revive() {
	for _, m := range r.servers() {
		if !m.runs() && !r.suffers(m, having(halts|fatal)) {
			r.start(m)
		}
	}
}
