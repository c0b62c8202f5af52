package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"yakt/wire"
)

const (
	// watchInterval is the time between two probes of the old controllers.
	watchInterval = 50 * time.Millisecond
	// probeTimeout limits the wait for a machine that may be down.
	probeTimeout = 2 * time.Second
)

var errAllStopped = errors.New("no old controller answers any more")

// watch tells the operator which controller to stop next. It returns errAllStopped after the last
// one, or an error if no leader is found at first.
func (p *preparation) watch(ctx context.Context) error {
	shown := ""
	for began := time.Now(); ; {
		select {
		case <-time.After(watchInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
		p.mu.Lock()
		q, live := p.known.Quorum, p.live
		p.mu.Unlock()
		if !live && time.Since(began) > p.cmd.Timeout {
			return fmt.Errorf("no leader has answered for %v; start a majority of the old controllers, "+
				"or stop all of them", p.cmd.Timeout)
		}
		if !live {
			continue
		}
		found := probeVoters(ctx, q)
		if found.running == 0 {
			return errAllStopped
		}
		step := fmt.Sprintf("The copy follows the log. Stop Apache's controllers now, node %d last.", q.Leader)
		if found.leaderLast {
			step = fmt.Sprintf("Only node %d is left. Stop it now.", q.Leader)
		}
		p.mu.Lock()
		p.known.LeaderLast = found.leaderLast && p.known.Epoch == q.Epoch
		if p.ready && step != shown {
			shown = step
			fmt.Fprintln(p.stdout, step)
		}
		p.mu.Unlock()
	}
}

// probedVoters is the result of one connection to each voter.
type probedVoters struct {
	running int
	// leaderLast is set if only the leader runs, and the others cannot elect another one. A voter
	// that neither accepts nor refuses the connection may still run.
	leaderLast bool
}

func probeVoters(ctx context.Context, q wire.Quorum) (found probedVoters) {
	unknown := 0
	runs := func(addr string) bool {
		conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", addr)
		if err == nil {
			conn.Close()
			found.running++
		} else if !errors.Is(err, syscall.ECONNREFUSED) {
			unknown++
		}
		return err == nil
	}
	for id, addr := range q.Voters {
		if id != q.Leader {
			runs(addr)
		}
	}
	leaderRuns := runs(q.Voters[q.Leader]) // after the others, so that it has outlived them
	found.leaderLast = leaderRuns && found.running == 1 && unknown <= len(q.Voters)/2
	return found
}
