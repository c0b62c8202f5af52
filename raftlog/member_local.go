package raftlog

// This file lets two packages below raftlog use the log, without those methods becoming a part of its API. Package link
// carries raft's RPCs, and asks about this node before it sends or accepts one. Package quorum decides about members
// and transfers of leadership, and has them carried out here.

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/raftlog/store"
	"yakt/records"
)

const (
	// changeTimeout is how long a change of the members may wait for the one before it.
	changeTimeout = 5 * time.Second
	// newVoterNudgeDelay is how long the addition of a voter may take before a barrier is sent after it, see Change.
	newVoterNudgeDelay = changeTimeout / 50
)

// localNode is this node as link and quorum need it. Some of its methods are in the files of their topics.
type localNode struct{ log *Log }

var (
	_ link.Node      = localNode{}
	_ quorum.Log     = localNode{}
	_ quorum.Network = localNode{}
)

// ID implements link.Node. It returns raft's name for this node.
func (n localNode) ID() raft.ServerID { return serverID(n.log.self) }

// Leading implements link.Node and quorum.Log.
func (n localNode) Leading() (term int32, leads bool) { return n.log.Leading() }

// Term implements link.Node. It returns the newest term that this node has heard of.
func (n localNode) Term() uint64 { return n.log.raft.CurrentTerm() }

// CheckTerm implements link.Node. It returns an error if no honest node can have reached a term yet.
func (n localNode) CheckTerm(term uint64) error { return store.CheckTerm(term, time.Now()) }

// Servers implements link.Node. It returns the members by the newest configuration, committed or not.
func (n localNode) Servers() []raft.Server {
	return n.log.raft.GetConfiguration().Configuration().Servers
}

// LastLeader implements link.Node. It returns the last known leader and its epoch, or epoch 0 if that is no member.
func (n localNode) LastLeader() (raft.ServerID, int32) {
	id, epoch := n.log.published.latest()
	for _, member := range n.Latest() {
		if member.ID == id {
			return serverID(member.ReplicaKey), epoch
		}
	}
	return "", 0
}

// LastIndex implements link.Node and quorum.Log. It returns the index of the last stored entry.
func (n localNode) LastIndex() uint64 {
	last, _ := n.log.store.LastIndex()
	return last
}

// LastEntry implements link.Node. It returns the end of raft's log, with which that of a candidate is compared.
func (n localNode) LastEntry() (index, term uint64) {
	index = n.log.raft.LastIndex()
	if index == 0 {
		return 0, 0
	}

	var entry raft.Log
	if err := n.log.store.Entry(index, &entry); err == nil {
		return index, entry.Term
	}
	newest, found := n.log.snapshots.Newest()
	if found && newest.Row.Index == index {
		return index, newest.Row.Term
	}

	// An unreadable entry gets a term that no candidate reaches, so that no older log passes for as new as this one.
	return index, math.MaxUint64
}

// Removed implements link.Node. It reports whether this node takes no part in the quorum: a leader has said that it
// was removed, or it is quarantined.
func (n localNode) Removed() bool { return n.log.quorum.Removed() || n.log.QuarantineReason() != "" }

// DiskHangs implements link.Node. It reports whether raft has waited for one write for half of
// LeaderTimeout, and logs when that begins.
//
// A leader then sends nothing, and the others notice that during the second half. Its
// heartbeats come from another goroutine than the blocked one. They would keep the others from
// electing a node that can write.
func (n localNode) DiskHangs() bool {
	l := n.log
	waited := l.DiskBlocked()
	hangs := waited > l.config.LeaderTimeout/2

	hungBefore := l.diskHangs.Swap(hangs)
	if hangs && !hungBefore {
		l.logger.Warn("raftlog: disk hangs; another node may be elected", "dir", l.config.Dir, "for", waited)
	}
	return hangs
}

// Moved implements link.Node. It records that a member has a new address, which the active controller then writes to the
// log.
func (n localNode) Moved(server raft.ServerID, address string) {
	n.log.logger.Info("raftlog: a controller has moved to a new address", "node", string(server), "address", address)
	n.log.wakeNotifier()
}

// Heard implements link.Node. It is called for each request of a leader that raft has accepted. That proves who leads
// the term, so brokers may learn it.
func (n localNode) Heard(leader raft.ServerID, address string, term uint64) {
	key, err := records.ParseReplicaKey(string(leader))
	if err != nil {
		n.log.logger.Error("raftlog: ignoring a leader whose id is not NODE-ID:DIRECTORY-ID", "address", address, "err", err,
			"advice", "no YAKt controller has such an id; check which process runs at that address")
		return
	}

	publishedID, publishedEpoch := n.log.Leader()
	if publishedID == key.ID && publishedEpoch == int32(term) {
		return
	}

	// The address comes first, because a broker keeps the first one that it gets for an epoch.
	n.log.transport.Learn(leader, address)
	n.log.publish(key.ID, int32(term))
}

// Leader implements quorum.Log.
func (n localNode) Leader() (id, epoch int32) { return n.log.Leader() }

// LastContact implements quorum.Log. It returns when a leader was last heard.
func (n localNode) LastContact() time.Time { return n.log.raft.LastContact() }

// Confirm implements quorum.Log. It returns nil once a majority has confirmed, after the call, that this node leads.
func (n localNode) Confirm() error { return n.log.confirm() }

// Members implements quorum.Log. It returns the committed members, and as their version the index of their entry.
func (n localNode) Members() ([]quorum.Member, uint64) {
	n.log.mu.Lock()
	committed := n.log.members
	version := n.log.membersVersion
	n.log.mu.Unlock()

	return n.membersOf(committed.Servers), version
}

// Latest implements quorum.Log. It returns the members by the newest configuration, committed or not.
func (n localNode) Latest() []quorum.Member { return n.membersOf(n.Servers()) }

// membersOf returns the servers of a configuration with the addresses at which they run now.
func (n localNode) membersOf(servers []raft.Server) []quorum.Member {
	members := make([]quorum.Member, 0, len(servers))
	for _, server := range servers {
		key, err := records.ParseReplicaKey(string(server.ID))
		if err != nil {
			n.log.logger.Error("raftlog: ignoring a quorum member whose id is not NODE-ID:DIRECTORY-ID", "err", err)
			continue
		}

		members = append(members, quorum.Member{
			ReplicaKey: key,
			Address:    n.currentAddress(key, server),
			Configured: string(server.Address),
			Voter:      server.Suffrage == raft.Voter,
		})
	}
	return members
}

// currentAddress returns where a member runs now. The address in raft's configuration may be out of date, so the
// transport keeps a table of its own (docs/design/raft-quorum.md#a-member-is-its-id-its-directory-and-its-address).
func (n localNode) currentAddress(key records.ReplicaKey, server raft.Server) string {
	if key == n.log.self {
		return n.log.config.Advertise
	}

	address := n.log.transport.Address(server.ID)
	if address == "" {
		return string(server.Address) // The newest entry may have removed a member that is still a committed one.
	}
	return address
}

// Change implements quorum.Log. It commits a change of the members, and returns their new version. It fails if they no
// longer have the version for which the change was decided.
func (n localNode) Change(change quorum.Change, version uint64) (uint64, error) {
	l := n.log
	// A rollback to Apache's controllers relies on the members that it has checked.
	if l.isHandingBack() {
		return 0, errHandingBack
	}
	if l.isHandingOver() {
		return 0, errHandingOver
	}

	id := serverID(change.Server)
	members, _ := n.Members()
	// raft refuses two members with one address, even if one of them has long left it.
	address := raft.ServerAddress(quorum.UniqueAddress(members, change.Server, change.Address))

	var future raft.IndexFuture
	switch change.Kind {
	case quorum.AddNonVoter:
		future = l.raft.AddNonvoter(id, address, version, changeTimeout)
	case quorum.AddVoter:
		future = l.raft.AddVoter(id, address, version, changeTimeout)
		// raft 1.8.0 sends the change before it counts the new voter's responses
		// (appendConfigurationEntry). If the majority needs that voter and no client writes, the
		// change would wait for long. Another entry ends the wait.
		nudge := time.AfterFunc(newVoterNudgeDelay, func() { l.raft.Barrier(changeTimeout) })
		defer nudge.Stop()
	case quorum.Remove:
		future = l.raft.RemoveServer(id, version, changeTimeout)
	}

	if err := l.wait(future); err != nil {
		return 0, err
	}
	return future.Index(), nil
}

// Progress implements quorum.Log. It returns how far a member is, or false if that has not answered in this epoch.
func (n localNode) Progress(member records.ReplicaKey) (quorum.Progress, bool) {
	progress, ok := n.log.transport.Progress(serverID(member))
	return quorum.Progress{Match: progress.Match, Answered: progress.Answered, Followed: progress.Followed}, ok
}

// HasFlag implements quorum.Log. It reports whether SetFlag has stored a flag, also before a restart.
func (n localNode) HasFlag(flag quorum.Flag) (bool, error) {
	_, err := n.log.store.Value(flagKey(flag))
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, nil
}

// SetFlag implements quorum.Log. It stores that this node was admitted to its quorum, or has finished starting one.
// Only the presence of the value counts.
func (n localNode) SetFlag(flag quorum.Flag) error {
	return n.log.store.SetValue(flagKey(flag), []byte{1})
}

// flagKey returns the name under which the store keeps a flag.
func flagKey(flag quorum.Flag) []byte {
	if flag == quorum.Admitted {
		return store.KeyAdmitted
	}
	return store.KeyBootstrapped
}

// Reach implements quorum.Network. It returns nil if a server accepts raft's connection at an address. A server that is
// not a member must also have this log, or none: raft would mix two logs that it cannot tell apart, see guard_origin.go.
func (n localNode) Reach(ctx context.Context, server records.ReplicaKey, address string) error {
	var originErr error
	if !n.log.quorum.IsMember(server) {
		originErr = n.log.checkOrigin(ctx, server, address)
	}
	// A node with another log would refuse raft's connection, and not say why. If the check has failed otherwise, an
	// error of that connection takes precedence.
	if errors.Is(originErr, errOtherLog) {
		return originErr
	}

	conn, err := n.log.conns.Connect(ctx, serverID(server), address)
	if err != nil {
		return err
	}
	if err := conn.Close(); err != nil {
		return err
	}
	return originErr
}

// Learn implements quorum.Network. It stores where a server runs.
func (n localNode) Learn(server records.ReplicaKey, address string) {
	n.log.transport.Learn(serverID(server), address)
}
