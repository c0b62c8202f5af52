package liveness

// This file lists the brokers that cannot join the cluster, for example because their registration is refused.
// They write no record, so without this list an operator would find them only in their own logs.

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"yakt/controller/plan"
	"yakt/controller/report"
)

const (
	// RefusalShown is how long a refusal counts. A broker tries again within seconds, or ends and is restarted.
	RefusalShown = time.Minute
	// MaxRefused limits the list, because a request can name any id.
	MaxRefused = 100
)

// refusedBrokers has the latest refusal for each pair of a broker id and a host. Any goroutine may use it.
type refusedBrokers struct {
	mu sync.Mutex
	// entries is in the order of the refusals, with the latest last.
	entries []refusedBroker
}

// refusedBroker is one entry of the list.
type refusedBroker struct {
	report.RefusedBroker
	// epoch is the broker epoch that the id had at the time of the refusal, or -1 if it was not registered.
	epoch int64
}

// Refuse records that a broker at a host was shut out. It logs that too, unless the broker is in the list with a
// refusal that still counts.
func (t *Tracker) Refuse(id int32, host string, refusal *plan.Refusal) {
	reason := refusalReason(refusal)
	entry := refusedBroker{
		RefusedBroker: report.RefusedBroker{ID: id, Host: host, Reason: reason, Time: t.cfg.Clock()},
		epoch:         t.registeredEpoch(id),
	}

	list := &t.refused
	list.mu.Lock()
	defer list.mu.Unlock()

	earlier := slices.IndexFunc(list.entries, func(b refusedBroker) bool { return b.ID == id && b.Host == host })
	listed := earlier >= 0
	if !listed || entry.Time.Sub(list.entries[earlier].Time) > RefusalShown {
		t.cfg.Logger.Warn("broker refused", "broker", id, "host", host, "err", reason)
	}

	if listed {
		list.entries = slices.Delete(list.entries, earlier, earlier+1)
	}
	if len(list.entries) >= MaxRefused {
		list.entries = list.entries[1:] // The oldest entry makes room.
	}
	list.entries = append(list.entries, entry)
}

// refusalReason returns the name of a refusal's Kafka error, followed by the beginning of its explanation.
func refusalReason(refusal *plan.Refusal) string {
	explanation := refusal.Message
	if explanation == "" {
		explanation = refusal.Err.Description
	}
	return fmt.Sprintf("%s: %.300s", refusal.Err.Message, explanation)
}

// registeredEpoch returns the broker epoch of an id's registration, or -1 if it has none.
func (t *Tracker) registeredEpoch(id int32) int64 {
	if b, ok := t.writer.Image().Broker(id); ok {
		return b.Epoch
	}
	return -1
}

// RefusedBrokers returns the brokers that this node has refused lately, unless their id has registered since.
func (t *Tracker) RefusedBrokers() []report.RefusedBroker {
	t.refused.mu.Lock()
	defer t.refused.mu.Unlock()

	var brokers []report.RefusedBroker
	for _, entry := range t.refused.entries {
		age := t.cfg.Clock().Sub(entry.Time)
		if age > RefusalShown {
			continue
		}
		registeredSince := t.registeredEpoch(entry.ID) > entry.epoch
		if !registeredSince {
			brokers = append(brokers, entry.RefusedBroker)
		}
	}
	return brokers
}
