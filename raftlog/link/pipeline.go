package link

// This file wraps the pipeline in which raft sends entries to a follower. raft opens one after a single request has
// shown that the follower's log matches. It closes it at the first failure, before a snapshot, and when its term ends.

import (
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// maxRequestsInFlight limits the requests of a pipeline that wait for their response. It leaves room for the controller's four
// batches, a commit notice and one of raft's empty requests. With raft's default of two, a batch for a distant follower would
// often wait a round trip before it leaves.
const maxRequestsInFlight = 6

// A pipeline is raft's own pipeline to one follower, in which requests do not wait for each other's responses.
// It adds the checks and the notes that Transport.AppendEntries makes for a single request, the commit notices, and the
// entries that the leader is still writing.
type pipeline struct {
	raft.AppendPipeline
	transport *Transport
	follower  raft.Server
	// sending holds a token while a request is sent, because raft's pipeline allows only one sender at a time. That
	// may wait for the follower, and in a mutex it would stop the virtual time of tests.
	sending chan struct{}
	// next is the empty request that would continue the last one, or nil before the first. The token guards it.
	next *raft.AppendEntriesRequest
	// noticeTimer calls sendNotice.
	noticeTimer *time.Timer
	// responses passes the completed requests on to raft.
	responses chan raft.AppendFuture

	// done is closed by Close, and ends the goroutines.
	done       chan struct{}
	goroutines sync.WaitGroup
	closeOnce  sync.Once
}

// newPipeline wraps raft's pipeline to a follower.
func (t *Transport) newPipeline(follower raft.Server, inner raft.AppendPipeline) *pipeline {
	p := &pipeline{
		AppendPipeline: inner,
		transport:      t,
		follower:       follower,
		sending:        make(chan struct{}, 1),
		responses:      make(chan raft.AppendFuture),
		done:           make(chan struct{}),
	}
	p.noticeTimer = time.AfterFunc(math.MaxInt64, p.sendNotice) // It runs only once commitNotices has set it.
	p.goroutines.Go(p.relayResponses)
	p.goroutines.Go(p.followWrites)
	return p
}

// relayResponses notes each response of a follower and passes it on to raft, until Close.
func (p *pipeline) relayResponses() {
	for {
		var future raft.AppendFuture
		select {
		case future = <-p.AppendPipeline.Consumer():
		case <-p.done:
			return
		}

		if !p.awaitOwnSync(future.Request()) {
			return
		}
		if future.Error() == nil {
			p.transport.progress.recordResponse(p.follower.ID, future.Start(), future.Request(), future.Response())
			p.transport.conns.traffic.responses.Add(1)
		}

		select {
		case p.responses <- future:
		case <-p.done:
			return
		}

		// raft reads no response after a failure. A sender would wait for room for ever, and raft would never
		// replicate to this follower again.
		if !future.Response().Success {
			p.AppendPipeline.Close()
			return
		}
	}
}

// AppendEntries implements raft.AppendPipeline. A request whose entries have left already gets no future. raft reads the
// futures only from Consumer.
func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if len(req.Entries) == 0 {
		p.keepInTouch(req)
	}

	p.sending <- struct{}{}
	defer func() { <-p.sending }()

	if err := p.transport.checkMaySend(req.Term); err != nil {
		return nil, err
	}
	req = p.unsentPart(req)
	if req == nil {
		return nil, nil
	}

	future, err := p.send(req, resp)
	if err != nil {
		return nil, err
	}
	p.sendUnsynced() // The leader's next write may have begun before this request.
	return future, nil
}

// send puts a request on the wire. The caller holds the token.
func (p *pipeline) send(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.transport.notices.recordRequest(p, req)
	future, err := p.AppendPipeline.AppendEntries(req, resp)
	if err != nil {
		return nil, err
	}
	p.next = emptyRequestAfter(req)
	return future, nil
}

// emptyRequestAfter returns a request without entries that continues another one.
func emptyRequestAfter(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	next := *req
	next.PrevLogEntry = lastIndexOf(req)
	if len(req.Entries) > 0 {
		next.PrevLogTerm = req.Entries[len(req.Entries)-1].Term
	}
	next.Entries = nil
	return &next
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	err := p.AppendPipeline.Close()
	p.closeOnce.Do(func() { close(p.done) })
	p.goroutines.Wait()
	p.transport.notices.forget(p) // Until now, followWrites could add another.
	return err
}
