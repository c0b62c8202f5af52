// Package takeover replaces one of Apache's controllers in a rolling restart. It runs in a node with
// --take-over, between the opening of its port and that of its log, until the node has a data
// directory or a quorum to join.
//
// The node locks the directory of the stopped controller, rehearses the migration, and seals the directory, so that
// Apache cannot start on it again. Once a majority has done that, the nodes elect the newest of their logs. The winner
// converts it to a data directory, and the others join its quorum. Package agreement makes these decisions, and this
// package carries them out. See docs/design/migration.md#sealed-directories-elect-a-log.
//
//	takeover.go   the steps of one node
//	facts.go      what the node knows, and its form for package agreement
//	open.go       locks, cleans up and checks Apache's directory at the start
//	directory.go  Apache's directory and the state file in it; giving it back
//	continue.go   writes the data directory of the winner
//	peers.go      polls the other controllers
//	rpc.go        what they tell each other
//	apache.go     rehearses with Apache's quorum, and redirects brokers to its leader
//	depose.go     ends the term of a leader that is left in that quorum
//	evidence.go   records the high watermarks that others show
//	readiness.go  tells the operator whether to go on
package takeover

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/migration/agreement"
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
//
// Background goroutines ask the other controllers, and only update the facts. Run alone acts on them.
type Takeover struct {
	// signpost answers brokers meanwhile, and redirects them to Apache's leader.
	signpost *controller.Signpost
	settings config.Settings
	security *security.Node
	logger   *slog.Logger

	// apacheLog is Apache's locked directory. It is nil if that has no log, or if the data directory has its own.
	apacheLog *migrate.Apache
	// image is the metadata at the end of apacheLog.
	image *image.Image

	// factsChanged wakes Run.
	factsChanged chan struct{}
	// background counts the goroutines that Run has started.
	background sync.WaitGroup

	// mu guards the fields below.
	mu    sync.Mutex
	facts facts
	// pollWakeups has a channel for each address that is polled. It wakes the goroutine that asks there.
	pollWakeups map[string]chan struct{}
}

// A Result tells the node how to open its log.
type Result struct {
	// Cluster is the cluster id. If it is empty, that of the data directory or of the peers applies.
	Cluster string
	// Peers are the controllers through which a node with an empty data directory joins.
	Peers []raftlog.Peer
}

// New returns a take-over that has not begun. The settings must have the advertised address.
func New(s config.Settings, secure *security.Node, logger *slog.Logger) *Takeover {
	return &Takeover{
		signpost:     controller.NewSignpost(func(int32, access.Caller) {}),
		settings:     s,
		security:     secure,
		logger:       logger,
		factsChanged: make(chan struct{}, 1),
		pollWakeups:  map[string]chan struct{}{},
		facts: facts{
			log:             agreement.Log{Node: s.NodeID},
			peers:           map[string]peer{},
			configuredAddrs: s.ControllerAddrs(),
			acceptLoss:      s.AcceptLoss,
		},
	}
}

// Run returns once the data directory has a log, or a quorum runs that the node can join. Until
// then it answers other controllers at port, and closes that afterwards.
func (t *Takeover) Run(ctx context.Context, port net.Listener) (_ Result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		t.markFinished()
		if t.apacheLog != nil {
			err = errors.Join(err, t.apacheLog.Close())
		}
		t.apacheLog = nil
		t.image = nil
	}()

	hasData, err := t.open(ctx)
	if err != nil || hasData {
		return t.result(nil), errors.Join(err, port.Close())
	}

	server := t.answerPeers(port)
	defer server.Close()

	if t.apacheLog != nil && t.snapshot().stored.Phase != agreement.Done {
		t.background.Go(func() { t.watchApache(ctx) })
	}
	return t.winOrJoin(ctx)
}

// Wait returns when the goroutines of Run have ended. A rehearsal can outlast it.
func (t *Takeover) Wait() { t.background.Wait() }

// markFinished records that Run returns. The Takeover outlives it, so this also lets go of the image in mayFetch.
func (t *Takeover) markFinished() {
	t.update(func(f *facts) {
		f.finished = true
		f.mayFetch = nil
	})
}

// answerPeers serves the Status of this node to other controllers and to commands, until the result is closed.
func (t *Takeover) answerPeers(port net.Listener) io.Closer {
	identify := func(c net.Conn) raftlog.Sender { return t.security.QuorumSender(c, new(image.Image)) }
	handlers := raftlog.ServeRPCs(map[byte]raftlog.Answerer{byte(StatusRPC): Answer(t.Status, t.pollNow)})
	return link.Listen(port, nil, t.security.Newcomer().Hello, handlers, identify, t.logger)
}

// winOrJoin takes one step of the agreement after the other, until this node has continued its log or may join a quorum.
func (t *Takeover) winOrJoin(ctx context.Context) (Result, error) {
	loggedReason := ""
	for {
		t.startPolling(ctx)
		f := t.snapshot()

		// A problem in the log does not keep a node from joining, since it then copies the quorum's log.
		quorum := f.joinAddresses()
		if len(quorum) > 0 && !f.misconfigured {
			t.logger.Info("YAKt has taken over the cluster; joining it", "through", quorum[0])
			return t.result(quorum), t.leave()
		}

		changed, err := t.step(ctx, f)
		if err != nil {
			return t.result(nil), err
		}
		if changed {
			hasContinuedLog := t.snapshot().stored.Phase == agreement.Done
			if hasContinuedLog {
				return t.result(nil), nil
			}
			t.pollNow() // The next request tells each peer that there is news, so it asks back at once.
			continue
		}

		loggedReason = t.logReadiness(loggedReason)
		select {
		case <-t.factsChanged:
		case <-ctx.Done():
			return Result{}, ctx.Err()
		}
	}
}

// step takes the next step of the agreement, if there is one. changed says that another may follow at once.
func (t *Takeover) step(ctx context.Context, f facts) (changed bool, err error) {
	// The node had won before a crash. The others rely on that, so it can only finish.
	//
	// The new directory may get a later first epoch than the state file has, because that depends on the clock. The state file keeps
	// its own, in which no quorum has run. A peer that sees it only checks that it is far above Apache's epochs.
	if f.stored.Phase == agreement.Won {
		if err := t.writeDataDir(&f.stored); err != nil {
			return false, err
		}
		return true, t.publishDataDir(ctx)
	}

	own := f.state()
	view := f.view()
	next := f.stored
	next.Committed = agreement.KnownEvidence(own, view)
	next.Promise = agreement.NextPromise(own, view)

	if next.Promise == own.Promise {
		// A restart must not forget the evidence, or an old copy could win afterwards.
		hasNewEvidence := next.Committed != f.stored.Committed
		if own.Phase == agreement.Sealed && hasNewEvidence {
			return false, t.storeState(next)
		}
		return false, nil
	}

	switch {
	case f.stored.Phase == agreement.Open:
		if err := t.enterAgreement(next, f.log); err != nil {
			return false, err
		}
		return true, nil
	case next.Phase == agreement.Won:
		return true, t.win(ctx, next, f)
	}
	return true, t.storeState(next)
}

// enterAgreement seals Apache's directory, so that the node may vote.
//
// The state file is written first, because after a crash a sealed directory without one would count as having left the
// agreement. Others see the state file last, because they rely on Apache being unable to start here.
func (t *Takeover) enterAgreement(sealed storedState, log agreement.Log) error {
	if err := migrate.WriteStateFile(statePath(t.settings.ApacheDir), sealed); err != nil {
		return err
	}
	if err := t.seal(); err != nil {
		return err
	}

	t.logger.Info("sealed Apache's directory", "dir", t.settings.ApacheDir, "epoch", log.LastEpoch, "end", log.End)
	t.update(func(f *facts) { f.stored = sealed })
	return nil
}

// storeState makes a state file durable, and only then lets others see it. So no crash takes back a vote that was counted.
func (t *Takeover) storeState(n storedState) error {
	if err := migrate.WriteStateFile(statePath(t.settings.ApacheDir), n); err != nil {
		return err
	}
	t.update(func(f *facts) { f.stored = n })
	return nil
}

// leave ends the part of this node in the agreement, and keeps Apache away from its directory.
func (t *Takeover) leave() error {
	f := t.snapshot()
	isFormatted := f.cluster != ""
	if !isFormatted || f.stored.Phase == agreement.Done {
		return nil
	}

	done := f.stored
	done.Phase = agreement.Done
	if err := t.storeState(done); err != nil {
		return err
	}

	if f.stored.Phase == agreement.Open {
		return t.seal()
	}
	return nil
}

// result names the members of a running quorum first, and then the controllers that may become some. It leaves out
// Apache's controllers, and running nodes whose quorum this node may not join.
func (t *Takeover) result(quorum []string) Result {
	f := t.snapshot()
	addresses := quorum
	for _, addr := range t.Addresses() {
		role := f.peers[addr].status.Role
		mayBecomeMember := role != RoleYAKt && role != Apache
		if mayBecomeMember && !slices.Contains(addresses, addr) {
			addresses = append(addresses, addr)
		}
	}

	result := Result{Cluster: cmp.Or(f.cluster, t.settings.ClusterID)}
	for _, addr := range addresses {
		result.Peers = append(result.Peers, raftlog.Peer{NodeID: raftlog.AnyNode, Addr: addr})
	}
	return result
}
