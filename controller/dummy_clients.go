package controller

// This file lets a standby serve the clients of the dummies at its address (dummy_host.go). They send any request to any
// broker, and expect to read their own changes. So a standby first catches up with the active controller. It then answers
// a read itself, and forwards a change. None of this happens in a cluster with a real broker.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/rules/dummies"
	"yakt/records/sleep"
)

const (
	// standbyLeaderTimeout limits a request's wait for the active controller. It covers an election, and ends before
	// kcat gives up. The node then answers like any standby: a read from its own metadata, and a change with NOT_CONTROLLER.
	standbyLeaderTimeout = 4 * time.Second
	// standbyCallTimeout limits one attempt to learn the end of the leader's log.
	standbyCallTimeout = 2 * time.Second
	// standbyReplayTimeout limits the wait for records that this node knows it lacks. Clients turn to another broker sooner.
	standbyReplayTimeout = 30 * time.Second
	// standbyBackoff is the time between two attempts to reach the active controller.
	standbyBackoff = 10 * time.Millisecond
)

// dummyClients is the state of the requests that wait for the active controller.
type dummyClients struct {
	// call is Config.CallController.
	call func(ctx context.Context, id int32, request []byte) ([]byte, error)
	// held counts those requests.
	held atomic.Int32
	// timedOutIn is the epoch of the image when such a wait last timed out. It is 0 after a success.
	timedOutIn atomic.Int32
	// logins has the catch-ups of the clients that have not logged in yet.
	logins *sharedCatchUps
}

// hold counts a request until release is called or its context ends. The server never finishes the request of a revoked login.
func (d *dummyClients) hold(ctx context.Context) (release func()) {
	d.held.Add(1)
	uncount := func() { d.held.Add(-1) }
	stop := context.AfterFunc(ctx, uncount)
	return func() {
		if stop() {
			uncount()
		}
	}
}

// standbyRequest is the JSON that a standby sends. Without a Request, it only asks for the end of the log.
type standbyRequest struct {
	Caller access.Caller `json:"caller"`
	// Request is the client's request with its header, as in an envelope.
	Request []byte `json:"request,omitempty"`
}

// standbyResponse is the JSON of the response to a standbyRequest.
type standbyResponse struct {
	// Accepted is false if the node is not the active controller of a cluster of dummies. It has then changed nothing.
	Accepted bool `json:"accepted"`
	// End is the end offset of the published image.
	End int64 `json:"end"`
	// Response is the body of the response to the client.
	Response      []byte `json:"response,omitempty"`
	NotController bool   `json:"notController,omitempty"`
}

// holdsForDummy reports whether a request may be meant for a dummy, and has to wait for the active controller.
func (c *Controller) holdsForDummy(from access.Caller, req kmsg.Request) bool {
	if c.dummyClients.call == nil || !dummies.IsTestCluster(c.Image()) || isForThisNode(from, req) {
		return false
	}
	// On a node that has just become active, a change must not overtake an earlier one that is still held.
	return !c.leadsDummies() || c.dummyClients.held.Load() > 0
}

// isForThisNode reports whether a request sets up a connection, or comes from a node or from one of YAKt's commands.
// These want this node's own view, most of all while there is no quorum. A client's login waits in dummy_logins.go instead.
func isForThisNode(from access.Caller, req kmsg.Request) bool {
	switch kmsg.Key(req.Key()) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return true
	}
	row, known := apis[req.Key()]
	onlyFromNodes := known && row.permission == access.ClusterAction
	return onlyFromNodes || from.ClientID == controllerClientID || from.ClientID == observers.CommandClientID
}

// needsActiveController reports whether a standby has to forward a client's request.
func needsActiveController(req kmsg.Request) bool {
	row, known := apis[req.Key()]
	forwardedByBrokers := known && row.forwardable && row.query == nil
	return forwardedByBrokers || req.Key() == kmsg.InitProducerID.Int16()
}

// leadsDummies reports whether this node is active, and has moved the dummies away from a failed predecessor. A client that
// asked any earlier would cache their old addresses.
func (c *Controller) leadsDummies() bool {
	return c.Active() && c.dummyHost.placedIn.Load() == c.activeTerm.Load()
}

// beginOrHold is begin, unless the request has to be held. All its work then happens when its response is due, which keeps
// the order of a connection's requests.
func (c *Controller) beginOrHold(ctx context.Context, from access.Caller, req kmsg.Request) (_ finishFunc, ready bool) {
	if !c.holdsForDummy(from, req) {
		return c.begin(ctx, from, req)
	}

	release := c.dummyClients.hold(ctx)
	return func() (answer, error) {
		defer release()

		// A change waits too. Had it gone to a dead leader's open connection, its outcome would be unknown.
		leader, caughtUp := c.catchUpWithLeader(ctx)
		if caughtUp && leader != c.nodeID && needsActiveController(req) {
			return c.forwardForDummy(ctx, leader, from, req)
		}
		finish, _ := c.begin(ctx, from, req)
		return finish()
	}, false
}

// catchUpWithLeader waits until this node has all changes that were acknowledged before the call. It returns the active
// controller, which may be this node.
func (c *Controller) catchUpWithLeader(ctx context.Context) (leader int32, caughtUp bool) {
	var waited time.Duration
	for !c.leadsDummies() {
		began := time.Now()
		leader, _ := c.Leader()
		anotherLeads := leader >= 0 && leader != c.nodeID
		switch img := c.Image(); {
		case !c.quorum.IsVoter() || !dummies.IsTestCluster(img):
			return leader, false // No dummy has this node's address.
		case anotherLeads && leaderKeepsAllDummies(img):
			return leader, false
		case anotherLeads && c.catchUpWith(ctx, leader):
			c.dummyClients.timedOutIn.Store(0)
			return leader, true
		case c.dummyClients.timedOutIn.Load() == img.Epoch():
			return leader, false // The quorum is lost, and an earlier request has waited for it in vain.
		}

		if !sleep.For(ctx, standbyBackoff) {
			return leader, false
		}

		// A stall of this node counts as one attempt, so that it causes no stale answer.
		waited += min(time.Since(began), standbyCallTimeout)
		if waited >= standbyLeaderTimeout {
			c.dummyClients.timedOutIn.Store(c.Image().Epoch())
			return leader, false
		}
	}
	return c.nodeID, true
}

// leaderKeepsAllDummies reports whether standbys get no dummies. The leader gives them only to registered controllers, and below
// metadata.version 3.7 none can register.
func leaderKeepsAllDummies(img *image.Image) bool {
	return !img.MetadataVersion().HasControllerRegistration()
}

// whileLeads returns a context that ends when a node no longer leads. One that hangs never closes its connections, and the
// calls that wait for it would keep this node from calling its successor.
func (c *Controller) whileLeads(ctx context.Context, leader int32) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	_, epoch := c.Leader()
	go func() {
		_ = c.log.Wait(ctx, math.MaxInt64, leader, epoch) // An error ends the context too.
		cancel()
	}()
	return ctx, cancel
}

// catchUpWith makes one attempt to reach the end of a leader's log.
func (c *Controller) catchUpWith(ctx context.Context, leader int32) (caughtUp bool) {
	ctx, stopWatching := c.whileLeads(ctx, leader)
	defer stopWatching()
	ctx, cancel := context.WithTimeout(ctx, standbyReplayTimeout)
	defer cancel()

	call, endCall := context.WithTimeout(ctx, standbyCallTimeout)
	defer endCall()
	reply, err := c.callLeader(call, leader, standbyRequest{})
	return err == nil && c.WaitFor(ctx, reply.End) == nil
}

// forwardForDummy has the active controller answer a request. It never repeats it, since that might make a change twice.
// After an error the client loses its connection, as it would have at the active controller.
func (c *Controller) forwardForDummy(ctx context.Context, leader int32, from access.Caller, req kmsg.Request) (answer, error) {
	ctx, stopWatching := c.whileLeads(ctx, leader)
	defer stopWatching()

	const lengthBytes = 4
	frame := kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)
	if len(frame) < lengthBytes {
		return answer{}, fmt.Errorf("controller: %s cannot be encoded", kmsg.NameForKey(req.Key()))
	}
	reply, err := c.callLeader(ctx, leader, standbyRequest{Caller: from, Request: frame[lengthBytes:]})
	if err != nil {
		return answer{}, fmt.Errorf("controller: forward %s to node %d: %w", kmsg.NameForKey(req.Key()), leader, err)
	}

	resp := req.ResponseKind()
	if err := resp.ReadFrom(reply.Response); err != nil {
		return answer{}, fmt.Errorf("controller: decode the response of node %d: %w", leader, err)
	}
	return answer{response: resp, notController: reply.NotController}, nil
}

// callLeader sends a request to the active controller. It fails unless that accepts it.
func (c *Controller) callLeader(ctx context.Context, leader int32, req standbyRequest) (reply standbyResponse, err error) {
	request, _ := json.Marshal(req) // Plain data cannot fail to encode.
	response, err := c.dummyClients.call(ctx, leader, request)
	if err != nil {
		return reply, err
	}
	if err := json.Unmarshal(response, &reply); err != nil {
		return reply, err
	}
	if !reply.Accepted {
		return reply, errFindController
	}
	return reply, nil
}

// AnswerController answers a request that another node has passed to its Config.CallController. The sender must have proved
// to be a controller, because the request names the principal with whose permissions it runs.
func (c *Controller) AnswerController(ctx context.Context, request []byte) ([]byte, error) {
	if !c.leadsDummies() || !dummies.IsTestCluster(c.Image()) {
		return json.Marshal(standbyResponse{})
	}
	var req standbyRequest
	err := json.Unmarshal(request, &req)
	if err != nil {
		return nil, err
	}

	reply := standbyResponse{Accepted: true}
	if req.Request != nil {
		if c.catchPanic(req.Caller, func() { reply, err = c.answerForwarded(ctx, req) }) {
			return nil, errors.New("controller: a forwarded request has caused a panic")
		}
		if err != nil {
			return nil, err
		}
	}
	reply.End = c.Image().EndOffset()
	return json.Marshal(reply)
}

// answerForwarded runs a request as if its client had sent it here. Unlike in an envelope, no broker has validated it.
func (c *Controller) answerForwarded(ctx context.Context, req standbyRequest) (standbyResponse, error) {
	inner, err := decodeForwarded(req.Request)
	if err != nil {
		return standbyResponse{}, err
	}
	finish := c.beginForwarded(ctx, req.Caller, inner)
	a, err := finish()
	if a.response == nil {
		return standbyResponse{}, err
	}

	a.response.SetVersion(inner.request.GetVersion())
	return standbyResponse{Accepted: true, Response: a.response.AppendTo(nil), NotController: a.notController}, nil
}
