package quorum

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/peers"
	"yakt/raftlog"
)

// Transfer transfers leadership to another voter.
type Transfer struct {
	client.Flags
	cli.Format
	To int32 `arg:"" optional:"" default:"-1" name:"ID" help:"The next leader (default: the most up-to-date voter)."`
}

// Run implements cli.Command.
func (c *Transfer) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	return runWithTimeout(ctx, c.Flags, c.run)
}

func (c *Transfer) run(ctx context.Context, cluster *client.Client) (cli.Result, error) {
	var answer raftlog.Transfer
	request := func(ctx context.Context, addr string) error {
		return cluster.WithConnection(ctx, addr, func(conn net.Conn) (err error) {
			answer, err = raftlog.AskTransfer(conn, c.To)
			return err
		})
	}
	err := cluster.Ask(ctx, request)
	for err == nil && !answer.Done { // only the leader can transfer leadership
		if answer.Leader < 0 {
			err = errors.New(answer.Why)
		} else if peers.Pause(ctx, client.RetryPause) {
			err = request(ctx, answer.Address)
		} else {
			err = ctx.Err()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("leadership was not transferred: %w", err)
	}
	return transferred{answer.Leader}, nil
}

type transferred struct {
	Leader int32 `json:"leaderId"`
}

func (t transferred) Text(w io.Writer) { fmt.Fprintf(w, "node %d is now the leader\n", t.Leader) }
