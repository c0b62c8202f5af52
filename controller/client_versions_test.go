package controller

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/clients"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/wire/reply"
)

// visitor is one connection of a client.
type visitor struct {
	t    *testing.T
	c    *Controller
	ctx  context.Context
	from access.Caller
	// apis is the answer to its first request.
	apis []kmsg.ApiVersionsResponseApiKey
}

func visit(t *testing.T, c *Controller, host, clientID, software string) *visitor {
	return visitWithVersion(t, c, host, clientID, software, "2.16.2")
}

func visitWithVersion(t *testing.T, c *Controller, host, clientID, software, version string) *visitor {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	v := &visitor{t: t, c: c, ctx: ctx, from: access.Caller{Principal: access.Anonymous, Host: host, ClientID: clientID}}
	resp := v.ask(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: version})
	v.apis = resp.(*kmsg.ApiVersionsResponse).ApiKeys
	return v
}

// ask returns a response as the client reads it.
func (v *visitor) ask(req kmsg.Request) kmsg.Response {
	v.t.Helper()
	finish, _ := v.c.Begin(v.ctx, v.from, req)
	sent, err := finish()
	if err != nil {
		v.t.Fatal(err)
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(sent.AppendTo(nil)); err != nil {
		v.t.Fatal(err)
	}
	return resp
}

func (v *visitor) expectNodes(when string, controller int32, want ...int32) {
	v.t.Helper()
	v.expectNodesIn(&kmsg.MetadataRequest{Version: 12}, when, controller, want...)
}

func (v *visitor) expectNodesIn(req *kmsg.MetadataRequest, when string, controller int32, want ...int32) {
	v.t.Helper()
	resp := v.ask(req).(*kmsg.MetadataResponse)
	var got []int32
	for _, b := range resp.Brokers {
		got = append(got, b.NodeID)
	}
	if !slices.Equal(got, want) || resp.ControllerID != controller {
		v.t.Errorf("%s: got the nodes %v and controller %d, want %v and %d", when, got, resp.ControllerID, want, controller)
	}
}

// retention returns the retention.ms of the topic orders, or "" if it is left out.
func (v *visitor) retention() string {
	v.t.Helper()
	resp := v.ask(&kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders", ConfigNames: []string{"retention.ms"},
	}}})
	for _, config := range resp.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		return *config.Value
	}
	return ""
}

// startWithOrders returns a controller with the unfenced real broker 101 and the topic orders.
func startWithOrders(t *testing.T, change func(*Config)) *Controller {
	c, _ := startWith(t, func(cfg *Config) {
		cfg.Clock = new(testClock).now
		change(cfg)
	})
	heartbeatWith(t, c, register(t, c, 101).BrokerEpoch, false)
	handle[*kmsg.CreateTopicsResponse](t, c, &kmsg.CreateTopicsRequest{
		Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: 1, ReplicationFactor: 1}},
	})
	return c
}

func heartbeatWith(t *testing.T, c *Controller, epoch int64, fenced bool) {
	t.Helper()
	resp := handle[*kmsg.BrokerHeartbeatResponse](t, c, &kmsg.BrokerHeartbeatRequest{
		BrokerID: 101, BrokerEpoch: epoch, CurrentMetadataOffset: 1 << 40, WantFence: fenced,
	})
	if resp.IsFenced != fenced {
		t.Fatalf("the heartbeat got %+v", resp)
	}
}

func fenceBroker(t *testing.T, c *Controller) {
	t.Helper()
	b, _ := c.Image().Broker(101)
	heartbeatWith(t, c, b.Epoch, true)
}

const elsewhere = "192.0.2.7"

// expectDescribed checks the nodes in DescribeCluster.
func (v *visitor) expectDescribed(when string, want ...int32) {
	v.t.Helper()
	var got []int32
	for _, b := range v.ask(&kmsg.DescribeClusterRequest{}).(*kmsg.DescribeClusterResponse).Brokers {
		got = append(got, b.NodeID)
	}
	if !slices.Equal(got, want) {
		v.t.Errorf("%s: DescribeCluster has the nodes %v, want %v", when, got, want)
	}
}

func TestControllerIsListedOnlyUntilARealBrokerRegisters(t *testing.T) {
	c, _ := start(t)
	client := visit(t, c, elsewhere, "app", "kgo")
	client.expectNodes("without a broker", 1, 1)
	client.expectDescribed("without a broker", 1)

	epoch := register(t, c, 101).BrokerEpoch
	client.expectNodes("while the broker starts", -1)

	heartbeatWith(t, c, epoch, false)
	client.expectNodes("with a broker", 101, 101)
	client.expectDescribed("with a broker", 101)

	fenceBroker(t, c)
	client.expectNodes("with all brokers down", -1)
	client.expectDescribed("with all brokers down")
}

func TestClientThatKeepsAskingSeesOnlyTheBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithOrders(t, func(cfg *Config) { cfg.Clock = time.Now })
		for _, software := range []string{"kgo", clients.Java} {
			client := visit(t, c, elsewhere, "app", software)
			for range 5 {
				client.expectListed(askNodes(), software, 101)
				time.Sleep(500 * time.Millisecond) // in virtual time
			}
		}
	})
}

func TestRemoteClientOfAnyLibrarySeesOnlyTheBrokers(t *testing.T) {
	c := startWithOrders(t, func(*Config) {})
	register(t, c, 102)
	for _, software := range []string{"sarama", "kgo", "librdkafka", clients.Java} {
		visit(t, c, elsewhere, "app", software).expectNodes(software, 101, 101)
	}

	old := visit(t, c, elsewhere, "app", "")
	old.ask(&kmsg.ApiVersionsRequest{Version: 2})
	old.expectNodes("a client that does not name its library", 101, 101)
}

func TestControllerIsListedForTheGivenNetworks(t *testing.T) {
	for _, listing := range []Listing{ListIfNeeded, ListNever} {
		c := startWithOrders(t, func(cfg *Config) {
			cfg.ListController = listing
			cfg.ListControllerFor = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/28"), netip.MustParsePrefix("fe80::/64")}
		})
		for _, host := range []string{"192.0.2.7", "::ffff:192.0.2.7", "fe80:0:0:0:0:0:0:1%2"} {
			visit(t, c, host, "app", "sarama").expectNodes(host, 1, 1, 101)
		}
		for _, host := range []string{"192.0.2.16", "127.0.0.1", ""} {
			visit(t, c, host, "app", "sarama").expectNodes(host, 101, 101)
		}

		fenceBroker(t, c)
		visit(t, c, "192.0.2.7", "app", "sarama").expectNodes("with all brokers down", 1, 1)
		visit(t, c, "192.0.2.16", "app", "sarama").expectNodes("another network, with all brokers down", -1)
	}
}

func TestConsumerOfLibrdkafkaIsNeverToldOfTheController(t *testing.T) {
	for _, listController := range []func(*Config){
		func(cfg *Config) { cfg.ListController = ListAlways },
		func(cfg *Config) {
			cfg.ListController = ListNever
			cfg.ListControllerFor = []netip.Prefix{netip.MustParsePrefix(elsewhere + "/32")}
		},
	} {
		c := startWithOrders(t, listController)
		visit(t, c, elsewhere, "rdkafka", "librdkafka").expectNodes("an admin client", 1, 1, 101)

		consumer := visit(t, c, elsewhere, "rdkafka", "librdkafka")
		consumer.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "readers"})
		consumer.expectNodes("a consumer", 101, 101)
	}
}

func TestLibrdkafkaGetsNoTopicsWithoutANode(t *testing.T) {
	for _, tc := range []struct {
		name                  string
		software              string
		isConsumer, isFenced  bool
		listing               Listing
		wantNodes, wantTopics int
	}{
		{name: "a consumer with a broker", software: "librdkafka", isConsumer: true, wantNodes: 1, wantTopics: 1},
		{name: "a consumer without a broker", software: "librdkafka", isConsumer: true, isFenced: true},
		{name: "a producer that sees the controller", software: "librdkafka", isFenced: true, listing: ListAlways, wantNodes: 1, wantTopics: 1},
		{name: "a producer that does not", software: "librdkafka", isFenced: true},
		{name: "another library", software: "kgo", isFenced: true, wantTopics: 1},
	} {
		c := startWithOrders(t, func(cfg *Config) { cfg.ListController = tc.listing })
		if tc.isFenced {
			fenceBroker(t, c)
		}
		client := visit(t, c, elsewhere, "app", tc.software)
		if tc.isConsumer {
			client.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "readers"})
		}

		resp := client.ask(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse)
		if len(resp.Brokers) != tc.wantNodes || len(resp.Topics) != tc.wantTopics {
			t.Errorf("%s: got %d nodes and %d topics, want %d and %d",
				tc.name, len(resp.Brokers), len(resp.Topics), tc.wantNodes, tc.wantTopics)
		}
	}
}

func TestOnlyClientsAreToldOfTheAPIsOfBrokers(t *testing.T) {
	c := startWithOrders(t, func(*Config) {})
	for _, tc := range []struct {
		clientID, software string
		told               bool
	}{
		{"kafkajs", "kafkajs", true},
		{"7", "kafkajs", true},
		{"adminclient-1", clients.Java, true},
		{"raft-client-102", clients.Java, false},
		{"102", clients.Java, false},
		{"yakt-controller", "yakt-controller", false},
	} {
		isProduce := func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == kmsg.Produce.Int16() }
		if told := slices.ContainsFunc(visit(t, c, elsewhere, tc.clientID, tc.software).apis, isProduce); told != tc.told {
			t.Errorf("%+v: told is %v", tc, told)
		}
	}
}

// answerWithFile lets each broker answer DescribeConfigs with the properties that read returns as those in its file.
func answerWithFile(cfg *Config, read func() (map[string]string, error)) {
	brokersOf(cfg).Configs = func(context.Context, *image.Broker, []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
		file, err := read()
		var entries []kmsg.DescribeConfigsResponseResourceConfig
		for name, value := range file {
			entry := kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value, Source: kmsg.ConfigSourceStaticBrokerConfig}
			entry.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
				{Name: name, Value: &value, Source: entry.Source},
			}
			entries = append(entries, entry)
		}
		return entries, err
	}
}

func TestDefaultsComeFromABrokerOrAreLeftOut(t *testing.T) { synctest.Test(t, testDefaults) }

func testDefaults(t *testing.T) {
	var asked atomic.Int32
	var refuses atomic.Bool
	c := startWithOrders(t, func(cfg *Config) {
		cfg.Settings.Properties = map[string]string{"log.retention.ms": "1"}
		answerWithFile(cfg, func() (map[string]string, error) {
			asked.Add(1)
			if refuses.Load() {
				return nil, errors.New("refused")
			}
			return map[string]string{"log.retention.hours": "1"}, nil
		})
	})
	client := visit(t, c, elsewhere, "app", "kgo")
	expect := func(when, want string, questions int32) {
		t.Helper()
		for range 3 {
			if got := client.retention(); got != want || asked.Load() != questions {
				t.Fatalf("%s: got %q after %d questions, want %q after %d", when, got, asked.Load(), want, questions)
			}
		}
	}

	expect("with a broker", "3600000", 1)
	if got := visit(t, c, elsewhere, "adminclient-1", clients.Java).retention(); got != "1" {
		t.Errorf("a tool with --bootstrap-controller got %q, and not the controller's value", got)
	}
	fenceBroker(t, c)
	expect("with the broker down", "3600000", 1)

	// Another process may have another file.
	refuses.Store(true)
	handle[*kmsg.UnregisterBrokerResponse](t, c, &kmsg.UnregisterBrokerRequest{BrokerID: 101})
	expect("without real brokers", "1", 1)
	heartbeatWith(t, c, register(t, c, 101).BrokerEpoch, false)
	expect("with a broker that refuses", "", 2)
}

func TestBrokerThatOpensItsPortLateIsAskedForItsDefaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var listens atomic.Bool
		c := startWithOrders(t, func(cfg *Config) {
			cfg.Clock = time.Now
			answerWithFile(cfg, func() (map[string]string, error) {
				if !listens.Load() {
					return nil, syscall.ECONNREFUSED
				}
				return map[string]string{"log.retention.ms": "7"}, nil
			})
		})
		client := visit(t, c, elsewhere, "app", "kgo")
		before := client.retention()
		listens.Store(true)
		time.Sleep(time.Second) // in virtual time
		if after := client.retention(); before != "" || after != "7" {
			t.Errorf("got %q and then %q, want nothing and then 7", before, after)
		}
	})
}

func TestSilentBrokerDoesNotStallDescribeConfigs(t *testing.T) {
	tier.Gate(t)
	c := startWithOrders(t, func(cfg *Config) {
		answerWithFile(cfg, func() (map[string]string, error) {
			<-t.Context().Done()
			return nil, t.Context().Err()
		})
	})
	if got := visit(t, c, elsewhere, "app", "kgo").retention(); got != "" {
		t.Errorf("got %q from a broker that has not answered", got)
	}
}

func TestDeniedClientCausesNoQuestionToABroker(t *testing.T) {
	// No virtual time passes, so the controller sends no periodic query.
	synctest.Test(t, func(t *testing.T) {
		c := startWithOrders(t, func(cfg *Config) {
			cfg.Settings.Authorizer = new(access.Authorizer)
			answerWithFile(cfg, func() (map[string]string, error) {
				t.Error("a broker was asked")
				return nil, nil
			})
		})
		if got := visit(t, c, elsewhere, "app", "kgo").retention(); got != "" {
			t.Errorf("a client without ACLs got %q", got)
		}
	})
}

func TestClientOfABrokerLearnsItsIdentityAndNothingElse(t *testing.T) {
	closed, _ := access.New("User:broker", "")
	c, _ := startWith(t, func(cfg *Config) { cfg.Settings.Authorizer = closed })
	req := describeQuorumRequest()
	req.UnknownTags.Set(report.ClientTag, nil)

	outer, err := c.Handle(t.Context(), access.Caller{Principal: "User:broker", Host: "10.0.0.1"}, forward(req))
	if err != nil {
		t.Fatal(err)
	}
	resp := outer.(*reply.Forwarded).Inner.(*kmsg.DescribeQuorumResponse)
	var identity string
	resp.UnknownTags.Each(func(_ uint32, value []byte) { identity += string(value) })
	if identity != `{"principal":"User:ANONYMOUS","host":"127.0.0.1"}` || len(resp.Topics)+len(resp.Nodes) > 0 {
		t.Errorf("got %s in %+v", identity, resp)
	}
}
