package migration

// This file has `yakt migrate take-over`, for clusters of combined nodes, which are broker and controller in one process.
// YAKt's nodes wait beside them and follow their log. On this command one of them wins an election among Apache's
// voters and retires them, so that no broker has to restart
// (docs/design/migration.md#an-election-among-combined-nodes). That node does the checks and the work, in package
// combined. The command only asks it, waits, and prints the outcome.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/combined"
	"yakt/records/text/escape"
)

// TakeOver lets a node that waits beside combined nodes win an election among them. Without --yes it only
// checks.
type TakeOver struct {
	client.Flags `set:"server_help=A YAKt node that was started with --take-over. It stands for election among the combined nodes."`

	Yes bool `help:"Remove the Apache voters from the quorum, and import their log."`
	cli.Format
	cli.DryRunFlag
}

// Run implements cli.Command.
func (c *TakeOver) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	c.Yes = c.Confirms(c.Yes)

	cluster, err := c.OrLocal().Client()
	if err != nil {
		return nil, err
	}

	if !c.Yes {
		return askToTakeOver(ctx, cluster, combined.Check)
	}
	return reportInterruption(ctx, "take-over", func(ctx context.Context) (cli.Result, error) {
		return askToTakeOver(ctx, cluster, combined.Commit)
	})
}

// askToTakeOver asks a node to check, or to take over too, and waits for the outcome.
func askToTakeOver(ctx context.Context, cluster *client.Client, request combined.Operation) (cli.Result, error) {
	addr, plan, err := combined.Ask(ctx, cluster, request)
	if err != nil {
		return nil, err
	}

	// There is no plan if YAKt has taken over already. The command then reports that, with or without --yes.
	if plan != nil {
		if !plan.Ready {
			return checkedTakeOver{plan}, errors.New("YAKt cannot take over yet; nothing has changed\n" +
				"`yakt migrate status` has the next step")
		}
		if request == combined.Check {
			return checkedTakeOver{plan}, nil
		}
	}

	quorum, err := combined.Await(ctx, cluster, addr)
	if err != nil {
		return nil, err
	}
	return takenOver{Cluster: quorum.Cluster, Leader: quorum.Leader, Epoch: quorum.Epoch}, nil
}

// checkedTakeOver is the result of TakeOver if nothing has changed. In its plan, Voters has the combined nodes, and Nodes
// has YAKt's.
type checkedTakeOver struct{ *combined.Plan }

func (r checkedTakeOver) Text(w io.Writer) {
	var nodeProblems []string
	if len(r.Nodes) > 0 {
		r.printTable(w)
		nodeProblems = r.nodeProblems()
	}
	for _, text := range slices.Concat(r.Problems, nodeProblems, r.Notes) {
		fmt.Fprintf(w, "%s\n\n", escape.Text(text))
	}

	if !r.Ready {
		fmt.Fprintln(w, "NOT READY.")
		return
	}
	candidate := r.Nodes[0] // The node that was asked comes first.
	fmt.Fprintf(w, "READY. Nothing has changed. With --yes, node %d takes over, and metadata changes pause for a few seconds.\n", candidate.ID)
}

// printTable prints whether each node of either kind is ready.
func (r checkedTakeOver) printTable(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tADDRESS\tRUNS\tSTATE")
	printRows(table, r.Voters, "Apache, combined")
	printRows(table, r.Nodes, "YAKt, waiting")
	table.Flush()
	fmt.Fprintln(w)
}

// printRows prints the rows of the table for nodes that all run the same program.
func printRows(table io.Writer, nodes []combined.Row, runs string) {
	for _, n := range nodes {
		state := "ready"
		if n.Problem != "" {
			state = "not ready"
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\n", n.ID, escape.Text(n.Address), runs, state)
	}
}

// nodeProblems returns the reason for each node that is not ready, in the order of the table.
func (r checkedTakeOver) nodeProblems() []string {
	var problems []string
	for _, n := range slices.Concat(r.Voters, r.Nodes) {
		if n.Problem != "" {
			problems = append(problems, fmt.Sprintf("node %d: %s", n.ID, n.Problem))
		}
	}
	return problems
}

// takenOver is the result of TakeOver once YAKt's quorum serves.
type takenOver struct {
	Cluster string `json:"clusterId"`
	Leader  int32  `json:"leaderId"`
	Epoch   int32  `json:"leaderEpoch"`
}

func (r takenOver) Text(w io.Writer) {
	fmt.Fprintf(w, "YAKt runs the cluster %s, and node %d is the active controller.\nThe combined nodes keep running as brokers. "+
		"`yakt migrate status` shows whether all brokers use the new controllers, and what is left to do.\n",
		escape.Text(r.Cluster), r.Leader)
}
