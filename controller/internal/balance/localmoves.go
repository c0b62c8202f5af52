package balance

// This file carries out local moves, which take a replica to another log directory of its broker (KIP-113).
//
// A move is stored first, which throttles it, and a later round asks the broker for it. All decisions rest on the broker's latest
// listing, which is newer than all earlier requests. So neither a failover, a lost request nor a restart needs a case of its own:
//
//	the listing shows                  the move
//	the replica in the source          is requested, if it is still safe
//	a copy in the target               runs, or is cancelled
//	the replica elsewhere, no copy     is over
//	an abandoned copy                  is over too, and `yakt status` names the folder
//
// A listing covers only the stored moves and the next few tasks.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/report"
	"yakt/records/collections"
)

const (
	// localSlotsPerBroker limits the local moves of a broker, since retention and compaction pause for a partition from the request
	// on, even while its copy waits for a thread. A move that copies for more than a second takes largeLocalSlots.
	localSlotsPerBroker = 4
	largeLocalSlots     = 2
	// tasksAhead is the number of a broker's tasks that its listing covers, so that they can start as soon as the running moves end.
	tasksAhead = 2 * localSlotsPerBroker

	// throttleDelay is the time that brokers get to apply the throttle. The request does not come through the metadata log, so it
	// could overtake that.
	throttleDelay = time.Second
	// localBackoff is how long plans avoid a local move that has failed.
	localBackoff = 10 * time.Minute
)

// localMemory is what the balancer remembers about local moves within a term.
type localMemory struct {
	poller brokerinfo.DirPoller
	// paces has the brokers with stored moves.
	paces map[int32]*localPace
	// failures has the moves that have failed within localBackoff.
	failures map[stored.Replica]localFailure
	// throttledSince is when a round first saw the stored throttle. It is zero without one.
	throttledSince time.Time
	// lastEnd is when a round last found a replica in another directory than the plan has it. A plan needs newer sizes than that.
	lastEnd time.Time
	// awaitedSince has the brokers for which the work on directories has waited in the latest round, each with the start of that wait.
	awaitedSince map[int32]time.Time
}

type localFailure struct {
	reason string
	at     time.Time
}

// recentFailures forgets the failures that have expired, and returns the reasons of the others.
func (m *localMemory) recentFailures(now time.Time) (reasons map[stored.Replica]string) {
	maps.DeleteFunc(m.failures, func(_ stored.Replica, f localFailure) bool { return hasPassed(localBackoff, f.at, now) })
	for replica, failure := range m.failures {
		collections.Put(&reasons, replica, failure.reason)
	}
	return reasons
}

// localRound is the part of a round that works on log directories.
type localRound struct {
	*round
	memory    *localMemory
	collector *brokerinfo.Collector
	// brokers has those that a move or a task concerns.
	brokers map[int32]*localBroker
	// awaitedSince becomes that of the memory.
	awaitedSince map[int32]time.Time
}

// localBroker is what a round knows about one broker, and what it asks of it.
type localBroker struct {
	id      int32
	listing brokerinfo.Listing
	// whyUnlisted says why the listing shows nothing. whyNoAlter says why the broker must get no request. Either may be empty.
	whyUnlisted, whyNoAlter string
	usedSlots               int
	// question is what the round asks of it.
	question brokerinfo.DirQuestion
	// nextTasks counts the tasks in that question which wait only for a slot or for a listing.
	nextTasks int
}

// keepListing has the next listing cover a partition.
func (b *localBroker) keepListing(at image.PartitionKey) {
	collections.Put(&b.question.Partitions, at, true)
}

// enqueue makes a task one of the next to start.
func (b *localBroker) enqueue(at image.PartitionKey) outcome {
	b.keepListing(at)
	b.nextTasks++
	return outcome{status: proceeding}
}

// showsNow reports whether a decision about a partition may rest on the listing.
func (b *localBroker) showsNow(at image.PartitionKey) bool {
	return b.listing.Current && b.listing.Covers(at)
}

// workOnDisks makes the next step of each local move, local task and drain of a disk.
func (r *round) workOnDisks(collector *brokerinfo.Collector) {
	b := r.balancer
	l := &localRound{round: r, memory: &b.local, collector: collector}
	l.recordThrottle()
	l.superviseLocalMoves()

	if !r.paused {
		before := r.taskCounts[proceeding]
		b.automatic.Local = slices.DeleteFunc(b.automatic.Local, l.advanceLocalTask)
		r.automaticProceeding += r.taskCounts[proceeding] - before

		b.plan.Local = slices.DeleteFunc(b.plan.Local, l.advanceLocalTask)
	}
	l.updateDiskDrains()
	l.updateCordons()
	l.memory.awaitedSince = l.awaitedSince

	for _, id := range slices.Sorted(maps.Keys(l.brokers)) {
		if registration, registered := r.cluster.Image.Broker(id); registered && r.cluster.Serves(id) {
			l.memory.poller.Poll(collector, r.cluster.Image, registration, r.cluster.Now, l.brokers[id].question)
		}
	}
}

func (l *localRound) recordThrottle() {
	switch {
	case l.state.LocalThrottle.Ours == "":
		l.memory.throttledSince = time.Time{}
	case l.memory.throttledSince.IsZero():
		l.memory.throttledSince = l.cluster.Now
	}
}

// broker returns the state of a broker, which the round polls from then on.
func (l *localRound) broker(id int32) *localBroker {
	if known := l.brokers[id]; known != nil {
		return known
	}

	b := &localBroker{id: id, listing: brokerinfo.Listing{Sizes: new(brokerinfo.Sizes)}}
	if registration, registered := l.cluster.Image.Broker(id); registered {
		b.listing = l.memory.poller.Latest(l.collector, registration)
	}
	b.whyNoAlter = l.cluster.WhyNoAlter(b.listing.Sizes, id)

	switch {
	case !l.cluster.Live(id):
		b.whyUnlisted = l.cluster.WhyUnlisted(b.listing.Sizes, id)
	case b.listing.Err != nil && b.listing.Directories(id) == nil:
		b.whyUnlisted = fmt.Sprintf("The moves between the disks of broker %d wait for its answer: %v.", id, b.listing.Err)
	case !l.cluster.Serves(id) || b.listing.Directories(id) == nil:
		b.whyUnlisted = fmt.Sprintf("The moves between the disks of broker %d wait for its answer.", id)
	}
	collections.Put(&l.brokers, id, b)
	return b
}

// await returns the outcome for work that waits for a broker. That counts as blocked only once a restart would be over.
func (l *localRound) await(broker int32, reason string) outcome {
	since, wasWaiting := l.memory.awaitedSince[broker]
	if !wasWaiting {
		since = l.cluster.Now
	}
	collections.Put(&l.awaitedSince, broker, since)

	// Most waits are for a single answer, and need no explanation.
	if hasPassed(report.BriefPause, since, l.cluster.Now) {
		l.progress.Reason = cmp.Or(l.progress.Reason, reason)
	}
	if hasPassed(targetDownTimeout, since, l.cluster.Now) {
		return outcome{status: blocked}
	}
	return outcome{status: awaitingBroker}
}

// superviseLocalMoves makes the next step of each stored move. One that is over is not stored again.
func (l *localRound) superviseLocalMoves() {
	hadPace := l.memory.paces
	l.memory.paces = nil

	for _, at := range slices.SortedFunc(maps.Keys(l.state.LocalMoves), image.PartitionKey.Compare) {
		m := l.state.LocalMoves[at]
		p, exists := l.lookUp(at)
		_, registered := l.cluster.Image.Broker(m.Broker)
		if !exists || !p.HasReplica(m.Broker) || !registered {
			continue // A broker deletes the copy with the replica.
		}

		b := l.broker(m.Broker)
		if l.memory.paces[b.id] == nil {
			pace := cmp.Or(hadPace[b.id], new(localPace))
			pace.observe(b, l.state.LocalMoves, l.cluster.Now)
			collections.Put(&l.memory.paces, b.id, pace)
		}

		o := l.decideLocalMove(b, p, &m)
		if o.status == done {
			l.memory.lastEnd = l.cluster.Now
			continue
		}
		l.store(b, at, m)
		l.count(&l.moveCounts, p, o)
		l.showRunningLocally(b, p, m, o.reason)
		if o.status == blocked && o.reason != "" && m.Automatic {
			collections.Put(&l.stuck, m.Broker, o.reason)
		}
	}
}

// store keeps a move in the stored state, and counts its slots.
func (l *localRound) store(b *localBroker, at image.PartitionKey, m stored.LocalMove) {
	collections.Put(&l.step.After.LocalMoves, at, m)
	b.usedSlots += l.localSlots(b, at)
	b.keepListing(at)
}

func (l *localRound) localSlots(b *localBroker, at image.PartitionKey) int {
	if b.listing.ReplicaSize(at, b.id) < l.state.BytesPerSecond() {
		return 1
	}
	return largeLocalSlots
}

func (l *localRound) showRunningLocally(b *localBroker, p partition, m stored.LocalMove, problem string) {
	future, _ := b.listing.FutureOf(p.at, b.id)
	l.progress.Running = append(l.progress.Running, report.RunningMove{
		Topic:     p.topic.Name,
		Partition: p.at.ID,
		From:      m.Broker,
		To:        m.Broker,
		FromDir:   m.From,
		ToDir:     m.To,
		Bytes:     b.listing.ReplicaSize(p.at, b.id),
		Copied:    future.Size,
		Problem:   problem,
	})
}

// decideLocalMove says how a stored move fares. It may add a request for its broker, and may cancel the move.
func (l *localRound) decideLocalMove(b *localBroker, p partition, m *stored.LocalMove) outcome {
	if b.whyUnlisted != "" {
		return l.await(b.id, b.whyUnlisted)
	}

	_, copiedTo := b.listing.FutureOf(p.at, b.id)
	var isOver bool
	switch {
	case !b.showsNow(p.at):
	case copiedTo == "":
		isOver = !l.requestCopy(b, p, *m)
	case m.Cancelled:
		l.requestCancellation(b, p)
	case copiedTo != m.To:
		isOver = true // The move of somebody else is left alone.
	default:
		m.Cancelled = l.shouldCancel(b, p, *m)
	}
	if isOver {
		return outcome{status: done}
	}

	if reason := l.memory.paces[b.id].whyStalled(b.id, l.cluster.Now); reason != "" {
		return outcome{status: blocked, reason: reason}
	}
	return outcome{status: proceeding}
}

// requestCopy asks for the copy of a move that has none, as soon as it is throttled. It returns false if the move is over, or must
// not begin. If a goal still needs it then, its task says why it waits.
func (l *localRound) requestCopy(b *localBroker, p partition, m stored.LocalMove) (goesOn bool) {
	// Without the replica, a broker would remember the request for as long as it runs.
	hasLeft := b.listing.PathOf(p.at, b.id) != m.From
	if hasLeft || m.Cancelled || l.paused || !workplan.IsLocalMoveWanted(l.state, p.topic, p.at, m) {
		return false
	}

	switch refusal := b.listing.Refusals[p.at]; refusal {
	case nil:
	case kerr.ClusterAuthorizationFailed:
		l.recordLocalFailure(p, m, l.cluster.AlterDeniedReason(b.id))
		return false
	default:
		l.recordLocalFailure(p, m, fmt.Sprintf("Broker %d has refused to move the replica between its disks, with %s; see its log.",
			b.id, refusal.Message))
		return false
	}

	// The room of a stored move is counted already.
	if l.whyLocalMoveIsUnsafe(b, p, m, 0) != "" {
		return false
	}
	if since := l.memory.throttledSince; !since.IsZero() && hasPassed(throttleDelay, since, l.cluster.Now) {
		collections.Put(&b.question.Targets, p.at, m.To)
	}
	return true
}

// requestCancellation asks for the directory that has the replica, which discards the copy. If the broker has just swapped the two,
// that begins a move back, and the next listing leads to another cancellation.
func (l *localRound) requestCancellation(b *localBroker, p partition) {
	dir, isListed := workplan.FindDirectory(b.listing.Directories(b.id), b.listing.PathOf(p.at, b.id))

	// A broker refuses that for a cordoned directory. updateCordons lifts the balancer's own. Under any other, the move finishes.
	if isListed && !dir.Cordoned && b.whyNoAlter == "" {
		collections.Put(&b.question.Targets, p.at, dir.Path)
	}
}

// shouldCancel reports whether a running move is to be taken back.
func (l *localRound) shouldCancel(b *localBroker, p partition, m stored.LocalMove) bool {
	limit := l.hardDiskLimit(stored.Move{Automatic: m.Automatic})
	target, _ := workplan.FindDirectory(b.listing.Directories(b.id), m.To)
	pace := l.memory.paces[b.id]

	switch {
	case workplan.RoomIn(l.state, b.listing.Sizes, b.id, target, limit) < 0:
		l.recordLocalFailure(p, m, workplan.NoRoomReason(m.Target(), limit))
		return true
	case m.Automatic && hasPassed(fallingBehindTimeout, pace.advancedAt, l.cluster.Now):
		l.recordLocalFailure(p, m, pace.whyStalled(b.id, l.cluster.Now))
		return true
	}

	// On an older broker, a cancellation would pause the partition's retention until a restart. The end of the move does less harm.
	return !workplan.IsLocalMoveWanted(l.state, p.topic, p.at, m) && l.cluster.WhyLocalMovesAreRisky(b.id) == ""
}

// recordLocalFailure makes plans avoid a move for a while, and has the next round plan again.
func (l *localRound) recordLocalFailure(p partition, m stored.LocalMove, reason string) {
	replica := stored.Replica{PartitionKey: p.at, Broker: m.Broker}
	collections.Put(&l.memory.failures, replica, localFailure{reason: reason, at: l.cluster.Now})
	l.balancer.scannedAt = time.Time{}
}

// advanceLocalTask stores the move of a task if it is its turn, and reports whether the task is over.
func (l *localRound) advanceLocalTask(task workplan.LocalTask) (over bool) {
	if running, isStored := l.step.After.LocalMoves[task.PartitionKey]; isStored && running.Broker == task.Broker {
		return false
	}
	if b := l.brokers[task.Broker]; b != nil && b.nextTasks >= tasksAhead {
		l.taskCounts[proceeding]++ // It is not its turn for a while, and a disk may have very many such tasks.
		return false
	}

	o := outcome{status: done}
	p, exists := l.lookUp(task.PartitionKey)
	if exists && p.HasReplica(task.Broker) {
		o = l.decideLocalTask(l.broker(task.Broker), p, task)
	}
	l.count(&l.taskCounts, p, o)
	if o.status != done {
		return false
	}
	l.balancer.workedSincePlan = true
	l.memory.lastEnd = l.cluster.Now
	return true
}

// decideLocalTask says how a task fares, and stores its move if that may start.
func (l *localRound) decideLocalTask(b *localBroker, p partition, task workplan.LocalTask) outcome {
	switch {
	case b.whyNoAlter != "":
		return outcome{status: blocked, reason: b.whyNoAlter}
	case b.whyUnlisted != "":
		return l.await(b.id, b.whyUnlisted)
	case b.usedSlots+l.localSlots(b, p.at) > localSlotsPerBroker:
		return b.enqueue(p.at)
	}

	// Until a listing covers the replica, the plan's word is enough to tell whether the task has to wait.
	m := task.LocalMove
	if b.listing.Covers(p.at) {
		m.From = b.listing.PathOf(p.at, b.id)
	}
	hasLeft := m.From == m.To || (m.From != task.From && task.From != "")
	if hasLeft && b.showsNow(p.at) {
		return outcome{status: done}
	}
	if b.listing.Covers(p.at) || m.From == "" {
		b.keepListing(p.at)
	}
	switch {
	case hasLeft:
		return b.enqueue(p.at)
	case m.From == "":
		return l.await(b.id, fmt.Sprintf("Broker %d has yet to create a replica that is to move between its disks.", b.id))
	}

	if m.Automatic {
		if reason, _ := policies.WhyMoveWaits(l.cluster, l.state, l.scan, b.id); reason != "" {
			l.progress.Reason = cmp.Or(l.progress.Reason, reason)
			return outcome{status: blocked}
		}
	}

	// A partition has one move at a time, so that at most one of its replicas is near a swap.
	_, movesLocally := l.step.After.LocalMoves[p.at]
	_, movesAway := l.step.After.Moves[p.at]
	if movesLocally || movesAway {
		return outcome{status: awaitingBroker}
	}

	// The copy of another tool has its room already.
	bytes := max(task.Bytes, b.listing.ReplicaSize(p.at, b.id))
	if _, copiedTo := b.listing.FutureOf(p.at, b.id); copiedTo == m.To {
		bytes = 0
	}
	if reason := l.whyLocalMoveIsUnsafe(b, p, m, bytes); reason != "" {
		return outcome{status: blocked, reason: reason}
	}

	if !b.showsNow(p.at) {
		return b.enqueue(p.at)
	}
	l.store(b, p.at, m)
	l.scan.AddLocalIncoming(b.id, bytes)
	return outcome{status: proceeding}
}

// whyLocalMoveIsUnsafe says why a move must not begin now, or returns "". bytes is the room that it needs besides that of the
// stored moves.
func (l *localRound) whyLocalMoveIsUnsafe(b *localBroker, p partition, m stored.LocalMove, bytes int64) string {
	if b.whyNoAlter != "" {
		return b.whyNoAlter
	}
	replica := stored.Replica{PartitionKey: p.at, Broker: b.id}
	if failure, hasFailed := l.memory.failures[replica]; hasFailed {
		return failure.reason
	}

	if b.listing.HasAbandonedCopy(p.at, b.id) {
		return workplan.AbandonedCopyReason
	}

	// Another target would discard the copy, and an older broker would then not resume the partition's retention.
	if _, copiedTo := b.listing.FutureOf(p.at, b.id); copiedTo != "" && copiedTo != m.To {
		return "Another tool is moving the replica between the broker's disks; wait for that."
	}

	// A broker that stops just before the swap starts with the copy, which may lack the last records. So all others must have them.
	if missing, found := l.cluster.MissingCopy(p.Partition, b.id); found && p.InISR(b.id) {
		return fmt.Sprintf("The replica moves to another disk once the one on broker %d is in sync; wait for that broker, or drain it.", missing)
	}

	target, isListed := workplan.FindDirectory(b.listing.Directories(b.id), m.To)
	if !isListed {
		return fmt.Sprintf("Broker %d no longer has the log directory %.200q.", b.id, m.To)
	}
	if reason := workplan.WhyNoTarget(l.state, b.id, target); reason != "" {
		return reason
	}

	// A broker may put the replicas that it gets from others into any directory, unless an operator has chosen that for all of them.
	if l.state.Placements[replica] != m.To {
		bytes += l.scan.IncomingFromOthers(b.id)
	}
	withNewMoves := l.state
	withNewMoves.LocalMoves = maps.Clone(l.state.LocalMoves)
	for at, announced := range l.step.After.LocalMoves {
		collections.Put(&withNewMoves.LocalMoves, at, announced)
	}
	limit := l.state.DiskLimitOf(stored.Move{Automatic: m.Automatic})
	if workplan.RoomIn(withNewMoves, b.listing.Sizes, b.id, target, limit) < bytes {
		return workplan.NoRoomReason(m.Target(), limit)
	}
	return ""
}
