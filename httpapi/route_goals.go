package httpapi

// This file has the routes of /v1/goals, which are behind commands such as `yakt drain`. A *goal* is a state that an
// operator asks for, such as "broker 104 is empty". The balancer in the active controller then moves replicas and
// leaders until it is reached (docs/operate/balancing.md). The controller checks the permissions for a change.

import (
	"net/http"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/wire/minrate"
)

// goalRoutes returns the routes of /v1/goals.
func (s *Server) goalRoutes() []route {
	return []route{{
		method:  "GET",
		pattern: "/v1/goals",
		summary: "Show the balancer's goals and their progress",
		description: "Only the active controller knows the progress, so any other node asks it. Without an active controller, " +
			"the status is 503. `state` is `reached` when no moves or throttles remain. " +
			"A finished rebalance or replication factor change disappears from `goals`, as does an undone goal; " +
			"the event history shows which happened.",
		parameters: []param{{
			name:        "brokers",
			description: "If false, the response leaves out the brokers' load, which avoids a scan of all partitions. Use it for polling.",
			schema:      rest.BooleanSchema(),
		}},
		needsDescribe: true,
		read:          s.getGoals,
		responses:     jsonOf[api.GoalProgress](),
	}, {
		method:      "POST",
		pattern:     "/v1/goals",
		summary:     "Preview or store a change of the balancer's goals",
		description: "It needs Alter and AlterConfigs on the cluster, and AlterConfigs on the topics that move.",
		change:      changeOrPreviewBy(s.changeGoals),
	}}
}

// progressTimeout limits how long another node waits for the active controller's answer to GET /v1/goals.
const progressTimeout = 10 * time.Second

// getGoals answers with the goals and their progress.
func (s *Server) getGoals(w http.ResponseWriter, r *http.Request) error {
	if s.config.Shadow != nil {
		return refusedByShadow("has no balancer")
	}
	withBrokers, p := booleanParameter(r.URL.Query(), "brokers", true)
	if p != nil {
		return p
	}

	// Only the active controller knows the progress. So other nodes forward this request, although it is a read.
	progress := s.config.Admin.GoalProgress()
	if progress == nil {
		ctx, cancel := minrate.WithTimeout(r.Context(), progressTimeout)
		defer cancel()
		if p, _ := s.forward(w, r.WithContext(ctx), nil); p != nil {
			return p
		}
		return nil
	}

	v := s.viewerOf(r)
	policies := v.policies()
	result := api.GoalProgress{
		Progress:          progress.Visible(v.seesTopic),
		PoliciesPaused:    policies.Paused || report.OnlyGrowthIsPaused(v.image),
		PoliciesHeldUntil: policies.HeldUntil,
		AutomaticDemotion: report.AutomaticDemotionIn(v.image),
		Brokers:           []report.BrokerLoad{},
		Controllers:       voterAddresses(v.image),
		Offset:            v.image.EndOffset(),
	}
	if withBrokers {
		result.Brokers = orEmpty(s.config.Admin.BrokerLoads())
	}
	rest.WriteJSON(w, http.StatusOK, result)
	return nil
}

// voterAddresses returns the addresses of the voters in an image. The result is never nil, which would become null.
func voterAddresses(img *image.Image) []string {
	addresses := []string{}
	voters := img.Voters()
	if voters == nil {
		return addresses
	}

	for _, voter := range voters.Voters {
		if addr, ok := voters.Address(voter.ID); ok {
			addresses = append(addresses, addr)
		}
	}
	return addresses
}

// toGoalChange returns a change in the controller's terms.
func toGoalChange(body api.GoalsRequest) (report.GoalChange, *rest.Problem) {
	// To the controller, a rate or a limit of zero would look as if the field were missing. It checks the rest.
	if body.Rate != nil && *body.Rate <= 0 {
		return report.GoalChange{}, rest.BadRequest("The field rate must be positive; its unit is bytes/s.")
	}
	if body.DiskLimit != nil && *body.DiskLimit <= 0 {
		return report.GoalChange{}, rest.BadRequest("The disk limit must be a percentage, such as 90.")
	}

	return report.GoalChange{
		Add:          body.Add,
		Undo:         body.Undo,
		Rate:         valueOr(body.Rate, 0),
		DiskLimit:    int(valueOr(body.DiskLimit, 0)),
		AcceptStalls: isTrue(body.AcceptStalls),
		Partial:      isTrue(body.Partial),
		Pause:        body.Pause,
		ListMoves:    isTrue(body.ListMoves),
		Store:        !body.IsPreview(),

		LowerReplicas: isTrue(body.LowerReplicas),
	}, nil
}

// changeGoals returns what a change of the goals would move. It also stores the change if the body says so.
func (s *Server) changeGoals(r *changeRequest, body api.GoalsRequest) (report.Preview, error) {
	change, p := toGoalChange(body)
	if p != nil {
		return report.Preview{}, p
	}

	preview, refusal, err := s.changeGoalsWithGuarantee(r, change)
	if err != nil {
		return report.Preview{}, err
	}
	if refusal != nil {
		return report.Preview{}, rest.KafkaProblem(refusal.Err, refusal.Message)
	}

	// These lists must not name topics that the caller may not describe.
	v := s.viewerOf(r.Request)
	preview.Blocked = preview.Blocked.Visible(v.seesTopic)
	preview.Stalling = preview.Stalling.Visible(v.seesTopic)

	preview.AutomaticDemotion = report.AutomaticDemotionIn(v.image)
	preview.Brokers = orEmpty(preview.Brokers)
	preview.Notes = orEmpty(preview.Notes)
	return preview, nil
}
