package quorum

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/raftlog"
	"yakt/records/sleep"
)

// Transfer is `yakt quorum transfer`, which makes another voter the leader, and so the active controller. It uses
// YAKt's own protocol between controllers.
type Transfer struct {
	client.Flags
	cli.Format
	To int32 `arg:"" optional:"" default:"-1" name:"ID" help:"The next active controller (default: the most up-to-date voter)."`
}

// Run implements cli.Command.
func (c *Transfer) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	return runWithTimeout(ctx, c.Flags, c.run)
}

func (c *Transfer) run(ctx context.Context, cluster *client.Client) (cli.Result, error) {
	leader, err := c.transfer(ctx, cluster)
	if errors.As(err, new(refusedError)) && c.To >= 0 {
		// The leader refuses a transfer to itself. For the operator that is a success, so a script can repeat the command.
		if quorum, err := cluster.DescribeOnce(ctx); err == nil && quorum.Leader == c.To {
			return transferred{Leader: c.To, unchanged: true}, nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("leadership was not transferred: %w", err)
	}
	return transferred{Leader: leader}, nil
}

// transfer requests the transfer, and returns the id of the new leader.
func (c *Transfer) transfer(ctx context.Context, cluster *client.Client) (int32, error) {
	var answer raftlog.Transfer
	askAt := func(ctx context.Context, addr string) error {
		return cluster.WithConnection(ctx, addr, func(conn net.Conn) (err error) {
			answer, err = raftlog.AskTransfer(conn, c.To)
			return err
		})
	}

	// A node that knows no leader may be cut off, or wait to be added. The next server may know one.
	askServer := func(ctx context.Context, addr string) error {
		if err := askAt(ctx, addr); err != nil {
			return err
		}
		if answer.KnowsNoLeader() {
			return fmt.Errorf("%s: %s", addr, answer.Why)
		}
		return nil
	}
	if err := cluster.Ask(ctx, askServer); err != nil {
		return 0, err
	}

	// Only the leader can transfer leadership. Any other node names the one to ask instead.
	for !answer.Done {
		refused := answer.Leader < 0
		if refused {
			return 0, refusedError(answer.Why)
		}
		if !sleep.For(ctx, client.RetryBackoff) {
			return 0, ctx.Err()
		}
		if err := askAt(ctx, answer.Address); err != nil {
			return 0, err
		}
	}
	return answer.Leader, nil
}

// refusedError is the reason why a node has refused a transfer.
type refusedError string

func (e refusedError) Error() string { return string(e) }

// transferred is the result of Transfer.
type transferred struct {
	Leader int32 `json:"leaderId"`
	// unchanged says that this node was the leader before.
	unchanged bool
}

func (t transferred) Text(w io.Writer) {
	if t.unchanged {
		fmt.Fprintf(w, "node %d is already the leader\n", t.Leader)
		return
	}
	fmt.Fprintf(w, "node %d is now the leader\n", t.Leader)
}
