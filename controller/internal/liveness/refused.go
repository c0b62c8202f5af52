package liveness

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"yakt/controller/plan"
	"yakt/controller/query"
)

const (
	// RefusalShown is how long a refusal counts. A broker tries again within seconds, or ends and is restarted.
	RefusalShown = time.Minute
	// MaxRefused limits the list, because a request can name any id.
	MaxRefused = 100
)

// refusedBrokers has the brokers that cannot join the cluster. They write no record, so nothing else
// tells of them. Any goroutine may use it.
type refusedBrokers struct {
	mu  sync.Mutex
	all []refusedBroker // the latest last
}

type refusedBroker struct {
	query.RefusedBroker
	epoch int64 // of the registration that its id had then
}

// Refuse notes that a broker at a host was shut out.
func (t *Tracker) Refuse(id int32, host string, refusal *plan.Refusal) {
	reason := fmt.Sprintf("%s: %.300s", refusal.Err.Message, cmp.Or(refusal.Message, refusal.Err.Description))
	entry := refusedBroker{query.RefusedBroker{ID: id, Host: host, Reason: reason, Time: t.cfg.Clock()}, t.epochOf(id)}
	r := &t.refused
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.all, func(b refusedBroker) bool { return b.ID == id && b.Host == host })
	if i < 0 || entry.Time.Sub(r.all[i].Time) > RefusalShown {
		t.cfg.Logger.Warn("broker refused", "broker", id, "host", host, "err", reason)
	}
	if i >= 0 {
		r.all = slices.Delete(r.all, i, i+1)
	}
	r.all = append(r.all[max(0, len(r.all)+1-MaxRefused):], entry)
}

// epochOf returns that of a broker's registration, or -1.
func (t *Tracker) epochOf(id int32) int64 {
	if b, ok := t.writer.Image().Broker(id); ok {
		return b.Epoch
	}
	return -1
}

// RefusedBrokers returns those that this node has refused lately, unless their id has registered since.
func (t *Tracker) RefusedBrokers() (all []query.RefusedBroker) {
	t.refused.mu.Lock()
	defer t.refused.mu.Unlock()
	for _, b := range t.refused.all {
		if t.cfg.Clock().Sub(b.Time) <= RefusalShown && t.epochOf(b.ID) <= b.epoch {
			all = append(all, b.RefusedBroker)
		}
	}
	return all
}
