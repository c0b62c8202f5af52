package raftlog

// This file uses the nodes of a random schedule as the controller does, through any node that believes that it leads.

import (
	"context"
	"fmt"
	"sync"
	"time"

	"yakt/records"
)

const (
	// paddingPrefix begins the names that manyConfigs sets.
	paddingPrefix = "key-"
	// refusalLimit is how long a node that stays the leader may refuse all changes.
	refusalLimit = 5 * time.Second
)

// writer is the state of the one goroutine that may write through a process.
type writer struct {
	// busy has a token during a round of writes.
	busy chan struct{}
	// activeTerm is the term in which the next offset is known, or 0.
	activeTerm int32
	// refusingTerm is the term of the failures since the last success, or 0. refusingSince is the time of the first.
	refusingTerm  int32
	refusingSince time.Time
}

// write starts rounds of writes until ctx ends.
func (s *schedule) write(ctx context.Context) {
	for sleepWithin(ctx, s.noise.between(s.WriteInterval/20, s.WriteInterval)) == nil {
		s.writeThroughLeaders()
	}
}

// writeThroughLeaders starts one round of writes at each leader.
func (s *schedule) writeThroughLeaders() {
	for _, p := range s.leaders() {
		go p.writeRound(pick(s.noise, 1, 1, 1, 2, 4, 8))
	}
}

// commits reports whether a write through this process is acknowledged.
func (p *process) commits() bool { return p.writeRound(1) }

// writeRound proposes some writes at once, and reports whether all are acknowledged. It does nothing during another round.
func (p *process) writeRound(writes int) bool {
	select {
	case p.writer.busy <- struct{}{}:
		defer func() { <-p.writer.busy }()
	default:
		return false
	}

	term, _ := p.Leading()
	var err error
	if term != p.writer.activeTerm {
		term, err = p.takeOver()
	}
	if err == nil {
		err = p.proposeAll(writes)
	}
	p.recordRound(term, err)
	return err == nil
}

// proposeAll returns when all writes have their results. It returns the error of the last one, which fails if any other does.
func (p *process) proposeAll(writes int) (lastErr error) {
	var pending sync.WaitGroup
	var mu sync.Mutex
	for range writes {
		w := p.host.history.beginWrite(p.next, pick(p.host.noise, 1, 1, 1, 1, 2, 3))
		batches := p.batchesOf(w)
		for _, batch := range batches[:len(batches)-1] {
			p.Append(batch, nil, func(error) {})
		}

		pending.Add(1)
		p.Append(batches[len(batches)-1], nil, func(err error) {
			defer pending.Done()
			if err == nil && p.isAlive() {
				p.host.history.acknowledge(w)
			}
			mu.Lock()
			defer mu.Unlock()
			lastErr = err
		})
	}
	pending.Wait()
	return lastErr
}

func (p *process) batchesOf(w *write) (batches []records.Batch) {
	if len(w.names) > 1 {
		for i, name := range w.names {
			batches = append(batches, p.part(name, i == 0, i == len(w.names)-1))
		}
		return batches
	}

	var padding []records.Record
	if noise := p.host.noise; noise.chance(p.host.LargeEntries) {
		padding = manyConfigs(0, 1+noise.intN(15), 20_000)
	}
	return []records.Batch{p.batch(w.names[0], fmt.Sprint(w.offset), padding...)}
}

// recordRound takes the result of a round in a term. A leader may be slow or be deposed, but must not go on refusing changes.
func (p *process) recordRound(term int32, err error) {
	w := &p.writer
	if err == nil {
		w.activeTerm = term
		w.refusingTerm = 0
		return
	}

	w.activeTerm = 0
	if present, leads := p.Leading(); !leads || present != term || !p.isAlive() {
		return
	}
	if w.refusingTerm != term {
		w.refusingTerm = term
		w.refusingSince = time.Now()
	}
	if refusedFor := time.Since(w.refusingSince); refusedFor > refusalLimit {
		p.host.violate("the leader %d has refused all changes for %v: %v", p.host.id, refusedFor, err)
	}
}

// verifyLeaders checks, until ctx ends, that no leader is confirmed once a later one is known.
func (s *schedule) verifyLeaders(ctx context.Context) {
	for sleepWithin(ctx, 300*time.Millisecond) == nil {
		for _, p := range s.leaders() {
			newest := s.history.newestEpoch()
			p.Verify(func(err error) {
				if term, _ := p.Leading(); err == nil && term < newest && p.isAlive() {
					s.violate("node %d is confirmed in epoch %d, although epoch %d had a leader before the call", p.host.id, term, newest)
				}
			})
		}
	}
}
