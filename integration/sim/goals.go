package sim

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// With Options.Goals, an operator sets, pauses and undoes goals of the balancer during all faults of
// Chaos. After the faults it gives up what is impossible, and the rest has to be reached.

const (
	throttledRate     = "follower.replication.throttled.rate"
	throttledReplicas = "follower.replication.throttled.replicas"
)

// operator sets goals.
type operator struct {
	w       *world
	asked   int32                 // the leader epoch of the latest committed change of the goals
	foreign map[partitionKey]bool // the partition's reassignment is an administrator's
	// After the faults.
	waiting bool          // for a response
	final   []report.Goal // that have to be reached; nil until they are stored
}

var operatorCaller = access.Caller{Principal: "User:operator", ClientID: "operator", Host: "127.0.0.1"}

func (op *operator) loop() {
	w := op.w
	w.after(w.around(2*w.pace.adminRequest), func() {
		if w.faultsOver {
			return
		}
		for _, n := range w.nodes { // also on one that is deposed, and has yet to notice
			if n.up && n.ctl.Active() {
				op.send(n, op.randomChange(n.ctl.Image()), func(*plan.Refusal) {})
			}
		}
		op.loop()
	})
}

func (op *operator) randomChange(img *image.Image) report.GoalChange {
	w, stored := op.w, report.Goals(img)
	change := report.GoalChange{AcceptStalls: w.chance(0.8), Rate: int64(w.rand.IntN(3)) << 20}
	switch p := w.rand.Float64(); {
	case p < 0.25 && len(stored) > 0:
		change.Undo = []report.Goal{stored[w.rand.IntN(len(stored))]}
	case p < 0.45 && len(stored) > 0:
		change.Pause = new(w.chance(0.2))
	default:
		change.Add = []report.Goal{op.randomGoal()}
	}
	return change
}

func (op *operator) randomGoal() report.Goal {
	w := op.w
	switch w.rand.IntN(4) {
	case 0:
		return report.Goal{Kind: report.GoalDrain, Broker: &w.randomBroker().id}
	case 1:
		return report.Goal{Kind: report.GoalDemote, Broker: &w.randomBroker().id}
	case 2:
		return report.Goal{Kind: report.GoalReplicas, Topic: w.admins[0].randomTopic(), Replicas: 1 + w.rand.IntN(4)}
	}
	return report.Goal{Kind: report.GoalRebalance}
}

// registerVoters does what their processes would.
func (op *operator) registerVoters(n *node) {
	for _, voter := range op.w.nodes {
		if _, ok := n.ctl.Image().Controller(voter.id); ok {
			continue
		}
		req := &kmsg.ControllerRegistrationRequest{
			ControllerID: voter.id,
			Listeners:    []kmsg.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: "node", Port: 9093}},
			Features:     []kmsg.ControllerRegistrationRequestFeature{{Name: report.GoalsFeature, MaxSupportedVersion: report.GoalsLevel}},
		}
		if err := n.ctl.Submit(operatorCaller, req, func(kmsg.Response) {}); err != nil {
			panic(err)
		}
	}
}

// send stores a change.
func (op *operator) send(n *node, change report.GoalChange, done func(*plan.Refusal)) {
	w := op.w
	op.registerVoters(n)
	change.Store = true
	n.tasks.inTurn(func() {
		n.ctl.SubmitGoals(context.Background(), operatorCaller, change, func(_ report.Preview, refusal *plan.Refusal) {
			w.tracef("operator: add %s, undo %s: %v", goalsText(change.Add), goalsText(change.Undo), refusal)
			if refusal == nil {
				w.stats["goals set"] += len(change.Add)
				w.stats["goals undone"] += len(change.Undo)
			}
			done(refusal)
		})
		n.stepSoon()
	})
}

func goalsText(all []report.Goal) string {
	var texts []string
	for _, g := range all {
		if g.Broker != nil {
			g.Topic = fmt.Sprint(*g.Broker)
		}
		texts = append(texts, fmt.Sprint(g.Kind, " ", g.Topic, " ", g.Replicas))
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

func drained(img *image.Image) (brokers []int32) {
	for _, g := range report.Goals(img) {
		if g.Kind == report.GoalDrain {
			brokers = append(brokers, *g.Broker)
		}
	}
	return brokers
}

// clientConfigs returns the configs of a resource without the balancer's, which no request has set.
func (w *world) clientConfigs(img *image.Image, kind int8, name string) map[string]string {
	all := maps.Collect(img.Configs(kind, name))
	if w.sick != nil { // There, clients throttle followers, and the balancer moves nothing.
		return all
	}
	delete(all, throttledRate)
	delete(all, localRate)
	delete(all, cordonedLogDirs)
	delete(all, throttledReplicas)
	return all
}

// checkRecord checks what any operation does with regard to the goals.
func (op *operator) checkRecord(now *image.Image, r records.Record, by author) {
	if by.API == "ChangeGoals" {
		op.asked = now.Epoch()
	}
	if op.w.policies != nil && by.API == "Balancer" {
		op.w.checkPolicyRecord(now, r)
	}
	if p, ok := r.(*records.Partition); ok && !byTopicID(p.TopicID, p.PartitionID).exists(state{Image: now}) {
		for _, g := range report.Goals(now) {
			if g.Kind == report.GoalDrain && g.Policy == "" && slices.Contains(p.Replicas, *g.Broker) {
				violate(invariant.DrainedBrokersGetNothing, "%s puts a new partition on %v, expected none on %d", by.API, p.Replicas, *g.Broker)
			}
		}
	}
}

// checkBalancer checks that a change by the balancer leaves a partition as safe as it was.
func (c *changeCheck) checkBalancer(now *image.Image) {
	op, before, key := c.o.w.operator, c.before, partitionKey{c.topic.ID, c.record.PartitionID}
	move, announced := now.Config(image.ConfigBroker, "2147483647", fmt.Sprintf("yakt.balance.move.%v.%d", key.topic, key.id))
	if c.api == "AlterPartitionAssignments" {
		op.foreign[key] = !announced // nobody can tell the same move from the balancer's own
	}
	if c.api != "Balancer" {
		return
	}
	added, dropped := without(c.replicas, before.Replicas), without(without(before.Replicas, c.replicas), before.Adding)
	list, _ := now.Config(image.ConfigTopic, c.topic.Name, throttledReplicas)
	_, limited := now.Config(image.ConfigBroker, "", throttledRate)
	var pair [2]int32 // the new replica of a move, and the old one
	_, _ = fmt.Sscan(move, &pair[0], &pair[1])
	ends := announced && len(dropped) == 1 && (slices.Contains(pair[:], dropped[0]) || slices.Contains(drained(now), dropped[0]))
	switch {
	case c.record.Leader == records.NoLeader || !before.HasLeader() && c.record.Replicas != nil:
		c.fail(invariant.MovesKeepPartitionsSafe, "a leader before and after")
	case len(dropped) == 0 && len(c.isr) < len(before.ISR):
		c.fail(invariant.MovesKeepPartitionsSafe, "as many replicas in sync as before")
	case ends && before.InISR(dropped[0]) && pair[1] >= 0 && len(without(pair[:], c.isr)) > 1:
		c.fail(invariant.MovesKeepPartitionsSafe, "the other replica of the move in sync")
	case ends:
		c.o.w.count("moves ended")
	case len(dropped) > 0 && len(c.isr) < max(len(c.replicas), c.lowestRecentMinISR(now)):
		c.fail(invariant.MovesKeepPartitionsSafe, "enough replicas, and all of them in sync")
	case len(c.removing) > len(c.adding) && !before.Reassigning():
		c.fail(invariant.MovesKeepPartitionsSafe, "a successor for each replica that goes")
	case before.Reassigning() && op.foreign[key] && c.record.Replicas != nil:
		c.fail(invariant.OthersReassignmentsStay, "no change of the replicas")
	case len(added)+len(dropped) > 0 && (len(report.Goals(now)) == 0 || now.ReplacedAfter(op.asked)):
		c.fail(invariant.NothingMovesUnasked, "a goal that an operator has confirmed in this history")
	case len(added) > 0 && (!limited || !slices.Contains(strings.Split(list, ","), fmt.Sprint(key.id, ":", added[0]))):
		c.fail(invariant.MovesAreThrottled, "a rate, and the new replica in the list "+list)
	case len(without(added, drained(now))) < len(added):
		c.fail(invariant.DrainedBrokersGetNothing, "another broker")
	case len(added) > 0:
		op.foreign[key] = false
		if !c.o.w.faultsOver {
			c.o.w.count("moves started during faults")
		}
	case before.Reassigning() && len(c.adding) == 0:
		c.o.w.count("moves cancelled")
	}
}

// lowestRecentMinISR returns the lowest min.insync.replicas that the balancer can have seen. It decides on committed
// metadata, so a higher value may be on its way. The result is the same as if that had come after the balancer's change.
func (c *changeCheck) lowestRecentMinISR(now *image.Image) int {
	const recentBatches = 30 // A transaction in flight can have a batch for each record.
	lowest := c.o.w.highestMinISR(now, c.topic.Name, c.replicas)
	for _, b := range c.o.batches[max(len(c.o.batches)-recentBatches, 0):] {
		if img := c.o.images[b.EndOffset()]; img != nil {
			lowest = min(lowest, c.o.w.highestMinISR(img, c.topic.Name, c.replicas))
		}
	}
	return lowest
}

// missingGoal is the stage of the recovery in which each possible goal is reached.
func (w *world) missingGoal() string {
	op, n := w.operator, w.leader()
	switch {
	case op == nil:
		return ""
	case n == nil || !n.ctl.Active() || op.waiting:
		return "the operator waits for the active controller"
	case op.final == nil:
		op.setFinalGoals(n)
		return "the operator has not stored the last goals"
	}
	progress := n.ctl.GoalProgress()
	if progress.State != report.GoalsReached {
		return fmt.Sprintf("the goals %s are not reached: %+v", goalsText(op.final), *progress)
	}
	op.checkReached(n.ctl.Image())
	w.stats["goals reached"] += len(op.final)
	return ""
}

// setFinalGoals takes one step towards goals that are possible: it deletes a topic with a hopeless
// partition, undoes a goal that lacks brokers, or confirms the rest together with one more goal.
func (op *operator) setFinalGoals(n *node) {
	w, img := op.w, n.ctl.Image()
	stored, most := report.Goals(img), 3
	if len(stored) == 0 || w.chance(0.3) {
		stored = append(stored, op.randomGoal())
	}
	change := report.GoalChange{AcceptStalls: true, Pause: new(false)}
	for t := range img.Topics() {
		for _, p := range t.Partitions() {
			most = max(most, len(p.Replicas))
			if !p.HasLeader() {
				op.waiting = true
				req := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{t.Name}}
				c := &retriedCall{conn: w.recovery.conn, node: &w.recovery.node, timeout: w.pace.session}
				c.request, c.done = func() kmsg.Request { return req }, func(kmsg.Response) { op.waiting = false }
				c.run()
				return
			}
		}
	}
	var brokers []int32
	for _, b := range w.brokers {
		brokers = append(brokers, b.id)
	}
	drains := 0
	for _, g := range stored {
		most = max(most, g.Replicas)
	}
	for i, g := range stored {
		_, exists := img.TopicByName(g.Topic)
		if g.Kind == report.GoalDrain {
			drains++
		}
		switch {
		case g.Kind == report.GoalDrain && len(w.brokers)-drains < most,
			g.Kind == report.GoalReplicas && (!exists || g.Replicas < w.highestMinISR(img, g.Topic, brokers)):
			if i < len(report.Goals(img)) {
				change.Undo = append(change.Undo, g)
			}
		case g.Kind == report.GoalReplicas: // the later of two factors counts
			change.Add = append(slices.DeleteFunc(change.Add, func(o report.Goal) bool { return o.Topic == g.Topic }), g)
		default:
			change.Add = append(change.Add, g)
		}
	}
	op.waiting = true
	op.send(n, change, func(refusal *plan.Refusal) {
		if op.waiting = false; refusal == nil {
			op.final = append([]report.Goal{}, change.Add...)
		}
	})
}

// highestMinISR returns the highest min.insync.replicas that any of some brokers applies to a topic. Without eligible
// leader replicas, a broker can have a value of its own.
func (w *world) highestMinISR(img *image.Image, topic string, brokers []int32) (highest int) {
	shared := w.oracle.rulesOf(img, topic).minISR
	if _, ofTopic := img.Config(image.ConfigTopic, topic, minISR); ofTopic {
		return shared
	}

	for _, id := range brokers {
		value, _ := img.Config(image.ConfigBroker, fmt.Sprint(id), minISR)
		own, _ := strconv.Atoi(value) // 0 if it has none
		highest = max(highest, cmp.Or(own, shared))
	}
	return highest
}

// checkReached looks at the cluster after the balancer has said that it is done.
func (op *operator) checkReached(img *image.Image) {
	held := map[int32]int{}
	img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		for _, broker := range p.Replicas {
			held[broker]++
		}
		for _, g := range op.final {
			if g.Kind == report.GoalDrain && p.HasReplica(*g.Broker) || g.Topic == t.Name && len(p.Replicas) != g.Replicas {
				violate(invariant.ReachedMeansReached, "%s-%d is %+v, expected %s", t.Name, id, *p, goalsText([]report.Goal{g}))
			}
		}
		if list, ok := img.Config(image.ConfigTopic, t.Name, throttledReplicas); ok {
			violate(invariant.NoThrottleRemains, "%s throttles %q, expected no list", t.Name, list)
		}
		return true
	})
	if rate, ok := img.Config(image.ConfigBroker, "", throttledRate); ok {
		violate(invariant.NoThrottleRemains, "the brokers have the rate %s, expected none", rate)
	}
	if !slices.Contains(op.final, report.Goal{Kind: report.GoalRebalance}) {
		return
	}
	var counts []int
	for _, b := range op.w.brokers {
		if !slices.Contains(drained(img), b.id) {
			counts = append(counts, held[b.id])
		}
	}
	if len(counts) > 0 && slices.Max(counts)-slices.Min(counts) > 1 {
		violate(invariant.ReachedMeansReached, "the brokers have %v replicas after a rebalance, expected even counts", counts)
	}
}
