package raftlog

// A schedule runs three or five real nodes, with raft, link and Pebble, under random faults in virtual time.
//
//	schedule_test.go          the course of one schedule, and what must hold after its faults
//	schedule_runner_test.go    the test: runs each seed in a process of its own, and reports a failure
//	schedule_faults_test.go    the faults
//	schedule_history_test.go   the invariants that hold at all times
//	schedule_ledger_test.go    the invariants about what the disks have synced
//	schedule_clients_test.go   writes, and asks leaders for confirmations
//	schedule_host_test.go      starts and kills a node, and owns its disk
//	schedule_net_test.go       a network that behaves like TCP
//	schedule_delays_test.go    delays goroutines and packets at random

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// progressLimit is how long a healthy majority may take for anything. It covers TCP's backoff and raft's.
const progressLimit = 2 * time.Minute

// A formation is the way in which empty directories become a quorum.
type formation string

const (
	fromVoterList formation = "list"
	byJoining     formation = "join"
)

// conditions hold for a whole schedule. The fields are exported for the trace.
type conditions struct {
	Nodes     int
	Formation formation
	// RoundTrip and DiskWrite are typical durations.
	RoundTrip, DiskWrite time.Duration
	// Faults is their number. It is often small, because a later restart can hide the damage of an earlier fault.
	Faults int
	// FaultInterval and WriteInterval are the longest pauses between two faults, and between two rounds of writes.
	FaultInterval, WriteInterval time.Duration
	SnapshotBytes                int64
	// Preemptions, Stalls and LargeEntries are probabilities.
	Preemptions, Stalls, LargeEntries float64
	// LeaderVictim and SameVictim are the probabilities that a fault hits the leader, and the node that the last one has hit.
	LeaderVictim, SameVictim float64
	// BeforeSync is the probability that a fault aims at the window between the leader's early send and its sync.
	BeforeSync float64
}

func drawConditions(d *dice) conditions {
	const ms = time.Millisecond
	faultInterval := pick(d, 2*time.Second, 5*time.Second, 5*time.Second, 12*time.Second)
	return conditions{
		Nodes:         pick(d, 3, 3, 3, 5),
		Formation:     pick(d, fromVoterList, byJoining),
		RoundTrip:     pick(d, ms/5, 2*ms, 60*ms),
		DiskWrite:     pick(d, ms/5, 5*ms, 50*ms),
		Faults:        pick(d, 5, 5, 10, 10, 25),
		FaultInterval: faultInterval,
		WriteInterval: pick(d, faultInterval/4, faultInterval, 4*faultInterval),
		SnapshotBytes: pick[int64](d, 1, 1000, 5000, 1<<20),
		Preemptions:   pick(d, 0, 0.01, 0.1),
		Stalls:        pick(d, 0, 0.1, 0.3),
		LargeEntries:  pick(d, 0, 0, 0, 0.05),
		LeaderVictim:  pick(d, 0, 0.3, 0.8),
		SameVictim:    pick(d, 0, 0, 0.5, 0.8),
		BeforeSync:    pick(d, 0, 0.3, 0.5, 0.5),
	}
}

type schedule struct {
	conditions
	t *testing.T
	// plan decides the conditions and the faults. Only the goroutine of run uses it, so a seed repeats them.
	plan *dice
	// noise decides everything that depends on the order of goroutines.
	noise *dice

	trace   *slog.Logger
	delays  *delays
	net     *tcpNetwork
	hosts   []*host
	history *history
	ledger  *ledger

	// lastVictim is that of the latest fault, or nil.
	lastVictim *host
	// faults counts those that have not ended.
	faults sync.WaitGroup
	// replacing has a token while a directory is being replaced. A quorum of three does not survive the loss of two.
	replacing chan struct{}
}

// runSchedule runs the schedule of a seed, writes its trace to the standard output, and ends the process.
func runSchedule(t *testing.T, seed uint64) {
	synctest.Test(t, func(t *testing.T) {
		newSchedule(t, seed).run()
		os.Exit(0)
	})
}

func newSchedule(t *testing.T, seed uint64) *schedule {
	s := &schedule{t: t, plan: newDice(seed), replacing: make(chan struct{}, 1)}
	s.conditions = drawConditions(s.plan)
	s.noise = s.plan.fork()
	s.delays = &delays{conditions: s.conditions, dice: s.noise, milestone: make(chan struct{})}
	s.trace = newTrace(s.delays.recordLogLine)
	s.history = newHistory(s.violate)
	s.ledger = newLedger(s.violate)
	s.net = newTCPNetwork(s.noise, s.delays.stall)

	for i := range s.Nodes {
		added := newHost(s, i)
		for _, other := range s.hosts {
			latency := s.plan.between(s.RoundTrip/8, s.RoundTrip)
			s.net.changeBothWays(added.address, other.address, func(r *route) { r.latency = latency })
		}
		s.hosts = append(s.hosts, added)
	}
	return s
}

func (s *schedule) run() {
	s.note("%+v", s.conditions)
	for _, h := range s.hosts {
		go h.supervise()
	}
	s.mustReach("all nodes vote", s.allVote)

	ctx, stopClients := context.WithCancel(context.Background())
	go s.write(ctx)
	go s.verifyLeaders(ctx)
	s.injectFaults()
	stopClients()

	s.checkAnyMajorityCommits()
	s.checkNodesAgree()
	s.net.deliverAll() // What is still under way is outdated by now.
	elapse(time.Second)
	s.checkNodesAgree()
	s.checkEachCanLead() // Before the restart, which would hide damage in memory.
	s.checkAllRestart()
	s.checkNodesAgree()
}

// injectFaults returns when all faults have ended. They overlap, and half of them closely follow a milestone.
func (s *schedule) injectFaults() {
	s.delays.enabled.Store(true)
	defer s.delays.enabled.Store(false)

	kinds := drawFaultKinds(s.plan)
	for range s.Faults {
		kind := pick(s.plan, kinds...)
		if s.plan.chance(s.BeforeSync) {
			kind = faultBeforeSync
		}
		s.inject(kind)
		select {
		case <-time.After(s.plan.between(s.FaultInterval/20, s.FaultInterval)):
		case <-pick(s.plan, nil, s.delays.milestone):
			elapse(s.noise.between(100*time.Microsecond, 200*time.Millisecond))
		}
	}
	s.faults.Wait()
}

// checkAnyMajorityCommits cuts a random minority off, before all nodes have had time to catch up.
func (s *schedule) checkAnyMajorityCommits() {
	s.mustReach("all nodes vote", s.allVote)
	for range s.Nodes / 2 {
		h := pick(s.plan, s.hosts...)
		s.note("node %d is cut off", h.id)
		s.changeRoutesOf(h, func(r *route) { r.rejects++ })
		defer s.changeRoutesOf(h, func(r *route) { r.rejects-- })
		s.net.reset(h.address)
	}
	s.mustReach("the majority commits", func() bool { return slices.ContainsFunc(s.leaders(), (*process).commits) })
}

// checkNodesAgree lets all nodes catch up without further writes, and compares them with each other and with the history.
func (s *schedule) checkNodesAgree() {
	s.mustReach("all nodes have applied the leader's log", s.allHaveCaughtUp)
	first := s.running()[0]
	for _, p := range s.running() {
		own, others := localNode{p.Log}.Servers(), localNode{first.Log}.Servers()
		if !slices.Equal(own, others) {
			s.violate("node %d counts votes among %v, but node %d among %v", p.host.id, own, first.host.id, others)
		}
		if !maps.Equal(p.machine.copy(), first.machine.copy()) {
			s.violate("nodes %d and %d have different states", p.host.id, first.host.id)
		}
		for _, batch := range readAll(s.t, p.Log, 1<<20) {
			s.history.recordBatch(p.host.id, batch)
		}
	}
	s.history.checkWrites(first.machine.copy())
}

func (s *schedule) checkEachCanLead() {
	for _, p := range s.running() {
		s.mustReach(fmt.Sprintf("node %d leads and commits", p.host.id), func() bool {
			if !slices.Contains(s.leaders(), p) {
				s.askTransfer(p.host)
			}
			return p.commits()
		})
	}
}

func (s *schedule) checkAllRestart() {
	for _, h := range s.hosts {
		h.kill(0)
	}
	s.mustReach("the restarted nodes commit", func() bool { return slices.ContainsFunc(s.leaders(), (*process).commits) })
}

// running returns the processes whose logs are open.
func (s *schedule) running() (all []*process) {
	for _, h := range s.hosts {
		if p := h.running(); p != nil {
			all = append(all, p)
		}
	}
	return all
}

// leaders returns the processes that believe that they lead.
func (s *schedule) leaders() []*process {
	return slices.DeleteFunc(s.running(), func(p *process) bool { return p.raft.State() != raft.Leader })
}

// allVote reports whether all nodes run, and a leader has committed their present directories as voters.
func (s *schedule) allVote() bool {
	running, leaders := s.running(), s.leaders()
	if len(running) < s.Nodes || len(leaders) != 1 {
		return false
	}
	members, _ := leaders[0].membership()
	for _, p := range running {
		isItsVote := func(server raft.Server) bool { return server.ID == serverID(p.self) && server.Suffrage == raft.Voter }
		if !slices.ContainsFunc(members.Servers, isItsVote) {
			return false
		}
	}
	return true
}

func (s *schedule) allHaveCaughtUp() bool {
	synctest.Wait()
	if !s.allVote() {
		return false
	}
	leader := s.leaders()[0]
	lags := func(p *process) bool {
		return p.raft.AppliedIndex() != leader.raft.LastIndex() || p.EndOffset() != leader.EndOffset()
	}
	return !slices.ContainsFunc(s.running(), lags)
}

// mustReach waits for a state.
func (s *schedule) mustReach(state string, isReached func() bool) {
	s.note("waiting until %s", state)
	// A timer also ends a call of isReached that never returns.
	timeout := time.AfterFunc(progressLimit, func() {
		for _, p := range s.running() {
			s.note("node %d is a %v in term %d, has %d entries, has applied %d, and knows the voters %v", p.host.id,
				p.raft.State(), p.raft.CurrentTerm(), p.raft.LastIndex(), p.raft.AppliedIndex(), memberIDs(p.node, raft.Voter))
		}
		s.violate("not within %v: %s", progressLimit, state)
	})
	defer timeout.Stop()

	for !isReached() {
		elapse(100 * time.Millisecond)
	}
}

// note adds a step of the schedule to the trace.
func (s *schedule) note(format string, args ...any) {
	s.trace.Info(stepMark + fmt.Sprintf(format, args...))
}

// violate ends the process, so that the trace ends with the first broken invariant.
func (s *schedule) violate(format string, args ...any) {
	s.note("VIOLATION: "+format, args...)
	os.Exit(1)
}

// elapse lets virtual time pass.
func elapse(d time.Duration) { time.Sleep(d) }
