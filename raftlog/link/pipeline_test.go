package link

import (
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// deposableNode leads term 1 until it is deposed.
type deposableNode struct {
	leadingNode
	deposed atomic.Bool
}

func (n *deposableNode) Leading() (int32, bool) { return 1, !n.deposed.Load() }

// singleConnLayer is a raft.StreamLayer that answers each dial with one open connection, and accepts none.
type singleConnLayer struct {
	conn net.Conn
	// closed ends the wait in Accept.
	closed chan struct{}
}

func (l singleConnLayer) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return l.conn, nil
}

func (l singleConnLayer) Addr() net.Addr { return l.conn.LocalAddr() }

func (l singleConnLayer) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l singleConnLayer) Close() error {
	close(l.closed)
	return nil
}

// acceptOnce is a raft.StreamLayer that accepts one connection.
type acceptOnce struct {
	singleConnLayer
	accepted atomic.Bool
}

func (l *acceptOnce) Accept() (net.Conn, error) {
	if l.accepted.Swap(true) {
		return l.singleConnLayer.Accept()
	}
	return l.conn, nil
}

// pipelineRig is a leader's pipeline to a follower that only records its requests. The test takes the place of raft.
type pipelineRig struct {
	*pipeline
	t      *testing.T
	leader *deposableNode
	refuse atomic.Bool

	mu sync.Mutex
	// commits has the commit index of each request without entries.
	commits []uint64
	// received has the index of each entry. Read it after synctest.Wait.
	received []uint64
}

func newPipelineRig(t *testing.T) *pipelineRig {
	r := newRigWithoutReader(t)
	go r.readResponses()
	return r
}

// newRigWithoutReader returns a rig in which nobody reads the responses.
func newRigWithoutReader(t *testing.T) *pipelineRig {
	logger := slog.New(slog.DiscardHandler)
	r := &pipelineRig{t: t, leader: &deposableNode{}}
	transport := NewTransport(Listen(nil, nil, Hello{From: "1:a"}, nil, Anyone, logger), "", r.leader, 0, logger)
	transport.Start()

	near, far := net.Pipe()
	nearLayer := singleConnLayer{conn: near, closed: make(chan struct{})}
	farLayer := &acceptOnce{singleConnLayer: singleConnLayer{conn: far, closed: make(chan struct{})}}
	sender := raft.NewNetworkTransportWithLogger(nearLayer, 0, 0, NewRaftLogger(logger))
	receiver := raft.NewNetworkTransportWithLogger(farLayer, 0, 0, NewRaftLogger(logger))
	inner, err := sender.AppendEntriesPipeline("2:b", "")
	if err != nil {
		t.Fatal(err)
	}
	r.pipeline = transport.newPipeline(raft.Server{ID: "2:b"}, inner)
	t.Cleanup(func() {
		r.Close()
		sender.Close()
		receiver.Close()
		transport.Close()
	})

	go r.follow(receiver.Consumer())
	return r
}

// follow answers the requests, and checks that no notice names an entry beyond the one which the follower compares.
func (r *pipelineRig) follow(requests <-chan raft.RPC) {
	for {
		select {
		case rpc := <-requests:
			req := rpc.Command.(*raft.AppendEntriesRequest)
			if len(req.Entries) > 0 && req.Entries[0].Index != req.PrevLogEntry+1 {
				r.t.Errorf("entry %d is sent as the successor of entry %d", req.Entries[0].Index, req.PrevLogEntry)
			}
			for _, entry := range req.Entries {
				r.received = append(r.received, entry.Index)
			}
			if len(req.Entries) == 0 {
				if req.LeaderCommitIndex > req.PrevLogEntry {
					r.t.Errorf("a notice commits entry %d, but proves only %d", req.LeaderCommitIndex, req.PrevLogEntry)
				}
				r.mu.Lock()
				r.commits = append(r.commits, req.LeaderCommitIndex)
				r.mu.Unlock()
			}
			rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: !r.refuse.Load()}, nil)
		case <-r.t.Context().Done():
			return
		}
	}
}

// readResponses stops at the first failure, as raft does.
func (r *pipelineRig) readResponses() {
	for {
		select {
		case future := <-r.Consumer():
			if !future.Response().Success {
				return
			}
		case <-r.t.Context().Done():
			return
		}
	}
}

// send sends one entry, with a commit index.
func (r *pipelineRig) send(index, commitIndex uint64) error {
	req := &raft.AppendEntriesRequest{
		Term: 1, PrevLogEntry: index - 1, PrevLogTerm: 1, LeaderCommitIndex: commitIndex,
		Entries: []*raft.Log{{Index: index, Term: 1}},
	}
	_, err := r.AppendEntries(req, new(raft.AppendEntriesResponse))
	return err
}

func TestOnlyTrueAndNeededNoticesAreSent(t *testing.T) {
	type step func(*pipelineRig)
	send := func(index, commitIndex uint64) step {
		return func(r *pipelineRig) {
			if err := r.send(index, commitIndex); err != nil {
				r.t.Fatal(err)
			}
		}
	}
	commit := func(index uint64) step { return func(r *pipelineRig) { r.transport.AnnounceCommit(index) } }
	depose := func(r *pipelineRig) { r.leader.deposed.Store(true) }

	for name, tc := range map[string]struct {
		steps []step
		want  []uint64
	}{
		"the last entry is committed":             {[]step{send(5, 4), commit(5)}, []uint64{5}},
		"others have committed it before it left": {[]step{commit(5), send(5, 4)}, []uint64{5}},
		"its own request says so":                 {[]step{commit(5), send(5, 5)}, nil},
		"it is not committed yet":                 {[]step{send(5, 4), send(6, 4), commit(5)}, nil},
		"the follower is behind":                  {[]step{send(5, 4), commit(7)}, nil},
		"it catches up":                           {[]step{send(5, 4), commit(6), send(6, 5)}, []uint64{6}},
		"the next leader has committed the index": {[]step{send(5, 4), depose, commit(5)}, nil},
		"a busy leader has nothing more to send":  {[]step{commit(4), send(5, 4), commit(5)}, []uint64{5}},
		"a busy leader sends the next entry":      {[]step{commit(4), send(5, 4), commit(5), send(6, 5)}, nil},
		"the next request tells all":              {[]step{commit(4), send(5, 4), commit(5), send(6, 6)}, nil},
		"it is deposed while the notice waits":    {[]step{commit(4), send(5, 4), commit(5), depose}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newPipelineRig(t)
				for _, step := range tc.steps {
					step(r)
					synctest.Wait()
				}
				time.Sleep(time.Minute) // virtual

				r.mu.Lock()
				defer r.mu.Unlock()
				if !slices.Equal(r.commits, tc.want) {
					t.Errorf("the follower has got notices of %v, want %v", r.commits, tc.want)
				}
			})
		})
	}
}

// TestNoSenderWaitsInAFailedPipeline goes on sending after a refusal, as raft may for a moment. synctest reports a
// deadlock if a request waits for raft to read the earlier responses.
func TestNoSenderWaitsInAFailedPipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipelineRig(t)
		r.refuse.Store(true)
		for index := range uint64(10) {
			if err := r.send(index+1, 0); err != nil {
				return
			}
		}
		t.Error("a failed pipeline still takes requests")
	})
}

// TestCloseDoesNotWaitForAnUnreadResponse prevents a leader that cannot stop, because raft stops reading before it closes a
// pipeline. synctest reports a deadlock if Close waits.
func TestCloseDoesNotWaitForAnUnreadResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithoutReader(t)
		if err := r.send(1, 0); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if progress, _ := r.transport.Progress("2:b"); progress.Match != 1 {
			t.Fatalf("the response has not arrived: %+v", progress)
		}

		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
}

// scriptedPipeline stands in for raft's own pipeline. The test supplies its responses.
type scriptedPipeline struct {
	responses chan raft.AppendFuture
	requests  atomic.Int32
}

func (p *scriptedPipeline) AppendEntries(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.requests.Add(1)
	return nil, nil
}

func (p *scriptedPipeline) Consumer() <-chan raft.AppendFuture { return p.responses }
func (p *scriptedPipeline) Close() error                       { return nil }

// slowResponse is the success of a request with entry 10. It is complete once ready is closed.
type slowResponse struct{ ready chan struct{} }

func (r slowResponse) Error() error   { <-r.ready; return nil }
func (slowResponse) Start() time.Time { return time.Now() }

func (slowResponse) Request() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{Term: testTerm, PrevLogEntry: 9, Entries: []*raft.Log{{Index: 10}}}
}

func (slowResponse) Response() *raft.AppendEntriesResponse {
	return &raft.AppendEntriesResponse{Term: testTerm, Success: true}
}

// TestClosedPipelineGetsNoNotice prevents a leader from keeping every pipeline that it has closed, and from writing to one.
func TestClosedPipelineGetsNoNotice(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		leader, inner := n.members[1], &scriptedPipeline{}
		p := leader.newPipeline(raft.Server{ID: "2"}, inner)
		if _, err := p.AppendEntries(slowResponse{}.Request(), nil); err != nil {
			t.Fatal(err)
		}
		p.Close()

		leader.AnnounceCommit(10)
		pass(time.Minute)
		if got := inner.requests.Load(); got != 1 {
			t.Errorf("the pipeline has got %d requests, want only the entry", got)
		}
	})
}

// TestNoResponseCountsAfterThePipelineIsClosed closes a pipeline while it relays a response. raft may send a snapshot next, and
// a response that is noted only then would describe an earlier state of the follower.
func TestNoResponseCountsAfterThePipelineIsClosed(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		leader, inner := n.members[1], &scriptedPipeline{responses: make(chan raft.AppendFuture)}
		p := leader.newPipeline(raft.Server{ID: "2"}, inner)
		response := slowResponse{ready: make(chan struct{})}
		inner.responses <- response

		atClose := make(chan Progress, 1)
		go func() {
			p.Close()
			progress, _ := leader.Progress("2")
			atClose <- progress
		}()
		synctest.Wait()
		close(response.ready)
		synctest.Wait()

		later, _ := leader.Progress("2")
		if closed := <-atClose; later != closed {
			t.Errorf("after Close, the progress changes from %+v to %+v", closed, later)
		}
	})
}
