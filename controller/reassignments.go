package controller

// This file previews reassignments and their cancellations. The HTTP routes check the permissions.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/plan"
	"yakt/controller/report"
)

// ForecastReassignments applies the balancer's checks of disks, racks and stalls to some reassignments. It runs beside the
// writer, waits only a few seconds for a broker, and checks no permission.
func (c *Controller) ForecastReassignments(ctx context.Context, orders []report.PartitionOrder) report.Forecast {
	cluster := c.cluster()
	return cluster.Forecast(orders, func() *brokerinfo.Sizes {
		if cluster.Accounts == nil {
			return new(brokerinfo.Sizes) // Only the active controller may query the brokers' logs.
		}
		const wait = true
		return c.balancing.collector.SizesSoFar(ctx, cluster.SizesQuery(workplan.ScanInterval(cluster.Image), wait))
	})
}

// PlanReassignments returns the response that a request would have, and changes nothing. It checks no permission.
func (c *Controller) PlanReassignments(
	ctx context.Context, from access.Caller, req *kmsg.AlterPartitionAssignmentsRequest,
) (kmsg.Response, error) {
	var planned kmsg.Response
	outcome, err := c.runManual(ctx, from, "PlanReassignments", func(v *plan.View) (plan.ManualResponse, plan.Result) {
		planned = plan.AlterPartitionAssignments(v, req).Response
		return plan.ManualResponse{}, plan.Result{}
	})
	if err != nil {
		return nil, err
	}
	if outcome.Refusal != nil {
		return plan.AlterPartitionAssignmentsRefusal(req, outcome.Refusal), nil
	}
	return planned, nil
}
