package httpapi

import (
	"cmp"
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

func (s *Server) policyRoutes() []route {
	return []route{{
		method: "GET", pattern: "/v1/policies", summary: "Show the policies and the protected topics",
		needsDescribe: true, read: s.getPolicies, responses: jsonOf[policiesJSON](),
	}, {
		method: "POST", pattern: "/v1/policies", summary: "Change policies, protect topics, or hold automatic moves off",
		description: "It needs Alter and AlterConfigs on the cluster. It changes all or nothing, and is safe to repeat.",
		change:      changeBy(s.changePolicies),
	}}
}

// policyChanger is the part of the controller that these routes need. See topicChanger.
type policyChanger interface {
	ChangePolicies(context.Context, access.Caller, plan.PolicyChange, func(*plan.Refusal))
}

var _ policyChanger = (*controller.Controller)(nil)

type policiesJSON struct {
	query.Policies
	Notes  []string `json:"notes" doc:"What the caller of a change may have overlooked."`
	Offset int64    `json:"offset"`
}

func (v viewer) policies() policiesJSON {
	return policiesJSON{query.PoliciesOf(v.image, time.Now(), v.seesTopic), []string{}, v.image.EndOffset()}
}

func (s *Server) getPolicies(w http.ResponseWriter, r *http.Request) error {
	writeJSON(w, http.StatusOK, s.viewerOf(r).policies())
	return nil
}

type policiesBody struct {
	Set       configValues `json:"set" doc:"Values by the name of their policy; off or null removes one."`
	Protect   patternList  `json:"protect" doc:"Names of topics, or patterns with * and ?."`
	Unprotect patternList  `json:"unprotect" doc:"Exactly as they were protected."`
	Hold      *string      `json:"hold" doc:"For how long no automatic move starts, such as 2h; off ends that."`
}

func (s *Server) changePolicies(r *changeRequest, body policiesBody) (policiesJSON, error) {
	keeper, ok := s.config.Controller.(policyChanger)
	values, p := body.Set.texts()
	switch {
	case !ok:
		return policiesJSON{}, lacksMethod("ChangePolicies")
	case p != nil:
		return policiesJSON{}, p
	case body.Hold != nil && *body.Hold == "":
		return policiesJSON{}, badRequest("The field hold is empty; send a time such as 2h, or off.")
	}
	change := plan.PolicyChange{
		Set: map[string]string{}, Protect: body.Protect, Unprotect: body.Unprotect, Hold: *cmp.Or(body.Hold, new("")),
	}
	for name, value := range values {
		change.Set[name] = *cmp.Or(value, new("off"))
	}
	before := s.viewerOf(r.Request).policies().Protected
	done := make(chan *plan.Refusal, 1)
	keeper.ChangePolicies(r.ctx, r.caller, change, func(refusal *plan.Refusal) { done <- refusal })
	select {
	case refusal := <-done:
		if refusal != nil {
			return policiesJSON{}, kafkaProblem(refusal.Err, refusal.Message)
		}
	case <-r.ctx.Done():
		return policiesJSON{}, r.ctx.Err()
	}
	v := s.viewerOf(r.Request)
	result := v.policies()
	hidden := func(pattern string) bool { return !v.seesTopic(pattern) }
	result.Notes = query.PolicyNotes(v.image, slices.Collect(maps.Keys(values)), slices.DeleteFunc(body.Protect, hidden))
	for _, pattern := range slices.DeleteFunc(body.Unprotect, hidden) {
		if !slices.Contains(before, pattern) {
			result.Notes = append(result.Notes, quoted(pattern)+" was not in the list, so whatever protects it still does.")
		}
	}
	return result, nil
}

// patternList has names of topics, and patterns.
type patternList []string

func (*patternList) expected() string { return `a list of topics, such as ["orders", "billing-*"]` }

func (*patternList) schema() schema {
	return schema{Type: jsonTypes{"array"}, Items: new(stringMatching(`[a-zA-Z0-9._*?-]{1,249}`))}
}

// UnmarshalJSON implements json.Unmarshaler.
func (l *patternList) UnmarshalJSON(text []byte) error { return unmarshalList(text, (*[]string)(l)) }
