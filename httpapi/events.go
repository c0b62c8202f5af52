package httpapi

import (
	"cmp"
	"errors"
	"math"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/controller/image"
)

const (
	eventStreamType   = "text/event-stream"
	lastEventIDHeader = "Last-Event-ID"
	maxEvents         = 1000
)

func (s *Server) eventRoutes() []route {
	const idPattern = "[0-9]{1,9}-[0-9]{1,18}"
	id, kind := stringMatching(idPattern), "("+strings.ReplaceAll(strings.Join(events.TypeNames(), "|"), ".", `\.`)+")"
	sinceSchema := schema{AnyOf: []schema{
		stringMatching("(0|[0-9]{1,4}d|([0-9]{1,5}[hms]){1,3})"),
		{Type: jsonTypes{"string"}, Format: "date"}, {Type: jsonTypes{"string"}, Format: "date-time"},
	}}
	return []route{{
		method: "GET", pattern: "/v1/events", summary: "Read or follow the history of changes",
		description: "A page has the newest events, or with `after` or `since` the oldest ones from there. With " +
			"`Accept: " + eventStreamType + "`, each event is a server-sent message without a name, and the stream " +
			"starts now unless `Last-Event-ID`, `after` or `since` say otherwise. A message named `end` has the " +
			"problem that ends it. Callers see what their ACLs allow; authors need Describe on the cluster.",
		parameters: []param{
			{name: "since", description: "A time in RFC 3339, a date in UTC, or an age such as 90m or 7d.",
				schema: sinceSchema},
			{name: "topic", description: "Only events of this topic, which may be deleted.", schema: topicNameSchema()},
			{name: "broker", description: "Only events that involve this broker.", schema: brokerIDSchema()},
			{name: "principal", description: "Only changes by this principal, such as User:alice.",
				schema: stringSchema()},
			{name: "type", description: "Only events of these types, separated by commas.",
				schema: stringMatching(kind + "(," + kind + ")*")},
			{name: "after", description: "The id of an event, or `next` of a page.", schema: id},
			{name: "before", description: "The id of an event, or `previous` of a page. Not for streams.", schema: id},
			{name: "limit", description: "The most events in a page; 100 by default.", schema: integerIn(1, maxEvents)},
			{name: lastEventIDHeader, description: "Replaces `after`.", schema: stringMatching("(" + idPattern + ")?"), inHeader: true},
		},
		responses:       append(jsonOf[events.Page](), textOf(eventStreamType)...),
		problemStatuses: []int{http.StatusNotFound, http.StatusConflict},
		read:            s.getEvents,
	}}
}

func (s *Server) getEvents(w http.ResponseWriter, r *http.Request) error {
	q, p := parseEventQuery(r.URL.Query(), r.Header.Get(lastEventIDHeader))
	if p != nil {
		return p
	}
	v := &eventViewer{viewer: s.viewerOf(r)}
	if p := v.authorizeQuery(&q); p != nil {
		s.config.Logger.Warn("request denied", "principal", v.caller.Principal, "host", v.caller.Host,
			"path", r.URL.Path)
		return p
	}
	if s.config.History == nil {
		return kafkaProblem(kerr.ResourceNotFound,
			"This node keeps no history. Ask another node, or remove yakt.history.retention.bytes=0 from its settings.")
	}
	if wantsStream(r) && r.Method == http.MethodGet {
		return s.streamEvents(w, r, q, v)
	}
	page, err := s.config.History.Read(r.Context(), q)
	if err != nil {
		return historyError(err, q)
	}
	writeJSON(w, http.StatusOK, page)
	return nil
}

// wantsStream reports whether a request accepts a stream, and likes it no less than JSON.
func wantsStream(r *http.Request) bool {
	quality := map[string]float64{}
	for item := range strings.SplitSeq(strings.Join(r.Header.Values("Accept"), ","), ",") {
		kind, parameters, err := mime.ParseMediaType(item)
		if err == nil {
			quality[kind], _ = strconv.ParseFloat(cmp.Or(parameters["q"], "1"), 64)
		}
	}
	return quality[eventStreamType] > 0 && quality[eventStreamType] >= quality["application/json"]
}

func historyError(err error, q events.Query) error {
	switch {
	case !errors.Is(err, events.ErrAhead):
		return err
	case q.After == nil:
		return newProblem(http.StatusServiceUnavailable, "This node is still loading its history. Retry in a moment.")
	}
	return newProblem(http.StatusConflict, "This node has not reached event %s. Ask another node or retry; "+
		"if the id is from another cluster, start without it.", q.After)
}

// parseEventQuery returns the query of a request.
func parseEventQuery(values url.Values, lastID string) (q events.Query, p *problem) {
	parse := func(name string, parse func(string) error) {
		if values.Has(name) && p == nil {
			if err := parse(values.Get(name)); err != nil {
				p = badRequest("The parameter %s is invalid: %v.", name, err)
			}
		}
	}
	position := func(to **events.Position) func(string) error {
		return func(id string) error {
			at, err := events.ParsePosition(id)
			*to = &at
			return err
		}
	}
	parse("after", position(&q.After))
	if lastID != "" {
		values.Set("after", lastID)
		parse("after", position(&q.After))
	}
	parse("before", position(&q.Before))
	parse("since", func(text string) (err error) {
		q.Since, err = events.ParseSince(text, time.Now().UTC())
		return err
	})
	parse("topic", func(name string) error {
		q.Topic = name
		return image.CheckTopicName(name)
	})
	parse("broker", func(text string) error {
		id, err := parseIntIn(text, 0, math.MaxInt32)
		q.Broker = new(int32(id))
		return err
	})
	parse("limit", func(text string) (err error) {
		q.Limit, err = parseIntIn(text, 1, maxEvents)
		return err
	})
	parse("principal", func(name string) error {
		if q.Principal = name; !strings.Contains(name, ":") {
			q.Principal = "User:" + name
		}
		return nil
	})
	parse("type", func(list string) (err error) {
		q.Types, err = events.ParseTypes(list)
		return err
	})
	return q, p
}

func parseIntIn(text string, least, most int) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most {
		return 0, errors.New("use a whole number from " + strconv.Itoa(least) + " to " + strconv.Itoa(most))
	}
	return n, nil
}

// eventViewer tells which events one caller may see, by the present ACLs.
type eventViewer struct {
	viewer
	seesCluster bool         // the caller may describe the cluster
	granted     []permission // the first maxGranted that were needed; a stream ends if one is revoked
}

type permission = access.Denial

const maxGranted = 64

func (v *eventViewer) mayAndRemember(op access.Operation, on access.Resource) bool {
	if v.authorizer.Trusts(v.caller) {
		return true
	}
	allowed, p := v.viewer.may(op, on), permission{Operation: op, Resource: on}
	if allowed && len(v.granted) < maxGranted && !slices.Contains(v.granted, p) {
		v.granted = append(v.granted, p)
	}
	return allowed
}

// authorizeQuery refuses a caller that may see no event of a query. Otherwise it restricts the query.
func (v *eventViewer) authorizeQuery(q *events.Query) *problem {
	v.seesCluster = v.mayAndRemember(access.Describe, access.Cluster)
	q.ByTopic, q.Show = !v.seesCluster, v.redactAndAllow
	switch {
	case q.Topic != "" && !v.mayAndRemember(access.Describe, access.Topic(q.Topic)):
		return permissionDenied(access.Describe, access.Topic(q.Topic))
	case !v.seesCluster && (q.Principal != "" || q.Topic == "" && !v.rememberTopicPermissions()):
		return permissionDenied(access.Describe, access.Cluster)
	}
	return nil
}

// rememberTopicPermissions reports whether the caller may describe a topic that an ACL names, or all others.
func (v *eventViewer) rememberTopicPermissions() bool {
	found := v.mayAndRemember(access.Describe, access.Topic(""))
	for acl := range v.image.ACLs() {
		own := acl.Principal == v.caller.Principal || acl.Principal == "User:*"
		if own && access.ResourceType(acl.ResourceType) == access.TopicType {
			found = v.mayAndRemember(access.Describe, access.Topic(acl.ResourceName)) || found
		}
	}
	return found
}

// redactAndAllow implements events.Query.Show. An event needs the permission of the Kafka request that
// describes its object.
func (v *eventViewer) redactAndAllow(e *events.Event) bool {
	if !v.seesCluster {
		e.Principal, e.ClientID, e.Address, e.ForwardedBy = "", "", "", ""
	}
	switch e.Type {
	case events.TopicConfigured:
		return v.mayAndRemember(access.Describe, access.Topic(e.Topic)) && v.mayAndRemember(access.DescribeConfigs, access.Topic(e.Topic))
	case events.TopicCreated, events.TopicDeleted:
		if len(e.Values) > 0 && !v.mayAndRemember(access.DescribeConfigs, access.Topic(e.Topic)) {
			e.Values = nil
		}
	case events.PolicyChanged:
		return v.seesCluster && !slices.ContainsFunc(e.Values, func(value events.Value) bool {
			return value.Name == "protect" && !v.mayAndRemember(access.Describe, access.Topic(*cmp.Or(value.After, value.Before, new(""))))
		})
	case events.GroupConfigured:
		return v.mayAndRemember(access.DescribeConfigs, access.Group(e.Name))
	case events.BrokerConfigured, events.MetricsConfigured, events.QuotaChanged:
		return v.mayAndRemember(access.DescribeConfigs, access.Cluster)
	case events.TokenChanged:
		return v.seesCluster && v.mayAndRemember(access.DescribeTokens, access.User(e.Name))
	}
	if e.Topic != "" {
		return v.mayAndRemember(access.Describe, access.Topic(e.Topic))
	}
	return v.seesCluster
}
