package controller

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/observers"
	"yakt/controller/query"
	"yakt/records"
)

// Signpost redirects brokers to the active controller, like a node that does not lead. It runs at
// the address of a controller that has moved, where brokers still look for one. It has no log and knows
// nothing but the leader, which it names in its responses to Fetch (KIP-595). Any goroutine may call its
// methods.
type Signpost struct {
	// redirected is told of each response that names the leader to a broker.
	redirected func(broker int32, from access.Caller)

	// mu guards the fields below.
	mu sync.Mutex
	// leader is the latest leader that Follow has reported. Its ID is -1 before the first.
	leader LeaderAt
	// changed is closed and replaced at the next change of the leader.
	changed chan struct{}
}

// LeaderAt is a leader as it has described itself. Brokers stop if they hear of two leaders in one
// epoch, so id and epoch must come from one response of that leader.
type LeaderAt struct {
	ClusterID string
	ID, Epoch int32
	// Endpoint is where brokers reach the leader.
	Endpoint records.VoterEndpoint
}

// NewSignpost returns a signpost that knows no leader yet. It calls redirected for each response
// that names the leader to a broker.
func NewSignpost(redirected func(broker int32, from access.Caller)) *Signpost {
	return &Signpost{
		redirected: redirected,
		leader:     LeaderAt{ID: -1},
		changed:    make(chan struct{}),
	}
}

// Follow sets the leader to which brokers are redirected. It ignores a leader whose epoch is not later
// than the known one.
func (s *Signpost) Follow(leader LeaderAt) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if leader.Epoch > s.leader.Epoch {
		s.leader = leader
		close(s.changed)
		s.changed = make(chan struct{})
	}
}

// awaitLeader returns the leader as soon as one is known whose epoch is not behind that of a broker. If ctx
// ends first, it returns the latest leader. Without this wait, the broker would ask again at once.
func (s *Signpost) awaitLeader(ctx context.Context, brokerEpoch int32) LeaderAt {
	for {
		s.mu.Lock()
		leader := s.leader
		changed := s.changed
		s.mu.Unlock()

		if leader.ID >= 0 && leader.Epoch >= brokerEpoch {
			return leader
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return leader
		}
	}
}

// errOnlyRedirects ends the connection of a client that wants more than the leader.
var errOnlyRedirects = errors.New("during a migration this node only redirects brokers, and serves no other requests; " +
	"connect to the active controller")

// Begin answers a request like Controller.Begin. Requests for the active controller get
// NOT_CONTROLLER, so that brokers look for it at once.
func (s *Signpost) Begin(
	ctx context.Context, from access.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	if fetch, ok := req.(*kmsg.FetchRequest); ok {
		return func() (kmsg.Response, error) { return s.fetch(ctx, from, fetch), nil }, false
	}

	resp, err := s.answer(from, req)
	return func() (kmsg.Response, error) { return resp, err }, true
}

// answer returns the response to any request other than Fetch. An error ends the connection, after the
// response if there is one.
func (s *Signpost) answer(from access.Caller, req kmsg.Request) (kmsg.Response, error) {
	row, ok := apis[req.Key()]
	if !ok {
		return nil, errOnlyRedirects
	}

	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		// The broker may expect any node here, so the cluster and the node that it names are not checked.
		req.ClusterID = nil
		req.NodeID = -1
		q := &query.Context{Image: new(image.Image), Versions: versionsFor(from)}
		return query.APIVersions(q, req), nil

	case *kmsg.VoteRequest:
		return observers.DenyVote(req), nil

	case *kmsg.SASLHandshakeRequest, *kmsg.SASLAuthenticateRequest:
		return row.query(nil, req), nil // These queries use no context.

	case *kmsg.EnvelopeRequest:
		return row.refuse(req, errNotController), errAskAnotherNode
	}

	changesMetadata := row.plan != nil
	if changesMetadata {
		return row.refuse(req, errNotController), errAskAnotherNode
	}
	return nil, errOnlyRedirects
}

// fetch answers a Fetch with the leader, and without records or a high watermark.
func (s *Signpost) fetch(ctx context.Context, from access.Caller, req *kmsg.FetchRequest) kmsg.Response {
	// This is the latest leader epoch that the broker knows.
	var brokerEpoch int32
	partition := observers.OnlyPartition(req)
	if partition != nil {
		brokerEpoch = partition.CurrentLeaderEpoch
	}

	ctx, cancel := context.WithTimeout(ctx, observers.FetchWait(req))
	defer cancel()
	leader := s.awaitLeader(ctx, brokerEpoch)

	// Without a leader the signpost does not know its cluster either. It must not refuse the broker for that.
	knowsLeader := leader.ID >= 0
	if !knowsLeader && req.ClusterID != nil {
		leader.ClusterID = *req.ClusterID
	}
	resp := observers.Redirect(req, leader.ClusterID, leader.ID, leader.Epoch, leader.Endpoint)

	brokerCanFollow := knowsLeader && leader.Epoch >= brokerEpoch
	if resp.ErrorCode == 0 && brokerCanFollow {
		s.redirected(observers.ReplicaID(req), from)
	}
	return resp
}
