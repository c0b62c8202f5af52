package httpapi

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/httpapi/internal/health"
)

// The answers of /v1/health, /v1/why and /v1/can-stop, with the parts that commands show.
type (
	Health      = health.Report
	HealthCheck = health.Check
	Why         = health.Why
	CanStop     = health.Stop
	NodeStop    = health.NodeStop
)

// What these answers need beside the image. See Config.Facts.
type (
	Facts         = health.Facts
	MemberFacts   = health.Member
	NodeFacts     = health.Node
	StrangerFacts = health.Stranger
)

// maxCanStopIDs limits the ids of one question.
const maxCanStopIDs = 1000

func (s *Server) statusRoutes() []route {
	return []route{{
		method: "GET", pattern: "/v1/health", summary: "Check the health of the cluster",
		description:   "The status is 200 whatever the verdict, also without a majority.",
		needsDescribe: true, serve: s.readHandlerWithoutMetadata(s.getHealth), responses: jsonOf[Health](),
		problemStatuses: []int{http.StatusBadRequest},
	}, {
		method: "GET", pattern: "/v1/why/{topic}", summary: "Explain the state of a topic's partitions",
		parameters: []param{
			{name: "topic", schema: topicNameSchema()},
			{name: "partition", description: "Explain only this one.", schema: integerIn(0, math.MaxInt32)},
		},
		read: s.getWhy, responses: jsonOf[Why](),
	}, {
		method: "GET", pattern: "/v1/can-stop", summary: "Ask whether brokers and controllers can stop together",
		parameters: []param{{
			name: "ids", description: "Node ids, with commas between them.", required: true,
			schema: stringMatching("0*1?[0-9]{1,9}(,0*1?[0-9]{1,9})*"),
		}},
		needsDescribe: true, serve: s.readHandlerWithoutMetadata(s.getCanStop, "ids"), responses: jsonOf[CanStop](),
		problemStatuses: []int{http.StatusBadRequest, http.StatusNotFound},
	}}
}

// healthInput returns the input of package health. The image comes last, because a node may catch up
// while it collects the facts.
func (s *Server) healthInput(r *http.Request) (*image.Image, Facts, health.Sight, error) {
	if s.config.Facts == nil {
		p := newProblem(http.StatusServiceUnavailable, "This server does not know its quorum.")
		return nil, Facts{}, health.Sight{}, p
	}
	facts, err := s.config.Facts(r.Context())
	if s.config.History != nil {
		facts.History = s.historyLookupFor(r)
	}
	v := s.viewerOf(r)
	configs := func(topic string) bool { return v.may(access.DescribeConfigs, access.Topic(topic)) }
	return v.image, facts, health.Sight{Topic: v.seesTopic, Configs: configs}, err
}

func (s *Server) getHealth(w http.ResponseWriter, r *http.Request) error {
	img, facts, sight, err := s.healthInput(r)
	if err == nil {
		writeJSON(w, http.StatusOK, health.Status(img, facts, sight))
	}
	return err
}

func (s *Server) getWhy(w http.ResponseWriter, r *http.Request) error {
	name, partition := pathParameter(r, "topic"), int32(health.AllPartitions)
	if query := r.URL.Query(); query.Has("partition") {
		n, err := strconv.ParseUint(query.Get("partition"), 10, 31)
		if err != nil {
			return badRequest("%s is not a partition; use a number from 0 on.", quoted(query.Get("partition")))
		}
		partition = int32(n)
	}
	if p := s.checkPermission(r, access.Describe, access.Topic(name)); p != nil { // before other nodes have any work
		return p
	}
	img, facts, sight, err := s.healthInput(r)
	if err != nil {
		return err
	}
	t, p := s.topicNamed(r, img, name)
	if p != nil {
		return p
	}
	if _, ok := t.Partition(partition); !ok && partition != health.AllPartitions {
		return unknownPartition(t, partition)
	}
	writeJSON(w, http.StatusOK, health.Explain(img, facts, sight, t, partition))
	return nil
}

func (s *Server) getCanStop(w http.ResponseWriter, r *http.Request) error {
	var ids []int32
	for text := range strings.SplitSeq(r.URL.Query().Get("ids"), ",") {
		id, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return badRequest("%s is not a node id; name brokers and controllers as in ?ids=101,102.", quoted(text))
		}
		ids = append(ids, int32(id))
	}
	if len(ids) > maxCanStopIDs {
		return badRequest("The request has %d ids; ask for at most %d.", len(ids), maxCanStopIDs)
	}
	img, facts, sight, err := s.healthInput(r)
	if err != nil {
		return err
	}
	answer, unknown := health.CanStop(img, facts, sight, ids)
	if len(unknown) > 0 {
		return kafkaProblem(kerr.ResourceNotFound,
			fmt.Sprintf("Node %d is neither a registered broker nor a controller; check the id.", unknown[0]))
	}
	writeJSON(w, http.StatusOK, answer)
	return nil
}

// lookupTimeout limits the time that one answer of package health spends on the history.
const lookupTimeout = 2 * time.Second

// past implements health.History for one caller. After an error it claims nothing about the events
// that it lacks.
type historyLookup struct {
	ctx      context.Context
	history  events.History
	viewer   *eventViewer
	deadline time.Time
}

func (s *Server) historyLookupFor(r *http.Request) historyLookup {
	v := &eventViewer{viewer: s.viewerOf(r)}
	v.seesCluster = v.mayAndRemember(access.Describe, access.Cluster)
	return historyLookup{r.Context(), s.config.History, v, time.Now().Add(lookupTimeout)}
}

func (p historyLookup) LastChanges(topic string, partitions []int32, counts func(events.Partition) bool) events.Found[int32] {
	return lookUp(p, func(ctx context.Context) (events.Found[int32], error) {
		return events.LastChanges(ctx, p.history, topic, partitions, counts)
	})
}

func (p historyLookup) ReassignmentStarts(partitions []events.PartitionID) events.Found[events.PartitionID] {
	return lookUp(p, func(ctx context.Context) (events.Found[events.PartitionID], error) {
		return events.ReassignmentStarts(ctx, p.history, partitions)
	})
}

func (p historyLookup) LastFencings(brokers []int32) events.Found[int32] {
	return lookUp(p, func(ctx context.Context) (events.Found[int32], error) {
		return events.LastFencings(ctx, p.history, brokers)
	})
}

func (p historyLookup) UncleanElections(since time.Time) []events.Event {
	ctx, cancel := context.WithDeadline(p.ctx, p.deadline)
	defer cancel()
	all, _ := events.UncleanElections(ctx, p.history, since)
	for i, e := range all {
		all[i] = p.redacted(e)
	}
	return all
}

func lookUp[K comparable](p historyLookup, find func(context.Context) (events.Found[K], error)) events.Found[K] {
	ctx, cancel := context.WithDeadline(p.ctx, p.deadline)
	defer cancel()
	found, err := find(ctx)
	if err != nil {
		found.Since = time.Time{}
	}
	for key, e := range found.Events {
		found.Events[key] = p.redacted(e)
	}
	return found
}

// redacted returns what /v1/events would show the caller of an event. A hidden event keeps its time
// and its count, so that all callers get the same verdict.
func (p historyLookup) redacted(e events.Event) events.Event {
	if !p.viewer.redactAndAllow(&e) {
		return events.Event{Time: e.Time, Type: e.Type, Count: e.Count}
	}
	e.Text = e.Sentence()
	return e
}
