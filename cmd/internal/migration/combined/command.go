package combined

// This file is the side of the command `yakt migrate take-over`, which talks to a node that waits beside combined nodes.

import (
	"context"
	"fmt"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/migration/takeover"
	"yakt/cmd/internal/peers"
)

// Ask lets the first server that waits beside combined nodes answer a question, and returns its address.
// The plan is nil if YAKt has taken over already.
func Ask(ctx context.Context, cluster *client.Client, q Question) (addr string, p *Plan, err error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()

	addr, status, err := findNode(ctx, cluster)
	if err != nil || status.Role == takeover.Running {
		return addr, nil, err
	}

	plan, err := Kind.Call(ctx, cluster.Caller(), addr, q)
	if err != nil {
		return addr, nil, fmt.Errorf("%s: %w; `yakt migrate status` tells whether anything has begun. "+
			"A long log needs a longer --timeout", addr, err)
	}
	return addr, &plan, nil
}

// findNode returns the address and the status of the first server that is a node of YAKt beside combined nodes.
func findNode(ctx context.Context, cluster *client.Client) (addr string, status takeover.Status, err error) {
	err = cluster.Ask(ctx, func(ctx context.Context, server string) error {
		answer, err := takeover.Ask(ctx, cluster.Caller(), server, false)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w; `yakt migrate status` has the next step", server, err)
		case answer.Role == takeover.Apache:
			return fmt.Errorf("%s is one of Apache's controllers; set --server to a node of YAKt that waits beside them", server)
		case answer.Combined == nil:
			return fmt.Errorf("%s does not run beside combined nodes, and needs no such command; see `yakt migrate status`", server)
		}

		addr = server
		status = answer
		return nil
	})
	return addr, status, err
}

// Await returns YAKt's quorum once it has a leader, or the reason why the node at an address has not won.
func Await(ctx context.Context, cluster *client.Client, addr string) (*client.Quorum, error) {
	const advice = "`yakt migrate status` has the next step"
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()

	why := "does not answer" // This is the last thing that was seen of the node, for the error after a timeout.
	for {
		status, err := takeover.Ask(ctx, cluster.Caller(), addr, false)
		switch {
		case ctx.Err() != nil:
			return nil, fmt.Errorf("the take-over has not finished, because %s %s\n%s", addr, why, advice)

		case err != nil || status.Combined == nil:
			why = "does not answer"

		case status.Role == takeover.Running:
			winner := *cluster
			winner.Servers = []string{addr}
			quorum, err := winner.DescribeOnce(ctx)
			if err == nil {
				return quorum, nil
			}
			why = "has retired the old voters, and waits for a majority of YAKt's nodes"

		case status.Combined.Step != "":
			why = status.Combined.Step

		case status.Combined.Retired:
			// A node that has begun a retirement goes on trying without being asked.
			why = "has failed, and tries again: " + status.Combined.Failure

		default:
			return nil, fmt.Errorf("node %d has not taken over: %s\n%s", status.NodeID, status.Combined.Failure, advice)
		}
		peers.Pause(ctx, client.RetryPause)
	}
}
