package sim

import (
	"fmt"
	"strings"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// Records is what became of the records of a partition. A record is named by the round in which it
// was sent, so the runs of a seed can be compared.
type Records struct {
	Acknowledged, Lost []int
	FailedReplicas     int // those whose brokers have had any fault
	Changes            []string
}

// partitionPast is what has happened to a partition.
type partitionPast struct {
	exposure
	wait        electionWait
	changes     []string
	strays      []*replica     // those on brokers that a restored backup does not name
	guessedAway []acknowledged // see recordGuess
	warned      int32          // the history warns about the records of all leader epochs below this one
}

func (w *world) pastOf(key partitionKey) *partitionPast {
	if w.pasts[key] == nil {
		w.pasts[key] = &partitionPast{exposure: exposure{damage: map[int32]damage{}, explained: map[acknowledged]bool{}}}
	}
	return w.pasts[key]
}

// recordBrokerChange follows the brokers with records through a committed record.
func (w *world) recordBrokerChange(r records.Record, by author) {
	switch r := r.(type) {
	case *records.RegisterBroker:
		b := w.broker(r.BrokerID)
		b.restarted = b.restarted || by.Unclean
		if r.Fenced {
			b.unfencedAt = 0
		}
	case *records.BrokerRegistrationChange:
		b := w.broker(r.BrokerID)
		fences := r.Fenced > 0 && b.unfencedAt > 0 // The end of a session writes that record for a fenced broker too.
		if fences || r.InControlledShutdown > 0 {
			b.restarted = false
		}
		if fences {
			b.unfencedAt = 0
		}
		if r.Fenced < 0 {
			b.unfencedAt = w.now
		}
		if r.Fenced != 0 {
			w.tell("%s: broker %d is fenced: %v", by.API, r.BrokerID, r.Fenced > 0)
		}
	}
}

// recordPast records a change of a partition with records.
func (c *changeCheck) recordPast(now *image.Image) {
	w := c.o.w
	past := w.pastOf(c.key())
	restarted := func(id int32) bool { return w.broker(id).restarted || report.IsCrashedLastMember(now, id) }
	if events.RiskOf(now, &c.before, c.record, restarted) != "" {
		w.count("unclean events")
		past.warned = c.before.LeaderEpoch + 1
	}
	past.changes = append(past.changes, fmt.Sprintf("%7.3f %s: ISR %v, ELR %v", w.now.Seconds(), c.api, c.isr, c.elr))
}

// countRecords compares the logs of the leaders with the ledger.
func (w *world) countRecords() {
	w.records = map[string]Records{}
	w.oracle.head.Stable().EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		key := partitionKey{t.ID, id}
		past := w.pastOf(key)
		if p.HasLeader() {
			w.broker(p.Leader).checkGuarantee(key, p.LeaderEpoch)
		}
		r := Records{Changes: past.changes}
		for _, replica := range p.Replicas {
			if b := w.broker(replica); b.incarnation > 1 || b.troubledUntil > 0 {
				r.FailedReplicas++
			}
		}
		for _, a := range w.ledger[key] {
			r.Acknowledged = append(r.Acknowledged, a.round)
		}
		for _, a := range w.lostRecords(key, p.Leader) {
			if a.leaderEpoch >= past.warned {
				violate(invariant.LostRecordsHaveAnEvent, "%s has lost offset %d of leader epoch %d, expected an event in:\n%s",
					w.describePartition(key), a.offset, a.leaderEpoch, strings.Join(past.changes, "\n"))
			}
			r.Lost = append(r.Lost, a.round)
		}
		w.stats["records acknowledged"] += len(r.Acknowledged)
		w.stats["records lost"] += len(r.Lost)
		w.records[fmt.Sprintf("%s-%d", t.Name, id)] = r
		return true
	})
}
