package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

func (s *Server) brokerRoutes() []route {
	return []route{{
		method: "GET", pattern: "/v1/brokers", summary: "List brokers",
		description: "The list has all registered brokers, also the fenced ones, sorted by id.",
		parameters: pageParameters("An id, or a part of a rack or a host.",
			schema{Type: jsonTypes{"string"}, Pattern: "^[0-9]*$"}),
		needsDescribe: true, read: s.listBrokers, responses: jsonOf[brokerPageJSON](),
	}, {
		method: "GET", pattern: "/v1/brokers/{id}", summary: "Read a broker with its directories and configs",
		parameters:    []param{{name: "id", schema: brokerIDSchema()}},
		needsDescribe: true, read: s.readBroker, responses: jsonOf[brokerDetailJSON](),
	}, {
		method: "DELETE", pattern: "/v1/brokers/{id}", summary: "Unregister a broker that will not return",
		description: "It needs the permission Alter on the cluster. The status is 409 while the broker runs, " +
			"or while one of its partitions has no other in-sync replica.",
		parameters: []param{{name: "id", schema: brokerIDSchema()}}, change: changeBy(s.retireBroker),
	}}
}

type brokerPageJSON struct {
	pageJSON
	TotalReplicas int                 `json:"totalReplicas" doc:"Of the matches on all pages."`
	TotalLeaders  int                 `json:"totalLeaders" doc:"Of the matches on all pages."`
	Brokers       []brokerSummaryJSON `json:"brokers"`
}

type brokerSummaryJSON struct {
	BrokerID    int32          `json:"brokerId"`
	State       string         `json:"state" enum:"active,stopping,fenced" doc:"Stopping: in controlled shutdown."`
	Rack        *string        `json:"rack"`
	Endpoints   []listenerJSON `json:"endpoints"`
	NumReplicas int            `json:"numReplicas" doc:"Of the topics that the caller may describe."`
	NumLeaders  int            `json:"numLeaders" doc:"Of the topics that the caller may describe."`
}

type listenerJSON struct {
	Name             string `json:"name"`
	Host             string `json:"host"`
	Port             uint16 `json:"port"`
	SecurityProtocol string `json:"securityProtocol" doc:"PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."`
}

// toBrokerSummary returns a broker without its numbers of replicas and leaders.
func toBrokerSummary(b *image.Broker) brokerSummaryJSON {
	j := brokerSummaryJSON{BrokerID: b.ID, State: "active", Rack: b.Rack, Endpoints: []listenerJSON{}}
	switch {
	case b.Fenced:
		j.State = "fenced"
	case b.InControlledShutdown:
		j.State = "stopping"
	}
	for _, e := range b.EndPoints {
		protocol := strconv.Itoa(int(e.SecurityProtocol)) // a later Kafka may have more
		if e.SecurityProtocol >= 0 && int(e.SecurityProtocol) < len(plan.SecurityProtocols) {
			protocol = plan.SecurityProtocols[e.SecurityProtocol]
		}
		j.Endpoints = append(j.Endpoints, listenerJSON{e.Name, e.Host, e.Port, protocol})
	}
	return j
}

// brokerSummaries returns some brokers, with their replicas and leaders in the visible topics.
func (v viewer) brokerSummaries(brokers ...*image.Broker) []brokerSummaryJSON {
	all := make([]brokerSummaryJSON, len(brokers))
	byID := map[int32]*brokerSummaryJSON{}
	for i, b := range brokers {
		all[i] = toBrokerSummary(b)
		byID[b.ID] = &all[i]
	}
	var topic *image.Topic
	var visible bool
	count := func(t *image.Topic, _ int32, p *image.Partition) bool {
		if t != topic {
			topic, visible = t, v.seesTopic(t.Name)
		}
		for _, id := range p.Replicas {
			if b := byID[id]; b != nil && visible {
				b.NumReplicas++
				if id == p.Leader {
					b.NumLeaders++
				}
			}
		}
		return true
	}
	runInTurn(func() { v.image.EachPartition(count) })
	return all
}

func (s *Server) listBrokers(w http.ResponseWriter, r *http.Request) error {
	asked, p := parsePage(r)
	if p != nil {
		return p
	}
	after, ok := parseDigits(asked.after)
	switch {
	case asked.after == "":
		after = -1
	case !ok:
		return badRequest("The parameter after must be the field next of the previous page, not %s.",
			quoted(asked.after))
	}
	visible := s.viewerOf(r)
	matches := slices.DeleteFunc(slices.Collect(visible.image.Brokers()), func(b *image.Broker) bool {
		return !asked.matchesBroker(b)
	})
	page := brokerPageJSON{pageJSON: pageJSON{Offset: visible.image.EndOffset(), Total: len(matches)}}
	for _, b := range visible.brokerSummaries(matches...) {
		page.TotalReplicas += b.NumReplicas
		page.TotalLeaders += b.NumLeaders
		if int64(b.BrokerID) > after {
			page.Brokers = append(page.Brokers, b)
		}
	}
	page.Brokers, page.Next = cutPage(page.Brokers, asked, func(b brokerSummaryJSON) string { return idText(b.BrokerID) })
	writeJSON(w, http.StatusOK, page)
	return nil
}

// matchesBroker compares a number only with ids. Otherwise 1 would find each broker in 10.0.0.0/8.
func (p pageRequest) matchesBroker(b *image.Broker) bool {
	if id, ok := parseDigits(p.search); ok {
		return id == int64(b.ID)
	}
	return p.search == "" || b.Rack != nil && p.matches(*b.Rack) ||
		slices.ContainsFunc(b.EndPoints, func(e records.Endpoint) bool { return p.matches(e.Host) })
}

func idText(id int32) string { return strconv.Itoa(int(id)) }

type brokerDetailJSON struct {
	brokerSummaryJSON
	Offset          int64          `json:"offset"`
	BrokerEpoch     int64          `json:"brokerEpoch"`
	IncarnationID   records.UUID   `json:"incarnationId"`
	Features        []featureRange `json:"features"`
	LogDirs         []records.UUID `json:"logDirs"`
	CordonedLogDirs []records.UUID `json:"cordonedLogDirs" nullable:"true" doc:"Null if unknown."`

	Configs map[string]string `json:"configs" nullable:"true" doc:"Its dynamic ones. Null without DescribeConfigs."`
}

func (s *Server) readBroker(w http.ResponseWriter, r *http.Request) error {
	visible := s.viewerOf(r)
	b, p := brokerNamed(visible.image, pathParameter(r, "id"))
	if p != nil {
		return p
	}
	writeJSON(w, http.StatusOK, brokerDetailJSON{
		brokerSummaryJSON: visible.brokerSummaries(b)[0],
		Offset:            visible.image.EndOffset(),
		BrokerEpoch:       b.Epoch,
		IncarnationID:     b.IncarnationID,
		Features:          toFeatureRanges(b.Features),
		LogDirs:           orEmpty(b.LogDirs),
		CordonedLogDirs:   b.CordonedLogDirs,
		Configs:           visible.visibleConfigs(visible.image, image.ConfigBroker, idText(b.ID)),
	})
	return nil
}

type retiredBrokerJSON struct {
	BrokerID    int32 `json:"brokerId"`
	NumReplicas int   `json:"numReplicas" doc:"They stay assigned to its id. Of the topics that the caller may describe."`
	Offset      int64 `json:"offset"`
}

// brokerRetirer is the part of the controller that DELETE needs. See topicChanger.
type brokerRetirer interface {
	RetireBroker(context.Context, access.Caller, int32) (plan.ManualResponse, error)
}

var _ brokerRetirer = (*controller.Controller)(nil)

func (s *Server) retireBroker(r *changeRequest, _ noBody) (retiredBrokerJSON, error) {
	id, p := parseBrokerID(pathParameter(r.Request, "id"))
	if p != nil {
		return retiredBrokerJSON{}, p
	}
	retirer, ok := s.config.Controller.(brokerRetirer)
	if !ok {
		return retiredBrokerJSON{}, lacksMethod("RetireBroker")
	}
	a, err := retirer.RetireBroker(r.ctx, r.caller, id)
	if err == nil && a.Refusal != nil && a.Refusal.Err == kerr.PolicyViolation { // the request itself is valid
		p = newProblem(http.StatusConflict, "%s", a.Refusal.Message)
		p.Name = a.Refusal.Err.Message
		return retiredBrokerJSON{}, p
	}
	if err := manualError(a, err); err != nil {
		return retiredBrokerJSON{}, err
	}
	return retiredBrokerJSON{id, s.viewerOf(r.Request).brokerSummaries(&image.Broker{ID: id})[0].NumReplicas, a.Offset}, nil
}
