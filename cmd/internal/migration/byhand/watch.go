package byhand

// While `yakt migrate in --from` copies the log, the operator stops Apache's controllers. This file probes them, tells
// the operator which one to stop next, and notices when all have stopped.
//
// It also observes the order. If the leader still ran when the others could no longer elect a new one, its directory
// alone has every acknowledged change. See docs/design/migration.md#an-offline-migration-needs-a-complete-log.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/security"
	"yakt/records/sleep"
	"yakt/wire"
)

const (
	// watchInterval is the time between two probes of the old controllers.
	watchInterval = 50 * time.Millisecond
	// probeTimeout limits the wait for a machine that may be down. Each step of a probe has that long, because all of
	// them together take longer between regions, and a running controller would never count as answering.
	probeTimeout = time.Second
	// electionTimeout is how long Apache's controllers wait for a silent leader, by default.
	electionTimeout = 2 * time.Second
)

var (
	errAllStopped = errors.New("no old controller answers any more")
	errNoAnswer   = errors.New("the controller has accepted a connection, but does not answer")
)

// watch tells the operator which controller to stop next. It returns errAllStopped after the last
// one, or an error if no leader is found at first.
func (f *follower) watch(ctx context.Context, voters *prober) error {
	var order stopOrder
	shownStep := ""
	start := time.Now()

	for sleep.For(ctx, watchInterval) {
		f.mu.Lock()
		quorum := f.observed.Quorum
		sawLeader := f.sawLeader
		f.mu.Unlock()

		if !sawLeader {
			if time.Since(start) > f.cmd.Cluster.Timeout {
				return fmt.Errorf("no leader has answered for %v; start a majority of the old controllers, "+
					"or stop all of them", f.cmd.Cluster.Timeout)
			}
			continue
		}

		// A majority that is only silent may be cut off from this machine, and still commit.
		found := voters.probe(ctx, quorum)
		if found.running == 0 && !found.silentMajority {
			return errAllStopped
		}
		order.add(found, time.Now())
		step := f.nextStep(quorum, found)

		f.mu.Lock()
		sameLeader := f.observed.Epoch == quorum.Epoch // The fetching may have found a later one during the probe.
		f.observed.LeaderLast = order.leaderLast && sameLeader
		// The first instruction waits until a majority confirms the leader, since the proof of the order begins there.
		mayInstruct := f.draftReady && (shownStep != "" || found.confirmed)
		if mayInstruct && step != shownStep {
			shownStep = step
			fmt.Fprintln(f.cmd.Screen, step)
		}
		f.mu.Unlock()
	}
	return ctx.Err()
}

// nextStep returns the instruction for the operator after a probe.
func (f *follower) nextStep(quorum wire.Quorum, found probeResult) string {
	lacksLeadersDir := !slices.Contains(f.dirNodes, quorum.Leader)
	lacksDirsOfMajority := len(quorum.Voters)-len(f.dirNodes) > len(quorum.Voters)/2

	switch {
	case found.running == 0:
		return "The controllers do not answer, but may still be running. If they are gone, interrupt this command and repeat it."
	case found.onlyLeader:
		return fmt.Sprintf("Only node %d is left. Stop it now.", quorum.Leader)
	case lacksLeadersDir && lacksDirsOfMajority:
		return fmt.Sprintf("The copy has caught up, but this command was not given the directory of node %d, which is the leader.\n"+
			"Run the command on that node's host, with its directory. If you stop the controllers now, "+
			"this import may be missing acknowledged changes.", quorum.Leader)
	}
	return fmt.Sprintf("The copy has caught up. Stop Apache's controllers now, node %d last.", quorum.Leader)
}

// stopOrder decides from a series of probes whether the leader has outlived its majority.
type stopOrder struct {
	// unbroken means that no election was possible since a majority confirmed the leader.
	unbroken bool
	// leaderLast means that the leader is the only voter left, and that no other can have been elected before.
	leaderLast bool
	// lastProbe is the time of the previous probe.
	lastProbe time.Time
}

// add takes the result of the next probe.
func (o *stopOrder) add(found probeResult, now time.Time) {
	// If the leader or this command was frozen for an election timeout, the others may have elected another leader,
	// committed records and stopped, all unnoticed.
	seenWithoutGap := found.leaderAnswers && now.Sub(o.lastProbe) < electionTimeout
	o.lastProbe = now

	switch {
	case found.laterLeader:
		o.unbroken = false
	case found.confirmed:
		o.unbroken = true
	case !seenWithoutGap:
		o.unbroken = false
	}

	// Once the others have stopped, the leader may be silent while it ends. So a gap no longer takes the result back.
	o.leaderLast = found.onlyLeader && (o.unbroken || o.leaderLast)
}

// probeResult is the result of one request to each voter.
type probeResult struct {
	// running counts the voters that accept connections.
	running int
	// silentMajority says that a majority neither accepts nor refuses connections, so it may run.
	silentMajority bool
	// onlyLeader says that the leader runs, and the others cannot elect another one.
	onlyLeader bool
	// leaderAnswers says that the leader has answered the request.
	leaderAnswers bool
	// confirmed says that a majority names the leader and its epoch.
	confirmed bool
	// laterLeader says that a voter names the leader of a later epoch.
	laterLeader bool
}

// prober keeps a connection to each old controller. It serves one goroutine at a time.
type prober struct {
	client *client.Client
	// conns has the open connections by address.
	conns map[string]net.Conn
}

func newProber(c *client.Client) *prober { return &prober{client: c, conns: map[string]net.Conn{}} }

func (p *prober) close() {
	for _, conn := range p.conns {
		conn.Close()
	}
}

// voterAnswer is the outcome of one request to a voter.
type voterAnswer struct {
	// leader and epoch are what the voter knows, if err is nil. leader is negative if it knows none.
	leader, epoch int32
	// err is errNoAnswer if the port accepts connections. Any other error means that it does not.
	err error
}

// runs reports whether a process accepts connections at the voter's address.
func (a voterAnswer) runs() bool { return a.err == nil || errors.Is(a.err, errNoAnswer) }

// probe asks each voter of a quorum for its leader, and sums up the answers.
func (p *prober) probe(ctx context.Context, quorum wire.Quorum) probeResult {
	var answers []voterAnswer
	for id, addr := range quorum.Voters {
		if id != quorum.Leader {
			answers = append(answers, p.ask(ctx, addr))
		}
	}
	// The leader is asked after the others. If it still runs then, it has outlived those that were found stopped.
	ofLeader := p.ask(ctx, quorum.Voters[quorum.Leader])
	answers = append(answers, ofLeader)

	var found probeResult
	var silent, agreeing int
	for _, answer := range answers {
		// Only a refused connection shows that a voter has stopped.
		if answer.runs() {
			found.running++
		} else if !errors.Is(answer.err, syscall.ECONNREFUSED) {
			silent++
		}

		if answer.err != nil {
			continue
		}
		if answer.leader == quorum.Leader && answer.epoch == quorum.Epoch {
			agreeing++
		}
		if answer.leader >= 0 && answer.epoch > quorum.Epoch {
			found.laterLeader = true
		}
	}

	found.leaderAnswers = ofLeader.err == nil
	found.silentMajority = silent > len(quorum.Voters)/2
	found.confirmed = agreeing > len(quorum.Voters)/2
	found.onlyLeader = ofLeader.runs() && found.running == 1 && !found.silentMajority
	return found
}

// ask asks one controller for the leader that it knows.
func (p *prober) ask(ctx context.Context, addr string) voterAnswer {
	conn, err := p.connect(ctx, addr)
	if err != nil {
		return voterAnswer{err: err}
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	leader, epoch, err := wire.AskLeader(ctx, conn)
	if err != nil {
		conn.Close()
		delete(p.conns, addr)
		return voterAnswer{err: errNoAnswer}
	}
	return voterAnswer{leader: leader, epoch: epoch}
}

// connect returns the connection to an address, and dials if there is none. The error is errNoAnswer if the port is open.
func (p *prober) connect(ctx context.Context, addr string) (net.Conn, error) {
	if conn := p.conns[addr]; conn != nil {
		return conn, nil
	}

	// A plain connection comes first, so that a controller does not pass for stopped when the authentication fails.
	if err := checkPortOpen(ctx, addr); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := p.client.Dial(ctx, addr)
	if err != nil {
		return nil, errNoAnswer
	}
	p.conns[addr] = conn
	return conn, nil
}

// checkPortOpen returns the error of a TCP connection to an address.
func checkPortOpen(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	conn, err := security.Connect(ctx, addr, nil)
	if err != nil {
		return err
	}
	conn.Close()
	return nil
}
