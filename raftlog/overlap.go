package raftlog

// This file lets the followers write a change while the leader does. link/unsynced.go says how, and why that is safe.

import (
	"slices"

	"github.com/hashicorp/raft"
)

// offeringLogs is a store of entries that offers a leader's changes to the followers before it writes them.
type offeringLogs struct {
	raft.LogStore
	log *Log
}

// StoreLogs implements raft.LogStore.
func (s offeringLogs) StoreLogs(entries []*raft.Log) error {
	if !s.mayOffer(entries) {
		return s.LogStore.StoreLogs(entries)
	}

	synced := s.log.transport.OfferEntries(entries, s.log.raft.CommitIndex())
	if err := s.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	synced()
	return nil
}

// mayOffer reports whether some entries are changes that this node has made as the leader.
func (s offeringLogs) mayOffer(entries []*raft.Log) bool {
	// raft adopts a new list of members only after its write. It would count early responses by the old list.
	isRaftsOwn := func(entry *raft.Log) bool { return entry.Type != raft.LogCommand }
	if len(entries) == 0 || slices.ContainsFunc(entries, isRaftsOwn) {
		return false
	}
	_, leads := s.log.Leading()
	return leads
}
