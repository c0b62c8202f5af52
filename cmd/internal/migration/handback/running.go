package handback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/combined"
	"yakt/cmd/internal/migration/leftovers"
	"yakt/cmd/internal/migration/oldcontrollers"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records"
)

// dialTimeout keeps a machine that is down from using all the time of the command.
const dialTimeout = 4 * time.Second

const majorityAdvice = "check that a majority of the controllers is running"

// Member is the part of a running node in a hand-back.
type Member struct {
	settings   config.Settings
	security   *security.Node
	controller *controller.Controller
	logger     *slog.Logger

	log       atomic.Pointer[raftlog.Log]      // nil until Run
	lastEntry atomic.Pointer[records.HandBack] // nil until it is known to be committed
	committed chan struct{}                    // closed then
	proposed  atomic.Bool                      // this node has proposed it
	checking  sync.Mutex                       // two checks would take each other's lock for Apache's
}

// NewMember returns the part of a node that is about to open its log.
func NewMember(s config.Settings, secure *security.Node, c *controller.Controller, logger *slog.Logger) *Member {
	return &Member{settings: s, security: secure, controller: c, logger: logger, committed: make(chan struct{})}
}

// Committed takes the last entry of the quorum. It is raftlog.Config.HandedBack.
func (m *Member) Committed(last *records.HandBack) {
	if m.lastEntry.CompareAndSwap(nil, last) {
		close(m.committed)
	}
}

// Run returns true once the quorum has handed back, and the data directory has a note of that. The
// node must then stop, and continue as Stopped. It returns false if ctx ends first.
func (m *Member) Run(ctx context.Context, log *raftlog.Log) bool {
	m.log.Store(log)
	if !m.watch(ctx) {
		return false
	}
	m.logger.Info("the quorum hands back to Apache's controllers")
	for {
		own, last := m.diskSteps(), m.lastEntry.Load()
		own.Combined, own.Led = !last.Lists(own.Node), m.proposed.Load()
		err := own.Begin(last)
		if err == nil {
			return true
		}
		m.logger.Error("cannot hand back; retrying", "err", err)
		if !peers.Pause(ctx, retryInterval) {
			return false
		}
	}
}

// diskSteps returns this node's steps on disk.
func (m *Member) diskSteps() *migrate.HandBack {
	log := m.log.Load()
	id := store.Identity{Cluster: log.ClusterID(), Node: m.settings.NodeID, Directory: log.DirectoryID()}
	return migrate.NewHandBack(m.settings.DataDir, apacheDir(m.settings), id)
}

// Answerer answers the questions of Kind.
func (m *Member) Answerer() raftlog.Answerer { return Kind.Handler(m.answer) }

func (m *Member) answer(ctx context.Context, q Question, from raftlog.Sender) *Answer {
	a := &Answer{Self: Node{ID: m.settings.NodeID, State: Running}}
	ofLeader := q == checkNode || q == checkNodeBeside
	switch last := m.lastEntry.Load(); {
	case last != nil:
		a.Self.State, a.Entry = Unfinished, last.Entry()
	case q == State:
	case ofLeader && from.Stranger != nil:
		a.Refusal = from.Stranger.Error()
	case !ofLeader && !from.Operator:
		a.Refusal = "this requires the ALTER permission on the cluster"
	case m.log.Load() == nil:
		a.Refusal, a.Retry = fmt.Sprintf("node %d is starting; its /readyz says what it waits for", a.Self.ID), true
	case q == checkNode:
		a.Self = m.checkSelf()
	case q == checkNodeBeside:
		a.Self.State = Ready
	case q == Rehearse || q == Commit:
		m.lead(ctx, q, a)
	default:
		a.Refusal = fmt.Sprintf("node %d does not know the question %q; upgrade it", a.Self.ID, q)
	}
	return a
}

// lead rehearses on all nodes, and commits the last entry if that is wanted.
func (m *Member) lead(ctx context.Context, q Question, a *Answer) {
	log, img := m.log.Load(), m.controller.Image()
	if !m.controller.Active() || img.Voters() == nil {
		a.Refusal, a.Retry = "no leader is known; "+majorityAdvice, true
		leader, _ := m.controller.Leader()
		for _, v := range log.Voters() {
			if v.ID == leader && leader != a.Self.ID {
				a.Leader = peers.AddrOf(v)
			}
		}
		return
	}
	voters := log.Voters()
	a.Plan = m.rehearse(ctx, voters, img)
	successors := apacheVoters(voters, img)
	if m.settings.Beside != nil {
		successors = m.checkCombined(ctx, a.Plan, img)
	}
	if !a.Plan.Ready() {
		return
	}
	// These come from the image at the end of the log, in case somebody sets a goal until then.
	defer func() { a.Plan.Notes = append(a.Plan.Notes, leftovers.Warnings(m.controller.Image())...) }()
	if q != Commit {
		return
	}
	m.logger.Info("handing back to Apache's controllers; no further change is accepted")
	m.proposed.Store(true)
	if err := log.HandBack(successors); err != nil {
		m.logger.Warn("the last entry is not known to be committed", "err", err)
		a.Refusal, a.Retry = err.Error(), true
		return
	}
	a.Self.State, a.Entry = Unfinished, m.lastEntry.Load().Entry()
}

// apacheVoters returns the voters with the ids of Apache's directories, and with the endpoints of
// their further listeners.
func apacheVoters(voters []records.Voter, img *image.Image) (all []records.Voter) {
	for _, v := range voters {
		for _, known := range img.Voters().Voters {
			if known.ID == v.ID && Endpoint(known) == Endpoint(v) {
				v.Endpoints = known.Endpoints
			}
		}
		v.DirectoryID = migrate.ApacheDirectoryID(v.DirectoryID)
		all = append(all, v)
	}
	return all
}

func (m *Member) rehearse(ctx context.Context, voters []records.Voter, img *image.Image) *Plan {
	log := m.log.Load()
	p := &Plan{Cluster: log.ClusterID()}
	var asking sync.WaitGroup
	asking.Go(func() {
		p.Nodes = peers.All(voters, func(v records.Voter) Node {
			n := m.checkVoter(ctx, v, img)
			n.ID, n.Endpoint = v.ID, Endpoint(v)
			return n
		})
	})
	var old []string
	if m.settings.Beside == nil {
		asking.Go(func() { old = oldcontrollers.Running(ctx, m.settings.ControllerAddrs(), m.security.TLS) })
	}
	p.Problems = m.checkGoals(ctx)
	var err error
	if p.Kafka, err = oldestKafka(log, img); err != nil {
		p.Problems = append(p.Problems, "cannot read the log: "+err.Error())
	}
	asking.Wait()
	slices.SortFunc(p.Nodes, func(a, b Node) int { return int(a.ID) - int(b.ID) })
	down := len(slices.DeleteFunc(slices.Clone(p.Nodes), func(n Node) bool { return n.State != Down }))
	if 2*down >= len(voters) {
		p.Problems = append(p.Problems, "a majority of the voters must answer; start the ones that are down")
	}
	log.Progress(func(id int32, _ records.UUID, voter bool, _ int64, _, _ time.Time) {
		if !voter {
			p.Problems = append(p.Problems, fmt.Sprintf("node %d is joining the quorum; wait until it votes, "+
				"or run `yakt quorum remove %[1]d`", id))
		}
	})
	if m.settings.Beside == nil {
		m.checkOldControllers(p, old)
	}
	m.checkBrokers(p, img)
	checkShared(p)
	return p
}

// checkCombined adds the combined nodes to a plan, and returns them as Apache's voters.
func (m *Member) checkCombined(ctx context.Context, p *Plan, img *image.Image) []records.Voter {
	view, err := client.ViewOf(m.controller.Handle(ctx, access.Caller{Internal: true}, client.NewDescribeQuorum()))
	if view.Quorum == nil {
		p.Problems = append(p.Problems, fmt.Sprint(cmp.Or(err, errors.New("this node no longer leads")), "; repeat the command"))
		return nil
	}
	caller := combined.Caller{Cluster: p.Cluster, Self: records.Voter{ID: m.settings.NodeID}, Security: m.security}
	voters, rows, plain := caller.CheckFormer(ctx, img, view.Quorum)
	for _, id := range plain {
		p.Notes = append(p.Notes, fmt.Sprintf("node %d is a plain broker, and does not become a voter", id))
	}
	for i, row := range rows {
		n := Node{State: Ready}
		if row.Problem != "" {
			n = notReadyNode(row.Problem)
		}
		n.ID, n.Endpoint = row.ID, Endpoint(voters[i])
		p.Combined = append(p.Combined, n)
	}
	if !slices.ContainsFunc(p.Combined, func(n Node) bool { return n.State == Ready }) {
		p.Problems = append(p.Problems, "no combined node is left. To hand back to controllers of their own, "+
			"restart each node of YAKt with the file of such a controller")
	}
	return voters
}

// checkOldControllers looks at the controllers that were never replaced. No node that hands back
// votes for their logs, so they only matter as a majority of their own, and as missing voters.
func (m *Member) checkOldControllers(p *Plan, running []string) {
	named := max(m.settings.NamedVoters(), len(running)+len(p.Nodes))
	switch {
	case 2*len(running) > named:
		p.Problems = append(p.Problems, fmt.Sprintf("Apache's old controllers at %s could elect a leader with the "+
			"log from before the migration; stop them, and run `yakt migrate seal DIR` there",
			strings.Join(running, ", ")))
	case named > len(p.Nodes):
		p.Notes = append(p.Notes, fmt.Sprintf("there are %d controllers, but only the %d voters hand back, and the "+
			"others become observers. Let them join YAKt first, or add each to Apache's quorum afterwards with "+
			"`kafka-metadata-quorum.sh add-controller`", named, len(p.Nodes)))
	}
}

// checkShared looks for nodes on one host that name the same directory. That is fine in containers.
func checkShared(p *Plan) {
	first := map[[2]string]int32{}
	for _, n := range p.Nodes {
		host, _, _ := net.SplitHostPort(n.Address())
		if other, found := first[[2]string{host, n.Dir}]; found && n.Dir != "" {
			p.Notes = append(p.Notes, fmt.Sprintf("the nodes %d and %d have the same host and directory; "+
				"only one of them can hand back there, unless they run in containers", other, n.ID))
		}
		first[[2]string{host, n.Dir}] = n.ID
	}
}

// checkBrokers looks for brokers that know records which the log lacks. YAKt lets them wait, but
// Apache's controllers would halt them.
func (m *Member) checkBrokers(p *Plan, img *image.Image) {
	const advice = `see "Brokers that know lost metadata" in docs/recovery.md`
	if ids := m.controller.WaitingBrokers(); len(ids) > 0 {
		p.Problems = append(p.Problems, fmt.Sprintf(
			"the brokers %v know records that are lost, and Apache's controllers would halt them; %s", ids, advice))
	}
	latest := datadir.LastContinuation(img)
	for b := range img.Brokers() {
		if latest != nil && latest.Proven == 0 && b.Fenced && b.Epoch < latest.Offset {
			p.Notes = append(p.Notes, fmt.Sprintf("broker %d is fenced, and may know records that this log lacks "+
				"since offset %d; Apache's controllers would halt it, so start it first", b.ID, latest.Offset))
		}
	}
}

// checkVoter lets a voter check itself. Of one that is down, only its registration can tell.
func (m *Member) checkVoter(ctx context.Context, v records.Voter, img *image.Image) Node {
	q := checkNode
	if m.settings.Beside != nil {
		q = checkNodeBeside
	}
	if v.ID == m.settings.NodeID {
		return m.answer(ctx, q, raftlog.Sender{}).Self
	}
	a, err := m.ask(ctx, peers.AddrOf(v), q)
	switch {
	case errors.Is(err, ErrOlder):
		return notReadyNode(fmt.Sprintf("%v; upgrade it", err))
	case errors.Is(err, os.ErrInvalid):
		return notReadyNode(fmt.Sprintf("it refuses the leader: %v", err))
	case err != nil:
		return downNode(v.ID, img)
	case a.Self.ID != v.ID:
		return notReadyNode(fmt.Sprintf("node %d answers at its address; start it, or remove it", a.Self.ID))
	case a.Refusal != "":
		return notReadyNode(a.Refusal)
	}
	return a.Self
}

func notReadyNode(problem string) Node { return Node{State: NotReady, Problems: []string{problem}} }

func downNode(id int32, img *image.Image) Node {
	registered, ok := img.Controller(id)
	if !ok || !slices.ContainsFunc(registered.Features, func(f records.FeatureRange) bool { return f.Name == Feature }) {
		return Node{State: Down, Problems: []string{fmt.Sprintf("it does not answer, and may have a release that "+
			"cannot hand back; start it with this release, or run `yakt quorum remove %d`", id)}}
	}
	return Node{State: Down, Notes: []string{"it is not checked; start YAKt there once more, so that it hands back"}}
}

// ask asks a peer.
func (m *Member) ask(ctx context.Context, addr string, q Question) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	dialing, stop := context.WithTimeout(ctx, dialTimeout)
	defer stop()
	dial := func(_ context.Context, addr string) (net.Conn, error) { return m.security.Dial(dialing, addr) }
	log := m.log.Load()
	self := peers.Hello(log.ClusterID(), m.settings.NodeID, log.DirectoryID().String())
	return Ask(ctx, peers.Caller{Connect: peers.Dialing(dial), Hello: self}, addr, q)
}
