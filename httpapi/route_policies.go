package httpapi

// This file has the routes of /v1/policies. A *policy* is a rule by which the controller acts without being asked, or
// refuses requests: it may drain a dead broker, or protect topics against deletion (docs/operate/policies.md). The controller
// checks the permissions for a change. Responses name only the protected topics that the caller may describe.

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
)

// policyRoutes returns the routes of /v1/policies.
func (s *Server) policyRoutes() []route {
	return []route{{
		method:        "GET",
		pattern:       "/v1/policies",
		summary:       "Show the policies and the protected topics",
		needsDescribe: true,
		read:          s.getPolicies,
		responses:     jsonOf[api.Policies](),
	}, {
		method:      "POST",
		pattern:     "/v1/policies",
		summary:     "Change policies, protect or exempt topics, or set a maintenance window",
		description: "It needs Alter and AlterConfigs on the cluster. It changes all or nothing, and is safe to repeat.",
		change:      changeBy(s.changePolicies),
	}, {
		method:  "POST",
		pattern: "/v1/policies/try",
		summary: "Show what the policies would do, and change nothing",
		description: "It needs Alter and AlterConfigs on the cluster. The preview treats automatic repair and disk balancing as " +
			"enabled, even if they are off.",
		change: changeOrPreviewBy(s.tryPolicies),
	}}
}

// policies returns the policies in the viewer's image, without notes.
func (v viewer) policies() api.Policies {
	return api.Policies{
		Policies: report.PoliciesOf(v.image, time.Now(), v.seesTopic),
		Notes:    []string{},
		Offset:   v.image.EndOffset(),
	}
}

// getPolicies answers with the present policies.
func (s *Server) getPolicies(w http.ResponseWriter, r *http.Request) error {
	rest.WriteJSON(w, http.StatusOK, s.viewerOf(r).policies())
	return nil
}

// toPolicyChange returns a change in the controller's terms.
func toPolicyChange(body api.PoliciesRequest) (plan.PolicyChange, *rest.Problem) {
	values, p := policyValues(body.Set)
	if p != nil {
		return plan.PolicyChange{}, p
	}
	// To the controller, an empty hold would look as if the field were missing.
	if body.Hold != nil && *body.Hold == "" {
		return plan.PolicyChange{}, rest.BadRequest("The field hold is empty; send a time such as 2h, or off.")
	}

	change := plan.PolicyChange{
		Set:       values,
		Protect:   body.Protect,
		Unprotect: body.Unprotect,
		Exempt:    body.Exempt,
		Unexempt:  body.Unexempt,
		Hold:      valueOr(body.Hold, ""),
	}
	return change, nil
}

// policyValues returns the policies of a body as people write them.
func policyValues(set api.ConfigValues) (map[string]string, *rest.Problem) {
	texts, p := configTexts(set)
	if p != nil {
		return nil, p
	}

	values := map[string]string{}
	for name, text := range texts {
		values[name] = valueOr(text, "off")
	}
	return values, nil
}

// changePolicies makes a change, all or nothing, and returns the policies after it.
func (s *Server) changePolicies(r *changeRequest, body api.PoliciesRequest) (api.Policies, error) {
	change, p := toPolicyChange(body)
	if p != nil {
		return api.Policies{}, p
	}

	before := s.viewerOf(r.Request).policies().Policies
	if err := s.commitPolicyChange(r, change); err != nil {
		return api.Policies{}, err
	}

	after := s.viewerOf(r.Request)
	result := after.policies()
	result.Notes = after.policyNotes(body, before)
	return result, nil
}

// commitPolicyChange passes a change to the controller, and waits until it is committed or refused, or the request's
// time is over.
func (s *Server) commitPolicyChange(r *changeRequest, change plan.PolicyChange) error {
	// The channel has room for the answer, so that the controller does not block if nobody waits any more.
	done := make(chan *plan.Refusal, 1)
	s.config.Admin.ChangePolicies(r.ctx, r.caller, change, func(refusal *plan.Refusal) { done <- refusal })

	select {
	case refusal := <-done:
		if refusal != nil {
			return rest.KafkaProblem(refusal.Err, refusal.Message)
		}
		return nil
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}

// policyNotes returns what the caller may have overlooked in a change that the viewer's image contains.
// before has the visible policies before it.
func (v viewer) policyNotes(body api.PoliciesRequest, before report.Policies) []string {
	changedPolicies := slices.Collect(maps.Keys(body.Set))
	notes := report.PolicyNotes(v.image, changedPolicies, v.visiblePatterns(slices.Concat(body.Protect, body.Exempt)))

	// The caller may believe that it has lifted the protection of a topic that another pattern protects.
	for _, pattern := range v.visiblePatterns(body.Unprotect) {
		if !slices.Contains(before.Protected, pattern) {
			notes = append(notes, rest.Quoted(pattern)+" was not in the list of protected names and patterns. "+
				"If another entry protects it, it stays protected.")
		}
	}
	for _, pattern := range v.visiblePatterns(body.Unexempt) {
		if !slices.Contains(before.Exempt, pattern) {
			notes = append(notes, rest.Quoted(pattern)+" was not in the list of exempt names and patterns. "+
				"If another entry exempts it, it stays exempt.")
		}
	}
	return notes
}

// tryPolicies returns what the policies would do.
func (s *Server) tryPolicies(r *changeRequest, body api.TrialRequest) (report.PolicyTrial, error) {
	values, p := policyValues(body.Set)
	if p != nil {
		return report.PolicyTrial{}, p
	}

	trial, refusal := s.config.Admin.TryPolicies(r.ctx, r.caller, report.TrialAssumptions{Set: values, Dead: body.Dead})
	if refusal != nil {
		return report.PolicyTrial{}, rest.KafkaProblem(refusal.Err, refusal.Message)
	}
	return trial.Visible(s.viewerOf(r.Request).seesTopic), nil
}

// visiblePatterns returns those of some names and patterns that the caller may describe. A note about any other could
// tell it something about topics that are hidden from it.
func (v viewer) visiblePatterns(patterns []string) []string {
	return slices.Collect(filtered(slices.Values(patterns), v.seesTopic))
}
