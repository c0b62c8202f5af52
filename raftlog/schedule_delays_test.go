package raftlog

// In virtual time, code takes no time, so no goroutine is ever overtaken by a disk or by the network. On a busy machine that
// happens everywhere. So a random schedule preempts raft's goroutines where they call the store or the transport. They hold no
// mutex there, which would stop virtual time.

import (
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
)

// dice is a source of random numbers for any goroutine.
type dice struct {
	mu  sync.Mutex
	rng *rand.Rand
}

func newDice(seed uint64) *dice { return &dice{rng: rand.New(rand.NewPCG(seed, 0))} }

func (d *dice) fraction() float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.rng.Float64()
}

func (d *dice) chance(probability float64) bool { return d.fraction() < probability }
func (d *dice) intN(n int) int                  { return int(d.fraction() * float64(n)) }
func (d *dice) seed() uint64                    { return math.Float64bits(d.fraction()) }

// fork returns dice whose use does not change the later numbers of d.
func (d *dice) fork() *dice { return newDice(d.seed()) }

// between returns a duration for which each order of magnitude is as likely as any other.
func (d *dice) between(least, most time.Duration) time.Duration {
	return time.Duration(float64(least) * math.Pow(float64(most)/float64(least), d.fraction()))
}

func pick[T any](d *dice, from ...T) T { return from[d.intN(len(from))] }

// milestones are the log lines at which a node changes its role or its log. Evenly spread delays would rarely hit one.
var milestones = []string{
	"raft: entering candidate state", "raft: entering leader state", "raft: updating configuration", "raft: clearing log suffix",
	"raftlog: sending a snapshot", "raftlog: restored a snapshot",
}

// delays decides which goroutines and which packets are late.
type delays struct {
	conditions
	dice    *dice
	enabled atomic.Bool
	// milestone wakes a goroutine that waits for the next one.
	milestone chan struct{}
	// milestoneAt is the time of the latest one, in Unix nanoseconds.
	milestoneAt atomic.Int64
}

func (d *delays) recordLogLine(message string) {
	if slices.Contains(milestones, message) {
		d.milestoneAt.Store(time.Now().UnixNano())
		signal(d.milestone)
	}
}

func (d *delays) isAtMilestone() bool { return d.milestoneAt.Load() == time.Now().UnixNano() }

// stall returns how long a packet is stuck. That is often longer than its sender waits, while other connections work.
func (d *delays) stall() time.Duration {
	probability := d.Stalls / 200
	if d.isAtMilestone() {
		probability = d.Stalls
	}
	if !d.enabled.Load() || !d.dice.chance(probability) {
		return 0
	}
	return d.dice.between(2*time.Second, time.Minute)
}

// preempt sometimes delays the calling goroutine.
func (d *delays) preempt() {
	switch {
	case !d.enabled.Load():
	case d.isAtMilestone() && d.dice.chance(0.15):
		elapse(d.dice.between(20*time.Millisecond, time.Second))
	case d.dice.chance(d.Preemptions):
		elapse(d.dice.between(200*time.Microsecond, 300*time.Millisecond))
	}
}

// wrapRaft is the value of Config.wrapRaft.
func (d *delays) wrapRaft(parts *raftParts) {
	parts.logs = preemptedLogs{parts.logs, d}
	parts.snapshots = preemptedSnapshots{parts.snapshots, d}
	parts.transport = preemptedTransport{parts.transport.(*link.Transport), d}
}

type preemptedLogs struct {
	raft.LogStore
	*delays
}

func (l preemptedLogs) GetLog(index uint64, entry *raft.Log) error {
	if l.dice.chance(0.25) { // raft reads many entries in a row.
		l.preempt()
	}
	return l.LogStore.GetLog(index, entry)
}

func (l preemptedLogs) DeleteRange(from, to uint64) error {
	l.preempt()
	defer l.preempt()
	return l.LogStore.DeleteRange(from, to)
}

type preemptedSnapshots struct {
	raft.SnapshotStore
	*delays
}

func (s preemptedSnapshots) Open(name string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.preempt()
	defer s.preempt()
	return s.SnapshotStore.Open(name)
}

func (s preemptedSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	s.preempt()
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, transport)
	return preemptedSink{sink, s.delays}, err
}

type preemptedSink struct {
	raft.SnapshotSink
	*delays
}

func (s preemptedSink) Close() error {
	s.preempt()
	defer s.preempt()
	return s.SnapshotSink.Close()
}

type preemptedTransport struct {
	*link.Transport
	*delays
}

// EncodePeer is called whenever raft builds a request or a response.
func (t preemptedTransport) EncodePeer(id raft.ServerID, address raft.ServerAddress) []byte {
	t.preempt()
	return t.Transport.EncodePeer(id, address)
}

func (t preemptedTransport) AppendEntries(
	id raft.ServerID, address raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	defer t.preempt()
	return t.Transport.AppendEntries(id, address, req, resp)
}
