package recovery

// This file knows which brokers had been fenced for long when a partition lost its leader. Such a broker has none of the
// latest records, and the outage gives no reason to expect its return. The metadata has no times, so only what this term
// has seen counts.

import (
	"maps"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
)

// longGoneAfter is how long a broker must have been fenced.
const longGoneAfter = 10 * time.Minute

// absences has the fenced brokers by id.
type absences map[int32]*absence

// absence is the time for which one process of a broker has been fenced. A new process ends it, since it is about to serve.
type absence struct {
	epoch int64
	since time.Time
	// earlier has the outages that were under way when the absence became long. It is nil before that.
	earlier map[outage]bool
}

// update begins and ends absences as an image shows them.
func (all absences) update(img *image.Image, now time.Time) {
	maps.DeleteFunc(all, func(id int32, a *absence) bool {
		b, registered := img.Broker(id)
		return !registered || !b.Fenced || b.Epoch != a.epoch
	})

	becomeLong := absences{}
	for b := range img.Brokers() {
		a := all[b.ID]
		switch {
		case !b.Fenced:
		case a == nil:
			all[b.ID] = &absence{epoch: b.Epoch, since: now}
		case a.earlier == nil && now.Sub(a.since) >= longGoneAfter:
			a.earlier = map[outage]bool{}
			becomeLong[b.ID] = a
		}
	}
	if len(becomeLong) == 0 {
		return
	}

	img.EachLeaderless(func(t *image.Topic, id int32, p *image.Partition) bool {
		for _, broker := range p.Replicas {
			if a := becomeLong[broker]; a != nil {
				a.earlier[outage{goals.Partition{Topic: t.ID, ID: id}, p.LeaderEpoch}] = true
			}
		}
		return true
	})
}

// before returns those of a partition's replicas that had been fenced for long when its outage began, and still are.
func (all absences) before(o outage, replicas []int32) (brokers []int32) {
	for _, id := range replicas {
		if a := all[id]; a != nil && a.earlier != nil && !a.earlier[o] {
			brokers = append(brokers, id)
		}
	}
	return brokers
}
