package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// In the scenario Disks, brokers stop one after another, and some return with empty disks. No machine
// loses power, and no topic allows unclean elections. An operator then does what status prints. No
// replica may ever delete an acknowledged record, and each partition must get a leader.

// diskChange is what happens to the disks of a broker before its next start.
type diskChange int8

const (
	disksStay     diskChange = iota
	disksReplaced            // The machine is re-imaged.
	diskRemoved              // One of several disks is taken out, so a clean shutdown still shows.
	filesMoved               // All files are copied to new disks, whose directories have new ids.
)

// assignInterval is the time after which a broker repeats its report of directories.
const assignInterval = time.Second

// fullRequestAssignments is the most that Kafka's broker puts into one AssignReplicasToDirs request.
const fullRequestAssignments = 2250

// changesDisks reports whether brokers with records can return with other directories, and so report them.
func (w *world) changesDisks() bool {
	return w.scenario == Disks || w.scenario == Elections || w.drains != nil
}

// runDisks runs the scenario.
func (w *world) runDisks() {
	w.startWithRecords(0)
	w.createTopic(newTopic(topicName(1, len(w.brokers), 1)))

	for range 2 {
		w.await("all directories are known", w.missingDirectory)
		w.replaceSomeDisks()
		w.bringBackLeaders()

		for _, b := range w.brokers {
			w.do("start", []int32{b.id})
		}
		w.await("brokers are unfenced", w.missingBroker)
		w.bringBackLeaders()
		w.awaitRecovery()
	}
	w.countRecords()
}

// replaceSomeDisks lets a fault hit most brokers in turn, and then starts some of them.
func (w *world) replaceSomeDisks() {
	order := w.plot.Perm(len(w.brokers))
	for _, i := range order[w.plot.IntN(2):] {
		kind, o := w.drawOutage()
		o.broker = w.brokers[i]
		if w.plot.IntN(4) > 0 {
			o.length = forever
		}
		o.broker.nextDisks = []diskChange{disksStay, disksStay, disksReplaced, disksReplaced, diskRemoved}[w.plot.IntN(5)]
		w.beginOutage(kind, o)
		w.pauseBetweenOutages()
	}

	for _, i := range w.plot.Perm(len(w.brokers))[w.plot.IntN(3):] {
		w.startNode(w.brokers[i].id)
		w.pauseBetweenOutages()
		if w.plot.IntN(4) == 0 {
			w.failOver(w.pace.session)
		}
	}
}

// changeDisks prepares the disks of a broker that is about to start.
func (b *broker) changeDisks() {
	change := b.nextDisks
	b.nextDisks = disksStay
	switch {
	case change == disksReplaced:
		b.dirs = newDirectories(b.w)
		b.follower = newFollower()
		b.previousEpoch = -1
	case change == diskRemoved && len(b.dirs.mounted) > 1:
		b.dirs.mounted = b.dirs.mounted[1:]
	case change == filesMoved:
		b.moveFiles()
	default:
		return
	}

	b.w.tell("broker %d starts with the directories %v", b.id, b.dirs.mounted)
	b.w.count("starts with other disks")
	kept := slices.DeleteFunc(slices.Clone(b.storage.replicas), func(r *replica) bool {
		return !slices.Contains(b.dirs.mounted, r.dir)
	})
	b.recordDamage(lostData, without(b.storage.replicas, kept)...)
	b.storage.replicas = kept
}

// moveFiles copies all logs of a stopped broker into new directories.
func (b *broker) moveFiles() {
	b.w.tell("the files of broker %d are moved", b.id)
	b.w.count("starts with moved files")
	b.dirs = newDirectories(b.w)
	for i, r := range b.storage.replicas {
		r.dir = b.dirs.mounted[i%len(b.dirs.mounted)]
	}
	b.storage.flush()
}

// dirReport is the occasion on which a broker has reported the directory of a replica.
type dirReport struct {
	epoch int64
	// named is the other directory that the broker's metadata named.
	named records.UUID
}

// noticeDirectory takes the next state of a replica's partition. Kafka's broker reports the replica's directory again whenever the
// metadata changes it, even back to one that it has corrected before.
func (b *broker) noticeDirectory(r *replica, next *image.Partition) {
	before, _ := r.state.Directory(b.id)
	named, _ := next.Directory(b.id)
	if named != before && r.acknowledged == (dirReport{b.epoch, named}) {
		b.w.count("directories reported again")
		r.acknowledged = dirReport{}
	}
}

// assignLoop reports each replica that is not in the directory which the broker's metadata names. Like Kafka's broker, a
// process does not repeat a report that was acknowledged, as long as the metadata names the same directory.
func (b *broker) assignLoop() {
	b.after(assignInterval, b.assignLoop)
	if !b.serves() || b.busy {
		return
	}

	req := kmsg.NewAssignReplicasToDirsRequest()
	req.BrokerID = b.id
	req.BrokerEpoch = b.epoch
	reports := map[*replica]dirReport{}
	anyOffline := false
	for _, dir := range b.dirs.registered {
		var misplaced []partitionKey
		for _, r := range b.storage.replicas {
			named, known := r.state.Directory(b.id)
			if known && r.dir == dir && named != dir && r.acknowledged != (dirReport{b.epoch, named}) {
				misplaced = append(misplaced, r.key)
				reports[r] = dirReport{b.epoch, named}
				anyOffline = anyOffline || !r.state.HasLeader()
			}
		}
		if misplaced != nil {
			req.Directories = append(req.Directories, replicasIn(dir, misplaced))
		}
	}
	if req.Directories == nil {
		return
	}

	// No broker here has enough replicas to fill a request, so in half of the seeds one of them stands for many.
	if anyOffline && b.w.seed%4 < 2 {
		first := &req.Directories[0].Topics[0]
		first.Partitions = append(first.Partitions, slices.Repeat(first.Partitions[:1], fullRequestAssignments)...)
	}
	b.changeThen(1, func() kmsg.Request { return &req }, func(resp kmsg.Response) {
		if acknowledgesAll(resp) {
			for r, sent := range reports {
				r.acknowledged = sent
			}
		}
	})
}

// acknowledgesAll reports whether the response to AssignReplicasToDirs, which may be nil, has no error.
func acknowledgesAll(resp kmsg.Response) bool {
	assigned, answered := resp.(*kmsg.AssignReplicasToDirsResponse)
	if !answered || assigned.ErrorCode != 0 {
		return false
	}
	for _, dir := range assigned.Directories {
		for _, topic := range dir.Topics {
			for _, partition := range topic.Partitions {
				if partition.ErrorCode != 0 {
					return false
				}
			}
		}
	}
	return true
}

// missingDirectory names a replica whose directory the controllers do not know.
func (w *world) missingDirectory() (missing string) {
	w.oracle.head.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		for i, broker := range p.Replicas {
			if !slices.Contains(w.broker(broker).dirs.mounted, p.Directories[i]) {
				missing = fmt.Sprintf("%s-%d is in directory %v of broker %d", t.Name, id, p.Directories[i], broker)
			}
		}
		return missing == ""
	})
	return missing
}

// bringBackLeaders follows the remedy for offline partitions until there are none. As the remedy
// says, the election comes last, so the operator asks again after any other step.
func (w *world) bringBackLeaders() {
	const maxRemedies = 10
	remedy, hasElected := "", false
	for range maxRemedies {
		w.runFor(2 * w.pace.session)
		checks := w.status().Checks
		i := slices.IndexFunc(checks, func(c health.Check) bool { return c.Code == "PARTITIONS_OFFLINE" })
		if i < 0 {
			return
		}

		remedy = checks[i].Remedy
		w.tell("%s %s", checks[i].Summary, remedy)
		steps := checks[i].Steps
		if len(steps) > 0 && steps[0].Action == "return-disk" {
			steps = steps[1:] // This operator has no old disk to bring back.
		}
		for _, step := range steps {
			switch {
			case step.Action == "repair-disk": // The broker has yet to report its new replicas.
			case step.Action != "elect-unclean":
				w.do(string(step.Action), step.IDs)
			case len(steps) == 1:
				if hasElected {
					w.nameBestLogsInDoubt()
				}
				w.electBestLogs()
				hasElected = true
			}
		}
	}
	violate(invariant.RemediesEndTheirChecks, "after %d remedies, partitions are still offline: %s", maxRemedies, remedy)
}

// electCommand is the client id of runElectCommand.
const electCommand = "yakt-elect" + uncleanClient

// electBestLogs does what `yakt elect --unclean --yes` does.
func (w *world) electBestLogs() {
	n := w.leader()
	if n == nil {
		return
	}

	req := &kmsg.ElectLeadersRequest{ElectionType: 1}
	n.ctl.Image().EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if !p.HasLeader() {
			w.checkWorthWaiting(partitionKey{t.ID, id}, p)
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: t.Name, Partitions: []int32{id}})
		}
		return true
	})

	w.count("elections of the best logs")
	n.runElectCommand(req, nil)
}

// nameBestLogsInDoubt adds --broker for the offline partitions whose answers hide an epoch, as the command's objection advises.
func (w *world) nameBestLogsInDoubt() {
	n := w.leader()
	if n == nil {
		return
	}
	n.ctl.Image().EachLeaderless(func(t *image.Topic, id int32, p *image.Partition) bool {
		key := partitionKey{t.ID, id}
		withLog := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return w.broker(id).storage.replica(key) == nil })
		if slices.ContainsFunc(withLog, func(id int32) bool { return w.broker(id).hidesLastEpoch(key) }) {
			best := slices.MaxFunc(withLog, func(a, b int32) int {
				return compareLogs(w.broker(a).storage.replica(key), w.broker(b).storage.replica(key))
			})
			topics := []kmsg.ElectLeadersRequestTopic{{Topic: t.Name, Partitions: []int32{id}}}
			n.runElectCommand(&kmsg.ElectLeadersRequest{ElectionType: 1, Topics: topics}, &best)
		}
		return true
	})
}

// runElectCommand does what `yakt elect` does. broker is the value of --broker, or nil.
func (n *node) runElectCommand(req *kmsg.ElectLeadersRequest, broker *int32) {
	caller := operatorCaller
	caller.ClientID = electCommand
	n.tasks.Go(func() {
		ctx := impatient{context.Background()}
		_, _ = n.ctl.Run(ctx, caller, n.ctl.ElectionsByLogs(ctx, req, broker)) // The next status has the result.
		n.stepSoon()
	})
}

// impatient is the context of a caller that waits for nothing, but does not withdraw its request. The
// simulation has one goroutine, which must not block.
type impatient struct{ context.Context }

// Done implements context.Context.
func (impatient) Done() <-chan struct{} {
	done := make(chan struct{})
	close(done)
	return done
}

// checkWorthWaiting checks that a partition which needs the operator has something to lose: one of
// several replicas still has the disk on which it was.
func (w *world) checkWorthWaiting(key partitionKey, p *image.Partition) {
	hasOldDisk := func(id int32) bool {
		dir, _ := p.Directory(id)
		return dir == records.DirectoryUnassigned || slices.Contains(w.broker(id).dirs.mounted, dir)
	}
	if len(p.Replicas) == 1 || !slices.ContainsFunc(p.Replicas, hasOldDisk) {
		violate(invariant.OnlyOldDisksAreAwaited, "%s waits for the operator, although no replica could lose a record",
			w.describePartition(key))
	}
}

// recordGuess records the records that `yakt elect` gives up if it has to choose among logs whose last epochs are hidden. It tells
// the operator so, and no empty disk is to blame.
func (c *changeCheck) recordGuess() {
	w, key := c.o.w, c.key()
	winner := w.broker(c.record.Leader).storage.replica(key)
	hidesEpoch := func(id int32) bool { return w.broker(id).hidesLastEpoch(key) }
	if c.client == electCommand && winner != nil && winner.retainsRecords() && slices.ContainsFunc(c.before.Replicas, hidesEpoch) {
		past := w.pastOf(key)
		past.guessedAway = append(past.guessedAway, w.lostRecords(key, c.record.Leader)...)
	}
}

// checkTruncation checks that a follower deletes no acknowledged record from an offset on.
func (b *broker) checkTruncation(r *replica, from int) {
	for _, a := range b.w.ledger[r.key] {
		if a.offset >= from && r.has(a) && !slices.Contains(b.w.pastOf(r.key).guessedAway, a) {
			violate(invariant.EmptyDisksWipeNothing, "broker %d deletes the acknowledged offset %d of %s, which its leader lacks",
				b.id, a.offset, b.w.describePartition(r.key))
		}
	}
}
