package raftlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/raftlog/store"
	"yakt/records"
)

// changeTimeout is how long a change of the members may wait for the one before it.
const changeTimeout = 5 * time.Second

// localNode is this node as link and quorum need it.
type localNode struct{ log *Log }

var (
	_ link.Node      = localNode{}
	_ quorum.Log     = localNode{}
	_ quorum.Network = localNode{}
)

func serverID(key records.ReplicaKey) raft.ServerID { return raft.ServerID(key.String()) }

// setMembers stores a committed configuration.
func (l *Log) setMembers(c raft.Configuration, index uint64) {
	l.mu.Lock()
	l.members, l.membersVersion = c, index
	l.mu.Unlock()
	l.quorum.Changed()
	l.wakeNotifier()
}

// Voters returns the committed voters with their current addresses. Each has one endpoint, named
// Config.ListenerName. A node outside the quorum returns the members that it knows, so that a
// client finds them. Notify reports changes.
func (l *Log) Voters() []records.Voter {
	members, _ := localNode{l}.Members()
	if !l.Member() {
		members = localNode{l}.others()
	}
	return l.votersAmong(members)
}

// LatestVoters is Voters by the newest entry of the log, which need not be committed. After a start,
// nothing beyond the snapshot counts as committed until there is a leader.
func (l *Log) LatestVoters() []records.Voter { return l.votersAmong(localNode{l}.Latest()) }

func (l *Log) votersAmong(members []quorum.Member) []records.Voter {
	var voters []records.Voter
	for _, m := range members {
		if !m.Voter {
			continue
		}
		host, port, err := splitHostPort(m.Address)
		if err != nil {
			l.logger.Error("raftlog: voter without a usable address", "node", m.String(), "err", err)
			continue
		}
		endpoint := records.VoterEndpoint{Name: l.config.ListenerName, Host: host, Port: port}
		voters = append(voters, records.Voter{
			ID: m.ID, DirectoryID: m.DirectoryID, MaxKRaft: 1, Endpoints: []records.VoterEndpoint{endpoint},
		})
	}
	return voters
}

// others returns the members without this node. Before the first entry these are the configured
// peers.
func (n localNode) others() (others []quorum.Member) {
	latest := n.Latest()
	if len(latest) == 0 {
		for _, p := range n.log.config.Peers {
			if p.NodeID != AnyNode {
				key := records.ReplicaKey{ID: p.NodeID}
				others = append(others, quorum.Member{ReplicaKey: key, Address: p.Addr, Voter: true})
			}
		}
	}
	for _, m := range latest {
		if m.ReplicaKey != n.log.self {
			others = append(others, m)
		}
	}
	return others
}

// Member reports whether this node is a member by the newest entry in its log. It is false if a
// leader has said that the node was removed, because the node may have missed that entry.
func (l *Log) Member() bool {
	self := serverID(l.self)
	return slices.ContainsFunc(localNode{l}.Servers(), func(s raft.Server) bool { return s.ID == self }) && !l.quorum.Removed()
}

// Progress calls f for each member, this node included, while this node leads.
//
// end is an offset. The member has every committed record below it. It is at least StartOffset, or
// 0 if no response of this epoch shows its entries. answered is the member's last response.
// caughtUp is the last request whose response showed that it had everything. Both are zero if there
// was none in this epoch.
func (l *Log) Progress(f func(node int32, directory records.UUID, voter bool, end int64,
	answered, caughtUp time.Time)) {
	members, _ := localNode{l}.Members()
	for _, m := range members {
		if m.ReplicaKey == l.self {
			now := time.Now()
			f(m.ID, m.DirectoryID, m.Voter, l.EndOffset(), now, now)
			continue
		}
		p, _ := l.transport.Progress(serverID(m.ReplicaKey))
		end := int64(0)
		if p.Match > 0 {
			end = l.offsets.endAt(p.Match)
		}
		f(m.ID, m.DirectoryID, m.Voter, end, p.Answered, p.CaughtUp)
	}
}

// AddVoter adds a running node as a non-voter and returns when that is committed. The node votes
// once it has caught up. A member gets this address instead, unless it lacks entries that it has
// acknowledged. The error is os.ErrInvalid if a retry cannot succeed.
func (l *Log) AddVoter(ctx context.Context, id int32, directory records.UUID, address string) error {
	// The operator may know the node under another name than the one that it advertises.
	if c, peer, err := l.conns.Ask(ctx, address, l.hello()); err == nil {
		c.Close()
		address = cmp.Or(peer.Address, address)
	}
	return l.quorum.Add(ctx, records.ReplicaKey{ID: id, DirectoryID: directory}, address)
}

// RemoveVoter removes a member and returns when that is committed. The error is os.ErrInvalid if
// another attempt is of no use. A leader that is to remove itself transfers leadership and returns
// an error; ask the next leader then.
func (l *Log) RemoveVoter(ctx context.Context, id int32, directory records.UUID) error {
	return l.quorum.Remove(ctx, records.ReplicaKey{ID: id, DirectoryID: directory})
}

// Resign lets another voter lead, if one can. It returns when the next leader is known, or the
// transfer has failed. Close does it too; a server calls it before it stops serving requests.
func (l *Log) Resign() {
	defer time.AfterFunc(stopTimeout, l.abandonWithoutMajority).Stop()
	l.resign()
}

func splitHostPort(address string) (host string, port uint16, err error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, fmt.Errorf("raftlog: address %q: %w", address, err)
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("raftlog: address %q: %w", address, err)
	}
	return host, uint16(n), nil
}

// ID implements link.Node.
func (n localNode) ID() raft.ServerID { return serverID(n.log.self) }

// Leading implements link.Node and quorum.Log.
func (n localNode) Leading() (term int32, leads bool) { return n.log.Leading() }

// Term implements link.Node.
func (n localNode) Term() uint64 { return n.log.raft.CurrentTerm() }

// CheckTerm implements link.Node.
func (n localNode) CheckTerm(term uint64) error { return store.CheckTerm(term, time.Now()) }

// Servers implements link.Node.
func (n localNode) Servers() []raft.Server {
	return n.log.raft.GetConfiguration().Configuration().Servers
}

// LastLeader implements link.Node.
func (n localNode) LastLeader() (raft.ServerID, int32) {
	id, epoch := n.log.published.latest()
	for _, m := range n.Latest() {
		if m.ID == id {
			return serverID(m.ReplicaKey), epoch
		}
	}
	return "", 0
}

// LastIndex implements link.Node and quorum.Log.
func (n localNode) LastIndex() uint64 {
	last, _ := n.log.store.LastIndex()
	return last
}

// LastEntry implements link.Node. An unreadable entry gets a term that no candidate reaches.
func (n localNode) LastEntry() (index, term uint64) {
	index = n.log.raft.LastIndex()
	if index == 0 {
		return 0, 0
	}
	var e raft.Log
	if err := n.log.store.Entry(index, &e); err == nil {
		return index, e.Term
	}
	if c, ok := n.log.snapshots.Newest(); ok && c.Row.Index == index {
		return index, c.Row.Term
	}
	return index, math.MaxUint64
}

// Removed implements link.Node.
func (n localNode) Removed() bool { return n.log.quorum.Removed() || n.log.Verdict() != "" }

// DiskHangs implements link.Node. It reports whether raft has waited for one write for half of
// LeaderTimeout. A leader then sends nothing, and the others notice that during the second half. Its
// heartbeats come from another goroutine than the blocked one. They would keep the others from
// electing a node that can write.
func (n localNode) DiskHangs() bool {
	l := n.log
	waited := l.store.Blocked()
	hangs := waited > l.config.LeaderTimeout/2
	was := l.diskHangs.Swap(hangs)
	if hangs && !was {
		l.logger.Warn("raftlog: disk hangs; another node may be elected", "dir", l.config.Dir, "for", waited)
	}
	return hangs
}

// Moved implements link.Node. The active controller then writes the new address to the log.
func (n localNode) Moved(server raft.ServerID, address string) {
	n.log.logger.Info("raftlog: member runs at another address", "node", string(server), "address", address)
	n.log.wakeNotifier()
}

// Heard implements link.Node.
func (n localNode) Heard(leader raft.ServerID, address string, term uint64) {
	key, err := records.ParseReplicaKey(string(leader))
	if err != nil {
		n.log.logger.Error("raftlog: leader without a server id", "err", err)
		return
	}
	if id, epoch := n.log.Leader(); id == key.ID && epoch == int32(term) {
		return
	}
	n.log.transport.Learn(leader, address) // first, because a broker keeps the first address that it gets for an epoch
	n.log.publish(key.ID, int32(term))
}

// Leader implements quorum.Log.
func (n localNode) Leader() (id, epoch int32) { return n.log.Leader() }

// LastContact implements quorum.Log.
func (n localNode) LastContact() time.Time { return n.log.raft.LastContact() }

// Confirm implements quorum.Log.
func (n localNode) Confirm() error { return n.log.confirm() }

// Members implements quorum.Log.
func (n localNode) Members() ([]quorum.Member, uint64) {
	n.log.mu.Lock()
	committed, version := n.log.members, n.log.membersVersion
	n.log.mu.Unlock()
	return n.members(committed.Servers), version
}

// Latest implements quorum.Log.
func (n localNode) Latest() []quorum.Member { return n.members(n.Servers()) }

func (n localNode) members(servers []raft.Server) []quorum.Member {
	members := make([]quorum.Member, 0, len(servers))
	for _, s := range servers {
		key, err := records.ParseReplicaKey(string(s.ID))
		if err != nil {
			n.log.logger.Error("raftlog: member without a server id", "err", err)
			continue
		}
		m := quorum.Member{ReplicaKey: key, Configured: string(s.Address), Voter: s.Suffrage == raft.Voter}
		m.Address = n.log.config.Advertise
		if key != n.log.self {
			m.Address = cmp.Or(n.log.transport.Address(s.ID), m.Configured) // the newest entry may have removed it
		}
		members = append(members, m)
	}
	return members
}

// Change implements quorum.Log.
func (n localNode) Change(c quorum.Change, version uint64) (uint64, error) {
	if n.log.isHandingBack() {
		return 0, errHandingBack
	}
	id, r := serverID(c.Server), n.log.raft
	members, _ := n.Members()
	address := raft.ServerAddress(quorum.UniqueAddress(members, c.Server, c.Address))
	var change raft.IndexFuture
	switch c.Kind {
	case quorum.AddNonVoter:
		change = r.AddNonvoter(id, address, version, changeTimeout)
	case quorum.AddVoter:
		change = r.AddVoter(id, address, version, changeTimeout)
		// raft 1.8.0 sends the change before it counts the new voter's responses
		// (appendConfigurationEntry). If the majority needs that voter and no client writes, the
		// change would wait for long. Another entry ends the wait.
		another := time.AfterFunc(changeTimeout/50, func() { r.Barrier(changeTimeout) })
		defer another.Stop()
	case quorum.Remove:
		change = r.RemoveServer(id, version, changeTimeout)
	}
	if err := n.log.wait(change); err != nil {
		return 0, err
	}
	return change.Index(), nil
}

// Progress implements quorum.Log.
func (n localNode) Progress(member records.ReplicaKey) (quorum.Progress, bool) {
	p, ok := n.log.transport.Progress(serverID(member))
	return quorum.Progress{Match: p.Match, Answered: p.Answered}, ok
}

// announceTimeout is how long a transfer waits for the voters beyond a majority. The successor
// needs them if it cannot reach a voter of that majority. Writes go on meanwhile.
const announceTimeout = 50 * time.Millisecond

// Transfer implements quorum.Log. Heartbeats announce the transfer to the other voters first.
func (n localNode) Transfer(to records.ReplicaKey) error {
	id := serverID(to)
	enough, all, end := n.log.transport.AnnounceTransfer(id)
	defer end()
	if err := n.Confirm(); err != nil { // this also sends heartbeats at once
		return err
	}
	select {
	case <-enough:
	case <-n.log.waitsAborted:
		return ErrClosed
	case <-time.After(n.log.config.LeaderTimeout):
		return errors.New("raftlog: too few voters answer for a transfer of leadership; try again")
	}
	select {
	case <-all:
	case <-time.After(announceTimeout):
	}
	return n.log.wait(n.log.raft.LeadershipTransferToServer(id, raft.ServerAddress(id)))
}

// Marked implements quorum.Log.
func (n localNode) Marked(m quorum.Mark) (bool, error) {
	_, err := n.log.store.Value(markKey(m))
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// SetMark implements quorum.Log.
func (n localNode) SetMark(m quorum.Mark) error { return n.log.store.SetValue(markKey(m), []byte{1}) }

func markKey(m quorum.Mark) []byte {
	if m == quorum.Admitted {
		return store.KeyAdmitted
	}
	return store.KeyBootstrapped
}

// Reach implements quorum.Network. A server that is not a member must also have this log, or none.
func (n localNode) Reach(ctx context.Context, server records.ReplicaKey, address string) error {
	var origin error
	if !n.log.quorum.IsMember(server) {
		origin = n.log.checkOrigin(ctx, server, address)
	}
	if errors.Is(origin, errOtherLog) { // that node would refuse raft's connection, and not say why
		return origin
	}
	c, err := n.log.conns.Connect(ctx, serverID(server), address)
	if err != nil {
		return err
	}
	return cmp.Or(c.Close(), origin)
}

// Learn implements quorum.Network.
func (n localNode) Learn(server records.ReplicaKey, address string) {
	n.log.transport.Learn(serverID(server), address)
	n.log.contacts.NoteKnowsOurAddress(serverID(server))
}
