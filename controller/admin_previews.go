package controller

// This file plans changes of ACLs and users without making them. Kafka's requests for them have no flag validateOnly.
// Their plans need nothing but an image and the settings, so they run on the caller's goroutine, and never delay the writer.

import (
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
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
