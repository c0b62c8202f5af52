package migration

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/escape"
	"yakt/cmd/internal/migration/survey"
)

// Status shows how far a migration has come, in either direction.
type Status struct {
	client.Flags `set:"server_help=Controllers of either kind; one that answers is enough."`
	cli.Format
}

// Run implements cli.Command.
func (c *Status) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	cluster, err := c.OrLocal().Client()
	if err != nil {
		return nil, err
	}
	r, err := survey.Take(ctx, cluster, screen)
	if err != nil {
		return nil, err
	}
	return surveyResult{r}, nil
}

// surveyResult is the result of Status.
type surveyResult struct{ *survey.Report }

func (r surveyResult) Text(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tADDRESS\tRUNS")
	for _, c := range r.Controllers {
		id, runs := "?", string(c.Runs)
		if c.NodeID >= 0 {
			id = strconv.Itoa(int(c.NodeID))
		}
		if c.Combined {
			runs += ", combined"
		}
		if c.Leads {
			runs += ", active"
		}
		if r.Active == c.Runs && !c.Votes {
			runs += ", does not vote"
		}
		if c.Detail != "" {
			runs += ": " + c.Detail
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", id, escape.Text(c.Address), escape.Text(runs))
	}
	table.Flush()
	if r.Active == "" {
		fmt.Fprintln(w, "\nNo controller is active, so topics and configs cannot change.")
	} else {
		var ids []string
		for _, id := range r.Followed {
			ids = append(ids, strconv.Itoa(int(id)))
		}
		fmt.Fprintf(w, "\nBrokers that follow %s: %s\n", r.Active, cli.List(ids))
	}
	for _, c := range r.Controllers {
		if len(c.PlainBroker) > 0 {
			fmt.Fprintf(w, "\nThese lines make node %d a plain broker:\n", c.NodeID)
			for _, line := range c.PlainBroker {
				fmt.Fprintln(w, "   ", escape.Text(line))
			}
		}
	}
	fmt.Fprintf(w, "Next: %s\n", r.Next)
}
