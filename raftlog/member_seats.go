package raftlog

// A node that returns with another directory takes the place of its old one in three changes: the old directory is
// removed, the new one is added without a vote, and it is promoted. In between, raft has a smaller quorum, which
// looks healthy. So this file keeps a "seat" for the node id, which only an operator's removal ends.
// See docs/design/raft-quorum.md#the-operator-changes-the-members.

import (
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
	"yakt/records"
)

// Seats returns one entry for each node id that votes, or may be about to. These are the committed members, and the
// removed ones whose successors may be on their way. A configuration does not say why it lacks a member, so
// only a leader that has removed one for an operator leaves that one out.
func (l *Log) Seats() []records.Voter {
	l.mu.Lock()
	holders := maps.Clone(l.seats)
	l.mu.Unlock()

	var servers []raft.Server
	for _, id := range slices.Sorted(maps.Keys(holders)) {
		server := holders[id]
		server.Suffrage = raft.Voter
		servers = append(servers, server)
	}
	return l.votersAmong(localNode{l}.membersOf(servers))
}

// recordSeats gives each server of a committed configuration the seat of its node id. Each node does that, also in a
// replay, so the next leader knows a seat whose holder has just been removed.
func (l *Log) recordSeats(configuration raft.Configuration, index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	holders := map[int32]raft.Server{}
	keepsAMember := false
	for _, server := range configuration.Servers {
		key, err := records.ParseReplicaKey(string(server.ID))
		if err != nil {
			continue // membersOf logs that.
		}
		holders[key.ID] = server
		keepsAMember = keepsAMember || l.seats[key.ID].ID == server.ID
	}

	if !keepsAMember {
		l.seats = holders // A recovery begins a new quorum, which waits for no member of the old one.
		return
	}

	for id, holder := range holders {
		if previous, taken := l.seats[id]; taken && previous.ID != holder.ID {
			l.superseded.add(contact.Superseded{previous.ID: index})
		}
		l.seats[id] = holder
	}
}

// endVacantSeat ends the seat of a node id that no member has. It reports whether there was such a seat.
func (l *Log) endVacantSeat(id int32) (ended bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if _, vacant := l.lastHolderOf(id); !vacant {
		return false
	}

	delete(l.seats, id)
	l.wakeNotifier()
	return true
}

// lastHolderOf returns the server that has last had the seat of a node id, and whether that seat exists but is vacant.
// The caller holds mu.
func (l *Log) lastHolderOf(id int32) (holder raft.Server, vacant bool) {
	holder, exists := l.seats[id]
	isHolder := func(server raft.Server) bool { return server.ID == holder.ID }
	return holder, exists && !slices.ContainsFunc(l.members.Servers, isHolder)
}

// VacantSeats implements contact.Node. It goes by the KRaftVoters record, which lacks what an operator has removed.
func (n contactNode) VacantSeats() []contact.Member {
	l := n.log
	if _, leads := l.Leading(); !leads {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	var former []contact.Member
	for _, voter := range votersIn(l.recordedVoters.Load()) {
		if holder, vacant := l.lastHolderOf(voter.ID); vacant {
			former = append(former, contact.Member{ID: holder.ID, Address: addressOf(voter)})
		}
	}
	return former
}
