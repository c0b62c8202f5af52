package resources

// This file has `yakt reassign start --wait`.

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
	"yakt/records/sleep"
	"yakt/records/text/printed"
)

// movePollInterval is the time between two looks at the running reassignments.
const movePollInterval = time.Second

// shownResult is a result whose text is on the screen already. Only --json prints it.
type shownResult struct{ result cli.Result }

func (shownResult) Text(io.Writer) {}

// MarshalJSON implements json.Marshaler.
func (s shownResult) MarshalJSON() ([]byte, error) { return json.Marshal(s.result) }

// awaitReassignments waits until the partitions of a plan are on their targets. A cancelled move leaves the list too, so it
// checks the replicas: a script must not go on to retire a broker that still holds them.
func awaitReassignments(ctx context.Context, cluster *client.Client, wanted api.ReassignmentsRequest, screen io.Writer) error {
	if err := awaitEndOfMoves(ctx, cluster, wanted, screen); err != nil {
		return fmt.Errorf("stopped waiting, but the reassignments go on; see `yakt reassign list`\n%w", err)
	}

	if namesLogDirs(wanted) {
		if err := awaitLogDirs(ctx, cluster, screen); err != nil {
			return fmt.Errorf("stopped waiting for the directories in log_dirs, which stay a goal; see `yakt goals`\n%w", err)
		}
	}

	moves, err := readPlannedMoves(ctx, cluster, wanted)
	if err != nil {
		return fmt.Errorf("the reassignments have ended, but their result is unknown: %w", err)
	}
	for _, m := range moves {
		if !slices.Equal(m.present.Replicas, m.wanted.Replicas) {
			return fmt.Errorf("%s is on %s instead of %s, because its reassignment was cancelled or replaced; see `yakt events`",
				m.name(), joinIDs(m.present.Replicas), joinIDs(m.wanted.Replicas))
		}
	}
	if err := confirmLogDirs(ctx, cluster, wanted); err != nil {
		return err
	}
	cli.Line(screen, "Completed %s.", printed.Amount(len(moves), "reassignment"))
	return nil
}

// awaitEndOfMoves waits until no partition of a plan is being reassigned, and shows how many are left.
func awaitEndOfMoves(ctx context.Context, cluster *client.Client, wanted api.ReassignmentsRequest, screen io.Writer) error {
	planned := map[string]bool{}
	for _, entry := range wanted.Partitions {
		planned[partitionName(entry.Topic, entry.Partition)] = true
	}

	shown := 0
	for {
		running, err := readReassignments(ctx, cluster, nil)
		if err != nil {
			return err
		}
		isOther := func(r api.Reassignment) bool { return !planned[partitionName(r.Topic, r.Partition)] }
		left := slices.DeleteFunc(running.fields(), isOther)
		if len(left) == 0 {
			return nil
		}
		if len(left) != shown {
			cli.Line(screen, "Waiting for %d of %s.", len(left), printed.Amount(len(planned), "reassignment"))
			shown = len(left)
		}

		if !sleep.For(ctx, movePollInterval) {
			return ctx.Err()
		}
	}
}
