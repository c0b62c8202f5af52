package httpapi

// This file has the routes of /v1/goals, which are behind commands such as `yakt drain`. A *goal* is a state that an
// operator asks for, such as "broker 104 is empty". The balancer in the active controller then moves replicas and
// leaders until it is reached (docs/operate/balancing.md). The controller checks the permissions for a change.

import (
	"net/http"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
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
			schema:      booleanSchema(),
		}},
		needsDescribe: true,
		read:          s.getGoals,
		responses:     jsonOf[goalsJSON](),
	}, {
		method:      "POST",
		pattern:     "/v1/goals",
		summary:     "Preview or store a change of the balancer's goals",
		description: "It needs Alter and AlterConfigs on the cluster, and AlterConfigs on the topics that move.",
		change:      changeOrPreviewBy(s.changeGoals),
	}}
}

// goalsJSON is the response to GET /v1/goals.
type goalsJSON struct {
	report.Progress
	PoliciesPaused    bool      `json:"policiesPaused" doc:"If true, no automatic move starts until the goals are resumed."`
	PoliciesHeldUntil time.Time `json:"policiesHeldUntil,omitzero" doc:"No automatic move starts before this time."`

	AutomaticDemotion *report.AutomaticDemotion `json:"automaticDemotion,omitempty" doc:"The broker that a policy has demoted. Missing if there is none."`

	Brokers     []report.BrokerLoad `json:"brokers" doc:"Each broker's load now and after the goals are reached. Empty with brokers=false."`
	Controllers []string            `json:"controllers" doc:"The addresses of the voters, to ask after a failover."`
	Offset      int64               `json:"offset" doc:"The response shows the metadata up to this offset."`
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
	result := goalsJSON{
		Progress:          progress.Visible(v.seesTopic),
		PoliciesPaused:    policies.Paused,
		PoliciesHeldUntil: policies.HeldUntil,
		AutomaticDemotion: report.AutomaticDemotionIn(v.image),
		Brokers:           []report.BrokerLoad{},
		Controllers:       voterAddresses(v.image),
		Offset:            v.image.EndOffset(),
	}
	if withBrokers {
		result.Brokers = orEmpty(s.config.Admin.BrokerLoads())
	}
	writeJSON(w, http.StatusOK, result)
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

// goalsBody is the body of POST /v1/goals.
type goalsBody struct {
	Add          []report.Goal `json:"add,omitempty" doc:"Goals to add to the stored goals."`
	Undo         []report.Goal `json:"undo,omitempty" doc:"Goals to remove. Their running moves are cancelled; finished ones stay."`
	Rate         *int64        `json:"rate,omitempty" doc:"Replication throttle per broker, in bytes/s."`
	DiskLimit    *int32        `json:"diskLimit,omitempty" doc:"Moves may not raise the usage of a log directory above this percentage."`
	AcceptStalls *bool         `json:"acceptStalls,omitempty" doc:"Also move partitions that reject acks=all writes during their move."`
	Partial      *bool         `json:"partial,omitempty" doc:"Accept a drain although some of its partitions cannot move."`
	Pause        *bool         `json:"pause,omitempty" doc:"True pauses the goals. False resumes them, also after a restore or a migration."`
	ListMoves    *bool         `json:"listMoves,omitempty" doc:"List the new replicas of each partition in the response."`
	Store        *bool         `json:"store,omitempty" doc:"Unless this is true, the request is only a dry run."`
}

func (body goalsBody) isPreview() bool { return !isTrue(body.Store) }

// toChange returns the change in the controller's terms.
func (body goalsBody) toChange() (report.GoalChange, *problem) {
	// To the controller, a rate or a limit of zero would look as if the field were missing. It checks the rest.
	if body.Rate != nil && *body.Rate <= 0 {
		return report.GoalChange{}, badRequest("The field rate must be positive; its unit is bytes/s.")
	}
	if body.DiskLimit != nil && *body.DiskLimit <= 0 {
		return report.GoalChange{}, badRequest("The disk limit must be a percentage, such as 90.")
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
		Store:        !body.isPreview(),
	}, nil
}

// changeGoals returns what a change of the goals would move. It also stores the change if the body says so.
func (s *Server) changeGoals(r *changeRequest, body goalsBody) (report.Preview, error) {
	change, p := body.toChange()
	if p != nil {
		return report.Preview{}, p
	}

	preview, refusal, err := s.changeGoalsWithGuarantee(r, change)
	if err != nil {
		return report.Preview{}, err
	}
	if refusal != nil {
		return report.Preview{}, kafkaProblem(refusal.Err, refusal.Message)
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
