package httpapi

// This file has the routes behind `yakt status`, `yakt why` and `yakt can-stop`. It checks the request and gathers the
// input. Package health then decides, as pure functions.

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/httpapi/health/guarantee"
	"yakt/httpapi/internal/rest"
)

// maxCanStopIDs limits the nodes that one request to /v1/can-stop may name.
const maxCanStopIDs = 1000

// statusRoutes returns the routes of /v1/health, /v1/why and /v1/can-stop. The first and the last also answer on a node
// without metadata, such as one that has restarted without a majority.
func (s *Server) statusRoutes() []route {
	// A node id is an int32. The pattern comes close to that: it allows numbers below two billion, with leading zeros.
	const nodeIDPattern = "0*1?[0-9]{1,9}"

	return []route{{
		method:          "GET",
		pattern:         "/v1/health",
		summary:         "Check the health of the cluster",
		description:     "The HTTP status is 200 even if the cluster is unhealthy or has lost its quorum.",
		needsDescribe:   true,
		serve:           s.readHandlerWithoutMetadata(s.getHealth),
		responses:       jsonOf[health.Report](),
		problemStatuses: []int{http.StatusBadRequest},
	}, {
		method:  "GET",
		pattern: "/v1/why/{topic}",
		summary: "Explain the state of a topic's partitions",
		parameters: []param{
			{name: "topic", description: "The name of the topic.", schema: topicNameSchema()},
			{name: "partition", description: "Explain only the partition with this id.", schema: rest.IntegerIn(0, math.MaxInt32)},
		},
		read:      s.getWhy,
		responses: jsonOf[health.Why](),
	}, {
		method:  "GET",
		pattern: "/v1/can-stop",
		summary: "Ask whether brokers and controllers can stop together",
		parameters: []param{{
			name:        "ids",
			description: "Comma-separated node ids.",
			required:    true,
			schema:      rest.CommaSeparated(nodeIDPattern),
		}},
		needsDescribe:   true,
		serve:           s.readHandlerWithoutMetadata(s.getCanStop, "ids"),
		responses:       jsonOf[health.Stop](),
		problemStatuses: []int{http.StatusBadRequest, http.StatusNotFound},
	}}
}

// healthInput is what package health needs for one answer.
type healthInput struct {
	// image is this node's committed metadata.
	image *image.Image
	// facts is what the members of the quorum have reported, with access to the history.
	facts health.Facts
	// sight says which topics and configs the answer may show to the caller.
	sight health.Sight
}

// gatherHealthInput asks the members of the quorum for their facts, and adds what this node knows.
func (s *Server) gatherHealthInput(r *http.Request, collectFacts func(context.Context) (health.Facts, error)) (healthInput, error) {
	if collectFacts == nil {
		return healthInput{}, rest.NewProblem(http.StatusServiceUnavailable,
			"This node is not configured to query the other controllers, so it cannot check the cluster's health.")
	}
	facts, err := collectFacts(r.Context())
	if err != nil {
		return healthInput{}, err
	}
	facts.Server = r.Host
	facts.HistoryOff = s.config.History == nil
	if s.config.History != nil {
		s.historyLookupFor(r).addTo(&facts)
	}

	// The image comes last, because a node may catch up while it collects the facts.
	v := s.viewerOf(r)
	sight := health.Sight{
		Topic:   v.seesTopic,
		Configs: func(topic string) bool { return v.may(access.DescribeConfigs, access.Topic(topic)) },

		ClusterConfigs: v.may(access.DescribeConfigs, access.Cluster),
		Guarantee:      guarantee.OncePerACLPattern(v.image, v.seesGuarantee),
		AllTopics:      v.seesAllGuarantees(),
	}
	return healthInput{image: v.image, facts: facts, sight: sight}, nil
}

// getHealth answers with the results of all checks of the cluster.
func (s *Server) getHealth(w http.ResponseWriter, r *http.Request) error {
	input, err := s.gatherHealthInput(r, s.config.Facts)
	if err != nil {
		return err
	}
	rest.WriteJSON(w, http.StatusOK, health.Status(input.image, input.facts, input.sight))
	return nil
}

// Health returns what /v1/health would answer with these facts to a caller that may see everything. It is for the
// process's own metrics and log.
func (s *Server) Health(ctx context.Context, facts health.Facts) health.Report {
	// A viewer without an authorizer sees everything.
	v := viewer{image: s.config.Controller.Image()}
	facts.HistoryOff = s.config.History == nil
	if s.config.History != nil {
		s.newHistoryLookup(ctx, &eventViewer{viewer: v, seesCluster: true}).addTo(&facts)
	}
	return facts.Status(v.image)
}

// getWhy explains the state of a topic's partitions, or of one of them.
func (s *Server) getWhy(w http.ResponseWriter, r *http.Request) error {
	name := pathParameter(r, "topic")
	partition, p := partitionToExplain(r)
	if p != nil {
		return p
	}

	// topicNamed checks this too, but a caller without the permission must not cause work on other nodes.
	if p := s.checkPermission(r, access.Describe, access.Topic(name)); p != nil {
		return p
	}
	input, err := s.gatherHealthInput(r, s.config.Facts)
	if err != nil {
		return err
	}

	topic, p := s.topicNamed(r, input.image, name)
	if p != nil {
		return p
	}
	if partition != health.AllPartitions {
		if _, ok := topic.Partition(partition); !ok {
			return unknownPartition(topic, partition)
		}
	}

	rest.WriteJSON(w, http.StatusOK, health.Explain(input.image, input.facts, input.sight, topic, partition))
	return nil
}

// partitionToExplain returns the partition that a request to /v1/why names, or health.AllPartitions.
func partitionToExplain(r *http.Request) (int32, *rest.Problem) {
	query := r.URL.Query()
	if !query.Has("partition") {
		return health.AllPartitions, nil
	}

	text := query.Get("partition")
	partition, ok := parseUnsignedID(text)
	if !ok {
		return 0, rest.BadRequest("%s is not a partition; use an integer of 0 or more.", rest.Quoted(text))
	}
	return partition, nil
}

// getCanStop answers whether some brokers and controllers can stop together without harm.
func (s *Server) getCanStop(w http.ResponseWriter, r *http.Request) error {
	ids, p := parseNodeIDs(r.URL.Query().Get("ids"))
	if p != nil {
		return p
	}
	collectFacts := s.config.Facts
	if s.config.Shadow != nil {
		collectFacts = s.config.Shadow.StopFacts
	}
	input, err := s.gatherHealthInput(r, collectFacts)
	if err != nil {
		return err
	}

	answer, unknownIDs := health.CanStop(input.image, input.facts, input.sight, ids)
	if len(unknownIDs) > 0 {
		return rest.KafkaProblem(kerr.ResourceNotFound,
			fmt.Sprintf("Node %d is neither a registered broker nor a controller; check the id.", unknownIDs[0]))
	}
	rest.WriteJSON(w, http.StatusOK, answer)
	return nil
}

// parseNodeIDs parses a list of one to maxCanStopIDs node ids, with commas between them.
func parseNodeIDs(list string) ([]int32, *rest.Problem) {
	var ids []int32
	for text := range strings.SplitSeq(list, ",") {
		id, ok := parseUnsignedID(text)
		if !ok {
			return nil, rest.BadRequest("%s is not a node id; list brokers and controllers as in ?ids=101,102.", rest.Quoted(text))
		}
		ids = append(ids, id)
	}

	if len(ids) > maxCanStopIDs {
		return nil, rest.BadRequest("The request has %d ids; ask for at most %d.", len(ids), maxCanStopIDs)
	}
	return ids, nil
}

// parseUnsignedID parses the id of a node or a partition, which has only digits and fits into an int32.
func parseUnsignedID(text string) (id int32, ok bool) {
	const bitsWithoutSign = 31
	n, err := strconv.ParseUint(text, 10, bitsWithoutSign)
	return int32(n), err == nil
}
