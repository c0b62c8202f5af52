package httpapi

// This file has the routes that compare a list of objects with the cluster, and apply it (docs/design/apply.md).
// route_apply_input.go converts the request, route_apply_diff.go the response, and risk_apply.go judges the changes.

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
)

// applyRoutes returns the routes of /v1/apply and /v1/diff.
func (s *Server) applyRoutes() []route {
	return []route{{
		method:  "POST",
		pattern: "/v1/apply",
		summary: "Make topics, users, ACLs and quotas match a list, all or nothing",
		description: "It needs the permissions to describe each listed object, and to make each change. Unlike other routes, it refuses " +
			"a change with risks that the body does not accept. The status is 409 if the objects have changed since the plan.",
		parameters: []param{validateOnlyParameter()},
		change:     largeChangeBy(s.postApply, api.MaxApplyBytes),
	}, {
		method:  "POST",
		pattern: "/v1/diff",
		summary: "Compare a list of topics, users, ACLs and quotas with the cluster",
		description: "It answers like a dry run of /v1/apply, but needs only the permissions to describe. " +
			"A refused object does not affect the status, so check `refusals`.",
		change: largeChangeBy(s.postDiff, api.MaxApplyBytes).alwaysPreview(),
	}, {
		method:      "POST",
		pattern:     "/v1/diff/salts",
		summary:     "Read the salts with which passwords can be compared",
		description: "A password is unchanged only if it is salted like the stored one. It needs the permission Alter on the cluster.",
		change:      largeChangeBy(s.postSalts, api.MaxApplyBytes).alwaysPreview(),
	}}
}

func (s *Server) postDiff(r *changeRequest, body api.ApplyRequest) (api.Diff, error) {
	r.validateOnly = true
	const comparesOnly = true
	diff, _, err := s.previewApply(r, body, comparesOnly)
	return diff, err
}

func (s *Server) postApply(r *changeRequest, body api.ApplyRequest) (api.Diff, error) {
	const comparesOnly = false
	diff, op, err := s.previewApply(r, body, comparesOnly)
	if err != nil || r.validateOnly {
		return diff, err
	}
	if len(diff.Unaccepted) > 0 {
		return api.Diff{}, refuseUnaccepted(diff.Unaccepted)
	}

	response, err := s.config.Admin.Run(r.ctx, r.caller, op)
	if err := manualError(response, err); err != nil {
		return api.Diff{}, err
	}
	diff.Offset = response.Offset
	diff.Applied = true
	return diff, nil
}

// previewApply returns what a request would change, and the operation that does exactly that.
func (s *Server) previewApply(r *changeRequest, body api.ApplyRequest, comparesOnly bool) (api.Diff, plan.Apply, error) {
	op, p := toApply(body)
	if p != nil {
		return api.Diff{}, op, p
	}
	op.ComparesOnly = comparesOnly

	preview, err := s.config.Admin.PreviewApply(r.ctx, r.caller, op)
	if listsRefusals := err == nil && preview.Diff != nil && preview.Refusal != nil && r.validateOnly; listsRefusals {
		return toDiff(preview), op, nil
	}
	if err := manualError(preview.ManualResponse, err); err != nil {
		return api.Diff{}, op, err
	}

	diff := toDiff(preview)
	all := s.judgeApply(r, preview, &diff)
	consent := risks.Consent{Codes: body.AcceptRisks, Yes: body.Yes, SawPrunedTopics: body.Plan != "" || namesPrunedTopics(body, preview)}
	diff.Unaccepted = consent.Lacks(all)
	return diff, preview.Operation, nil
}

// namesPrunedTopics reports whether a request names each topic that it deletes.
func namesPrunedTopics(body api.ApplyRequest, preview controller.ApplyPreview) bool {
	named := slices.Sorted(slices.Values(body.PruneTopics))
	return !slices.ContainsFunc(preview.Diff.Changes, func(c plan.ObjectChange) bool {
		_, isNamed := slices.BinarySearch(named, c.Name)
		return c.Kind == plan.TopicKind && c.Action == plan.Delete && !isNamed
	})
}

func refuseUnaccepted(codes []risks.Code) *rest.Problem {
	var names []string
	for _, code := range codes {
		names = append(names, string(code))
	}
	return rest.KafkaProblem(kerr.PolicyViolation, "The request does not accept the risks "+strings.Join(names, ", ")+". Nothing was "+
		"changed; read them in a dry run, and accept them with the fields yes or acceptRisks, or a prune with pruneTopics or plan.")
}

// postSalts answers with the salts of some users. A salt is no secret, since each login begins with it. But nobody else needs it.
func (s *Server) postSalts(r *changeRequest, body api.SaltsRequest) (api.Salts, error) {
	for _, op := range []access.Operation{access.Alter, access.Describe} {
		if p := s.checkPermission(r.Request, op, access.Cluster); p != nil {
			return api.Salts{}, p
		}
	}

	img := s.config.Controller.Image()
	result := api.Salts{Salts: []api.StoredSalt{}}
	for _, user := range slices.Compact(slices.Sorted(slices.Values(body.Users))) {
		for _, credential := range credentialsOf(img, user) {
			stored, _ := img.ScramCredential(user, scramMechanismIDs[credential.Mechanism])
			result.Salts = append(result.Salts, api.StoredSalt{User: user, Credential: credential, Salt: stored.Salt})
		}
	}
	return result, nil
}
