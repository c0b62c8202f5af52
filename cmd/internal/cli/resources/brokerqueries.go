package resources

// This file has `yakt brokers resume-queries`.

import (
	"context"
	"fmt"
	"io"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
)

// ResumeQueries ends the suspension of the controller's queries to a broker.
type ResumeQueries struct {
	client.Flags
	cli.Format
	Broker uint32 `arg:"" name:"BROKER" help:"The id of a broker whose disks work again."`
}

// Help implements kong.HelpProvider.
func (*ResumeQueries) Help() string {
	return "The controller suspends its queries to a broker that leaves two of them unanswered. Check the broker's disks first: " +
		"while one hangs, each use of this command blocks two more of the broker's request handlers."
}

// Run implements cli.Command.
func (c *ResumeQueries) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.HTTPClient()
	if err != nil {
		return nil, err
	}
	var result resumedQueries
	path := fmt.Sprintf("/v1/brokers/%d/resume-queries", c.Broker)
	if err := cluster.Change(ctx, "POST", path, nil, &result); err != nil {
		return nil, err
	}
	return result, nil
}

// resumedQueries is the result of ResumeQueries.
type resumedQueries struct{ api.ResumedQueries }

func (r resumedQueries) Text(w io.Writer) {
	fmt.Fprintf(w, "The queries to broker %d are not suspended now. Check `yakt status` in a minute, in case a disk still hangs.\n", r.BrokerID)
}
