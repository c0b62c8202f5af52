package http

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

const (
	webClients   = 64 // parallel HTTP clients
	kafkaClients = 4  // parallel Kafka clients beside them
)

// TestManyKafkaAndHTTPClientsGetResponses checks that all requests succeed and all acknowledged
// changes exist.
func TestManyKafkaAndHTTPClientsGetResponses(t *testing.T) {
	tier.Gate(t)
	l := newLoad(t)
	l.run(3000)
	l.check()
	if len(l.created) == 0 || l.kafka.Load() == 0 {
		t.Errorf("%d topics created by HTTP and %d Kafka requests, want some of both", len(l.created), l.kafka.Load())
	}
	t.Log(l)
}

// BenchmarkManyClientsOfBothKinds measures 64 HTTP clients with one request at a time each. A
// quarter of the requests creates a topic. The others add partitions, allocate producer ids, fence
// brokers and read. Meanwhile Kafka clients create and delete topics and request metadata.
//
//	go test ./integration/http -run xxx -bench ManyClients -benchtime 20000x
func BenchmarkManyClientsOfBothKinds(b *testing.B) {
	l := newLoad(b)
	b.ResetTimer()
	l.run(b.N)
	b.StopTimer()
	l.check()
	b.ReportMetric(float64(b.N)/l.took.Seconds(), "requests/s")
	b.ReportMetric(float64(len(l.writes))/l.took.Seconds(), "writes/s")
	b.ReportMetric(float64(l.kafka.Load())/l.took.Seconds(), "kafka-requests/s")
	b.ReportMetric(milliseconds(l.writes, 0.5), "write-p50-ms")
	b.ReportMetric(milliseconds(l.writes, 0.99), "write-p99-ms")
	b.ReportMetric(milliseconds(l.reads, 0.5), "read-p50-ms")
	b.ReportMetric(milliseconds(l.reads, 0.99), "read-p99-ms")
	b.ReportMetric(float64(l.errors.Load()), "errors")
}

// load runs many clients against one server and collects their results.
type load struct {
	t      testing.TB
	y      *harness.Yakt
	web    *http.Client
	topics atomic.Int64 // create_topic requests so far, for unique names
	kafka  atomic.Int64 // requests of the Kafka clients
	errors atomic.Int64
	took   time.Duration

	mu            sync.Mutex
	reads, writes []time.Duration
	created       map[string]int            // topics created by HTTP, with their first number of partitions
	added         map[string]map[int32]bool // partitions added to each topic
	blocks        map[int64]bool            // first producer id of each block
	kept          map[string]bool           // topics that Kafka clients created and did not delete
}

func newLoad(t testing.TB) *load {
	transport := &http.Transport{MaxIdleConnsPerHost: webClients}
	t.Cleanup(transport.CloseIdleConnections)
	l := &load{
		t: t, y: harness.StartYakt(t), web: &http.Client{Transport: transport},
		created: map[string]int{}, added: map[string]map[int32]bool{},
		blocks: map[int64]bool{}, kept: map[string]bool{},
	}
	registerBrokers(t, l.y, 101, 102, 103)
	for i := range webClients {
		registerBrokers(t, l.y, 200+i)
	}
	// Brokers in controlled shutdown get no partitions, so fencing them later changes no leaders.
	for i := range webClients {
		body := fmt.Sprintf(`{"brokerId":%d,"inControlledShutdown":true}`, 200+i)
		must[any](t, l.y, "PUT", "/broker_registration_change", body)
	}
	return l
}

func (l *load) String() string {
	seconds := l.took.Seconds()
	return fmt.Sprintf("%.0f HTTP requests/s, %.0f Kafka requests/s, %d errors; "+
		"reads p50 %.1f ms, p99 %.1f ms; writes p50 %.1f ms, p99 %.1f ms",
		float64(len(l.reads)+len(l.writes))/seconds, float64(l.kafka.Load())/seconds, l.errors.Load(),
		milliseconds(l.reads, 0.5), milliseconds(l.reads, 0.99),
		milliseconds(l.writes, 0.5), milliseconds(l.writes, 0.99))
}

// milliseconds returns a quantile of the durations.
func milliseconds(all []time.Duration, quantile float64) float64 {
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return float64(all[int(quantile*float64(len(all)-1))].Microseconds()) / 1000
}

// run sends a number of HTTP requests. The Kafka clients run until these are done.
func (l *load) run(requests int) {
	ctx, cancel := context.WithCancel(l.t.Context())
	defer cancel()
	var web, kafka sync.WaitGroup
	for i := range kafkaClients {
		kafka.Go(func() { l.kafkaClient(ctx, i) })
	}
	var left atomic.Int64
	left.Store(int64(requests))
	began := time.Now()
	for i := range webClients {
		web.Go(func() {
			c := webClient{load: l, id: i, rnd: rand.New(rand.NewPCG(testenv.Seed(), uint64(i)))}
			for left.Add(-1) >= 0 {
				c.request(ctx)
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			l.reads, l.writes = append(l.reads, c.reads...), append(l.writes, c.writes...)
		})
	}
	web.Wait()
	l.took = time.Since(began)
	cancel()
	kafka.Wait()
}

func (l *load) fail(format string, args ...any) {
	l.errors.Add(1)
	l.t.Errorf(format, args...)
}

// webClient is an HTTP client that sends one request at a time.
type webClient struct {
	*load
	id            int
	rnd           *rand.Rand
	since         int64
	fenced        bool
	reads, writes []time.Duration
}

// request sends a random request.
func (c *webClient) request(ctx context.Context) {
	topic := fmt.Sprintf("web-%d", c.rnd.Int64N(c.topics.Load()+1))
	switch n := c.rnd.IntN(100); {
	case n < 25:
		name, partitions := fmt.Sprintf("web-%d", c.topics.Add(1)), 1+c.rnd.IntN(3)
		body := fmt.Sprintf(`{"name":%q,"numPartitions":%d,"replicationFactor":2}`, name, partitions)
		if c.send(ctx, "POST", "/create_topic", body, nil) == 201 {
			c.mu.Lock()
			c.created[name] = partitions
			c.mu.Unlock()
		}
	case n < 35:
		var answer struct{ PartitionID int32 }
		if c.send(ctx, "POST", "/create_partition", fmt.Sprintf(`{"topicName":%q}`, topic), &answer) == 201 {
			c.mu.Lock()
			if c.added[topic] == nil {
				c.added[topic] = map[int32]bool{}
			}
			if c.added[topic][answer.PartitionID] {
				c.fail("partition %d of %s was created twice", answer.PartitionID, topic)
			}
			c.added[topic][answer.PartitionID] = true
			c.mu.Unlock()
		}
	case n < 40:
		var answer struct{ ProducerIDStart int64 }
		if c.send(ctx, "POST", "/register_producer/101", "", &answer) == 200 {
			c.mu.Lock()
			if c.blocks[answer.ProducerIDStart] {
				c.fail("producer ids from %d were allocated twice", answer.ProducerIDStart)
			}
			c.blocks[answer.ProducerIDStart] = true
			c.mu.Unlock()
		}
	case n < 50: // each client has its own broker and must read its own change
		c.fenced = !c.fenced
		body := fmt.Sprintf(`{"brokerId":%d,"fenced":%v}`, 200+c.id, c.fenced)
		c.send(ctx, "PUT", "/broker_registration_change", body, nil)
		var broker struct{ Fenced bool }
		if c.send(ctx, "GET", fmt.Sprintf("/get_broker/%d", 200+c.id), "", &broker); broker.Fenced != c.fenced {
			c.fail("broker %d: fenced is %v, want %v", 200+c.id, broker.Fenced, c.fenced)
		}
	case n < 70:
		c.send(ctx, "GET", "/get_topic/"+topic, "", nil)
	case n < 80:
		c.send(ctx, "GET", "/get_partitions?topic="+topic, "", nil)
	case n < 85:
		c.send(ctx, "GET", "/get_producer_ids", "", nil)
	default:
		var answer struct {
			Timestamp int64
			More      bool
		}
		if c.since == 0 {
			c.since = time.Now().UnixMilli() // read only new changes, because a full image would dominate
		}
		if c.send(ctx, "GET", fmt.Sprintf("/client_mgmt/%d?limit=100", c.since), "", &answer) == 200 {
			c.since = answer.Timestamp
		}
	}
}

// send sends one request, measures it and returns the status. A topic that does not exist yet is
// no error.
func (c *webClient) send(ctx context.Context, method, path, body string, into any) int {
	began := time.Now()
	a, err := ask(ctx, c.web, method, "http://"+c.y.Addr+path, body)
	took := time.Since(began)
	if method == "GET" {
		c.reads = append(c.reads, took)
	} else {
		c.writes = append(c.writes, took)
	}
	switch {
	case err != nil:
		c.fail("%s %s: %v", method, path, err)
		return 0
	case a.Status == 404 && strings.Contains(string(a.Body), "UNKNOWN_TOPIC_OR_PARTITION"):
	case a.Status/100 != 2:
		c.fail("%s %s %s: %v", method, path, body, a)
	case into != nil:
		if err := json.Unmarshal(a.Body, into); err != nil {
			c.fail("%s %s: %v in %s", method, path, err, a.Body)
		}
	}
	return a.Status
}

// kafkaClient creates topics, deletes every other one, and requests metadata of topics created by
// HTTP. It uses a raw connection, because a client library would connect to the brokers, which do
// not exist.
func (l *load) kafkaClient(ctx context.Context, id int) {
	conn, err := harness.DialKafka(ctx, l.y.Addr, fmt.Sprintf("kafka-%d", id))
	if err != nil {
		l.fail("connect a Kafka client: %v", err)
		return
	}
	defer conn.Close()
	for n := 0; ctx.Err() == nil; n++ {
		name := fmt.Sprintf("kafka-%d-%d", id, n)
		create := kmsg.NewPtrCreateTopicsRequest()
		create.SetVersion(7)
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 2, 2
		create.Topics = append(create.Topics, topic)
		created, ok := kafkaRequest[*kmsg.CreateTopicsResponse](l, conn, create)
		if !ok {
			return
		}
		if code := created.Topics[0].ErrorCode; code != 0 {
			l.fail("create %s: error %d", name, code)
		}
		if n%2 == 0 {
			remove := kmsg.NewPtrDeleteTopicsRequest()
			remove.SetVersion(6)
			remove.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
			resp, ok := kafkaRequest[*kmsg.DeleteTopicsResponse](l, conn, remove)
			if ok && resp.Topics[0].ErrorCode != 0 {
				l.fail("delete %s: error %d", name, resp.Topics[0].ErrorCode)
			}
		} else {
			l.mu.Lock()
			l.kept[name] = true
			l.mu.Unlock()
		}
		web := fmt.Sprintf("web-%d", 1+n)
		look := kmsg.NewPtrMetadataRequest()
		look.SetVersion(12)
		look.Topics = []kmsg.MetadataRequestTopic{{Topic: &web}}
		if resp, ok := kafkaRequest[*kmsg.MetadataResponse](l, conn, look); ok {
			if code := resp.Topics[0].ErrorCode; code != 0 && code != kerr.UnknownTopicOrPartition.Code {
				l.fail("metadata of %s: error %d", web, code)
			}
		}
	}
}

// kafkaRequest sends one Kafka request. If it fails, it fails the test and returns false.
func kafkaRequest[R kmsg.Response](l *load, conn *harness.Conn, req kmsg.Request) (resp R, ok bool) {
	l.kafka.Add(1)
	got, err := conn.Request(req)
	if err != nil {
		l.fail("%s: %v", kmsg.NameForKey(req.Key()), err)
		return resp, false
	}
	return got.(R), true
}

// check compares the acknowledged changes with the metadata.
func (l *load) check() {
	l.t.Helper()
	m := l.y.MustMetadata(l.t)
	for name, partitions := range l.created {
		topic, _ := m.Topic(name)
		if len(topic.Partitions) != partitions+len(l.added[name]) {
			l.fail("topic %s has %d partitions, want %d created and %d added",
				name, len(topic.Partitions), partitions, len(l.added[name]))
		}
	}
	for name := range l.kept {
		if topic, _ := m.Topic(name); len(topic.Partitions) != 2 {
			l.fail("topic %s is %+v, want 2 partitions", name, topic)
		}
	}
	ids := must[struct{ NextProducerID int64 }](l.t, l.y, "GET", "/get_producer_ids", "")
	if ids.NextProducerID != int64(1000*len(l.blocks)) {
		l.fail("the next producer id is %d after %d blocks of 1000", ids.NextProducerID, len(l.blocks))
	}
}
