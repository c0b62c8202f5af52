package httpapi

// This file has the parameter validateOnly, which stands for the flag of that name in Kafka's requests. The active
// controller makes all its checks and answers as usual, but stores nothing. The response also lists the change's risks.
//
// A route that lists the parameter must pass changeRequest.validateOnly on to the controller. Any other route refuses it.

import (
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
