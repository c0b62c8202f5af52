package brokeradmin

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/integration/harness"
)

func TestOnlyListenersWithTheClientsProtocolAreChosen(t *testing.T) {
	endpoints := func(host string) []api.Listener {
		return []api.Listener{
			{Name: "OPEN", Host: host, Port: 1, SecurityProtocol: "SASL_PLAINTEXT"},
			{Name: "INTERNAL", Host: host, Port: 2, SecurityProtocol: "SASL_SSL"},
			{Name: "EXTERNAL", Host: host, Port: 3, SecurityProtocol: "SASL_SSL"},
		}
	}
	brokers := []api.BrokerSummary{
		{State: "active", Endpoints: endpoints("a")},
		{State: "stopping", Endpoints: endpoints("b")},
		{State: "fenced", Endpoints: endpoints("c")},
		{State: "active", Endpoints: endpoints("d"), Dummy: true},
	}
	for _, test := range []struct{ protocol, name, want string }{
		{"SASL_SSL", "", "[{INTERNAL [a:2 b:2]} {EXTERNAL [a:3 b:3]}] <nil>"},
		{"SASL_SSL", "external", "[{EXTERNAL [a:3 b:3]}] <nil>"},
		{"SASL_SSL", "OPEN", "[] no broker has a listener OPEN with this command's protocol SASL_SSL"},
		{"SSL", "", "[] no broker has a listener with this command's protocol SSL, only EXTERNAL (SASL_SSL), INTERNAL (SASL_SSL), OPEN"},
	} {
		chosen, err := chooseListeners(brokers, test.protocol, test.name)
		if got := fmt.Sprintf("%v %v", chosen, err); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s %s: got %s, want %s", test.protocol, test.name, got, test.want)
		}
	}
}

func TestBrokerOfAnotherClusterIsRefused(t *testing.T) {
	for _, isOwn := range []bool{true, false} {
		c := cmdtest.NewCluster(t, 0)
		clusterID := c.Controller().ClusterID()
		options := []kfake.Opt{kfake.NumBrokers(1)}
		if isOwn {
			options = append(options, kfake.ClusterID(clusterID))
		}
		brokers := kfake.MustCluster(options...)
		t.Cleanup(brokers.Close)
		harness.StartFakeBrokerAt(t, &harness.Yakt{Addr: c.Flags.Server, ClusterID: clusterID}, 101, brokers.ListenAddrs()[0])

		cluster, err := Connection{Flags: c.Flags}.Open(t.Context())
		if !isOwn {
			cmdtest.CheckRefused(t, err, `they belong to the cluster "kfake"`)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		cluster.Close()
	}
}

// TestControllerNamesTheFencedBrokers matters for brokers of Kafka 3.9, which cannot name them.
func TestControllerNamesTheFencedBrokers(t *testing.T) {
	c := cmdtest.NewCluster(t, 2)
	fence := plan.RegistrationChange{BrokerID: 102, Fenced: new(true)}
	if _, err := c.Controller().Run(t.Context(), access.Caller{Internal: true}, fence); err != nil {
		t.Fatal(err)
	}
	found, _ := Connection{Flags: c.Flags}.discover(t.Context()) // It fails, since the brokers are dummies.
	if !slices.Equal(found.down, []int32{102}) {
		t.Errorf("the brokers %v are down, want 102", found.down)
	}
}

// connectionWith returns the flags for a broker's address and a --command-config with these properties.
func connectionWith(t *testing.T, addr, properties string) Connection {
	c := Connection{BootstrapServer: addr}
	c.Timeout = time.Minute
	c.CommandConfig = filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(c.CommandConfig, []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestBrokerIsVerifiedAsTheClientsFileSays(t *testing.T) {
	ca := harness.NewCA(t)
	for want, option := range map[string]kfake.Opt{
		"":                  kfake.TLS(ca.Client(t, "broker")),
		"unknown authority": kfake.TLS(harness.NewCA(t).Client(t, "broker")),
		"is not valid for":  kfake.TLS(ca.Elsewhere(t)),
	} {
		brokers := kfake.MustCluster(kfake.NumBrokers(1), option)
		t.Cleanup(brokers.Close)

		properties := "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=" + filepath.ToSlash(ca.Dir) + "/ca.pem"
		cluster, err := connectionWith(t, brokers.ListenAddrs()[0], properties).Open(t.Context())
		if want != "" {
			cmdtest.CheckRefused(t, err, want)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		cluster.Close()
	}
}

func TestPasswordOfAControllerReachesNoBroker(t *testing.T) {
	c := connectionWith(t, harness.FreeAddr(t), `listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.controller.protocol=PLAIN
listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  username="controller" password="secret" user_controller="secret";`)
	_, err := c.Open(t.Context())
	cmdtest.CheckRefused(t, err, "never get the password of a controller")
}

func TestReloadFindsTheStoresOfEachListenerWithTLS(t *testing.T) {
	var got []string
	for _, s := range storesIn(map[string]setting{
		"listeners":                      {value: "PLAINTEXT://:9092, external://:9094"},
		"controller.listener.names":      {value: "CONTROLLER"},
		"listener.security.protocol.map": {value: "PLAINTEXT:PLAINTEXT,SSL:SSL,EXTERNAL:SASL_SSL,CONTROLLER:SSL"},
		"ssl.keystore.location":          {value: "/etc/general.p12"},

		"listener.name.external.ssl.keystore.location":     {value: "public.p12", source: kmsg.ConfigSourceDynamicBrokerConfig},
		"listener.name.controller.ssl.truststore.location": {value: `C:\ca.p12`, source: kmsg.ConfigSourceStaticBrokerConfig},
	}) {
		got = append(got, fmt.Sprint(s.Listener, " ", s.Kind, " ", respell(s.Path), " ", s.dynamic != nil))
	}
	const want = `EXTERNAL keystore ./public.p12 true, CONTROLLER keystore /etc/./general.p12 false, CONTROLLER truststore C:\./ca.p12 false`
	if strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
