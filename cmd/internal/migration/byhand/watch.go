package byhand

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/wire"
)

const (
	// watchInterval is the time between two probes of the old controllers.
	watchInterval = 50 * time.Millisecond
	// probeTimeout limits the wait for a machine that may be down.
	probeTimeout = time.Second
	// electionTimeout is how long Apache's controllers wait for a silent leader, by default.
	electionTimeout = 2 * time.Second
)

var errAllStopped = errors.New("no old controller answers any more")

// watch tells the operator which controller to stop next. It returns errAllStopped after the last
// one, or an error if no leader is found at first.
func (p *follower) watch(ctx context.Context, voters *prober) error {
	var order stopOrder
	shown := ""
	for began := time.Now(); peers.Pause(ctx, watchInterval); {
		p.mu.Lock()
		q, live := p.observed.Quorum, p.sawLeader
		p.mu.Unlock()
		if !live && time.Since(began) > p.cmd.Cluster.Timeout {
			return fmt.Errorf("no leader has answered for %v; start a majority of the old controllers, "+
				"or stop all of them", p.cmd.Cluster.Timeout)
		}
		if !live {
			continue
		}
		found := voters.probe(ctx, q)
		if found.running == 0 && !found.silentMajority {
			return errAllStopped
		}
		order.add(found, time.Now())
		step := p.nextStep(q, found)
		p.mu.Lock()
		p.observed.LeaderLast = order.leaderLast && p.observed.Epoch == q.Epoch
		if p.draftReady && (shown != "" || found.confirmed) && step != shown {
			shown = step
			fmt.Fprintln(p.cmd.Screen, step)
		}
		p.mu.Unlock()
	}
	return ctx.Err()
}

func (p *follower) nextStep(q wire.Quorum, found probeResult) string {
	switch {
	case found.running == 0:
		return "The controllers do not answer, but may still run. If they are gone, end this command and repeat it."
	case found.onlyLeader:
		return fmt.Sprintf("Only node %d is left. Stop it now.", q.Leader)
	case !slices.Contains(p.dirNodes, q.Leader) && len(q.Voters)-len(p.dirNodes) > len(q.Voters)/2:
		return fmt.Sprintf("The copy follows the log, but this command lacks the directory of node %d, which leads.\n"+
			"Run it there. If you stop the controllers now, acknowledged changes may be missing here.", q.Leader)
	}
	return fmt.Sprintf("The copy follows the log. Stop Apache's controllers now, node %d last.", q.Leader)
}

// stopOrder decides from a series of probes whether the leader has outlived its majority.
type stopOrder struct {
	// unbroken means that no election was possible since a majority confirmed the leader.
	unbroken   bool
	leaderLast bool
	lastProbe  time.Time
}

func (o *stopOrder) add(found probeResult, now time.Time) {
	watched := found.leaderAnswers && now.Sub(o.lastProbe) < electionTimeout
	o.lastProbe = now
	o.unbroken = !found.laterLeader && (found.confirmed || o.unbroken && watched)
	// Once the others have stopped, the leader may be silent while it ends.
	o.leaderLast = found.onlyLeader && (o.unbroken || o.leaderLast)
}

// probeResult is the result of one question to each voter.
type probeResult struct {
	running        int  // voters that accept connections
	silentMajority bool // it neither accepts nor refuses them, so it may run
	onlyLeader     bool // the leader runs, and the others cannot elect another one
	leaderAnswers  bool
	confirmed      bool // a majority names the leader and its epoch
	laterLeader    bool // a voter names the leader of a later epoch
}

// prober keeps a connection to each old controller. It serves one goroutine at a time.
type prober struct {
	client *client.Client
	conns  map[string]net.Conn // by address
}

func (v *prober) close() {
	for _, conn := range v.conns {
		conn.Close()
	}
}

func (v *prober) probe(ctx context.Context, q wire.Quorum) (found probeResult) {
	silent, agreeing := 0, 0
	one := func(addr string) (runs, answers bool) {
		leader, epoch, err := v.ask(ctx, addr)
		answers = err == nil
		if answers && leader == q.Leader && epoch == q.Epoch {
			agreeing++
		}
		found.laterLeader = found.laterLeader || answers && leader >= 0 && epoch > q.Epoch
		runs = answers || errors.Is(err, errNoAnswer)
		if runs {
			found.running++
		} else if !errors.Is(err, syscall.ECONNREFUSED) {
			silent++
		}
		return runs, answers
	}
	for id, addr := range q.Voters {
		if id != q.Leader {
			one(addr)
		}
	}
	runs, answers := one(q.Voters[q.Leader]) // after the others, so that it has outlived them
	found.leaderAnswers = answers
	found.silentMajority = silent > len(q.Voters)/2
	found.confirmed = agreeing > len(q.Voters)/2
	found.onlyLeader = runs && found.running == 1 && !found.silentMajority
	return found
}

var errNoAnswer = errors.New("the controller has accepted a connection, but does not answer")

// ask returns the leader that a controller knows. Other errors than errNoAnswer mean that its port
// accepts no connection.
func (v *prober) ask(ctx context.Context, addr string) (leader, epoch int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn := v.conns[addr]
	if conn == nil {
		plain, err := security.Connect(ctx, addr, nil) // tells a closed port from failed authentication
		if err != nil {
			return 0, 0, err
		}
		plain.Close()
		if conn, err = v.client.Dial(ctx, addr); err != nil {
			return 0, 0, errNoAnswer
		}
		v.conns[addr] = conn
	}
	leader, epoch, err = wire.AskLeader(ctx, conn)
	if err != nil {
		conn.Close()
		delete(v.conns, addr)
		return 0, 0, errNoAnswer
	}
	return leader, epoch, nil
}
