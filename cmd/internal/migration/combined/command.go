package combined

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
	var s takeover.Status
	err = cluster.Ask(ctx, func(ctx context.Context, server string) (err error) {
		switch s, err = takeover.Ask(ctx, cluster.Caller(), server, false); {
		case err != nil:
			return fmt.Errorf("%s: %w; `yakt migrate status` has the next step", server, err)
		case s.Role == takeover.Apache:
			return fmt.Errorf("%s is one of Apache's controllers; set --server to a node of YAKt that waits beside them", server)
		case s.Combined == nil:
			return fmt.Errorf("%s does not run beside combined nodes, and needs no such command; see `yakt migrate status`", server)
		}
		addr = server
		return nil
	})
	if err != nil || s.Role == takeover.Running {
		return addr, nil, err
	}
	plan, err := Kind.Ask(ctx, cluster.Caller(), addr, q)
	if err != nil {
		return addr, nil, fmt.Errorf("%s: %w; `yakt migrate status` tells whether anything has begun. "+
			"A long log needs a longer --timeout", addr, err)
	}
	return addr, &plan, nil
}

// Await returns YAKt's quorum once it has a leader, or the reason why the node at an address has not won.
func Await(ctx context.Context, cluster *client.Client, addr string) (*client.Quorum, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	const advice = "`yakt migrate status` has the next step"
	for why := "does not answer"; ; {
		switch s, err := takeover.Ask(ctx, cluster.Caller(), addr, false); {
		case ctx.Err() != nil:
			return nil, fmt.Errorf("the take-over has not finished, because %s %s\n%s", addr, why, advice)
		case err != nil || s.Combined == nil:
			why = "does not answer"
		case s.Role == takeover.Running:
			own := *cluster
			own.Servers = []string{addr}
			if q, err := own.DescribeOnce(ctx); err == nil {
				return q, nil
			}
			why = "has retired the old voters, and waits for a majority of YAKt's nodes"
		case s.Combined.Step != "":
			why = s.Combined.Step
		case !s.Combined.Retired:
			return nil, fmt.Errorf("node %d has not taken over: %s\n%s", s.NodeID, s.Combined.Failure, advice)
		default:
			why = "has failed, and tries again: " + s.Combined.Failure
		}
		peers.Pause(ctx, client.RetryPause)
	}
}
