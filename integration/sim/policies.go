package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/records"
)

// In the scenario Policies, nobody is at the keyboard. Brokers have racks and small disks, which other files fill,
// and one may die for good, while two other faults hit. All invariants of Moves hold too.

const (
	repairAfter = time.Minute
	// deletionDelay is how long a broker keeps the files of a replica that has moved away.
	deletionDelay = time.Minute
	// restTime is longer than anything that a policy waits for.
	restTime = 4 * time.Minute
)

// policies is the state of the scenario.
type policies struct {
	racks    int
	keep     int // records that retention leaves
	disks    map[int32]*brokerDisk
	served   map[int32]time.Duration // when each broker last did
	fenced   map[int32]time.Duration // since when each fenced broker is
	left     map[movedReplica]time.Duration
	arriving map[partitionKey]int32 // the target of a running move
	changed  time.Duration          // when the balancer has last written anything
	hit      time.Duration          // when the last fault has begun
}

// brokerDisk counts records.
type brokerDisk struct{ total, otherFiles, garbage int }

type movedReplica struct {
	partitionKey
	broker int32
}

func (w *world) runPolicies() {
	w.moves = &moves{shy: w.seed%4 == 0, absent: map[int32]time.Duration{}}
	p := &policies{
		racks: int(w.seed % 2 * 3), keep: 60 + int(w.seed%5)*40, disks: map[int32]*brokerDisk{},
		served: map[int32]time.Duration{}, fenced: map[int32]time.Duration{}, left: map[movedReplica]time.Duration{},
		arriving: map[partitionKey]int32{},
	}
	w.policies = p
	w.settings.MaxIdleInterval, w.settings.LeaderImbalanceInterval = noOpInterval, 0
	for id := range int32(6) {
		p.disks[firstBroker+id] = &brokerDisk{total: (9 + int(w.seed>>id%3)*4) * p.keep}
	}
	w.startWithRecords(5 + int(w.seed/2%2))
	w.operator = &operator{w: w, foreign: map[partitionKey]bool{}}
	w.watchPolicies()
	w.setPolicies()
	w.runFor(time.Duration(p.keep) * round)

	victim, full := w.brokers[w.plot.IntN(len(w.brokers))], w.brokers[w.plot.IntN(len(w.brokers))]
	faults := []func(){
		func() { w.disturbMoves(victim) },
		func() { w.disturbMoves(victim) },
		func() {
			d := p.disks[full.id]
			w.tell("other files fill the disk of broker %d", full.id)
			d.otherFiles = max(d.total*(87+w.plot.IntN(10))/100-full.storage.held(), 0)
		},
	}
	switch w.plot.IntN(4) {
	case 0, 1:
		faults = append(faults, func() { w.tell("broker %d dies for good", victim.id); victim.kill(40 * time.Minute) })
	case 2:
		faults = append(faults, func() {
			w.tell("the power fails for broker %d and its rack, or for all", victim.id)
			for _, b := range w.brokers {
				if w.rackOf(b.id) == w.rackOf(victim.id) {
					b.losePower(2*repairAfter + w.upToOneOf(2*repairAfter))
				}
			}
		})
	}
	for _, i := range w.plot.Perm(len(faults)) {
		faults[i]()
		p.hit = w.now
		w.runFor(w.upToOneOf(time.Second, 20*time.Second, repairAfter+20*time.Second))
	}
	if missing := w.within(30*time.Minute, w.missingRest); missing != "" {
		violate("policies-come-to-rest", "after half an hour, %s", missing)
	}
	if victim.state != brokerDown {
		w.awaitRecovery()
		w.countRecords()
	}
}

func (w *world) setPolicies() {
	change := plan.PolicyChange{Set: map[string]string{
		"repair.after": repairAfter.String(), "relieve.above": "85%", "move.rate": fmt.Sprint(moveRate),
	}}
	state := "no node is active"
	w.await("the policies are stored", func() string {
		if n := w.leader(); n != nil && n.ctl.Active() && state != "" && state != "no answer" {
			state = "no answer"
			w.operator.registerVoters(n)
			n.ctl.ChangePolicies(context.Background(), operatorCaller, change, func(refusal *plan.Refusal) {
				if state = ""; refusal != nil {
					state = refusal.Message
				}
			})
			n.stepSoon()
		}
		return state
	})
}

// rackOf returns "" where brokers have no racks.
func (w *world) rackOf(broker int32) string {
	if w.policies == nil || w.policies.racks == 0 {
		return ""
	}
	return fmt.Sprint("rack", int(broker)%w.policies.racks)
}

func (s *storage) held() (records int) {
	for _, r := range s.replicas {
		records += r.held()
	}
	return records
}

// space returns the size of a broker's disk, and what is free there, in bytes.
func (b *broker) space() (total, free int64) {
	if b.w.policies == nil {
		return 1 << 40, 1 << 40
	}
	d := b.w.policies.disks[b.id]
	return int64(d.total) * recordBytes, int64(max(d.total-d.otherFiles-d.garbage-b.storage.held(), 0)) * recordBytes
}

// discard keeps the files of a replica for a while.
func (b *broker) discard(r *replica) {
	if p := b.w.policies; p != nil && r != nil {
		held := r.held()
		p.disks[b.id].garbage += held
		b.w.after(deletionDelay, func() { p.disks[b.id].garbage -= held })
	}
}

// watchPolicies lets retention saw at each log, and notes who serves.
func (w *world) watchPolicies() {
	p := w.policies
	for _, b := range w.brokers {
		if !b.serves() {
			w.moves.absent[b.id] = w.now
			continue
		}
		p.served[b.id] = w.now
		for _, r := range b.storage.replicas {
			if len(r.log)-r.start > p.keep+p.keep/20 {
				r.start = len(r.log) - p.keep
			}
		}
	}
	w.after(round, w.watchPolicies)
}

// checkPolicies checks that a committed record of a policy has a cause.
func (w *world) checkPolicies(now *image.Image, r records.Record, by author) {
	p := w.policies
	for b := range now.Brokers() {
		if _, was := p.fenced[b.ID]; !b.Fenced {
			delete(p.fenced, b.ID)
		} else if !was {
			p.fenced[b.ID] = w.now
		}
	}
	if by.API != "Balancer" {
		return
	}
	p.changed = w.now
	switch r := r.(type) {
	case *records.Config:
		g, _ := query.GoalOf(now, r)
		if g == nil || r.Value == nil {
			return
		}
		w.tell("a policy sets the goal %v", g)
		w.count("goals of " + g.Policy)
		if served := w.now - p.served[*g.Broker]; g.Kind == query.GoalDrain && served < repairAfter-w.pace.session { // a fenced one may serve for a moment
			violate("repairs-wait-their-time", "broker %d is drained, but has served %v ago", *g.Broker, served)
		}
	case *records.PartitionChange:
		t, _ := now.Topic(r.TopicID)
		before, _ := t.Partition(r.PartitionID)
		w.checkMove(now, partitionKey{t.ID, r.PartitionID}, &before, r.Replicas)
	}
}

// checkMove checks a change of the replicas for a policy.
func (w *world) checkMove(now *image.Image, key partitionKey, before *image.Partition, replicas []int32) {
	p := w.policies
	if replicas == nil {
		return
	}
	for _, id := range without(before.Replicas, replicas) {
		if id != p.arriving[key] { // that would only take a move back
			p.left[movedReplica{key, id}] = w.now
		}
		delete(p.arriving, key)
	}
	for _, id := range without(replicas, before.Replicas) {
		p.arriving[key] = id
		if left, was := p.left[movedReplica{key, id}]; was && p.hit < left && w.moves.absent[id] < left-w.pace.session {
			violate("nothing-swings-back", "%s returns to broker %d without a new fault", w.describePartition(key), id)
		}
		for down, since := range p.fenced {
			if n, _ := now.NumReplicas(down); n > 0 && w.now-since > w.pace.session && !slices.Contains(drained(now), down) {
				violate("policies-wait-for-outages", "%s moves while broker %d is down", w.describePartition(key), down)
			}
		}
	}
}

// missingRest waits until nothing has moved for a long time. What is left undone then must have a stated reason.
func (w *world) missingRest() string {
	n, p := w.leader(), w.policies
	if n == nil || !n.ctl.Active() || w.now-max(p.changed, p.hit) < restTime {
		return "the balancer has lately written something"
	}
	watch, progress, img := n.ctl.Watched(), n.ctl.GoalProgress(), n.ctl.Image()
	if query.Throttling(img) && img.NumLeaderless() == 0 && w.missingBroker() == "" { // a move may wait for a broker
		return fmt.Sprintf("throttles remain: %+v", *progress)
	}
	for _, b := range w.brokers {
		total, free := b.space()
		replicas, _ := img.NumReplicas(b.id)
		needs := b.serves() && free*100 < total*13 || !b.serves() && replicas > 0
		explains := func(i query.Intent) bool { return i.Broker == b.id && i.Held }
		switch {
		case !needs:
		case slices.ContainsFunc(watch.Intents, explains) || progress.State == query.GoalsBlocked:
			w.count("policies held back")
		default:
			return fmt.Sprintf("broker %d needs help without a reason: %+v, %+v", b.id, *watch, *progress)
		}
	}
	return ""
}
