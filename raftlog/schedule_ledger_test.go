package raftlog

// A leader sends entries before it has synced them (link/unsynced.go). A mistake there loses a write only if further faults follow
// at the right moments. So this file records what each disk has synced, and reports the mistake itself:
//
//   - An index and a term never stand for two different entries.
//   - A batch is applied only after a majority has synced it, and on its leader only after that has synced it too.
//   - A node restarts with each entry that it has stored.
//   - A node restarts with the latest vote that it has granted.

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/hashicorp/raft"

	"yakt/records"
)

// A ledger records what the disks of all nodes have synced. Any goroutine may use it.
type ledger struct {
	violate func(format string, args ...any)

	mu sync.Mutex
	// disks has a record for each data directory. A node that loses its disk gets another server id.
	disks map[raft.ServerID]*syncedState
	// holders has the directories that have ever synced a batch, by the batch's checksum.
	holders map[uint32]map[raft.ServerID]bool
	// applied has the checksums of the batches that any node has applied.
	applied map[uint32]bool
	// lastIndex has the highest index that any node has synced, for each term.
	lastIndex map[uint64]uint64
}

// syncedState is what a data directory must still contain after a crash.
type syncedState struct {
	// terms has the term of each entry, by its index.
	terms map[uint64]uint64
	// voteTerm is the latest term in which a candidate has received this directory's vote.
	voteTerm uint64
}

func newLedger(violate func(string, ...any)) *ledger {
	return &ledger{
		violate: violate, disks: map[raft.ServerID]*syncedState{}, holders: map[uint32]map[raft.ServerID]bool{},
		applied: map[uint32]bool{}, lastIndex: map[uint64]uint64{},
	}
}

// disk returns the record of a directory, and creates it if necessary. The caller holds mu.
func (l *ledger) disk(server raft.ServerID) *syncedState {
	if l.disks[server] == nil {
		l.disks[server] = &syncedState{terms: map[uint64]uint64{}}
	}
	return l.disks[server]
}

func (l *ledger) recordSynced(server raft.ServerID, entries ...*raft.Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, entry := range entries {
		l.disk(server).terms[entry.Index] = entry.Term
		l.lastIndex[entry.Term] = max(l.lastIndex[entry.Term], entry.Index)

		checksum := crc32.ChecksumIEEE(entry.Data)
		if l.holders[checksum] == nil {
			l.holders[checksum] = map[raft.ServerID]bool{}
		}
		l.holders[checksum][server] = true
	}
}

func (l *ledger) recordDeleted(server raft.ServerID, from, to uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for index := from; index <= to; index++ {
		delete(l.disk(server).terms, index)
	}
}

func (l *ledger) recordVote(server raft.ServerID, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.disk(server).voteTerm = max(l.disk(server).voteTerm, term)
}

// checkRestart compares the store of a starting node with the record of its directory.
func (l *ledger) checkRestart(server raft.ServerID, log *Log) {
	first, _ := log.store.FirstIndex()
	last, _ := log.store.LastIndex()
	// The directory may also have entries whose write was under way at the crash, or which raft has not written.
	var found []*raft.Log
	for index := first; index <= last; index++ {
		if entry := new(raft.Log); log.store.Entry(index, entry) == nil {
			found = append(found, entry)
		}
	}
	defer l.recordSynced(server, found...)

	l.mu.Lock()
	defer l.mu.Unlock()
	for index, term := range l.disk(server).terms {
		isCompacted := index < first
		if !isCompacted && !log.hasEntry(entryID{Index: index, Term: term}) {
			l.violate("node %d restarts without entry %d of term %d, which it had stored", log.self.ID, index, term)
		}
	}

	var storedVoteTerm uint64
	if value, err := log.store.Value([]byte("LastVoteTerm")); err == nil {
		storedVoteTerm = binary.BigEndian.Uint64(value)
	}
	if granted := l.disk(server).voteTerm; storedVoteTerm < granted {
		l.violate("node %d restarts without its vote of term %d", log.self.ID, granted)
	}
}

// checkSynced checks that a batch may be applied. Only its first application counts, because later there may be more voters.
func (p *process) checkSynced(batch records.Batch) {
	l := p.host.ledger
	checksum := crc32.ChecksumIEEE(batch)
	l.mu.Lock()
	isFirst := !l.applied[checksum]
	l.applied[checksum] = true
	l.mu.Unlock()
	if !isFirst || !p.isOpen.Load() {
		return
	}

	// During a change of the members, either list may have committed the batch.
	committed, _ := p.membership()
	voters := min(countVotes(committed.Servers), countVotes(localNode{p.Log}.Servers()))
	term, leads := p.Leading()

	l.mu.Lock()
	defer l.mu.Unlock()
	holders := l.holders[checksum]
	if len(holders) <= voters/2 {
		l.violate("node %d applies offset %d, which only %d of %d voters have synced", p.host.id, batch.BaseOffset(), len(holders), voters)
	}
	if leads && term == batch.LeaderEpoch() && !holders[serverID(p.self)] {
		l.violate("the leader %d applies offset %d before its own sync", p.host.id, batch.BaseOffset())
	}
}

func countVotes(servers []raft.Server) (votes int) {
	for _, server := range servers {
		if server.Suffrage == raft.Voter {
			votes++
		}
	}
	return votes
}

// isBeforeSync reports whether the process leads, and a follower has synced an entry that the process has yet to write.
func (p *process) isBeforeSync() bool {
	term, leads := p.Leading()
	own, _ := p.store.LastIndex()

	l := p.host.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	return leads && l.lastIndex[uint64(term)] > own
}

// recordedLogs tells the ledger about the writes of a process. Those after its kill go to a disk that no longer counts.
type recordedLogs struct {
	raft.LogStore
	process *process
	server  raft.ServerID
}

func (r recordedLogs) StoreLogs(entries []*raft.Log) error {
	h := r.process.host
	if r.process.isAlive() {
		for _, entry := range entries {
			content := fmt.Sprint(entry.Type, " with the checksum ", crc32.ChecksumIEEE(entry.Data))
			h.history.agree(h.id, fmt.Sprintf("entry %d of term %d", entry.Index, entry.Term), content)
		}
	}

	err := r.LogStore.StoreLogs(entries)
	if err == nil && r.process.isAlive() {
		h.ledger.recordSynced(r.server, entries...)
	}
	return err
}

func (r recordedLogs) DeleteRange(from, to uint64) error {
	if r.process.isAlive() {
		r.process.host.ledger.recordDeleted(r.server, from, to)
	}
	return r.LogStore.DeleteRange(from, to)
}

// recordedTransport tells the ledger about the votes that a candidate receives.
type recordedTransport struct {
	preemptedTransport
	ledger *ledger
}

func (t recordedTransport) RequestVote(
	id raft.ServerID, address raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	err := t.preemptedTransport.RequestVote(id, address, req, resp)
	if err == nil && resp.Granted {
		t.ledger.recordVote(id, req.Term)
	}
	return err
}
