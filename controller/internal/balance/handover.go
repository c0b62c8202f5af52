package balance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
)

// The ISR does not show that a replica has the leader's records. Below min.insync.replicas a leader goes
// on acknowledging acks=1, while its high watermark stands still, and a follower joins the ISR at that
// old mark. So nothing is taken from a working leader before the brokers have told where their logs end.

const (
	// fresh is how old the leader's log end may be when the change is written.
	fresh = 2 * time.Second
	// askAgain is the time between two questions about a replica that is behind.
	askAgain = fresh / 4
	// checksInATurn lets a follower reach a log end from the first of them.
	checksInATurn = 4
)

// handover is a change of the leader or of the list that waits for evidence.
type handover struct {
	change goals.Change
	before *image.Partition
	heirs  []int32 // the replicas that need the leader's records

	// The outcome of a check.
	objection string        // why it has to wait; "": it may be written
	since     time.Time     // when an heir was first seen behind
	checks    int           // in a row, with this one
	settles   time.Duration // how long it still waits because the brokers cannot be asked
}

// handOver returns the change to a leader and a list. Each replica in the ISR that comes closer to leading
// is an heir, because the automatic return of leaders and a controlled shutdown go by the list.
func (c *Cluster) handOver(at goals.Partition, p *image.Partition, leader int32, replicas []int32) *handover {
	h := &handover{
		change: goals.Change{Partition: at, Epoch: p.PartitionEpoch, Kind: goals.Set, Replicas: replicas, Leader: leader},
		before: p,
	}
	for i, id := range replicas {
		was := slices.Index(p.Replicas, id)
		overtaken := func(other int32) bool { return slices.Index(p.Replicas, other) < was }
		gains := id == leader || i == 0 && was > 0 || slices.ContainsFunc(replicas[i:], overtaken)
		if b, ok := c.Image.Broker(id); gains && id != p.Leader && p.InISR(id) && ok && !b.Manual() {
			h.heirs = append(h.heirs, id)
		}
	}
	return h
}

// leaderEnd is a reading of a leader's log end.
type leaderEnd struct {
	epoch   int32 // of the partition
	offset  int64
	at      time.Time
	since   time.Time // see handover
	checks  int       // the same
	checked time.Time
}

// checker checks handovers. It remembers the leaders' log ends, since the follower of a busy partition
// never has the very latest record.
type checker struct {
	collector *Collector
	changes   *changes
	ends      map[goals.Partition]leaderEnd
}

// check asks the leaders and then the heirs, and sets the outcome of each handover.
func (k *checker) check(c *Cluster, all []*handover) {
	var leaders, heirs []replica
	for _, h := range all {
		for i, id := range h.heirs {
			if heirs = append(heirs, replica{h.change.Partition, id}); i == 0 {
				leaders = append(leaders, replica{h.change.Partition, h.before.Leader})
			}
		}
	}
	ofLeaders := k.collector.positions(c.Image, c.Now, logEnd, leaders)
	ofHeirs := k.collector.positions(c.Image, c.Now, logEnd, heirs)
	maps.DeleteFunc(k.ends, func(_ goals.Partition, end leaderEnd) bool { return c.Now.Sub(end.checked).Abs() > patience })
	for _, h := range all {
		if len(h.heirs) == 0 {
			continue
		}
		at := h.change.Partition
		leader, lowest, heir := ofLeaders[replica{at, h.before.Leader}], position{}, int32(goals.None)
		err, mute := leader.err, leader.mute
		for _, id := range h.heirs {
			p := ofHeirs[replica{at, id}]
			if err, mute = cmp.Or(err, p.err), mute || p.mute; p.err == nil && (heir == goals.None || p.offset < lowest.offset) {
				lowest, heir = p, id
			}
		}
		end, known := k.ends[at]
		if !known || end.epoch != h.change.Epoch {
			end = leaderEnd{epoch: h.change.Epoch, since: c.Now}
		}
		if age := c.Now.Sub(end.at); leader.err == nil && (age < 0 || age > fresh-askAgain || lowest.offset >= leader.offset) {
			end.offset, end.at = leader.offset, c.Now
		}
		if c.Now.Sub(end.checked) > fresh {
			end.checks = 0
		}
		end.checks, end.checked = end.checks+1, c.Now
		h.objection, h.settles, h.since, h.checks = "", 0, end.since, end.checks
		switch {
		case leader.err == nil && heir != goals.None && lowest.offset < end.offset:
			h.objection = fmt.Sprintf("Broker %d is in the ISR, but lacks %d records that the leader has.",
				heir, leader.offset-lowest.offset)
			k.changes.doubt(at, c.Now) // in case the next question fails
		case err == nil:
			h.change.ValidUntil = end.at.Add(fresh)
		case !mute:
			h.objection = fmt.Sprintf("It is unknown whether broker %d has all records, because %v.", h.heirs[0], err)
		default:
			if h.settles = k.changes.settles(at, c.Now); h.settles > 0 {
				h.objection = fmt.Sprintf("It waits until its ISR has been steady for %v, because %v.", k.changes.wait, err)
			}
		}
		if delete(k.ends, at); h.objection != "" {
			goals.Put(&k.ends, at, end)
		}
	}
}
