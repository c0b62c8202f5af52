package raftlog

// This file has the invariants that hold at all times of a random schedule, and the record of what all processes have shown.

import (
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"sync"
	"time"

	"yakt/records"
)

// history is what the processes of all nodes have shown so far. Any goroutine may use it.
type history struct {
	violate func(format string, args ...any)

	mu sync.Mutex
	// facts has the first value that any node has shown for something that all must agree on.
	facts map[string]string
	// newestLedEpoch is the latest epoch that is known to have had a leader.
	newestLedEpoch int32
	writes         []*write
	// acknowledgedEnd is the offset after the start of the last acknowledged write.
	acknowledgedEnd int64
}

// A write is a batch, or a metadata transaction. Each of its batches sets a name to the batch's offset.
type write struct {
	names  []string
	offset int64
	// follows is the acknowledgedEnd at which the write began.
	follows        int64
	isAcknowledged bool
}

func newHistory(violate func(string, ...any)) *history {
	return &history{violate: violate, facts: map[string]string{}}
}

// agree checks that all nodes show the same value for a subject.
func (h *history) agree(node int32, subject string, value any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	shown := fmt.Sprint(value)
	if first, isKnown := h.facts[subject]; isKnown && first != shown {
		h.violate("%s is %s on node %d, but was %s", subject, shown, node, first)
	}
	h.facts[subject] = shown
}

func (h *history) recordBatch(node int32, batch records.Batch) {
	h.agree(node, fmt.Sprint("the checksum of the batch at offset ", batch.BaseOffset()), crc32.ChecksumIEEE(batch))
}

func (h *history) recordLeader(node, leader, epoch int32) {
	h.agree(node, fmt.Sprint("the leader of epoch ", epoch), leader)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.newestLedEpoch = max(h.newestLedEpoch, epoch)
}

func (h *history) newestEpoch() int32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.newestLedEpoch
}

// beginWrite returns a new write of some batches, which are to begin at an offset.
func (h *history) beginWrite(offset int64, batches int) *write {
	h.mu.Lock()
	defer h.mu.Unlock()
	w := &write{offset: offset, follows: h.acknowledgedEnd}
	for i := range batches {
		w.names = append(w.names, fmt.Sprintf("write-%d.%d", len(h.writes), i))
	}
	h.writes = append(h.writes, w)
	return w
}

func (h *history) acknowledge(w *write) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if w.offset < w.follows {
		h.violate("%s is acknowledged at offset %d, but began when the log had reached %d", w.names[0], w.offset, w.follows)
	}
	w.isAcknowledged = true
	h.acknowledgedEnd = max(h.acknowledgedEnd, w.offset+1)
}

// checkWrites checks that a final state has each acknowledged write, no part of a transaction, and nothing else. It changes the map.
func (h *history) checkWrites(state map[string]string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range h.writes {
		_, isPresent := state[w.names[0]]
		if w.isAcknowledged && !isPresent {
			h.violate("%s was acknowledged at offset %d, but is lost", w.names[0], w.offset)
		}
		for _, name := range w.names {
			if _, hasPart := state[name]; hasPart != isPresent {
				h.violate("only a part of the transaction at offset %d is applied", w.offset)
			}
			delete(state, name)
		}
	}
	for name := range state {
		if !strings.HasPrefix(name, paddingPrefix) {
			h.violate("%s was never written", name)
		}
	}
}

// checkedMachine is the state machine of a process. The machine inside panics if a batch does not continue its log.
type checkedMachine struct {
	*machine
	process *process
}

func (m checkedMachine) Apply(batches []records.Batch) {
	// A killed leader still completes its write, on a disk that no longer counts, and may commit with the responses that it has.
	if p := m.process; p.isAlive() {
		for _, batch := range batches {
			p.host.history.recordBatch(p.host.id, batch)
			p.checkSynced(batch)
		}
	}
	m.machine.Apply(batches)
}

func (m checkedMachine) Restore(id records.SnapshotID, checkpoint io.Reader) error {
	h := m.process.host
	// A node that starts may fall back to its older snapshot.
	if len(m.batches) > 0 && id.EndOffset < m.end {
		h.violate("node %d goes back from offset %d to a snapshot at %d", h.id, m.end, id.EndOffset)
	}
	h.delays.preempt()
	return m.machine.Restore(id, checkpoint)
}

// A standing has the values of a running process that never fall.
type standing struct {
	endOffset      int64
	epoch          int32
	membersVersion uint64
	appliedIndex   uint64
}

func (s standing) isBehind(other standing) bool {
	return s.endOffset < other.endOffset || s.epoch < other.epoch ||
		s.membersVersion < other.membersVersion || s.appliedIndex < other.appliedIndex
}

// observe checks a process after each change of its leader or its members, and regularly, until it is killed.
func (p *process) observe() {
	h := p.host
	changed := make(chan struct{}, 1)
	p.Notify(func() { signal(changed) })

	before := standing{epoch: p.epochAtStart}
	for p.isAlive() {
		leader, epoch := p.Leader()
		members, version := p.membership()
		now := standing{endOffset: p.EndOffset(), epoch: epoch, membersVersion: version, appliedIndex: p.raft.AppliedIndex()}
		if now.isBehind(before) {
			h.violate("node %d goes back from %+v to %+v", h.id, before, now)
		}
		before = now

		h.history.agree(h.id, fmt.Sprint("the list of members at entry ", version), members)
		if leader != noLeader {
			h.history.recordLeader(h.id, leader, epoch)
		}
		if term, leads := p.Leading(); leads {
			h.history.recordLeader(h.id, h.id, term)
		}
		if reason := p.QuarantineReason(); reason != "" {
			h.violate("node %d is quarantined: %s", h.id, reason)
		}

		select {
		case <-changed:
		case <-time.After(500 * time.Millisecond):
		}
	}
}
