package raftlog

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
	"yakt/raftlog/store"
)

var (
	seedFlag = flag.Uint64("seed", 0, "`seed` of the first run with random faults; 0: YAKT_SEED or the checked-in one")
	runsFlag = flag.Int("runs", 3, "number of runs with random faults")
	stepFlag = flag.Int("steps", 40, "number of faults in each run")
)

// TestRandomFaultsLoseNoAcknowledgedWrite runs three or five nodes on raft and Pebble in virtual
// time. Writers write through any leader. Meanwhile random faults disconnect, freeze, kill, erase
// and remove nodes, and slow their disks. At the end all nodes have the same log. Each acknowledged
// write is there once, at its acknowledged offset.
//
// The seed determines the faults and their times. Goroutines at one virtual instant still run in
// any order. A failure may therefore need several runs of its seed.
func TestRandomFaultsLoseNoAcknowledgedWrite(t *testing.T) {
	harness.Slow(t)
	first := *seedFlag
	var seeds []uint64
	if first == 0 {
		first = testenv.Seed()
		seeds = []uint64{3000328} // This one has failed before.
	}
	for run := range uint64(*runsFlag) {
		seeds = append(seeds, first+run)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newFaultRun(seed)
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("the end of the log:\n%s", s.log.tail(300))
					t.Logf("repeat: go test ./raftlog -run RandomFaults -seed %d -runs 1 -steps %d", seed, *stepFlag)
				}
			})
			synctest.Test(t, func(t *testing.T) { s.create(t); s.run(*stepFlag) })
		})
	}
}

// faultRun is a cluster with its writers and faults. Only the goroutine of run injects faults.
// Writers and starting nodes have their own goroutines.
type faultRun struct {
	*cluster
	seed       uint64
	rng        *rand.Rand // each step has its own, so steps do not depend on each other
	log        *logBuffer
	logger     *slog.Logger
	bootstrap  int // see configure
	ctx        context.Context
	background sync.WaitGroup // starting and killed nodes, and the goroutines that observe nodes
	injected   map[string]int // faults by name

	mu      sync.Mutex
	up      []*member // nil: stopped or starting
	emptied []bool
	epochs  []int32 // the last epoch that each node has published
	writes  map[string]*write
	erased  map[raft.ServerID]bool // members whose directories were erased
	end     int64                  // the end of the acknowledged log
	acked   int
}

// member is one process of a node.
type member struct {
	*node
	writing chan struct{} // a lock: one goroutine proposes at a time
	stale   atomic.Bool   // the next offset is unknown
	term    int32         // the last term that it took over, under writing
	killed  atomic.Bool   // under faultRun.mu: later results are ignored
	ctx     context.Context
	cancel  func()
	delay   *atomic.Int64 // the longest duration of a write
}

func newFaultRun(seed uint64) *faultRun {
	s := &faultRun{
		seed: seed, log: &logBuffer{}, rng: rand.New(rand.NewPCG(seed, 0)), injected: map[string]int{},
		writes: map[string]*write{}, erased: map[raft.ServerID]bool{},
	}
	s.logger = slog.New(slog.NewTextHandler(s.log, nil))
	return s
}

// create makes the cluster. It runs in virtual time.
func (s *faultRun) create(t *testing.T) {
	nodes := 3
	if s.rng.IntN(4) == 0 {
		nodes = 5
	}
	s.bootstrap = s.rng.IntN(3)
	s.cluster = emptyCluster(t, nodes)
	s.up, s.emptied, s.epochs = make([]*member, nodes), make([]bool, nodes), make([]int32, nodes)
	var cancel func()
	s.ctx, cancel = context.WithCancel(context.Background())
	t.Cleanup(cancel)
	for i := range nodes {
		s.disks[i] = vfs.NewCrashableMem()
		s.ids = append(s.ids, initialVoter(i))
	}
}

// run injects faults, ends them and checks the result.
func (s *faultRun) run(steps int) {
	for i := range s.nodes {
		s.launch(i)
	}
	s.awaitAllVoters()
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	var writers sync.WaitGroup
	for w := range 3 {
		rng := rand.New(rand.NewPCG(s.rng.Uint64(), 0))
		writers.Go(func() { s.write(ctx, w, rng) })
	}
	var heal []func()
	for step := range steps {
		s.rng = rand.New(rand.NewPCG(s.seed, uint64(step)+1))
		if h := s.fault(); h != nil {
			heal = append(heal, h)
		}
		s.pause(4 * time.Second)
		for len(heal) > s.rng.IntN(3) {
			i := s.rng.IntN(len(heal))
			s.logger.Info("fault: heal")
			heal[i]()
			heal = slices.Delete(heal, i, i+1)
		}
	}
	for _, h := range heal {
		h()
	}
	during := s.total()
	s.awaitAllVoters()
	s.eventually("a write is acknowledged", func() bool { return s.total() > during })
	stop()
	writers.Wait()
	s.eventually("the leader has taken over and all nodes know it", s.agreed)
	for i, m := range s.members() {
		s.nodes[i] = m.node
	}
	s.converge()
	s.check()
	_, epoch := s.nodes[0].Leader()
	s.t.Logf("%d nodes, bootstrap %d: %d of %d writes acknowledged, epoch %d, %v",
		len(s.nodes), s.bootstrap, s.acked, len(s.writes), epoch, s.injected)
	for i := range s.nodes {
		s.closeKilled(s.kill(i)...)
	}
	s.background.Wait()
}

// pause lets a random time pass, up to a limit.
func (s *faultRun) pause(most time.Duration) { time.Sleep(time.Duration(s.rng.Int64N(int64(most)))) } // virtual

func (s *faultRun) eventually(event string, cond func() bool) {
	s.t.Helper()
	for range 6000 {
		if cond() {
			return
		}
		time.Sleep(50 * time.Millisecond) // virtual
	}
	for i, m := range s.members() {
		if m == nil {
			s.t.Logf("node %d does not run", i+1)
			continue
		}
		members, _ := m.membership()
		id, epoch := m.Leader()
		_, leads := m.Leading()
		s.t.Logf("node %d: leads %v, knows leader %d of epoch %d, members %v", i+1, leads, id, epoch, members.Servers)
	}
	s.t.Fatalf("timeout after five minutes: %s", event)
}

// awaitAllVoters waits until every node runs and votes.
func (s *faultRun) awaitAllVoters() {
	s.t.Helper()
	s.eventually("every node runs and votes", func() bool {
		l := s.verified()
		return l != nil && !slices.Contains(s.members(), nil) && len(memberIDs(l.node, raft.Voter)) == len(s.nodes)
	})
}

func (s *faultRun) members() []*member {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.up)
}

func (s *faultRun) total() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.acked
}

// agreed reports whether all nodes know the leader. The leader takes over first, because the
// writers may have ended.
func (s *faultRun) agreed() bool {
	l := s.verified()
	if l == nil {
		return false
	}
	id, epoch := l.Leader()
	if id != l.config.NodeID {
		_, _ = l.takeOver() // after an error, the next call tries again
		return false
	}
	return !slices.ContainsFunc(s.members(), func(m *member) bool {
		knownID, knownEpoch := m.Leader()
		return knownID != id || knownEpoch != epoch
	})
}

// leading returns a node that believes that it leads. Several nodes may.
func (s *faultRun) leading(rng *rand.Rand) *member {
	all := slices.DeleteFunc(s.members(), func(m *member) bool {
		if m == nil {
			return true
		}
		_, leads := m.Leading()
		return !leads
	})
	if len(all) == 0 {
		return nil
	}
	return all[rng.IntN(len(all))]
}

// verified returns the leader that a majority confirms, or nil.
func (s *faultRun) verified() *member {
	if m := s.leading(s.rng); m != nil && call(m.Verify) == nil {
		return m
	}
	return nil
}

// launch starts node i from its disk. The node runs once its log is open, which may need the other
// nodes.
func (s *faultRun) launch(i int) {
	m := &member{writing: make(chan struct{}, 1), delay: &atomic.Int64{}}
	m.ctx, m.cancel = context.WithCancel(s.ctx)
	m.stale.Store(true)
	seed := s.rng.Uint64()
	s.logger.Info("fault: start", "node", i+1)
	s.net.startProcess(address(i))
	s.background.Go(func() {
		n, err := s.open(i, func(c *Config) {
			c.SnapshotBytes, c.Context, c.Logger = 20_000, m.ctx, s.logger.With("node", i+1)
			dial := c.Dial
			c.Dial = func(ctx context.Context, to string) (net.Conn, error) {
				if m.killed.Load() { // the next process has the same address
					return nil, net.ErrClosed
				}
				return dial(ctx, to)
			}
			c.slowWrite = slowBy(m.delay, seed)
			s.configure(i, c)
		})
		if err != nil {
			if s.ctx.Err() == nil {
				s.t.Errorf("node %d does not start: %v", i+1, err)
			}
			return
		}
		m.node = n
		s.compare(n)
		s.mu.Lock()
		if _, epoch := n.Leader(); epoch < s.epochs[i] {
			s.t.Errorf("node %d starts with epoch %d; its last epoch was %d", i+1, epoch, s.epochs[i])
		}
		s.up[i] = m
		s.mu.Unlock()
		s.observe(i, m)
	})
}

// configure sets how node i starts with an empty disk. With bootstrap 0 the voters are in its log.
// With 1 it has a list of voters. With 2 node 1 starts alone, and the others join.
func (s *faultRun) configure(i int, c *Config) {
	var all, others []int
	for j := range s.nodes {
		if all = append(all, j); j != i {
			others = append(others, j)
		}
	}
	switch {
	case s.bootstrap == 1:
		c.Voters = peersOf(all...)
	case s.emptied[i], s.bootstrap == 2 && i > 0:
		c.Peers = peersOf(others...)
	case s.bootstrap == 0:
		if _, err := c.FS.Stat(c.Dir + "/" + store.MetaFile); err != nil {
			bootstrap(s.t, c.FS, initialIdentity(i), s.ids)
		}
	}
}

// slowBy delays raft's writes by up to delay, before and after the disk. It sleeps between raft and
// its store. Below Pebble other goroutines would wait for a mutex meanwhile, which stops virtual
// time.
func slowBy(delay *atomic.Int64, seed uint64) func() {
	rng := rand.New(rand.NewPCG(seed, 1))
	var mu sync.Mutex
	return func() {
		if most := delay.Load(); most > 0 {
			mu.Lock()
			d := rng.Int64N(most)
			mu.Unlock()
			time.Sleep(time.Duration(d)) // virtual
		}
	}
}

// observe checks one process until it is killed: its high watermark and its epoch never decrease.
func (s *faultRun) observe(i int, m *member) {
	var end int64
	var epoch int32
	for m.ctx.Err() == nil {
		nowEnd := m.EndOffset()
		leader, nowEpoch := m.Leader()
		if nowEnd < end || nowEpoch < epoch {
			s.t.Errorf("node %d goes back from offset %d of epoch %d to %d of %d", i+1, end, epoch, nowEnd, nowEpoch)
		}
		end, epoch = nowEnd, nowEpoch
		_ = m.Wait(m.ctx, end, leader, epoch)
	}
}

// kill ends the processes of some nodes at one moment, like a power failure. Their disks may lose
// unsynced data. Later acknowledgements do not count.
func (s *faultRun) kill(nodes ...int) (dead []*member) {
	s.mu.Lock()
	for _, i := range nodes {
		m := s.up[i]
		if m == nil {
			continue
		}
		_, s.epochs[i] = m.Leader()
		m.killed.Store(true)
		s.up[i], dead = nil, append(dead, m)
	}
	s.mu.Unlock()
	for _, m := range dead {
		s.net.endProcess(m.config.Advertise)
	}
	for _, m := range dead {
		lost := vfs.CrashCloneCfg{}
		if s.rng.IntN(2) == 0 {
			lost = vfs.CrashCloneCfg{UnsyncedDataPercent: s.rng.IntN(101), RNG: s.rng}
		}
		i := int(m.config.NodeID) - 1
		s.disks[i] = s.disks[i].CrashClone(lost)
	}
	return dead
}

// closeKilled closes killed nodes in the background. Their disks are no longer in use.
func (s *faultRun) closeKilled(dead ...*member) {
	for _, m := range dead {
		m.delay.Store(0)
		m.cancel()
		s.background.Go(func() {
			if err := m.Close(); err != nil {
				s.t.Errorf("node %d: close: %v", m.config.NodeID, err)
			}
			if why := m.QuarantineReason(); why != "" {
				s.t.Errorf("node %d was quarantined: %s", m.config.NodeID, why)
			}
			if len(m.fatal) > 0 {
				s.t.Errorf("node %d failed: %v", m.config.NodeID, <-m.fatal)
			}
		})
	}
}
