// Package takeover replaces one of Apache's controllers in a rolling restart. It runs in a node with
// --take-over, between the opening of its port and that of its log, until the node has a data
// directory or a quorum to join.
//
//	takeover.go   the steps of one node; package agreement decides on them
//	open.go       locks, tidies and checks Apache's directory at the start
//	directory.go  Apache's directory and the note in it; giving it back
//	continue.go   writes the data directory of the winner
//	peers.go      watches the other controllers
//	question.go   what they tell each other
//	apache.go     rehearses with Apache's quorum, and redirects brokers to its leader
//	evidence.go   notes the high watermarks that others show
//	readiness.go  tells the operator whether to go on
package takeover

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/security"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/raftlog/migrate"
)

// retryInterval is the pause after a failed rehearsal, or a failure to write the data directory.
const retryInterval = 15 * time.Second

// A Takeover is the work of one node. Any goroutine may call its methods while Run is running.
type Takeover struct {
	signpost     *controller.Signpost
	settings     config.Settings
	security     *security.Node
	logger       *slog.Logger
	apacheLog    *migrate.Apache // nil: there is no log
	image        *image.Image    // at its end
	factsChanged chan struct{}   // wakes Run
	background   sync.WaitGroup

	mu          sync.Mutex
	facts       facts
	pollWakeups map[string]chan struct{} // by address; each wakes the goroutine that asks there
}

// facts are all that the steps and the readiness depend on.
type facts struct {
	cluster  string // empty: Apache's directory is not formatted
	log      agreement.Log
	note     note
	finished bool // Run has returned

	peers           map[string]peer // by address
	apacheHasLeader bool            // Apache's quorum has a leader
	apacheLeader    int32
	committed       agreement.Evidence // the highest high watermark that anybody has shown

	configuredAddrs []string // the addresses of other controllers in the settings
	acceptLoss      bool
	mayFetch        func(access.Caller) bool // as a broker; nil until the log is read

	checked           bool
	problems          []string // of this node's log and settings
	misconfigured     bool     // one of them is in the settings, so the node cannot even join
	rehearsalProblems []string
	rehearsalErr      error // what kept the last rehearsal from an answer
	rehearsed         bool
	writeErr          error // the last failure to write the data directory
}

// A Result tells the node how to open its log.
type Result struct {
	Cluster string // empty: that of the directory or the peers
	Peers   []raftlog.Peer
}

// New returns a take-over that has not begun. The settings must have the advertised address.
func New(s config.Settings, secure *security.Node, logger *slog.Logger) *Takeover {
	return &Takeover{
		signpost: controller.NewSignpost(func(int32, access.Caller) {}),
		settings: s, security: secure, logger: logger,
		factsChanged: make(chan struct{}, 1), pollWakeups: map[string]chan struct{}{},
		facts: facts{
			log: agreement.Log{Node: s.NodeID}, peers: map[string]peer{},
			configuredAddrs: s.ControllerAddrs(), acceptLoss: s.AcceptLoss,
		},
	}
}

// Run returns once the data directory has a log, or a quorum runs that the node can join. Until
// then it answers other controllers at port, and closes that afterwards.
func (t *Takeover) Run(ctx context.Context, port net.Listener) (r Result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		t.update(func(f *facts) { f.finished, f.mayFetch = true, nil })
		if t.apacheLog != nil {
			err = errors.Join(err, t.apacheLog.Close())
		}
		t.apacheLog, t.image = nil, nil
	}()
	hasData, err := t.open(ctx)
	if err != nil || hasData {
		return t.result(nil), errors.Join(err, port.Close())
	}
	sender := func(c net.Conn) raftlog.Sender { return t.security.QuorumSender(c, new(image.Image)) }
	answers := raftlog.ServeQuestions(map[byte]raftlog.Answerer{byte(Question): Answer(t.Status, t.pollNow)})
	defer link.Listen(port, nil, t.security.Newcomer().Hello, answers, sender, t.logger).Close()
	if t.apacheLog != nil && t.snapshot().note.Phase != agreement.Done {
		t.background.Go(func() { t.watchApache(ctx) })
	}
	for said := ""; ; {
		t.startPolling(ctx)
		f := t.snapshot()
		if quorum := f.joinAddresses(); len(quorum) > 0 && !f.misconfigured {
			t.logger.Info("YAKt has taken over the cluster; joining it", "through", quorum[0])
			return t.result(quorum), t.leave()
		}
		switch changed, err := t.step(ctx, f); {
		case err != nil || t.snapshot().note.Phase == agreement.Done && changed:
			return t.result(nil), err
		case changed:
			t.pollNow()
			continue
		}
		said = t.logReadiness(said)
		select {
		case <-t.factsChanged:
		case <-ctx.Done():
			return r, ctx.Err()
		}
	}
}

// Wait returns when the goroutines of Run have ended. A rehearsal can outlast it.
func (t *Takeover) Wait() { t.background.Wait() }

// step takes the next step of the agreement, if there is one.
func (t *Takeover) step(ctx context.Context, f facts) (changed bool, err error) {
	if f.note.Phase == agreement.Won { // before a crash
		if err := t.writeDataDir(&f.note); err != nil {
			return false, err
		}
		return true, t.publishDataDir(ctx)
	}
	own, next := f.state(), f.note
	next.Committed = agreement.KnownEvidence(own, f.view())
	switch next.Note = agreement.NextNote(own, f.view()); {
	case next.Note == own.Note && own.Phase == agreement.Sealed && next.Committed != f.note.Committed:
		return false, t.storeNote(next) // a restart must not forget the evidence
	case next.Note == own.Note:
		return false, nil
	case f.note.Phase == agreement.Open:
		if err := migrate.WriteNote(notePath(t.settings.ApacheDir), next); err != nil {
			return false, err
		}
		if err := t.seal(); err != nil {
			return false, err
		}
		t.logger.Info("sealed Apache's directory", "dir", t.settings.ApacheDir, "epoch", f.log.LastEpoch, "end", f.log.End)
		t.update(func(f *facts) { f.note = next })
		return true, nil
	case next.Phase == agreement.Won:
		return true, t.win(ctx, next, f)
	}
	return true, t.storeNote(next)
}

// storeNote makes a note durable, and only then lets others see it.
func (t *Takeover) storeNote(n note) error {
	if err := migrate.WriteNote(notePath(t.settings.ApacheDir), n); err != nil {
		return err
	}
	t.update(func(f *facts) { f.note = n })
	return nil
}

// leave ends the part of this node in the agreement, and keeps Apache away from its directory.
func (t *Takeover) leave() error {
	f := t.snapshot()
	if f.cluster == "" || f.note.Phase == agreement.Done {
		return nil
	}
	wasOpen := f.note.Phase == agreement.Open
	f.note.Phase = agreement.Done
	if err := t.storeNote(f.note); err != nil || !wasOpen {
		return err
	}
	return t.seal()
}

// result names the members of a running quorum first, and then the controllers that may become some.
func (t *Takeover) result(quorum []string) Result {
	f := t.snapshot()
	r := Result{Cluster: cmp.Or(f.cluster, t.settings.ClusterID)}
	for _, addr := range t.Addresses() {
		if s := f.peers[addr]; !slices.Contains(quorum, addr) && s.Role != Running && s.Role != Apache {
			quorum = append(quorum, addr)
		}
	}
	for _, addr := range quorum {
		r.Peers = append(r.Peers, raftlog.Peer{NodeID: raftlog.AnyNode, Addr: addr})
	}
	return r
}

// update changes the facts, and wakes Run.
func (t *Takeover) update(change func(*facts)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.facts)
	wake(t.factsChanged)
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
