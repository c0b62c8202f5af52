package link

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// raft looks for a silent leader only every one to two timeouts, and each voter refuses candidates
// until its own look. So the transport measures the silence itself. A voter whose leader is silent
// votes as if it had none, and asks the others for their pre-votes. It stands only if a majority
// grants them. A voter of an older release grants one after raft's timeout, as before.
//
// Silence is counted in ticks, and only while raft waits for a request. So a pause of this process,
// a slow disk and a long snapshot add nothing to it. See docs/decisions/0011.

const (
	// silentTicks is the silence after which the first voter stands.
	silentTicks = 20
	// votingTicks is the silence after which a voter supports it. The last requests of a leader reach
	// its followers at different times.
	votingTicks = 16
	// turnTicks is the head start of each voter over the next one, in the order of their ids.
	turnTicks = 4
)

// silence is the time since the last request of a leader.
type silence struct {
	ticks  atomic.Int64
	busy   atomic.Bool   // raft works on a request
	yields atomic.Bool   // this node supports a candidate, and skips its next turn
	due    chan struct{} // holds a token when it is this node's turn to stand
}

func (s *silence) end() {
	s.ticks.Store(0)
	s.yields.Store(false)
}

// WatchLeader lets this node stand for election once a majority has not heard its leader for so
// long. Call it once, after Start.
func (t *Transport) WatchLeader(limit time.Duration) {
	t.stopped.Go(func() {
		for t.pause(limit / silentTicks) {
			t.tick()
			t.watchEntries(limit / silentTicks)
		}
	})
}

func (t *Transport) tick() {
	s := &t.silence
	if _, leads := t.node.Leading(); leads {
		s.end()
		return
	}
	if s.busy.Load() {
		return
	}
	ticks := s.ticks.Add(1)
	leader, _, silent := t.silentLeader()
	if !silent {
		return
	}
	before, stands := t.place(leader)
	if own := ticks - int64(before*turnTicks); stands && own > 0 && own%silentTicks == 0 && !s.yields.Swap(false) {
		select {
		case s.due <- struct{}{}:
		default:
		}
	}
}

// silentLeader returns the leader of the present term, if that is another node and silent. Once an
// election has begun, only raft's timeouts count: with slow disks it may take longer than any silence.
func (t *Transport) silentLeader() (leader raft.ServerID, epoch int32, silent bool) {
	if t.silence.ticks.Load() < votingTicks {
		return "", 0, false
	}
	leader, epoch = t.node.LastLeader()
	return leader, epoch, epoch > 0 && leader != t.node.ID() && uint64(epoch) == t.node.Term()
}

// supported reports whether a majority would elect this node in place of a silent leader. Elect
// skips raft's own pre-vote, and its new term would depose a leader that the others still hear.
func (t *Transport) supported(leader raft.ServerID, epoch int32) bool {
	req, servers := t.preVote(epoch), t.node.Servers()
	granted, voters, open := make(chan bool, len(servers)), 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		if voters++; s.ID != leader && s.ID != t.node.ID() {
			open++
			t.stopped.Go(func() {
				var resp raft.RequestPreVoteResponse
				granted <- t.RequestPreVote(s.ID, s.Address, req, &resp) == nil && resp.Granted
			})
		}
	}
	late := time.After(t.leaderTimeout / 2)
	missing := voters / 2
	for ; missing > 0 && open >= missing; open-- {
		select {
		case yes := <-granted:
			if yes {
				missing--
			}
		case <-late:
			return false
		case <-t.done:
			return false
		}
	}
	_, now, silent := t.silentLeader()
	return missing == 0 && silent && now == epoch
}

// preVote returns the request of this node for a pre-vote in the term after an epoch.
func (t *Transport) preVote(epoch int32) *raft.RequestPreVoteRequest {
	index, term := t.node.LastEntry()
	return &raft.RequestPreVoteRequest{
		RPCHeader: t.header(), Term: uint64(epoch) + 1, LastLogIndex: index, LastLogTerm: term,
	}
}

// grantPreVote answers a pre-vote that raft would refuse only because it still knows a silent leader.
// It returns false for any other request.
func (t *Transport) grantPreVote(rpc raft.RPC) bool {
	req, ok := rpc.Command.(*raft.RequestPreVoteRequest)
	if !ok {
		return false
	}
	_, epoch, silent := t.silentLeader()
	if !silent || req.Term <= uint64(epoch) || !t.isAtMost(req.LastLogIndex, req.LastLogTerm) {
		return false
	}
	t.silence.yields.Store(true)
	// If the leader returns now, the candidate's term deposes it anyway. So the vote must follow.
	t.transfer.current.Store(&announcement{to: raft.ServerID(req.ID), term: uint64(epoch)})
	rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: t.header(), Term: req.Term, Granted: true}, nil)
	return true
}

// header returns the header that raft gives the messages of this node.
func (t *Transport) header() raft.RPCHeader {
	id := t.node.ID()
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: t.EncodePeer(id, t.address)}
}
