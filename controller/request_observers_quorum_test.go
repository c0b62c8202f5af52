package controller

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

func describeQuorumRequest() *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Version = 2
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: image.MetadataTopic, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1),
	}}
	return req
}

// checkReplica compares one replica in a response of DescribeQuorum. The times are in milliseconds.
func checkReplica(
	t *testing.T, got kmsg.DescribeQuorumResponseTopicPartitionReplicaState, id int32, end, fetched, caughtUp int64,
) {
	t.Helper()
	if got.ReplicaID != id || got.LogEndOffset != end ||
		got.LastFetchTimestamp != fetched || got.LastCaughtUpTimestamp != caughtUp {
		t.Errorf("replica %+v, want %d with end offset %d and times %d, %d", got, id, end, fetched, caughtUp)
	}
}

func TestDescribeQuorumHasTheProgressOfObservers(t *testing.T) {
	clock := &testClock{}
	clock.add(700)
	c, l := startWith(t, func(cfg *Config) { cfg.Clock = clock.now })
	fetchOnce(t, c, fetchRequest(18, 1, l.EndOffset(), 1))
	q := handle[*kmsg.DescribeQuorumResponse](t, c, describeQuorumRequest())
	got := q.Topics[0].Partitions[0]
	if got.LeaderID != 1 || len(got.CurrentVoters) != 1 || len(got.Observers) != 1 || len(q.Nodes) != 1 {
		t.Fatalf("%+v", q)
	}
	for _, message := range []*string{q.ErrorMessage, got.ErrorMessage} {
		if message == nil || *message != "" {
			t.Errorf("the message for no error is %v; Apache Kafka sends an empty text", message)
		}
	}
	checkReplica(t, got.CurrentVoters[0], 1, l.EndOffset(), 700, 700)
	checkReplica(t, got.Observers[0], 101, l.EndOffset(), 700, 700)
}

// TestVotersAreReportedAndDescribed changes the quorum. The records of the log must follow, and
// DescribeQuorum must have the progress of each member.
func TestVotersAreReportedAndDescribed(t *testing.T) {
	c, l := start(t)
	answered, caught := time.UnixMilli(1000), time.UnixMilli(900)
	ids := func() (ids []int32) {
		for _, v := range c.Image().Voters().Voters {
			ids = append(ids, v.ID)
		}
		return ids
	}
	await := func(want ...int32) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for ctx.Err() == nil {
			leader, epoch := l.Leader()
			end := l.EndOffset()
			if slices.Equal(ids(), want) {
				return
			}
			_ = l.Wait(ctx, end, leader, epoch)
		}
		t.Fatalf("the log has the voters %v, want %v", ids(), want)
	}
	two := fakeMember{voter: fakeVoter(2, "two.example"), votes: true, end: 1, answered: answered, caught: caught}
	three := fakeMember{voter: fakeVoter(3, "three.example")}
	l.setOthers(two, three)
	await(1, 2)
	q := handle[*kmsg.DescribeQuorumResponse](t, c, describeQuorumRequest())
	got := q.Topics[0].Partitions[0]
	if len(got.CurrentVoters) != 2 || len(got.Observers) != 1 {
		t.Fatalf("%+v", got)
	}
	if own := got.CurrentVoters[0]; own.LogEndOffset != l.EndOffset() {
		t.Errorf("this node: %+v", own)
	}
	checkReplica(t, got.CurrentVoters[1], 2, 1, 1000, 900)
	checkReplica(t, got.Observers[0], 3, -1, -1, -1)
	if len(q.Nodes) != 2 || q.Nodes[1].Listeners[0].Host != "two.example" {
		t.Errorf("nodes: %+v", q.Nodes)
	}
	two.voter.Endpoints[0].Host = "moved.example"
	three.votes = true
	l.setOthers(three)
	await(1, 3)
}
