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
// the address of a controller that has moved. It has no log and knows nothing but the leader. Any
// goroutine may call its methods.
type Signpost struct {
	redirected func(broker int32, from access.Caller)

	mu      sync.Mutex
	leader  LeaderAt
	changed chan struct{} // closed by the next change of leader
}

// LeaderAt is a leader as it has described itself. Brokers stop if they hear of two leaders in one
// epoch, so id and epoch must come from one response of that leader.
type LeaderAt struct {
	ClusterID string
	ID, Epoch int32
	Endpoint  records.VoterEndpoint // for brokers
}

// NewSignpost returns a signpost that knows no leader yet. It calls redirected for each response
// that names the leader to a broker.
func NewSignpost(redirected func(broker int32, from access.Caller)) *Signpost {
	return &Signpost{redirected: redirected, leader: LeaderAt{ID: -1}, changed: make(chan struct{})}
}

// Follow sets the leader to which brokers are redirected. It ignores an older leader.
func (s *Signpost) Follow(leader LeaderAt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if leader.Epoch > s.leader.Epoch {
		s.leader = leader
		close(s.changed)
		s.changed = make(chan struct{})
	}
}

// await returns the leader as soon as its epoch is that of a broker or a later one. If ctx ends
// first, it returns the latest leader. Without this wait, the broker would ask again at once.
func (s *Signpost) await(ctx context.Context, epoch int32) LeaderAt {
	for {
		s.mu.Lock()
		leader, changed := s.leader, s.changed
		s.mu.Unlock()
		if leader.ID >= 0 && leader.Epoch >= epoch {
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
var errOnlyRedirects = errors.New("this signpost only redirects brokers; ask the new controllers")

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

func (s *Signpost) answer(from access.Caller, req kmsg.Request) (kmsg.Response, error) {
	row := apis[req.Key()]
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		req.ClusterID, req.NodeID = nil, -1 // the broker may expect any node here
		return row.query(&query.Context{Image: new(image.Image), Versions: versionsFor(from)}, req), nil
	case *kmsg.VoteRequest:
		return observers.DenyVote(req), nil
	case *kmsg.SASLHandshakeRequest, *kmsg.SASLAuthenticateRequest:
		return row.query(nil, req), nil
	case *kmsg.EnvelopeRequest:
		return row.refuse(req, errNotController), errAskAnotherNode
	}
	if row.plan == nil {
		return nil, errOnlyRedirects
	}
	return row.refuse(req, errNotController), errAskAnotherNode
}

// fetch serves Fetch with the leader, and without records or a high watermark.
func (s *Signpost) fetch(ctx context.Context, from access.Caller, req *kmsg.FetchRequest) kmsg.Response {
	var epoch int32 // of the broker
	if asked := observers.OnlyPartition(req); asked != nil {
		epoch = asked.CurrentLeaderEpoch
	}
	ctx, cancel := context.WithTimeout(ctx, observers.FetchWait(req))
	defer cancel()
	leader := s.await(ctx, epoch)
	known := leader.ID >= 0
	if !known && req.ClusterID != nil {
		leader.ClusterID = *req.ClusterID
	}
	resp := observers.Redirect(req, leader.ClusterID, leader.ID, leader.Epoch, leader.Endpoint)
	if resp.ErrorCode == 0 && known && leader.Epoch >= epoch {
		s.redirected(observers.ReplicaID(req), from)
	}
	return resp
}
