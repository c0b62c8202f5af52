package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/health"
	"yakt/integration/sim/invariant"
	"yakt/integration/sim/policycheck"
	"yakt/records"
)

// In the scenario Policies, the cluster has to repair and relieve its brokers by itself. They have racks and small disks
// of unequal sizes, and two of them may share one. troubles.go has what happens to them, and package policycheck has
// the demands. All invariants of Moves hold too.

const (
	// deletionDelay is how long a broker keeps the files of a replica that it has deleted.
	deletionDelay = time.Minute
	// restTime is longer than anything that a policy waits for without saying that it is held back.
	restTime = 4 * time.Minute
	// shortRestTime is enough if no broker needs help. By then the controller has seen the effect of its last move.
	shortRestTime = deletionDelay + 30*time.Second
)

// policies is the state of the scenario.
type policies struct {
	racks int
	// keep is the number of records that retention leaves of a partition, unless its topic is in retention.
	keep      int
	retention map[string]int
	disks     map[int32]*brokerDisk
	// topics is the number in the name of the latest topic.
	topics int
	// exempt is the topic that no policy may move, or "".
	exempt string

	// lastFault is when the latest fault has changed the cluster, or will have done so.
	lastFault time.Duration
	// lastMove is when the balancer has last changed a partition, unless a fault that repeats explains that.
	lastMove time.Duration
	// over ends the faults that repeat.
	over bool

	checker *policycheck.Checker
	facts   policyFacts
}

// brokerDisk is the file system of one or two brokers. It counts records.
type brokerDisk struct {
	brokers           []*broker
	total, otherFiles int
	// deleted is what the files of deleted replicas still take.
	deleted int
	// laggedAt is when a replica on it was last behind although it was in the ISR.
	laggedAt time.Duration
}

func (d *brokerDisk) used() int {
	used := d.otherFiles + d.deleted
	for _, b := range d.brokers {
		for _, r := range b.storage.replicas {
			used += r.held()
		}
	}
	return used
}

// makeRoom keeps the disk from holding more than its size, since brokers here do not stop on a full disk. Other files
// give way, and if there are none, the disk grows.
func (d *brokerDisk) makeRoom() {
	excess := max(d.used()-d.total, 0)
	deleted := min(excess, d.otherFiles)
	d.otherFiles -= deleted
	d.total += excess - deleted
}

// fillTo lets other files fill the disk to a percentage.
func (d *brokerDisk) fillTo(percent int) { d.otherFiles += max(d.total*percent/100-d.used(), 0) }

func (w *world) runPolicies() {
	w.startWithPolicies()
	victim := w.drawBroker()
	for _, trouble := range w.drawTroubles(victim) {
		trouble()
		w.recordFault(0)
		w.runFor(w.upToOneOf(time.Second, 20*time.Second, policycheck.RepairAfter+20*time.Second))
	}
	missing := w.within(30*time.Minute, func() string {
		if w.isAskedToRaiseTheRate() {
			return ""
		}
		return w.missingRest()
	})
	// The balancer never raises the rate itself, so no policy can get on until the operator follows that remedy.
	if w.isAskedToRaiseTheRate() {
		w.tell("the operator raises the rate")
		w.storeGoals(report.GoalChange{Rate: 4 * moveRate})
		missing = w.within(30*time.Minute, w.missingRest)
	}
	if missing != "" {
		violate(invariant.PoliciesComeToRest, "after half an hour, %s", missing)
	}

	w.policies.over = true
	if w.missingBroker() == "" && !slices.ContainsFunc(w.brokers, (*broker).lags) {
		w.awaitRecovery()
		w.countRecords()
	}
}

// startWithPolicies starts a cluster with policies, and waits until its partitions have their full sizes.
func (w *world) startWithPolicies() {
	draw := rand.New(rand.NewPCG(w.seed, 0x6469736b))
	p := &policies{
		racks:     []int{0, 0, 2, 3}[draw.IntN(4)],
		keep:      40 + draw.IntN(80),
		retention: map[string]int{},
		disks:     map[int32]*brokerDisk{},
		topics:    3,
		checker:   policycheck.New(),
		facts:     newPolicyFacts(),
	}
	w.policies = p
	w.beginMoves()
	w.settings.MaxIdleInterval = noOpInterval
	w.settings.LeaderImbalanceInterval = 0
	w.minISRInFiles = 2

	brokers := 5 + draw.IntN(2)
	for id := range int32(brokers) {
		p.disks[firstBroker+id] = &brokerDisk{total: (12 + draw.IntN(4)*5) * p.keep}
	}
	hasSharedDisk := draw.IntN(3) == 0
	if hasSharedDisk {
		w.count("shared disks")
		pair := draw.Perm(brokers)
		shared := &brokerDisk{total: (20 + draw.IntN(3)*4) * p.keep}
		p.disks[firstBroker+int32(pair[0])] = shared
		p.disks[firstBroker+int32(pair[1])] = shared
	}

	w.startWithRecords(brokers)
	for _, b := range w.brokers {
		p.disks[b.id].brokers = append(p.disks[b.id].brokers, b)
	}
	w.operator = &operator{w: w, foreign: map[partitionKey]bool{}}
	w.applyRetention()
	w.watchPolicies()

	w.createTopic(newTopic(w.nextTopic(3, 2, largePartition*p.keep)))
	if draw.IntN(4) == 0 {
		w.createTopic(newTopic(w.nextTopic(2, 1, p.keep)))
	}
	w.runFor(time.Duration(largePartition*p.keep) * round)

	if hasSharedDisk && draw.IntN(3) > 0 {
		w.leaveRoomOnSharedDisk()
	}

	change := plan.PolicyChange{Set: map[string]string{
		"repair.after":  policycheck.RepairAfter.String(),
		"relieve.above": fmt.Sprint(policycheck.RelieveAbove, "%"),
		"move.rate":     fmt.Sprint(moveRate),
	}}
	if draw.IntN(4) == 0 {
		w.count("topics exempted")
		p.exempt = topicName(2, brokers, 2)
		change.Exempt = []string{"orders-2-*"}
	}
	w.changePolicies(change)
}

// largePartition is the size of the partitions of one topic, as a multiple of the others'.
const largePartition = 3

// nextTopic returns the name for a new topic, of whose partitions retention leaves some records.
func (w *world) nextTopic(partitions, replicas, keep int) string {
	p := w.policies
	p.topics++
	name := topicName(p.topics, partitions, replicas)
	p.retention[name] = keep
	return name
}

func (w *world) changePolicies(change plan.PolicyChange) {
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

// space returns the size of a broker's disk, and what is free there, in bytes.
func (b *broker) space() (total, free int64) {
	if b.w.policies == nil {
		return 1 << 40, 1 << 40
	}
	d := b.w.policies.disks[b.id]
	return int64(d.total) * recordBytes, int64(max(d.total-d.used(), 0)) * recordBytes
}

// keepFiles frees the space of a deleted replica only after a delay.
func (b *broker) keepFiles(r *replica) {
	if b.w.drains != nil {
		b.deleteLater(r.dir, r.held())
	}
	if p := b.w.policies; p != nil {
		held := r.held()
		p.disks[b.id].deleted += held
		b.w.after(deletionDelay, func() { p.disks[b.id].deleted -= held })
	}
}

// applyRetention saws at each log in each round, and records who serves.
func (w *world) applyRetention() {
	for _, b := range w.brokers {
		if !b.serves() {
			w.moves.absent[b.id] = w.now
			continue
		}
		for _, r := range b.storage.replicas {
			if keep := w.retentionOf(r.key.topic); len(r.log)-r.start > keep+keep/20 {
				r.start = len(r.log) - keep
			}
		}
		w.policies.disks[b.id].makeRoom()
	}
	w.after(round, w.applyRetention)
}

func (w *world) retentionOf(topic records.UUID) int {
	if keep, own := w.policies.retention[w.histories.names[topic]]; own {
		return keep
	}
	return w.policies.keep
}

// isAskedToRaiseTheRate reports whether a running move names that remedy.
func (w *world) isAskedToRaiseTheRate() bool {
	n := w.leader()
	namesRemedy := func(m report.RunningMove) bool { return strings.Contains(m.Problem, "yakt goals --rate") }
	return n != nil && n.ctl.Active() && slices.ContainsFunc(n.ctl.GoalProgress().Running, namesRemedy)
}

// missingRest waits until the policies owe nothing, and nothing has moved for a long time. What is left undone then must
// have a warning of its own.
func (w *world) missingRest() string {
	n, p := w.leader(), w.policies
	quiet := w.now - max(p.lastMove, p.lastFault)
	if n == nil || !n.ctl.Active() || quiet < shortRestTime {
		return "the balancer has lately changed a partition"
	}
	if p.checker.Owed() > 0 {
		return "a safe move is left"
	}

	img := n.ctl.Image()
	needy := slices.DeleteFunc(slices.Clone(w.brokers), func(b *broker) bool {
		total, free := b.space()
		replicas, _ := img.NumReplicas(b.id)
		isWell := b.serves() && free*100 >= total*13
		return isWell || replicas == 0 // No move can help a broker without replicas.
	})
	throttling := report.Throttling(img)
	if len(needy) == 0 && !throttling {
		return ""
	}
	if quiet < restTime {
		return "the balancer has lately changed a partition"
	}

	watch, progress := n.ctl.Watched(), n.ctl.GoalProgress()
	moveMayWait := img.NumLeaderless() > 0 || w.missingBroker() != "" || slices.ContainsFunc(w.brokers, (*broker).lags)
	if throttling && !moveMayWait {
		return fmt.Sprintf("throttles remain: %+v", *progress)
	}
	status := w.status()
	for _, b := range needy {
		if !warnsOfPolicy(status, b.id) && !warnsOfDrain(status, progress.Goals, b.id) {
			return fmt.Sprintf("broker %d needs help without a warning: %+v, %+v", b.id, *watch, *progress)
		}
		w.count("policies held back")
	}
	return ""
}

// warnsOfPolicy reports whether a status warns that the policy for a broker is blocked. Nothing else counts: a note alerts nobody,
// and any other warning may be about other work.
func warnsOfPolicy(status health.Report, broker int32) bool {
	isBroker := func(o health.Object) bool { return o.Name == fmt.Sprint(broker) }
	return slices.ContainsFunc(status.Checks, func(c health.Check) bool {
		return c.Code == "POLICY_HELD_BACK" && c.Severity == health.Warning && slices.ContainsFunc(c.Objects, isBroker)
	})
}

// warnsOfDrain reports whether an operator drains a broker, so that no policy acts for it, and the status warns that this is blocked.
func warnsOfDrain(status health.Report, goals []report.Goal, broker int32) bool {
	isDrain := func(g report.Goal) bool { return g.Kind == report.GoalDrain && g.Policy == "" && *g.Broker == broker }
	isBlocked := func(c health.Check) bool { return c.Code == "GOALS_BLOCKED" }
	return slices.ContainsFunc(goals, isDrain) && slices.ContainsFunc(status.Checks, isBlocked)
}
