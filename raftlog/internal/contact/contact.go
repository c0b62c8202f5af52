// Package contact knows which process runs at the address of each member of the quorum, and whether
// that one and this node can call each other. raft shows neither: only a leader calls, and it keeps its
// connections for ever. So each node calls each member every few seconds, on a new connection.
//
//	contact.go   the state of each member, and the calls
//	question.go  what two nodes tell each other in a call
//	callers.go   tells members from copies of their directories
//	twins.go     sets aside a copy that advertises the address of its member, and ends that verdict
//	moves.go     decides whether a member gets another address
//	spellings.go recognizes a member under another spelling of its address
//	compare.go   notices that the committed logs differ
//	rivals.go    lets only one of several restored nodes serve
//
// The tests need running logs, so they are in package raftlog.
//
// Run has one goroutine, and one for each call. Any goroutine may use a Book.
package contact

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
)

const (
	// callPause is the time between two calls of a member. After a failure it begins at a tick.
	callPause = 2 * time.Second
	// olderPause is that time for an older release, which logs a warning at each call.
	olderPause = 30 * time.Second
	// tick is how often Run looks for calls that are due.
	tick = 100 * time.Millisecond
	// callTimeout ends a call.
	callTimeout = 3 * time.Second
	// patience is how long a caller waits while this node calls it back.
	patience = 500 * time.Millisecond
	// lingering is how long a process that cannot be called counts as running after its last sign.
	lingering = callPause + callTimeout
	// tolerated is the number of failures in a row that mean nothing: a pause of this process fails a call.
	tolerated = 1
	// transferAfter is how long a leader is unfit before it gives way. By then the calls are its own, and
	// not those from before its election.
	transferAfter = callPause + time.Second
)

// Node is the local node. Before Book.Run, only Open and SetAside may be called.
type Node interface {
	// Open connects to an address, and begins the question unless an older release answers.
	Open(ctx context.Context, address string) (net.Conn, link.Hello, error)
	// Identify returns how the node at an address introduces itself, even if it has this node's ids.
	Identify(ctx context.Context, address string) (link.Hello, error)
	// Members returns the members by the newest entry. This node has the address that its log has for it.
	Members() []Member
	// State returns the state of the log. The Book adds its own fields.
	State() NodeState
	// Checksum returns that of the part of a range which the committed log has.
	Checksum(Range) Checksum
	// LastDroppedIndex returns the index of the last committed entry whose batch has not counted here, or 0.
	LastDroppedIndex() uint64
	// HasBatch reports whether the committed log has the batch of an entry.
	HasBatch(index uint64) bool
	// Removed reports whether a leader has said that this node is no longer a member.
	Removed() bool
	// SetAside ends this node's part in the quorum, also after a restart.
	SetAside(why string)
	// Verdict returns the reason of SetAside, or nothing.
	Verdict() string
	// EndVerdict undoes SetAside, if this is still the reason.
	EndVerdict(why string) error
	// MarkInUse makes Card.Brokers last, for as long as this node has its directory.
	MarkInUse()
	// Transfer lets another voter lead.
	Transfer(to raft.ServerID) error
}

// Member is a member of the quorum.
type Member struct {
	ID      raft.ServerID `json:"id"`
	Address string        `json:"address"`
	Voter   bool          `json:"voter"`
}

// Config has the settings of a Book.
type Config struct {
	Node        Node
	Address     string        // that this node advertises
	ProcessID   string        // the random id of this process, as in link.Hello
	ListedPeers []quorum.Peer // the other controllers that its settings name
	Logger      *slog.Logger
}

// Monitor has the latest evidence about each member.
type Monitor struct {
	Config
	self      raft.ServerID   // set by Run
	transport *link.Transport // set by Run
	running   chan struct{}   // closed by Run

	undecided atomic.Pointer[RestoreRank] // see Contest
	judging   atomic.Bool                 // see compare

	mu      sync.Mutex
	of      map[raft.ServerID]contact
	refused map[raft.ServerID]refusal
}

// contact is what the calls between this node and a member have shown.
type contact struct {
	began    time.Time // the latest call that has ended
	due      time.Time // the next one; far off during a call of Run
	err      error     // why the latest call has failed, or was refused
	back     string    // why that member's latest call of this node has failed
	failures int       // calls in a row with one of these two
	worked   bool      // there was a call with neither

	process string     // that has answered last at its address, or else has called; empty: none, or an older release
	heard   time.Time  // when that one has last answered or called
	copy    string     // another process that has claimed to be the one at that address
	knowsUs bool       // it has called this node, so it has this node's address
	card    *NodeState // of the latest call; nil: none
	differs *finding   // in the latest comparison; nil: nothing

	// twinProofs counts the calls in which the member has found another process at this node's address,
	// since it last accepted this node.
	twinProofs int
	// lastTwinProof is when the latest of those calls was counted.
	lastTwinProof time.Time
}

// noteProcess stores a sign of life of the member's process.
func (c *contact) noteProcess(process string) {
	c.process = process
	c.heard = time.Now()
}

// isRunning reports whether the member's process has given a sign of life lately.
func (c contact) isRunning() bool { return time.Since(c.heard) < lingering }

// works reports whether the two nodes can call each other.
func (c contact) works() bool { return c.worked && c.failures <= tolerated }

// New returns an empty Book. It answers questions at once, but admits nobody before Run.
func New(config Config) *Monitor {
	return &Monitor{
		Config: config, running: make(chan struct{}),
		of: map[raft.ServerID]contact{}, refused: map[raft.ServerID]refusal{},
	}
}

func (b *Monitor) get(id raft.ServerID) contact {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.of[id]
}

func (b *Monitor) update(id raft.ServerID, change func(*contact)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.of[id]
	change(&c)
	b.of[id] = c
}

// Run calls the members until ctx ends. start runs a function on a goroutine.
func (b *Monitor) Run(ctx context.Context, self raft.ServerID, transport *link.Transport, start func(func())) {
	b.self, b.transport = self, transport
	close(b.running)
	start(func() {
		ticker := time.NewTicker(tick)
		defer ticker.Stop()
		for fine := time.Now(); ; {
			for _, id := range b.due() {
				start(func() { b.callMember(ctx, id, false) })
			}
			if to, ok := b.betterLeader(); !ok {
				fine = time.Now()
			} else if time.Since(fine) > transferAfter {
				b.Logger.Warn("raftlog: this leader is cut off or has a full disk; transferring leadership", "to", string(to))
				_ = b.Node.Transfer(to) // it is tried again
				fine = time.Now()
			}
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
		}
	})
}

// others returns the members without this node, and the number of voters that make a majority.
func (b *Monitor) others() (others []Member, majority int) {
	voters := 0
	for _, m := range b.Node.Members() {
		if m.Voter {
			voters++
		}
		if m.ID != b.self {
			others = append(others, m)
		}
	}
	return others, voters/2 + 1
}

// due returns the members to call now.
func (b *Monitor) due() (ids []raft.ServerID) {
	if !b.isMember(b.self) || b.Node.Removed() {
		return nil
	}
	others, _ := b.others()
	now := time.Now()
	for _, m := range others {
		b.update(m.ID, func(c *contact) {
			if !now.Before(c.due) {
				c.due, ids = now.Add(olderPause), append(ids, m.ID)
			}
		})
	}
	return ids
}

// callMember calls a server at its address, and returns what is known afterwards. back marks a call for
// which that server waits. A call that the end of ctx cuts short shows nothing.
func (b *Monitor) callMember(ctx context.Context, id raft.ServerID, back bool) (now contact, ended bool) {
	began := time.Now()
	q := question{Back: back, Range: b.Node.Checksum(everything).Range, Dropped: b.Node.LastDroppedIndex()}
	peer, a, err := b.call(ctx, id, b.transport.Address(id), q)
	switch {
	case ctx.Err() != nil:
		return b.get(id), false
	case err != nil || a == nil:
	case a.Refusal != "":
		err = errors.New("it refuses this node: " + a.Refusal)
	case a.Aside:
		err = errCalleeAside
	}
	var was contact
	b.update(id, func(c *contact) {
		if was = *c; !began.Before(c.began) {
			c.note(began, peer, a, err)
		}
		if back && was.due.Before(c.due) { // it has not asked whether it can be called
			c.due = was.due
		}
		now = *c
	})
	// An answer without a process may follow a broken handshake, which must not end working connections.
	if was.process != now.process && now.process != "" {
		b.transport.HangUpOnOthers(id, now.process)
	}
	if a != nil && !back { // the member of a callback has not checked who runs at this node's address
		b.countTwinProof(ctx, id, a)
	}
	if was.works() && !now.works() {
		b.Logger.Warn("raftlog: calls between this node and a member fail", "node", string(id), "out", err, "in", now.back)
	}
	if err == nil && a != nil {
		b.learnFrom(id, a.NodeState)
		b.compare(ctx, id, q, a, !back)
	}
	return now, true
}

// note stores the outcome of a call. peer is empty unless the member has answered.
func (c *contact) note(began time.Time, peer link.Hello, a *answer, err error) {
	c.began, c.err, c.back, c.card = began, err, "", nil
	if a != nil {
		c.back, c.card = a.Back, &a.NodeState
	}
	if peer.From != "" {
		c.noteProcess(peer.Process)
	}
	pause := callPause
	if err != nil || c.back != "" {
		pause = min(tick<<min(c.failures, 10), callPause)
		c.failures++
	} else {
		c.failures, c.worked = 0, true
	}
	if err == nil && a == nil {
		pause = olderPause
	}
	c.due = time.Now().Add(pause)
}

// betterLeader returns a voter that is in contact with a majority and has a sound disk, if this node leads
// and lacks one of these. Brokers that connect anew would probably not reach a leader that is cut off.
func (b *Monitor) betterLeader() (best raft.ServerID, found bool) {
	own := b.Node.State()
	if own.Leader != b.self {
		return "", false
	}
	cutOff, index := !b.connected(), uint64(0)
	others, _ := b.others()
	for _, m := range others {
		c := b.get(m.ID)
		if !m.Voter || c.card == nil || !c.card.Connected || c.card.Aside || c.card.DiskFull || c.card.LastIndex <= index {
			continue
		}
		if cutOff && c.failures > tolerated || own.DiskFull && c.works() {
			best, found, index = m.ID, true, c.card.LastIndex
		}
	}
	return best, found
}

// connected reports whether this node can call, and be called by, a majority that includes itself.
func (b *Monitor) connected() bool {
	others, majority := b.others()
	return len(slices.DeleteFunc(others, func(m Member) bool { return !m.Voter || !b.get(m.ID).works() }))+1 >= majority
}

// Standing is what the calls have shown. Its maps have node ids, and the reasons as text.
type Standing struct {
	Connected bool             // it can call, and be called by, a majority
	Moving    bool             // see Book.AwaitsNewAddress
	Uncalled  map[int32]string // the voters that this node cannot call
	Unheard   map[int32]string // those that it can call, but that cannot call it
	Differing map[int32]string // those with another committed log
	Strangers []Stranger
}

// Standing returns the present evidence.
func (b *Monitor) Standing() Standing {
	s := Standing{
		Connected: b.connected(), Moving: b.AwaitsNewAddress(),
		Uncalled: map[int32]string{}, Unheard: map[int32]string{}, Differing: map[int32]string{},
	}
	others, _ := b.others()
	for _, m := range others {
		c, node := b.get(m.ID), nodeOf(m.ID)
		switch {
		case !m.Voter || c.works():
		case c.err != nil:
			s.Uncalled[node] = c.err.Error()
		case c.back != "":
			s.Unheard[node] = c.back
		}
		if c.differs != nil && c.err == nil {
			s.Differing[node] = c.differs.String()
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(b.refused)) {
		r := b.refused[id]
		if admitted := r.moves && sameAddress(r.Address, b.transport.Address(id)); !admitted && time.Since(r.at) < strangerShown {
			s.Strangers = append(s.Strangers, r.Stranger)
		}
	}
	return s
}
