package shadow

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/migration/samelog"
	"yakt/records/sleep"
	"yakt/wire"
)

const (
	// leaderSearchTimeout is how long the follower looks for a leader without a pause. An election takes about that long.
	leaderSearchTimeout = 3 * time.Second
	// The pause before the next attempt doubles from minBackoff to maxBackoff, or to maxRefusedBackoff if only an operator can help.
	minBackoff        = 500 * time.Millisecond
	maxBackoff        = 5 * time.Second
	maxRefusedBackoff = 30 * time.Second
)

// lastingError is a problem that does not end by itself.
type lastingError struct{ error }

func (e lastingError) Unwrap() error { return e.error }

func isLasting(err error) bool { return errors.As(err, new(lastingError)) }

// follow fetches the log until ctx ends. It only fails before it has first caught up, while the operator is watching.
func (s *shadow) follow(ctx context.Context) error {
	if err := s.Cluster.CheckReleases(ctx); err != nil {
		return err
	}

	log := newMirror(s, func(q wire.Quorum) (leader, error) { return s.askLeader(ctx, q) })
	began := time.Now()
	pause := minBackoff
	for {
		attempt := time.Now()
		observer := wire.Observer{Servers: s.servers(), Dial: s.dial, LeaderTimeout: leaderSearchTimeout, ClusterID: &s.ClusterID}
		err := s.explain(observer.Follow(ctx, samelog.Verify(log)))
		if ctx.Err() != nil {
			return nil
		}

		lasting := isLasting(err)
		neverConnected := !s.resumed && s.leader.Leader == noNode && time.Since(began) > s.Cluster.Timeout
		if s.caughtUp.IsZero() && (lasting || neverConnected) {
			return err
		}
		if s.caughtUp.After(attempt) {
			pause = minBackoff
		}
		s.change(func() { s.problem = err })
		s.Logger.Warn("cannot follow the metadata log", "err", err, "retry", pause)
		if !sleep.For(ctx, pause) {
			return nil
		}

		limit := maxBackoff
		if lasting {
			limit = maxRefusedBackoff
		}
		pause = min(2*pause, limit)
	}
}

// dial connects to a controller. It pauses after a refused login, because the observer would try again at once.
func (s *shadow) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := s.Cluster.Dial(ctx, addr)
	if dialer.RejectsCredentials(err) {
		sleep.For(ctx, time.Second)
	} else if err != nil && !slices.Contains(s.Cluster.Servers, addr) {
		err = fmt.Errorf("a controller advertises %s, which the shadow cannot reach: %w", addr, err)
	}
	return conn, err
}

// explain names the cause of a refusal, and marks it as lasting.
func (s *shadow) explain(err error) error {
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return lastingError{errors.New("the controllers answer CLUSTER_AUTHORIZATION_FAILED; " +
			"grant the shadow's principal ClusterAction and Describe on the cluster")}
	case errors.Is(err, kerr.InconsistentClusterID):
		return lastingError{fmt.Errorf("a controller does not belong to cluster %s; correct --server or --cluster-id, "+
			"or use another --data-dir", s.ClusterID)}
	case dialer.RejectsCredentials(err) && errors.Is(err, client.ErrMismatch): // It has its remedy.
		return lastingError{err}
	case dialer.RejectsCredentials(err):
		return lastingError{fmt.Errorf("%w; correct --command-config", err)}
	}
	return err
}
