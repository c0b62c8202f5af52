package controller

// This file shows a preview the records of a change of features. They can be more than the levels that it asks for.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// PlanFeatures returns the records that a request would write on an image, and changes nothing. It checks no permission.
func (c *Controller) PlanFeatures(img *image.Image, req *kmsg.UpdateFeaturesRequest) []records.Record {
	applied := *req
	applied.ValidateOnly = false
	view := &plan.View{Image: img, Settings: c.settings, StaticMinISR: c.brokerConfigs.staticMinISRs(img)}
	return plan.UpdateFeatures(view, &applied).Records
}
