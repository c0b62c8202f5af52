package harness

// This file stands in for the controller of one of Apache's combined nodes, which are broker and controller in one
// process. It answers what YAKt asks of such a node, from a state that the test sets. It holds no elections.

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// fakeFetchWait is how long a Fetch at the end of the log waits, so that a follower does not spin.
const fakeFetchWait = 20 * time.Millisecond

// CombinedState is what a FakeCombined shows.
type CombinedState struct {
	// Cluster is the cluster id.
	Cluster string
	// Epoch is the leader epoch that the node knows.
	Epoch int32
	// Leads makes the node the leader and only voter of that epoch. Otherwise it knows no leader.
	Leads bool
	// Log is the committed log that it serves while it leads.
	Log []records.Batch
	// Registered has the addresses of further registered controllers, by id.
	Registered map[int32]string
	// Unloaded says that the node has not read its log, as after a restart without a leader.
	Unloaded bool
	// OnlyController takes the role of a broker out of its process.roles.
	OnlyController bool
	// RefusesChanges makes it answer UnregisterController as to a user without the permission.
	RefusesChanges bool
}

// FakeCombined is a running stand-in.
type FakeCombined struct {
	// ID is its node id.
	ID int32
	// Addr is the address of its controller listener.
	Addr string

	// mu guards the fields below.
	mu    sync.Mutex
	state CombinedState
	conns []net.Conn
	// stopped says that the test has ended.
	stopped bool
}

// StartFakeCombined starts a stand-in on a free port. It stops with the test.
func StartFakeCombined(t testing.TB, id int32, state CombinedState) *FakeCombined {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &FakeCombined{ID: id, Addr: listener.Addr().String(), state: state}

	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { f.serve(conn) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		f.mu.Lock()
		f.stopped = true
		f.mu.Unlock()
		f.Restart(CombinedState{})
		serving.Wait()
	})
	return f
}

// Restart ends all connections, and goes on with another state.
func (f *FakeCombined) Restart(state CombinedState) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, conn := range f.conns {
		conn.Close()
	}
	f.conns = nil
	f.state = state
}

// IsRegistered reports whether a further controller is still registered.
func (f *FakeCombined) IsRegistered(id int32) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, found := f.state.Registered[id]
	return found
}

// serve answers the requests of a connection, until that ends or has one that the node does not know.
func (f *FakeCombined) serve(conn net.Conn) {
	defer conn.Close()
	f.mu.Lock()
	f.conns = append(f.conns, conn)
	stopped := f.stopped
	f.mu.Unlock()
	if stopped {
		return
	}

	for {
		req, correlationID := readKafkaRequest(conn)
		resp, wait := f.answer(req)
		if resp == nil {
			return
		}
		<-time.After(wait) // Only a Fetch waits, as at any leader.

		body := slices.Clone(correlationID)
		if resp.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
			body = append(body, 0) // The header has no tagged fields.
		}
		body = resp.AppendTo(body)
		frame := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
		if _, err := conn.Write(append(frame, body...)); err != nil {
			return
		}
	}
}

// readKafkaRequest returns the next request with its correlation id, or nil if the connection has none.
func readKafkaRequest(conn net.Conn) (req kmsg.Request, correlationID []byte) {
	const fixedHeader, maxFrame = 10, 1 << 20 // The header has a key, a version, that id, and the length of the client id.

	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil || size < fixedHeader || size > maxFrame {
		return nil, nil
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return nil, nil
	}

	req = kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
	if req == nil {
		return nil, nil
	}
	req.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
	bodyAt := fixedHeader + max(0, int(int16(binary.BigEndian.Uint16(frame[8:]))))
	if req.IsFlexible() {
		bodyAt++
	}
	if bodyAt > len(frame) || req.ReadFrom(frame[bodyAt:]) != nil {
		return nil, nil
	}
	return req, frame[4:8]
}

// answer returns the response to a request, and how long to hold it back. It is nil for a request that the node does not know.
func (f *FakeCombined) answer(req kmsg.Request) (resp kmsg.Response, wait time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()

	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Vote.Int16(), MaxVersion: 2}}
		return resp, 0
	case *kmsg.FetchRequest:
		return f.fetch(req)
	case *kmsg.DescribeQuorumRequest:
		return f.describeQuorum(req), 0
	case *kmsg.DescribeClusterRequest:
		return f.describeCluster(req), 0
	case *kmsg.DescribeConfigsRequest:
		return f.describeRoles(req), 0
	case *kmsg.UnregisterControllerRequest:
		return f.unregister(req), 0
	}
	return nil, 0
}

// leader returns the id of the leader, or -1.
func (f *FakeCombined) leader() int32 {
	if f.state.Leads {
		return f.ID
	}
	return -1
}

// logEnd returns the offset after the last batch that has an epoch, or an earlier one.
func (f *FakeCombined) logEnd(epoch int32) (end int64) {
	for _, batch := range f.state.Log {
		if batch.LeaderEpoch() <= epoch {
			end = batch.EndOffset()
		}
	}
	return end
}

// fetch compares the logs by offset and epoch alone, as Raft does.
func (f *FakeCombined) fetch(req *kmsg.FetchRequest) (_ *kmsg.FetchResponse, wait time.Duration) {
	asked := req.Topics[0].Partitions[0]
	p := kmsg.NewFetchResponseTopicPartition()
	p.CurrentLeader.LeaderID = f.leader()
	p.CurrentLeader.LeaderEpoch = f.state.Epoch
	p.HighWatermark = f.logEnd(f.state.Epoch)

	switch {
	case asked.CurrentLeaderEpoch != f.state.Epoch || !f.state.Leads:
		p.ErrorCode = kerr.FencedLeaderEpoch.Code
	case asked.FetchOffset > f.logEnd(asked.LastFetchedEpoch):
		p.DivergingEpoch.Epoch = min(asked.LastFetchedEpoch, f.state.Epoch)
		p.DivergingEpoch.EndOffset = f.logEnd(asked.LastFetchedEpoch)
	case asked.FetchOffset == p.HighWatermark:
		wait = fakeFetchWait
	default:
		for _, batch := range f.state.Log {
			if batch.EndOffset() > asked.FetchOffset {
				p.RecordBatches = append(p.RecordBatches, batch...)
			}
		}
	}

	host, port := hostAndPort(f.Addr)
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: f.ID, Host: host, Port: port}}
	resp.Topics = []kmsg.FetchResponseTopic{{TopicID: records.MetadataTopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
	return resp, wait
}

func (f *FakeCombined) describeQuorum(req *kmsg.DescribeQuorumRequest) *kmsg.DescribeQuorumResponse {
	end := f.logEnd(f.state.Epoch)
	now := time.Now().UnixMilli()
	p := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: f.leader(), LeaderEpoch: f.state.Epoch, HighWatermark: end}
	p.CurrentVoters = []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
		{ReplicaID: f.ID, LogEndOffset: end, LastFetchTimestamp: now, LastCaughtUpTimestamp: now},
	}
	if !f.state.Leads {
		p.ErrorCode = kerr.NotLeaderForPartition.Code
	}

	host, port := hostAndPort(f.Addr)
	listener := kmsg.DescribeQuorumResponseNodeListener{Name: "CONTROLLER", Host: host, Port: uint16(port)}
	resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
	resp.Topics = []kmsg.DescribeQuorumResponseTopic{{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}}}
	resp.Nodes = []kmsg.DescribeQuorumResponseNode{{NodeID: f.ID, Listeners: []kmsg.DescribeQuorumResponseNodeListener{listener}}}
	return resp
}

func (f *FakeCombined) describeCluster(req *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	resp := req.ResponseKind().(*kmsg.DescribeClusterResponse)
	if f.state.Unloaded {
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		return resp
	}

	resp.ClusterID = f.state.Cluster
	resp.ControllerID = f.leader()
	add := func(id int32, addr string) {
		host, port := hostAndPort(addr)
		resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: id, Host: host, Port: port})
	}
	add(f.ID, f.Addr)
	for id, addr := range f.state.Registered {
		add(id, addr)
	}
	return resp
}

func (f *FakeCombined) describeRoles(req *kmsg.DescribeConfigsRequest) *kmsg.DescribeConfigsResponse {
	var resource kmsg.DescribeConfigsResponseResource
	switch {
	case req.Resources[0].ResourceName != strconv.Itoa(int(f.ID)):
		resource.ErrorCode = kerr.InvalidRequest.Code
		resource.ErrorMessage = new(fmt.Sprintf("expected %d", f.ID))
	case f.state.OnlyController:
		resource.Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: "process.roles", Value: new("controller")}}
	default:
		resource.Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: "process.roles", Value: new("broker,controller")}}
	}

	resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
	resp.Resources = []kmsg.DescribeConfigsResponseResource{resource}
	return resp
}

func (f *FakeCombined) unregister(req *kmsg.UnregisterControllerRequest) *kmsg.UnregisterControllerResponse {
	resp := req.ResponseKind().(*kmsg.UnregisterControllerResponse)
	_, isRegistered := f.state.Registered[req.ControllerID]
	switch {
	case f.state.RefusesChanges:
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	case !isRegistered:
		resp.ErrorCode = kerr.ControllerIDNotRegistered.Code
	default:
		delete(f.state.Registered, req.ControllerID)
	}
	return resp
}

// hostAndPort splits an address that is known to be valid.
func hostAndPort(addr string) (host string, port int32) {
	host, digits, _ := net.SplitHostPort(addr)
	number, _ := strconv.Atoi(digits)
	return host, int32(number)
}
