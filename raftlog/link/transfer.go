package link

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A vote request with the LeadershipTransfer flag deposes a healthy leader. Any client can read the
// names that a connection needs, so an unauthenticated client could forge one. A voter therefore
// believes the flag only if its leader has announced the transfer, or if the leader has gone. A
// healthy leader always has a connection to each voter. A process that has ended also refuses new
// connections, and that may show before the old ones are closed here.

// transferMark precedes the successor's server id in a heartbeat that announces a transfer. The
// announcement uses the Leader field, which raft ignores if the header has the leader's address.
const transferMark = "transfer to "

// transfer is the change of leader that the leader of a term has announced. That may be this node.
type transfer struct{ current atomic.Pointer[announcement] }

// announcement counts the voters that know of a transfer. A voter only uses the first two fields.
type announcement struct {
	to   raft.ServerID
	term uint64

	mu      sync.Mutex
	unaware map[raft.ServerID]bool // voters that have not answered yet
	missing int                    // votes
	enough  chan struct{}          // closed when no vote is missing
	all     chan struct{}          // closed when no voter is unaware
}

// newAnnouncement returns the announcement of the leader self. The successor has its own vote and
// the leader's. It needs the others of a majority.
func newAnnouncement(to raft.ServerID, term uint64, self raft.ServerID, servers []raft.Server) *announcement {
	a := &announcement{
		to: to, term: term, unaware: map[raft.ServerID]bool{}, enough: make(chan struct{}), all: make(chan struct{}),
	}
	voters := 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if s.ID != to && s.ID != self {
			a.unaware[s.ID] = true
		}
	}
	a.missing = voters/2 + 1 - 2
	if a.missing <= 0 {
		close(a.enough)
	}
	if len(a.unaware) == 0 {
		close(a.all)
	}
	return a
}

// noteAnswer notes that a server has accepted a heartbeat with the announcement.
func (a *announcement) noteAnswer(id raft.ServerID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.unaware[id] {
		return
	}
	delete(a.unaware, id)
	if a.missing--; a.missing == 0 {
		close(a.enough)
	}
	if len(a.unaware) == 0 {
		close(a.all)
	}
}

// announce returns the heartbeat with the announcement, if the leader of its term has one.
// Otherwise it returns the heartbeat and nil.
func (t *transfer) announce(req *raft.AppendEntriesRequest) (*raft.AppendEntriesRequest, *announcement) {
	a := t.current.Load()
	if a == nil || a.term != req.Term {
		return req, nil
	}
	marked := *req
	//lint:ignore SA1019 the field is free because it is deprecated, see transferMark
	marked.Leader = []byte(transferMark + string(a.to))
	return &marked, a
}

// note stores the announcement in a request that raft has accepted. Before that, raft may not know
// the term yet.
func (t *transfer) note(request any) {
	req, ok := request.(*raft.AppendEntriesRequest)
	if !ok {
		return
	}
	//lint:ignore SA1019 the field is free because it is deprecated, see transferMark
	if to, marked := strings.CutPrefix(string(req.Leader), transferMark); marked {
		t.current.Store(&announcement{to: raft.ServerID(to), term: req.Term})
	}
}

// AnnounceTransfer adds a transfer of leadership to this node's heartbeats. enough is closed when
// the voters that have answered one can elect the successor. all is closed when each voter has
// answered. The caller calls end after the transfer.
//
// raft's VerifyLeader does not prove this. It also counts responses to earlier heartbeats and to
// entries, which have no announcement.
func (t *Transport) AnnounceTransfer(to raft.ServerID) (enough, all <-chan struct{}, end func()) {
	a := newAnnouncement(to, t.node.Term(), t.node.ID(), t.node.Servers())
	t.transfer.current.Store(a)
	return a.enough, a.all, func() { t.transfer.current.Store(nil) }
}

// leaderYields reports whether the current leader makes room for a candidate.
func (t *Transport) leaderYields(candidate raft.ServerID) bool {
	a := t.transfer.current.Load()
	if a != nil && a.to == candidate && a.term == t.node.Term() {
		return true
	}
	leader, epoch := t.node.LastLeader()
	if epoch == 0 || leader == t.node.ID() {
		return false
	}
	return len(t.conns.openedBy(leader)) == 0 || t.leaderProcessEnded(leader, epoch, 2)
}
