package migration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/escape"
	"yakt/cmd/internal/migration/combined"
)

// TakeOver lets a node that waits beside combined nodes win an election among them. Without --yes it only
// checks.
type TakeOver struct {
	client.Flags `set:"server_help=One of YAKt's waiting nodes, which then stands for election."`

	Yes bool `help:"Retire Apache's voters, and continue their log."`
	cli.Format
}

// Run implements cli.Command.
func (c *TakeOver) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.OrLocal().Client()
	if err != nil {
		return nil, err
	}
	question := combined.Check
	if c.Yes {
		question = combined.Commit
	}
	addr, plan, err := combined.Ask(ctx, cluster, question)
	switch {
	case err != nil:
		return nil, err
	case plan != nil && !plan.Ready:
		return checkedTakeOver{plan}, errors.New("YAKt cannot take over yet; nothing has changed")
	case plan != nil && !c.Yes:
		return checkedTakeOver{plan}, nil
	}
	q, err := combined.Await(ctx, cluster, addr)
	if err != nil {
		return nil, err
	}
	return takenOver{Cluster: q.Cluster, Leader: q.Leader, Epoch: q.Epoch}, nil
}

// checkedTakeOver is the result of TakeOver if nothing has changed.
type checkedTakeOver struct{ *combined.Plan }

func (r checkedTakeOver) Text(w io.Writer) {
	remarks := slices.Clone(r.Problems)
	if len(r.Nodes) > 0 {
		table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "NODE\tADDRESS\tRUNS\tSTATE")
		for i, n := range slices.Concat(r.Voters, r.Nodes) {
			runs, state := "YAKt, waiting", "ready"
			if i < len(r.Voters) {
				runs = "Apache, combined"
			}
			if n.Problem != "" {
				state, remarks = "not ready", append(remarks, fmt.Sprintf("node %d: %s", n.ID, n.Problem))
			}
			fmt.Fprintf(table, "%d\t%s\t%s\t%s\n", n.ID, escape.Text(n.Address), runs, state)
		}
		table.Flush()
		fmt.Fprintln(w)
	}
	for _, text := range slices.Concat(remarks, r.Notes) {
		fmt.Fprintf(w, "%s\n\n", escape.Text(text))
	}
	if r.Ready {
		fmt.Fprintf(w, "READY. Nothing has changed. With --yes, node %d takes over, and changes wait for a few seconds.\n", r.Nodes[0].ID)
	} else {
		fmt.Fprintln(w, "NOT READY.")
	}
}

// takenOver is the result of TakeOver once YAKt's quorum serves.
type takenOver struct {
	Cluster string `json:"clusterId"`
	Leader  int32  `json:"leaderId"`
	Epoch   int32  `json:"leaderEpoch"`
}

func (r takenOver) Text(w io.Writer) {
	fmt.Fprintf(w, "YAKt runs the cluster %s, and node %d is the active controller.\n"+
		"The combined nodes keep running as brokers. `yakt migrate status` shows whether all follow, and what is left to do.\n",
		escape.Text(r.Cluster), r.Leader)
}
