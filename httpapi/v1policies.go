package httpapi

// This file has the routes of /v1/policies. A *policy* is a rule by which the controller acts without being asked, or
// refuses requests: it may drain a dead broker, or protect topics against deletion (docs/policies.md). The controller
// checks the permissions for a change. Responses name only the protected topics that the caller may describe.

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/controller/query"
)

// policyRoutes returns the routes of /v1/policies.
func (s *Server) policyRoutes() []route {
	return []route{{
		method:        "GET",
		pattern:       "/v1/policies",
		summary:       "Show the policies and the protected topics",
		needsDescribe: true,
		read:          s.getPolicies,
		responses:     jsonOf[policiesJSON](),
	}, {
		method:      "POST",
		pattern:     "/v1/policies",
		summary:     "Change policies, protect topics, or hold automatic moves off",
		description: "It needs Alter and AlterConfigs on the cluster. It changes all or nothing, and is safe to repeat.",
		change:      changeBy(s.changePolicies),
	}}
}

// policyChanger is the part of the controller that POST needs. It is not in Controller, because
// other programs may implement that interface.
type policyChanger interface {
	// ChangePolicies calls its last argument exactly once: with a refusal, or with nil when the change is committed.
	ChangePolicies(context.Context, access.Caller, plan.PolicyChange, func(*plan.Refusal))
}

var _ policyChanger = (*controller.Controller)(nil)

// policiesJSON is the response of both routes.
type policiesJSON struct {
	query.Policies
	Notes  []string `json:"notes" doc:"Warnings about a change, such as a pattern that matches no topic."`
	Offset int64    `json:"offset"`
}

// policies returns the policies in the viewer's image, without notes.
func (v viewer) policies() policiesJSON {
	return policiesJSON{
		Policies: query.PoliciesOf(v.image, time.Now(), v.seesTopic),
		Notes:    []string{},
		Offset:   v.image.EndOffset(),
	}
}

// getPolicies answers with the present policies.
func (s *Server) getPolicies(w http.ResponseWriter, r *http.Request) error {
	writeJSON(w, http.StatusOK, s.viewerOf(r).policies())
	return nil
}

// policiesBody is the body of POST /v1/policies.
type policiesBody struct {
	Set       configValues `json:"set" doc:"New values by policy name. The value off or null turns a policy off."`
	Protect   patternList  `json:"protect" doc:"Topics to protect against deletion: names, or patterns with * and ?."`
	Unprotect patternList  `json:"unprotect" doc:"Names and patterns to remove, written exactly as they were protected."`
	Hold      *string      `json:"hold" doc:"A time such as 2h in which no automatic move starts, or off to end it."`
}

// toChange returns the change in the controller's terms.
func (body policiesBody) toChange() (plan.PolicyChange, *problem) {
	values, p := body.Set.texts()
	if p != nil {
		return plan.PolicyChange{}, p
	}
	// To the controller, an empty hold would look as if the field were missing.
	if body.Hold != nil && *body.Hold == "" {
		return plan.PolicyChange{}, badRequest("The field hold is empty; send a time such as 2h, or off.")
	}

	change := plan.PolicyChange{
		Set:       map[string]string{},
		Protect:   body.Protect,
		Unprotect: body.Unprotect,
		Hold:      valueOr(body.Hold, ""),
	}
	for name, value := range values {
		change.Set[name] = valueOr(value, "off")
	}
	return change, nil
}

// changePolicies makes a change, all or nothing, and returns the policies after it.
func (s *Server) changePolicies(r *changeRequest, body policiesBody) (policiesJSON, error) {
	changer, ok := s.config.Controller.(policyChanger)
	if !ok {
		return policiesJSON{}, lacksMethod("ChangePolicies")
	}
	change, p := body.toChange()
	if p != nil {
		return policiesJSON{}, p
	}

	protectedBefore := s.viewerOf(r.Request).policies().Protected
	if err := commitPolicyChange(r, changer, change); err != nil {
		return policiesJSON{}, err
	}

	after := s.viewerOf(r.Request)
	result := after.policies()
	result.Notes = after.policyNotes(body, protectedBefore)
	return result, nil
}

// commitPolicyChange passes a change to the controller, and waits until it is committed or refused, or the request's
// time is over.
func commitPolicyChange(r *changeRequest, changer policyChanger, change plan.PolicyChange) error {
	// The channel has room for the answer, so that the controller does not block if nobody waits any more.
	done := make(chan *plan.Refusal, 1)
	changer.ChangePolicies(r.ctx, r.caller, change, func(refusal *plan.Refusal) { done <- refusal })

	select {
	case refusal := <-done:
		if refusal != nil {
			return kafkaProblem(refusal.Err, refusal.Message)
		}
		return nil
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}

// policyNotes returns what the caller may have overlooked in a change that the viewer's image contains.
// protectedBefore has the visible names and patterns that were protected before it.
func (v viewer) policyNotes(body policiesBody, protectedBefore []string) []string {
	changedPolicies := slices.Collect(maps.Keys(body.Set))
	notes := query.PolicyNotes(v.image, changedPolicies, v.visiblePatterns(body.Protect))

	// The caller may believe that it has lifted the protection of a topic that another pattern protects.
	for _, pattern := range v.visiblePatterns(body.Unprotect) {
		if !slices.Contains(protectedBefore, pattern) {
			notes = append(notes, quoted(pattern)+" was not in the list of protected names and patterns. "+
				"If another entry protects it, it stays protected.")
		}
	}
	return notes
}

// visiblePatterns returns those of some names and patterns that the caller may describe. A note about any other could
// tell it something about topics that are hidden from it.
func (v viewer) visiblePatterns(patterns patternList) []string {
	return slices.Collect(filtered(slices.Values(patterns), v.seesTopic))
}

// patternList is a list in a body. It has names of topics, and patterns for such names.
type patternList []string

// expected tells a client that has sent another value what the field must be.
func (*patternList) expected() string { return `a list of topics, such as ["orders", "billing-*"]` }

// schema describes the type in /openapi.json.
func (*patternList) schema() schema {
	pattern := stringMatching(`[a-zA-Z0-9._*?-]{1,249}`)
	return schema{Type: jsonTypes{"array"}, Items: &pattern}
}

// UnmarshalJSON implements json.Unmarshaler.
func (l *patternList) UnmarshalJSON(text []byte) error { return unmarshalList(text, (*[]string)(l)) }
