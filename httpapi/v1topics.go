package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/internal/health"
	"yakt/records"
)

func (s *Server) topicRoutes() []route {
	name := []param{{name: "name", schema: topicNameSchema()}}
	return []route{{
		method: "GET", pattern: "/v1/topics", summary: "List topics",
		description: "The list and its totals have only the topics that the caller may describe, sorted by name.",
		parameters:  append(pageParameters("A part of the name.", stringSchema()), topicFilterParameters()...),
		read:        s.listTopics, responses: jsonOf[topicPageJSON](),
	}, {
		method: "POST", pattern: "/v1/topics", summary: "Create a topic",
		description: "It needs the permission Create on the topic or the cluster.",
		change:      changeBy(s.postTopic), status: http.StatusCreated,
	}, {
		method: "GET", pattern: "/v1/topics/{name}", summary: "Read a topic with its partitions and configs",
		description: "It needs the permission Describe on the topic.",
		parameters:  name, read: s.readTopic, responses: jsonOf[topicDetailJSON](),
	}, {
		method: "PATCH", pattern: "/v1/topics/{name}", summary: "Change the configs of a topic, or add partitions",
		description: "If any part is refused, nothing changes. Configs need the permission AlterConfigs on the " +
			"topic, and partitions need Alter.",
		parameters: name, change: changeBy(s.patchTopic),
	}, {
		method: "DELETE", pattern: "/v1/topics/{name}", summary: "Delete a topic with all its data",
		description: "It needs the permission Delete on the topic or the cluster.",
		parameters:  name, change: changeBy(s.deleteTopic),
	}}
}

type topicPageJSON struct {
	pageJSON
	TotalPartitions int                `json:"totalPartitions" doc:"Of the matches on all pages."`
	Topics          []topicSummaryJSON `json:"topics"`
}

type topicSummaryJSON struct {
	Name                      string       `json:"name"`
	TopicID                   records.UUID `json:"topicId"`
	Internal                  bool         `json:"internal" doc:"Kafka itself uses the topic."`
	NumPartitions             int          `json:"numPartitions"`
	ReplicationFactor         int          `json:"replicationFactor" doc:"Of the first partition."`
	OfflinePartitions         int          `json:"offlinePartitions" doc:"They have no leader."`
	UnderReplicatedPartitions int          `json:"underReplicatedPartitions" doc:"Their ISR lacks a replica."`

	State             health.State `json:"state" doc:"That of its worst partition, as in /v1/why."`
	PartitionsInState int          `json:"partitionsInState"`
}

func toTopicSummary(t *image.Topic, state partitionStateFunc) topicSummaryJSON {
	j := topicSummaryJSON{
		Name: t.Name, TopicID: t.ID, Internal: image.InternalTopic(t.Name), NumPartitions: t.NumPartitions(),
	}
	j.State, j.PartitionsInState = state.worst(t)
	for id, p := range t.Partitions() {
		factor := len(p.Replicas) - len(p.Adding) // as in Kafka, a reassignment does not raise it yet
		if id == 0 {
			j.ReplicationFactor = factor
		}
		if !p.HasLeader() {
			j.OfflinePartitions++
		}
		if len(p.ISR) < factor {
			j.UnderReplicatedPartitions++
		}
	}
	return j
}

// listTopics returns one page. It looks at the name of each topic. Without a filter, it only looks at
// the partitions of the page.
func (s *Server) listTopics(w http.ResponseWriter, r *http.Request) error {
	asked, p := parsePage(r)
	if p != nil {
		return p
	}
	filter, p := parseTopicFilter(r)
	if p != nil {
		return p
	}
	visible, state, err := s.viewerAndStates(r)
	if err != nil {
		return err
	}
	page := topicPageJSON{pageJSON: pageJSON{Offset: visible.image.EndOffset()}}
	runInTurn(func() {
		for t := range visible.image.Topics() {
			if !asked.matches(t.Name) || !visible.seesTopic(t.Name) || !filter.selects(t, state) {
				continue
			}
			page.Total++
			page.TotalPartitions += t.NumPartitions()
			if len(page.Topics) <= asked.limit && t.Name > asked.after {
				page.Topics = append(page.Topics, toTopicSummary(t, state))
			}
		}
	})
	page.Topics, page.Next = cutPage(page.Topics, asked, func(t topicSummaryJSON) string { return t.Name })
	writeJSON(w, http.StatusOK, page)
	return nil
}

// topicDetailJSON is what readTopic streams.
type topicDetailJSON struct {
	topicHeadJSON
	Partitions []judgedPartitionJSON `json:"partitions"`
}

type judgedPartitionJSON struct {
	partitionJSON
	State health.State `json:"state" doc:"As in /v1/why."`
}

type topicHeadJSON struct {
	topicSummaryJSON
	Offset  int64             `json:"offset"`
	Configs map[string]string `json:"configs" nullable:"true" doc:"Those that are set. Null without DescribeConfigs."`
}

func (s *Server) readTopic(w http.ResponseWriter, r *http.Request) error {
	name := pathParameter(r, "name")
	if p := s.checkPermission(r, access.Describe, access.Topic(name)); p != nil { // before other nodes have any work
		return p
	}
	visible, state, err := s.viewerAndStates(r)
	if err != nil {
		return err
	}
	t, p := s.topicNamed(r, visible.image, name)
	if p != nil {
		return p
	}
	stream(w, func(o *objectWriter) {
		configs := visible.visibleConfigs(visible.image, image.ConfigTopic, t.Name)
		o.beginWithFields(topicHeadJSON{toTopicSummary(t, state), visible.image.EndOffset(), configs})
		writeList(o, "partitions", func(yield func(judgedPartitionJSON) bool) {
			for id, p := range t.Partitions() {
				if !yield(judgedPartitionJSON{toPartition(id, &p), state(t, id, &p)}) {
					return
				}
			}
		})
	})
	return nil
}

type postTopicBody struct {
	Name              string       `json:"name"`
	NumPartitions     *int32       `json:"numPartitions" doc:"The default is the controller's num.partitions."`
	ReplicationFactor *int16       `json:"replicationFactor" doc:"The default is its default.replication.factor."`
	Configs           configValues `json:"configs" doc:"A config with the value null keeps its default."`
}

func (postTopicBody) refine(s *schema) { createTopicBody{}.refine(s) }

func (s *Server) postTopic(r *changeRequest, body postTopicBody) (createdTopicJSON, error) {
	values, p := body.Configs.texts()
	if p != nil {
		return createdTopicJSON{}, p
	}
	set := stringMap{}
	for name, value := range values {
		if value != nil {
			set[name] = *value
		} else if _, known := configs.Topic(name); !known {
			set[name] = "" // the controller refuses it in its own words
		}
	}
	return s.createTopic(r, createTopicBody{body.Name, body.NumPartitions, body.ReplicationFactor, set})
}

type patchTopicBody struct {
	NumPartitions *int32       `json:"numPartitions" doc:"The number afterwards. It cannot shrink."`
	Configs       configValues `json:"configs" doc:"The value null removes a config. Those not named stay."`
}

func (patchTopicBody) refine(s *schema) { s.needOneOf("numPartitions", "configs") }

// changedTopicJSON is the response to a change of a topic. Images from offset on contain it.
type changedTopicJSON struct {
	Name    string       `json:"name"`
	TopicID records.UUID `json:"topicId"`
	Offset  int64        `json:"offset"`
}

// topicChanger is the part of the controller that PATCH needs. It is not in Controller, because
// other programs may implement that interface.
type topicChanger interface {
	ChangeTopic(context.Context, access.Caller, plan.TopicChange) (plan.ManualResponse, error)
}

var _ topicChanger = (*controller.Controller)(nil)

func lacksMethod(name string) *problem {
	return newProblem(http.StatusInternalServerError,
		"The controller of this server lacks the method %s; use Kafka's protocol instead.", name)
}

func (s *Server) patchTopic(r *changeRequest, body patchTopicBody) (changedTopicJSON, error) {
	values, p := body.Configs.texts()
	changer, ok := s.config.Controller.(topicChanger)
	switch {
	case p != nil:
		return changedTopicJSON{}, p
	case values == nil && body.NumPartitions == nil:
		return changedTopicJSON{}, badRequest("The body asks for no change; send numPartitions, configs or both.")
	case !ok:
		return changedTopicJSON{}, lacksMethod("ChangeTopic")
	}
	change := plan.TopicChange{Name: pathParameter(r.Request, "name"), Configs: values, NumPartitions: body.NumPartitions}
	a, err := changer.ChangeTopic(r.ctx, r.caller, change)
	return changedTopicJSON{change.Name, a.TopicID, a.Offset}, manualError(a, err)
}

// deleteTopicsVersion is the newest version of DeleteTopics. Its response contains the topic id.
const deleteTopicsVersion = 6

func (s *Server) deleteTopic(r *changeRequest, _ noBody) (changedTopicJSON, error) {
	name := pathParameter(r.Request, "name")
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.SetVersion(deleteTopicsVersion)
	req.TimeoutMillis = int32(s.config.CommitTimeout.Milliseconds())
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	resp, err := s.config.Controller.Handle(r.ctx, r.caller, req)
	if err != nil {
		return changedTopicJSON{}, err
	}
	deleted := resp.(*kmsg.DeleteTopicsResponse).Topics[0]
	offset := s.config.Controller.Image().EndOffset()
	return changedTopicJSON{name, deleted.TopicID, offset}, kafkaError(deleted.ErrorCode, deleted.ErrorMessage)
}

// The state of a topic is that of its worst partition, by the rules of /v1/why.

// partitionStateFunc returns the state of a partition. Only one goroutine may call it.
type partitionStateFunc func(*image.Topic, int32, *image.Partition) health.State

// worst returns the state of a topic, and the number of its partitions in that state.
func (state partitionStateFunc) worst(t *image.Topic) (worst health.State, partitions int) {
	worst = health.Well
	for id, p := range t.Partitions() {
		switch s := state(t, id, &p); {
		case s == worst:
			partitions++
		case slices.Index(health.AllStates[:], s) < slices.Index(health.AllStates[:], worst):
			worst, partitions = s, 1
		}
	}
	return worst, partitions
}

// cachedFacts keeps facts for twice the time that they took. That is milliseconds, unless a controller
// does not answer. Each page of a list would then wait for it again.
type cachedFacts struct {
	facts   Facts
	expires time.Time
}

// viewerAndStates returns what the caller sees, and the states of partitions in that image.
func (s *Server) viewerAndStates(r *http.Request) (viewer, partitionStateFunc, error) {
	var facts Facts // without them, the rules judge by the image alone
	if last := s.lastFacts.Load(); last != nil && time.Now().Before(last.expires) {
		facts = last.facts
	} else if s.config.Facts != nil {
		var err error
		began := time.Now()
		if facts, err = s.config.Facts(r.Context()); err != nil {
			return viewer{}, nil, err
		}
		s.lastFacts.Store(&cachedFacts{facts, time.Now().Add(2 * time.Since(began))})
	}
	if s.config.History != nil {
		facts.History = s.historyLookupFor(r)
	}
	v := s.viewerOf(r)
	return v, health.States(v.image, facts), nil
}

func stateNames() (all []string) {
	for _, s := range health.AllStates {
		all = append(all, string(s))
	}
	return all
}

// topicFilterParameters are those of parseTopicFilter.
func topicFilterParameters() []param {
	state := "(" + strings.Join(stateNames(), "|") + ")"
	return []param{{
		name: "state", description: "Only topics in one of these states, with commas between them.",
		schema: stringMatching(state + "(," + state + ")*"),
	}, {
		name: "broker", description: "Only topics with a replica on this broker.", schema: brokerIDSchema(),
	}}
}

// topicFilter selects topics by their partitions. The zero value selects all.
type topicFilter struct {
	states []string
	broker *int32
}

func parseTopicFilter(r *http.Request) (f topicFilter, _ *problem) {
	query := r.URL.Query()
	if query.Has("state") {
		f.states = strings.Split(query.Get("state"), ",")
	}
	for _, state := range f.states {
		if !slices.Contains(stateNames(), state) {
			return f, badRequest("%s is not a state; use any of %s.", quoted(state), strings.Join(stateNames(), ", "))
		}
	}
	if query.Has("broker") {
		id, p := parseBrokerID(query.Get("broker"))
		if p != nil {
			return f, p
		}
		f.broker = &id
	}
	return f, nil
}

func (f topicFilter) selects(t *image.Topic, state partitionStateFunc) bool {
	if f.broker != nil && !hasReplica(t, *f.broker) {
		return false
	}
	if f.states == nil {
		return true
	}
	worst, _ := state.worst(t)
	return slices.Contains(f.states, string(worst))
}

func hasReplica(t *image.Topic, broker int32) bool {
	for _, p := range t.Partitions() {
		if slices.Contains(p.Replicas, broker) {
			return true
		}
	}
	return false
}
