package policies

// This file estimates how much of a disk's usage is about to go away. A broker deletes the files of a replica only a minute
// after a move, the deletion of a topic or retention (log.segment.delete.delay.ms). Until then they take space, but are in
// no list. A relief that went by the usage alone would move far too much, and one that waited after each deletion might
// never begin.
//
// So the bytes that a broker does not list are divided into those that it is about to delete, and other files. The estimate
// of the other files stays as it is until the reports rule it out.

import (
	"slices"
	"time"

	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/records/collections"
)

// DeletionDelay is how long an old replica may take up space. Brokers delete it after a minute by default.
const DeletionDelay = 75 * time.Second

// diskHistory is what has been seen of a disk while it was full.
type diskHistory struct {
	// seenAt is when its replicas were last listed, and listed is their bytes at that time.
	seenAt time.Time
	listed int64
	// departures has what has left the list within DeletionDelay.
	departures []departure
	// unknownDepartureAt is when replicas may last have left while nobody listed them.
	unknownDepartureAt time.Time
	// otherFiles is the estimate of the bytes that are neither replicas nor about to be deleted.
	otherFiles int64

	// wait is what its relief waits for, and waitingSince is when that began.
	wait         waitKind
	waitingSince time.Time
}

// departure is a fall in the bytes that a broker lists.
type departure struct {
	at    time.Time
	bytes int64
}

// observe adds a report of the disk. lastShrink is when its broker has last lost a replica.
func (h *diskHistory) observe(now time.Time, dir brokerinfo.Directory, lastShrink time.Time) {
	isRecent := func(at time.Time) bool { return now.Sub(at).Abs() < DeletionDelay }

	h.departures = slices.DeleteFunc(slices.Clone(h.departures), func(d departure) bool { return !isRecent(d.at) })
	switch {
	case !isRecent(h.seenAt):
		h.unknownDepartureAt = lastShrink
	case dir.Held < h.listed:
		h.departures = append(h.departures, departure{at: now, bytes: h.listed - dir.Held})
	}
	h.seenAt = now
	h.listed = dir.Held

	// The other files take at most all that is unlisted, and at least what the departures do not explain.
	unlisted := max(dir.Used()-dir.Held, 0)
	unexplained := unlisted
	for _, d := range h.departures {
		unexplained -= d.bytes
	}
	if !h.knowsDepartures() {
		unexplained = 0
	}
	h.otherFiles = min(max(h.otherFiles, unexplained), unlisted)
}

// knowsDepartures reports whether departures had all that the broker was about to delete at the latest report.
func (h diskHistory) knowsDepartures() bool {
	return h.seenAt.Sub(h.unknownDepartureAt).Abs() >= DeletionDelay
}

// recordReplicaCounts records which brokers have fewer replicas than in the last pass.
func (e *Engine) recordReplicaCounts(c *workplan.Cluster) {
	for b := range c.Image.Brokers() {
		count, _ := c.Image.NumReplicas(b.ID)
		previous := e.replicaCounts[b.ID]
		if count < previous {
			collections.Put(&e.lastShrink, b.ID, c.Now)
		}
		if count != previous {
			collections.Put(&e.replicaCounts, b.ID, count)
		}
	}
}

// LastRemoval returns when a broker may last have lost a replica, whoever has moved or deleted it. It is never before the
// start of the term, because the previous active controller may have removed one just before the failover.
func (e *Engine) LastRemoval() time.Time {
	latest := e.termStart
	for _, at := range e.lastShrink {
		if at.After(latest) {
			latest = at
		}
	}
	return latest
}

// projection says how full a disk is about to be, in bytes.
type projection struct {
	// lasting is what remains if all that is under way succeeds. It includes what replicas have yet to copy.
	lasting int64
	// deleting is what is about to be deleted.
	deleting int64
	// leaving is what an operator, another tool or the relief of another broker is moving away.
	leaving int64
}

// project returns the projection of a disk. all has the full disks, among which are those of other brokers on the same
// file system. What those free counts too, or each of them would be relieved by the whole amount.
func (p *pass) project(placer *placer, disk *contents, all []*contents) projection {
	result := projection{
		lasting:  p.engine.histories[disk.diskID].otherFiles + disk.staying - p.leftToRelieve(disk),
		deleting: p.bytesToDelete(disk),
		leaving:  disk.leavingForOthers,
	}

	for _, other := range all {
		if other == disk || !disk.dir.MayShareFileSystem(other.dir) {
			continue
		}
		deleting := p.bytesToDelete(other)
		leaving := max(other.present-other.staying, 0)

		// A relief whose replicas cannot move frees nothing. Waiting for it would keep the file system full.
		if p.Work.hasTaskOff(other.broker) || placer.work.hasTaskOff(other.broker) {
			leaving += p.leftToRelieve(other)
		}
		result.lasting -= deleting + leaving
		result.deleting += deleting
		result.leaving += leaving
	}
	return result
}

// bytesToDelete returns the bytes on a disk that belong neither to a replica nor to other files.
func (p *pass) bytesToDelete(disk *contents) int64 {
	return max(disk.dir.Used()-disk.present-p.engine.histories[disk.diskID].otherFiles, 0)
}

// leftToRelieve returns the bytes for which the running relief of a disk has yet to start moves.
func (p *pass) leftToRelieve(disk *contents) int64 {
	relief, runs := p.state.Relieve[disk.broker]
	if !runs || relief.Dir != disk.path {
		return 0
	}
	return max(disk.staying-relief.Keep, 0)
}
