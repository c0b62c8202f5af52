package handback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/migration/takeover"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/records"
)

const (
	// downTimeout is how long a node may not answer before it counts as down. Each node closes its port
	// for a moment when it hands back.
	downTimeout = 5 * time.Second
	// rehearsalTimeout limits one question to the leader, which waits for its slowest peer.
	rehearsalTimeout = 15 * time.Second
)

// Start rehearses a hand-back at the leader, and with commit ends the log if all nodes are ready. The
// answer has the last entry, or else a plan.
func Start(ctx context.Context, cluster *client.Client, commit bool) (Answer, error) {
	a, err := askLeader(ctx, cluster, Rehearse)
	if errors.Is(err, syscall.ECONNREFUSED) {
		err = fmt.Errorf("%w; set --server to a running controller", err)
	} else if errors.Is(err, os.ErrInvalid) && !cluster.HasConfig { // the handshake was refused
		err = errors.New("the controllers require authentication; add --command-config")
	}
	if err == nil && a.Entry != nil {
		err = checkNoLaterQuorum(ctx, cluster, a)
	}
	if err == nil && a.Entry == nil && a.Plan.Ready() && commit {
		for _, n := range a.Plan.Nodes { // any of them may know the outcome if the leader fails
			if n.State != Down {
				cluster.AddServers(n.Address())
			}
		}
		plan := a.Plan
		if a, err = askLeader(ctx, cluster, Commit); err != nil {
			err = fmt.Errorf("%w\nthe quorum may or may not have handed back; repeat the command", err)
		}
		a.Plan = cmp.Or(a.Plan, plan)
	}
	return a, err
}

// checkNoLaterQuorum refuses the answer of a node that is left from an earlier hand-back. After the
// last entry, none of its peers can have a leader.
func checkNoLaterQuorum(ctx context.Context, cluster *client.Client, a Answer) error {
	ctx, cancel := context.WithTimeout(ctx, downTimeout)
	defer cancel()
	voters := records.ParseHandBack(a.Entry).Last.KRaftVoters().Voters
	return cmp.Or(peers.All(voters, func(v records.Voter) error {
		if peer, _ := AskNode(ctx, cluster, peers.AddrOf(v), Rehearse); peer.Plan == nil {
			return nil
		}
		return fmt.Errorf("node %d is left from an earlier hand-back, and YAKt leads again at %s; "+
			"nothing has changed, so repeat the command with --server %[2]s", a.Self.ID, peers.AddrOf(v))
	})...)
}

// AskNode is Ask for a command. Its error says what else runs at the address.
func AskNode(ctx context.Context, cluster *client.Client, addr string, q Question) (Answer, error) {
	a, err := Ask(ctx, cluster.Caller(), addr, q)
	if err == nil || errors.Is(err, ErrOlder) {
		return a, err
	}
	switch isApache, other := security.ProbeApache(ctx, addr, cluster.TLS); {
	case isApache:
		return a, errApache
	case errors.Is(other, security.ErrBroker):
		return a, fmt.Errorf("%w; name a node of YAKt", other)
	}
	return a, err
}

var errApache = errors.New("this is one of Apache's controllers; name a node of YAKt")

// askLeader returns an answer with a plan or the last entry. It waits while there is no leader, and
// after a lost answer to Commit.
func askLeader(ctx context.Context, cluster *client.Client, q Question) (answer Answer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	var waitsFor error // the last failure that may pass
	err := client.Retry(ctx, func() (again bool, _ error) {
		var failures []error
		for _, addr := range cluster.Servers { // a share of the time, as in cluster.Ask, could cut a rehearsal short
			a, passes, err := askOne(ctx, cluster, addr, q)
			if err == nil {
				answer = a
				return false, nil
			}
			if passes && (waitsFor == nil || ctx.Err() == nil) {
				waitsFor = err
			}
			failures = append(failures, err)
		}
		return waitsFor != nil, cmp.Or(waitsFor, errors.Join(failures...))
	})
	return answer, err
}

// askOne asks a node, and then the leader that it names. passes tells whether a retry may succeed.
func askOne(ctx context.Context, cluster *client.Client, addr string, q Question) (a Answer, passes bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, rehearsalTimeout)
	defer cancel()
	if a, err = AskNode(ctx, cluster, addr, q); err == nil && a.Leader != "" {
		addr, passes = a.Leader, true
		if a, err = AskNode(ctx, cluster, addr, q); errors.As(err, new(*net.OpError)) { // no fault of --server
			return a, true, fmt.Errorf("the last leader does not answer (%v); %s", err, majorityAdvice)
		}
	}
	switch {
	case errors.Is(err, ErrOlder) && q == Rehearse:
		if s, _ := takeover.Ask(ctx, cluster.Caller(), addr, false); s.Role == takeover.Waiting {
			return a, false, fmt.Errorf("%s has not taken over, so it has nothing to hand back; "+
				"`yakt migrate status` has the next step", addr)
		}
		return a, false, fmt.Errorf("%s: %w; see `yakt migrate status`, or upgrade all nodes", addr, err)
	case err != nil:
		return a, passes || q == Commit, fmt.Errorf("%s: %w", addr, err)
	case a.Refusal != "":
		return a, a.Retry, fmt.Errorf("%s: %s", addr, a.Refusal)
	case a.Entry == nil && a.Plan == nil:
		return a, false, fmt.Errorf("%s: the answer has no plan; use the command of the nodes' release", addr)
	}
	return a, false, nil
}

// Await asks the nodes until each one has handed back, has failed, or is down. The plan may be nil.
func Await(ctx context.Context, cluster *client.Client, last *records.HandBack, plan *Plan) ([]Node, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	voters := last.Last.KRaftVoters().Voters
	slices.SortFunc(voters, func(a, b records.Voter) int { return cmp.Compare(a.ID, b.ID) })
	nodes := peers.All(voters, func(v records.Voter) Node {
		patience := cluster.Timeout // it has just answered, and may have a large log to write
		wasDown := func(n Node) bool { return n.ID == v.ID && n.State == Down }
		if plan == nil {
			patience = downTimeout
		} else if slices.ContainsFunc(plan.Nodes, wasDown) {
			patience = 0
		}
		return awaitNode(ctx, cluster, v, patience)
	})
	finished := 0
	for _, n := range nodes {
		switch n.State {
		case HandedBack, Apache:
			finished++
		case Down:
		default:
			return nodes, fmt.Errorf("node %d has not finished; it keeps trying, so correct the cause and "+
				"repeat the command", n.ID)
		}
	}
	if 2*finished <= len(voters) {
		return nodes, errors.New("no majority is known to have handed back; start YAKt on the nodes that are down")
	}
	return nodes, nil
}

func awaitNode(ctx context.Context, cluster *client.Client, v records.Voter, patience time.Duration) Node {
	var n Node
	for start := time.Now(); ; {
		attempt, cancel := context.WithTimeout(ctx, downTimeout)
		a, err := AskNode(attempt, cluster, peers.AddrOf(v), State)
		cancel()
		switch {
		case errors.Is(err, errApache):
			n = Node{State: Apache}
		case err == nil && a.Self.ID == v.ID:
			n = a.Self
		case n.State == "" || ctx.Err() == nil:
			n = Node{State: Down, Notes: []string{
				"unless it has handed back already, start YAKt there once more before Apache's controller",
			}}
		}
		n.ID, n.Endpoint = v.ID, Endpoint(v)
		if n.State == HandedBack || n.State == Apache || len(n.Problems) > 0 ||
			n.State == Down && time.Since(start) >= patience || !peers.Pause(ctx, client.RetryPause) {
			return n
		}
	}
}

// AwaitCombined asks the nodes until one has seen that the combined nodes lead again.
func AwaitCombined(ctx context.Context, cluster *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	for why := ""; ; {
		if !client.Ended(ctx) {
			why = "no node of YAKt answers; start them again"
		}
		for a := range peers.Staggered(ctx, &cluster.Servers, 0, func(ctx context.Context, addr string) Answer {
			ctx, cancel := context.WithTimeout(ctx, downTimeout)
			defer cancel()
			a, _ := Ask(ctx, cluster.Caller(), addr, State)
			return a
		}) {
			if a.Self.State == HandedBack {
				return nil
			} else if a.Entry != nil {
				why = cmp.Or(strings.Join(a.Self.Problems, "; "), "YAKt's nodes go on trying, so keep them running")
			}
		}
		if !peers.Pause(ctx, client.RetryPause) {
			return fmt.Errorf("the combined nodes have no leader yet: %s\n`yakt migrate status` has the next step", why)
		}
	}
}
