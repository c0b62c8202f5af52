package rehearsal

import (
	"cmp"
	"context"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
	"yakt/wire"
)

// denies stands for an authorizer that denies DescribeConfigs.
const denies = "denies"

// authorizingNode answers DescribeConfigs with the class of its authorizer.
type authorizingNode struct{ class string }

func (authorizingNode) Versions() []wire.APIVersions {
	return []wire.APIVersions{{Key: kmsg.ApiVersions.Int16(), Max: 3}, {Key: kmsg.DescribeConfigs.Int16(), Min: 1, Max: 4}}
}

func (n authorizingNode) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.DescribeConfigs.Int16(), MinVersion: 1, MaxVersion: 4}}
	case *kmsg.DescribeConfigsResponse:
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{ErrorCode: kerr.ClusterAuthorizationFailed.Code}}
		if n.class != denies {
			entry := kmsg.DescribeConfigsResponseResourceConfig{Name: authorizerKey, Value: &n.class}
			resp.Resources[0] = kmsg.DescribeConfigsResponseResource{Configs: []kmsg.DescribeConfigsResponseResourceConfig{entry}}
		}
	}
	return func() (kmsg.Response, error) { return resp, nil }, true
}

func startAuthorizingNode(t *testing.T, class string) *net.TCPAddr {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := wire.NewServer(wire.Config{Handler: authorizingNode{class}})
	go server.Serve(listener)
	t.Cleanup(func() { server.Shutdown(context.Background()) })
	return listener.Addr().(*net.TCPAddr)
}

func TestControllersMustNotLoseTheirAuthorizer(t *testing.T) {
	const plugIn = "example.Authorizer"
	open := Accepted(config.Settings{})
	authorizing := Accepted(config.Settings{})
	authorizing.applied.Authorizer = new(access.Authorizer)

	for name, test := range map[string]struct {
		ofController, ofBroker string
		settings               *Settings
		want                   string
	}{
		"nobody authorizes":            {"", "", open, "ready"},
		"a removed plug-in":            {plugIn, "", open, "refused"},
		"a controller that denies":     {denies, "", open, "refused"},
		"only the brokers authorize":   {"", standardAuthorizer, open, "refused"},
		"a broker that denies":         {"", denies, open, "refused"},
		"the same authorizer":          {standardAuthorizer, standardAuthorizer, authorizing, "ready"},
		"a replaced plug-in":           {plugIn, plugIn, authorizing, "noted"},
		"no file, Kafka's authorizer":  {standardAuthorizer, "", nil, "noted"},
		"no file, a plug-in":           {plugIn, "", nil, "refused"},
		"no file, and only the broker": {"", standardAuthorizer, nil, "refused"},
	} {
		r := reportWith(startAuthorizingNode(t, test.ofController).String())
		r.settings = test.settings
		listener := records.Endpoint{Host: "127.0.0.1", Port: uint16(startAuthorizingNode(t, test.ofBroker).Port)}
		edit := new(image.Image).Edit()
		edit.Replay(&records.RegisterBroker{BrokerID: 101, IncarnationID: records.UUID{1}, EndPoints: []records.Endpoint{listener}}, 0)
		r.image = edit.Image()

		// A stalled machine may let a request time out, which looks like a node without an authorizer.
		var got string
		for attempt := 0; attempt < 5 && got == ""; attempt++ {
			r.CheckAuthorizer(t.Context(), new(client.Client))
			if !r.Ready() {
				got = "refused"
			} else if len(r.Notes) > 0 {
				got = "noted"
			}
		}
		if cmp.Or(got, "ready") != test.want {
			t.Errorf("%s: want %s, got the problems %q and the notes %q", name, test.want, r.Problems, r.Notes)
		}
	}
}
