package raftlog

// This file tells the controller who the members of the quorum are, and takes its requests to add or remove one
// (KIP-853). A member is a node id together with a directory id. It is a voter, or a non-voter that still catches up.
//
// raft keeps the members in configuration entries. The "committed" members are those of the last such entry that was
// applied. The "latest" members are those of the newest one in the log, which raft obeys before it is committed.

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/quorum"
	"yakt/records"
)

// maxKRaftVersion is the highest kraft.version that each voter is said to support. Version 1 has the voters in the log.
const maxKRaftVersion = 1

// serverID returns raft's name for a member.
func serverID(key records.ReplicaKey) raft.ServerID { return raft.ServerID(key.String()) }

// setMembers stores a committed configuration with the index of its entry, and tells those who watch the members.
func (l *Log) setMembers(configuration raft.Configuration, index uint64) {
	l.mu.Lock()
	former := l.members.Servers
	l.members = configuration
	l.membersVersion = index
	l.mu.Unlock()

	// A removed server may have been admitted only because it was a member.
	for _, server := range former {
		isSame := func(member raft.Server) bool { return member.ID == server.ID }
		if !slices.ContainsFunc(configuration.Servers, isSame) {
			l.conns.HangUpOn(server.ID)
		}
	}

	l.quorum.Changed()
	l.wakeNotifier()
}

// Voters returns the committed voters with their current addresses. Each has one endpoint, named
// Config.ListenerName. A node outside the quorum returns the members that it knows, so that a
// client finds them. Notify reports changes.
func (l *Log) Voters() []records.Voter {
	members, _ := localNode{l}.Members()
	if !l.Member() {
		members = l.otherMembers()
	}
	return l.votersAmong(members)
}

// LatestVoters is Voters by the newest entry of the log, which need not be committed. After a start,
// nothing beyond the snapshot counts as committed until there is a leader.
func (l *Log) LatestVoters() []records.Voter { return l.votersAmong(localNode{l}.Latest()) }

// votersAmong returns the members that vote, in the form of Kafka's records. It logs and leaves out a voter whose
// address is malformed.
func (l *Log) votersAmong(members []quorum.Member) []records.Voter {
	var voters []records.Voter
	for _, member := range members {
		if !member.Voter {
			continue
		}
		host, port, err := splitHostPort(member.Address)
		if err != nil {
			l.logger.Error("raftlog: a voter's address is not HOST:PORT, "+
				"so clients and brokers are not told of that voter", "node", member.String(), "err", err)
			continue
		}

		voters = append(voters, records.Voter{
			ID:          member.ID,
			DirectoryID: member.DirectoryID,
			MaxKRaft:    maxKRaftVersion,
			Endpoints:   []records.VoterEndpoint{{Name: l.config.ListenerName, Host: host, Port: port}},
		})
	}
	return voters
}

// otherMembers returns the latest members without this node. Before the first entry these are the configured
// peers.
func (l *Log) otherMembers() []quorum.Member {
	latest := localNode{l}.Latest()
	if len(latest) == 0 {
		return peersAsVoters(l.config.Peers)
	}

	var others []quorum.Member
	for _, member := range latest {
		if member.ReplicaKey != l.self {
			others = append(others, member)
		}
	}
	return others
}

// peersAsVoters returns the peers whose node ids are known, as voters without directory ids.
func peersAsVoters(peers []Peer) []quorum.Member {
	var voters []quorum.Member
	for _, peer := range peers {
		if peer.NodeID == AnyNode {
			continue
		}
		key := records.ReplicaKey{ID: peer.NodeID}
		voters = append(voters, quorum.Member{ReplicaKey: key, Address: peer.Addr, Voter: true})
	}
	return voters
}

// Member reports whether this node is a member by the newest entry in its log. It is false if a
// leader has said that the node was removed, because the node may have missed that entry.
func (l *Log) Member() bool {
	self := serverID(l.self)
	isSelf := func(server raft.Server) bool { return server.ID == self }
	isListed := slices.ContainsFunc(localNode{l}.Servers(), isSelf)
	return isListed && !l.quorum.Removed()
}

// MayStand reports whether this node counts itself a voter, and so would stand for election. It goes by its own log, which
// may differ from the leader's list.
func (l *Log) MayStand() bool { return l.transport.MayStand() }

// Progress calls f for each member, this node included, while this node leads.
//
// end is an offset. The member has every committed record below it. It is at least StartOffset, or
// 0 if no response of this epoch shows its entries. answered is the member's last response.
// caughtUp is the last request whose response showed that it had everything. Both are zero if there
// was none in this epoch.
func (l *Log) Progress(f func(node int32, directory records.UUID, voter bool, end int64,
	answered, caughtUp time.Time)) {
	members, _ := localNode{l}.Members()
	for _, member := range members {
		if member.ReplicaKey == l.self {
			now := time.Now()
			f(member.ID, member.DirectoryID, member.Voter, l.EndOffset(), now, now)
			continue
		}

		// Match is the index of the last entry that the member is known to have.
		progress, _ := l.transport.Progress(serverID(member.ReplicaKey))
		var end int64
		if progress.Match > 0 {
			end = l.offsets.endAt(progress.Match)
		}
		f(member.ID, member.DirectoryID, member.Voter, end, progress.Answered, progress.CaughtUp)
	}
}

// A SnapshotTransfer is a snapshot that the leader is sending to a member. Once all bytes are sent, the member loads it.
type SnapshotTransfer struct {
	Sent int64 `json:"sentBytes"`
	Size int64 `json:"sizeBytes"`
}

// SnapshotTransfers returns the transfers of this leader that are under way, by node id.
func (l *Log) SnapshotTransfers() map[int32]SnapshotTransfer {
	transfers := map[int32]SnapshotTransfer{}
	for _, member := range (localNode{l}).Latest() {
		progress, _ := l.transport.Progress(serverID(member.ReplicaKey))
		if progress.SnapshotSize > 0 {
			transfers[member.ID] = SnapshotTransfer{Sent: progress.SnapshotSent, Size: progress.SnapshotSize}
		}
	}
	return transfers
}

// IncomingSnapshot returns the transfer of the snapshot that this node is receiving or loading, if any.
func (l *Log) IncomingSnapshot() (_ SnapshotTransfer, found bool) {
	received, size := l.transport.IncomingSnapshot()
	return SnapshotTransfer{Sent: received, Size: size}, size > 0
}

// AddVoter adds a running node as a non-voter and returns when that is committed. The node votes
// once it has caught up. A node that is a member already gets this address instead, unless it lacks entries that it
// has acknowledged. The error is os.ErrInvalid if a retry cannot succeed.
func (l *Log) AddVoter(ctx context.Context, id int32, directory records.UUID, address string) error {
	// The operator may know the node under another name than the one that it advertises.
	address = l.askAdvertisedAddress(ctx, address)
	return l.quorum.Add(ctx, records.ReplicaKey{ID: id, DirectoryID: directory}, address)
}

// askAdvertisedAddress dials an address, and returns the one that the node there advertises. It returns the given
// address if no node answers.
func (l *Log) askAdvertisedAddress(ctx context.Context, address string) string {
	conn, peer, err := l.conns.Ask(ctx, address, l.hello())
	if err != nil {
		return address
	}
	conn.Close()
	return peer.Address
}

// RemoveVoter removes a member and returns when that is committed. The error is os.ErrInvalid if
// another attempt is of no use. A leader that is to remove itself transfers leadership and returns
// an error; ask the next leader then. It also ends the seat of the node id, even if that is vacant; see Seats.
func (l *Log) RemoveVoter(ctx context.Context, id int32, directory records.UUID) error {
	if _, leads := l.Leading(); leads && l.endVacantSeat(id) {
		return nil
	}

	if err := l.quorum.Remove(ctx, records.ReplicaKey{ID: id, DirectoryID: directory}); err != nil {
		return err
	}
	l.endVacantSeat(id)
	return nil
}

// splitHostPort splits an address whose port must be a number.
func splitHostPort(address string) (host string, port uint16, err error) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, fmt.Errorf("raftlog: address %q: %w", address, err)
	}

	number, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("raftlog: address %q: %w", address, err)
	}
	return host, uint16(number), nil
}
