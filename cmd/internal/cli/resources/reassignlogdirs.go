package resources

// This file follows and cancels the log_dirs of reassignments, which the balancer carries out as a goal.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/records/sleep"
	"yakt/records/text/printed"
)

const goalsPath = "/v1/goals"

func namesLogDirs(plan api.ReassignmentsRequest) bool {
	isPath := func(dir string) bool { return dir != report.AnyLogDir }
	return slices.ContainsFunc(plan.Partitions, func(a api.Assignment) bool { return slices.ContainsFunc(a.LogDirs, isPath) })
}

// parametersFor returns the parameters that a plan needs. A controller that would ignore its log_dirs refuses them.
func parametersFor(plan api.ReassignmentsRequest) url.Values {
	if namesLogDirs(plan) {
		return url.Values{"logDirs": {"true"}}
	}
	return url.Values{}
}

func isLogDirsGoal(g report.Goal) bool { return g.Kind == report.GoalLogDirs }

// awaitLogDirs waits until the balancer has no log_dirs left to carry out, or will not go on without the operator.
func awaitLogDirs(ctx context.Context, cluster *client.Client, screen io.Writer) error {
	shown := 0
	lastUnblocked := time.Now()
	for {
		var progress api.GoalProgress
		if err := read(ctx, cluster, goalsPath+"?brokers=false", &progress); err != nil {
			return err
		}
		switch {
		case !slices.ContainsFunc(progress.Goals, isLogDirsGoal):
			return nil
		case progress.State == report.GoalsPaused:
			return errors.New("the goals are paused")
		case progress.State != report.GoalsBlocked:
			lastUnblocked = time.Now()
		case time.Since(lastUnblocked) >= cluster.Timeout:
			return fmt.Errorf("the goals have been blocked for %v", cluster.Timeout)
		}

		if progress.MovesLeft != shown && progress.MovesLeft > 0 {
			cli.Line(screen, "Waiting for the balancer, which has %s left.", printed.Amount(progress.MovesLeft, "move"))
			shown = progress.MovesLeft
		}
		if !sleep.For(ctx, movePollInterval) {
			return ctx.Err()
		}
	}
}

// confirmLogDirs fails unless the brokers list the replicas in the directories of a plan. A cancelled goal is gone too.
func confirmLogDirs(ctx context.Context, cluster *client.Client, wanted api.ReassignmentsRequest) error {
	if !namesLogDirs(wanted) {
		return nil
	}
	var left api.StartedReassignments
	if err := validateOnly(ctx, cluster, "POST", withQuery(reassignmentsPath, parametersFor(wanted)), wanted, &left); err != nil {
		return fmt.Errorf("the reassignments have ended, but their replicas may be in other directories: %w", err)
	}
	if left.LogDirMoves > 0 {
		return fmt.Errorf("log_dirs were cancelled or replaced for %s; see `yakt events --type goal`", printed.Amount(left.LogDirMoves, "replica"))
	}
	return nil
}

// cancelLogDirs is `yakt reassign cancel --log-dirs`.
func (c *CancelReassignments) cancelLogDirs(ctx context.Context, cluster *client.Client) (cli.Result, error) {
	undo := func(store bool) (response, error) {
		request := api.GoalsRequest{Undo: []report.Goal{{Kind: report.GoalLogDirs}}, Store: &store}
		return previewWith(nil), cluster.Change(ctx, "POST", goalsPath, request, new(report.Preview))
	}
	return c.carryOut(change{
		actions:  []string{"cancel the moves into the directories that reassignments have named"},
		validate: func() (response, error) { return undo(false) },
		apply:    func() (response, error) { return undo(true) },
	})
}
