package apache

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestBrokerFollowsChangesOverHTTP changes metadata over HTTP while a real broker runs. The broker
// must follow these changes, and HTTP responses must show the changes of Kafka's tools. One of the
// registered brokers has no process.
func TestBrokerFollowsChangesOverHTTP(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	y := harness.StartYakt(t, "--config", propertiesFile(t, authorized...))
	callHTTP(t, y, "POST", "/register_broker",
		`{"brokerId":900,"brokerHost":"127.0.0.1","brokerPort":9,"rackId":"nowhere"}`, nil)
	b := StartBroker(t, Current, 101, y, ByBootstrapServers(y), authorized...)
	b.WaitRunning(t)

	var registered struct {
		Fenced        bool
		IncarnationID string
		LogDirs       []string
	}
	callHTTP(t, y, "GET", "/get_broker/101", "", &registered)
	if registered.Fenced || registered.IncarnationID == "AAAAAAAAAAAAAAAAAAAAAA" || len(registered.LogDirs) != 1 {
		t.Errorf("HTTP shows the real broker as %+v", registered)
	}
	// In controlled shutdown, the broker without a process gets no replicas. All partitions are
	// then on the real broker and accept records.
	callHTTP(t, y, "PUT", "/broker_registration_change", `{"brokerId":900,"inControlledShutdown":true}`, nil)
	var created struct{ TopicID string }
	callHTTP(t, y, "POST", "/create_topic", `{"name":"by-hand","configs":{"retention.ms":"86400000"}}`, &created)
	callHTTP(t, y, "POST", "/create_partition", `{"topicName":"by-hand","partitionId":1,"replicas":[101]}`, nil)
	harness.Eventually(t, runningTimeout, "the broker shows the new topic", func() error {
		out, _, err := runTool(t, Current, "", topicsTool,
			"--bootstrap-server", b.Addr, "--describe", "--topic", "by-hand")
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		for _, want := range []string{
			"TopicId: " + created.TopicID, "PartitionCount: 2", "retention.ms=86400000", "Partition: 1", "Leader: 101",
		} {
			if !strings.Contains(out, want) {
				return fmt.Errorf("kafka-topics --describe did not print %q:\n%s", want, out)
			}
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := b.Client(t, kgo.ConsumeTopics("by-hand"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	record := &kgo.Record{Topic: "by-hand", Partition: 1, Value: []byte("hello")}
	if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
		t.Fatalf("produce to the added partition: %v", err)
	}
	consume(t, ctx, client, 1)

	Tool(t, Current, topicsTool, "--bootstrap-server", b.Addr,
		"--create", "--topic", "by-tool", "--partitions", "3", "--replication-factor", "1")
	var topic harness.Topic
	callHTTP(t, y, "GET", "/get_topic/by-tool", "", &topic)
	if len(topic.Partitions) != 3 || topic.Partitions[2].Leader != 101 {
		t.Errorf("HTTP shows the topic of kafka-topics as %+v", topic)
	}

	aclsQuotasAndConfigsOverHTTP(t, y, b)

	// The broker is alive, so its next heartbeat unfences it.
	callHTTP(t, y, "PUT", "/broker_registration_change", `{"brokerId":101,"fenced":true}`, nil)
	b.WaitUnfenced(t)
	callHTTP(t, y, "PUT", "/delete_broker/900", "", nil)
	b.WaitServing(t)
	b.Stop(t)
	callHTTP(t, y, "PUT", "/delete_broker/101", "", nil)
	if m := y.MustMetadata(t); len(m.Brokers) != 0 {
		t.Errorf("brokers after both were deleted: %+v", m.Brokers)
	}
}

// aclsQuotasAndConfigsOverHTTP sets and deletes each of them over HTTP. Kafka's tools must see both at the broker.
func aclsQuotasAndConfigsOverHTTP(t *testing.T, y *harness.Yakt, b *Broker) {
	const (
		aclsTool = "org.apache.kafka.tools.AclCommand"
		user     = "CN=a b,OU=c/d"
		acl      = `{"resourceType":"TOPIC","resourceName":"by-","patternType":"PREFIXED","principal":"User:` + user +
			`","operation":"WRITE","permissionType":"DENY"}`
	)
	tools := OpenToolbox(t)
	ofUser := "/v1/quotas?defaultClientId=true&user=" + url.QueryEscape(user)
	changes := []struct{ method, path, body, deletion, tool, args, shown string }{{
		"POST", "/v1/acls", acl, "/v1/acls?principal=" + url.QueryEscape("User:"+user),
		aclsTool, "--list --topic by-hand --resource-pattern-type match",
		"(principal=User:" + user + ", host=*, operation=WRITE, permissionType=DENY)",
	}, {
		"PATCH", ofUser, `{"quotas":{"producer_byte_rate":1024}}`, ofUser,
		configsTool, "--describe --entity-type users --entity-type clients",
		"user-principal '" + user + "', the default client-id are producer_byte_rate=1024.0",
	}, {
		"PATCH", "/v1/quotas?ip=2001:db8::1", `{"quotas":{"connection_creation_rate":7}}`, "/v1/quotas?ip=2001:db8::1",
		configsTool, "--describe --entity-type ips", "ip '2001:db8::1' are connection_creation_rate=7.0",
	}, {
		"PATCH", "/v1/cluster/configs", `{"configs":{"log.retention.ms":7777777}}`, "/v1/cluster/configs/log.retention.ms",
		configsTool, "--describe --all --broker 101", "DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.ms=7777777",
	}, {
		"PATCH", "/v1/brokers/101/configs", `{"configs":{"max.connections":888}}`, "/v1/brokers/101/configs/max.connections",
		configsTool, "--describe --all --broker 101", "DYNAMIC_BROKER_CONFIG:max.connections=888",
	}}
	for _, c := range changes {
		waitUntilShown := func(want bool) {
			harness.Eventually(t, runningTimeout, "the broker follows "+c.path, func() error {
				out := tools.MustRun(t, c.tool, strings.Fields("--bootstrap-server "+b.Addr+" "+c.args)...)
				if strings.Contains(out, c.shown) != want {
					return fmt.Errorf("want %q to be shown: %v\n%s", c.shown, want, out)
				}
				return nil
			})
		}
		callHTTP(t, y, c.method, c.path, c.body, nil)
		waitUntilShown(true)
		callHTTP(t, y, "DELETE", c.deletion, "", nil)
		waitUntilShown(false)
	}
}

// callHTTP sends a request to YAKt and decodes the response into a value, unless that is nil. The
// test fails if the status is not 2xx.
func callHTTP(t *testing.T, y *harness.Yakt, method, path, body string, into any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+y.Addr+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode/100 != 2 {
		t.Fatalf("%s %s: %d %s %v", method, path, response.StatusCode, text, err)
	}
	if into == nil {
		return
	}
	if err := json.Unmarshal(text, into); err != nil {
		t.Fatalf("%s %s: %v in %s", method, path, err, text)
	}
}
