package sim

// In the scenario DiskDrains, an operator drains one disk while two or three faults hit, and removes it when the goal is reached.
// The seed decides whether the brokers have cordons and the fixes of Kafka 4.2, whether they grant the controller the permission,
// and whether the other disks have room for everything. localmoves.go has what brokers do.

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/health"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

const (
	// levelWithoutFixes is the metadata.version of Kafka 4.0, which has neither cordons nor the fixes.
	levelWithoutFixes = 25
	// drainTime is far more than a drain takes, even through other brokers.
	drainTime = 15 * time.Minute
)

// diskDrains is the state of the scenario.
type diskDrains struct {
	lacksFixes, isDenied bool
	// keep is the number of records that retention leaves of a replica.
	keep int
	// volumes has the file systems of each broker, in the order of its mounted directories.
	volumes map[int32][]*volume
	// badSince is when a disk of a broker's process has failed or begun to hang.
	badSince map[records.UUID]time.Duration
	// hasAbandoned says that a broker has had an abandoned copy.
	hasAbandoned bool

	victim *broker
	goal   report.Goal
}

func (w *world) runDiskDrains() {
	w.startWithVolumes()
	d := w.drains
	w.storeDiskDrain()
	if w.seed%5 == 0 {
		w.failDiskDuringCopy()
	}
	for range 2 + w.plot.IntN(2) {
		w.runFor(w.upToOneOf(time.Second, 10*time.Second, 40*time.Second))
		w.disturbDrain()
	}

	// The operator waits until the goal is reached or the status says why not, and only then repairs what is wrong.
	w.runFor(6 * w.pace.session)
	if missing := w.within(drainTime, w.missingDrainOrReason); missing != "" {
		violate(invariant.DiskDrainsEndOrSayWhy, "after %v, %s", drainTime, missing)
	}
	if w.missingDiskDrain() != "" {
		w.count("drains that wait for the operator")
		w.repairForDrain()
		if missing := w.within(2*drainTime, w.missingDiskDrain); missing != "" {
			violate(invariant.DiskDrainsEnd, "although all is repaired, %s", missing)
		}
	}
	w.count("disks drained")

	if slices.ContainsFunc(report.Goals(w.oracle.head), isDiskDrain) {
		factor := 3
		if len(d.victim.dirs.online()) < 2 { // The broker may have no other disk for a new replica.
			factor = min(factor, len(w.brokers)-1)
		}
		w.createTopic(newTopic(topicName(5, len(w.brokers), factor)))
		w.runFor(w.upToOneOf(10 * time.Second))
		w.await("the disk is still empty", w.missingDiskDrain)
		w.removeDrainedDisk()
	}
	w.repairForDrain()
	w.await("nothing of the drain remains", w.missingCleanUp)
	if w.oracle.head.NumLeaderless() == 0 {
		w.awaitRecovery()
	}
	w.countRecords()
	d.victim = nil
}

func isDiskDrain(g report.Goal) bool { return g.Kind == report.GoalDrainDir }

// startWithVolumes starts a cluster whose brokers have two or three disks.
func (w *world) startWithVolumes() {
	draw := rand.New(rand.NewPCG(w.seed, 0x766f6c73))
	d := &diskDrains{
		lacksFixes: draw.IntN(3) == 0,
		isDenied:   draw.IntN(10) == 0,
		keep:       []int{10, 100, 400}[draw.IntN(3)],
		volumes:    map[int32][]*volume{},
		badSince:   map[records.UUID]time.Duration{},
	}
	w.drains = d
	w.moves = &moves{absent: map[int32]time.Duration{}}
	w.settings.MaxIdleInterval = noOpInterval
	w.settings.MetadataVersion = records.DefaultMetadataVersion
	if d.lacksFixes {
		w.settings.MetadataVersion = levelWithoutFixes
	}

	brokers := 3 + draw.IntN(2)
	for id := range int32(brokers) {
		for i := range 2 + draw.IntN(2) {
			d.volumes[firstBroker+id] = append(d.volumes[firstBroker+id], &volume{path: fmt.Sprint("/disk", i), total: 50_000})
		}
	}
	w.startWithRecords(brokers)
	w.operator = &operator{w: w, foreign: map[partitionKey]bool{}}
	w.addOldRecords(d.keep)
	w.watchVolumes()
	w.await("all directories are known", w.missingDirectory)

	d.victim = w.drawBroker()
	drained := d.volumes[d.victim.id][draw.IntN(len(d.victim.dirs.mounted))]
	d.goal = report.Goal{Kind: report.GoalDrainDir, Broker: &d.victim.id, Dir: drained.path}
	if d.lacksFixes && draw.IntN(3) > 0 {
		d.goal.LocalMoves = report.LocalMovesAccepted
	}

	// The broker's other disks then have room for one or two replicas below the limit, and for a few more until they are full.
	if draw.IntN(3) == 0 && d.keep > 100 {
		w.count("tight disks")
		for _, dir := range d.victim.dirs.mounted {
			if v := d.victim.volumeOf(dir); v != drained {
				v.total = 15 * d.keep
				v.otherFiles = v.total*8/10 - d.victim.usedIn(dir) - (3+2*draw.IntN(2))*d.keep/2
			}
		}
	}
}

// mountVolumes gives a new broker a directory for each of its volumes.
func (b *broker) mountVolumes() {
	if b.w.drains == nil {
		return
	}
	b.dirs.mounted = nil
	for range b.w.drains.volumes[b.id] {
		b.dirs.mounted = append(b.dirs.mounted, b.w.uuid())
	}
}

func (w *world) storeDiskDrain() {
	w.tell("the operator asks for %v", w.drains.goal)
	w.storeGoals(report.GoalChange{Add: []report.Goal{w.drains.goal}, Rate: moveRate, AcceptStalls: true, Partial: true})
}

// watchVolumes runs the brokers' retention and copies in each round, and checks the disks.
func (w *world) watchVolumes() {
	for _, b := range w.brokers {
		if !b.serves() {
			w.moves.absent[b.id] = w.now
			continue
		}
		for _, r := range b.storage.replicas {
			if r.future == nil {
				r.start = max(r.start, len(r.log)-w.drains.keep)
			}
		}
		b.applyCordon()
		if !b.load.logsLocked {
			b.copyLocally()
		}
		for _, dir := range b.dirs.online() {
			if v := b.volumeOf(dir); b.usedIn(dir) > v.total {
				violate(invariant.DrainsFillNoDisk, "%s of broker %d holds %d records, expected at most %d", v.path, b.id, b.usedIn(dir), v.total)
			}
		}
	}
	w.checkReachedDisk()
	w.after(round, w.watchVolumes)
}

// disturbDrain causes a fault, or lets the operator change their mind.
func (w *world) disturbDrain() {
	d := w.drains
	b := d.victim
	_, isBad := d.badSince[b.processID]
	isHealthy := b.serves() && !isBad

	switch lot := w.plot.IntN(14); {
	case lot == 0 && isHealthy:
		w.tell("a disk of broker %d hangs", b.id)
		w.count("hung disks")
		b.load.logsLocked, b.load.lockedSince = true, w.now
		d.badSince[b.processID] = w.now
	case lot == 1 && isHealthy && b.isWhereMetadataSays():
		w.failDiskOfVictim(b.dirs.registered[w.plot.IntN(len(b.dirs.registered))])
	case lot == 2:
		w.tell("the copies of broker %d stop", b.id)
		for _, r := range b.storage.replicas {
			if r.future != nil {
				r.future.failed = true
			}
		}
	case (lot == 3 || (lot > 10 && b.copiesLocally())) && isHealthy:
		w.interruptDrain()
	case lot < 6:
		w.crashActiveController()
		w.moves.stalled = w.now + 2*w.pace.session
	case lot < 10:
		w.within(20*time.Second, func() string { return missingUnless(w.plot.IntN(2) == 0 && b.isNearSwap(), "no swap is near") })
		kind, o := w.drawOutage()
		o.broker = b
		w.beginOutage(kind, o)
		w.moves.stalled = w.now + 3*o.delay + w.pace.session
	default:
		w.disturbMoves(nil)
	}
}

func (w *world) failDiskOfVictim(dir records.UUID) {
	b := w.drains.victim
	w.tell("%s of broker %d fails", b.volumeOf(dir).path, b.id)
	w.count("failed disks")
	b.failDirectory(dir)
	w.drains.badSince[b.processID] = w.now
}

// failDiskDuringCopy lets the drained disk fail as soon as a replica is copied off it.
func (w *world) failDiskDuringCopy() {
	b := w.drains.victim
	copies := func() string { return missingUnless(b.copiesLocally() && b.isWhereMetadataSays(), "no copy runs") }
	if w.within(20*time.Second, copies) == "" {
		dir, _ := b.dirAt(w.drains.goal.Dir)
		w.failDiskOfVictim(dir)
	}
}

func (b *broker) copiesLocally() bool {
	return slices.ContainsFunc(b.storage.replicas, func(r *replica) bool { return r.future != nil })
}

func (b *broker) isNearSwap() bool {
	return slices.ContainsFunc(b.storage.replicas, func(r *replica) bool { return r.future != nil && r.future.reported })
}

// isWhereMetadataSays reports whether the metadata names the directory of each replica, and is not about to name another one.
// Otherwise the controller cannot know which replicas a failed disk takes with it, whatever the drain does.
func (b *broker) isWhereMetadataSays() bool {
	return !b.isNearSwap() && !slices.ContainsFunc(b.storage.replicas, func(r *replica) bool {
		_, state := image.PartitionKey{Topic: r.key.topic, ID: r.key.id}.Lookup(b.w.oracle.head)
		named, hasReplica := state.Directory(b.id)
		return hasReplica && named != r.dir
	})
}

// interruptDrain pauses or undoes the goal, and later lets it go on.
func (w *world) interruptDrain() {
	if !slices.ContainsFunc(report.Goals(w.oracle.head), isDiskDrain) {
		return
	}
	if w.plot.IntN(2) == 0 {
		w.tell("the operator pauses the goals")
		w.storeGoals(report.GoalChange{Pause: new(true)})
		w.runFor(w.upToOneOf(time.Minute))
		w.storeGoals(report.GoalChange{Pause: new(false)})
		return
	}

	w.tell("the operator undoes the drain")
	w.count("drains undone")
	w.await("the drain is undone", func() string {
		if !slices.ContainsFunc(report.Goals(w.oracle.head), isDiskDrain) {
			return ""
		}
		if n := w.leader(); n != nil && n.ctl.Active() {
			w.operator.send(n, report.GoalChange{Undo: []report.Goal{w.drains.goal}}, func(*plan.Refusal) {})
		}
		return "it is stored"
	})
	w.runFor(w.upToOneOf(time.Second, time.Minute))
	w.await("the broker answers", func() string { return missingUnless(w.drains.victim.listens(), "it does not") })
	w.storeDiskDrain()
}

// missingDiskDrain says what keeps the goals from being reached.
func (w *world) missingDiskDrain() string {
	n := w.leader()
	if n == nil || !n.ctl.Active() {
		return "no node is active"
	}
	p := n.ctl.GoalProgress()

	// A partition whose only copy was on a failed disk cannot move.
	isHopeless := p.State == report.GoalsBlocked && n.ctl.Image().NumLeaderless() > 0 && w.now > w.hiddenUntil+drainTime
	return missingUnless(p.State == report.GoalsReached || isHopeless, fmt.Sprintf("the progress is %+v", *p))
}

func (w *world) missingDrainOrReason() string {
	missing := w.missingDiskDrain()
	if n := w.leader(); missing == "" || n == nil || !n.ctl.Active() {
		return missing
	}
	if p := w.leader().ctl.GoalProgress(); p.State != report.GoalsBlocked || (p.Reason == "" && p.Blocked.Count == 0) {
		return missing
	}
	saysWhy := slices.ContainsFunc(w.status().Checks, func(c health.Check) bool { return c.Code == "GOALS_BLOCKED" })
	return missingUnless(saysWhy, "the status does not say that "+missing)
}

// repairForDrain removes each lasting obstacle. A restart ends a hang and a stopped copy, and replaces a failed disk.
func (w *world) repairForDrain() {
	d := w.drains
	w.tell("the operator repairs everything")
	d.isDenied = false
	for _, v := range d.volumes[d.victim.id] {
		v.total = max(v.total, 50_000)
	}

	_, isBad := d.badSince[d.victim.processID]
	hasFailedCopy := slices.ContainsFunc(d.victim.storage.replicas, func(r *replica) bool { return r.future != nil && r.future.failed })
	if isBad || hasFailedCopy {
		w.checkAbandonedCopiesAreNamed() // This operator overlooks them, and sees them after the restart.
		w.stopVictim()
		if dir, _ := d.victim.dirAt(d.goal.Dir); len(d.victim.storage.abandoned) > 0 && slices.Contains(d.victim.dirs.failed, dir) {
			w.unmountDrainedDisk(dir) // A new disk would get the new replicas, and their copies could go on.
		}
		d.victim.start()
	}
	w.await("the brokers are back", w.missingBroker)
	w.removeAbandonedCopies()

	isDraining := d.goal.Dir != "" && slices.ContainsFunc(report.Goals(w.oracle.head), isDiskDrain)
	if d.lacksFixes && d.goal.LocalMoves == "" && isDraining {
		d.goal.LocalMoves = report.LocalMovesAccepted
		w.storeDiskDrain()
	}
}

func (w *world) stopVictim() {
	b := w.drains.victim
	b.shutDown(forever)
	w.within(time.Minute, func() string { return missingUnless(b.state == brokerDown, "it runs") })
	b.kill(forever)
}

// removeDrainedDisk restarts the broker without the disk, or with a new one at its path.
func (w *world) removeDrainedDisk() {
	d, b := w.drains, w.drains.victim
	w.await("the brokers are back", w.missingBroker)
	if w.leader() == nil || w.leader().ctl.GoalProgress().State != report.GoalsReached {
		return
	}
	w.stopVictim()
	if w.plot.IntN(3) == 0 {
		w.crashActiveController()
	}
	w.runFor(w.upToOneOf(time.Second, 3*w.pace.session))

	dir, _ := b.dirAt(d.goal.Dir)
	if logs, _ := b.logsIn(dir); logs > 0 {
		violate(invariant.ReachedMeansRemovable, "the operator removes %s of broker %d with %d logs", d.goal.Dir, b.id, logs)
	}
	b.dropAbandonedCopies(func(c abandonedCopy) bool { return c.dir == dir })
	i := slices.Index(b.dirs.mounted, dir)
	b.dirs.failed = without(b.dirs.failed, []records.UUID{dir})
	if w.plot.IntN(2) == 0 || len(b.dirs.mounted) == 1 {
		w.tell("the operator replaces the disk")
		b.dirs.mounted[i] = w.uuid()
		b.previousEpoch = -1 // The new disk has no file that shows a clean shutdown.
	} else {
		w.unmountDrainedDisk(dir)
	}
	w.count("disks removed")
	d.goal.Dir = ""
	b.start()
}

// unmountDrainedDisk takes the disk out of the log.dirs of its broker, which must be stopped.
func (w *world) unmountDrainedDisk(dir records.UUID) {
	d, b := w.drains, w.drains.victim
	w.tell("the operator removes the disk")
	i := slices.Index(b.dirs.mounted, dir)
	b.dirs.mounted = slices.Delete(b.dirs.mounted, i, i+1)
	d.volumes[b.id] = slices.Delete(d.volumes[b.id], i, i+1)
	d.goal.Dir = ""
}

// missingCleanUp names a goal, a throttle or a cordon that remains after the removal of the disk.
func (w *world) missingCleanUp() string {
	img := w.oracle.head
	if w.drains.goal.Dir != "" && slices.ContainsFunc(report.Goals(img), isDiskDrain) {
		return "" // The disk is still there.
	}
	_, hasLocalRate := img.Config(image.ConfigBroker, "", localRate)
	_, hasRate := img.Config(image.ConfigBroker, "", throttledRate)
	return cmp.Or(
		missingUnless(len(report.Goals(img)) == 0, "the goal remains"),
		missingUnless(!hasLocalRate && !hasRate, "a throttle remains"),
		missingUnless(len(cordonOf(img, w.drains.victim.id)) == 0, "a cordon remains"),
	)
}

// checkReachedDisk checks that a drained disk has no log while the goals are called reached, and that no cordon outlives its disk.
func (w *world) checkReachedDisk() {
	d, n := w.drains, w.leader()
	if d.victim == nil || n == nil || !n.ctl.Active() {
		return
	}
	b := d.victim

	for _, path := range cordonOf(w.oracle.head, b.id) {
		w.count("rounds with a cordon")
		if _, found := b.dirAt(path); !found && b.runsAsRegistered(w.oracle.head) {
			violate(invariant.CordonsNamePresentDisks, "broker %d has the cordon %s, but not that directory", b.id, path)
		}
	}

	// A broker deletes the replica of a move to another broker when it learns of that.
	p := n.ctl.GoalProgress()
	dir, found := b.dirAt(d.goal.Dir)
	if p == nil || p.State != report.GoalsReached || !slices.ContainsFunc(p.Goals, isDiskDrain) || !found {
		return
	}
	for _, r := range b.storage.replicas {
		_, state := image.PartitionKey{Topic: r.key.topic, ID: r.key.id}.Lookup(w.oracle.head)
		if state.HasReplica(b.id) && (r.dir == dir || r.future != nil && r.future.dir == dir) {
			violate(invariant.ReachedMeansRemovable, "%s is on %s of broker %d", w.describePartition(r.key), d.goal.Dir, b.id)
		}
	}
}

// checkMayGetAlter checks a request that names partitions. Only a fault of the last moments can be unknown to its sender.
func (b *broker) checkMayGetAlter() {
	w := b.w
	if w.drains == nil {
		violate(invariant.LocalMovesNeedAGoal, "broker %d gets AlterReplicaLogDirs in a scenario with single disks", b.id)
	}
	if since, isBad := w.drains.badSince[b.processID]; isBad && w.now-since > lastMoments {
		violate(invariant.BadDisksGetNoLocalMoves, "broker %d gets AlterReplicaLogDirs %v after a disk has failed or hung", b.id, w.now-since)
	}
	if w.drains.lacksFixes && w.drains.goal.LocalMoves != report.LocalMovesAccepted {
		violate(invariant.RiskyLocalMovesNeedConsent, "broker %d gets AlterReplicaLogDirs, although it lacks the fixes", b.id)
	}
	if _, isThrottled := w.oracle.head.Config(image.ConfigBroker, "", localRate); !isThrottled {
		violate(invariant.LocalMovesAreThrottled, "broker %d gets AlterReplicaLogDirs without a rate", b.id)
	}
}

// checkCopies checks that retention pauses for only a few replicas of the broker.
func (b *broker) checkCopies() {
	const most = 4
	copies := slices.DeleteFunc(slices.Clone(b.storage.replicas), func(r *replica) bool { return r.future == nil })
	if len(copies) > most {
		violate(invariant.FewLocalMovesRun, "broker %d copies %d replicas, expected at most %d", b.id, len(copies), most)
	}
}

// checkMayCancel checks the end of a copy. Without the fixes, that stops retention, which only a disk that fills up justifies.
func (b *broker) checkMayCancel(f *futureReplica) {
	b.w.count("local moves cancelled")
	if b.w.drains.lacksFixes && b.usedIn(f.dir) < b.volumeOf(f.dir).total*7/10 {
		violate(invariant.OldBrokersFinishTheirMoves, "broker %d discards a copy, although it lacks the fixes", b.id)
	}
}
