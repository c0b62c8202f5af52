package http

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
)

// acknowledged holds the changes that the server has confirmed.
type acknowledged struct {
	mu         sync.Mutex
	topics     map[string]createdTopic
	partitions map[string]int32 // the last created partition of each topic
	brokers    map[int32]int64  // broker epochs
	blocks     map[int64]bool   // first producer id of each block
	nextID     int64
	offset     int64
	requests   int
	cutOff     int // requests without a response
}

type createdTopic struct {
	id         string
	partitions int32
}

// TestAcknowledgedHTTPChangesSurviveAKill kills the server several times while clients make
// changes. After each restart it checks that all acknowledged changes exist.
func TestAcknowledgedHTTPChangesSurviveAKill(t *testing.T) {
	t.Parallel()
	const kills, clients = 5, 8
	rnd := rand.New(rand.NewPCG(testenv.Seed(), 1))
	y := harness.StartYakt(t, "--config", propertiesFile(t, "metadata.log.max.record.bytes.between.snapshots=20000"))
	acked := &acknowledged{
		topics: map[string]createdTopic{}, partitions: map[string]int32{},
		brokers: map[int32]int64{}, blocks: map[int64]bool{},
	}
	registerBrokers(t, y, 101, 102)
	for kill := range kills {
		enough := acked.requests + 20 + rnd.IntN(60)
		ctx, cancel := context.WithTimeout(t.Context(), webTimeout)
		reached := make(chan struct{})
		var once, running = sync.Once{}, sync.WaitGroup{}
		for client := range clients {
			transport := &http.Transport{}
			web := &http.Client{Transport: transport}
			running.Go(func() {
				defer transport.CloseIdleConnections()
				for n := 0; acked.send(ctx, t, web, y.Addr, fmt.Sprintf("%d-%d-%d", kill, client, n), client, n); n++ {
					if acked.count() >= enough {
						once.Do(func() { close(reached) })
					}
				}
			})
		}
		select {
		case <-reached: // other requests are still in flight
		case <-ctx.Done():
			t.Errorf("only %d of %d changes were acknowledged in time", acked.count(), enough)
		}
		y.Kill()
		running.Wait()
		cancel()
		y.Start(t)
		acked.check(t, y)
		if t.Failed() {
			return
		}
	}
	t.Logf("%d acknowledged changes survived %d kills; %d requests were cut off", acked.requests, kills, acked.cutOff)
}

func (acked *acknowledged) count() int {
	acked.mu.Lock()
	defer acked.mu.Unlock()
	return acked.requests
}

// send makes the nth change of a client and records the response. Without one it returns false.
func (acked *acknowledged) send(
	ctx context.Context, t *testing.T, web *http.Client, addr, name string, client, n int,
) bool {
	topic := "topic-" + name
	broker := int32(200 + 10*client + n%10)
	var method, path, body string
	switch n % 4 {
	case 0:
		method, path = "POST", "/create_topic"
		body = fmt.Sprintf(`{"name":%q,"numPartitions":%d,"replicationFactor":2}`, topic, 1+n%3)
	case 1:
		topic = fmt.Sprintf("topic-%s-%d", name[:len(name)-len(fmt.Sprint(n))-1], n-1)
		method, path = "POST", "/create_partition"
		body = fmt.Sprintf(`{"topicName":%q,"replicas":[101,102]}`, topic)
	case 2:
		method, path = "POST", "/register_producer/101"
	case 3:
		method, path = "POST", "/register_broker"
		body = fmt.Sprintf(`{"brokerId":%d,"brokerHost":"h%s","brokerPort":9}`, broker, name)
	}
	a, err := ask(ctx, web, method, "http://"+addr+path, body)
	acked.mu.Lock()
	defer acked.mu.Unlock()
	if err != nil {
		acked.cutOff++
		return false
	}
	if a.Status/100 != 2 {
		t.Errorf("%s %s: %v", path, body, a)
		return false
	}
	var answered struct {
		TopicID         string
		PartitionID     int32
		BrokerEpoch     int64
		ProducerIDStart int64
		ProducerIDLen   int64
		Offset          int64
	}
	if err := json.Unmarshal(a.Body, &answered); err != nil {
		t.Errorf("%s: %v in %s", path, err, a.Body)
	}
	acked.requests++
	acked.offset = max(acked.offset, answered.Offset)
	switch n % 4 {
	case 0:
		acked.topics[topic] = createdTopic{answered.TopicID, int32(1 + n%3)}
	case 1:
		acked.partitions[topic] = answered.PartitionID
	case 2:
		if acked.blocks[answered.ProducerIDStart] {
			t.Errorf("producer ids from %d were allocated twice", answered.ProducerIDStart)
		}
		acked.blocks[answered.ProducerIDStart] = true
		acked.nextID = max(acked.nextID, answered.ProducerIDStart+answered.ProducerIDLen)
	case 3:
		acked.brokers[broker] = max(acked.brokers[broker], answered.BrokerEpoch)
	}
	return true
}

// check compares the acknowledged changes with the metadata.
func (acked *acknowledged) check(t *testing.T, y *harness.Yakt) {
	t.Helper()
	m := y.MustMetadata(t)
	if m.Offset < acked.offset {
		t.Errorf("the metadata ends at offset %d, offset %d was acknowledged", m.Offset, acked.offset)
	}
	topics := map[string]harness.Topic{}
	for _, topic := range m.Topics {
		topics[topic.Name] = topic
		for i, partition := range topic.Partitions {
			if partition.PartitionID != int32(i) || len(partition.Replicas) != 2 {
				t.Errorf("topic %+v is incomplete", topic)
			}
		}
	}
	for name, created := range acked.topics {
		topic := topics[name]
		most := created.partitions + 1 // the response to create_partition may be lost
		if n := int32(len(topic.Partitions)); topic.TopicID != created.id || n < created.partitions || n > most {
			t.Errorf("topic %s is %+v, acknowledged was %+v", name, topic, created)
		}
	}
	for name, partition := range acked.partitions {
		if n := int32(len(topics[name].Partitions)); n != partition+1 {
			t.Errorf("topic %s has %d partitions, partition %d was acknowledged", name, n, partition)
		}
	}
	brokers := map[int32]harness.Broker{}
	for _, b := range m.Brokers {
		brokers[b.BrokerID] = b
	}
	for id, epoch := range acked.brokers {
		if b, ok := brokers[id]; !ok || b.BrokerEpoch < epoch || b.Fenced {
			t.Errorf("broker %d is %+v, epoch %d was acknowledged", id, b, epoch)
		}
	}
	ids := must[struct{ NextProducerID int64 }](t, y, "GET", "/get_producer_ids", "")
	if ids.NextProducerID < acked.nextID {
		t.Errorf("the next producer id is %d, but %d is already allocated", ids.NextProducerID, acked.nextID-1)
	}
}
