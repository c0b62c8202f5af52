package httpapi

// This file has the parameter validateOnly, which stands for the flag of that name in Kafka's requests. The active
// controller makes all its checks and answers as usual, but stores nothing. The response also lists the change's risks.
//
// A route that lists the parameter makes its change with run or handle, or else sets the flag in Kafka's request.
// Any other route refuses the parameter.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
)

// validateOnlyName is the name of the parameter.
const validateOnlyName = "validateOnly"

// validateOnlyParameter describes the parameter.
func validateOnlyParameter() param {
	return param{
		name:        validateOnlyName,
		description: "If true, the change is checked and answered as usual, but not made. The response lists its risks.",
		schema:      rest.BooleanSchema(),
	}
}

// run runs an operation, or previews it if the request has validateOnly. Only a preview has images and records.
func (s *Server) run(r *changeRequest, op plan.Operation) (controller.Preview, error) {
	if r.validateOnly {
		return s.config.Admin.Preview(r.ctx, r.caller, op)
	}
	response, err := s.config.Admin.Run(r.ctx, r.caller, op)
	return controller.Preview{ManualResponse: response}, err
}

// handle is run for a request of Kafka's protocol.
func (s *Server) handle(r *changeRequest, req kmsg.Request) (controller.Preview, error) {
	if r.validateOnly {
		return s.config.Admin.PreviewRequest(r.ctx, r.caller, req)
	}
	resp, err := s.config.Controller.Handle(r.ctx, r.caller, req)

	// Kafka's response has no offset. But the change is committed, so the present image contains it.
	response := plan.ManualResponse{Kafka: resp, Offset: s.config.Controller.Image().EndOffset()}
	return controller.Preview{ManualResponse: response}, err
}

// viewerBefore returns the caller as a viewer of the metadata on which a preview was planned.
func (s *Server) viewerBefore(r *changeRequest, preview controller.Preview) viewer {
	v := s.viewerOf(r.Request)
	v.image = preview.Before
	return v
}

// judged returns that part of the response to a request. Only a request with validateOnly pays for finding its risks.
func (r *changeRequest) judged(findRisks func() []risks.Risk) api.Validation {
	if !r.validateOnly {
		return api.Validation{}
	}
	return api.Validation{ValidateOnly: true, Risks: risks.Distinct(findRisks())}
}

// applyPatch changes a map of a response as a validated PATCH would have changed the metadata. A nil value removes its
// name. shown returns a value as responses show it.
func applyPatch[V any](stored map[string]V, patch map[string]*V, shown func(name string, value V) V) {
	for name, value := range patch {
		if value == nil {
			delete(stored, name)
		} else {
			stored[name] = shown(name, *value)
		}
	}
}
