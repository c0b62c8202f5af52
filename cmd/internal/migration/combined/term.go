package combined

// This file runs the one epoch in which a node of YAKt leads the old voters, to retire them or to give them the log
// back. It announces the epoch, and answers their requests. The rules are those of election.Term.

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

	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/combined/election"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

const (
	// brokerCallTimeout is how long a broker may take to call a new controller. It sends a heartbeat every two seconds.
	brokerCallTimeout = 3 * time.Second
	// maxFetchWait is the longest time that a Fetch waits for records.
	maxFetchWait = 500 * time.Millisecond
	// minFetchVersion is the first version of Fetch that has the directory id of its sender (KIP-853).
	minFetchVersion = 17
)

// A term is an epoch that this node has won among the old voters.
type term struct {
	// Caller is this node, as the leader of the term.
	Caller
	// epoch is the leader epoch that it has won.
	epoch int32
	// voters has all old voters, whether they have voted for it or not.
	voters []records.Voter

	// mu guards the three fields below it.
	mu sync.Mutex
	// rules decides what each voter gets, and knows how far each one is.
	rules *election.Term
	// batches has the end of the log, as far as the term can serve it. The rules have the position after each of them.
	batches []records.Batch
	// appended is closed and replaced whenever batches grows, which wakes the fetches that wait.
	appended chan struct{}

	// changed holds a token while the rules may have changed since the last step of lead.
	changed chan struct{}
}

// A requestHandler answers Kafka's protocol for a node that runs no controller: as the leader during its term, and
// otherwise as a signpost, which only tells callers where the active controller is.
type requestHandler struct {
	signpost   *controller.Signpost
	authorizer *access.Authorizer
	// image returns the metadata whose ACLs apply.
	image func() *image.Image
	// activeTerm is the term that the node leads now, or nil.
	activeTerm atomic.Pointer[term]
}

func newRequestHandler(a *access.Authorizer, img func() *image.Image) *requestHandler {
	return &requestHandler{signpost: controller.NewSignpost(func(int32, access.Caller) {}), authorizer: a, image: img}
}

// Begin answers a request like controller.Controller.Begin.
func (h *requestHandler) Begin(ctx context.Context, from access.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	t := h.activeTerm.Load()
	if t == nil {
		return h.signpost.Begin(ctx, from, req)
	}

	// Only nodes of the cluster count, or anybody could fake the evidence that the voters are retired. The others are
	// not refused for their lack of permission, because that would halt a broker.
	trusted := h.authorizer.Allowed(h.image(), from, access.ClusterAction, access.Cluster)

	if fetch, isFetch := req.(*kmsg.FetchRequest); isFetch {
		return func() (kmsg.Response, error) { return t.fetch(ctx, fetch, trusted), nil }, false
	}
	if broker, ok := callingBroker(req); ok && trusted {
		t.update(func() { t.rules.BrokerCalled(broker) })
	}
	return h.signpost.Begin(ctx, from, req)
}

// callingBroker returns the sender of a request that a broker only sends to the node that it takes for the active controller.
func callingBroker(req kmsg.Request) (id int32, ok bool) {
	switch r := req.(type) {
	case *kmsg.BrokerHeartbeatRequest:
		return r.BrokerID, true
	case *kmsg.BrokerRegistrationRequest:
		return r.BrokerID, true
	}
	return 0, false
}

// update runs a function that changes the term under its lock, and wakes lead.
func (t *term) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()

	change()
	select {
	case t.changed <- struct{}{}:
	default:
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

// fetch serves a voter. Any other node has to wait for the next controller, and is told to ask again.
func (t *term) fetch(ctx context.Context, req *kmsg.FetchRequest, trusted bool) *kmsg.FetchResponse {
	ctx, cancel := context.WithTimeout(ctx, maxFetchWait)
	defer cancel()
	resp := req.ResponseKind().(*kmsg.FetchResponse)

	position, isVoter := t.positionOfVoter(req)
	if isVoter && trusted {
		partition, served := t.read(ctx, req.ReplicaState.ID, position, int(req.MaxBytes))
		if served {
			own := t.Self.Endpoints[0]
			resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: t.Self.ID, Host: own.Host, Port: int32(own.Port)}}
			resp.Topics = []kmsg.FetchResponseTopic{{
				TopicID:    records.MetadataTopicID,
				Partitions: []kmsg.FetchResponseTopicPartition{partition},
			}}
			return resp
		}
	}

	<-ctx.Done() // Without this wait, the sender would ask again in a busy loop.
	resp.ErrorCode = kerr.BrokerNotAvailable.Code
	return resp
}

// positionOfVoter returns where the log of a Fetch's sender ends. It returns false unless one of the term's voters has
// sent the request in this epoch: the progress of any other node must not count towards a majority.
func (t *term) positionOfVoter(req *kmsg.FetchRequest) (position election.Position, isVoter bool) {
	ofThisCluster := req.ClusterID != nil && *req.ClusterID == t.Cluster
	hasOnePartition := len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1
	if req.Version < minFetchVersion || !ofThisCluster || !hasOnePartition {
		return election.Position{}, false
	}

	p := req.Topics[0].Partitions[0]
	if p.CurrentLeaderEpoch != t.epoch || !t.hasVoter(req.ReplicaState.ID, p.ReplicaDirectoryID) {
		return election.Position{}, false
	}
	return election.Position{Epoch: p.LastFetchedEpoch, End: p.FetchOffset}, true
}

// hasVoter reports whether a node with this id and directory is a voter. A node with another directory has lost what
// the voter had stored. Only a static quorum does not know the directories of its voters.
func (t *term) hasVoter(id int32, directory records.UUID) bool {
	return slices.ContainsFunc(t.voters, func(v records.Voter) bool {
		sameDirectory := v.DirectoryID == records.ZeroUUID || v.DirectoryID == directory
		return v.ID == id && sameDirectory
	})
}

// read returns the response for a voter whose log ends at a position. If there is nothing to send, it waits for more
// batches until ctx ends. It returns false if the rules do not let it serve the voter.
func (t *term) read(ctx context.Context, id int32, at election.Position, maxBytes int) (kmsg.FetchResponseTopicPartition, bool) {
	p := t.emptyResponse()
	for {
		var reply election.Reply
		var batches []records.Batch
		var appended <-chan struct{}
		t.update(func() {
			reply = t.rules.Fetch(id, at)
			batches = t.batches
			appended = t.appended
		})

		if reply.Truncate != nil {
			p.DivergingEpoch.Epoch = reply.Truncate.Epoch
			p.DivergingEpoch.EndOffset = reply.Truncate.End
			return p, true
		}
		if reply.Follows && reply.Next < len(batches) {
			p.RecordBatches = concatUpTo(batches[reply.Next:], maxBytes)
			return p, true
		}

		select {
		case <-appended:
		case <-ctx.Done():
			return p, reply.Follows
		}
	}
}

// emptyResponse returns a response without records that names this node as the leader. It has no high watermark, so
// that each voter may still drop the records of this term, and vote again, if the term fails.
func (t *term) emptyResponse() kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchResponseTopicPartition()
	p.HighWatermark = -1
	p.LastStableOffset = -1
	p.LogStartOffset = -1
	p.RecordBatches = []byte{}
	p.CurrentLeader.LeaderID = t.Self.ID
	p.CurrentLeader.LeaderEpoch = t.epoch
	return p
}

// concatUpTo joins as many of the first batches as fit into maxBytes. It takes at least one, so that a large batch
// cannot stall a voter.
func concatUpTo(batches []records.Batch, maxBytes int) []byte {
	var data []byte
	for _, b := range batches {
		if len(data) > 0 && len(data)+len(b) > maxBytes {
			break
		}
		data = append(data, b...)
	}
	return data
}

// A stepFunc does what a term needs next, and reports whether the term has reached its aim. overdue says that the log
// has not grown for brokerCallTimeout.
type stepFunc func(overdue bool) (done bool, err error)

// lead runs a term: it announces the epoch to the voters, lets Begin serve them, and calls step whenever something has
// changed. It ends when step is done or fails, when a voter has a later epoch, or with ctx.
func (h *requestHandler) lead(ctx context.Context, t *term, step stepFunc) error {
	t.appended = make(chan struct{})
	t.changed = make(chan struct{}, 1)
	t.batches = slices.Clip(t.batches) // The local log appends to the same array.

	h.activeTerm.Store(t)
	defer h.activeTerm.Store(nil)

	ctx, endTerm := context.WithCancelCause(ctx)
	var announcing sync.WaitGroup
	defer announcing.Wait()
	defer endTerm(nil)
	for _, v := range t.voters {
		announcing.Go(func() { t.announceTo(ctx, v, endTerm) })
	}

	return t.runSteps(ctx, step)
}

// announceTo tells a voter again and again that this node leads, until ctx ends. If the voter has a later epoch, this
// node is no longer the leader, and the term is ended.
func (t *term) announceTo(ctx context.Context, v records.Voter, endTerm context.CancelCauseFunc) {
	t.repeat(ctx, t.addrOf(v), pollInterval, func(ctx context.Context, conn net.Conn) error {
		voterEpoch, err := t.beginEpoch(ctx, conn, t.Self, t.epoch)
		if voterEpoch > t.epoch {
			endTerm(fmt.Errorf("node %d has started a later epoch, which ends this attempt; "+
				"it may be unable to reach this node at %s", v.ID, peers.AddrOf(t.Self)))
		}
		return err
	})
}

// runSteps calls step at once, then after each change of the rules, and whenever the brokers are overdue.
func (t *term) runSteps(ctx context.Context, step stepFunc) error {
	timer := time.NewTimer(brokerCallTimeout)
	defer timer.Stop()

	overdue := false
	for {
		batchesBefore := len(t.batches) // Only step appends, so this goroutine needs no lock to read them.
		done, err := step(overdue)
		if done || err != nil {
			return err
		}
		if overdue || len(t.batches) > batchesBefore {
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
