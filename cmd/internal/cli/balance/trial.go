package balance

// This file has `yakt policy try`, which shows what the policies would do and changes nothing.

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"yakt/cmd/internal/cli"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/records/text/printed"
)

// trialPath is the route of the HTTP API that tries the policies (POST).
const trialPath = policiesPath + "/try"

// TryPolicies shows what the policies would do.
type TryPolicies struct {
	PolicyFlags
	Values []string `arg:"" optional:"" sep:"none" name:"NAME=VALUE" help:"Policy values to try, such as relieve.above=70%."`
	Dead   []int32  `placeholder:"BROKER" help:"Assume that these brokers have died."`
}

// Help implements kong.HelpProvider.
func (*TryPolicies) Help() string {
	return "The dry run treats disabled policies as enabled, and does not wait for a dead broker's repair delay. Nothing changes."
}

// Run implements cli.Command.
func (c *TryPolicies) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	for _, value := range c.Values {
		if id, err := strconv.ParseInt(value, 10, 32); err == nil {
			return nil, fmt.Errorf("%d is not NAME=VALUE; to simulate the failure of that broker, use --dead %[1]d", id)
		}
	}

	set, err := parseValues(c.Values)
	if err != nil {
		return nil, err
	}
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}

	result := new(trial)
	if err := cluster.Change(ctx, "POST", trialPath, api.TrialRequest{Set: set, Dead: c.Dead}, result); err != nil {
		return nil, err
	}
	return result, nil
}

// trial is the response of /v1/policies/try.
type trial struct{ report.PolicyTrial }

func (t *trial) Text(w io.Writer) {
	if len(t.Goals) == 0 {
		cli.Line(w, "The policies would move nothing.")
	} else {
		t.printWork(w)
	}

	for _, wait := range t.Waits {
		cli.Line(w, "\n%s would postpone its action on broker %d: %s", wait.Policy, wait.Broker, wait.Reason)
	}
	for _, note := range t.Notes {
		cli.Line(w, "\nNote: %s", note)
	}
	cli.Line(w, "\nNothing has changed.")
}

// printWork prints the goals of the policies, and what they would move.
func (t *trial) printWork(w io.Writer) {
	var goals []string
	for _, goal := range t.Goals {
		goals = append(goals, goal.String())
	}
	cli.Line(w, "Goals:             %s", cli.List(goals))
	cli.Line(w, "Replicas to copy:  %d", t.Moves)
	cli.Line(w, "Data to copy:      %s, at %s/s for each broker", printed.Bytes(t.Bytes), printed.ExactBytes(t.Rate))
	printBrokers(w, t.Brokers, t.Bytes > 0)

	moves := report.NamedPartitions{Count: t.Moves}
	for _, move := range t.First {
		text := fmt.Sprintf("%s from broker %d to broker %d", printed.Bytes(move.Bytes), move.From, move.To)
		if move.From == move.To {
			text = fmt.Sprintf("%s to another disk of broker %d", printed.Bytes(move.Bytes), move.To)
		}
		moves.First = append(moves.First, report.NamedPartition{Topic: move.Topic, Partition: move.Partition, Reason: text})
	}
	printPartitions(w, "Would move", moves)
	printPartitions(w, "Could not move", t.Blocked)
}
