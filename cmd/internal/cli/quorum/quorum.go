// Package quorum has the commands that show and change the quorum of running controllers.
package quorum

// This file lists the commands below `yakt quorum`, and has what they share: the timeout, and the loop that asks the
// leader to add or remove a voter with Kafka's AddRaftVoter and RemoveRaftVoter (KIP-853).

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/connect/client"
	"yakt/records/text/escape"
)

// Commands groups the commands below `yakt quorum`.
type Commands struct {
	Status   Status       `cmd:"" help:"Show the active controller, the voters and their lag."`
	Add      Add          `cmd:"" help:"Add a running controller to the quorum, or confirm its new address."`
	Remove   Remove       `cmd:"" help:"Remove a controller from the quorum. Its process keeps running."`
	Transfer Transfer     `cmd:"" help:"Transfer leadership to another voter."`
	Readmit  Readmit      `cmd:"" help:"Readmit a voter that was mistaken for a clone of its disk."`
	Recover  data.Recover `cmd:"" help:"Recover from quorum loss: make a stopped controller the only voter."`
}

// runWithTimeout creates the client that the flags describe, and runs a command that must end within --timeout.
func runWithTimeout(
	ctx context.Context, flags client.Flags, run func(context.Context, *client.Client) (cli.Result, error),
) (cli.Result, error) {
	cluster, err := flags.OrLocal().Client()
	if err != nil {
		return nil, err
	}
	cluster.Waiting = os.Stderr // The client says there when it waits for a leader.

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
	// Votes is true if the controller has been added, and false if it has been removed.
	Votes bool `json:"votes"`

	// movedFrom is the previous address of a voter that has got a new one. Otherwise it is empty.
	movedFrom string
}

func (m membership) Text(w io.Writer) {
	state := "no longer in the quorum"
	if m.Votes {
		state = "now a voter"
	}
	fmt.Fprintf(w, "node %d (directory %s) is %s\n", m.ID, m.Directory, state)

	// Brokers look for the active controller only at their bootstrap servers, and are fenced if none of those runs.
	if m.movedFrom != "" {
		fmt.Fprintf(w, "add this node's new address to the brokers' controller.quorum.bootstrap.servers, "+
			"or redirect them from the old address with `yakt signpost -a %s --to HOST:PORT,...`, "+
			"listing all controllers\n", escape.Text(m.movedFrom))
	}
}

// requestChange asks the leader for a change of the quorum. It returns nil once the leader has accepted the request, or
// once done finds the change in the quorum. If leadership moves meanwhile, it asks the next leader.
func requestChange(
	ctx context.Context, cluster *client.Client, done func(*client.Quorum) bool,
	newRequest func(*client.Quorum) kmsg.Request,
) error {
	var unansweredErr error // This is the error of the latest request that got no response.
	return client.Retry(ctx, func() (again bool, _ error) {
		// Each attempt first looks at the quorum, because a request whose response was lost may have made the change.
		quorum, err := cluster.Describe(ctx)
		if err != nil {
			return false, errors.Join(unansweredErr, err)
		}
		if done(quorum) {
			return false, nil
		}

		response, err := cluster.Request(ctx, quorum.LeaderAddr, newRequest(quorum))
		if err != nil {
			unansweredErr = err
			return true, err
		}
		refusal, message := refusalIn(response)
		if refusal == nil {
			return false, nil
		}

		refusalErr := fmt.Errorf("node %d, the leader, refused: %s: %s", quorum.Leader, refusal.Message, message)
		if refusal == kerr.NotLeaderForPartition {
			return true, refusalErr
		}

		// Any other refusal is final. It is no failure, though, if the quorum has the change by now.
		latest, err := cluster.Describe(ctx)
		if err == nil && done(latest) {
			return false, nil
		}
		return false, refusalErr
	})
}

// refusalIn returns the error in a response to AddRaftVoter or RemoveRaftVoter, or nil, and the leader's explanation.
func refusalIn(response kmsg.Response) (refusal *kerr.Error, message string) {
	var text *string
	switch response := response.(type) {
	case *kmsg.AddRaftVoterResponse:
		refusal = kerr.TypedErrorForCode(response.ErrorCode)
		text = response.ErrorMessage
	case *kmsg.RemoveRaftVoterResponse:
		refusal = kerr.TypedErrorForCode(response.ErrorCode)
		text = response.ErrorMessage
	}

	if text == nil {
		return refusal, ""
	}
	return refusal, *text
}
