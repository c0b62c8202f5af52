package sim

import (
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
)

// In the scenario Rewinds, idempotent producers write the records, one after another. Retention deletes old ones, as the
// metadata of each broker says.

const (
	producerInterval  = 2 * time.Second
	retentionInterval = 5 * time.Second

	shortRetention = 10 * time.Second
	longRetention  = 7 * 24 * time.Hour
)

// producer writes to all partitions, from a round until the next producer begins.
type producer struct {
	id         int64
	firstRound int
}

// startProducer lets a broker allocate a block of ids for a new producer, which takes the first.
func (w *world) startProducer() {
	b := w.brokers[int(w.now/producerInterval)%len(w.brokers)]
	if !b.serves() || w.now < b.cutUntil {
		return
	}

	n := w.leader()
	if n == nil {
		return
	}
	req := &kmsg.AllocateProducerIDsRequest{BrokerID: b.id, BrokerEpoch: b.epoch}
	isExempt := w.rewinds.isOnSnapshot && (!n.hasSeenWitness() && !b.hasLostLog() || b.isCounted())
	history := w.oracle
	newConn(w, strconv.Itoa(int(b.id))).send(n, req, b.ifRunning(func(resp kmsg.Response) {
		block := resp.(*kmsg.AllocateProducerIDsResponse)
		isUsed := slices.ContainsFunc(w.rewinds.producers, func(p producer) bool { return p.id == block.ProducerIDStart })
		switch {
		case block.ErrorCode != 0 || w.oracle != history:
		case isUsed && isExempt:
			w.count("producer ids repeated before a snapshot was revealed")
		default:
			w.checkNoneIsDropped(block.ProducerIDStart)
			w.count("producers")
			w.rewinds.producers = append(w.rewinds.producers, producer{id: block.ProducerIDStart, firstRound: int(w.now/round) + 1})
		}
	}))
}

// checkNoneIsDropped checks a new producer. If a log has records of another one with its id, the leader takes the new records
// for duplicates: it acknowledges and drops them. No consent covers that.
func (w *world) checkNoneIsDropped(id int64) {
	all := w.rewinds.producers
	i := slices.IndexFunc(all, func(p producer) bool { return p.id == id })
	if i < 0 {
		return
	}
	isOfEarlier := func(r record) bool {
		return r.round >= all[i].firstRound && (i+1 == len(all) || r.round < all[i+1].firstRound)
	}
	for _, b := range w.brokers {
		for _, r := range b.storage.replicas {
			if slices.ContainsFunc(r.log, isOfEarlier) {
				violate(invariant.ProducersLoseNothing, "a second producer gets the id %d, so broker %d would drop its records for %s-%d",
					id, b.id, w.histories.names[r.key.topic], r.key.id)
			}
		}
	}
}

// changeRetention switches a topic between a short and a long retention.
func (w *world) changeRetention(topic string) {
	next := shortRetention
	if hasShortRetention(w.oracle.head, topic) {
		next = longRetention
	}
	w.count("retentions changed")
	w.askFor(incrementalAlterConfigs(image.ConfigTopic, topic, []setting{{retention, new(milliseconds(next))}}, false))
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

func hasShortRetention(img *image.Image, topic string) bool {
	value, _ := img.Config(image.ConfigTopic, topic, retention)
	return value == milliseconds(shortRetention)
}

// enforceRetentions deletes the acknowledged records that have expired by the metadata of their broker. That is no loss,
// because checkMetadataIsNoOlder sees to it that the broker has had no later retention.
func (w *world) enforceRetentions() {
	oldest := int((w.now - shortRetention) / round)
	for _, b := range w.brokers {
		for _, r := range b.storage.replicas {
			if !b.serves() || !hasShortRetention(b.follower.image, w.histories.names[r.key.topic]) {
				continue
			}
			for i, a := range w.ledger[r.key] {
				if a.round < oldest && r.has(a) {
					r.start = max(r.start, a.offset+1)
					w.ledger[r.key][i].expired = true
				}
			}
			r.flushed = max(r.flushed, r.start)
		}
	}
}
