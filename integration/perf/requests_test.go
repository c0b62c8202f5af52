package perf

import (
	"crypto/rand"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// The topics that all clients read.
const (
	filledTopics    = 1000
	partitionsOfOne = 10
)

// fill creates the topics that reads ask for.
func (c *cluster) fill(b *testing.B) {
	b.Helper()
	if c.filled {
		return
	}
	c.filled = true
	conn := c.dial(b)
	defer conn.Close()
	for from := 0; from < filledTopics; from += 100 {
		req := kmsg.NewPtrCreateTopicsRequest()
		for i := range 100 {
			req.Topics = append(req.Topics, newTopic(fmt.Sprintf("read-%04d", from+i), partitionsOfOne))
		}
		if _, err := create(conn, req); err != nil {
			b.Fatal(err)
		}
	}
}

// createSmallTopics creates topics with one partition and random names.
func (c *cluster) createSmallTopics(b *testing.B, count int) {
	b.Helper()
	conn := c.dial(b)
	defer conn.Close()
	for ; count > 0; count -= topicsPerRequest {
		req := kmsg.NewPtrCreateTopicsRequest()
		for range min(count, topicsPerRequest) {
			req.Topics = append(req.Topics, newTopic(rand.Text(), 1))
		}
		if _, err := create(conn, req); err != nil {
			b.Fatal(err)
		}
	}
}

// newTopic describes a topic with three replicas of each partition.
func newTopic(name string, partitions int32) kmsg.CreateTopicsRequestTopic {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, 3
	return topic
}

// create sends a CreateTopics request and fails if a topic was not created.
func create(conn *harness.Conn, req *kmsg.CreateTopicsRequest) (*kmsg.CreateTopicsResponse, error) {
	req.Version, req.TimeoutMillis = 7, 60_000
	answer, err := conn.RequestWithin(req, time.Minute) // Apache may need longer than the usual limit
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.CreateTopicsResponse)
	return resp, checkCreated(resp)
}

// checkCreated returns the error of the first topic that was not created.
func checkCreated(resp *kmsg.CreateTopicsResponse) error {
	for _, topic := range resp.Topics {
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			return fmt.Errorf("create %s: %w", topic.Topic, err)
		}
	}
	return nil
}

// createTopics returns a client that creates topics with one partition and random names.
//
// It decodes only its first response. Each lists all configs of its topics, and decoding those would take the
// processors from the controllers. The names are equally long, and so are all responses without an error.
func createTopics(each int) func(*testing.B, *cluster, int) request {
	return func(*testing.B, *cluster, int) request {
		size := 0
		return func(conn *harness.Conn) error {
			req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000}
			for range each {
				req.Topics = append(req.Topics, newTopic(rand.Text(), 1))
			}
			body, err := conn.Exchange(req)
			if err != nil || len(body) == size {
				return err
			}

			size = len(body)
			var resp kmsg.CreateTopicsResponse
			if err := harness.DecodeResponse(body, req, &resp); err != nil {
				return err
			}
			return checkCreated(&resp)
		}
	}
}

// alterPartitions returns a client that acts as the leader of a topic of its own. One of three
// replicas leaves the ISRs of all its partitions and returns, again and again.
func alterPartitions(count int32) func(*testing.B, *cluster, int) request {
	return func(b *testing.B, c *cluster, _ int) request {
		var isr []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR
		for _, s := range c.brokers {
			isr = append(isr, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: s.ID, BrokerEpoch: s.Epoch()})
		}
		partitions := make([]kmsg.AlterPartitionRequestTopicPartition, count)
		req := kmsg.NewPtrAlterPartitionRequest()
		req.Version, req.BrokerID, req.BrokerEpoch = 3, c.brokers[0].ID, c.brokers[0].Epoch()
		req.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: c.createLedByFirst(b, count), Partitions: partitions}}
		size := 3
		return func(conn *harness.Conn) error {
			size = 5 - size // 2, 3, 2, 3, …
			for i := range partitions {
				partitions[i].Partition, partitions[i].NewEpochISR = int32(i), isr[:size]
			}
			answer, err := conn.Request(req)
			if err != nil {
				return err
			}
			resp := answer.(*kmsg.AlterPartitionResponse)
			if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
				return err
			}
			for _, altered := range resp.Topics[0].Partitions {
				if err := kerr.ErrorForCode(altered.ErrorCode); err != nil {
					return err
				}
				partitions[altered.Partition].PartitionEpoch = altered.PartitionEpoch
			}
			return nil
		}
	}
}

// createLedByFirst creates a topic on the three brokers, and returns its id.
func (c *cluster) createLedByFirst(b *testing.B, partitions int32) [16]byte {
	conn := c.dial(b)
	defer conn.Close()
	topic := newTopic(rand.Text(), -1)
	topic.ReplicationFactor = -1
	for p := range partitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
			Partition: p, Replicas: []int32{c.brokers[0].ID, c.brokers[1].ID, c.brokers[2].ID},
		})
	}
	created, err := create(conn, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}})
	if err != nil {
		b.Fatal(err)
	}
	return created.Topics[0].TopicID
}

// heartbeats returns a client that acts as a further broker without partitions.
func heartbeats(b *testing.B, c *cluster, _ int) request {
	conn := c.dial(b)
	defer conn.Close()
	var incarnation, dir [16]byte
	rand.Read(incarnation[:])
	rand.Read(dir[:])
	c.registered++
	id := 1000 + c.registered
	addr := fmt.Sprint("127.0.0.1:", 20000+id) // as for a fake broker, nothing listens there
	answer, err := conn.Request(harness.Registration(c.ClusterID, id, addr, incarnation, dir))
	if err != nil {
		b.Fatal(err)
	}
	registered := answer.(*kmsg.BrokerRegistrationResponse)
	if err := kerr.ErrorForCode(registered.ErrorCode); err != nil {
		b.Fatal(err)
	}
	req := harness.Heartbeat(id, registered.BrokerEpoch)
	return repeated(b, c, false, req, func(resp kmsg.Response) error {
		if resp.(*kmsg.BrokerHeartbeatResponse).IsFenced {
			return errors.New("the broker is fenced")
		}
		return nil
	})
}

func metadataOfOne(b *testing.B, c *cluster, i int) request { return metadata(b, c, i, 1) }
func metadataOfAll(b *testing.B, c *cluster, _ int) request { return metadata(b, c, 0, filledTopics) }

// metadata returns a client that reads one topic, or all.
func metadata(b *testing.B, c *cluster, first, topics int) request {
	c.fill(b)
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	if topics == 1 {
		name := fmt.Sprintf("read-%04d", first)
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	}
	return repeated(b, c, true, req, func(resp kmsg.Response) error {
		found := 0
		for _, topic := range resp.(*kmsg.MetadataResponse).Topics {
			found += len(topic.Partitions)
		}
		return exactly(found, topics*partitionsOfOne)
	})
}

func describeOne(b *testing.B, c *cluster, i int) request {
	return describe(b, c, partitionsOfOne, fmt.Sprintf("read-%04d", i))
}

func describeAll(b *testing.B, c *cluster, _ int) request {
	return describe(b, c, 2000) // the default size of a page
}

// describe returns a client that describes the named topics, or the first page of all. The response
// has so many partitions.
func describe(b *testing.B, c *cluster, partitions int, names ...string) request {
	c.fill(b)
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
	}
	return repeated(b, c, true, req, func(resp kmsg.Response) error {
		found := 0
		for _, topic := range resp.(*kmsg.DescribeTopicPartitionsResponse).Topics {
			found += len(topic.Partitions)
		}
		return exactly(found, partitions)
	})
}

func exactly(found, want int) error {
	if found != want {
		return fmt.Errorf("%d partitions instead of %d", found, want)
	}
	return nil
}

// repeated waits until the response to req passes the check. The returned client then repeats the
// request. It compares only the length of the response, because decoding would take longer than the
// server needs.
func repeated(b *testing.B, c *cluster, reads bool, req kmsg.Request, check func(kmsg.Response) error) request {
	b.Helper()
	size := 0
	harness.Eventually(b, time.Minute, kmsg.NameForKey(req.Key()), func() error {
		conn, err := c.Login.Connect(b.Context(), c.addr(reads), "perf")
		if err != nil {
			return err
		}
		defer conn.Close()
		resp, err := conn.Request(req)
		if err != nil {
			return err
		}
		if err := check(resp); err != nil {
			return err
		}
		body, err := conn.Exchange(req)
		size = len(body)
		return err
	})
	return func(conn *harness.Conn) error {
		body, err := conn.Exchange(req)
		if err == nil && len(body) != size {
			err = fmt.Errorf("%s: %d bytes after a response of %d", kmsg.NameForKey(req.Key()), len(body), size)
		}
		return err
	}
}
