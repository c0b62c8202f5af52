package shadow

// This file plays Apache's controllers. Only the shadow knows their addresses, so each request that they record is its own.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

const loopback = "127.0.0.1"

// fakeQuorum has some voters and one broker, each with a listener.
type fakeQuorum struct {
	t      *testing.T
	voters []int32
	broker int32
	ports  map[int32]uint16
	// grown wakes a fetch that is held.
	grown chan struct{}

	// mu guards the remaining fields.
	mu            sync.Mutex
	leader, epoch int32
	image         *image.Image
	// batches has the log after the checkpoint, by base offset.
	batches      map[int64]records.Batch
	checkpoint   []byte
	checkpointID records.SnapshotID
	// refusal is the error code for Fetch and DescribeQuorum.
	refusal int16
	// omitsLeader leaves a leader that is no voter out of DescribeQuorum.
	omitsLeader bool
	// brokerServes makes the broker's listener answer as a broker's. Otherwise it stands for a proxy without a broker.
	brokerServes bool
	// brokerCrashed is the timestamp of the broker's last fetch, or 0 while it is fetching.
	brokerCrashed int64
	// hidden has the nodes that drop each connection of the shadow, but still fetch from the leader.
	hidden map[int32]bool
	// replaced is a voter that runs a waiting node of YAKt, which answers only ApiVersions. It is 0 if there is none.
	replaced int32
	// session is the leader's broker.session.timeout.ms.
	session  string
	requests []kmsg.Request
	// timestamp is that of each batch.
	timestamp int64
}

func startFakeQuorum(t *testing.T, broker int32, voters ...int32) *fakeQuorum {
	q := &fakeQuorum{
		t: t, voters: voters, broker: broker, ports: map[int32]uint16{}, grown: make(chan struct{}),
		leader: voters[0], epoch: 1, image: new(image.Image), batches: map[int64]records.Batch{},
		hidden: map[int32]bool{}, session: "3600000", timestamp: began,
	}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)

	q.mu.Lock()
	defer q.mu.Unlock()
	for _, id := range append([]int32{broker}, voters...) {
		listener, err := net.Listen("tcp", harness.FreeAddr(t))
		must(t, err)
		t.Cleanup(func() { listener.Close() })
		q.ports[id] = listener.Addr().(*net.TCPAddr).AddrPort().Port()
		serving.Go(func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				serving.Go(func() { q.serve(id, conn) })
			}
		})
	}
	return q
}

// locked runs a function that uses the guarded fields.
func (q *fakeQuorum) locked(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
}

// commit appends a batch.
func (q *fakeQuorum) commit(recs ...records.Record) {
	b := batchAt(q.t, q.image.EndOffset(), q.epoch, q.timestamp, recs...)
	q.batches[b.BaseOffset()] = b
	edit := q.image.Edit()
	edit.ReplayBatch(b)
	q.image = edit.Image()
	select {
	case q.grown <- struct{}{}:
	default:
	}
}

// compact replaces the log by a checkpoint.
func (q *fakeQuorum) compact() {
	var file bytes.Buffer
	must(q.t, q.image.WriteCheckpoint(&file, q.timestamp))
	q.checkpoint = file.Bytes()
	q.checkpointID = records.SnapshotID{EndOffset: q.image.EndOffset(), Epoch: q.epoch}
	clear(q.batches)
}

func (q *fakeQuorum) serve(node int32, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(q.t.Context(), func() { conn.Close() })()
	for {
		req, correlationID := q.readRequest(conn)
		drops := false
		q.locked(func() { drops = q.hidden[node] || node == q.broker && !q.brokerServes })
		if req == nil || drops {
			return
		}
		q.locked(func() { drops = node == q.replaced && req.Key() != kmsg.ApiVersions.Int16() })
		if drops {
			return
		}
		if fetch, ok := req.(*kmsg.FetchRequest); ok {
			q.hold(fetch)
		}

		body := kbin.AppendInt32(nil, correlationID)
		if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
			body = append(body, 0) // The header has no tags.
		}
		q.locked(func() {
			q.requests = append(q.requests, req)
			body = q.answer(node, req).AppendTo(body)
		})
		_, _ = conn.Write(kbin.AppendBytes(nil, body)) // After a failure, the next read fails too.
	}
}

// hold lets a fetch at the end of the log wait for a new batch, for as long as it allows.
func (q *fakeQuorum) hold(req *kmsg.FetchRequest) {
	var end int64
	q.locked(func() { end = q.image.EndOffset() })
	if req.Topics[0].Partitions[0].FetchOffset < end {
		return
	}
	select {
	case <-q.grown:
	case <-time.After(time.Duration(req.MaxWaitMillis) * time.Millisecond):
	}
}

// readRequest returns nil at the end of the connection. Any other protocol than Kafka's fails the test.
func (q *fakeQuorum) readRequest(conn net.Conn) (req kmsg.Request, correlationID int32) {
	var size uint32
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return nil, 0
	}
	if size > 1<<20 {
		q.t.Errorf("a request begins with %x", size)
		return nil, 0
	}
	frame := kbin.Reader{Src: make([]byte, size)}
	if _, err := io.ReadFull(conn, frame.Src); err != nil {
		return nil, 0
	}

	req = kmsg.RequestForKey(frame.Int16())
	req.SetVersion(frame.Int16())
	correlationID = frame.Int32()
	frame.NullableString() // This is the client id.
	if req.IsFlexible() {
		kmsg.SkipTags(&frame)
	}
	if err := req.ReadFrom(frame.Src); err != nil {
		q.t.Errorf("%T: %v", req, err)
	}
	return req, correlationID
}

func (q *fakeQuorum) answer(node int32, req kmsg.Request) kmsg.Response {
	response := req.ResponseKind()
	switch resp := response.(type) {
	case *kmsg.ApiVersionsResponse:
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Vote.Int16()}}
		if node == q.broker {
			resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Produce.Int16()}}
		}
		if node == q.replaced {
			resp.ApiKeys = nil
		}
	case *kmsg.DescribeClusterResponse:
		resp.ClusterID = "one"
	case *kmsg.DescribeConfigsResponse:
		static := []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
			{Name: "broker.session.timeout.ms", Value: &q.session, Source: kmsg.ConfigSourceStaticBrokerConfig},
		}
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{Configs: []kmsg.DescribeConfigsResponseResourceConfig{{ConfigSynonyms: static}}}}
	case *kmsg.DescribeQuorumResponse:
		q.describe(node, resp)
	case *kmsg.FetchResponse:
		q.fetch(node, req.(*kmsg.FetchRequest).Topics[0].Partitions[0].FetchOffset, resp)
	case *kmsg.FetchSnapshotResponse:
		parts := []kmsg.FetchSnapshotResponseTopicPartition{{Size: int64(len(q.checkpoint)), Bytes: q.checkpoint}}
		resp.Topics = []kmsg.FetchSnapshotResponseTopic{{Partitions: parts}}
	}
	return response
}

func (q *fakeQuorum) describe(node int32, resp *kmsg.DescribeQuorumResponse) {
	end := q.image.EndOffset()
	log := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: q.leader, LeaderEpoch: q.epoch, HighWatermark: end}
	if node != q.leader {
		log.ErrorCode = kerr.NotLeaderForPartition.Code
	}
	type position = kmsg.DescribeQuorumResponseTopicPartitionReplicaState
	now := time.Now().UnixMilli()
	at := func(id int32, fetched int64) position {
		return position{ReplicaID: id, LogEndOffset: end, LastFetchTimestamp: fetched, LastCaughtUpTimestamp: fetched}
	}
	log.Observers = []position{at(q.broker, cmp.Or(q.brokerCrashed, now))}
	// Apache's leader is an observer between its removal and its resignation.
	if !slices.Contains(q.voters, q.leader) && !q.omitsLeader {
		log.Observers = append(log.Observers, at(q.leader, now))
	}
	for _, id := range q.voters {
		log.CurrentVoters = append(log.CurrentVoters, at(id, now))
		listeners := []kmsg.DescribeQuorumResponseNodeListener{{Name: "CONTROLLER", Host: loopback, Port: q.ports[id]}}
		resp.Nodes = append(resp.Nodes, kmsg.DescribeQuorumResponseNode{NodeID: id, Listeners: listeners})
	}
	resp.ErrorCode = q.refusal
	resp.Topics = []kmsg.DescribeQuorumResponseTopic{{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{log}}}
}

func (q *fakeQuorum) fetch(node int32, offset int64, resp *kmsg.FetchResponse) {
	log := kmsg.NewFetchResponseTopicPartition()
	log.CurrentLeader.LeaderID = q.leader
	log.CurrentLeader.LeaderEpoch = q.epoch
	log.HighWatermark = q.image.EndOffset()
	switch {
	case node != q.leader:
		log.ErrorCode = kerr.NotLeaderForPartition.Code
	case offset < q.checkpointID.EndOffset:
		log.SnapshotID.EndOffset = q.checkpointID.EndOffset
		log.SnapshotID.Epoch = q.checkpointID.Epoch
	default:
		log.RecordBatches = q.batches[offset]
	}
	resp.ErrorCode = q.refusal
	resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: q.leader, Host: loopback, Port: int32(q.ports[q.leader])}}
	resp.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{log}}}
}
