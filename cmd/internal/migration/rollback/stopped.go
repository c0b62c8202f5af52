package rollback

// Once a quorum has committed its last entry, each node closes its log. This file has what the process does from then
// on. It writes the directory for Apache's controller, and retries if that fails. It keeps running and reports its
// state, so that a supervisor has nothing to restart, and peers that were down can still learn of the entry.

import (
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/combined"
	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/records/sleep"
)

const (
	// retryInterval is the pause after a step on disk has failed.
	retryInterval = 2 * time.Second
	// apachePollInterval is the time between two looks whether Apache's controller has started on its directory. It is
	// well below the time that the controller needs from its log to its port, so that the node frees the port in time.
	apachePollInterval = 100 * time.Millisecond
)

// Stopped is a node without a log whose quorum has handed back.
type Stopped struct {
	// steps are the node's steps on disk, and say how far it is.
	steps *migrate.Rollback
	// lastEntry is the entry with which the quorum has ended its log.
	lastEntry *records.Rollback
	logger    *slog.Logger
	// state is what the node reports to others. It is never nil after NewStopped.
	state atomic.Pointer[Node]
	// leftToDo has the steps that remain for the operator after a rollback to combined nodes.
	leftToDo []string
}

// NewStopped makes a first attempt to finish a rollback.
func NewStopped(steps *migrate.Rollback, logger *slog.Logger) *Stopped {
	s := &Stopped{steps: steps, lastEntry: records.ParseRollback(steps.Entry), logger: logger}

	// Combined nodes get the end of the log over the network, so that rollback finishes in Run, once they lead.
	if steps.Combined && !steps.Done {
		s.state.Store(&Node{ID: steps.Node, State: Unfinished})
		return s
	}
	s.finish()
	return s
}

// finish tries the remaining steps on disk, and publishes the outcome. It logs a failure once, not at each retry.
func (s *Stopped) finish() {
	err := s.steps.Finish()

	node := Node{ID: s.steps.Node, State: HandedBack, Dir: s.steps.ApacheDir, Notes: s.leftToDo}
	if s.steps.Empty {
		node.Notes = []string{"it missed the end of the log, so Apache's controller automatically fetches the rest from its leader"}
	}
	if err != nil {
		node.State = Unfinished
		node.Problems = []string{err.Error()}
	}
	before := s.state.Swap(&node)

	switch {
	case err == nil && s.steps.Combined:
		s.logger.Info("the combined nodes lead again", "step", "stop and disable this node")
	case err == nil:
		s.logger.Info("rolled back to Apache's controller", "dir", node.Dir, "epoch", s.lastEntry.Epoch,
			"wholeLog", !s.steps.Empty, "step", "stop and disable this node, and start Apache's controller")
	case before == nil || !slices.Equal(before.Problems, node.Problems):
		s.logger.Error("cannot finish the rollback; retrying", "err", err)
	}
}

// Reason tells people why the node serves nothing. The error is a net.ErrClosed, because that state is permanent.
func (s *Stopped) Reason() error {
	node := s.state.Load()
	switch {
	case s.steps.Combined && node.State == HandedBack:
		return closedError("this node has rolled back, and the combined nodes lead again; stop it")
	case s.steps.Combined:
		return closedError("this node is rolling back to the combined nodes; leave it running until they have a leader")
	case node.State == HandedBack:
		return closedError("this node has rolled back; stop it, and start Apache's controller on " + node.Dir)
	}
	return closedError("this node is rolling back to Apache's controller, but cannot finish; see its log")
}

// closedError is a net.ErrClosed with a text of its own.
type closedError string

func (e closedError) Error() string { return string(e) }

func (closedError) Unwrap() error { return net.ErrClosed }

// ApacheHasRun reports whether Apache's controller has started on the directory. The addresses of this node then
// belong to it.
func (s *Stopped) ApacheHasRun() bool { return s.steps.ApacheHasRun() }

// Run finishes the rollback. It returns when Apache's controller needs this node's ports, or ctx ends.
// courier brings the end of the log to combined nodes, and is nil unless the entry is for them.
func (s *Stopped) Run(ctx context.Context, courier *combined.Courier) {
	toCombinedNodes := courier != nil
	if toCombinedNodes {
		theyLead := courier.Run(ctx, s.recordNoLeader)
		if theyLead {
			s.leftToDo = courier.Unregister(ctx)
			for _, step := range s.leftToDo {
				s.logger.Warn("a manual step of the rollback remains to be done", "step", step)
			}
			s.finish()
		}
	}

	// Combined nodes have ports of their own, so beside them the node runs until it is stopped.
	lastAttempt := time.Now()
	for toCombinedNodes || !s.ApacheHasRun() {
		if !sleep.For(ctx, apachePollInterval) {
			return
		}
		isUnfinished := s.state.Load().State != HandedBack
		if isUnfinished && time.Since(lastAttempt) > retryInterval {
			s.finish()
			lastAttempt = time.Now()
		}
	}
}

// recordNoLeader reports a failed attempt to give the combined nodes a leader.
func (s *Stopped) recordNoLeader(err error) {
	s.logger.Warn("the combined nodes have no leader yet; retrying", "err", err)
	s.state.Store(&Node{ID: s.steps.Node, State: Unfinished, Problems: []string{err.Error()}})
}

// Voters returns Apache's controllers.
func (s *Stopped) Voters() []records.Voter { return s.lastEntry.Last.KRaftVoters().Voters }

// Answerer returns the handler of Kind, which answers each request with the node's state and the last entry. Call it
// before Run, which changes the steps that it reads.
func (s *Stopped) Answerer() raftlog.Answerer {
	entry := s.steps.Entry
	return Kind.Handler(func(context.Context, Operation, raftlog.Sender) *Answer {
		return &Answer{Self: *s.state.Load(), Entry: entry}
	})
}

// Image returns the state at the end of the log, so that the users in it can still log in and ask. It is nil unless
// Apache's directory is finished, and has the whole log.
func (s *Stopped) Image() (*image.Image, error) {
	if !s.steps.Done || s.steps.Empty {
		return nil, nil
	}

	log, err := s.steps.Log()
	if err != nil {
		return nil, err
	}
	return datadir.ReplayApache(log, progress.New(io.Discard))
}
