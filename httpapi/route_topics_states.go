package httpapi

// This file gives the topics of /v1/topics their state, such as offline or under-replicated, and filters them. The
// state of a topic is that of its worst partition, by the same rules of package health as in /v1/why. Those rules need
// more than the metadata: the *facts* that the members of the quorum report, for example about which brokers serve.

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/httpapi/health/guarantee"
	"yakt/httpapi/internal/rest"
)

// A partitionStateFunc returns the state of the partition with an id. Only one goroutine may call it.
type partitionStateFunc func(t *image.Topic, id int32, p *image.Partition) health.State

// statesFor returns the states of the partitions in a viewer's image. only is the one topic that the request is about, or nil.
func (s *Server) statesFor(r *http.Request, v viewer, facts health.Facts, only *image.Topic) partitionStateFunc {
	if s.config.History != nil {
		facts.History = s.historyLookupFor(r)
	}
	return health.States(v.image, facts, only)
}

// cachedFacts is a result of Config.TopicFacts that further requests may use until it expires.
type cachedFacts struct {
	facts       health.Facts
	collectedAt time.Time
	expires     time.Time
}

// factsLifetimeFactor says how long facts are cached, as a multiple of the time that it took to collect them. That is
// milliseconds, unless a controller does not answer. Without the cache, each page of a list would then wait for that
// controller again.
const factsLifetimeFactor = 2

// laterPageFactsAge is the age up to which the later pages of a list use the cached facts.
const laterPageFactsAge = time.Second

// factsForPage is recentFacts for a page of a list. Only the first page must show what has happened just before its request.
func (s *Server) factsForPage(ctx context.Context, page pageRequest) (health.Facts, error) {
	cached := s.lastFacts.Load()
	if page.after != "" && cached != nil && time.Since(cached.collectedAt) < laterPageFactsAge {
		return cached.facts, nil
	}
	return s.recentFacts(ctx)
}

// recentFacts returns the cached facts. If those have expired, it collects and caches new ones.
func (s *Server) recentFacts(ctx context.Context) (health.Facts, error) {
	cached := s.lastFacts.Load()
	if cached != nil && time.Now().Before(cached.expires) {
		return cached.facts, nil
	}

	collect := s.config.TopicFacts
	if collect == nil {
		collect = s.config.Facts
	}
	if collect == nil {
		return health.Facts{}, nil // Without facts, the rules judge by the image alone.
	}

	began := time.Now()
	facts, err := collect(ctx)
	if err != nil {
		return health.Facts{}, err
	}

	lifetime := factsLifetimeFactor * time.Since(began)
	s.lastFacts.Store(&cachedFacts{facts: facts, collectedAt: began, expires: time.Now().Add(lifetime)})
	return facts, nil
}

// topicState returns the state of a topic's worst partition, and the number of its partitions in that state.
func topicState(t *image.Topic, stateOf partitionStateFunc) (worst health.State, partitions int) {
	worst = health.Well
	for id, p := range t.Partitions() {
		state := stateOf(t, id, &p)
		switch {
		case state == worst:
			partitions++
		case isWorse(state, worst):
			worst = state
			partitions = 1
		}
	}
	return worst, partitions
}

// isWorse reports whether a is a worse state than b. health.AllStates has the worst one first.
func isWorse(a, b health.State) bool {
	return slices.Index(health.AllStates[:], a) < slices.Index(health.AllStates[:], b)
}

// stateNames returns the names of all states, the worst first.
func stateNames() []string {
	var names []string
	for _, state := range health.AllStates {
		names = append(names, string(state))
	}
	return names
}

// topicFilter selects topics by their partitions. The zero value selects all.
type topicFilter struct {
	// states has the names of the states, one of which a topic must have. If it is nil, any state will do.
	states []string
	// broker is the broker on which a topic must have a replica. If it is nil, any broker will do.
	broker *int32
	// guarantees has the verdicts, one of which a topic must have. If it is nil, the topics are not judged.
	guarantees []guarantee.Status
	// guaranteeOf gives those verdicts. Only one goroutine may call it.
	guaranteeOf func(*image.Topic) guarantee.Status
}

// topicFilterParameters describes the parameters that parseTopicFilter reads.
func topicFilterParameters() []param {
	statePattern := "(" + strings.Join(stateNames(), "|") + ")"
	return []param{{
		name:        "state",
		description: "Only topics in one of these comma-separated states.",
		schema:      rest.CommaSeparated(statePattern),
	}, {
		name:        "broker",
		description: "Only topics with a replica on this broker.",
		schema:      brokerIDSchema(),
	}, {
		name: "guarantee",
		description: "Only topics with one of these comma-separated verdicts of the durability guarantee. " +
			"Each topic then has the field guaranteeStatus; list all three to get it for all topics.",
		schema: rest.CommaSeparated("(covered|outside|unknown)"),
	}}
}

// parseTopicFilter returns the filter in the query string of a request.
func parseTopicFilter(r *http.Request) (topicFilter, *rest.Problem) {
	var filter topicFilter
	query := r.URL.Query()

	if query.Has("state") {
		filter.states = strings.Split(query.Get("state"), ",")
		known := stateNames()
		for _, state := range filter.states {
			if !slices.Contains(known, state) {
				return filter, rest.BadRequest("%s is not a state; use any of %s.", rest.Quoted(state), strings.Join(known, ", "))
			}
		}
	}

	if query.Has("broker") {
		id, p := parseBrokerID(query.Get("broker"))
		if p != nil {
			return filter, p
		}
		filter.broker = &id
	}

	if query.Has("guarantee") {
		for name := range strings.SplitSeq(query.Get("guarantee"), ",") {
			if !slices.Contains(allGuarantees, guarantee.Status(name)) {
				return filter, rest.BadRequest("%s is not a verdict of the guarantee; use any of covered, outside, unknown.", rest.Quoted(name))
			}
			filter.guarantees = append(filter.guarantees, guarantee.Status(name))
		}
	}
	return filter, nil
}

// selectsAll reports whether the filter has no condition.
func (f topicFilter) selectsAll() bool {
	return f.states == nil && f.broker == nil && !f.rejectsAnyGuarantee()
}

// allGuarantees has each verdict that a topic can have.
var allGuarantees = []guarantee.Status{guarantee.Covered, guarantee.Outside, guarantee.Unknown}

// rejectsAnyGuarantee reports whether a topic's verdict matters to the filter.
func (f topicFilter) rejectsAnyGuarantee() bool {
	isRejected := func(status guarantee.Status) bool { return !slices.Contains(f.guarantees, status) }
	return f.guarantees != nil && slices.ContainsFunc(allGuarantees, isRejected)
}

// guaranteeStatuses returns a function that judges topics. As in the counts of /v1/health, a verdict that the caller may not learn
// is unknown.
func (v viewer) guaranteeStatuses(facts health.Facts) func(*image.Topic) guarantee.Status {
	judge := guarantee.NewJudge(v.image, health.GuaranteeFacts(facts))
	return func(t *image.Topic) guarantee.Status {
		if !v.seesGuarantee(t.Name) {
			return guarantee.Unknown
		}
		return judge.Topic(t).Status()
	}
}

// selects reports whether a topic meets all conditions of the filter.
func (f topicFilter) selects(t *image.Topic, stateOf partitionStateFunc) bool {
	if f.broker != nil && !hasReplica(t, *f.broker) {
		return false
	}
	if f.rejectsAnyGuarantee() && !slices.Contains(f.guarantees, f.guaranteeOf(t)) {
		return false
	}
	if f.states == nil {
		return true
	}
	state, _ := topicState(t, stateOf)
	return slices.Contains(f.states, string(state))
}

// hasReplica reports whether any partition of a topic has a replica on a broker.
func hasReplica(t *image.Topic, broker int32) bool {
	for _, p := range t.Partitions() {
		if slices.Contains(p.Replicas, broker) {
			return true
		}
	}
	return false
}
