package raftlog

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
	"yakt/raftlog/link"
	"yakt/raftlog/store"
	"yakt/records"
)

// Standing is what the calls between this node and the other members have shown.
type Standing = contact.Standing

// Stranger is a node with the ids of a member that is refused at its address.
type Stranger = contact.Stranger

// Standing returns the present evidence.
func (l *Log) Standing() Standing { return l.contacts.Standing() }

// DiskBlocked returns how long raft has waited for its present write, or 0.
func (l *Log) DiskBlocked() time.Duration { return l.store.Blocked() }

// Led reports whether a leader works with this node now. It waits briefly for a request of the leader,
// or as the leader for the responses of a majority.
func (l *Log) Led(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, leaderContactWindow/2)
	defer cancel()
	for since := time.Now(); ; {
		leader, _ := l.Leader()
		if _, leads := l.Leading(); leads && l.Confirmed(time.Since(since)) ||
			!leads && leader >= 0 && l.raft.LastContact().After(since) {
			return true
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return false
		}
	}
}

// leaderContactWindow is how long a follower counts as hearing its leader after a request.
const leaderContactWindow = time.Second

// contactNode is this node as package contact needs it.
type contactNode struct{ *Log }

var _ contact.Node = contactNode{}

// Open implements contact.Node.
func (n contactNode) Open(ctx context.Context, address string) (net.Conn, link.Hello, error) {
	c, peer, err := n.conns.Ask(ctx, address, n.hello())
	if err == nil && peer.Process != "" {
		if err = BeginQuestion(c, contact.RPCKind); err != nil {
			c.Close()
		}
	}
	return c, peer, err
}

// Identify implements contact.Node. It names no server id, because a node refuses a caller with its own.
func (n contactNode) Identify(ctx context.Context, address string) (link.Hello, error) {
	anonymous := n.hello()
	anonymous.From = ""
	c, peer, err := n.conns.Ask(ctx, address, anonymous)
	if err != nil {
		return link.Hello{}, err
	}
	c.Close()
	return peer, nil
}

// Members implements contact.Node.
func (n contactNode) Members() (all []contact.Member) {
	for _, m := range (localNode{n.Log}).Latest() {
		if m.ReplicaKey == n.self {
			m.Address = m.Configured
			if recorded := n.recordedAddress.Load(); recorded != nil {
				m.Address = *recorded
			}
		}
		all = append(all, contact.Member{ID: serverID(m.ReplicaKey), Address: m.Address, Voter: m.Voter})
	}
	return all
}

// State implements contact.Node.
func (n contactNode) State() contact.NodeState {
	self := localNode{n.Log}
	committed := n.commitIndex() // before the term, see contact.NodeState.CommitIndex
	card := contact.NodeState{Term: self.Term(), Replayed: n.Replayed(), DiskFull: n.Full()}
	card.CommitIndex = committed
	card.Applied = n.offsets.extent()
	card.LastIndex, card.LastTerm = self.LastEntry()
	if _, leads := n.Leading(); leads {
		card.Leader = self.ID()
	} else if _, id := n.raft.LeaderWithID(); time.Since(n.raft.LastContact()) < leaderContactWindow && n.Verdict() == "" {
		card.Leader = id
	}
	var since int64
	if card.Restored = n.restoreRank; n.restoreRank != nil {
		since = n.restoreRank.Offset
	}
	card.UsedByBroker = n.usedByBroker.Load() || n.config.HasBrokers != nil && n.config.HasBrokers(since)
	return card
}

// MarkInUse implements contact.Node.
func (n contactNode) MarkInUse() {
	if !n.usedByBroker.Swap(true) {
		_ = n.store.SetValue(store.KeyInUse, []byte(n.self.DirectoryID.String())) // a failure ends the process
	}
}

// Checksum implements contact.Node.
func (n contactNode) Checksum(r contact.Range) contact.Checksum { return n.offsets.checksum(r) }

// LastDroppedIndex implements contact.Node.
func (n contactNode) LastDroppedIndex() uint64 { return n.lastDroppedIndex.Load() }

// HasBatch implements contact.Node.
func (n contactNode) HasBatch(index uint64) bool { return n.offsets.has(index) }

// Removed implements contact.Node.
func (n contactNode) Removed() bool { return n.quorum.Removed() }

// Transfer implements contact.Node.
func (n contactNode) Transfer(to raft.ServerID) error {
	key, err := records.ParseReplicaKey(string(to))
	if err != nil {
		return err
	}
	return localNode{n.Log}.Transfer(key)
}

// changeAddress is quorum.Config.Move.
func (l *Log) changeAddress(ctx context.Context, server records.ReplicaKey, address string, ordered bool) error {
	claim := contact.ByAnnouncement
	if ordered {
		claim = contact.ByOperator
	}
	return l.contacts.ChangeAddress(ctx, serverID(server), address, claim)
}

// Verdict returns why the directory of this node must be set aside, or nothing. Such a node does not
// lead, vote or replicate, and it takes no snapshot, so its log stays as it is.
func (l *Log) Verdict() string {
	if why := l.verdict.Load(); why != nil {
		return *why
	}
	return ""
}

// SetAside implements contact.Node. The verdict is stored with the directory id, so a recovery ends it.
func (n contactNode) SetAside(why string) {
	if !n.adoptVerdict(why) {
		return
	}
	n.conns.HangUp()
	n.wakeWaiters()
	n.wakeNotifier()
	_ = n.store.SetValue(store.KeyVerdict, []byte(n.self.DirectoryID.String()+why)) // a failure ends the process
}

// loadVerdict reads what SetAside and MarkInUse have stored.
func (l *Log) loadVerdict() error {
	used, _ := l.store.Value(store.KeyInUse) // the next call reports a damaged store
	l.usedByBroker.Store(string(used) == l.self.DirectoryID.String())
	stored, err := l.store.Value(store.KeyVerdict)
	if why, own := strings.CutPrefix(string(stored), l.self.DirectoryID.String()); own {
		l.adoptVerdict(why)
	}
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}

// adoptVerdict reports whether a verdict is the first one.
func (l *Log) adoptVerdict(why string) bool {
	first := l.verdict.CompareAndSwap(nil, &why)
	if first {
		l.logger.Error("raftlog: this node takes no part in its quorum", "why", why, "advice",
			fmt.Sprintf("see CONTROLLER_SET_ASIDE in docs/health.md, and never delete %s", l.config.Dir))
	}
	return first
}

// contest lets a restored node that has never led agree with its rivals. It begins to accept connections.
func (l *Log) contest() (err error) {
	var origin records.Origin
	// A take-over has listed its voters, and has agreed with them on the log.
	if len(l.config.Peers) > 0 && l.termAtOpen >= records.RestoredGap && l.identity.Listed == "" && l.Verdict() == "" {
		if origin, err = l.origin(); err != nil {
			return fmt.Errorf("raftlog: find the origin of the log: %w", err)
		}
	}
	if origin.Epoch > 0 {
		l.restoreRank = &contact.RestoreRank{Offset: origin.Offset, ID: serverID(l.self)}
	}
	if l.restoreRank == nil || origin.Epoch != l.termAtOpen {
		l.listen(l.hello())
		return nil
	}
	l.contacts.MarkUndecided(*l.restoreRank)
	l.listen(l.hello())
	l.config.Awaits("this node was restored, and waits for a controller in its settings that is starting too")
	defer l.config.Awaits("")
	return l.contacts.ResolveRestoreConflict(l.config.Context)
}
