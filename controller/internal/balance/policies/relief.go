package policies

// This file has the policy relieve.above. When a disk is that full, and stays so by its projection, the policy sets the
// goal to move just enough replicas off it to bring it goals.ReliefMargin percentage points below the threshold. That goal
// is called a relief. It says how many bytes of replicas may stay, so it also moves what producers add meanwhile.
//
// Each broker has a relief of its own, which waits for no other. State.Relieve has those that run, and State.Relieved
// those that have ended.

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records/collections"
	"yakt/records/text/printed"
)

const (
	// maxWaitForSpace is how long a disk may stay full while deletions or the moves of others are expected to help.
	maxWaitForSpace = 3 * time.Minute
	// maxFutileWait limits the time after a relief that has freed too little in which no other begins, even to other targets.
	// The broker may only delete late.
	maxFutileWait = 10 * time.Minute

	// marginWhileMoving is how many percentage points below the threshold a disk must be to end its relief while moves
	// run. Ending it cancels those moves. The margin is wider than goals.ReliefMargin, so that this does not happen when
	// retention deletes some segments, and the usage falls for a short time.
	marginWhileMoving = 4 * goals.ReliefMargin
	// marginToForget is how many percentage points below the threshold a disk must be until its ended relief is forgotten.
	marginToForget = goals.ReliefMargin / 2
)

const deletionReason = "Disk balancing waits until the broker has deleted the replicas that were moved away."

// waitKind says what is expected to bring a full disk below the threshold without a further relief.
type waitKind int8

const (
	waitsForNothing waitKind = iota
	waitsForDeletions
	waitsForMoves
)

func threshold(s goals.State) int { return int(s.Policies[goals.RelieveAbove]) }

// endReliefs ends the reliefs whose cause is gone or that a drain replaces, and forgets the ended ones whose disks have
// recovered.
func (p *pass) endReliefs() {
	s := &p.state
	for id, relief := range s.Relieve {
		collections.Put(&p.engine.lastRelief, id, p.Cluster.Now)

		margin := goals.ReliefMargin
		if hasMoveOff(*s, id) {
			margin = marginWhileMoving
		}
		if s.Drain[id] || !p.hasReplicas(id) || p.causeIsGone(id, relief, margin) {
			s.EndRelief(id)
		}
	}

	maps.DeleteFunc(s.Relieved, func(id int32, relief stored.Relief) bool { return p.causeIsGone(id, relief, marginToForget) })
}

// causeIsGone reports whether a relief is no longer needed: its disk is more than margin percentage points below the
// threshold, its broker is unregistered, or the policy is off.
func (p *pass) causeIsGone(broker int32, relief stored.Relief, margin int) bool {
	_, registered := p.Cluster.Image.Broker(broker)
	if !registered || threshold(p.state) == 0 {
		return true
	}
	return slices.ContainsFunc(p.Disks, func(d report.Disk) bool {
		return d.Broker == broker && d.Path == relief.Dir && d.Percent < threshold(p.state)-margin
	})
}

// ReachedReliefs returns the brokers whose relief has nothing left that it can do. The work must be planned for the state.
func ReachedReliefs(s goals.State, work Work) (brokers []int32) {
	if work.WaitReason != "" {
		return nil
	}
	for broker := range s.Relieve {
		if !work.hasTaskOff(broker) && !hasMoveOff(s, broker) {
			brokers = append(brokers, broker)
		}
	}
	return brokers
}

// considerReliefs begins the relief of each full disk that needs one. It adds an intent for each that has to wait.
func (p *pass) considerReliefs() {
	full := p.fullDisks()
	if len(full) == 0 {
		return
	}

	hold := whyNoRelief(p.Cluster, p.state, nil)
	lacksPreview := func(disk diskID) bool {
		_, isRecent := p.engine.previews[subject{diskID: disk}]
		return !isRecent
	}
	if hold == "" && slices.ContainsFunc(full, lacksPreview) {
		p.previewReliefs(full)
	}

	for _, disk := range full {
		switch {
		case p.state.Drain[disk.broker]:
			// The drain takes all its replicas.
		case hold != "":
			p.showIfWaiting(p.duringHold(disk, hold))
		case p.Stuck[disk.broker] != "":
			p.showIfWaiting(heldBack(reliefOf(disk.broker), stuckPrefix+p.Stuck[disk.broker]))
		default:
			p.showIfWaiting(p.engine.previews[subject{diskID: disk}])
		}
	}
}

func reliefOf(broker int32) report.Intent {
	return report.Intent{Policy: goals.RelieveAbove.String(), Broker: broker}
}

// duringHold returns the intent for a full disk while no relief may begin. If its relief has just ended, the disk is only
// full until the old replicas are deleted. No hold delays that, so it is no cause for a warning.
func (p *pass) duringHold(disk diskID, hold string) report.Intent {
	intent := reliefOf(disk.broker)
	last, hasEnded := p.state.Relieved[disk.broker]
	sinceRelief := p.Cluster.Now.Sub(p.engine.latest(p.engine.lastRelief, disk.broker)).Abs()
	if hasEnded && last.Dir == disk.path && sinceRelief < DeletionDelay {
		intent.Reason = deletionReason
		return intent
	}
	return heldBack(intent, hold)
}

// fullDisks returns the disks that have reached the threshold. The wait of any other is over.
func (p *pass) fullDisks() (full []diskID) {
	for _, disk := range p.Disks {
		id := diskID{disk.Broker, disk.Path}
		if threshold(p.state) > 0 && disk.Percent >= threshold(p.state) {
			full = append(full, id)
		} else if history, known := p.engine.histories[id]; known {
			history.wait = waitsForNothing
			p.engine.histories[id] = history
		}
	}
	return full
}

// previewReliefs looks at the full disks with the brokers' present sizes, sets the goals that can help, and remembers the
// outcome for each disk.
func (p *pass) previewReliefs(full []diskID) {
	e := p.engine
	v := p.scan()
	hold := whyNoRelief(p.Cluster, p.state, v)
	for _, disk := range full {
		outcome := reliefOf(disk.broker)
		if hold != "" {
			outcome = p.duringHold(disk, hold)
		}
		collections.Put(&e.previews, subject{diskID: disk}, outcome)
	}
	if hold != "" {
		return
	}

	placer := newPlacer(p.Cluster, p.state, v, &e.Setbacks)
	all := placer.contentsOf(full)
	for _, disk := range all {
		history := e.histories[disk.diskID]
		history.observe(p.Cluster.Now, disk.dir, e.latest(e.lastShrink, disk.broker))
		collections.Put(&e.histories, disk.diskID, history)
	}

	// The fullest disk comes first, and takes its room from the others. The sizes are newer than the poll of the disks.
	for _, disk := range all {
		if disk.dir.Percent() >= threshold(p.state) && !p.state.Drain[disk.broker] {
			e.previews[subject{diskID: disk.diskID}] = p.previewRelief(placer, disk, all)
		}
	}
}

// previewRelief sets the goal to relieve a disk, if it needs that and it can help. The result has a reason only if there
// is a wait to tell operators of.
func (p *pass) previewRelief(placer *placer, disk *contents, all []*contents) report.Intent {
	intent := reliefOf(disk.broker)
	usage, wait := p.usageToRelieve(disk, p.project(placer, disk, all))
	running, runs := p.state.Relieve[disk.broker]

	if usage < disk.dir.BytesAt(threshold(p.state)) {
		if runs && running.Dir == disk.path {
			placer.relieve(disk, p.leftToRelieve(disk)) // This only takes its room.
			return intent
		}
		return wait
	}
	if runs && running.Dir != disk.path && p.Work.hasTaskOff(disk.broker) {
		intent.Reason = "Disk balancing waits until it has started all planned moves off another log directory of this broker."
		return intent
	}
	if wait := p.judgeLastRelief(disk); wait.Reason != "" {
		return wait
	}

	// If the relief of the disk runs, other files have grown since it began, and it gets a lower aim.
	alreadyDue := p.leftToRelieve(disk)
	excess := alreadyDue + usage - disk.dir.BytesAt(threshold(p.state)-goals.ReliefMargin)
	earlier := placer.work
	result := placer.relieve(disk, excess)
	if result.freed <= alreadyDue+negligibleBytes(disk.dir) {
		return heldBack(intent, p.whyNothingMoves(disk, result))
	}

	added := Work{Tasks: placer.work.Tasks[len(earlier.Tasks):], Local: placer.work.Local[len(earlier.Local):]}
	p.beginRelief(placer.scan, disk, min(excess, result.freed), result, added)
	return intent
}

// usageToRelieve returns the bytes on a disk that a relief has to reckon with. If the disk is only below the threshold by
// what is about to go away, the intent says so. No such wait is renewed without end.
func (p *pass) usageToRelieve(disk *contents, expected projection) (usage int64, wait report.Intent) {
	full := disk.dir.BytesAt(threshold(p.state))
	_, relieves := p.state.Relieve[disk.broker]

	kind := waitsForDeletions
	switch {
	case expected.lasting >= full:
		kind = waitsForNothing
	case expected.lasting+expected.leaving >= full:
		kind = waitsForMoves
	case relieves:
		kind = waitsForNothing // Its own moves leave files to delete for as long as they run.
	}
	waited := p.engine.timeWaited(disk.diskID, kind, p.Cluster.Now)
	isOverdue := waited > maxWaitForSpace

	wait = reliefOf(disk.broker)
	switch {
	case kind == waitsForDeletions && isOverdue:
		// Files are discarded as fast as they are deleted, so they take their space for good.
		return expected.lasting + expected.deleting, wait
	case kind == waitsForDeletions && !p.engine.histories[disk.diskID].knowsDepartures():
		wait.Reason = fmt.Sprintf("%s The size of those replicas is unknown; check again in %d seconds.",
			deletionReason, DeletionDelay/time.Second)
	case kind == waitsForDeletions:
		wait.Reason = deletionReason
	case kind == waitsForMoves && isOverdue:
		// Those moves may only be slow, so they are given up on only when the disk is in danger.
		critical := (threshold(p.state) + 100) / 2
		if disk.dir.Percent() >= critical {
			return expected.lasting + expected.leaving, wait
		}
		wait = heldBack(wait, fmt.Sprintf("Disk balancing has waited %s for reassignments that are moving %s off the disk; "+
			"check their throttle, or cancel them. At %d %% disk usage it stops waiting, and moves other replicas.",
			printed.Roughly(int64(waited/time.Second)), printed.Bytes(expected.leaving), critical))
	case kind == waitsForMoves:
		wait.Reason = fmt.Sprintf("Disk balancing waits for reassignments that are moving %s off the disk.", printed.Bytes(expected.leaving))
	}
	return expected.lasting, wait
}

// timeWaited records what the relief of a disk waits for, and returns for how long it has done so.
func (e *Engine) timeWaited(disk diskID, kind waitKind, now time.Time) time.Duration {
	history := e.histories[disk]
	if history.wait != kind {
		history.wait = kind
		history.waitingSince = now
		e.histories[disk] = history
	}
	return now.Sub(history.waitingSince).Abs()
}

// judgeLastRelief checks that the last relief of a disk has freed its space. The result has a reason if no other may begin,
// because further reliefs to the same brokers might empty the broker for nothing. Setting the policy forgets the last one.
func (p *pass) judgeLastRelief(disk *contents) report.Intent {
	e := p.engine
	now := p.Cluster.Now
	intent := reliefOf(disk.broker)
	last, hasEnded := p.state.Relieved[disk.broker]
	if !hasEnded || last.Dir != disk.path {
		return intent
	}

	shortfall := last.Space - (disk.dir.Total - e.histories[disk.diskID].otherFiles)
	isKnown := e.Setbacks.isFutile(disk.broker, last)
	sinceRelief := now.Sub(e.latest(e.lastRelief, disk.broker)).Abs()
	sinceShrink := now.Sub(e.latest(e.lastShrink, disk.broker)).Abs()

	// A wrong conclusion would let the disk fill up, so the relief gets the benefit of each doubt.
	switch {
	case shortfall <= 0:
		if isKnown {
			delete(e.Setbacks.futileReliefs, disk.broker) // The broker has only deleted late.
		}
		return intent
	case isKnown:
		// The conclusion stands.
	case sinceRelief > maxWaitForSpace || shortfall >= 2*last.Bytes:
		return intent // A loss that shows much later, or far exceeds what has moved, is due to other files.
	case sinceRelief < DeletionDelay:
		intent.Reason = deletionReason
		return intent
	case sinceShrink < DeletionDelay:
		return intent // A topic that has come and gone since may take the space.
	}

	futile := e.Setbacks.recordFutile(disk.broker, last, now)
	if now.Sub(futile.noticedAt).Abs() >= min(futile.backoff, maxFutileWait) {
		return intent
	}
	return heldBack(intent, p.futileReason())
}

func (p *pass) futileReason() string {
	return fmt.Sprintf("The last round of disk balancing freed too little space. The broker may share its file system with others, or "+
		"delete moved replicas late (log.segment.delete.delay.ms). "+
		"To try again at once, set the policy again with `yakt policy set %s=%s`.",
		goals.RelieveAbove, goals.RelieveAbove.Text(int64(threshold(p.state))))
}

// whyNothingMoves says why a relief can take no more than a negligible part off a disk.
func (p *pass) whyNothingMoves(disk *contents, result reliefResult) string {
	if p.engine.Setbacks.futileReliefs[disk.broker].backsOff(p.Cluster.Now) {
		return p.futileReason()
	}
	blocker := result.mainBlocker()
	if blocker == "" || disk.staying <= negligibleBytes(disk.dir) {
		return "The disk is filled by files other than the broker's replicas; free some space."
	}
	if result.skipsShared {
		blocker += " Brokers that report the same free space as the full broker get none of its replicas, " +
			"because they may share its file system."
	}
	return fmt.Sprintf("The replicas on the full disk cannot move. The main reason, which blocks %s of them: %s",
		printed.Bytes(result.stayingFor[blocker]), blocker)
}

// beginRelief sets the goal that takes some bytes off a disk.
func (p *pass) beginRelief(v *workplan.Scan, disk *contents, bytes int64, result reliefResult, work Work) {
	// Moves leave the space for replicas as it is, if they work. The relief has failed if a third of its bytes is missing.
	space := disk.dir.Free + disk.dir.Held
	if history := p.engine.histories[disk.diskID]; history.knowsDepartures() {
		space = disk.dir.Total - history.otherFiles
	}

	p.prepareGoal(v, work)
	delete(p.state.Relieved, disk.broker)
	collections.Put(&p.state.Relieve, disk.broker, stored.Relief{
		Dir:     disk.path,
		Keep:    disk.staying - bytes,
		Space:   space - result.freed/3,
		Bytes:   result.freed,
		Targets: slices.Sorted(maps.Keys(result.targets)),
	})

	// endReliefs records this time while a relief runs, but a small one may be over before the next pass.
	collections.Put(&p.engine.lastRelief, disk.broker, p.Cluster.Now)
}
