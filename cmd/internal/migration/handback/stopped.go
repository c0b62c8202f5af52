package handback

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
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/progress"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/records"
)

const (
	retryInterval = 2 * time.Second
	// apachePollInterval is well below the time that Apache's controller needs from its log to its port.
	apachePollInterval = 100 * time.Millisecond
)

// Stopped is a node without a log whose quorum has handed back.
type Stopped struct {
	steps     *migrate.HandBack
	lastEntry *records.HandBack
	logger    *slog.Logger
	state     atomic.Pointer[Node]
}

// NewStopped makes a first attempt to finish a hand-back.
func NewStopped(steps *migrate.HandBack, logger *slog.Logger) *Stopped {
	s := &Stopped{steps: steps, lastEntry: records.ParseHandBack(steps.Entry), logger: logger}
	if steps.Combined && !steps.Done {
		s.state.Store(&Node{ID: steps.Node, State: Unfinished})
		return s
	}
	s.finish()
	return s
}

func (s *Stopped) finish() {
	err := s.steps.Finish()
	n := Node{ID: s.steps.Node, State: HandedBack, Dir: s.steps.ApacheDir}
	if s.steps.Empty {
		n.Notes = []string{"it had missed the end of the log, so Apache's controller copies the rest from its leader"}
	}
	if err != nil {
		n.State, n.Problems = Unfinished, []string{err.Error()}
	}
	before := s.state.Swap(&n)
	switch {
	case err == nil && s.steps.Combined:
		s.logger.Info("the combined nodes lead again", "step", "stop and disable this node")
	case err == nil:
		s.logger.Info("handed back to Apache's controller", "dir", n.Dir, "epoch", s.lastEntry.Epoch,
			"wholeLog", !s.steps.Empty, "step", "stop and disable this node, and start Apache's controller")
	case before == nil || !slices.Equal(before.Problems, n.Problems):
		s.logger.Error("cannot finish the hand-back; retrying", "err", err)
	}
}

// Reason tells people why the node serves nothing. It is net.ErrClosed, because that will not pass.
func (s *Stopped) Reason() error {
	switch n := s.state.Load(); {
	case s.steps.Combined && n.State == HandedBack:
		return closedError("this node has handed back, and the combined nodes lead again; stop it")
	case s.steps.Combined:
		return closedError("this node hands back to the combined nodes; leave it running until they have a leader")
	case n.State == HandedBack:
		return closedError("this node has handed back; stop it, and start Apache's controller on " + n.Dir)
	}
	return closedError("this node hands back to Apache's controller, but cannot finish; its log says why")
}

type closedError string

func (r closedError) Error() string { return string(r) }

func (closedError) Unwrap() error { return net.ErrClosed }

// ApacheHasRun reports whether the addresses of this node belong to Apache's controller.
func (s *Stopped) ApacheHasRun() bool { return s.steps.ApacheHasRun() }

// Run finishes the hand-back. It returns when Apache's controller needs this node's ports, or ctx ends.
// courier is nil unless the entry is for combined nodes.
func (s *Stopped) Run(ctx context.Context, courier *combined.Courier) {
	if courier != nil && courier.Run(ctx, func(err error) {
		s.logger.Warn("the combined nodes have no leader yet; retrying", "err", err)
		s.state.Store(&Node{ID: s.steps.Node, State: Unfinished, Problems: []string{err.Error()}})
	}) {
		s.finish()
	}
	for tried := time.Now(); (courier != nil || !s.ApacheHasRun()) && peers.Pause(ctx, apachePollInterval); {
		if !s.steps.Done && time.Since(tried) > retryInterval {
			s.finish()
			tried = time.Now()
		}
	}
}

// Voters returns Apache's controllers.
func (s *Stopped) Voters() []records.Voter { return s.lastEntry.Last.KRaftVoters().Voters }

// Answerer answers the questions of Kind. Call it before Run.
func (s *Stopped) Answerer() raftlog.Answerer {
	entry := s.steps.Entry
	return Kind.Handler(func(context.Context, Question, raftlog.Sender) *Answer {
		return &Answer{Self: *s.state.Load(), Entry: entry}
	})
}

// Image returns the state at the end of the log, so that its users can still ask. It is nil if
// Apache's directory has no log.
func (s *Stopped) Image() (*image.Image, error) {
	if !s.steps.Done || s.steps.Empty {
		return nil, nil
	}
	a, err := s.steps.Log()
	if err != nil {
		return nil, err
	}
	return datadir.ReplayApache(a, progress.New(io.Discard))
}
