package httpapi

import (
	"context"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

// fixedHistory has some events at offset 1, and nothing later.
type fixedHistory []events.Event

func (h fixedHistory) Read(ctx context.Context, q events.Query) (events.Page, error) {
	page := events.Page{Next: "1-1"}
	if q.After != nil && q.Follow {
		time.Sleep(time.Second)
		return page, ctx.Err()
	}
	for _, e := range h {
		if (q.Types == nil || slices.Contains(q.Types, e.Type)) && (q.Show == nil || q.Show(&e)) {
			e.ID, e.Text = "1-1", e.Sentence()
			page.Events = append(page.Events, e)
		}
	}
	return page, nil
}

// streamOf returns what a client gets in ten seconds.
func streamOf(s *Server, path string, accept ...string) *httptest.ResponseRecorder {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	req, resp := httptest.NewRequestWithContext(ctx, "GET", path, nil), httptest.NewRecorder()
	req.Host, req.Header["Accept"] = "localhost", accept
	s.ServeHTTP(resp, req)
	return resp
}

func TestEachEventNeedsThePermissionOfItsObject(t *testing.T) {
	type acls = []records.AccessControlEntry
	value := []events.Value{{Name: "retention.ms", After: new("hush")}}
	orders, cluster := entry(access.Topic("orders"), access.Describe), entry(access.Cluster, access.Describe)
	configs := func(on access.Resource) acls { return acls{entry(on, access.DescribeConfigs)} }
	for _, c := range []struct {
		event      events.Event
		has, lacks acls
	}{
		{events.Event{Type: events.TopicCreated, Topic: "orders", Values: value}, acls{orders}, configs(access.Topic("orders"))},
		{events.Event{Type: events.TopicConfigured, Topic: "orders", Values: value}, acls{orders}, configs(access.Topic("orders"))},
		{events.Event{Type: events.GroupConfigured, Name: "hush"}, acls{cluster}, configs(access.Group("hush"))},
		{events.Event{Type: events.BrokerConfigured, Values: value}, acls{cluster}, configs(access.Cluster)},
		{events.Event{Type: events.QuotaChanged, Name: "hush"}, acls{cluster}, configs(access.Cluster)},
		{events.Event{Type: events.UserChanged, Name: "hush"}, acls{orders}, acls{cluster}},
		{events.Event{Type: events.TopicDeleted, Topic: "orders", Principal: "hush"}, acls{orders}, acls{cluster}},
		{events.Event{Type: events.TopicDeleted, Topic: "orders", ForwardedBy: "hush"}, acls{orders}, acls{cluster}},
		{
			events.Event{Type: events.PartitionsUnclean, Topic: "hush"},
			acls{cluster}, acls{entry(access.Topic("hush"), access.Describe)},
		},
		{
			events.Event{Type: events.TokenChanged, Name: "User:hush"},
			acls{cluster}, acls{entry(access.User("User:hush"), access.DescribeTokens)},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			for want, granted := range map[bool]acls{false: c.has, true: slices.Concat(c.has, c.lacks)} {
				s := guarded(t, granted...)
				s.config.History = fixedHistory{c.event}
				looked, err := rest.Encode(s.historyLookupFor(httptest.NewRequest("GET", "/", nil)).redacted(c.event))
				if err != nil {
					t.Fatal(err)
				}
				for way, got := range map[string]string{
					"page":   get(s, "/v1/events").Body.String(),
					"stream": streamOf(s, "/v1/events?since=1h", eventStreamType).Body.String(),
					"lookup": string(looked),
				} {
					if strings.Contains(got, "hush") != want {
						t.Errorf("%s, permitted %t: the %s has %s", c.event.Type, want, way, got)
					}
				}
			}
		})
	}
}

func TestLookupsShowNoMoreThanEvents(t *testing.T) {
	s := guarded(t, entry(access.Topic("orders"), access.Describe))
	s.config.History = fixedHistory{
		{Type: events.TopicCreated, Topic: "orders", Count: 1, Values: []events.Value{{Name: "a", After: new("hush")}}},
		{Type: events.PartitionsUnclean, Topic: "secret", Count: 3},
	}
	p := s.historyLookupFor(httptest.NewRequest("GET", "/", nil))
	withoutConfigs := events.Event{Type: events.TopicCreated, Topic: "orders", Count: 1}
	if e := p.LastChanges("orders", []int32{0}, nil).Events[0]; e.Text != withoutConfigs.Sentence() {
		t.Errorf("the last change is %+v", e)
	}
	if all := p.UncleanElections(time.Time{}); len(all) != 1 || all[0].Count != 3 || all[0].Topic+all[0].Text != "" {
		t.Errorf("the unclean elections are %+v", all)
	}
}

func TestStreamEndsWhenItsACLsMayBeOutdated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := guarded(t, entry(access.Cluster, access.Describe)), time.Now()
		s.config.History = fixedHistory{}
		s.config.Outdated = func() bool { return time.Since(began) > 3*time.Second }
		if got := streamOf(s, "/v1/events", eventStreamType).Body.String(); !strings.Contains(got, "event: end") ||
			!strings.Contains(got, "lost contact") {
			t.Errorf("the stream has %q", got)
		}
	})
}

func TestOnlyClientsThatWantAStreamGetOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := guarded(t, entry(access.Cluster, access.Describe))
		s.config.History = fixedHistory{}
		for accept, want := range map[string]bool{
			"": false, "*/*": false, "text/event-stream": true, "Text/Event-Stream; q=0.1, */*": true,
			"text/event-stream;q=0": false, "text/event-stream; Q=0.000": false, "text/event-streams": false,
			"text/event-stream;q=0.5, application/json": false, "application/json\ntext/event-stream": true,
		} {
			got := streamOf(s, "/v1/events", strings.Split(accept, "\n")...).Header().Get("Content-Type")
			if strings.HasPrefix(got, eventStreamType) != want {
				t.Errorf("%q gets %s", accept, got)
			}
		}
	})
}
