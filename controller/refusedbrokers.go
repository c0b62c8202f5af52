package controller

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/observers"
	"yakt/controller/plan"
	"yakt/controller/query"
)

const (
	// refusalShown is how long a refusal counts. A broker tries again within seconds, or ends and is restarted.
	refusalShown      = time.Minute
	maxRefusedBrokers = 100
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

// noteRefusal takes the refusal of any request, and keeps those that shut a broker out.
func (c *Controller) noteRefusal(from access.Caller, req kmsg.Request, refusal *plan.Refusal) {
	var id int32
	switch req := req.(type) {
	case *kmsg.BrokerRegistrationRequest:
		id = req.BrokerID
	case *kmsg.FetchRequest:
		if id = observers.ReplicaID(req); !observers.IsKafkaNode(from) {
			return
		}
	default:
		return
	}
	if refusal == errNotController || refusal == errNotAvailable {
		return
	}
	reason := fmt.Sprintf("%s: %.300s", refusal.Err.Message, cmp.Or(refusal.Message, refusal.Err.Description))
	entry := refusedBroker{query.RefusedBroker{ID: id, Host: from.Host, Reason: reason, Time: c.clock()}, c.epochOf(id)}
	r := &c.refused
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.all, func(b refusedBroker) bool { return b.ID == id && b.Host == from.Host })
	if i < 0 || entry.Time.Sub(r.all[i].Time) > refusalShown {
		c.logger.Warn("broker refused", "broker", id, "host", from.Host, "err", reason)
	}
	if i >= 0 {
		r.all = slices.Delete(r.all, i, i+1)
	}
	r.all = append(r.all[max(0, len(r.all)+1-maxRefusedBrokers):], entry)
}

// noteOtherCluster notes a Fetch that names another cluster. Such a broker never gets as far as its registration.
func (c *Controller) noteOtherCluster(from access.Caller, req *kmsg.FetchRequest) {
	if req.ClusterID != nil && *req.ClusterID != c.clusterID {
		c.noteRefusal(from, req, &plan.Refusal{Err: kerr.InconsistentClusterID, Message: fmt.Sprintf(
			"This is cluster %s, not %.40s; connect the broker to its own controllers.", c.clusterID, *req.ClusterID)})
	}
}

// epochOf returns that of a broker's registration, or -1.
func (c *Controller) epochOf(id int32) int64 {
	if b, ok := c.Image().Broker(id); ok {
		return b.Epoch
	}
	return -1
}

// RefusedBrokers returns those that this node has refused lately, unless their id has registered since.
func (c *Controller) RefusedBrokers() (all []query.RefusedBroker) {
	c.refused.mu.Lock()
	defer c.refused.mu.Unlock()
	for _, b := range c.refused.all {
		if c.clock().Sub(b.Time) <= refusalShown && c.epochOf(b.ID) <= b.epoch {
			all = append(all, b.RefusedBroker)
		}
	}
	return all
}
