package raftlog

// This file runs the processes of one node in a random schedule. A goroutine cannot be killed. So a killed process loses its
// network and is closed, and the next one gets a copy of the disk from the moment of the kill.

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/raftlog/store"
)

// killedBeforeSync is the text in a trace by which the test counts those kills.
const killedBeforeSync = "is killed between its early send and its sync"

// A host is the machine of one node.
type host struct {
	*schedule
	id      int32
	address string
	// writeDelay is the longest time that a fault adds to a write.
	writeDelay atomic.Int64
	// diskError is the error that a fault has planned, or nil.
	diskError atomic.Pointer[diskError]

	mu        sync.Mutex
	disk      *vfs.MemFS
	wasErased bool
	// epoch is the last one that a process has published from this disk.
	epoch int32
	// latest is the latest process, which may be starting or dead.
	latest *process
	// downtime is the pause before the next process.
	downtime time.Duration
}

// A diskError fails one operation on the files whose paths contain a text.
type diskError struct {
	pathPart  string
	access    errorfs.OpReadWrite
	countdown atomic.Int64
}

// A process is one run of a node.
type process struct {
	// node is nil until the log is open. host.mu guards that change.
	*node
	host *host
	// life ends with the kill.
	life         context.Context
	endLife      func()
	epochAtStart int32
	// isOpen is set once the log is open, for callers that cannot take host.mu.
	isOpen atomic.Bool
	// hadDiskError allows the process to fail.
	hadDiskError atomic.Bool
	writer       writer
}

func newHost(s *schedule, i int) *host {
	return &host{schedule: s, id: int32(i + 1), address: address(i), disk: vfs.NewCrashableMem()}
}

// supervise starts a process whenever the last one has ended, as a service manager does.
func (h *host) supervise() {
	for {
		h.mu.Lock()
		p := &process{host: h, epochAtStart: h.epoch, writer: writer{busy: make(chan struct{}, 1)}}
		p.life, p.endLife = context.WithCancel(context.Background())
		h.latest = p
		go p.run(p.newConfig())
		h.mu.Unlock()

		<-p.life.Done()
		h.mu.Lock()
		downtime := h.downtime
		h.mu.Unlock()
		elapse(downtime)
	}
}

// running returns the process if its log is open, or nil.
func (h *host) running() *process {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.latest == nil || h.latest.node == nil || !h.latest.isAlive() {
		return nil
	}
	return h.latest
}

// kill ends the process, even one that is starting. The disk loses some or all of its unsynced data.
func (h *host) kill(downtime time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endProcess(downtime)
	survivingPercent := pick(h.noise, 0, h.noise.intN(101))
	rng := rand.New(rand.NewPCG(h.noise.seed(), 0))
	h.disk = h.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: survivingPercent, RNG: rng})
}

// erase ends the process, and replaces the disk by an empty one.
func (h *host) erase(downtime time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.note("node %d loses its disk", h.id)
	h.endProcess(downtime)
	h.disk = vfs.NewCrashableMem()
	h.wasErased = true
	h.epoch = 0
}

// endProcess keeps the process from having any further effect. The caller holds mu.
func (h *host) endProcess(downtime time.Duration) {
	p := h.latest
	if !p.isAlive() {
		return
	}
	if p.node != nil {
		_, h.epoch = p.Leader()
		if p.isBeforeSync() {
			h.note("node %d %s", h.id, killedBeforeSync)
		}
	}
	h.downtime = downtime
	p.endLife()
	h.net.closePort(h.address)
	h.net.reset(h.address)
}

func (p *process) isAlive() bool { return p.life.Err() == nil }

// newConfig returns the settings of a process, except for its state machine. The caller holds host.mu.
func (p *process) newConfig() Config {
	h := p.host
	config := Config{
		NodeID: h.id, Dir: "d", Advertise: h.address, SnapshotBytes: h.SnapshotBytes, MinFreeBytes: -1,
		FS:        errorfs.Wrap(h.disk, errorfs.InjectorFunc(p.injectDiskError)),
		Listener:  h.net.listen(h.address),
		Dial:      p.dial,
		Logger:    slog.New(processHandler{h.trace.With("at", h.id).Handler(), p}),
		Context:   p.life,
		Fatal:     p.exit,
		slowWrite: p.waitForDisk,
		wrapRaft:  p.wrapRaft,
	}

	for _, other := range h.hosts {
		peer := Peer{NodeID: other.id, Addr: other.address}
		startsAlone := h.id == 1 && !h.wasErased
		if h.Formation == fromVoterList {
			config.Voters = append(config.Voters, peer)
		} else if other != h && !startsAlone {
			config.Peers = append(config.Peers, peer)
		}
	}
	return config
}

// wrapRaft is the value of Config.wrapRaft. The ledger stands next to the store, so it sees only the writes that have been synced.
func (p *process) wrapRaft(parts *raftParts) {
	h := p.host
	logs := parts.logs.(offeringLogs)
	server := serverID(logs.log.self)
	if p.isAlive() {
		h.ledger.checkRestart(server, logs.log)
	}
	logs.LogStore = recordedLogs{LogStore: logs.LogStore, process: p, server: server}
	parts.logs = logs

	h.delays.wrapRaft(parts)
	parts.transport = recordedTransport{parts.transport.(preemptedTransport), h.ledger}
}

func (p *process) run(config Config) {
	h := p.host
	h.note("node %d starts", h.id)
	state := newMachine()
	config.Machine = checkedMachine{machine: state, process: p}
	l, err := Open(config)
	if err != nil {
		p.exit(err)
		return
	}

	h.mu.Lock()
	p.node = &node{Log: l, t: h.t, machine: state}
	h.mu.Unlock()
	p.isOpen.Store(true)
	p.observe()
	l.abortWaits()
	l.Close()
}

// exit ends a process that has failed. Only an error of its disk is a reason for that.
func (p *process) exit(reason error) {
	if !p.isAlive() {
		return
	}
	if !p.hadDiskError.Load() {
		p.host.violate("node %d fails on an intact disk: %v", p.host.id, reason)
	}
	p.host.note("node %d exits: %v", p.host.id, reason)
	p.host.kill(time.Second)
}

func (p *process) dial(ctx context.Context, to string) (net.Conn, error) {
	if !p.isAlive() {
		return nil, net.ErrClosed
	}
	conn, err := p.host.net.dial(ctx, p.host.address, to)
	if err == nil && !p.isAlive() {
		conn.Close()
		return nil, net.ErrClosed
	}
	return conn, err
}

// waitForDisk sleeps between raft and its store. Below Pebble, other goroutines would wait for a mutex, which stops virtual time.
func (p *process) waitForDisk() {
	longest := p.host.DiskWrite + time.Duration(p.host.writeDelay.Load())
	elapse(p.host.noise.between(longest/10, longest))
}

func (p *process) injectDiskError(op errorfs.Op) error {
	planned := p.host.diskError.Load()
	if planned == nil || !p.isAlive() {
		return nil
	}
	// A database that has failed to open needs the end of the real process, which here runs all nodes.
	if strings.Contains(op.Path, store.DatabaseDir) && !p.isOpen.Load() {
		return nil
	}
	matches := strings.Contains(op.Path, planned.pathPart) && op.Kind.ReadOrWrite() == planned.access
	if !matches || planned.countdown.Add(-1) != 0 {
		return nil
	}
	p.hadDiskError.Store(true)
	p.host.note("node %d gets an error for %s", p.host.id, op.Path)
	return syscall.EIO
}

// processHandler keeps a killed process out of the trace.
type processHandler struct {
	slog.Handler
	process *process
}

func (h processHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.process.isAlive() && h.Handler.Enabled(ctx, level)
}
