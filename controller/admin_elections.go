package controller

// This file holds the elections that an operator asks for with `yakt elect`. Unlike Kafka's ElectLeaders (KIP-460), they
// rest on what the brokers say about their logs. Package elections gathers that evidence beside the writer, and the writer
// elects only where the partition has not changed since.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// Elections is the result of HoldElections.
type Elections struct {
	Response *kmsg.ElectLeadersResponse
	// Changes has one record for each election that has succeeded, or would succeed in a dry run.
	Changes []*records.PartitionChange
	// Findings has what the brokers have told about the logs of a partition, or how long its election has to wait.
	Findings map[image.Place]report.Finding
}

// HoldElections answers a request that names its partitions, but first asks the brokers about their logs. A
// preferred leader must have the records of the present one. An unclean election takes the log that keeps
// most, or that of a broker if one is given. It checks no permission.
func (c *Controller) HoldElections(
	ctx context.Context, from access.Caller, req *kmsg.ElectLeadersRequest, broker *int32, dryRun bool,
) (Elections, error) {
	elector := c.elector.Load()
	if elector == nil {
		return Elections{Response: plan.ElectLeadersRefusal(req, errNotController)}, nil
	}
	choices := elector.Choose(ctx, c.clusterView, &c.collector, req, broker)
	held, err := c.runElections(ctx, from, "ElectLeaders", req, dryRun, func(v *plan.View) plan.Result {
		return plan.ElectChosen(v, req, choices.Leaders)
	})
	held.Findings = choices.Findings
	return held, err
}

// runElections runs a plan that answers a request, as the operation with a name. A dry run writes nothing.
func (c *Controller) runElections(
	ctx context.Context, from access.Caller, name string, req *kmsg.ElectLeadersRequest, dryRun bool,
	elections func(*plan.View) plan.Result,
) (Elections, error) {
	var planned plan.Result
	outcome, err := c.runManual(ctx, from, name, func(v *plan.View) (plan.ManualResponse, plan.Result) {
		planned = elections(v)
		if dryRun {
			return plan.ManualResponse{}, plan.Result{}
		}
		return plan.ManualResponse{}, plan.Result{Records: planned.Records, Compared: planned.Compared}
	})
	if err != nil {
		return Elections{}, err
	}
	if outcome.Refusal != nil {
		return Elections{Response: plan.ElectLeadersRefusal(req, outcome.Refusal)}, nil
	}

	resp, _ := planned.Response.(*kmsg.ElectLeadersResponse)
	held := Elections{Response: resp}
	for _, record := range planned.Records {
		if change, elects := record.(*records.PartitionChange); elects { // After a restore, another record may raise the epochs first.
			held.Changes = append(held.Changes, change)
		}
	}
	return held, nil
}
