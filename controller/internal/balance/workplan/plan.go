package workplan

// This file describes the cluster to package planner, and turns its result into tasks. A plan is never stored: it is
// made again after a failover, and whenever the goals or the brokers change
// (docs/design/goals-and-balancer.md#the-balancer-stores-goals-not-plans). It counts running moves and reassignments as
// done.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/balance/planner"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

const (
	// maxFullDirNotes limits the full directories that a message names.
	maxFullDirNotes = 3
	// overfullMargin is the percentage points by which a disk must be beyond its limit before a rebalance relieves it.
	// Without a margin, each write to a disk at its limit would give the rebalance new work, and it would never end.
	overfullMargin = 2
)

// Task leads one partition to its new replicas. It takes one move for each replica that the partition gains.
type Task struct {
	image.PartitionKey
	// From is the list of replicas from which the plan has started.
	From []int32
	// To is the list that the partition is to end up with.
	To []int32
	// Later says that the task is one of Plan.Later.
	Later bool
}

// Added returns the brokers that the task gives a replica.
func (t Task) Added() []int32 { return collections.Without(t.To, t.From...) }

// Removed returns the brokers that the task takes a replica from.
func (t Task) Removed() []int32 { return collections.Without(t.From, t.To...) }

// IsOnTheWay reports whether a partition that has these replicas has only changed as the task would change it. If
// not, somebody else has reassigned it, and the task must not undo that.
func (t Task) IsOnTheWay(replicas []int32) bool {
	for _, id := range collections.Without(replicas, t.From...) {
		if !slices.Contains(t.To, id) {
			return false // It has gained a replica that the task does not add.
		}
	}
	for _, id := range collections.Without(t.From, replicas...) {
		if slices.Contains(t.To, id) {
			return false // It has lost a replica that the task keeps.
		}
	}

	// A task lowers the number of replicas only in its last step.
	return len(replicas) >= len(t.From) && len(replicas) <= max(len(t.From), len(t.To))
}

// Plan is the work that reaches some goals, as far as they can be reached.
type Plan struct {
	// Tasks has at most one task for each partition, in the order in which they should start.
	Tasks []Task
	// Later has the tasks that a rebalance is expected to add once the moves before them have freed their room. They are
	// only shown, and may name a partition again. A later plan, which sees that room, starts them.
	Later []Task
	// Local has the moves between the directories of a broker.
	Local []LocalTask
	// Detours has the different reasons for which tasks take replicas off a drained or full disk to other brokers.
	Detours []string
	// Unrelieved has the full directories that a rebalance cannot bring back to the disk limit, on brokers that have others.
	Unrelieved []Unrelieved
	// Blocked has the partitions that miss a goal even after all tasks.
	Blocked []Blocked
	// WaitReason says why a rebalance has been left out of the plan for now. It is empty if it has not.
	WaitReason string
	// RackWarnings describes how the tasks spread partitions worse over the racks. It is nil if they do not.
	RackWarnings []string
	// Cramped has the brokers whose disks keep a rebalance from giving them an equal share.
	Cramped []int32
	// AwaitsSpace says that disks limit the rebalance while old replicas may still take up space. All its tasks are then in Later.
	AwaitsSpace bool
	// Sized says that the plan goes by the sizes of partitions, and not only by their number.
	Sized bool

	// fullDirNotes describes the log directories of a few brokers that lack the room for the largest partition.
	fullDirNotes []string
	// cordonAdvice names the brokers that take no replica because they are cordoned. It is empty if there are none.
	cordonAdvice string
}

// Blocked is a partition that cannot reach a goal.
type Blocked struct {
	image.PartitionKey
	Reason planner.Reason
	// Disk is the drained directory that a replica cannot leave, if any. WhyNotLocal says why its broker's other ones cannot help.
	Disk        stored.Disk
	WhyNotLocal string
}

// Unrelieved is a directory that stays too full, because no other broker can take its replicas.
type Unrelieved struct {
	stored.Disk
	// WhyNotLocal says why its broker's other directories cannot either.
	WhyNotLocal string
}

// reasonTexts says for each reason what is in the way, and what the operator can do.
var reasonTexts = map[planner.Reason]string{
	planner.NoBroker: "Too few brokers can take a replica; add or start one, undo a drain, or lower the replication factor.",
	planner.NoRack:   "After a move, the partition would be in fewer racks; add or start a broker in the rack that the replica leaves.",
	planner.NoRoom:   "No eligible broker has room for the replica; add a broker, free some space, or raise --disk-limit.",
	planner.NoSource: "All in-sync replicas of the partition are on unavailable brokers, so nothing can be copied; see `yakt status`.",
}

// Explain returns the text for a partition that is blocked.
func (p Plan) Explain(blocked Blocked) string {
	reason := blocked.Reason
	text := reasonTexts[reason]
	if reason == planner.NoRoom {
		text += strings.Join(p.fullDirNotes, "")
	}

	lacksTarget := reason != planner.NoSource
	if lacksTarget && p.cordonAdvice != "" {
		text += " " + p.cordonAdvice
	}
	return strings.TrimSpace(text + " " + blocked.WhyNotLocal)
}

// AllTasks returns the tasks, and after them the later ones.
func (p Plan) AllTasks() []Task { return append(slices.Clip(p.Tasks), p.Later...) }

// LacksRoom reports whether a partition is blocked because the disks are too full.
func (p Plan) LacksRoom() bool {
	return slices.ContainsFunc(p.Blocked, func(b Blocked) bool { return b.Reason == planner.NoRoom })
}

// Plan plans the drains, the replication factors and the rebalance of a state. The scan must be of the same state.
// It leaves out repairs and reliefs, which package policies plans.
func (c *Cluster) Plan(s goals.State, v *Scan) Plan {
	plan := Plan{Sized: v.GoesBySizes(s)}
	if !v.OperatorHasWork(s) {
		return plan
	}

	brokers := c.Brokers(s)
	plan.cordonAdvice = goals.CordonAdvice(c.Image)
	plan.WaitReason = c.whyRebalanceWaits(s, brokers)
	closeUnplannedDrains(brokers, s, v)
	plan.fullDirNotes = setRooms(brokers, v, s.DiskLimit())

	// A disk shows a removal only after the old replica is deleted. Until then, each plan would take replicas off it again.
	overfull := overfullBrokers(brokers, s, v)
	if !v.MovedLately {
		for _, b := range overfull {
			b.Overfull = true
		}
	}
	topics, topicIDs := c.plannerTopics(s, v)

	isEven := s.Rebalance && plan.WaitReason == ""
	disks := c.planDisks(s, v, isEven && plan.Sized)
	disks.tellPlanner(brokers, topics, topicIDs)

	result := planner.Plan(planner.Cluster{
		Brokers: brokers,
		Topics:  topics,
		Even:    isEven,
		Sized:   plan.Sized,
	})

	plan.Tasks, plan.Later = tasksOf(result, topics, topicIDs)
	for _, blocked := range result.Blocked {
		at := image.PartitionKey{Topic: topicIDs[blocked.Topic], ID: blocked.Partition}
		plan.Blocked = append(plan.Blocked, Blocked{PartitionKey: at, Reason: blocked.Reason})
	}

	plan.Cramped = result.Cramped
	disks.complete(&plan)
	limitedByDisks := len(result.Cramped)+len(result.Later)+len(overfull) > 0 || disks.hasFullDir
	if limitedByDisks && v.MovedLately {
		plan.postponeRebalance(s, disks)
	}
	plan.RackWarnings = c.RackWarnings(s, plan.Tasks)
	return plan
}

// tasksOf returns the tasks for the planner's result. topics is its input, and topicIDs has their ids.
func tasksOf(result planner.Result, topics []planner.Topic, topicIDs []records.UUID) (tasks, later []Task) {
	taskOf := func(change planner.Change) Task {
		partition := &topics[change.Topic].Partitions[change.Partition]
		at := image.PartitionKey{Topic: topicIDs[change.Topic], ID: change.Partition}
		task := Task{PartitionKey: at, From: partition.Replicas, To: change.Replicas}
		partition.Replicas = change.Replicas // A later task of the partition starts from here.
		return task
	}

	tasks = make([]Task, len(result.Changes))
	for i, change := range result.Changes {
		tasks[i] = taskOf(change)
	}
	for _, change := range result.Later {
		task := taskOf(change)
		task.Later = true
		later = append(later, task)
	}
	return tasks, later
}

// postponeRebalance leaves only the tasks that drains and replication factors need. A rebalance that went on with a
// part of the room that its moves free would make other moves than its preview has shown.
func (p *Plan) postponeRebalance(s goals.State, disks *diskPlan) {
	var required, postponed []Task
	for _, task := range p.Tasks {
		drains := slices.ContainsFunc(task.Removed(), func(id int32) bool { return s.Drain[id] })
		if drains || disks.evictions[task.PartitionKey] != nil || s.Factors[task.Topic] != 0 {
			required = append(required, task)
			continue
		}
		task.Later = true
		postponed = append(postponed, task)
	}

	p.Tasks = required
	p.Later = append(postponed, p.Later...)
	p.AwaitsSpace = true
}

// whyRebalanceWaits says why a stored rebalance cannot be planned now, or returns "".
func (c *Cluster) whyRebalanceWaits(s goals.State, brokers []planner.Broker) string {
	if !s.Rebalance {
		return ""
	}
	if ids := report.WithoutRack(c.Image, s.Drain); ids != nil {
		return RacklessNote(ids)
	}

	// If a broker were left out that is only restarting, its share would have to move a second time.
	for _, b := range slices.Backward(brokers) {
		if !b.Live && !b.Drain {
			return fmt.Sprintf("The rebalance waits for broker %d, which is unavailable; `yakt status` says how to bring it back. "+
				"If it will not return, decommission it with `yakt drain %[1]d --yes`.", b.ID)
		}
	}
	return ""
}

// closeUnplannedDrains turns each repair into a broker that merely gets nothing, and also the drains if all of them are
// reached. The planner evens out the leaders whenever it sees a drain, and neither of these is a reason to do that. Beside
// one with work, a drain that is reached stays, since it shows whether a rack is drained as a whole.
func closeUnplannedDrains(brokers []planner.Broker, s goals.State, v *Scan) {
	hasWork := func(b planner.Broker) bool { return s.OperatorDrains(b.ID) && v.Undrained[b.ID] }
	allAreReached := !slices.ContainsFunc(brokers, hasWork)
	for i := range brokers {
		b := &brokers[i]
		if b.Drain && (s.Repair[b.ID] || allAreReached) {
			b.Drain = false
			b.Open = false
		}
	}
}

// roomInAllDirs returns the room of a broker, given that of its fullest directory and the size of the largest move. Each move
// has to fit that directory. If each does, they will spread over all directories.
func roomInAllDirs(inFullest, largest int64, dirs []brokerinfo.Directory) int64 {
	if inFullest < largest {
		return inFullest
	}
	return inFullest * int64(len(dirs))
}

// setRooms sets the bytes that each broker may receive below a disk limit. It returns descriptions of the first few
// brokers that could get replicas, but lack the room for the largest partition.
func setRooms(brokers []planner.Broker, v *Scan, limit int) (fullDirNotes []string) {
	for i := range brokers {
		b := &brokers[i]
		room, known := v.Sizes.Room(b.ID, limit)
		if !known {
			b.Room = planner.Unknown
			continue
		}

		room = roomInAllDirs(room, v.largest, v.Sizes.UsableDirs(b.ID))
		b.Room = room - v.Incoming[b.ID]

		getsReplicas := b.Open && !b.Drain
		if getsReplicas && room < v.largest && len(fullDirNotes) < maxFullDirNotes {
			fullDirNotes = append(fullDirNotes, v.Sizes.DescribeFullest(b.ID))
		}
	}
	return fullDirNotes
}

// overfullBrokers returns the brokers from which a rebalance has to take replicas because they are beyond the disk limit.
// It returns none while moves are running, because the disks do not show their result yet.
func overfullBrokers(brokers []planner.Broker, s goals.State, v *Scan) []*planner.Broker {
	if !s.Rebalance || s.NumMoves()+v.ForeignReassignments > 0 {
		return nil
	}

	var overfull []*planner.Broker
	for i, b := range brokers {
		// The planner does not know which of several directories has a replica. diskplan.go relieves those.
		dirs := v.Sizes.UsableDirs(b.ID)
		hasOneDir := len(dirs) == 1 && len(v.Sizes.Directories(b.ID)) == 1
		if hasOneDir && isOverfull(dirs[0], s.DiskLimit()) {
			overfull = append(overfull, &brokers[i])
		}
	}
	return overfull
}

// isOverfull reports whether a rebalance has to take replicas out of a directory.
func isOverfull(dir brokerinfo.Directory, limit int) bool {
	// If other files alone take the disk beyond the limit, even emptying the directory would not help.
	replicasAreTheCause := dir.RoomBelow(limit)+dir.Held > 0
	return dir.HasSize() && replicasAreTheCause && dir.Percent() >= limit+overfullMargin
}

// plannerTopics returns all topics as the planner needs them, and their ids in the same order.
func (c *Cluster) plannerTopics(s goals.State, v *Scan) ([]planner.Topic, []records.UUID) {
	topics := make([]planner.Topic, 0, c.Image.NumTopics())
	ids := make([]records.UUID, 0, c.Image.NumTopics())
	for t := range c.Image.Topics() {
		topics = append(topics, c.plannerTopic(s, v, t))
		ids = append(ids, t.ID)
	}
	return topics, ids
}

// plannerTopic describes the partitions of a topic as they will be after their running moves and reassignments.
func (c *Cluster) plannerTopic(s goals.State, v *Scan, t *image.Topic) planner.Topic {
	topic := planner.Topic{
		Factor:     s.Factors[t.ID],
		Exempt:     !s.Rebalances(t.Name),
		Partitions: make([]planner.Partition, t.NumPartitions()),
	}
	for id, p := range t.Partitions() {
		at := image.PartitionKey{Topic: t.ID, ID: id}
		move, moving := BegunMove(s, at, &p)
		awaitsTask := moving && s.OperatorDrains(c.ReplicaToReplace(s, t, &p, move))
		partition := planner.Partition{
			Replicas: move.Target(&p),
			Pinned:   (moving && !awaitsTask) || p.Reassigning(),
			Bytes:    v.Sizes.SpaceNeeded(at),
		}
		// A new replica copies from the leader, so without one there is no source.
		if p.HasLeader() {
			partition.InSync = int32(c.liveCopies(&p))
		}
		topic.Partitions[id] = partition
	}
	return topic
}

// BlockedPartitions names the partitions that wait for the reassignment of somebody else, and those that a plan
// cannot help. The plan may be older than the image.
func (c *Cluster) BlockedPartitions(v *Scan, plan Plan) report.NamedPartitions {
	list := report.NamedPartitions{
		Count: v.awaitsForeign.Count,
		First: append([]report.NamedPartition{}, v.awaitsForeign.First...), // never nil, for JSON
	}
	for _, blocked := range plan.Blocked {
		t, _ := c.Partition(blocked.PartitionKey)
		if t != nil {
			AddNamed(&list, t, blocked.ID, plan.Explain(blocked))
		}
	}
	return list
}
