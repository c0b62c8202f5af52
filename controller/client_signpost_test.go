package controller

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

// TestSignpostRepeatsWhatTheLeaderSaid redirects a broker, and never goes back to an older leader.
func TestSignpostRepeatsWhatTheLeaderSaid(t *testing.T) {
	var redirected []int32
	s := NewSignpost(func(broker int32, _ access.Caller) { redirected = append(redirected, broker) })
	fetch := func(epoch int32) (*kmsg.FetchResponse, *kmsg.FetchResponseTopicPartition) {
		t.Helper()
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.ReplicaState.ID = 17, 101
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.CurrentLeaderEpoch = epoch
		topic := kmsg.NewFetchRequestTopic()
		topic.TopicID = records.MetadataTopicID
		topic.Partitions = append(topic.Partitions, partition)
		req.Topics = append(req.Topics, topic)
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // the signpost must not wait for a leader
		finish, _ := s.Begin(ctx, access.Caller{}, req)
		answered, err := finish()
		if err != nil {
			t.Fatal(err)
		}
		resp := answered.(*kmsg.FetchResponse)
		return resp, &resp.Topics[0].Partitions[0]
	}
	resp, p := fetch(7)
	if p.CurrentLeader.LeaderID != -1 || len(resp.Brokers) > 0 || len(redirected) > 0 {
		t.Errorf("without a leader: %+v, %+v", p.CurrentLeader, resp.Brokers)
	}
	moved := LeaderAt{ID: 2, Epoch: 1007, Endpoint: records.VoterEndpoint{Host: "new.example", Port: 9093}}
	s.Follow(moved)
	s.Follow(LeaderAt{ID: 1, Epoch: 8, Endpoint: records.VoterEndpoint{Host: "old.example", Port: 9093}})
	s.Follow(LeaderAt{ID: 1, Epoch: 1007}) // brokers must not hear of two leaders in one epoch
	for epoch, want := range map[int32]*kerr.Error{
		7: kerr.FencedLeaderEpoch, 1007: kerr.NotLeaderForPartition, 1008: kerr.UnknownLeaderEpoch,
	} {
		resp, p = fetch(epoch)
		if p.ErrorCode != want.Code || p.HighWatermark != -1 || len(p.RecordBatches) > 0 ||
			p.CurrentLeader.LeaderID != 2 || p.CurrentLeader.LeaderEpoch != 1007 ||
			len(resp.Brokers) != 1 || resp.Brokers[0].Host != "new.example" || resp.Brokers[0].NodeID != 2 {
			t.Errorf("a broker in epoch %d gets %+v, %+v", epoch, p, resp.Brokers)
		}
	}
	if len(redirected) != 2 { // the broker in epoch 1008 knows a newer leader
		t.Errorf("redirected: %v", redirected)
	}
}

// TestSignpostRefusesChanges tells brokers that the active controller is elsewhere.
func TestSignpostRefusesChanges(t *testing.T) {
	s := NewSignpost(nil)
	for _, row := range apis {
		req := kmsg.RequestForKey(row.key)
		req.SetVersion(row.maxVersion)
		if row.plan == nil && row.key != int16(kmsg.Envelope) {
			continue
		}
		finish, ready := s.Begin(t.Context(), access.Caller{}, req)
		if resp, err := finish(); resp == nil || err != errAskAnotherNode || !ready {
			t.Errorf("%s: %v, %v", kmsg.NameForKey(row.key), resp, err)
		}
	}
}
