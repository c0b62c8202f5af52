package rollback

// This file has the part of a running node in a rollback to Apache's controllers. Each node answers requests about
// it. The leader commits the last entry, after which YAKt commits nothing. A node that learns of that commit records it
// in its data directory, and stops serving.

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/migration/leftovers"
	"yakt/controller"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records"
	"yakt/records/sleep"
	"yakt/wire/minrate"
)

// dialTimeout keeps a machine that is down from using all the time of the command.
const dialTimeout = 4 * time.Second

// majorityAdvice ends each message about a missing leader.
const majorityAdvice = "check that a majority of the controllers is running"

// Member is the part of a running node in a rollback.
type Member struct {
	settings   config.Settings
	security   *security.Node
	controller *controller.Controller
	logger     *slog.Logger

	// log is the node's log. It is nil until Run, but requests can arrive earlier.
	log atomic.Pointer[raftlog.Log]
	// lastEntry is the quorum's last entry. It is nil until that is known to be committed.
	lastEntry atomic.Pointer[records.Rollback]
	// committed is closed when lastEntry is set.
	committed chan struct{}
	// proposed says that this node has proposed a last entry as the leader.
	proposed atomic.Bool
	// checking lets one checkSelf run at a time. Otherwise one would mistake the other's lock on the directory for that
	// of Apache's controller.
	checking sync.Mutex
}

// NewMember returns the part of a node that is about to open its log.
func NewMember(s config.Settings, secure *security.Node, c *controller.Controller, logger *slog.Logger) *Member {
	return &Member{settings: s, security: secure, controller: c, logger: logger, committed: make(chan struct{})}
}

// Committed takes the last entry of the quorum. It is raftlog.Config.HandedBack. Only the first call counts.
func (m *Member) Committed(last *records.Rollback) {
	if m.lastEntry.CompareAndSwap(nil, last) {
		close(m.committed)
	}
}

// Run returns true once the quorum has handed back, and the data directory has a state file of that. The
// node must then stop, and continue as Stopped. It returns false if ctx ends first.
func (m *Member) Run(ctx context.Context, log *raftlog.Log) bool {
	m.log.Store(log)
	if !m.watch(ctx) {
		return false
	}

	m.logger.Info("the quorum is rolling back to Apache's controllers")
	for {
		err := m.recordRollback()
		if err == nil {
			return true
		}
		m.logger.Error("cannot roll back; retrying", "err", err)
		if !sleep.For(ctx, retryInterval) {
			return false
		}
	}
}

// recordRollback stores the last entry in the data directory. From then on, no node starts a log there.
func (m *Member) recordRollback() error {
	steps := m.diskSteps()
	last := m.lastEntry.Load()
	steps.Combined = !last.Lists(steps.Node) // An entry for combined nodes lists them instead of YAKt's nodes.
	steps.Led = m.proposed.Load()
	return steps.Begin(last)
}

// diskSteps returns the steps on disk by which this node hands back. It changes nothing.
func (m *Member) diskSteps() *migrate.Rollback {
	log := m.log.Load()
	id := store.Identity{Cluster: log.ClusterID(), Node: m.settings.NodeID, Directory: log.DirectoryID()}
	steps := migrate.NewRollback(m.settings.DataDir, apacheDir(m.settings), id)
	steps.EpochInLog = m.settings.ByKafkaScripts
	return steps
}

// Answerer returns the handler of Kind.
func (m *Member) Answerer() raftlog.Answerer { return Kind.Handler(m.answer) }

// answer checks the caller's permission, and does what a request asks.
func (m *Member) answer(ctx context.Context, q Operation, from raftlog.Sender) *Answer {
	a := &Answer{Self: Node{ID: m.settings.NodeID, State: Running}}
	if last := m.lastEntry.Load(); last != nil {
		a.Self.State = Unfinished
		a.Entry = last.Entry()
		return a
	}
	if q == State {
		return a
	}

	// Only a controller may let a node check itself, and only an operator may ask for anything else.
	isFromLeader := q == checkNode || q == checkNodeBeside
	switch {
	case isFromLeader && from.Stranger != nil:
		a.Refusal = from.Stranger.Error()
	case !isFromLeader && !from.Operator:
		a.Refusal = "this requires the ALTER permission on the cluster"
	case m.log.Load() == nil:
		a.Refusal = fmt.Sprintf("node %d is starting; its /readyz shows what it is waiting for", a.Self.ID)
		a.Retry = true
	case q == checkNode:
		a.Self = m.checkSelf(ctx)
	case q == checkNodeBeside:
		a.Self.State = Ready // The node writes no directory, so it is enough that its release knows the request.
	case q == Rehearse || q == Commit:
		m.lead(ctx, q, a)
	default:
		a.Refusal = fmt.Sprintf("node %d does not support the request %q; upgrade it", a.Self.ID, q)
	}
	return a
}

// lead rehearses on all nodes, and for Commit ends the log if they are ready. It writes the outcome into a.
func (m *Member) lead(ctx context.Context, q Operation, a *Answer) {
	img := m.controller.Image()
	if !m.controller.Active() || img.Voters() == nil {
		a.Refusal = "no leader is known; " + majorityAdvice
		a.Retry = true
		a.Leader = m.addressOfOtherLeader()
		return
	}

	voters := m.log.Load().Voters()
	a.Plan = m.rehearse(ctx, voters, img)

	// Apache's controllers replace YAKt's nodes one for one, unless those run beside combined nodes, which are both
	// broker and controller. Then the combined nodes become the voters again.
	successors := apacheVoters(voters, img)
	if m.settings.Beside != nil {
		successors = m.checkCombined(ctx, a.Plan, img)
	}
	if !a.Plan.Ready() {
		return
	}

	if q == Commit {
		m.commitLastEntry(successors, a)
	}

	// The warnings come from the image at the end of the log, in case somebody has set a goal since the rehearsal.
	img = m.controller.Image()
	a.Plan.Notes = append(a.Plan.Notes, leftovers.Warnings(img)...)
	a.Plan.MayLoseRecords = leftovers.MayLoseRecords(img)
}

// addressOfOtherLeader returns the address of the leader, or nothing if that is unknown or this node.
func (m *Member) addressOfOtherLeader() (addr string) {
	leader, _ := m.controller.Leader()
	for _, voter := range m.log.Load().Voters() {
		if voter.ID == leader && leader != m.settings.NodeID {
			addr = peers.AddrOf(voter)
		}
	}
	return addr
}

// commitLastEntry ends the log with the entry that names Apache's voters. It writes the outcome into a.
func (m *Member) commitLastEntry(successors []records.Voter, a *Answer) {
	m.logger.Info("rolling back to Apache's controllers; no further change is accepted")
	m.proposed.Store(true)

	if err := m.log.Load().RollBack(successors); err != nil {
		// The next leader may still commit the entry. The caller finds out by asking again.
		m.logger.Warn("cannot confirm that the rollback is committed", "err", err,
			"advice", "the quorum may or may not have rolled back; if `yakt migrate out` has failed, repeat it")
		a.Refusal = err.Error()
		a.Retry = true
		return
	}
	a.Self.State = Unfinished
	a.Entry = m.lastEntry.Load().Entry()
}

// apacheVoters returns YAKt's voters as Apache's: with the endpoints of their further listeners, which only the image
// has, and with the ids of the directories that they will write. Those differ from YAKt's, so that Apache never counts a
// controller that was started on YAKt's files.
func apacheVoters(voters []records.Voter, img *image.Image) (all []records.Voter) {
	for _, voter := range voters {
		for _, inImage := range img.Voters().Voters {
			if inImage.ID == voter.ID && endpoint(inImage) == endpoint(voter) {
				voter.Endpoints = inImage.Endpoints
			}
		}
		voter.DirectoryID = migrate.ApacheDirectoryID(voter.DirectoryID)
		all = append(all, voter)
	}
	return all
}

// ask asks a peer as a member of this quorum. The dial has a shorter timeout than the whole request.
func (m *Member) ask(ctx context.Context, addr string, q Operation) (Answer, error) {
	ctx, cancel := minrate.WithTimeout(ctx, peers.Timeout)
	defer cancel()

	dialCtx, cancelDial := context.WithTimeout(ctx, dialTimeout)
	defer cancelDial()
	dial := func(_ context.Context, addr string) (net.Conn, error) { return m.security.Dial(dialCtx, addr) }

	log := m.log.Load()
	hello := peers.Hello(log.ClusterID(), m.settings.NodeID, log.DirectoryID().String())
	return ask(ctx, peers.Caller{Connect: peers.Dialing(dial), Hello: hello}, addr, q)
}
