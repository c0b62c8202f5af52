package httpapi

// This file has GET /v1/events, which reads the history: the events that each node derives from the committed log, such
// as "topic deleted". It parses the query and answers with one page. A client can ask for a stream instead, which
// route_events_stream.go writes. auth_eventviewer.go decides what the caller may see of either.

import (
	"errors"
	"math"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/httpapi/internal/rest"
)

const (
	// eventStreamType is the media type of server-sent events.
	eventStreamType = "text/event-stream"
	// lastEventIDHeader is the header in which a client that resumes a stream names the last event that it has got.
	lastEventIDHeader = "Last-Event-ID"
	// maxEvents is the most events in one page.
	maxEvents = 1000
)

// eventRoutes returns the route of /v1/events.
func (s *Server) eventRoutes() []route {
	return []route{{
		method:  "GET",
		pattern: "/v1/events",
		summary: "Read or follow the history of changes",
		description: "A page lists events oldest first, and a `limit` above 1,000 gets 400. By default you get the newest page; " +
			"pass `previous` as `before` to go back. With `after` or `since`, the page starts at that point; pass `next` as " +
			"`after` while `more` is true. A `gap` event marks missing events and passes all filters. ISR and leader changes " +
			"before `thinned` may have been dropped without a `gap`.\n\n" +
			"With `Accept: " + eventStreamType + "`, each event is a server-sent message without a name. The stream starts now, " +
			"or at `Last-Event-ID`, `after` or `since`. You can resume at any node; a lagging node returns 409. After a restore, " +
			"the stream resumes with `cluster.continued`. A final message named `end` says why the stream has ended, " +
			"such as revoked access, or 15 s without an active controller.\n\n" +
			"Callers see what their ACLs allow. Seeing an event's author needs Describe on the cluster.",
		parameters:      eventParameters(),
		read:            s.getEvents,
		responses:       append(jsonOf[events.Page](), textOf(eventStreamType)...),
		problemStatuses: []int{http.StatusNotFound, http.StatusConflict},
	}}
}

// eventParameters describes the parameters that parseEventQuery reads.
func eventParameters() []param {
	// The id of an event is two numbers with a hyphen between them, see events.ParsePosition.
	const idPattern = "[0-9]{1,9}-[0-9]{1,18}"
	id := rest.StringMatching(idPattern)

	typeNames := strings.Join(events.TypeNames(), "|")
	typePattern := "(" + strings.ReplaceAll(typeNames, ".", `\.`) + ")"
	typeList := rest.CommaSeparated(typePattern)

	ageOrTime := rest.Schema{AnyOf: []rest.Schema{
		rest.StringMatching("(0|[0-9]{1,4}d|([0-9]{1,5}[hms]){1,3})"),
		{Type: rest.JSONTypes{"string"}, Format: "date"},
		{Type: rest.JSONTypes{"string"}, Format: "date-time"},
	}}

	return []param{
		{
			name:        "since",
			description: "A time in RFC 3339, a date in UTC, or an age such as 90m or 7d.",
			schema:      ageOrTime,
		},
		{name: "topic", description: "Only events of this topic, even a deleted one.", schema: topicNameSchema()},
		{name: "broker", description: "Only events that involve this broker.", schema: brokerIDSchema()},
		{name: "principal", description: "Only changes by this principal, such as User:alice.", schema: rest.StringSchema()},
		{name: "type", description: "Only events of these types, separated by commas.", schema: typeList},
		{name: "after", description: "Only events after this id, such as `next` of a page.", schema: id},
		{
			name:        "before",
			description: "Only events before this id, such as `previous` of a page. Not for streams.",
			schema:      id,
		},
		{name: "limit", description: "The maximum number of events in a page; 100 by default.", schema: rest.IntegerIn(1, maxEvents)},
		{
			name:        lastEventIDHeader,
			description: "The id of the last event that a stream has delivered. It overrides `after`.",
			schema:      rest.StringMatching("(" + idPattern + ")?"),
			inHeader:    true,
		},
	}
}

// getEvents answers with a page of events, or with a stream if the client asks for one.
func (s *Server) getEvents(w http.ResponseWriter, r *http.Request) error {
	query, p := parseEventQuery(r.URL.Query(), r.Header.Get(lastEventIDHeader))
	if p != nil {
		return p
	}

	v := s.eventViewerOf(r)
	if p := v.authorizeQuery(&query); p != nil {
		s.config.Logger.Warn("request denied", "principal", v.caller.Principal, "host", v.caller.Host,
			"path", r.URL.Path)
		return p
	}
	if s.config.History == nil {
		return rest.KafkaProblem(kerr.ResourceNotFound,
			"This node keeps no history. Ask another node, or remove yakt.history.retention.bytes=0 from its settings.")
	}

	// A HEAD request comes here too, and gets no stream.
	if wantsStream(r) && r.Method == http.MethodGet {
		return s.streamEvents(w, r, query, v)
	}

	page, err := s.config.History.Read(r.Context(), query)
	if err != nil {
		return historyError(err, query)
	}
	rest.WriteJSON(w, http.StatusOK, page)
	return nil
}

// wantsStream reports whether a request accepts a stream, and likes it no less than JSON.
func wantsStream(r *http.Request) bool {
	// The header Accept lists media types, each with a weight q from 0 to 1. The default is 1 (RFC 9110).
	weights := map[string]float64{}
	accepted := strings.Join(r.Header.Values("Accept"), ",")
	for item := range strings.SplitSeq(accepted, ",") {
		mediaType, parameters, err := mime.ParseMediaType(item)
		if err != nil {
			continue
		}
		weight := parameters["q"]
		if weight == "" {
			weight = "1"
		}
		weights[mediaType], _ = strconv.ParseFloat(weight, 64) // A weight that is no number counts as 0.
	}

	streamWeight := weights[eventStreamType]
	return streamWeight > 0 && streamWeight >= weights["application/json"]
}

// historyError returns a problem if err says that this node has not got as far as a query needs. It returns any other
// error as it is.
func historyError(err error, query events.Query) error {
	if !errors.Is(err, events.ErrAhead) {
		return err
	}
	if query.After == nil {
		return rest.NewProblem(http.StatusServiceUnavailable, "This node is still loading its history. Retry in a moment.")
	}
	return rest.NewProblem(http.StatusConflict, "This node does not have event %s yet. Ask another node or retry; "+
		"if the event id is from another cluster, omit it.", query.After)
}

// parseEventQuery returns the query for the parameters of a request. lastID is its header Last-Event-ID, which
// replaces the parameter after unless it is empty. The problem is that of the first invalid parameter.
func parseEventQuery(values url.Values, lastID string) (events.Query, *rest.Problem) {
	type given struct{ name, text string }
	var parameters []given
	if values.Has("after") {
		parameters = append(parameters, given{"after", values.Get("after")})
	}
	if lastID != "" {
		parameters = append(parameters, given{"after", lastID}) // It comes later, so it overwrites the parameter.
	}
	for _, name := range []string{"before", "since", "topic", "broker", "limit", "principal", "type"} {
		if values.Has(name) {
			parameters = append(parameters, given{name, values.Get(name)})
		}
	}

	var query events.Query
	for _, parameter := range parameters {
		if err := setEventParameter(&query, parameter.name, parameter.text); err != nil {
			return events.Query{}, rest.BadRequest("The parameter %s is invalid: %v.", parameter.name, err)
		}
	}
	return query, nil
}

// setEventParameter parses one parameter into its field of a query. After an error the query must not be used.
func setEventParameter(query *events.Query, name, text string) error {
	var err error
	switch name {
	case "after":
		query.After, err = parseEventID(text)
	case "before":
		query.Before, err = parseEventID(text)
	case "since":
		query.Since, err = events.ParseSince(text, time.Now().UTC())
	case "topic":
		query.Topic = text
		err = image.CheckTopicName(text)
	case "broker":
		var id int
		id, err = parseIntIn(text, 0, math.MaxInt32)
		query.Broker = new(int32(id))
	case "limit":
		query.Limit, err = parseIntIn(text, 1, maxEvents)
	case "principal":
		query.Principal = withPrincipalType(text)
	case "type":
		query.Types, err = events.ParseTypes(text)
	}
	return err
}

// parseEventID returns the position in the history that the id of an event stands for.
func parseEventID(id string) (*events.Position, error) {
	position, err := events.ParsePosition(id)
	if err != nil {
		return nil, err
	}
	return &position, nil
}

// withPrincipalType completes the bare name of a user: "alice" becomes "User:alice".
func withPrincipalType(name string) string {
	if strings.Contains(name, ":") {
		return name
	}
	return "User:" + name
}

// parseIntIn parses an integer from least to most, both included.
func parseIntIn(text string, least, most int) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most {
		return 0, errors.New("use a whole number from " + strconv.Itoa(least) + " to " + strconv.Itoa(most))
	}
	return n, nil
}
