// Package quorum has the commands that show and change the quorum of running controllers.
package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/client"
)

// Commands groups them below `yakt quorum`.
type Commands struct {
	Status   Status       `cmd:"" help:"Show the leader, the voters and their progress."`
	Add      Add          `cmd:"" help:"Add a running controller to the quorum, or admit its new address."`
	Remove   Remove       `cmd:"" help:"Remove a controller from the quorum. Its process keeps running."`
	Transfer Transfer     `cmd:"" help:"Transfer leadership to another voter."`
	Readmit  Readmit      `cmd:"" help:"Bring back a voter that was wrongly set aside as a copy."`
	Recover  data.Recover `cmd:"" help:"Make a stopped controller the only voter after the majority is lost."`
}

// runWithTimeout runs a command that must end within --timeout.
func runWithTimeout(
	ctx context.Context, flags client.Flags, run func(context.Context, *client.Client) (cli.Result, error),
) (cli.Result, error) {
	cluster, err := flags.OrLocal().Client()
	if err != nil {
		return nil, err
	}
	cluster.Waiting = os.Stderr
	ctx, cancel := context.WithTimeout(ctx, flags.Timeout)
	defer cancel()
	result, err := run(ctx, cluster)
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("no result within %v: %w", flags.Timeout, err)
	}
	return result, err
}

// membership is the result of adding or removing a controller.
type membership struct {
	ID        int32  `json:"id"`
	Directory string `json:"directoryId"`
	Votes     bool   `json:"votes"`
}

func (m membership) Text(w io.Writer) {
	state := "no longer in the quorum"
	if m.Votes {
		state = "now a voter"
	}
	fmt.Fprintf(w, "node %d (directory %s) is %s\n", m.ID, m.Directory, state)
}

// requestChange asks the leader for a change of the quorum and returns when done is true. If leadership
// moves meanwhile, it asks the next leader. After a lost response it checks the quorum again,
// because the change may have happened.
func requestChange(
	ctx context.Context, cluster *client.Client, done func(*client.Quorum) bool,
	newRequest func(*client.Quorum) kmsg.Request,
) error {
	var lost error
	return client.Retry(ctx, func() (again bool, _ error) {
		q, err := cluster.Describe(ctx)
		if err != nil {
			return false, errors.Join(lost, err)
		}
		if done(q) {
			return false, nil
		}
		resp, err := cluster.Request(ctx, q.LeaderAddr, newRequest(q))
		if err != nil {
			lost = err
			return true, err
		}
		refused, message := refusalIn(resp)
		if refused == nil {
			return false, nil
		}
		if again = refused == kerr.NotLeaderForPartition; !again {
			if q, err := cluster.Describe(ctx); err == nil && done(q) {
				return false, nil
			}
		}
		return again, fmt.Errorf("node %d, the leader, refused: %s: %s", q.Leader, refused.Message, message)
	})
}

// refusalIn returns the error in a response to AddRaftVoter or RemoveRaftVoter, or nil.
func refusalIn(resp kmsg.Response) (refused *kerr.Error, message string) {
	var text *string
	switch resp := resp.(type) {
	case *kmsg.AddRaftVoterResponse:
		refused, text = kerr.TypedErrorForCode(resp.ErrorCode), resp.ErrorMessage
	case *kmsg.RemoveRaftVoterResponse:
		refused, text = kerr.TypedErrorForCode(resp.ErrorCode), resp.ErrorMessage
	}
	return refused, *cmp.Or(text, new(""))
}
