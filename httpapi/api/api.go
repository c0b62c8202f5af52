// Package api has the bodies of the requests and responses below /v1, which package httpapi and the commands share. The
// answers about health are in package health, and events in package events.
//
// The types are plain data. /openapi.json is made from them: a struct in a response gives its name to a schema, and the
// tags doc, enum and nullable describe its fields. In a request, a field is optional if it can be nil.
package api

import "yakt/httpapi/risks"

// Page is what each page of a list has.
type Page struct {
	Offset int64   `json:"offset" doc:"The page shows the metadata up to this offset."`
	Total  int     `json:"total" doc:"The number of matches on all pages."`
	Next   *string `json:"next" doc:"The value of the parameter after for the next page. Null on the last page."`
}

// Validation is part of each response to a change that can be validated.
type Validation struct {
	ValidateOnly bool `json:"validateOnly,omitempty" doc:"True if the change was only checked, and nothing was stored."`
	// Risks is empty, not missing, if a validation has found none.
	Risks []risks.Risk `json:"risks,omitzero" doc:"With validateOnly, what the change would put at risk."`
}

// ConfigValues has configs as people write them in JSON: strings, numbers, booleans, lists of strings, or null.
type ConfigValues map[string]any

func isTrue(flag *bool) bool { return flag != nil && *flag }
