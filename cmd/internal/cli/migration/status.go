package migration

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/inspection"
	"yakt/records/text/escape"
)

// Status is `yakt migrate status`, which shows how far a migration has come, in either direction. Package inspection asks all
// controllers, Apache's and YAKt's, and decides on the next step. This file prints its report.
type Status struct {
	client.Flags `set:"server_help=Addresses of Apache or YAKt controllers; one that responds is enough."`
	cli.Format
}

// Run implements cli.Command.
func (c *Status) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().OrLocal().Client()
	if err != nil {
		return nil, err
	}
	report, err := inspection.Run(ctx, cluster, screen)
	if err != nil {
		return nil, err
	}
	return statusResult{report}, nil
}

// statusResult is the result of Status.
type statusResult struct{ *inspection.Report }

func (r statusResult) Text(w io.Writer) {
	r.printControllers(w)
	r.printFollowers(w)
	r.printPlainBrokerSettings(w)
	fmt.Fprintf(w, "Next: %s\n", r.Next)
}

// printControllers prints a table that says what runs at the address of each controller.
func (r statusResult) printControllers(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tADDRESS\tRUNS")
	for _, c := range r.Controllers {
		id := "?"
		if c.NodeID >= 0 {
			id = strconv.Itoa(int(c.NodeID))
		}

		runs := string(c.Runs)
		if c.Combined {
			runs += ", combined"
		}
		if c.Leads {
			runs += ", active"
		}
		// A missing vote is only worth a remark for the kind of controller that runs the cluster now.
		isOfActiveKind := c.Runs == r.Active
		if isOfActiveKind && !c.Votes {
			runs += ", does not vote"
		}
		if c.Detail != "" {
			runs += ": " + c.Detail
		}

		fmt.Fprintf(table, "%s\t%s\t%s\n", id, escape.Text(c.Address), escape.Text(runs))
	}
	table.Flush()
}

// printFollowers prints the brokers that follow the active controller, or that no controller is active.
func (r statusResult) printFollowers(w io.Writer) {
	if r.Active == "" && r.Unsupported != "" {
		fmt.Fprintln(w, "\nThe active controller is unknown.")
		return
	}
	if r.Active == "" {
		fmt.Fprintln(w, "\nNo controller is active, so topics and configs cannot change.")
		return
	}

	var ids []string
	for _, id := range r.Followed {
		ids = append(ids, strconv.Itoa(int(id)))
	}
	fmt.Fprintf(w, "\nBrokers that follow %s: %s\n", r.Active, cli.List(ids))
}

// printPlainBrokerSettings prints the properties with which a combined node, which is broker and controller in one
// process, becomes a broker only.
func (r statusResult) printPlainBrokerSettings(w io.Writer) {
	for _, c := range r.Controllers {
		if len(c.PlainBroker) == 0 {
			continue
		}
		fmt.Fprintf(w, "\nTo make node %d a broker only, put these lines into its properties file:\n", c.NodeID)
		for _, line := range c.PlainBroker {
			fmt.Fprintln(w, "   ", escape.Text(line))
		}
	}
}
