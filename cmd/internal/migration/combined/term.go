package combined

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/migration/election"
	"yakt/cmd/internal/peers"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

const (
	// pollInterval is the time between two announcements, and the longest wait of a Fetch.
	pollInterval = 500 * time.Millisecond
	// brokerCallTimeout is how long a broker may take to call a new controller. It sends a heartbeat every two seconds.
	brokerCallTimeout = 3 * time.Second
)

// A term carries out an election.Term: it announces the epoch, and serves the voters' fetches.
type term struct {
	Caller
	epoch  int32
	voters []records.Voter

	mu       sync.Mutex
	rules    *election.Term
	batches  []records.Batch // those between the positions of rules
	appended chan struct{}   // closed by the next append
	changed  chan struct{}   // wakes lead
}

// A requestHandler answers Kafka's protocol for a node without a log: as the leader during its term, and
// otherwise as a signpost.
type requestHandler struct {
	signpost   *controller.Signpost
	authorizer *access.Authorizer
	image      func() *image.Image // has the ACLs
	activeTerm atomic.Pointer[term]
}

func newRequestHandler(a *access.Authorizer, img func() *image.Image) *requestHandler {
	return &requestHandler{signpost: controller.NewSignpost(func(int32, access.Caller) {}), authorizer: a, image: img}
}

// Begin answers a request like controller.Controller.Begin.
func (d *requestHandler) Begin(ctx context.Context, from access.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	t := d.activeTerm.Load()
	if t == nil {
		return d.signpost.Begin(ctx, from, req)
	}
	// Others are not refused for lack of permission, because that would halt a broker.
	counts := d.authorizer.Allowed(d.image(), from, access.ClusterAction, access.Cluster)
	called := func(id int32) {
		if counts {
			t.update(func() { t.rules.BrokerCalled(id) })
		}
	}
	switch r := req.(type) {
	case *kmsg.FetchRequest:
		return func() (kmsg.Response, error) { return t.fetch(ctx, r, counts), nil }, false
	case *kmsg.BrokerHeartbeatRequest:
		called(r.BrokerID)
	case *kmsg.BrokerRegistrationRequest:
		called(r.BrokerID)
	}
	return d.signpost.Begin(ctx, from, req)
}

// update changes the rules, and wakes lead.
func (t *term) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
	select {
	case t.changed <- struct{}{}:
	default:
	}
}

// fetch serves a voter. Any other node waits for the controller, and is told to ask again.
func (t *term) fetch(ctx context.Context, req *kmsg.FetchRequest, counts bool) *kmsg.FetchResponse {
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	if asked, ok := t.positionOfVoter(req); ok && counts {
		p := kmsg.NewFetchResponseTopicPartition()
		p.HighWatermark, p.LastStableOffset, p.LogStartOffset, p.RecordBatches = -1, -1, -1, []byte{}
		p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = t.Self.ID, t.epoch
		if t.read(ctx, req.ReplicaState.ID, asked, int(req.MaxBytes), &p) {
			own := t.Self.Endpoints[0]
			resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: t.Self.ID, Host: own.Host, Port: int32(own.Port)}}
			resp.Topics = []kmsg.FetchResponseTopic{{TopicID: records.MetadataTopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
			return resp
		}
	}
	<-ctx.Done() // it would ask again at once
	resp.ErrorCode = kerr.BrokerNotAvailable.Code
	return resp
}

// positionOfVoter returns the position in a Fetch that one of the voters has sent in this epoch.
func (t *term) positionOfVoter(req *kmsg.FetchRequest) (election.Position, bool) {
	if req.Version < 17 || req.ClusterID == nil || *req.ClusterID != t.Cluster ||
		len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		return election.Position{}, false
	}
	p := req.Topics[0].Partitions[0]
	return election.Position{Epoch: p.LastFetchedEpoch, End: p.FetchOffset},
		p.CurrentLeaderEpoch == t.epoch && slices.ContainsFunc(t.voters, func(v records.Voter) bool {
			return v.ID == req.ReplicaState.ID && (v.DirectoryID == records.ZeroUUID || v.DirectoryID == p.ReplicaDirectoryID)
		})
}

// read fills the response for a voter, and waits for records until ctx ends. It returns false if the voter
// cannot be served.
func (t *term) read(ctx context.Context, id int32, at election.Position, limit int, p *kmsg.FetchResponseTopicPartition) bool {
	for {
		var reply election.Reply
		var batches []records.Batch
		var grown <-chan struct{}
		t.update(func() { reply, batches, grown = t.rules.Fetch(id, at), t.batches, t.appended })
		switch {
		case reply.Truncate != nil:
			p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = reply.Truncate.Epoch, reply.Truncate.End
			return true
		case reply.Follows && reply.Next < len(batches):
			for _, b := range batches[reply.Next:] {
				if len(p.RecordBatches) > 0 && len(p.RecordBatches)+len(b) > limit {
					break
				}
				p.RecordBatches = append(p.RecordBatches, b...)
			}
			return true
		}
		select {
		case <-grown:
		case <-ctx.Done():
			return reply.Follows
		}
	}
}

// append lets the voters have batches that are on disk.
func (t *term) append(batches []records.Batch) {
	t.update(func() {
		for _, b := range batches {
			t.rules.Appended(positionOf(b))
		}
		t.batches = append(t.batches, batches...)
		close(t.appended)
		t.appended = make(chan struct{})
	})
}

// lead runs a term at a door. It calls step whenever something has changed, until that is done, or a voter
// has a later epoch. overdue tells step that the log has not grown for callTime.
func (d *requestHandler) lead(ctx context.Context, t *term, step func(overdue bool) (done bool, err error)) error {
	t.appended, t.changed, t.batches = make(chan struct{}), make(chan struct{}, 1), slices.Clip(t.batches)
	d.activeTerm.Store(t)
	defer d.activeTerm.Store(nil)
	ctx, end := context.WithCancelCause(ctx)
	var announcing sync.WaitGroup
	defer announcing.Wait()
	defer end(nil)
	for _, v := range t.voters {
		announcing.Go(func() {
			t.repeat(ctx, t.addrOf(v), pollInterval, func(ctx context.Context, conn net.Conn) error {
				epoch, err := t.beginEpoch(ctx, conn, t.Self, t.epoch)
				if epoch > t.epoch {
					end(fmt.Errorf("node %d has begun a later epoch; it may be unable to reach %s", v.ID, peers.AddrOf(t.Self)))
				}
				return err
			})
		})
	}
	timer := time.NewTimer(brokerCallTimeout)
	defer timer.Stop()
	for overdue := false; ; {
		before := len(t.batches) // only step appends
		if done, err := step(overdue); done || err != nil {
			return err
		}
		if overdue || len(t.batches) > before {
			timer.Reset(brokerCallTimeout)
		}
		select {
		case <-t.changed:
			overdue = false
		case <-timer.C:
			overdue = true
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// repeat calls send with a connection to one of Apache's controllers at intervals, until ctx ends.
func (c Caller) repeat(ctx context.Context, addr string, every time.Duration, send func(context.Context, net.Conn) error) {
	var conn net.Conn
	for pause := time.Duration(0); peers.Pause(ctx, pause); {
		attempt, cancel := context.WithTimeout(ctx, voterTimeout)
		var err error
		if conn == nil {
			conn, err = c.dial(attempt, addr)
		}
		if pause = every; err != nil {
			conn, pause = nil, pollInterval
		} else if send(attempt, conn) != nil {
			conn.Close()
			conn, pause = nil, pollInterval
		}
		cancel()
	}
	if conn != nil {
		conn.Close()
	}
}
