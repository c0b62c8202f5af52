package perf

// This file has the floor: a server that does only what any controller on YAKt's libraries must do. It decodes a request,
// commits its records through raft and Pebble on three nodes, and sends a response of the usual size. It checks nothing,
// keeps no metadata and no history, and takes no snapshots. The distance to it is what YAKt's own code costs.

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire"
	"yakt/wire/reply"
)

const (
	floorCluster = "MkU3OEVBNTcwNTJENDM2Qk"
	// floorHeap makes the garbage collector wait for as much growth as it does in YAKt.
	floorHeap = 64 << 20
)

// floorNode has the settings of one of the three processes.
type floorNode struct {
	Index int
	Dir   string
	Addrs []string
}

func startFloor(t testing.TB) *apache.Controllers {
	addrs := []string{harness.FreeAddr(t), harness.FreeAddr(t), harness.FreeAddr(t)}
	var processes []*harness.Process
	for i := range addrs {
		settings, err := json.Marshal(floorNode{Index: i, Dir: harness.TempDir(t), Addrs: addrs})
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(os.Args[0])
		cmd.Env = childEnviron(floorRole, string(settings))
		processes = append(processes, harness.StartProcess(t, "floor", cmd))
	}
	return apache.AdoptControllers(floorCluster, addrs, processes)
}

// serveFloor runs a node until its process is killed.
func serveFloor(settings string) error {
	defer runtime.KeepAlive(make([]byte, floorHeap))

	var node floorNode
	if err := json.Unmarshal([]byte(settings), &node); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", node.Addrs[node.Index])
	if err != nil {
		return err
	}
	mux := wire.NewMux(listener, wire.MuxConfig{})

	f := &floor{
		id: int32(node.Index + 1), proposals: make(chan floorProposal, 1024),
		configs: defaultTopicConfigs(), metadata: encodeOneTopic(),
	}
	config := raftlog.Config{
		NodeID: f.id, ClusterID: floorCluster, Dir: node.Dir, Advertise: node.Addrs[node.Index],
		Listener: mux.Raft(), Machine: f, SnapshotBytes: math.MaxInt64,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		},
	}
	for i, addr := range node.Addrs {
		config.Voters = append(config.Voters, raftlog.Peer{NodeID: int32(i + 1), Addr: addr})
	}
	if f.log, err = raftlog.Open(config); err != nil {
		return err
	}

	go f.commitProposals()
	// A proposal without records lets a new leader open its epoch.
	f.log.Notify(func() { go func() { f.proposals <- floorProposal{done: make(chan error, 1)} }() })
	return wire.NewServer(wire.Config{Handler: f}).Serve(mux.Kafka())
}

// floor is the state machine of a node's log, and the handler of its requests.
type floor struct {
	id        int32
	log       *raftlog.Log
	proposals chan floorProposal
	// configs is the list in each answer to CreateTopics, and metadata is the response to each Metadata request.
	configs  []kmsg.CreateTopicsResponseTopicConfig
	metadata kmsg.Response

	// epoch and timestamp are those of the last batch that this node has appended.
	epoch     int32
	timestamp int64
}

// floorProposal has the records of one request. done gets the outcome of their commit.
type floorProposal struct {
	recs []records.Record
	done chan error
}

func (*floor) Apply([]records.Batch) {}

func (*floor) Restore(records.SnapshotID, io.Reader) error { return errors.ErrUnsupported }

func (*floor) Checkpoint() (records.SnapshotID, func(io.Writer, func()) error, error) {
	return records.SnapshotID{}, nil, errors.ErrUnsupported
}

// commitProposals puts all proposals that have gathered during one commit into the next batch.
func (f *floor) commitProposals() {
	for first := range f.proposals {
		gathered := []floorProposal{first}
		for range len(f.proposals) {
			gathered = append(gathered, <-f.proposals)
		}
		err := f.commit(gathered)
		for _, p := range gathered {
			p.done <- err
		}
	}
}

func (f *floor) commit(proposals []floorProposal) error {
	epoch, leads := f.log.Leading()
	if !leads {
		return kerr.NotController
	}
	if epoch != f.epoch {
		f.epoch = epoch
		opening := f.newBatch()
		if err := errors.Join(opening.AddControl(&records.LeaderChange{LeaderID: f.id}), f.append(opening)); err != nil {
			return err
		}
	}

	batch := f.newBatch()
	for _, p := range proposals {
		for _, r := range p.recs {
			if err := batch.Add(r, records.VersionOf(r, records.DefaultMetadataVersion)); err != nil {
				return err
			}
		}
	}
	if batch.Len() == 0 {
		return nil
	}
	return f.append(batch)
}

func (f *floor) newBatch() *records.BatchBuilder {
	f.timestamp = max(f.timestamp+1, time.Now().UnixMilli())
	return records.NewBatchBuilder(f.log.EndOffset(), f.epoch, f.timestamp)
}

func (f *floor) append(batch *records.BatchBuilder) error {
	done := make(chan error, 1)
	f.log.Append(batch.Batch(), nil, func(err error) { done <- err })
	return <-done
}

func (*floor) Versions() (served []wire.APIVersions) {
	for _, key := range []kmsg.Key{
		kmsg.ApiVersions, kmsg.Metadata, kmsg.CreateTopics, kmsg.AlterPartition,
		kmsg.BrokerRegistration, kmsg.BrokerHeartbeat, kmsg.DescribeQuorum,
	} {
		served = append(served, wire.APIVersions{Key: key.Int16(), Max: key.Request().MaxVersion()})
	}
	return served
}

func (f *floor) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	resp, recs := f.answer(req)
	if len(recs) == 0 {
		return func() (kmsg.Response, error) { return resp, nil }, true
	}

	done := make(chan error, 1)
	f.proposals <- floorProposal{recs: recs, done: done}
	return func() (kmsg.Response, error) {
		if err := <-done; err != nil {
			return nil, err
		}
		return resp, nil
	}, false
}

// answer returns the successful response to a request, and the records that it must wait for.
func (f *floor) answer(req kmsg.Request) (kmsg.Response, []records.Record) {
	switch req := req.(type) {
	case *kmsg.MetadataRequest:
		return f.metadata, nil
	case *kmsg.CreateTopicsRequest:
		return f.createTopics(req)
	case *kmsg.AlterPartitionRequest:
		return acceptISRs(req)
	case *kmsg.BrokerHeartbeatRequest:
		return &kmsg.BrokerHeartbeatResponse{IsCaughtUp: true}, nil
	case *kmsg.BrokerRegistrationRequest:
		return &kmsg.BrokerRegistrationResponse{BrokerEpoch: 1}, nil
	case *kmsg.DescribeQuorumRequest:
		return f.describeQuorum(), nil
	}
	return req.ResponseKind(), nil
}

// These are the replicas of each partition, and their log directories.
var (
	floorReplicas    = []int32{101, 102, 103}
	floorDirectories = []records.UUID{{1, 1}, {2, 2}, {3, 3}}
)

// createTopics gives each topic one partition.
func (f *floor) createTopics(req *kmsg.CreateTopicsRequest) (kmsg.Response, []records.Record) {
	resp := new(kmsg.CreateTopicsResponse)
	var recs []records.Record
	for _, topic := range req.Topics {
		id := records.RandomUUID(rand.Reader)
		recs = append(recs, &records.Topic{Name: topic.Topic, TopicID: id}, &records.Partition{
			TopicID: id, Leader: floorReplicas[0], Replicas: floorReplicas, ISR: floorReplicas, Directories: floorDirectories,
		})
		resp.Topics = append(resp.Topics, kmsg.CreateTopicsResponseTopic{Topic: topic.Topic, TopicID: id, Configs: f.configs})
	}
	return resp, recs
}

func defaultTopicConfigs() (list []kmsg.CreateTopicsResponseTopicConfig) {
	for _, config := range configs.EffectiveTopic(configs.Layers{Kafka44: records.DefaultMetadataVersion.HasKafka44()}) {
		list = append(list, kmsg.CreateTopicsResponseTopicConfig{Name: config.Def.Name, Value: config.Value})
	}
	return list
}

// acceptISRs accepts the changes of a request for one topic.
func acceptISRs(req *kmsg.AlterPartitionRequest) (kmsg.Response, []records.Record) {
	topic := req.Topics[0]
	answers := make([]kmsg.AlterPartitionResponseTopicPartition, len(topic.Partitions))
	recs := make([]records.Record, len(topic.Partitions))
	for i, p := range topic.Partitions {
		change := records.NewPartitionChange(topic.TopicID, p.Partition)
		change.ISR = floorReplicas[:len(p.NewEpochISR)]
		recs[i] = change
		answers[i] = kmsg.AlterPartitionResponseTopicPartition{Partition: p.Partition, ISR: change.ISR}
	}
	return &kmsg.AlterPartitionResponse{Topics: []kmsg.AlterPartitionResponseTopic{{Partitions: answers}}}, recs
}

// describeQuorum lets the benchmark find the leader, and wait for the followers.
func (f *floor) describeQuorum() kmsg.Response {
	p := kmsg.DescribeQuorumResponseTopicPartition{HighWatermark: f.log.EndOffset()}
	p.LeaderID, p.LeaderEpoch = f.log.Leader()
	if p.LeaderID != f.id {
		p.ErrorCode = kerr.NotLeaderForPartition.Code
	}
	f.log.Progress(func(id int32, _ records.UUID, _ bool, end int64, _, _ time.Time) {
		p.CurrentVoters = append(p.CurrentVoters, kmsg.DescribeQuorumResponseTopicPartitionReplicaState{ReplicaID: id, LogEndOffset: end})
	})
	topic := kmsg.DescribeQuorumResponseTopic{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}}
	return &kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{topic}}
}

// encodedMetadata is a response that is encoded once, for all requests.
type encodedMetadata struct {
	*kmsg.MetadataResponse
	encoded []byte
}

func (*encodedMetadata) SetVersion(int16)                {}
func (*encodedMetadata) EachErrorCode(func(code int16))  {}
func (m *encodedMetadata) AppendTo(prefix []byte) []byte { return append(prefix, m.encoded...) }

// encodeOneTopic returns the response for one of the topics that all clients read.
func encodeOneTopic() kmsg.Response {
	topic := kmsg.MetadataResponseTopic{Topic: new("read-0000")}
	for id := range int32(partitionsOfOne) {
		partition := kmsg.MetadataResponseTopicPartition{Partition: id, Replicas: floorReplicas, ISR: floorReplicas}
		topic.Partitions = append(topic.Partitions, partition)
	}
	resp := &kmsg.MetadataResponse{Version: 12, ClusterID: new(floorCluster), Topics: []kmsg.MetadataResponseTopic{topic}}
	for _, id := range floorReplicas {
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: id, Host: "127.0.0.1"})
	}
	return reply.Encoded{Body: &encodedMetadata{MetadataResponse: resp, encoded: resp.AppendTo(nil)}}
}
