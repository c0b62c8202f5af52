package controller

// This file holds the elections that an operator asks for with `yakt elect`. Unlike Kafka's ElectLeaders (KIP-460), they
// rest on what the brokers say about their logs. Package elections gathers that evidence beside the writer, and the writer
// elects only where the partition has not changed since.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
)

// Elections is the operation that answers an ElectLeaders request which names its partitions. It checks no permission.
type Elections struct {
	// Findings has what the brokers have told about the logs of a partition, or how long its election has to wait. Read it only
	// after Run or Preview has returned without an error, because the plan may set it.
	Findings map[image.Place]report.Finding

	decide func(*plan.View) plan.Result
}

// OperationName implements plan.Operation.
func (*Elections) OperationName() string { return kmsg.ElectLeaders.Name() }

// Plan implements plan.Operation.
func (e *Elections) Plan(v *plan.View) (plan.ManualResponse, plan.Result) {
	planned := e.decide(v)
	return plan.ManualResponse{Kafka: planned.Response}, plan.Result{Records: planned.Records, Compared: planned.Compared}
}

// ElectionsByLogs asks the brokers about their logs, and returns the elections that rest on the answers. A preferred leader must
// have the records of the present one. An unclean election takes the log that keeps most, or that of a broker if one is given.
func (c *Controller) ElectionsByLogs(ctx context.Context, req *kmsg.ElectLeadersRequest, broker *int32) *Elections {
	elector := c.elector.Load()
	if elector == nil {
		return &Elections{decide: func(*plan.View) plan.Result {
			return plan.Result{Response: plan.ElectLeadersRefusal(req, errNotController)}
		}}
	}
	choices := elector.Choose(ctx, c.clusterView, &c.collector, req, broker)
	decide := func(v *plan.View) plan.Result { return plan.ElectChosen(v, req, choices.Leaders) }
	return &Elections{Findings: choices.Findings, decide: decide}
}

// ElectionsAfterRestore returns the elections that end the wait for the logs after a restore. includeEmpty adds the partitions
// that may have moved.
func (c *Controller) ElectionsAfterRestore(req *kmsg.ElectLeadersRequest, includeEmpty bool) *Elections {
	e := new(Elections)
	e.decide = func(v *plan.View) (planned plan.Result) {
		if term := c.recovery.Load(); term != nil {
			v = term.WithRestoredLogs(v)
		}
		planned, e.Findings = plan.ElectRestored(v, req, includeEmpty)
		return planned
	}
	return e
}
