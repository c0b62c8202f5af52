package clients

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestUnreadResponsesTakeBoundedMemory has many clients that request much and read nothing.
// Meanwhile a broker's heartbeats and another client's create must succeed.
func TestUnreadResponsesTakeBoundedMemory(t *testing.T) {
	tier.Gate(t)
	testUnreadResponses(t, greedyLoad{topics: 5, kafkaClients: 120, webClients: 60, memoryLimit: 300 << 20})
}

// TestUnreadResponsesOfAllAdmittedClientsTakeBoundedMemory has as many clients as the controller admits, and a larger cluster.
func TestUnreadResponsesOfAllAdmittedClientsTakeBoundedMemory(t *testing.T) {
	tier.Soak(t, "load")
	testUnreadResponses(t, greedyLoad{topics: 25, kafkaClients: 4096, webClients: 600, memoryLimit: 1 << 30})
}

// greedyLoad is the size of a test with clients that read nothing.
type greedyLoad struct {
	topics, kafkaClients, webClients int
	memoryLimit                      int64 // in bytes
}

func testUnreadResponses(t *testing.T, load greedyLoad) {
	y := withProperties(t, "max.connections=4200")
	if _, err := y.Process().PeakResidentBytes(); errors.Is(err, os.ErrNotExist) {
		tier.Lacks(t, tier.Feature, "the memory figures of Linux")
	}
	broker := harness.StartFakeBroker(t, y, 101)
	epoch := largeCluster(t, y, load.topics)
	t.Logf("%d topics: %d MiB at most", load.topics, peakMiB(t, y))

	requests := greedyRequests(y.ClusterID, epoch)
	var answered sync.WaitGroup
	for i := range load.kafkaClients {
		req := requests[i%len(requests)](int64(i))
		frame := kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
		conn := openConn(t, y)
		answered.Go(func() { sendOnly(conn, append(frame, frame...)) })
	}
	for i := range load.webClients {
		path := []string{"/broker_mgmt/1", "/client_mgmt/1", "/get_metadata", "/get_topic/large-0"}[i%4]
		conn := openConn(t, y)
		answered.Go(func() { sendOnly(conn, []byte("GET "+path+" HTTP/1.1\r\nHost: localhost\r\n\r\n")) })
	}
	for i := range 3 {
		createTopic(t, y, fmt.Sprint("during-", i))
	}
	answered.Wait()
	createTopic(t, y, "after")
	if err := broker.Err(); err != nil {
		t.Errorf("the broker's latest heartbeat failed: %v", err)
	}
	if !inService(t, y, broker.ID) {
		t.Error("the broker is fenced")
	}
	t.Logf("%d Kafka and %d HTTP clients: %d MiB at most", load.kafkaClients, load.webClients, peakMiB(t, y))
	if os.Getenv("YAKT_TEST_RACE") != "" {
		return // the race detector needs memory of its own
	}
	if peak := peakMiB(t, y); peak > load.memoryLimit>>20 {
		t.Errorf("the controller had %d MiB resident, want at most %d", peak, load.memoryLimit>>20)
	}
}

// inService reports whether clients see the broker. It asks for no topics.
func inService(t *testing.T, y *harness.Yakt, broker int32) bool {
	t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = 12, []kmsg.MetadataRequestTopic{}
	resp, err := dial(t, y).Request(req)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(resp.(*kmsg.MetadataResponse).Brokers, func(b kmsg.MetadataResponseBroker) bool {
		return b.NodeID == broker
	})
}

func peakMiB(t *testing.T, y *harness.Yakt) int64 {
	t.Helper()
	peak, err := y.Process().PeakResidentBytes()
	if err != nil {
		t.Fatal(err)
	}
	return peak >> 20
}

// largeCluster creates topics of 9,900 partitions and returns the leader epoch.
func largeCluster(t *testing.T, y *harness.Yakt, topics int) int32 {
	t.Helper()
	conn := dial(t, y)
	for i := range topics {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = fmt.Sprint("large-", i), harness.LargePartitions, 1
		create(t, conn, topic)
	}
	return int32(y.MustMetadata(t).Epoch)
}

func createTopic(t *testing.T, y *harness.Yakt, name string) {
	t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
	conn := dial(t, y)
	start := time.Now()
	create(t, conn, topic)
	t.Logf("created %s after %v", name, time.Since(start).Round(time.Millisecond))
}

func create(t *testing.T, conn *harness.Conn, topic kmsg.CreateTopicsRequestTopic) {
	t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis, req.Topics = 7, 30_000, []kmsg.CreateTopicsRequestTopic{topic}
	resp, err := conn.Request(req)
	if err != nil {
		t.Fatalf("create %s: %v", topic.Topic, err)
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode); err != nil {
		t.Fatalf("create %s: %v", topic.Topic, err)
	}
}

// greedyRequests returns requests with small bodies and large responses. The argument selects a
// part of the log.
func greedyRequests(cluster string, epoch int32) []func(n int64) kmsg.Request {
	const most = 8 << 20
	return []func(int64) kmsg.Request{
		func(n int64) kmsg.Request {
			req := harness.FetchMetadata(cluster, -1, epoch, 20+n*997%(harness.LargePartitions*8), epoch)
			req.MaxBytes = most
			return req
		},
		func(int64) kmsg.Request {
			req := kmsg.NewPtrMetadataRequest()
			req.Version = 12
			return req
		},
		func(int64) kmsg.Request {
			req := kmsg.NewPtrDescribeTopicPartitionsRequest()
			req.ResponsePartitionLimit = 2000
			return req
		},
	}
}

// openConn opens a connection that the test closes at its end. Its buffer is small, so that the
// response stays at the controller instead of the kernel.
func openConn(t *testing.T, y *harness.Yakt) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", y.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.(*net.TCPConn).SetReadBuffer(4 << 10); err != nil {
		t.Fatal(err)
	}
	return conn
}

// sendOnly sends a request and returns when the response has begun or the connection has ended. It
// reads nothing more.
func sendOnly(conn net.Conn, request []byte) {
	if _, err := conn.Write(request); err == nil {
		var first [4]byte
		_, _ = io.ReadFull(conn, first[:])
	}
}
