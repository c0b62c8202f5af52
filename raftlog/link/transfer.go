package link

// This file decides whether a voter believes a candidate which says that the leader has handed over to it.
//
// A vote request with raft's LeadershipTransfer flag deposes a healthy leader. Any client can read the
// names that a connection needs, so an unauthenticated client could forge one. A voter therefore
// believes the flag only if its leader has announced the transfer in a heartbeat, or if the leader has gone.

import (
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// transferPrefix precedes the successor's server id in a heartbeat that announces a transfer. The
	// announcement uses the Leader field, which raft ignores if the header has the leader's address.
	transferPrefix = "transfer to "

	// votesWithoutAnnouncement is the number of votes that a successor gets anyway: its own and the leader's.
	votesWithoutAnnouncement = 2

	// probesBeforeVote is how often a voter tries its leader's port while a candidate waits for the vote.
	probesBeforeVote = 4
)

// An announcement says to which voter the leader of a term hands over.
type announcement struct {
	successor raft.ServerID
	term      uint64

	// Only the leader uses the fields below, to count the voters that know of the transfer.

	mu sync.Mutex
	// unaware has the voters that have not answered a heartbeat with the announcement yet.
	unaware map[raft.ServerID]bool
	// missingVotes is how many of those must answer before the successor can be elected.
	missingVotes int
	// enough is closed when no vote is missing.
	enough chan struct{}
	// all is closed when no voter is unaware.
	all chan struct{}
}

// newAnnouncement returns the announcement of the leader self, of which no other voter knows yet.
func newAnnouncement(successor raft.ServerID, term uint64, self raft.ServerID, servers []raft.Server) *announcement {
	a := &announcement{
		successor: successor,
		term:      term,
		unaware:   map[raft.ServerID]bool{},
		enough:    make(chan struct{}),
		all:       make(chan struct{}),
	}

	voters := 0
	for _, server := range servers {
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if server.ID != successor && server.ID != self {
			a.unaware[server.ID] = true
		}
	}

	majority := voters/2 + 1
	a.missingVotes = majority - votesWithoutAnnouncement
	if a.missingVotes <= 0 {
		close(a.enough)
	}
	if len(a.unaware) == 0 {
		close(a.all)
	}
	return a
}

// recordAnswer records that a server has accepted a heartbeat with the announcement.
func (a *announcement) recordAnswer(id raft.ServerID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.unaware[id] {
		return
	}

	delete(a.unaware, id)
	a.missingVotes--
	if a.missingVotes == 0 {
		close(a.enough)
	}
	if len(a.unaware) == 0 {
		close(a.all)
	}
}

// AnnounceTransfer adds a transfer of leadership to this node's heartbeats. enough is closed when
// the voters that have answered one can elect the successor. all is closed when each voter has
// answered. The caller calls end after the transfer.
//
// raft's VerifyLeader does not prove that the voters know. It also counts responses to earlier heartbeats and to
// entries, which have no announcement.
func (t *Transport) AnnounceTransfer(to raft.ServerID) (enough, all <-chan struct{}, end func()) {
	a := newAnnouncement(to, t.node.Term(), t.node.ID(), t.node.Servers())
	t.transfer.Store(a)

	end = func() { t.transfer.Store(nil) }
	return a.enough, a.all, end
}

// AskToStand tells the successor of this leader to stand for election at once.
func (t *Transport) AskToStand(successor raft.ServerID) error {
	req := &raft.TimeoutNowRequest{RPCHeader: t.rpcHeader()}
	// The transport finds a server by its id, so the id stands in for the address.
	return t.TimeoutNow(successor, raft.ServerAddress(successor), req, new(raft.TimeoutNowResponse))
}

// withAnnouncement returns a copy of a heartbeat that announces the transfer of its term, and that announcement.
// Without such a transfer, it returns the heartbeat itself and nil.
func (t *Transport) withAnnouncement(heartbeat *raft.AppendEntriesRequest) (*raft.AppendEntriesRequest, *announcement) {
	a := t.transfer.Load()
	if a == nil || a.term != heartbeat.Term {
		return heartbeat, nil
	}

	marked := *heartbeat
	//lint:ignore SA1019 the field is free because it is deprecated, see transferPrefix
	marked.Leader = []byte(transferPrefix + string(a.successor))
	return &marked, a
}

// recordAnnouncement stores the announcement in a request of the leader, if it has one. It is called after raft has
// accepted the request. Before that, raft may not know the term yet.
func (t *Transport) recordAnnouncement(req *raft.AppendEntriesRequest) {
	//lint:ignore SA1019 the field is free because it is deprecated, see transferPrefix
	successor, marked := strings.CutPrefix(string(req.Leader), transferPrefix)
	if marked {
		t.transfer.Store(&announcement{successor: raft.ServerID(successor), term: req.Term})
	}
}

// leaderMakesRoomFor reports whether the present leader has announced a transfer to a candidate, or has gone.
// It may dial the leader's port to find out.
func (t *Transport) leaderMakesRoomFor(candidate raft.ServerID) bool {
	a := t.transfer.Load()
	isAnnounced := a != nil && a.successor == candidate && a.term == t.node.Term()
	if isAnnounced {
		return true
	}

	leader, epoch := t.node.LastLeader()
	knowsAnotherLeader := epoch != 0 && leader != t.node.ID()
	if !knowsAnotherLeader {
		return false
	}

	// If the leader has returned since this node granted a pre-vote, the candidate's term deposes it anyway.
	if t.preVotedAfter.Load() == epoch && t.node.Term() == uint64(epoch) {
		return true
	}

	// A healthy leader always has a connection to each voter.
	if len(t.conns.openedBy(leader)) == 0 {
		return true
	}
	// A process that has ended refuses new connections, and that may show before its old ones are closed here.
	return t.leaderProcessEnded(leader, epoch, probesBeforeVote)
}
