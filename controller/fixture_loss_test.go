package controller

// This file has a cluster that loses metadata: its controller starts again on an earlier copy of the log.

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// lossSite has the brokers 101 to 103, and the topic "orders" with a replica on each.
type lossSite struct {
	*site
	brokers []*copyingBroker
}

// copyingBroker is a broker with a metadata log.
type copyingBroker struct {
	*brokerProcess
	end records.SnapshotID
	// knownEpoch is the highest epoch of the quorum that it has heard of.
	knownEpoch int32
	down       bool
	// follows says that its latest Fetch was served.
	follows bool
}

func inLossSite(t *testing.T, test func(*lossSite)) {
	inSite(t, nil, func(base *site) {
		s := &lossSite{site: base}
		for id := int32(101); id <= 103; id++ {
			s.brokers = append(s.brokers, &copyingBroker{brokerProcess: base.startBroker(id, "")})
		}
		s.create("orders")
		s.runFor(time.Second)
		test(s)
	})
}

func (s *lossSite) create(topic string) {
	s.t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{101, 102, 103}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}},
	}}
	if code := handle[*kmsg.CreateTopicsResponse](s.t, s.c, req).Topics[0].ErrorCode; code != 0 {
		s.t.Fatal(kerr.ErrorForCode(code))
	}
}

// runFor lets time pass while the running brokers fetch and send heartbeats.
func (s *lossSite) runFor(d time.Duration) {
	const interval = 250 * time.Millisecond
	for ; d > 0; d -= interval {
		for _, b := range s.brokers {
			if !b.down {
				b.copyLog()
				b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.CurrentMetadataOffset = b.end.EndOffset - 1 })
			}
		}
		s.pass(interval)
	}
}

// copyLog sends one Fetch. If that is served, the broker has the whole log.
func (b *copyingBroker) copyLog() {
	_, epoch := b.c.Leader()
	b.knownEpoch = max(b.knownEpoch, epoch)
	req := fetchRequest(18, b.knownEpoch, b.end.EndOffset, b.end.Epoch)
	req.ReplicaState.ID, req.Topics[0].Partitions[0].HighWatermark = b.id, b.end.EndOffset
	resp, err := b.c.Handle(b.t.Context(), b.raftClient(), req)
	if err != nil {
		b.t.Fatal(err)
	}

	b.follows = slices.Contains([]string{"follows", "loads a snapshot"}, effect(resp.(*kmsg.FetchResponse)))
	if b.follows {
		b.end = records.SnapshotID{EndOffset: b.l.EndOffset(), Epoch: epoch}
	}
}

func (b *copyingBroker) raftClient() access.Caller {
	return access.Caller{ClientID: fmt.Sprint("raft-client-", b.id)}
}

// discardLog moves the broker's __cluster_metadata-0 away.
func (b *copyingBroker) discardLog() { b.end, b.knownEpoch, b.down = records.SnapshotID{}, 0, false }

// producerIDs asks for a block, as an Apache broker does.
func (b *copyingBroker) producerIDs() (first int64, _ error) {
	req := &kmsg.AllocateProducerIDsRequest{BrokerID: b.id, BrokerEpoch: b.epoch}
	resp, err := b.c.Handle(b.t.Context(), access.Caller{ClientID: strconv.Itoa(int(b.id))}, req)
	if err != nil {
		b.t.Fatal(err)
	}
	block := resp.(*kmsg.AllocateProducerIDsResponse)
	return block.ProducerIDStart, kerr.ErrorForCode(block.ErrorCode)
}

// shrinkISR asks for an ISR with only this broker, which leads the partition, as an Apache broker does.
func (b *copyingBroker) shrinkISR(topic records.UUID, p image.Partition) error {
	wanted := kmsg.AlterPartitionRequestTopicPartition{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: []int32{b.id}}
	req := &kmsg.AlterPartitionRequest{Version: 2, BrokerID: b.id, BrokerEpoch: b.epoch, Topics: []kmsg.AlterPartitionRequestTopic{
		{TopicID: topic, Partitions: []kmsg.AlterPartitionRequestTopicPartition{wanted}},
	}}
	resp, err := b.c.Handle(b.t.Context(), access.Caller{ClientID: strconv.Itoa(int(b.id))}, req)
	if err != nil {
		b.t.Fatal(err)
	}
	return kerr.ErrorForCode(resp.(*kmsg.AlterPartitionResponse).ErrorCode)
}

// addBroker returns a running broker that no controller has registered.
func (s *lossSite) addBroker(id int32) *copyingBroker {
	b := &copyingBroker{brokerProcess: s.newBroker(id, "")}
	b.beats = s.t.Context()
	s.brokers = append(s.brokers, b)
	return b
}

// copyOfLog is what a backup or a volume snapshot has.
func (s *lossSite) copyOfLog() []records.Batch {
	synctest.Wait()
	s.l.mu.Lock()
	defer s.l.mu.Unlock()
	return slices.Clone(s.l.batches)
}

// startOn replaces the controller with a new process, as if all voters had started on a copy.
func (s *lossSite) startOn(batches []records.Batch) {
	s.c.Close()
	cfg := testConfig()
	cfg.EarlyFencing, brokersOf(&cfg).Probes = true, s.probe
	c := New(cfg)
	l := newFakeLog(c)
	last := batches[len(batches)-1]
	c.Apply(batches)
	l.batches, l.epoch = slices.Clone(batches), last.LeaderEpoch()+1
	l.sequence = records.Sequence{End: last.EndOffset(), Epoch: last.LeaderEpoch()}
	c.Start(l)
	s.t.Cleanup(func() {
		c.Close()
		l.close()
	})
	awaitActive(s.t, c, l)
	s.c, s.l = c, l
}

// restore does what `yakt restore` does with a copy, and starts the controller.
func (s *lossSite) restore(batches []records.Batch) {
	s.continueFrom(batches, (*image.Image).AfterLoss)
}

// continueFrom starts the controller on a copy that ends with the records of a migration or a restore.
func (s *lossSite) continueFrom(batches []records.Batch, firstRecords func(*image.Image, time.Time) records.Restoration) {
	edit := new(image.Image).Edit()
	for _, b := range batches {
		edit.ReplayBatch(b)
	}
	img := edit.Image()
	r := firstRecords(img, time.Now().AddDate(27, 0, 0)) // Virtual time begins in 2000.
	r.LastEpoch = img.Epoch()
	first, err := r.Batches(img.EndOffset(), r.Epoch(img.Epoch()), 1)
	if err != nil {
		s.t.Fatal(err)
	}
	s.startOn(slices.Concat(batches, first))
}

func (s *lossSite) acceptLoss() {
	s.t.Helper()
	if err := s.c.AcceptLoss(s.t.Context(), access.Caller{}); err != nil {
		s.t.Fatal(err)
	}
}

// wantFollowers runs for longer than any step takes, but less than a session. Just these brokers must get records then.
func (s *lossSite) wantFollowers(when string, want ...int32) {
	s.t.Helper()
	s.runFor(4 * time.Second)
	var got []int32
	for _, b := range s.brokers {
		if b.follows && !b.down {
			got = append(got, b.id)
		}
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("%s, the brokers %v get records, want %v; the loss is %+v", when, got, want, s.c.Image().Loss())
	}
}

func (s *lossSite) wantOpen(when string, want bool) {
	s.t.Helper()
	if loss := s.c.Image().Loss(); loss.IsOpen() != want {
		s.t.Fatalf("%s, the loss is %+v, want it open: %v", when, loss, want)
	}
}

// loseTopic lets the running brokers see a change after a copy of the log, and returns that copy.
func (s *lossSite) loseTopic() []records.Batch {
	older := s.copyOfLog()
	s.create(fmt.Sprint("lost-", s.l.EndOffset()))
	s.runFor(time.Second)
	return older
}
