package controller

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/observers"
	"yakt/records"
)

// fetch serves Fetch v4–18.
func fetch(c *Controller, ctx context.Context, from access.Caller, req *kmsg.FetchRequest) finish {
	c.sessions.noteFetch(ctx, observers.ReplicaID(req), c.clock())
	c.noteOtherCluster(from, req)
	ctx, answered := c.watchFetch(ctx, observers.ReplicaID(req))
	return func() (answer, error) {
		defer answered()
		return redirectIf(c.observers.Fetch(ctx, from, req))
	}
}

// fetchSnapshot serves FetchSnapshot v0–1.
func fetchSnapshot(c *Controller, _ context.Context, from access.Caller, req *kmsg.FetchSnapshotRequest) finish {
	return func() (answer, error) { return redirectIf(c.observers.FetchSnapshot(from, req)) }
}

// WaitingBrokers returns the ids of the registered brokers that cannot follow the log of this
// active controller, because they have records that it lacks.
func (c *Controller) WaitingBrokers() (ids []int32) { return c.observers.WaitingBrokers() }

func newObservers(c *Controller, cfg Config) *observers.Server {
	return observers.New(observers.Config{
		NodeID: cfg.NodeID, Node: &observedNode{Controller: c}, Reader: &c.reader, Clock: cfg.Clock, Logger: cfg.Logger,
		SessionTimeout: cfg.Settings.SessionTimeout, ConfirmedWithin: cfg.Settings.SessionTimeout / confirmations,
		StoreWaiting: cfg.StoreWaiting, Waiting: cfg.Waiting,
	})
}

// observedNode implements observers.Node without adding exported methods to Controller.
type observedNode struct {
	*Controller
	self atomic.Pointer[records.Voter] // this node, which never changes; nil: not known yet
}

func (n *observedNode) Leads(epoch int32) bool { return n.leads(epoch) }

func (n *observedNode) Voters() []records.Voter { return n.voters() }

func (n *observedNode) ReportOlderCluster(witness string) bool { return n.reportOlderCluster(witness) }

func (n *observedNode) VoterEndpoint(id int32, from access.Caller) (records.VoterEndpoint, bool) {
	at := n.listenerOf(from)
	if self := n.self.Load(); self != nil && id == n.nodeID {
		return self.Endpoint(at.name, at.further)
	}
	for i, voters := range [][]records.Voter{n.raftVoters(n.Image()), n.voters()} {
		for _, v := range voters {
			if v.ID != id {
				continue
			}
			if id == n.nodeID && i == 0 { // a record may have an old address
				n.self.Store(&v)
			}
			if e, ok := v.Endpoint(at.name, at.further); ok {
				return e, true
			}
		}
	}
	return records.VoterEndpoint{}, false
}
