package contact

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
)

// RPCKind is the kind of the question, see raftlog.BeginQuestion. It and its answer are JSON.
const RPCKind = 162

// maxMessage leaves room for 255 members.
const maxMessage = 256 << 10

// padding makes each message larger than one packet, so a link that drops large packets fails the call.
var padding = strings.Repeat(" ", 4<<10)

// errStarting is the failure of a call of a node whose log is not open yet.
var errStarting = errors.New("it is starting")

type question struct {
	Back    bool   `json:"back"` // the receiver has called, and waits for this call; so it must not call again
	Range   Range  `json:"range"`
	Dropped uint64 `json:"dropped"` // see Node.Dropped

	// Confirm is an address at which the caller has reached the receiver, although that advertises
	// another one. The receiver checks whether it reaches itself there.
	Confirm string `json:"confirm,omitempty"`
}

type answer struct {
	NodeState
	Refusal  string   `json:"refusal"` // why the caller does not count as a member
	Back     string   `json:"back"`    // why the latest call of the caller has failed
	Checksum Checksum `json:"checksum"`
	Counts   bool     `json:"counts"` // the batch that the caller has dropped

	// Confirmed is set if this process has reached itself at the address in question.Confirm.
	Confirmed bool `json:"confirmed,omitempty"`
	// TwinSeenNow is set if this node has reached another process at the caller's address during this call.
	TwinSeenNow bool `json:"twinSeenNow,omitempty"`
	// Acknowledged is the last entry that the member with the caller's ids has stored. Only a leader knows it.
	Acknowledged uint64 `json:"acknowledged,omitempty"`
}

// NodeState is what a node says about itself.
type NodeState struct {
	Members      []Member      `json:"members"` // see Node.Members
	Leader       raft.ServerID `json:"leader"`  // that it has just heard, or itself; empty: none
	Term         uint64        `json:"term"`
	LastIndex    uint64        `json:"index"` // of its last entry
	LastTerm     uint64        `json:"lastTerm"`
	Replayed     bool          `json:"replayed"`
	DiskFull     bool          `json:"full"`     // its disk is nearly full
	UsedByBroker bool          `json:"brokers"`  // one has used it; that never reverts while it is alone
	Restored     *RestoreRank  `json:"restored"` // nil: its log has not been restored
	Listed       []string      `json:"listed"`   // the addresses in its settings

	// CommitIndex is the last entry that it knows to be committed, in Term or an earlier one.
	CommitIndex uint64 `json:"committed"`
	// Applied says how far it has applied its log.
	Applied Extent `json:"applied"`

	Starting  bool `json:"starting"`  // no other field above has a value, except Restored if it is Undecided
	Undecided bool `json:"undecided"` // see Contest
	Aside     bool `json:"aside"`
	Connected bool `json:"connected"`
	Twin      bool `json:"twin"` // it reaches another process at the caller's address
}

// address returns where the node has a member, or nothing.
func (c NodeState) address(id raft.ServerID) string {
	for _, m := range c.Members {
		if m.ID == id {
			return m.Address
		}
	}
	return ""
}

// hasLogAsNewAs compares the last entries of two nodes, as an election does.
func (c NodeState) hasLogAsNewAs(other NodeState) bool {
	if c.LastTerm != other.LastTerm {
		return c.LastTerm > other.LastTerm
	}
	return c.LastIndex >= other.LastIndex
}

// ask asks whichever node runs at an address. The answer is nil if that is an older release.
func (b *Monitor) ask(ctx context.Context, address string, q question) (link.Hello, *answer, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, peer, err := b.Node.Open(ctx, address)
	if err != nil {
		return link.Hello{}, nil, err
	}
	defer c.Close()
	if peer.Process == "" {
		return peer, nil, nil
	}
	defer context.AfterFunc(ctx, func() { c.Close() })()
	a := new(answer)
	if err = write(c, q); err == nil {
		err = json.NewDecoder(io.LimitReader(c, maxMessage)).Decode(a)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return peer, nil, errors.New("it accepts connections, but a message of 4 KiB gets no answer; check the MTU")
	case err != nil:
		return peer, nil, err
	}
	return peer, a, nil
}

// call is ask for a server that must advertise this address, and have an open log. The Hello is empty
// if another one answers.
func (b *Monitor) call(
	ctx context.Context, id raft.ServerID, address string, q question,
) (link.Hello, *answer, error) {
	peer, a, err := b.ask(ctx, address, q)
	switch {
	case peer.From == "" && err != nil:
		return link.Hello{}, nil, err
	case peer.From != id:
		return link.Hello{}, nil, fmt.Errorf("node %s answers there", peer.From)
	case advertises(peer, address) != nil:
		return link.Hello{}, nil, advertises(peer, address)
	case a != nil && a.Starting:
		return peer, nil, errStarting
	}
	return peer, a, err
}

// write sends a message. The padding comes first, so that the reader needs it.
func write[Message question | answer](c net.Conn, m Message) error {
	text, err := json.Marshal(m)
	if err == nil {
		_, err = c.Write(append([]byte(padding), text...))
	}
	return err
}

// ServeRPC reads the rest of the question, and answers it.
func (b *Monitor) ServeRPC(ctx context.Context, c net.Conn, from link.Hello) {
	var q question
	if json.NewDecoder(io.LimitReader(c, maxMessage)).Decode(&q) == nil {
		_ = write(c, b.answer(ctx, q, from)) // the caller asks again
	}
}

func (b *Monitor) answer(ctx context.Context, q question, from link.Hello) answer {
	if err := from.Sender.Stranger; err != nil {
		return answer{Refusal: err.Error()}
	}
	select {
	case <-b.running:
	default:
		rank := b.undecided.Load()
		return answer{NodeState: NodeState{Starting: true, Undecided: rank != nil, Restored: rank}}
	}
	var a answer
	refusal := b.recognize(ctx, from, !q.Back)
	if refusal != nil {
		a.Refusal = refusal.Error()
	} else if !q.Back {
		a.Back = b.callBack(ctx, from.From)
	}
	if q.Confirm != "" {
		a.Confirmed = b.identify(ctx, q.Confirm).Process == b.ProcessID
	}
	a.NodeState, a.Checksum, a.Counts = b.card(), b.Node.Checksum(q.Range), b.Node.HasBatch(q.Dropped)
	var twin twinError
	a.Twin = errors.As(refusal, &twin)
	a.TwinSeenNow = twin.seenNow
	progress, _ := b.transport.Progress(from.From)
	a.Acknowledged = progress.Match
	return a
}

// callBack returns why this node cannot call a member that has just called it, or nothing.
func (b *Monitor) callBack(ctx context.Context, id raft.ServerID) string {
	c := b.get(id)
	if c.err != nil || c.back != "" {
		c, _ = b.refresh(ctx, id, patience)
	}
	if c.err == nil || errors.Is(c.err, errStarting) {
		return ""
	}
	return c.err.Error()
}

func (b *Monitor) card() NodeState {
	card := b.Node.State()
	card.Members, card.Aside, card.Connected = b.Node.Members(), b.Node.Verdict() != "", b.connected()
	for _, p := range b.ListedPeers {
		card.Listed = append(card.Listed, p.Addr)
	}
	return card
}
