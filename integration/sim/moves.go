package sim

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/sim/invariant"
)

// In the scenario Moves, the balancer works on a goal while two or three faults hit. A producer with acks=1 goes on
// while high watermarks stand still, so replicas join their ISRs far behind. No election of the balancer may
// lose more than the last moments, and the rate, which is always enough, must never be blamed.

const (
	recordBytes = 1 << 10
	// wireRecords is what a follower fetches in a round without a throttle.
	wireRecords = 12
	// moveRate gives each of two moves three times what producers write.
	moveRate = 6 * recordBytes * int64(time.Second/round)
	// lastMoments is what an election may lose: the age of its evidence, and the time to commit it.
	lastMoments = 3 * time.Second
)

// moves is the state of the scenario.
type moves struct {
	shy     bool                    // brokers refuse ListOffsets and DescribeConfigs
	absent  map[int32]time.Duration // when each broker last did not serve
	stalled time.Duration           // until when a fault of the controllers may delay a commit
}

// beginMoves chooses whether the brokers are shy. The operator of such brokers turns unclean recovery off, as the status advises.
func (w *world) beginMoves() {
	w.moves = &moves{shy: w.seed%4 == 0, absent: map[int32]time.Duration{}}
	if w.moves.shy {
		w.recoveryTimeout, w.startupTimeout = 0, 0
	}
}

// runMoves runs the scenario.
func (w *world) runMoves() {
	w.beginMoves()
	w.settings.MaxIdleInterval = noOpInterval
	w.startWithRecords(0)
	w.operator = &operator{w: w, foreign: map[partitionKey]bool{}}
	w.watchMoves()
	old := w.plot.IntN([]int{100, 500, 8000}[w.plot.IntN(3)])
	w.addOldRecords(old)
	throttled := w.seed%7 < 2 // another tool has left its throttle behind
	for t := range w.oracle.head.Topics() {
		if throttled {
			w.throttle("leader", t.Name, "*", moveRate)
			w.count("leaders throttled")
		}
	}

	victim := w.brokers[w.plot.IntN(len(w.brokers))]
	goal := report.Goal{Kind: report.GoalDrain, Broker: &victim.id}
	switch w.plot.IntN(5) {
	case 0:
		goal.Kind = report.GoalDemote
	case 1, 2:
		w.tell("broker %d dies for good", victim.id)
		victim.kill(forever)
		w.runFor(w.upToOneOf(time.Minute))
	}
	w.setGoal(goal)
	if other := w.brokers[w.plot.IntN(len(w.brokers))]; other != victim && victim.serves() && w.plot.IntN(2) == 0 {
		w.runFor(time.Second)
		w.tell("broker %d stays away for minutes", other.id)
		other.shutDown(5 * time.Minute)
	}
	for range 2 {
		w.runFor(w.upToOneOf(time.Second, 20*time.Second, time.Duration(old)*round/4+1))
		w.disturbMoves(victim)
	}
	if throttled && w.awaitMoves(10*time.Minute) != "" { // it can starve a move, or a broker that returns
		w.tell("the operator lifts the throttle")
		for t := range w.oracle.head.Topics() {
			w.setConfig(image.ConfigTopic, t.Name, "leader.replication.throttled.replicas", "")
		}
		w.count("throttles lifted")
	}
	if missing := w.awaitMoves(time.Hour); missing != "" {
		violate(invariant.RecoversWithinBound, "after an hour, %s", missing)
	}
}

// addOldRecords puts records at the start of each log. With some seeds, half of the brokers have compacted them.
func (w *world) addOldRecords(n int) {
	for _, all := range w.ledger {
		for i := range all {
			all[i].offset += n
		}
	}
	for _, b := range w.brokers {
		for _, r := range b.storage.replicas {
			r.log = append(make([]record, n), r.log...)
			r.flushed, r.highWatermark = r.flushed+n, r.highWatermark+n
			if w.seed%5 < 2 && b.id%2 == 0 {
				r.cleaned = n
				w.count("logs compacted")
			}
		}
	}
}

// setGoal stores a goal. With three brokers, it first lowers each factor to two.
func (w *world) setGoal(goal report.Goal) {
	change := report.GoalChange{Add: []report.Goal{goal}, Rate: moveRate, AcceptStalls: true}
	for t := range w.oracle.head.Topics() {
		if p, _ := t.Partition(0); len(p.Replicas) == len(w.brokers) && goal.Kind == report.GoalDrain {
			change.Add = append(change.Add, report.Goal{Kind: report.GoalReplicas, Topic: t.Name, Replicas: 2})
		}
	}
	w.storeGoals(change)
	w.tell("the goals %s are stored", goalsText(change.Add))
}

// storeGoals repeats a change of the goals until the active controller has accepted it.
func (w *world) storeGoals(change report.GoalChange) {
	state := "no node is active"
	w.await("the goal is stored", func() string {
		if n := w.leader(); n != nil && n.ctl.Active() && state != "" && state != "no answer" {
			state = "no answer"
			w.operator.send(n, change, func(refusal *plan.Refusal) {
				if state = ""; refusal != nil {
					state = refusal.Message
				}
			})
		}
		return state
	})
}

// disturbMoves causes a fault.
func (w *world) disturbMoves(victim *broker) {
	kind, o := w.drawOutage()
	if o.broker == victim && victim.state == brokerDown {
		return
	}
	if strings.Contains(kind.name, "controller") {
		w.moves.stalled = w.now + 3*o.delay + w.pace.session
	}
	o.length *= 3
	w.beginOutage(kind, o)
}

// retain deletes the older half of a leader's log just after a new replica has copied it. Each broker
// checks retention on its own clock, so that replica keeps those records.
func (w *world) retain(r *replica) {
	for _, id := range r.state.Adding {
		if half := r.highWatermark / 2; r.start == 0 && half > 0 && r.followers[id].end > half {
			r.start = half
			w.count("logs shortened")
		}
	}
}

// watchMoves looks at the brokers and the progress in each round.
func (w *world) watchMoves() {
	for _, b := range w.brokers {
		if !b.serves() {
			w.moves.absent[b.id] = w.now
		}
		for _, r := range b.storage.replicas {
			if w.seed%3 > 0 && r.state.Leader == b.id {
				w.retain(r)
			}
		}
	}
	if n := w.leader(); n != nil {
		if p := n.ctl.GoalProgress(); p != nil && p.RateNeeded > 0 {
			violate(invariant.SufficientRatesAreNotBlamed, "the progress is %+v", *p)
		}
	}
	w.after(round, w.watchMoves)
}

// awaitMoves is within for missingMoves. It looks less often, because moves take minutes and their progress is costly to read.
func (w *world) awaitMoves(limit time.Duration) (missing string) {
	deadline := w.now + limit
	for w.missingMoves() != "" && w.now < deadline {
		w.runFor(10 * round)
	}
	return w.missingMoves()
}

func (w *world) missingMoves() string {
	n := w.leader()
	if n == nil || !n.ctl.Active() {
		return "no node is active"
	}
	p := n.ctl.GoalProgress()
	if p.State == report.GoalsReached {
		w.count("goals reached")
		return ""
	}
	// The only good copy may have been on the broker that is gone.
	if p.State == report.GoalsBlocked && n.ctl.Image().NumLeaderless() > 0 && w.now > w.hiddenUntil+3*time.Minute {
		return ""
	}
	return fmt.Sprintf("the progress is %+v", *p)
}

// fetchLimit returns the records that a follower may fetch from its leader in a round. The throttles of
// both apply while it is not in the ISR, and all throttled replicas of a broker share its rate.
func (b *broker) fetchLimit(r, from *replica) int {
	if b.w.sick != nil {
		return b.fetchLimitAmongSick(r)
	}
	if b.w.moves == nil {
		return math.MaxInt32
	}
	if r.state.InISR(b.id) {
		return wireRecords
	}
	receives := func(r *replica) bool { return r.state.HasLeader() && !r.state.InISR(b.id) }
	leader := b.w.broker(r.state.Leader)
	sends := func(r *replica) bool { return r.state.Leader == leader.id && len(r.state.ISR) < len(r.state.Replicas) }
	return min(wireRecords, b.share("follower", r, receives), leader.share("leader", from, sends))
}

// share returns the records of a round that the throttle of one side leaves to a replica.
func (b *broker) share(side string, r *replica, copies func(*replica) bool) int {
	img := b.follower.image
	listed := func(r *replica) bool {
		t, _ := img.Topic(r.key.topic)
		list, _ := img.Config(image.ConfigTopic, t.Name, side+".replication.throttled.replicas")
		return list == "*" || slices.Contains(strings.Split(list, ","), fmt.Sprint(r.key.id, ":", b.id))
	}
	text, _ := img.Config(image.ConfigBroker, "", side+".replication.throttled.rate")
	rate, err := strconv.Atoi(text)
	if err != nil || !listed(r) {
		return wireRecords
	}
	sharers := 1
	for _, other := range b.storage.replicas {
		if other != r && copies(other) && listed(other) {
			sharers++
		}
	}
	return rate / recordBytes / int(time.Second/round) / sharers
}

// throttle sets the rate of one side for all brokers, and the list of a topic, as Kafka's tools do.
func (w *world) throttle(side, topic, list string, rate int64) {
	w.setConfig(image.ConfigBroker, "", side+".replication.throttled.rate", fmt.Sprint(rate))
	w.setConfig(image.ConfigTopic, topic, side+".replication.throttled.replicas", list)
}

func (w *world) setConfig(kind int8, resource, name, value string) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version, req.Resources = 1, []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceType(kind), ResourceName: resource,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}
	w.carryOut(req, func() bool { set, _ := w.oracle.head.Config(kind, resource, name); return set == value })
}

// checkHandover checks that the successor of a working leader has its records. Without offsets, the
// balancer only knows that a follower has caught up within the time that its leader allows.
func (c *changeCheck) checkHandover() {
	w, key := c.o.w, c.key()
	handsOver := c.api == "Balancer" || c.api == "BalanceLeaders" || c.api == "AlterPartition"
	if !handsOver || c.record.Leader < 0 || !c.before.HasLeader() || c.record.Leader == c.before.Leader {
		return
	}
	recent := func(at time.Duration) bool { return at > 0 && w.now-at < w.pace.session }
	failed := func(id int32) bool { return !w.broker(id).serves() || recent(w.moves.absent[id]) }
	if failed(c.before.Leader) || failed(c.record.Leader) || recent(w.moves.stalled) {
		return
	}
	w.count("leaders handed over")
	limit := lastMoments
	if w.moves.shy {
		limit += lagTime * 3 / 2
	}
	broken := invariant.GoalsLoseNoRecords
	if w.slow != nil {
		broken = invariant.LateAnswersLoseNoRecords
		limit += c.excusedLag()
	}
	old, heir := w.broker(c.before.Leader).storage.replica(key), w.broker(c.record.Leader).storage.replica(key)
	if old == nil || heir == nil {
		return // The topic is so new that a broker has yet to create its replica.
	}
	if len(heir.log) < len(old.log) && w.now-time.Duration(old.log[len(heir.log)].round)*round > limit {
		c.fail(broken, fmt.Sprintf("the leader's %d records on its successor, which has %d", len(old.log), len(heir.log)))
	}
}
