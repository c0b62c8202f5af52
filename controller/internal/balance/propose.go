package balance

// This file checks an operator's change of the goals before it is stored, as for `yakt drain` or `yakt goals --pause`. It
// plans the work of all goals after the change, so that the operator sees a preview, and an impossible goal is refused
// at once. The plan is then dropped: the balancer makes its own.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/balance/planner"
	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
)

// maxProbedLogs limits the logs for which a preview tries ListOffsets.
const maxProbedLogs = 1000

// Proposal is a change of the goals that has passed its checks.
type Proposal struct {
	// Before is the state that was checked. The writer stores After only if it still finds those goals.
	Before, After goals.State
	// Growth is stored together with After.
	Growth  goals.GrowthChange
	Preview report.Preview
	// Throttled has the topics whose configs or factors the work changes. The operator needs the permission for that.
	Throttled []string
}

func refuse(e *kerr.Error, format string, a ...any) *plan.Refusal {
	return &plan.Refusal{Err: e, Message: fmt.Sprintf(format, a...)}
}

// Propose checks an operator's change, and plans the work of all goals after it. Only a change that
// adds a goal can be impossible, so an operator can always pause and undo.
func (b *Balancer) Propose(
	c Cluster, collector *brokerinfo.Collector, change report.GoalChange, may Permissions,
) (Proposal, *plan.Refusal) {
	before := goals.Read(c.Image)
	s := goals.Read(c.Image)
	if refusal := applyChange(&c, &s, change); refusal != nil {
		return Proposal{}, refusal
	}
	if refusal := may.checkPatterns(c.Image, change.Add); refusal != nil {
		return Proposal{}, refusal
	}

	// With a new goal or a resumption, the operator agrees to the work of this preview. An undo or a pause must not wait
	// for brokers that do not answer, nor change what was agreed.
	resumes := change.Pause != nil && !*change.Pause
	agrees := change.Adds() || resumes
	sizes := collector.Sizes(c.SizesQuery(workplan.PreviewSizesAge, agrees))
	change, refusal := addDiskDrains(&c, &s, sizes, change)
	if refusal != nil {
		return Proposal{}, refusal
	}
	placed, refusal := addPlacements(&c, &s, sizes, change.Place)
	if refusal != nil {
		return Proposal{}, refusal
	}
	if refusal := checkFactors(&c, before, change.Add); refusal != nil {
		return Proposal{}, refusal
	}
	growth := growthChangeOf(c.Image, before, change)
	var lowered, notesOnLowered []string
	if change.LowerReplicas {
		lowered, notesOnLowered = lowerFactors(&c, &s, &growth)
	}
	scan := c.Scan(s, sizes)

	// Without this, the preview would relieve a disk once more of what has just left it, which the balancer does not do.
	if report := b.report.Load(); report != nil {
		scan.MovedLately = mayStillTakeSpace(report.movedAt, c.Now)
	}
	if agrees {
		s.Planned = stored.Work{Sized: sizes.Complete(), Offset: c.Image.EndOffset()}
	}
	automatic := policies.Plan(&c, s, scan, new(policies.Setbacks))
	work := withAutomatic(c.Plan(s, scan), automatic)

	previewed := previewer{cluster: &c, state: s, scan: scan, plan: work, may: may}
	previewed.countsOldReplicas = scan.MovedLately || mayStillTakeSpace(b.policyMemory.Load().LastRemoval(), c.Now)
	if agrees {
		previewed.offsetsErr = probeOffsets(&c, collector, scan, work)
	}
	preview := previewed.preview(change.ListMoves)
	preview.Placed = placed
	nameBlockers(&c, s, &preview.Blocked, automatic)
	preview.Notes = append(preview.Notes, notesOnFactors(&c, change.Add)...)
	preview.Notes = append(preview.Notes, notesOnLowered...)
	if before.Rebalance && s.Rebalance && before.Scope != s.Scope {
		replaced := report.Goal{Kind: report.GoalRebalance, Topics: before.Scope.Topics, Except: before.Scope.Except}
		replaced = report.Progress{Goals: []report.Goal{replaced}}.Visible(may.describe).Goals[0]
		preview.Notes = append(preview.Notes, fmt.Sprintf("This rebalance replaces the unfinished `%s`, including its choice of topics.",
			replaced))
	}

	if refusal := checkPossible(&c, s, change, work, may); refusal != nil {
		return Proposal{}, refusal
	}
	// A dry run still shows the work, which the operator needs to decide on these two.
	if refusal := cmp.Or(checkNotPaused(&c, s, change), checkStalls(s, change, preview.Stalling, may)); refusal != nil {
		if change.Store {
			return Proposal{}, refusal
		}
		preview.Refusal = refusal.Message
	}
	if refusal := may.checkListedMoves(preview.Assignments); refusal != nil {
		return Proposal{}, refusal
	}

	// An undo leaves less work, so it renews the totals too, unless it lacks the sizes that they were made with.
	lacksAgreedSizes := s.Planned.Sized && !preview.Sized
	if agrees || (len(change.Undo) > 0 && !lacksAgreedSizes) {
		done := workDone(before, progressOf(before, b.report.Load()))
		later := copiesAfterMoves(&c, s, sizes, work)
		s.Planned.Moves = done.Moves + later.Moves + preview.Moves + len(work.Blocked) + len(automatic.Blockers)
		s.Planned.Bytes = done.Bytes + later.Bytes + preview.Bytes
	}

	// A mere resumption continues the earlier work, with its plan and its totals.
	onlyResumes := resumes && !change.Adds() && len(change.Undo) == 0
	if onlyResumes && s.Planned.Moves <= before.Planned.Moves && s.Planned.Sized == before.Planned.Sized {
		s.Planned = before.Planned
	}

	proposal := Proposal{Before: before, After: s, Growth: growth, Preview: preview}
	letsPartitionsMove := agrees || change.AcceptStalls || change.DiskLimit != 0
	if letsPartitionsMove {
		proposal.Throttled = append(previewed.topicsToThrottle(), lowered...)
	}
	return proposal, nil
}

// checkPossible refuses new goals that the brokers cannot reach. A partition without a live copy does
// not count, because it must not keep the others from being repaired. Nor does any partition of a partial drain.
func checkPossible(c *Cluster, s goals.State, change report.GoalChange, work workplan.Plan, may Permissions) *plan.Refusal {
	added := change.Add
	addsRebalance := slices.ContainsFunc(added, func(g report.Goal) bool { return g.Kind == report.GoalRebalance })
	rackless := report.WithoutRack(c.Image, s.Drain)
	if addsRebalance && rackless != nil {
		return refuse(kerr.PolicyViolation, "%s", workplan.RacklessNote(rackless))
	}

	var impossible report.NamedPartitions
	var factors []int // These are the replication factors that the impossible partitions are to have.
	for _, b := range work.Blocked {
		t, p := c.Partition(b.PartitionKey)
		concernsPartition := func(g report.Goal) bool {
			drainsReplica := g.Kind == report.GoalDrain && !change.Partial && p.HasReplica(*g.Broker)
			drainsItsDisk := g.Kind == report.GoalDrainDir && !change.Partial && b.Disk == stored.Disk{Broker: *g.Broker, Path: g.Dir}
			return drainsReplica || drainsItsDisk || g.Topic == t.Name
		}
		if b.Reason != planner.NoSource && slices.ContainsFunc(added, concernsPartition) {
			workplan.AddNamed(&impossible, t, b.ID, work.Explain(b))
			factors = append(factors, cmp.Or(s.Factors[t.ID], len(p.Replicas)-len(p.Adding)))
		}
	}
	if impossible.Count == 0 {
		return nil
	}

	refusal := refuse(kerr.PolicyViolation, "Cannot %s: %s", describeGoals(added), whyImpossible(c, s, impossible, factors, may))
	drains := slices.ContainsFunc(added, func(g report.Goal) bool { return g.Kind == report.GoalDrain || g.Kind == report.GoalDrainDir })
	if drains && !change.Partial && len(work.Tasks)+len(work.Local) > 0 {
		refusal.Message += " To move the partitions that can move, add --partial."
	}
	refusal.Message += offerToLower(c, s, change)
	return refusal
}

// describeGoals names the goals that checkPossible can refuse, as words that follow "cannot".
func describeGoals(added []report.Goal) string {
	var drained, clauses []string
	for _, g := range added {
		switch g.Kind {
		case report.GoalDrain:
			drained = append(drained, fmt.Sprint(*g.Broker))
		case report.GoalDrainDir:
			clauses = append(clauses, fmt.Sprintf("drain the log directory %.200q of broker %d", g.Dir, *g.Broker))
		case report.GoalReplicas:
			clauses = append(clauses, fmt.Sprintf("give topic %s a replication factor of %d", g.Topic, g.Replicas))
		}
	}

	if len(drained) == 1 {
		clauses = append(clauses, "drain broker "+drained[0])
	} else if len(drained) > 1 {
		clauses = append(clauses, "drain brokers "+strings.Join(drained, ", "))
	}
	return strings.Join(clauses, " and ")
}

// whyImpossible says why some partitions cannot reach the goals. factors has the replication factor that each is to get.
func whyImpossible(c *Cluster, s goals.State, impossible report.NamedPartitions, factors []int, may Permissions) string {
	remaining := 0
	for b := range c.Image.Brokers() {
		if !s.Drain[b.ID] {
			remaining++
		}
	}

	first := impossible.First[0]
	subject, needs := may.partitionWords(first), "needs"
	if impossible.Count > 1 {
		subject, needs = fmt.Sprintf("%d partitions, such as %s,", impossible.Count, subject), "need"
	}
	if slices.Min(factors) <= remaining {
		return fmt.Sprintf("%s cannot move. %s", subject, first.Reason)
	}

	needed := fmt.Sprint(slices.Min(factors))
	if slices.Max(factors) > slices.Min(factors) {
		needed += " or more"
	}
	if needed == "1" {
		return fmt.Sprintf("%s %s a broker, and none would remain. Add a broker, or undo a drain.", subject, needs)
	}
	return fmt.Sprintf("%s %s %s brokers, and only %d would remain. Add a broker, undo a drain, or lower the replication factor.",
		subject, needs, needed, remaining)
}

// checkFactors refuses a new replication factor that is below the topic's min.insync.replicas, whichever broker leads.
// The present factor passes, because that is how an operator keeps a topic from growing.
func checkFactors(c *Cluster, before goals.State, added []report.Goal) *plan.Refusal {
	for _, g := range added {
		if g.Kind != report.GoalReplicas {
			continue
		}

		// addFactor has checked that the topic and a broker exist.
		t, _ := c.Image.TopicByName(g.Topic)
		lowest := math.MaxInt
		for b := range c.Image.Brokers() {
			lowest = min(lowest, c.MinISROf(t, b.ID).Needed)
		}
		fewest, most := before.ReplicaRange(t)
		changesNothing := fewest == g.Replicas && most == g.Replicas
		if g.Replicas < lowest && !changesNothing {
			return refuse(kerr.InvalidReplicationFactor, "Topic %s needs a replication factor of at least %d, its min.insync.replicas; "+
				"choose a higher factor, or lower that config first.", t.Name, lowest)
		}
	}
	return nil
}

// notesOnFactors warns of each new replication factor that is lower than the cluster's rules expect.
func notesOnFactors(c *Cluster, added []report.Goal) (notes []string) {
	for _, g := range added {
		if g.Kind != report.GoalReplicas {
			continue
		}
		if lowest := goals.MinFactor.In(c.Image); int64(g.Replicas) < lowest {
			notes = append(notes, fmt.Sprintf("A replication factor of %d is below the policy %s=%d. The goal is allowed, "+
				"but no partition can be added to the topic afterwards.", g.Replicas, goals.MinFactor, lowest))
		}
		t, _ := c.Image.TopicByName(g.Topic)
		if note := noteOnMinISR(c, t, g.Replicas); note != "" {
			notes = append(notes, note)
		}
	}
	return notes
}

// noteOnMinISR says what it means for the writes of a topic if its replication factor changes to a number, or returns "".
func noteOnMinISR(c *Cluster, t *image.Topic, factor int) string {
	brokers := map[int32]bool{}
	falls := false
	for _, p := range t.Partitions() {
		if len(p.Replicas) == factor {
			continue
		}
		falls = falls || len(p.Replicas) > factor
		for _, id := range p.Replicas {
			if c.Live(id) {
				brokers[id] = true
			}
		}
	}
	if len(brokers) == 0 {
		return ""
	}

	minimum := c.MinISROf(t, slices.Sorted(maps.Keys(brokers))...)
	switch {
	case falls && factor < minimum.Needed:
		return fmt.Sprintf("Some brokers have min.insync.replicas=%d, "+
			"so their partitions keep the current replication factor until you lower that config.", minimum.Needed)
	case falls && !minimum.Known:
		return fmt.Sprintf("The new replication factor could be below min.insync.replicas, "+
			"which is set only in the brokers' static config, and %s.", c.WhyUnknown(minimum))
	case minimum.Known && factor == minimum.Needed && factor > 1:
		return fmt.Sprintf("The topic has min.insync.replicas=%d, so it will reject writes with acks=all while any replica is down.",
			minimum.Needed)
	}
	return ""
}

// checkStalls refuses to store a new goal that would stop the writes to some partitions, unless the operator accepts that.
func checkStalls(s goals.State, change report.GoalChange, stalling report.NamedPartitions, may Permissions) *plan.Refusal {
	if len(change.Add) == 0 || s.AcceptStalls || len(stalling.First) == 0 {
		return nil
	}

	return refuse(kerr.PolicyViolation, "With fewer replicas than its min.insync.replicas, %s rejects writes with "+
		"acks=all while it moves (%d in total); lower that config, or add --accept-stalls to accept the failed writes.",
		may.partitionWords(stalling.First[0]), stalling.Count)
}

// probeOffsets tries whether the brokers will tell their log ends for the handovers of some work. It returns the error of
// the first one that is unreachable, refuses or does not answer in time.
func probeOffsets(c *Cluster, collector *brokerinfo.Collector, scan *workplan.Scan, work workplan.Plan) error {
	logs := logsToProbe(c, scan, work)
	answers := collector.Positions(c.Image, c.Now, brokerinfo.LogEnd, logs)
	for _, log := range logs {
		answer := answers[log]
		if answer.Unreachable || brokerinfo.IsPending(answer.Err) || errors.Is(answer.Err, context.DeadlineExceeded) {
			return answer.Err
		}
	}
	return nil
}

// logsToProbe returns for each live broker one log of each topic that some work touches. One is enough, since a broker
// allows or refuses the question for a whole topic.
func logsToProbe(c *Cluster, scan *workplan.Scan, work workplan.Plan) (logs []brokerinfo.Replica) {
	// covered has the pairs of a topic and a broker that have a log. The id of the partition is always 0.
	covered := map[brokerinfo.Replica]bool{}
	addLogsOf := func(at image.PartitionKey) {
		_, p := c.Partition(at)
		for _, id := range p.ISR {
			pair := brokerinfo.ReplicaOf(image.PartitionKey{Topic: at.Topic}, id)
			if !covered[pair] && c.HasProcess(id) && c.Live(id) {
				covered[pair] = true
				logs = append(logs, brokerinfo.ReplicaOf(at, id))
			}
		}
	}

	for _, task := range work.Tasks {
		if len(logs) >= maxProbedLogs {
			return logs
		}
		addLogsOf(task.PartitionKey)
	}
	for _, at := range scan.WrongLeader {
		if len(logs) >= maxProbedLogs {
			return logs
		}
		addLogsOf(at)
	}
	return logs
}
