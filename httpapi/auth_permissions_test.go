package httpapi

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/records"
)

// guarded returns a server with two topics and these ACLs for User:ANONYMOUS from 192.0.2.1.
func guarded(t *testing.T, acls ...records.AccessControlEntry) *Server {
	t.Helper()
	authorizer, err := access.New("User:admin", "")
	if err != nil {
		t.Fatal(err)
	}
	e := new(image.Image).Edit()
	value := "1000"
	all := []records.Record{
		&records.Topic{Name: "orders", TopicID: records.UUID{1}},
		&records.Topic{Name: "secret", TopicID: records.UUID{2}},
		&records.Config{ResourceType: image.ConfigTopic, ResourceName: "secret", Name: "retention.ms", Value: &value},
	}
	for i, a := range acls {
		a.ID, a.PatternType, a.PermissionType = records.UUID{9, byte(i)}, 3, 3
		a.Principal, a.Host = access.Anonymous, "192.0.2.1"
		all = append(all, &a)
	}
	for i, r := range all {
		e.Replay(r, int64(i))
	}
	return newServer(Config{Controller: &fakeController{image: e.Image()}, Authorizer: authorizer})
}

func entry(on access.Resource, op access.Operation) records.AccessControlEntry {
	return records.AccessControlEntry{ResourceType: int8(on.Type), ResourceName: on.Name, Operation: int8(op)}
}

func TestReadsNeedARight(t *testing.T) {
	s := guarded(t)
	for _, path := range []string{
		"/get_metadata", "/get_all_brokers", "/get_broker/1", "/get_producer_ids", "/broker_mgmt/0",
		"/get_topic/orders", "/get_topic/absent", "/get_partitions?topic=orders",
	} {
		resp := get(s, path)
		if resp.Code != 403 || !strings.Contains(resp.Body.String(), "AUTHORIZATION_FAILED") {
			t.Errorf("%s: %d %s", path, resp.Code, resp.Body)
		}
	}
	if resp := get(s, "/livez"); resp.Code != 200 {
		t.Errorf("/livez: %d", resp.Code)
	}
}

func TestResponsesLeaveOutDeniedTopics(t *testing.T) {
	s := guarded(t, entry(access.Cluster, access.Describe), entry(access.Topic("orders"), access.Describe))
	for _, path := range []string{"/get_metadata", "/get_partitions", "/client_mgmt/0"} {
		if resp := get(s, path); resp.Code != 200 || strings.Contains(resp.Body.String(), "secret") {
			t.Errorf("%s: %d %s", path, resp.Code, resp.Body)
		}
	}
	if resp := get(s, "/get_metadata"); !strings.Contains(resp.Body.String(), `"orders"`) {
		t.Errorf("the visible topic is missing: %s", resp.Body)
	}
}

// TestForwardingNeedsARight claims another address. Only a controller may do that.
func TestForwardingNeedsARight(t *testing.T) {
	for right, want := range map[access.Operation]string{
		access.Describe: "192.0.2.1", access.ClusterAction: "192.0.2.7",
	} {
		s := guarded(t, entry(access.Cluster, right))
		r := httptest.NewRequest("GET", "/get_metadata", nil) // from 192.0.2.1
		r.Header.Set(forwardedByHeader, "2")
		r.Header.Set("X-Forwarded-For", "192.0.2.7")
		if got := s.callerOf(r).Host; got != want {
			t.Errorf("with the right %v the caller is %s, want %s", right, got, want)
		}
	}
}

// TestOnlyControllersForwardPrincipals has no ACLs. A controller has proved its identity, so it
// needs none.
func TestOnlyControllersForwardPrincipals(t *testing.T) {
	s := guarded(t)
	for _, test := range []struct {
		from Sender
		want string
	}{
		{Sender{Principal: "User:k2", Controller: true}, "User:a b,c from 192.0.2.7"},
		{Sender{Principal: "User:broker"}, "User:broker from 192.0.2.1"},
	} {
		r := httptest.NewRequest("GET", "/get_metadata", nil) // from 192.0.2.1
		r = r.WithContext(context.WithValue(r.Context(), senderKey{}, test.from))
		r.Header.Set(forwardedByHeader, "2")
		r.Header.Set(forwardedForHeader, "User:a%20b%2Cc")
		r.Header.Set("X-Forwarded-For", "192.0.2.7")
		if got := s.callerOf(r); got.Principal+" from "+got.Host != test.want {
			t.Errorf("%+v is %s from %s", test.from, got.Principal, got.Host)
		}
	}
}

// TestDescribeShowsNoQuotasOrTokens has a caller to which Kafka would show neither quotas nor
// tokens of others.
func TestDescribeShowsNoQuotasOrTokens(t *testing.T) {
	s := guarded(t, entry(access.Cluster, access.Describe))
	c := s.config.Controller.(*fakeController)
	e, name := c.image.Edit(), "alice"
	e.Replay(&records.ClientQuota{
		Entity: []records.QuotaEntity{{Type: "user", Name: &name}}, Key: "producer_byte_rate", Value: 1,
	}, 90)
	e.Replay(&records.DelegationToken{TokenID: "t", Owner: "User:alice", Requester: "User:alice"}, 91)
	c.image = e.Image()
	if body := get(s, "/get_metadata").Body.String(); strings.Contains(body, "alice") {
		t.Error(body)
	}
}

// TestNobodySpeaksForOthersUnnamed has no authorizer, so each sender has all permissions.
func TestNobodySpeaksForOthersUnnamed(t *testing.T) {
	for from, want := range map[Sender]access.Caller{
		{Principal: "User:alice"}:                {Principal: "User:alice", Host: "192.0.2.1"},
		{Principal: "User:k2", Controller: true}: {Principal: "User:bob", Host: "192.0.2.7"},
		{Principal: access.Anonymous}: {
			Principal: "User:bob", Host: "192.0.2.7", ForwarderPrincipal: access.Anonymous,
		},
	} {
		fake := new(fakeController)
		r := httptest.NewRequest("DELETE", "/v1/topics/orders", nil) // from 192.0.2.1
		r.Header.Set(forwardedByHeader, "2")
		r.Header.Set(forwardedForHeader, "User:bob")
		r.Header.Set("X-Forwarded-For", "192.0.2.7")
		serverOf(fake).ServeHTTP(httptest.NewRecorder(), r.WithContext(context.WithValue(r.Context(), senderKey{}, from)))
		got := fake.from
		if got.Principal != want.Principal || got.Host != want.Host || got.ForwarderPrincipal != want.ForwarderPrincipal {
			t.Errorf("%+v has deleted the topic as %+v", from, got)
		}
	}
}

func TestElectionDoesNotTellTheSizeOfAHiddenTopic(t *testing.T) {
	s := guarded(t, entry(access.Cluster, access.Alter), entry(access.Topic("orders"), access.Describe))
	for topic, tells := range map[string]bool{"orders": true, "secret": false} {
		run := electionRun{before: s.viewerOf(httptest.NewRequest("POST", "/v1/elections", nil))}
		_, p := run.duePartitions(api.ElectionsRequest{Topic: &topic, Partition: new(int32(9))})
		if p == nil || strings.Contains(p.Detail, "its last one") != tells {
			t.Errorf("%s: %v", topic, p)
		}
	}
}

func TestEventsOfPoliciesNameNoHiddenTopic(t *testing.T) {
	s := guarded(t, entry(access.Cluster, access.Describe), entry(access.Topic("orders"), access.Describe))
	v := s.eventViewerOf(httptest.NewRequest("GET", "/v1/events", nil))
	for _, policy := range []string{"protect", "exempt"} {
		for topic, want := range map[string]bool{"orders": true, "secret": false} {
			event := &events.Event{Type: events.PolicyChanged, Values: []events.Value{{Name: policy, After: &topic}}}
			if v.allow(event) != want {
				t.Errorf("%s %s: the event is shown: %t", policy, topic, !want)
			}
		}
	}
}

// A client without a valid address would escape the ACLs that deny its host.
func TestRequestWithoutTheAddressOfAClientIsItsSenders(t *testing.T) {
	fake := new(fakeController)
	r := httptest.NewRequest("DELETE", "/v1/topics/orders", nil) // from 192.0.2.1
	r.Header.Set(forwardedByHeader, "2")
	r.Header.Set(forwardedForHeader, "User:bob")
	r.Header.Set("X-Forwarded-For", "unknown")
	serverOf(fake).ServeHTTP(httptest.NewRecorder(), r)
	if got := fake.from; got.Principal != access.Anonymous || got.Host != "192.0.2.1" {
		t.Errorf("the topic was deleted as %+v", got)
	}
}
