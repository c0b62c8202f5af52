package raftlog

// Beside raft's RPCs, the members call each other every two seconds. Package contact makes those calls. They show which
// process runs at each member's address, whether calls work both ways, and whether the logs agree. This file gives that
// package what it needs of this node, and tells the caller of the log how well the node is in contact.

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
	"yakt/raftlog/internal/protocol/rpckind"
	"yakt/raftlog/link"
	"yakt/records"
	"yakt/records/sleep"
)

const (
	// leaderContactWindow is how long a follower counts as hearing its leader after a request.
	leaderContactWindow = time.Second
	// ledTimeout is how long Led waits for a sign of the leader.
	ledTimeout = leaderContactWindow / 2
	// ledPollInterval is how often it looks for one.
	ledPollInterval = 10 * time.Millisecond
)

// Standing is what the calls between this node and the other members have shown.
type Standing = contact.Standing

// Stranger is a node with the ids of a member that is refused at its address.
type Stranger = contact.Stranger

// Standing returns what those calls have shown so far.
func (l *Log) Standing() Standing { return l.contacts.Standing() }

// MayBeCutOff reports whether calls between this node and a majority of the voters fail, or have stopped arriving.
// It says so some seconds before Standing does, and may be wrong.
func (l *Log) MayBeCutOff() bool { return l.contacts.MayBeCutOff() }

// DiskBlocked returns how long the present write has waited for the disk, or 0.
func (l *Log) DiskBlocked() time.Duration {
	waited := l.store.Blocked()
	// A network file system that hangs already blocks the check before the write.
	if since := l.disk.proposerWaitsSince.Load(); since != nil {
		waited = max(waited, time.Since(*since))
	}
	return waited
}

// Led reports whether a leader works with this node now. It waits briefly for a request of the leader,
// or as the leader for the responses of a majority.
func (l *Log) Led(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, ledTimeout)
	defer cancel()

	start := time.Now()
	for !l.ledSince(start) {
		if !sleep.For(ctx, ledPollInterval) {
			return false
		}
	}
	return true
}

// ledSince reports whether this node has heard its leader since a time, or as the leader has heard a majority.
func (l *Log) ledSince(since time.Time) bool {
	leader, _ := l.Leader()
	_, leads := l.Leading()
	if leads {
		return l.Confirmed(time.Since(since))
	}
	return leader >= 0 && l.raft.LastContact().After(since)
}

// changeAddress is quorum.Config.Move. It gives a member another address, or returns why it may not have it: a copy of
// the member's directory has the same ids, and must not take its place.
func (l *Log) changeAddress(ctx context.Context, member records.ReplicaKey, address string, byOperator bool) error {
	source := contact.ByAnnouncement
	if byOperator {
		source = contact.ByOperator
	}
	return l.contacts.ChangeAddress(ctx, serverID(member), address, source)
}

// contactNode is this node as package contact needs it. Some of its methods are in the files of their topics.
type contactNode struct{ log *Log }

var _ contact.Node = contactNode{}

// Open implements contact.Node. It dials an address and begins the RPC of package contact.
func (n contactNode) Open(ctx context.Context, address string) (net.Conn, link.Hello, error) {
	conn, peer, err := n.log.conns.Ask(ctx, address, n.log.hello())
	if err != nil {
		return conn, peer, err
	}

	err = BeginRPC(conn, rpckind.Contact)
	if err != nil {
		conn.Close()
	}
	return conn, peer, err
}

// Identify implements contact.Node. It returns how the node at an address introduces itself.
func (n contactNode) Identify(ctx context.Context, address string) (link.Hello, error) {
	// That may be this node or a copy of it, and a node refuses a caller with its own server id. So none is named.
	anonymous := n.log.hello()
	anonymous.From = ""

	conn, peer, err := n.log.conns.Ask(ctx, address, anonymous)
	if err != nil {
		return link.Hello{}, err
	}
	conn.Close()
	return peer, nil
}

// Members implements contact.Node. It returns the members by the newest configuration. This node has the address that
// its log has for it, and not the one that it advertises, so that a move shows.
func (n contactNode) Members() []contact.Member {
	latest := localNode(n).Latest()

	var members []contact.Member
	for _, member := range latest {
		address := member.Address
		if member.ReplicaKey == n.log.self {
			address = n.ownAddressInLog(member.Configured)
		}
		members = append(members, contact.Member{ID: serverID(member.ReplicaKey), Address: address, Voter: member.Voter})
	}
	return members
}

// ownAddressInLog returns this node's address in the KRaftVoters records. Without one it returns the address in raft's
// configuration.
func (n contactNode) ownAddressInLog(configured string) string {
	recorded := n.log.recordedAddress.Load()
	if recorded == nil {
		return configured
	}
	return *recorded
}

// State implements contact.Node. It returns what this node tells the others about its log.
func (n contactNode) State() contact.NodeState {
	l := n.log
	var state contact.NodeState

	// The others rely on that entry having been committed in Term or an earlier term. So the term is read second.
	state.CommitIndex = l.commitIndex()
	state.Term = l.raft.CurrentTerm()

	state.Replayed = l.Replayed()
	state.DiskFull = l.DiskLow()
	state.Applied = l.offsets.extent()
	state.LastIndex, state.LastTerm = localNode{l}.LastEntry()
	state.Leader = n.liveLeader()
	state.Superseded = l.superseded.all()
	state.Restored = l.restoreRank
	state.UsedByBroker = n.usedByBroker()
	return state
}

// liveLeader returns this node if it leads, or else a leader that it has just heard. It returns "" without one, and on
// a node that is quarantined.
func (n contactNode) liveLeader() raft.ServerID {
	l := n.log
	_, leads := l.Leading()
	if leads {
		return serverID(l.self)
	}

	_, leader := l.raft.LeaderWithID()
	justHeard := time.Since(l.raft.LastContact()) < leaderContactWindow
	if justHeard && l.QuarantineReason() == "" {
		return leader
	}
	return ""
}

// Checksum implements contact.Node. It returns the checksum of the part of a range that the committed log has.
func (n contactNode) Checksum(asked contact.Range) contact.Checksum {
	return n.log.offsets.checksum(asked)
}

// LastDroppedIndex implements contact.Node. It returns the last committed entry whose batch this node has left out of
// the metadata log, or 0.
func (n contactNode) LastDroppedIndex() uint64 { return n.log.lastDroppedIndex.Load() }

// HasBatch implements contact.Node. It reports whether the metadata log has the batch of an entry.
func (n contactNode) HasBatch(index uint64) bool { return n.log.offsets.has(index) }

// Removed implements contact.Node. It reports whether a leader has said that this node is no longer a member.
func (n contactNode) Removed() bool { return n.log.quorum.Removed() }

// HasLeader implements contact.Node.
func (n contactNode) HasLeader() bool { return n.log.HasLeader() }

// Transfer implements contact.Node. It hands this node's leadership to another voter.
func (n contactNode) Transfer(to raft.ServerID) error {
	successor, err := records.ParseReplicaKey(string(to))
	if err != nil {
		return err
	}
	return localNode(n).Transfer(successor)
}

// Add implements contact.Node. It makes a server a non-voter, with all checks of an operator's addition.
func (n contactNode) Add(ctx context.Context, id raft.ServerID, address string) error {
	server, err := records.ParseReplicaKey(string(id))
	if err != nil {
		return err
	}
	return n.log.quorum.Add(ctx, server, address)
}
