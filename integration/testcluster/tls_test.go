package testcluster

// This file tests yakttest with TLS, and with proxies before the brokers.

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/yakttest"
)

// tlsVariants has each mode, with and without a user.
var tlsVariants = map[string]yakttest.Options{
	"server":           {TLS: yakttest.ServerTLS},
	"mutual":           {TLS: yakttest.MutualTLS},
	"server and users": {TLS: yakttest.ServerTLS, Users: map[string]string{"alice": "secret"}},
	"mutual and users": {TLS: yakttest.MutualTLS, Users: map[string]string{"alice": "secret"}, SuperUsers: []string{"alice"}},
}

// clientOptions returns the options of a client with a config, which logs in if the cluster has users.
func clientOptions(options yakttest.Options, config *tls.Config) []kgo.Opt {
	opts := []kgo.Opt{kgo.DialTLSConfig(config), kgo.MetadataMinAge(100 * time.Millisecond)}
	if len(options.Users) > 0 {
		opts = append(opts, kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism()))
	}
	return opts
}

// expectOnlyCompleteClients checks that a client gets in, but not without one of the things that the options demand.
func expectOnlyCompleteClients(t *testing.T, cluster *yakttest.Cluster, options yakttest.Options) {
	t.Helper()
	anonymous := cluster.TLSConfig()
	anonymous.Certificates = nil
	for name, client := range map[string]struct {
		options []kgo.Opt
		getsIn  bool
	}{
		"all":            {clientOptions(options, cluster.TLSConfig()), true},
		"no certificate": {clientOptions(options, anonymous), options.TLS == yakttest.ServerTLS},
		"no login":       {clientOptions(yakttest.Options{}, cluster.TLSConfig()), len(options.Users) == 0},
		"another CA":     {clientOptions(options, new(tls.Config)), false},
	} {
		if err := connect(t, cluster, client.options...).Ping(t.Context()); (err == nil) != client.getsIn {
			t.Errorf("a client with %s: %v", name, err)
		}
	}
}

func TestDummiesWithTLSSurviveAFailover(t *testing.T) {
	tier.Gate(t)
	for name, options := range tlsVariants {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := startQuorum(t, options)
			expectOnlyCompleteClients(t, cluster, options)

			first := cluster.Leader()
			cluster.Kill(first)
			cluster.Restart(first)
			admin := kadm.NewClient(connect(t, cluster, clientOptions(options, cluster.TLSConfig())...))
			if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, "orders"); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestRealBrokersWithTLSCoverAllTopics advertises each external listener by another name than it listens on.
func TestRealBrokersWithTLSCoverAllTopics(t *testing.T) {
	tier.Soak(t, "dev")
	for name, options := range tlsVariants {
		t.Run(name, func(t *testing.T) {
			options.RealBrokers, options.Kafka, options.Binary = true, apache.LibsFor(t, apache.Current), harness.Binary(t)
			options.Advertise = func(_ int32, addr string) (string, error) {
				return strings.Replace(addr, "127.0.0.1", "localhost", 1), nil
			}
			options.BrokerProperties = map[string]string{"offsets.topic.num.partitions": "7"}
			cluster := yakttest.Start(t, options)
			expectOnlyCompleteClients(t, cluster, options)

			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			client := connect(t, cluster, append(clientOptions(options, cluster.TLSConfig()), kgo.AllowAutoTopicCreation())...)
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			for _, topic := range []string{"orders", "__consumer_offsets", "__transaction_state"} {
				harness.Eventually(t, 5*time.Minute, topic+" is covered", func() error {
					return checkCovered(getWithTLS(t, cluster, options, "/v1/topics/"+topic))
				})
			}

			// The hash of the last name is the lowest integer, which has no absolute value.
			for _, group := range []string{"a", "billing", "shipping-group", "zahlungsaufträge", "😀", "polygenelubricants"} {
				found := kadm.NewClient(client).FindGroupCoordinators(ctx, group)[group]
				if got := cluster.GroupCoordinator(group); got != found.NodeID || found.Host != "localhost" {
					t.Errorf("the coordinator of %s is %d, but the brokers name %+v", group, got, found)
				}
			}
			first := cluster.GroupCoordinator("billing")
			cluster.Kill(first)
			if cluster.GroupCoordinator("billing") == first {
				t.Error("the killed broker still coordinates the group")
			}
		})
	}
}

func getWithTLS(t *testing.T, cluster *yakttest.Cluster, options yakttest.Options, path string) []byte {
	t.Helper()
	user := ""
	if len(options.Users) > 0 {
		user = "alice:secret@"
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: cluster.TLSConfig(), DisableKeepAlives: true}}
	response, err := client.Get("https://" + user + cluster.ControllerAddrs()[0] + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return body
}

// checkCovered returns an error unless the description of a topic says that it has the guarantee.
func checkCovered(description []byte) error {
	var described struct{ Guarantee struct{ Status string } }
	if json.Unmarshal(description, &described) != nil || described.Guarantee.Status != "covered" {
		return fmt.Errorf("%s", description)
	}
	return nil
}

// TestToxiproxyExampleOfTheManualPasses runs it 20 times, or with -short twice.
func TestToxiproxyExampleOfTheManualPasses(t *testing.T) {
	tier.Soak(t, "dev")
	m := newServiceModule(t, apache.Current)
	m.write("network_test.go", exampleWith(t, "toxiproxy"))
	m.run("get", "github.com/Shopify/toxiproxy/v2@v2.11.0")
	runs := 20
	if testing.Short() {
		runs = 2
	}
	m.expectPasses(runs)
}

func TestSaramaConnectsWithTheTLSConfig(t *testing.T) {
	tier.Soak(t, "dev")
	m := newServiceModule(t, apache.Current)
	m.write("sarama_test.go", read(t, "testdata", "sarama_test.go.txt"))
	m.run("get", "github.com/IBM/sarama@v1.62.0")
	m.expectPasses(1)
}
