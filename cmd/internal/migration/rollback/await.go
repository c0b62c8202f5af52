package rollback

// This file has the second half of `yakt migrate out` for a running quorum. The quorum has committed its last entry, and
// each node now hands back by itself. The command only watches, and tells the operator when Apache can go on.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/records"
	"yakt/records/sleep"
)

// Await asks the nodes until each one has handed back, has failed, or is down. The plan is that of the rehearsal, or nil
// if an earlier command has committed the last entry.
func Await(ctx context.Context, cluster *client.Client, last *records.Rollback, plan *Plan) ([]Node, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()

	voters := last.Last.KRaftVoters().Voters
	slices.SortFunc(voters, func(a, b records.Voter) int { return cmp.Compare(a.ID, b.ID) })
	nodes := peers.All(voters, func(voter records.Voter) Node {
		return awaitNode(ctx, cluster, voter, silenceTimeout(cluster, plan, voter.ID))
	})
	return nodes, checkFinished(nodes)
}

// silenceTimeout returns how long the command waits for a node that does not answer.
func silenceTimeout(cluster *client.Client, plan *Plan, id int32) time.Duration {
	if plan == nil {
		return downTimeout
	}

	wasDown := func(node Node) bool { return node.ID == id && node.State == Down }
	if slices.ContainsFunc(plan.Nodes, wasDown) {
		return 0
	}
	return cluster.Timeout // The node has just answered, and may have a large log to write.
}

// checkFinished returns an error if a running node has not handed back, or if too few have for Apache to elect a leader.
func checkFinished(nodes []Node) error {
	finished := 0
	for _, node := range nodes {
		switch node.State {
		case HandedBack, Apache:
			finished++
		case Down:
			// It hands back when it starts again.
		default:
			return fmt.Errorf("node %d has not finished; it keeps trying, so fix the cause and repeat the command", node.ID)
		}
	}

	if 2*finished <= len(nodes) {
		return errors.New("cannot confirm that a majority of the nodes has rolled back; start YAKt on the nodes that are down")
	}
	return nil
}

// awaitNode polls a node until it has finished, reports a problem, or is down after a timeout, or until ctx ends.
// It returns the last state.
func awaitNode(ctx context.Context, cluster *client.Client, voter records.Voter, timeout time.Duration) Node {
	var node Node
	start := time.Now()
	for {
		node = pollNode(ctx, cluster, voter, node)
		node.ID = voter.ID
		node.Endpoint = endpoint(voter)

		hasFinished := node.State == HandedBack || node.State == Apache
		staysDown := node.State == Down && time.Since(start) >= timeout
		if hasFinished || staysDown || len(node.Problems) > 0 {
			return node
		}
		if !sleep.For(ctx, client.RetryBackoff) {
			return node
		}
	}
}

// pollNode asks a node once for its state. previous is the last result, or zero.
func pollNode(ctx context.Context, cluster *client.Client, voter records.Voter, previous Node) Node {
	attempt, cancel := context.WithTimeout(ctx, downTimeout)
	defer cancel()

	answer, err := AskNode(attempt, cluster, peers.AddrOf(voter), State)
	switch {
	case errors.Is(err, errApache):
		return Node{State: Apache}
	case err == nil && answer.Self.ID == voter.ID:
		return answer.Self
	case previous.State != "" && ctx.Err() != nil:
		// The command's own timeout has ended the request, which says nothing about the node.
		return previous
	}
	return Node{State: Down, Notes: []string{
		"unless its server log says that it has rolled back, start YAKt there once more before Apache's controller",
	}}
}

// AwaitCombined asks the nodes until one has seen that the combined nodes, which are both broker and controller,
// lead again. It returns that node's notes for the operator.
func AwaitCombined(ctx context.Context, cluster *client.Client) (notes []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()

	askState := func(ctx context.Context, addr string) Answer {
		ctx, cancel := context.WithTimeout(ctx, downTimeout)
		defer cancel()
		answer, _ := ask(ctx, cluster.Caller(), addr, State) // The next round asks again.
		return answer
	}
	const noHeadStart = 0 // All nodes are asked at once, and the first good answer ends the wait.

	why := ""
	for {
		// A round after the timeout gets no answers, and must not replace the reason from the round before.
		if !client.Ended(ctx) {
			why = "no YAKt node responds; start the nodes again"
		}
		for answer := range peers.Staggered(ctx, &cluster.Servers, noHeadStart, askState) {
			if answer.Self.State == HandedBack {
				return answer.Self.Notes, nil
			}
			if answer.Entry != nil {
				problems := strings.Join(answer.Self.Problems, "; ")
				why = cmp.Or(problems, "YAKt's nodes keep trying, so leave them running")
			}
		}

		if !sleep.For(ctx, client.RetryBackoff) {
			return nil, fmt.Errorf("the combined nodes have no leader yet: %s\n`yakt migrate status` has the next step", why)
		}
	}
}
