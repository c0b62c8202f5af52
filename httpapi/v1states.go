package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/httpapi/internal/health"
)

// The state of a topic is that of its worst partition, by the rules of /v1/why.

// stateOf returns the state of a partition. Only one goroutine may call it.
type stateOf func(*image.Topic, int32, *image.Partition) health.State

// worst returns the state of a topic, and the number of its partitions in that state.
func (state stateOf) worst(t *image.Topic) (worst health.State, partitions int) {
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

// survey keeps facts for twice the time that they took. That is milliseconds, unless a controller
// does not answer. Each page of a list would then wait for it again.
type survey struct {
	facts   Facts
	expires time.Time
}

// judging returns what the caller sees, and the states of partitions in that image.
func (s *Server) judging(r *http.Request) (viewer, stateOf, error) {
	var facts Facts // without them, the rules judge by the image alone
	if last := s.lastSurvey.Load(); last != nil && time.Now().Before(last.expires) {
		facts = last.facts
	} else if s.config.Facts != nil {
		var err error
		began := time.Now()
		if facts, err = s.config.Facts(r.Context()); err != nil {
			return viewer{}, nil, err
		}
		s.lastSurvey.Store(&survey{facts, time.Now().Add(2 * time.Since(began))})
	}
	if s.config.History != nil {
		facts.History = s.past(r)
	}
	v := s.viewer(r)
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
		schema: matching(state + "(," + state + ")*"),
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
		id, p := brokerID(query.Get("broker"))
		if p != nil {
			return f, p
		}
		f.broker = &id
	}
	return f, nil
}

func (f topicFilter) selects(t *image.Topic, state stateOf) bool {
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
