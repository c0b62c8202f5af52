package rollback

// This file has the first half of `yakt migrate out` for a running quorum. The command finds the leader, and asks it to
// rehearse a rollback to Apache's controllers. With --yes it then asks it to commit the last entry of YAKt's log.
// Both requests are safe to repeat, because a node that knows of that entry only shows it.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/migration/takeover"
	"yakt/records"
	"yakt/wire/minrate"
)

const (
	// downTimeout is how long a node may not answer before it counts as down. Each node closes its port
	// for a moment when it hands back.
	downTimeout = 5 * time.Second
	// rehearsalTimeout limits one request to the leader, which waits for its slowest peer.
	rehearsalTimeout = 15 * time.Second
)

var errApache = errors.New("this is one of Apache's controllers; specify a YAKt node")

// Start rehearses a rollback at the leader, and with commit ends the log if all nodes are ready. The
// answer has the last entry, or else a plan.
func Start(ctx context.Context, cluster *client.Client, commit bool) (Answer, error) {
	answer, err := askLeader(ctx, cluster, Rehearse)
	switch {
	case err != nil:
		return answer, withAdvice(err, cluster)
	case answer.Entry != nil:
		// An earlier command has ended the log already.
		return answer, checkNoLaterQuorum(ctx, cluster, answer)
	case answer.Plan.Ready() && commit:
		return commitPlan(ctx, cluster, answer.Plan)
	}
	return answer, nil
}

// withAdvice names the flag that can end an error of the first request, if there is one.
func withAdvice(err error, cluster *client.Client) error {
	handshakeRefused := errors.Is(err, os.ErrInvalid)
	if handshakeRefused && !cluster.HasConfig {
		return errors.New("the controllers require authentication; add --command-config")
	}
	return client.WithServerAdvice(err)
}

// commitPlan asks the leader to commit the last entry. The answer has a plan even if it is not the leader's.
func commitPlan(ctx context.Context, cluster *client.Client, rehearsed *Plan) (Answer, error) {
	// If the leader fails meanwhile, any of these nodes may know the outcome.
	for _, node := range rehearsed.Nodes {
		if node.State != Down {
			cluster.AddServers(node.Address())
		}
	}

	answer, err := askLeader(ctx, cluster, Commit)
	if err != nil {
		err = fmt.Errorf("%w\nthe quorum may or may not have rolled back; repeat the command", err)
	}
	if answer.Plan == nil {
		answer.Plan = rehearsed
	}
	return answer, err
}

// checkNoLaterQuorum refuses the answer of a node that is left from an earlier rollback, while YAKt has taken over again.
// The command would otherwise report a rollback although YAKt leads. After a last entry that is current, none of the
// voters in it can rehearse as a leader.
func checkNoLaterQuorum(ctx context.Context, cluster *client.Client, answer Answer) error {
	ctx, cancel := context.WithTimeout(ctx, downTimeout)
	defer cancel()

	last := records.ParseRollback(answer.Entry)
	areCombined := !last.Lists(answer.Self.ID)
	refusals := peers.All(last.Last.KRaftVoters().Voters, func(voter records.Voter) error {
		addr := peers.AddrOf(voter)
		if areCombined {
			addr = leaderKnownAt(ctx, cluster, addr)
		}
		peer, _ := AskNode(ctx, cluster, addr, Rehearse) // A node that fails shows no later quorum.
		if peer.Plan == nil {
			return nil
		}
		return fmt.Errorf("node %d is left over from an earlier rollback, and a later YAKt quorum has its leader at %s; "+
			"nothing has changed, so repeat the command with --server %[2]s", answer.Self.ID, addr)
	})
	return cmp.Or(refusals...) // The first one is enough.
}

// leaderKnownAt returns the address of the leader that a combined node follows, or its own if it knows none. YAKt never
// runs at the address of such a node, so only that leader can show a later take-over.
func leaderKnownAt(ctx context.Context, cluster *client.Client, addr string) string {
	node := *cluster
	node.Servers = []string{addr}
	quorum, err := node.DescribeOnce(ctx)
	if err != nil {
		return addr
	}
	return quorum.LeaderAddr
}

// AskNode is Ask for a command. Its error says what else runs at the address.
func AskNode(ctx context.Context, cluster *client.Client, addr string, q Operation) (Answer, error) {
	answer, err := ask(ctx, cluster.Caller(), addr, q)
	if err == nil || errors.Is(err, errNotServing) {
		return answer, err
	}

	isApache, probeErr := cluster.ProbeApache(ctx, addr)
	switch {
	case isApache:
		return answer, errApache
	case errors.Is(probeErr, security.ErrBroker):
		return answer, fmt.Errorf("%w; specify a YAKt node", probeErr)
	}
	return answer, err
}

// askLeader tries each server until one answer has a plan or the last entry. It retries while there is no leader, and
// after a lost answer to Commit.
func askLeader(ctx context.Context, cluster *client.Client, q Operation) (Answer, error) {
	ctx, cancel := minrate.WithTimeout(ctx, cluster.Timeout)
	defer cancel()

	var result Answer
	// lastRetriable is the last failure that a retry may end. After one of them, the command tries until its timeout.
	var lastRetriable error
	err := client.Retry(ctx, func() (again bool, _ error) {
		// cluster.Ask would give each server only a share of the time, which could cut a rehearsal short.
		var failures []error
		for _, addr := range cluster.Servers {
			answer, retriable, err := askOne(ctx, cluster, addr, q)
			if err == nil {
				result = answer
				return false, nil
			}

			// A failure after the timeout must not replace the reason for which the command has waited.
			if retriable && (lastRetriable == nil || ctx.Err() == nil) {
				lastRetriable = err
			}
			failures = append(failures, err)
		}

		if lastRetriable != nil {
			return true, lastRetriable
		}
		return false, errors.Join(failures...)
	})
	return result, err
}

// askOne asks a node, and then the leader that it names. retriable tells whether an error may be temporary.
func askOne(ctx context.Context, cluster *client.Client, addr string, q Operation) (a Answer, retriable bool, err error) {
	ctx, cancel := minrate.WithTimeout(ctx, rehearsalTimeout)
	defer cancel()

	a, err = AskNode(ctx, cluster, addr, q)
	redirected := err == nil && a.Leader != ""
	if redirected {
		addr = a.Leader
		a, err = AskNode(ctx, cluster, addr, q)
		if security.AuthenticationFailed(err) { // That leader runs, so a retry would not help.
			return a, false, err
		}
		// These errors are not wrapped, or withAdvice would blame --server for them.
		if errors.As(err, new(*client.UnreachableError)) {
			return a, true, fmt.Errorf("%v; %w", err, client.ErrLeaderUnreachable)
		}
		if errors.As(err, new(*net.OpError)) {
			return a, true, fmt.Errorf("the last known leader does not answer (%v); %s", err, majorityAdvice)
		}
	}

	switch {
	case errors.Is(err, errNotServing) && q == Rehearse:
		return a, false, explainUnknownRPC(ctx, cluster, addr, err)
	case err != nil && !redirected && q != Commit && client.DialFailed(err): // The error names the address.
		return a, false, err
	case err != nil:
		// Another leader may follow the one that was named. And a Commit without an answer may have succeeded.
		return a, redirected || q == Commit, fmt.Errorf("%s: %w", addr, err)
	case a.Refusal != "":
		return a, a.Retry, fmt.Errorf("%s: %s", addr, a.Refusal)
	case a.Entry == nil && a.Plan == nil:
		return a, false, fmt.Errorf("%s: unexpected response without a rollback plan; "+
			"run this command from the same release as the nodes", addr)
	}
	return a, false, nil
}

// explainUnknownRPC tells a node that still waits to take over from one that is shutting down. Both cause errNotServing.
func explainUnknownRPC(ctx context.Context, cluster *client.Client, addr string, err error) error {
	status, _ := takeover.Ask(ctx, cluster.Caller(), addr, false) // After a failure, the role is not Waiting.
	if status.Role == takeover.Waiting {
		return fmt.Errorf("%s has not taken over, so there is nothing to roll back; `yakt migrate status` has the next step", addr)
	}
	return fmt.Errorf("%s: %w, or see `yakt migrate status`", addr, err)
}
