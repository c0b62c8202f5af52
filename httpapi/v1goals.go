package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"math"
	"net/http"
	"time"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/controller/query"
)

func (s *Server) goalRoutes() []route {
	return []route{{
		method: "GET", pattern: "/v1/goals", summary: "Show the balancer's goals and their progress",
		description: "Only the active controller knows the progress, so any other node asks it.",
		parameters: []param{{
			name: "brokers", description: "false leaves out the brokers, which is quicker.", schema: booleanSchema(),
		}},
		needsDescribe: true, read: s.getGoals, responses: jsonOf[goalsJSON](),
	}, {
		method: "POST", pattern: "/v1/goals", summary: "Preview or store a change of the balancer's goals",
		description: "It needs Alter and AlterConfigs on the cluster, and AlterConfigs on the topics that move.",
		change:      changeBy(s.changeGoals),
	}}
}

// balancer is the part of the controller that these routes need. See topicChanger.
type balancer interface {
	ChangeGoals(context.Context, access.Caller, query.GoalChange) (query.Preview, *plan.Refusal, error)
	GoalProgress() *query.Progress
	BrokerLoads() []query.BrokerLoad
}

var _ balancer = (*controller.Controller)(nil)

type goalsJSON struct {
	query.Progress
	Brokers     []query.BrokerLoad `json:"brokers"`
	Controllers []string           `json:"controllers" doc:"The addresses of the voters, to ask after a failover."`
	Offset      int64              `json:"offset"`
}

// progressTimeout limits the wait for the active controller's progress.
const progressTimeout = 10 * time.Second

func (s *Server) getGoals(w http.ResponseWriter, r *http.Request) error {
	b, ok := s.config.Controller.(balancer)
	if !ok {
		return lacksMethod("GoalProgress")
	}
	brokers := r.URL.Query().Get("brokers")
	if r.URL.Query().Has("brokers") && brokers != "true" && brokers != "false" {
		return badRequest("The parameter brokers must be true or false, not %s.", quoted(brokers))
	}
	progress := b.GoalProgress()
	if progress == nil {
		ctx, cancel := context.WithTimeout(r.Context(), progressTimeout)
		defer cancel()
		s.forward(w, r.WithContext(ctx), nil)
		return nil
	}
	v := s.viewerOf(r)
	result := goalsJSON{progress.Visible(v.seesTopic), []query.BrokerLoad{}, []string{}, v.image.EndOffset()}
	if brokers != "false" {
		result.Brokers = append(result.Brokers, b.BrokerLoads()...)
	}
	if voters := v.image.Voters(); voters != nil {
		for _, voter := range voters.Voters {
			if addr, ok := voters.Address(voter.ID); ok {
				result.Controllers = append(result.Controllers, addr)
			}
		}
	}
	writeJSON(w, http.StatusOK, result)
	return nil
}

type goalsBody struct {
	Add          goalList `json:"add"`
	Undo         goalList `json:"undo" doc:"Their running moves are cancelled; finished ones stay."`
	Rate         *int64   `json:"rate" doc:"Bytes a second that each broker may receive."`
	DiskLimit    *int32   `json:"diskLimit" doc:"The percentage of a log directory that moves may fill."`
	AcceptStalls *bool    `json:"acceptStalls" doc:"Also move partitions that take no writes while they move."`
	Pause        *bool    `json:"pause" doc:"false resumes, also after a restore or a migration."`
	ListMoves    *bool    `json:"listMoves" doc:"Add the assignments to the response."`
	Store        *bool    `json:"store" doc:"Without it, the request is only a dry run."`
}

func (goalsBody) refine(s *schema) {
	for name, least := range map[string]int64{"rate": 1 << 10, "diskLimit": 1} {
		field := s.Properties[name]
		field.Minimum = &least
		s.Properties[name] = field
	}
}

func (s *Server) changeGoals(r *changeRequest, body goalsBody) (query.Preview, error) {
	b, ok := s.config.Controller.(balancer)
	if !ok {
		return query.Preview{}, lacksMethod("ChangeGoals")
	}
	change := query.GoalChange{
		Add: body.Add, Undo: body.Undo, Pause: body.Pause,
		AcceptStalls: isTrue(body.AcceptStalls), ListMoves: isTrue(body.ListMoves), Store: isTrue(body.Store),
	}
	if body.Rate != nil {
		if change.Rate = *body.Rate; change.Rate <= 0 {
			return query.Preview{}, badRequest("The field rate must be positive; it counts bytes a second.")
		}
	}
	if body.DiskLimit != nil {
		if change.DiskLimit = int(*body.DiskLimit); change.DiskLimit <= 0 {
			return query.Preview{}, badRequest("The disk limit must be a percentage, such as 90.")
		}
	}
	p, refusal, err := b.ChangeGoals(r.ctx, r.caller, change)
	if err := manualError(plan.ManualResponse{Refusal: refusal}, err); err != nil {
		return query.Preview{}, err
	}
	v := s.viewerOf(r.Request)
	p.Blocked, p.Stalling = p.Blocked.Visible(v.seesTopic), p.Stalling.Visible(v.seesTopic)
	p.Brokers, p.Notes = append([]query.BrokerLoad{}, p.Brokers...), append([]string{}, p.Notes...)
	return p, nil
}

// goalList is a list of goals without unknown fields.
type goalList []query.Goal

func (*goalList) expected() string {
	return `a list of goals, such as [{"kind": "drain", "broker": 104}, {"kind": "replicas", "topic": "t", "replicas": 3}]`
}

func (*goalList) schema() schema {
	kind := stringSchema()
	kind.Enum = []string{"drain", "demote", "rebalance", "replicas"}
	return schema{Type: jsonTypes{"array"}, Items: &schema{
		Type: jsonTypes{"object"}, Required: []string{"kind"}, AdditionalProperties: new(forbiddenSchema()),
		Properties: map[string]schema{
			"kind": kind, "broker": brokerIDSchema(), "topic": topicNameSchema(), "replicas": integerIn(1, math.MaxInt16),
			"topics": stringSchema(), "except": stringSchema(),
		},
	}}
}

// UnmarshalJSON implements json.Unmarshaler.
func (l *goalList) UnmarshalJSON(text []byte) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode((*[]query.Goal)(l))
}
