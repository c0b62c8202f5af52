package combined

// This file is the side of the command `yakt migrate take-over`, which talks to a node that waits beside combined nodes.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/takeover"
	"yakt/controller/report"
	"yakt/records/sleep"
	"yakt/wire/minrate"
)

const (
	// resignTimeout is how long a leader of Apache may still claim to lead, after a take-over during which it was cut
	// off. With Kafka's defaults it resigns after three seconds.
	resignTimeout = 5 * time.Second
	// describeTimeout limits one search for YAKt's leader.
	describeTimeout = 5 * time.Second
)

// Ask lets the first server that waits beside combined nodes answer a request, and returns its address.
// The plan is nil if YAKt has taken over already.
func Ask(ctx context.Context, cluster *client.Client, q Operation) (addr string, p *Plan, err error) {
	ctx, cancel := minrate.WithTimeout(ctx, cluster.Timeout)
	defer cancel()

	addr, status, err := findNode(ctx, cluster)
	if err != nil || status.Role == takeover.RoleYAKt {
		return addr, nil, err
	}

	plan, err := Kind.Call(ctx, cluster.Caller(), addr, q)
	if err != nil {
		return addr, nil, fmt.Errorf("%s: %w; `yakt migrate status` shows whether anything has begun", addr, err)
	}
	return addr, &plan, nil
}

// findNode returns the address and the status of the first server that is a node of YAKt beside combined nodes.
func findNode(ctx context.Context, cluster *client.Client) (addr string, status takeover.Status, err error) {
	err = cluster.Ask(ctx, func(ctx context.Context, server string) error {
		answer, err := takeover.Ask(ctx, cluster.Caller(), server, false)
		err = cluster.ExplainRequest(server, err)
		switch {
		case errors.Is(err, client.ErrMismatch), client.Unanswered(err): // `yakt migrate status` would fail in the same way.
			return err
		case err != nil:
			return fmt.Errorf("%s: %w; `yakt migrate status` has the next step", server, err)
		case answer.Role == takeover.Apache:
			return fmt.Errorf("%s is one of Apache's controllers; set --server to a YAKt node that is waiting beside them", server)
		case answer.Combined == nil:
			return fmt.Errorf("%s does not run beside combined nodes, so `yakt migrate take-over` does not apply to it; "+
				"see `yakt migrate status`", server)
		}

		addr = server
		status = answer
		return nil
	})
	return addr, status, err
}

// Await returns YAKt's quorum once it runs the cluster, or the reason why the node at an address has not taken over.
func Await(ctx context.Context, cluster *client.Client, addr string) (*client.Quorum, error) {
	const advice = "`yakt migrate status` has the next step"
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()

	why := "does not answer" // This is the last thing that was seen of the node, for the error after a timeout.
	var apacheLedSince time.Time
	for {
		status, err := takeover.Ask(ctx, cluster.Caller(), addr, false)
		switch {
		case ctx.Err() != nil:
			return nil, fmt.Errorf("the take-over has not finished, because %s %s\n%s", addr, why, advice)

		case err != nil || status.Combined == nil:
			why = "does not answer"

		case status.Role == takeover.RoleYAKt:
			seen := observe(ctx, cluster, addr, status.Combined)
			if client.Ended(ctx) {
				break // The requests were cut short, so they show nothing.
			}
			why = seen.whatIsMissing()
			if why == "" {
				return seen.yakt, nil
			}

			if seen.apache == nil {
				apacheLedSince = time.Time{}
			} else if apacheLedSince.IsZero() {
				apacheLedSince = time.Now()
			} else if time.Since(apacheLedSince) > resignTimeout {
				return nil, fmt.Errorf("YAKt does not run the cluster, because %s %s\n%s", addr, why, advice)
			}

		case status.Combined.Step != "":
			why = status.Combined.Step

		case status.Combined.Retired:
			// A node that has begun a retirement goes on trying without being asked.
			why = "has failed, and is trying again: " + status.Combined.Failure

		default:
			return nil, fmt.Errorf("node %d has not taken over: %s\n%s", status.NodeID, status.Combined.Failure, advice)
		}
		sleep.For(ctx, client.RetryBackoff)
	}
}

// leaders has the quorum of each side, as its leader describes it. One without a leader is nil.
type leaders struct{ yakt, apache *client.Quorum }

// observe asks for the leader of YAKt's node at an address, and asks its combined nodes whether one of them leads.
func observe(ctx context.Context, cluster *client.Client, addr string, known *takeover.Combined) leaders {
	var seen leaders
	var asking sync.WaitGroup
	asking.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, voterTimeout)
		defer cancel()
		ledAt := func(addr string) *client.Quorum {
			if isApache, _ := cluster.ProbeApache(ctx, addr); !isApache {
				return nil
			}
			return cluster.QuorumLedAt(ctx, addr)
		}
		seen.apache = cmp.Or(peers.All(known.Addresses(), ledAt)...)
	})

	describing, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	winner := *cluster
	winner.Servers = []string{addr}
	quorum, err := winner.DescribeOnce(describing, report.StopRisksTag) // With this tag, the leader marks the brokers.
	if err == nil {
		seen.yakt = quorum
	}

	asking.Wait()
	return seen
}

// whatIsMissing returns nothing if YAKt runs the cluster, and otherwise the rest of a sentence about the node.
//
// A leader of YAKt is not enough. Its directories may have outlasted those of the combined nodes, which are then a new
// cluster with the same id.
func (l leaders) whatIsMissing() string {
	follows := func(m client.Member) bool { return m.Broker != nil && m.Lag >= 0 }
	switch {
	case l.apache != nil:
		return fmt.Sprintf("has the log of an earlier take-over, while the combined node %d leads a quorum with "+
			"a different log", l.apache.Leader)
	case l.yakt == nil:
		return "has removed the old voters, and waits for a majority of YAKt's nodes"
	case !slices.ContainsFunc(l.yakt.Members, follows):
		return "is in a YAKt quorum that has a leader, but no broker fetches from that leader yet"
	}
	return ""
}
