package sim

// This file has abandoned copies. If a disk fails while a broker copies a replica off it, the copy stays on the other disk. The broker
// lists it, and deletes it only with the replica. An operator removes the folders that the status names, while the broker is stopped.

import (
	"fmt"
	"slices"
	"time"

	"yakt/httpapi/health"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// abandonedCopy is the folder of a copy that no longer belongs to a move.
type abandonedCopy struct {
	key  partitionKey
	dir  records.UUID
	held int
}

// abandonCopy keeps the copy of a replica whose directory has failed.
func (b *broker) abandonCopy(r *replica) {
	b.w.count("copies abandoned")
	b.storage.abandoned = append(b.storage.abandoned, abandonedCopy{key: r.key, dir: r.future.dir, held: r.copied()})
	b.w.drains.hasAbandoned = true
}

func (b *broker) dropAbandonedCopies(matches func(abandonedCopy) bool) {
	b.storage.abandoned = slices.DeleteFunc(b.storage.abandoned, matches)
}

// adoptCopy lets the move go on if the broker has created a replica again, in another directory than that of its copy.
func (b *broker) adoptCopy(r *replica) {
	b.dropAbandonedCopies(func(c abandonedCopy) bool {
		goesOn := c.key == r.key && c.dir != r.dir
		if goesOn {
			r.future = &futureReplica{dir: c.dir}
		}
		return goesOn
	})
}

// checkNoAbandonedCopy checks a request to move a replica.
func (b *broker) checkNoAbandonedCopy(r *replica) {
	if slices.ContainsFunc(b.storage.abandoned, func(c abandonedCopy) bool { return c.key == r.key }) {
		violate(invariant.AbandonedCopiesEndTheirMoves, "broker %d is asked to move %s", b.id, b.w.describePartition(r.key))
	}
}

// foldersIn returns the folders that the check with a code names.
func foldersIn(checks []health.Check, code string) (folders []string) {
	for _, check := range checks {
		for _, object := range check.Objects {
			if check.Code == code {
				folders = append(folders, object.Detail)
			}
		}
	}
	return folders
}

func (b *broker) folderOf(c abandonedCopy) string {
	t, _ := b.w.oracle.head.Topic(c.key.topic)
	return fmt.Sprintf("%s/%s-%d.*-future", b.volumeOf(c.dir).path, t.Name, c.key.id)
}

// missingAbandonedCopy says how the status and the answer of can-stop differ from the victim's abandoned copies.
func (w *world) missingAbandonedCopy() string {
	if n := w.leader(); n == nil || !n.ctl.Active() {
		return "no node is active"
	}
	b := w.drains.victim
	var present []string
	for _, c := range b.storage.abandoned {
		present = append(present, b.folderOf(c))
	}
	slices.Sort(present)

	facts, img := w.survey()
	inStatus := slices.Sorted(slices.Values(foldersIn(facts.Status(img).Checks, "BROKER_COPY_ABANDONED")))
	stop := facts.CanStop(img, b.id)
	inStop := slices.Sorted(slices.Values(foldersIn(stop.Checks, "COPY_BLOCKS_RESTART")))
	agree := slices.Equal(inStatus, present) && slices.Equal(inStop, present) && (len(present) == 0 || stop.Answer == health.No)
	return missingUnless(agree, fmt.Sprintf("broker %d has %q, the status names %q, and can-stop %q", b.id, present, inStatus, inStop))
}

func (w *world) checkAbandonedCopiesAreNamed() {
	if !w.drains.hasAbandoned || !w.drains.victim.serves() || w.drains.victim.load.logsLocked {
		return
	}
	if missing := w.within(5*time.Minute, w.missingAbandonedCopy); missing != "" {
		violate(invariant.AbandonedCopiesAreNamed, "%s", missing)
	}
}

// removeAbandonedCopies follows the remedy, and checks that the status then no longer names them.
func (w *world) removeAbandonedCopies() {
	b := w.drains.victim
	w.checkAbandonedCopiesAreNamed()
	if len(b.storage.abandoned) == 0 {
		return
	}

	w.tell("the operator removes the abandoned copies")
	w.count("abandoned copies removed")
	w.stopVictim()
	b.storage.abandoned = nil
	b.start()
	w.await("the brokers are back", w.missingBroker)
	w.checkAbandonedCopiesAreNamed()
}
