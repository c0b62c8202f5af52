package controller

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/records"
	"yakt/wire/reply"
)

// harmless are the APIs that need no right. Their responses reveal nothing about the cluster except
// the nodes, which every client must know, and the caller's own delegation tokens.
var harmless = []kmsg.Key{
	kmsg.ApiVersions, kmsg.DescribeCluster, kmsg.ListGroups, kmsg.ListTransactions,
	kmsg.SASLHandshake, kmsg.SASLAuthenticate,
	kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken,
}

// authorizationErrors are the error codes of denied requests.
var authorizationErrors = []int16{
	kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code,
	kerr.TransactionalIDAuthorizationFailed.Code, kerr.DelegationTokenAuthorizationFailed.Code,
}

// startGuarded is start with an authorizer that trusts only User:admin.
func startGuarded(t *testing.T) (*Controller, *fakeLog) {
	t.Helper()
	authorizer, err := access.New("User:admin", "")
	if err != nil {
		t.Fatal(err)
	}
	return startWith(t, func(cfg *Config) { cfg.Settings.Authorizer = authorizer })
}

// TestCallerWithoutRightsIsDenied sends a request of each API, directly and in an envelope.
func TestCallerWithoutRightsIsDenied(t *testing.T) {
	c, _ := startGuarded(t)
	end := c.Image().EndOffset()
	stranger := access.Caller{Principal: "User:stranger", Host: "192.0.2.1"}
	for _, v := range Versions() {
		key := kmsg.Key(v.Key)
		req := kmsg.RequestForKey(v.Key)
		fill(reflect.ValueOf(req).Elem())
		req.SetVersion(v.Max)
		if init, ok := req.(*kmsg.InitProducerIDRequest); ok {
			init.TransactionalID = nil // brokers serve the others
		}
		resp, err := c.Handle(t.Context(), stranger, req)
		if err != nil {
			t.Fatalf("%s: %v", key.Name(), err)
		}
		checkDenied(t, key, resp)
		if !apis[v.Key].forwardable {
			continue
		}
		env := forward(req)
		resp, err = c.Handle(t.Context(), access.Caller{Principal: "User:admin", Host: "192.0.2.2"}, env)
		if err != nil {
			t.Fatalf("%s in an envelope: %v", key.Name(), err)
		}
		checkDenied(t, key, resp.(*reply.Forwarded).Inner)
	}
	if now := c.Image().EndOffset(); now != end {
		t.Errorf("%d records were written", now-end)
	}
}

func checkDenied(t *testing.T, key kmsg.Key, resp kmsg.Response) {
	t.Helper()
	decoded := kmsg.ResponseForKey(int16(key)) // some responses keep their content as bytes
	decoded.SetVersion(resp.GetVersion())
	if err := decoded.ReadFrom(resp.AppendTo(nil)); err != nil {
		t.Fatalf("%s: %v", key.Name(), err)
	}
	codes := errorsIn(reflect.ValueOf(decoded).Elem())
	denied := slices.ContainsFunc(codes, func(code int16) bool { return slices.Contains(authorizationErrors, code) })
	if denied == slices.Contains(harmless, key) {
		t.Errorf("%s: got the errors %v", key.Name(), codes)
	}
}

// fill puts one element into each list of a request, and a text into each string. Resources are
// topics.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
			if v.Type().Field(i).Name == "ResourceType" {
				v.Field(i).SetInt(int64(access.TopicType))
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.String:
		v.SetString("x")
	}
}

// errorsIn returns all error codes in a response, except 0.
func errorsIn(v reflect.Value) (codes []int16) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if code := v.Field(i); v.Type().Field(i).Name == "ErrorCode" && code.Int() != 0 {
				codes = append(codes, int16(code.Int()))
			}
			codes = append(codes, errorsIn(v.Field(i))...)
		}
	case reflect.Slice:
		for i := range v.Len() {
			codes = append(codes, errorsIn(v.Index(i))...)
		}
	}
	return codes
}

// TestOnlyBrokersForward sends an envelope of a caller without the right CLUSTER_ACTION. It could
// claim any principal.
func TestOnlyBrokersForward(t *testing.T) {
	c, _ := startGuarded(t)
	resp, err := c.Handle(t.Context(), access.Caller{Principal: "User:stranger"}, forward(unregisterRequest(101)))
	if err != nil {
		t.Fatal(err)
	}
	if code := resp.(*kmsg.EnvelopeResponse).ErrorCode; code != kerr.ClusterAuthorizationFailed.Code {
		t.Errorf("got the error code %d", code)
	}
}

// TestDeniedTopicsStayUnknown compares the answers for topics that exist with those for topics that
// do not.
func TestDeniedTopicsStayUnknown(t *testing.T) {
	c, _ := startGuarded(t)
	admin := access.Caller{Principal: "User:admin"}
	broker := plan.ManualBroker{BrokerID: 101, Host: "broker.example", Port: 9092}
	if r, err := c.Run(t.Context(), admin, broker); err != nil || r.Refusal != nil {
		t.Fatal(err, r.Refusal)
	}
	if _, err := c.Handle(t.Context(), admin, createTopics("secret")); err != nil {
		t.Fatal(err)
	}
	created, ok := c.Image().TopicByName("secret")
	if !ok {
		t.Fatal("the topic was not created")
	}
	answers := func(name string) (all []string) {
		metadata := kmsg.NewPtrMetadataRequest()
		metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
		describe := kmsg.NewPtrDescribeTopicPartitionsRequest()
		describe.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}
		deletion := kmsg.NewPtrDeleteTopicsRequest()
		deletion.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
		grow := kmsg.NewPtrCreatePartitionsRequest()
		grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 100_000}}
		for _, req := range []kmsg.Request{metadata, describe, deletion, grow} {
			req.SetVersion(apis[req.Key()].maxVersion)
			resp, err := c.Handle(t.Context(), access.Caller{Principal: "User:stranger"}, req)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, string(resp.AppendTo(nil)))
		}
		return all
	}
	if got, want := answers("secret"), answers("absent"); !slices.EqualFunc(got, want, func(a, b string) bool {
		return a == strings.ReplaceAll(b, "absent", "secret")
	}) {
		t.Errorf("existing topic: %q\nother topic:    %q", got, want)
	}
	byID := kmsg.NewPtrDeleteTopicsRequest()
	byID.Version = 6
	byID.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: created.ID}}
	resp, err := c.Handle(t.Context(), access.Caller{Principal: "User:stranger"}, byID)
	if err != nil {
		t.Fatal(err)
	}
	got := resp.(*kmsg.DeleteTopicsResponse).Topics[0]
	denied := got.ErrorCode == kerr.TopicAuthorizationFailed.Code
	if !denied || got.Topic != nil || records.UUID(got.TopicID) != created.ID {
		t.Errorf("by id: got %+v", got)
	}
}

// TestForwardedClientHasItsOwnAddress forwards the same request for clients at two addresses. An
// ACL allows it from one of them.
func TestForwardedClientHasItsOwnAddress(t *testing.T) {
	c, _ := startGuarded(t)
	admin := access.Caller{Principal: "User:admin"}
	grant := func(*plan.View) (plan.ManualResponse, plan.Result) {
		return plan.ManualResponse{}, plan.Result{Records: []records.Record{&records.AccessControlEntry{
			ID:           records.UUID{1},
			ResourceType: int8(access.ClusterType), ResourceName: access.Cluster.Name, PatternType: 3,
			Principal: "User:ANONYMOUS", Host: "192.0.2.1", Operation: int8(access.Alter), PermissionType: 3,
		}}}
	}
	if _, err := c.runManual(t.Context(), admin, "grant", grant); err != nil {
		t.Fatal(err)
	}
	for last, want := range map[byte]int16{
		1: kerr.BrokerIDNotRegistered.Code,
		2: kerr.ClusterAuthorizationFailed.Code,
	} {
		env := forward(unregisterRequest(101))
		env.ClientHostAddress = []byte{192, 0, 2, last}
		resp, err := c.Handle(t.Context(), admin, env)
		if err != nil {
			t.Fatal(err)
		}
		inner := resp.(*reply.Forwarded).Inner.(*kmsg.UnregisterBrokerResponse)
		if inner.ErrorCode != want {
			t.Errorf("from 192.0.2.%d: got the error code %d, want %d", last, inner.ErrorCode, want)
		}
	}
}

// TestStandbyHaltsNoBroker fetches from a node that may lack the latest ACLs. A broker halts after
// CLUSTER_AUTHORIZATION_FAILED, so only the leader may answer with it.
func TestStandbyHaltsNoBroker(t *testing.T) {
	c, l := startGuarded(t)
	broker := access.Caller{Principal: "User:broker", Host: "192.0.2.1"}
	code := func() int16 {
		resp, err := c.Handle(t.Context(), broker, fetchRequest(18, 1, 0, 0))
		if err != nil {
			t.Fatal(err)
		}
		return resp.(*kmsg.FetchResponse).ErrorCode
	}
	if got := code(); got != kerr.ClusterAuthorizationFailed.Code {
		t.Errorf("the leader answers with error %d", got)
	}
	l.elect(2)
	if got := code(); got != kerr.BrokerNotAvailable.Code {
		t.Errorf("a standby answers with error %d", got)
	}
}

// TestOldACLsGiveNoRights has a node that has not replayed its log. Its image has no ACLs yet, so
// it would allow everything.
func TestOldACLsGiveNoRights(t *testing.T) {
	authorizer, err := access.New("User:admin", "true")
	if err != nil {
		t.Fatal(err)
	}
	c, l := startWith(t, func(cfg *Config) { cfg.Settings.Authorizer = authorizer })
	users := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, test := range []struct {
		behind    bool
		principal string
		req       kmsg.Request
		want      []int16
	}{
		{true, "User:eve", fetchRequest(18, 1, 0, 0), []int16{kerr.BrokerNotAvailable.Code}},
		{true, "User:eve", users, []int16{kerr.NotController.Code}},
		{true, "User:admin", users, nil},
		{false, "User:eve", users, nil},
	} {
		l.mu.Lock()
		l.behind = test.behind
		l.mu.Unlock()
		resp, err := c.Handle(t.Context(), access.Caller{Principal: test.principal}, test.req)
		if err != nil {
			t.Fatal(err)
		}
		got := errorsIn(reflect.ValueOf(resp).Elem())
		if !slices.Equal(slices.Compact(got), test.want) {
			t.Errorf("%T of %s, behind %v: errors %v, want %v", test.req, test.principal, test.behind, got, test.want)
		}
	}
}
