package http

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

// kafkaMetadata returns the metadata from a new Kafka client, because an older one has a cache.
func kafkaMetadata(t testing.TB, y *harness.Yakt, topics ...string) kadm.Metadata {
	t.Helper()
	client, ctx := admin(t, y)
	defer client.Close()
	m, err := client.Metadata(ctx, topics...)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// admin returns a Kafka admin client that is connected to the controller.
func admin(t testing.TB, y *harness.Yakt) (*kadm.Client, context.Context) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(y.Addr), kgo.ClientID("kafka"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(t.Context(), webTimeout)
	t.Cleanup(cancel)
	return kadm.NewClient(client), ctx
}

// idText returns a topic id in base64, as in HTTP responses and Kafka's tools.
func idText(id kadm.TopicID) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// topicAnswer is the response of GET /get_topic.
type topicAnswer struct {
	Name       string
	TopicID    string
	Partitions []struct {
		PartitionID int32
		Leader      int32
		LeaderEpoch int32
		Replicas    []int32
		ISR         []int32
	}
}

func TestKafkaShowsChangesOverHTTP(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	client, ctx := admin(t, y)
	registerBrokers(t, y, 101, 102)
	m := kafkaMetadata(t, y)
	if ids := m.Brokers.NodeIDs(); !slices.Equal(ids, []int32{1, 101, 102}) {
		t.Errorf("nodes %v", ids)
	}
	for _, b := range m.Brokers {
		if b.NodeID == 101 && (b.Host != "127.0.0.1" || b.Port != 20101 || b.Rack != nil) {
			t.Errorf("broker %+v", b)
		}
	}
	created := must[struct{ TopicID string }](t, y, "POST", "/create_topic",
		`{"name":"orders","numPartitions":2,"replicationFactor":2}`)
	check := func(partitions int) kadm.TopicDetail {
		t.Helper()
		topics := kafkaMetadata(t, y).Topics
		orders := topics["orders"]
		if len(topics) != 1 || len(orders.Partitions) != partitions || idText(orders.ID) != created.TopicID {
			t.Errorf("topics %+v, want only orders with id %s and %d partitions", topics, created.TopicID, partitions)
		}
		return orders
	}
	check(2)
	must[any](t, y, "POST", "/create_partition", `{"topicName":"orders","replicas":[102,101]}`)
	orders := check(3)
	replicas := []int32{102, 101}
	p := orders.Partitions[2]
	if p.Leader != 102 || !slices.Equal(p.Replicas, replicas) || !slices.Equal(p.ISR, replicas) {
		t.Errorf("partition %+v, want leader 102 and replicas %v, all in sync", p, replicas)
	}
	must[any](t, y, "PUT", "/broker_registration_change", `{"brokerId":102,"fenced":true}`)
	for _, p := range check(3).Partitions {
		if p.Leader != 101 || !slices.Equal(p.ISR, []int32{101}) {
			t.Errorf("partition %+v, want only 101 in sync after broker 102 is fenced", p)
		}
	}
	must[any](t, y, "PUT", "/delete_broker/102", "")
	if m = kafkaMetadata(t, y); !slices.Equal(m.Brokers.NodeIDs(), []int32{1, 101}) {
		t.Errorf("nodes %v", m.Brokers.NodeIDs())
	}
	if _, err := client.CreateTopic(ctx, 1, 1, nil, "orders"); !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("create the topic again by Kafka: %v", err)
	}
}

func TestHTTPShowsChangesOverKafka(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, harness.ListController)
	broker := harness.StartFakeBroker(t, y, 101)
	client, ctx := admin(t, y)
	retention := map[string]*string{"retention.ms": kadm.StringPtr("1000")}
	created, err := client.CreateTopic(ctx, 2, 1, retention, "orders")
	if err != nil {
		t.Fatal(err)
	}
	orders := must[topicAnswer](t, y, "GET", "/get_topic/orders", "")
	if orders.TopicID != idText(created.ID) || len(orders.Partitions) != 2 || orders.Partitions[1].Leader != 101 {
		t.Errorf("GET /get_topic returned %+v, Kafka created %+v", orders, created)
	}
	a, err := ask(ctx, nil, "POST", "http://"+y.Addr+"/create_topic", `{"name":"orders"}`)
	if err != nil || a.Status != 409 {
		t.Errorf("create the topic again by HTTP: %v %v", a, err)
	}
	b := must[struct {
		Fenced        bool
		IncarnationID string
		EndPoints     []struct{ Port int }
		LogDirs       []string
	}](t, y, "GET", "/get_broker/101", "")
	if b.Fenced || b.IncarnationID == noIncarnation || len(b.LogDirs) != 1 {
		t.Errorf("broker %+v, want it unfenced with an incarnation and one log directory", b)
	}
	if len(b.EndPoints) != 1 || b.EndPoints[0].Port != 20101 {
		t.Errorf("endpoints %+v, want port 20101", b.EndPoints)
	}
	// HTTP cannot take the id of a running broker.
	registration := `{"brokerId":101,"brokerHost":"h","brokerPort":1}`
	a, err = ask(ctx, nil, "POST", "http://"+y.Addr+"/register_broker", registration)
	if err != nil || a.Status != 409 || !strings.Contains(string(a.Body), "DUPLICATE_BROKER_REGISTRATION") {
		t.Errorf("register a running broker by HTTP: %v %v", a, err)
	}
	first := must[struct{ ProducerIDStart, ProducerIDLen int64 }](t, y, "POST", "/register_producer/101", "")
	second := must[struct{ ProducerIDStart, ProducerIDLen int64 }](t, y, "POST", "/register_producer/101", "")
	if second.ProducerIDStart != first.ProducerIDStart+first.ProducerIDLen {
		t.Errorf("producer id blocks %+v and %+v are not adjacent", first, second)
	}
	if deleted, err := client.DeleteTopics(ctx, "orders"); err != nil || deleted["orders"].Err != nil {
		t.Fatalf("delete the topic: %v, %+v", err, deleted)
	}
	if a, err := ask(ctx, nil, "GET", "http://"+y.Addr+"/get_topic/orders", ""); err != nil || a.Status != 404 {
		t.Errorf("read the deleted topic: %v %v", a, err)
	}
	if err := broker.Err(); err != nil {
		t.Errorf("the broker failed: %v", err)
	}
}

// noIncarnation is the incarnation id of a broker that was registered over HTTP.
const noIncarnation = "AAAAAAAAAAAAAAAAAAAAAA"

// TestBrokerReplacesAnHTTPRegistration starts a broker with an id that was registered over HTTP.
func TestBrokerReplacesAnHTTPRegistration(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	registerBrokers(t, y, 101)
	must[any](t, y, "POST", "/create_topic", `{"name":"orders"}`)
	harness.StartFakeBroker(t, y, 101)
	harness.Eventually(t, webTimeout, "the real broker unfenced", func() error {
		b := must[struct {
			Fenced        bool
			IncarnationID string
		}](t, y, "GET", "/get_broker/101", "")
		if b.Fenced || b.IncarnationID == noIncarnation {
			return fmt.Errorf("broker %+v", b)
		}
		return nil
	})
}

// TestHTTPBrokersHaveNoSession restarts the controller and waits until the session of a
// silent broker has expired. A broker registered over HTTP has no session and stays unfenced.
func TestHTTPBrokersHaveNoSession(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--config", propertiesFile(t, "broker.session.timeout.ms=500"))
	registerBrokers(t, y, 101)
	silent := harness.StartFakeBroker(t, y, 102)
	silent.Stop()
	y.Kill()
	y.Start(t)
	harness.Eventually(t, webTimeout, "the silent broker fenced", func() error {
		m, err := y.Metadata()
		if err == nil && m.Unfenced(102) {
			err = errors.New("broker 102 is unfenced")
		}
		return err
	})
	if m := y.MustMetadata(t); !m.Unfenced(101) {
		t.Errorf("brokers %+v, want 101 unfenced", m.Brokers)
	}
}

// TestKafkaAndHTTPShowEachOthersTopics creates topics by HTTP and by Kafka. Each side must see the
// topic of the other side right after the response.
func TestKafkaAndHTTPShowEachOthersTopics(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	registerBrokers(t, y, 101, 102, 103)
	client, ctx := admin(t, y)
	for i := range 20 {
		byHTTP, byKafka := fmt.Sprintf("http-%d", i), fmt.Sprintf("kafka-%d", i)
		must[any](t, y, "POST", "/create_topic", fmt.Sprintf(`{"name":%q,"numPartitions":%d}`, byHTTP, 1+i%3))
		if topic := kafkaMetadata(t, y, byHTTP).Topics[byHTTP]; topic.Err != nil || len(topic.Partitions) != 1+i%3 {
			t.Fatalf("%s: %+v", byHTTP, topic)
		}
		if _, err := client.CreateTopic(ctx, int32(1+i%3), 2, nil, byKafka); err != nil {
			t.Fatal(err)
		}
		if topic := must[topicAnswer](t, y, "GET", "/get_topic/"+byKafka, ""); len(topic.Partitions) != 1+i%3 {
			t.Fatalf("%s: %+v", byKafka, topic)
		}
	}
}
