package controller

// This file plans changes of ACLs and users without making them. Kafka's requests for them have no flag validateOnly.
// Their plans need nothing but an image and the settings, so they run on the caller's goroutine, and never delay the writer.

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// PlanACLs returns the response and the records that a CreateAcls or DeleteAcls request would have on an image, and
// changes nothing. It needs the permission of that request.
func (c *Controller) PlanACLs(img *image.Image, from access.Caller, req kmsg.Request) (kmsg.Response, []records.Record, error) {
	if key := kmsg.Key(req.Key()); key != kmsg.CreateACLs && key != kmsg.DeleteACLs {
		return nil, nil, fmt.Errorf("controller: %s does not change ACLs", key.Name())
	}
	row := apis[req.Key()]
	if refusal := c.checkClusterPermission(row, from); refusal != nil {
		return row.refuse(req, refusal), nil, nil
	}
	result := row.plan(c.securityView(img, from), req)
	return result.Response, result.Records, nil
}

// PlanUserChange returns the response and the records that ChangeUser would have on an image, and changes nothing.
func (c *Controller) PlanUserChange(img *image.Image, from access.Caller, r plan.UserChange) (plan.ManualResponse, []records.Record) {
	view := c.securityView(img, from)
	response, result := plan.ChangeUser(view, r)
	writer.LogDenial(c.logger, from, kmsg.AlterUserSCRAMCredentials.Name(), view.Denied)
	response.Offset = img.EndOffset()
	return response, result.Records
}

// securityView returns the input of a plan that does not depend on the brokers.
func (c *Controller) securityView(img *image.Image, from access.Caller) *plan.View {
	return &plan.View{
		Caller:     from,
		Image:      img,
		Now:        c.clock(),
		NextOffset: img.EndOffset(),
		Rand:       rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		Settings:   c.settings,
	}
}

// The next part shows a preview the records of a change of features. They can be more than the levels that it asks for.

// PlanFeatures returns the records that a request would write on an image, and changes nothing. It checks no permission.
func (c *Controller) PlanFeatures(img *image.Image, req *kmsg.UpdateFeaturesRequest) []records.Record {
	applied := *req
	applied.ValidateOnly = false
	view := &plan.View{Image: img, Settings: c.settings, StaticMinISR: c.brokerConfigs.staticMinISRs(img)}
	return plan.UpdateFeatures(view, &applied).Records
}

// The next part previews reassignments and their cancellations. The HTTP routes check the permissions.

// ForecastReassignments applies the balancer's checks of disks, racks and stalls to some reassignments. It runs beside the
// writer, waits only a few seconds for a broker, and checks no permission.
func (c *Controller) ForecastReassignments(ctx context.Context, orders []report.PartitionOrder) report.Forecast {
	cluster := c.cluster()
	return cluster.Forecast(orders, func() *brokerinfo.Sizes {
		if cluster.Statuses == nil {
			return new(brokerinfo.Sizes) // Only the active controller may query the brokers' logs.
		}
		const wait = true
		return c.collector.SizesSoFar(ctx, cluster.SizesQuery(workplan.ScanInterval(cluster.Image), wait))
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
