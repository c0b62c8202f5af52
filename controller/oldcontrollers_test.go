package controller

import (
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/observers"
	"yakt/records"
)

func voteRequest(epoch int32, lastOffset int64) *kmsg.VoteRequest {
	asked := kmsg.VoteRequestTopicPartition{CandidateID: 2, CandidateEpoch: epoch, LastOffset: lastOffset, PreVote: true}
	topic := kmsg.VoteRequestTopic{Topic: "__cluster_metadata", Partitions: []kmsg.VoteRequestTopicPartition{asked}}
	return &kmsg.VoteRequest{Version: 2, Topics: []kmsg.VoteRequestTopic{topic}}
}

// TestNoAnswerRaisesTheEpochOfAnOldController asks a controller and a signpost for a vote.
func TestNoAnswerRaisesTheEpochOfAnOldController(t *testing.T) {
	c, l := start(t)
	end := continueLog(t, c, l, oldEpoch)
	signpost := NewSignpost(func(int32, access.Caller) {})
	for name, ask := range map[string]func(access.Caller, kmsg.Request) (kmsg.Response, error){
		"controller": func(from access.Caller, req kmsg.Request) (kmsg.Response, error) {
			return c.Handle(t.Context(), from, req)
		},
		"signpost": signpost.answer,
	} {
		for _, from := range []access.Caller{kafkaNode, {ClientID: "adminclient-1"}} {
			resp, err := ask(from, kmsg.NewPtrApiVersionsRequest())
			if err != nil {
				t.Fatal(err)
			}
			isVote := func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == 52 && api.MaxVersion == 2 }
			if got := slices.ContainsFunc(resp.(*kmsg.ApiVersionsResponse).ApiKeys, isVote); got != observers.IsKafkaNode(from) {
				t.Errorf("the %s offers Vote to %s: %v", name, from.ClientID, got)
			}
		}
		resp, err := ask(kafkaNode, voteRequest(oldEpoch, end))
		if err != nil {
			t.Fatal(err)
		}
		p := resp.(*kmsg.VoteResponse).Topics[0].Partitions[0]
		if p.ErrorCode != 0 || p.VoteGranted || p.LeaderID != -1 || p.LeaderEpoch != oldEpoch {
			t.Errorf("the vote of the %s: %+v", name, p)
		}
	}

	// Node 1 was a controller, and node 103 is a broker.
	for id, want := range map[int32]*kerr.Error{1: kerr.BrokerNotAvailable, 103: kerr.FencedLeaderEpoch} {
		req := fetchRequest(18, oldEpoch, end, oldEpoch)
		req.ReplicaState.ID = id
		resp, err := c.Handle(t.Context(), kafkaNode, req)
		if err != nil {
			t.Fatal(err)
		}
		if got := effect(resp.(*kmsg.FetchResponse)); got != want.Message {
			t.Errorf("the Fetch of node %d: %s, want %s", id, got, want.Message)
		}
	}
}

// TestNodeThatCatchesUpTellsNoEpoch asks a node that has heard of the new epoch, but lacks its records.
func TestNodeThatCatchesUpTellsNoEpoch(t *testing.T) {
	c, l := start(t)
	reelect(t, c, l, oldEpoch)
	l.depose()
	l.mu.Lock()
	l.epoch = continuedEpoch
	l.mu.Unlock()
	req := fetchRequest(18, oldEpoch, l.EndOffset(), oldEpoch)
	req.ReplicaState.ID, req.MaxWaitMillis = 2, 1
	resp, err := c.Handle(t.Context(), kafkaNode, req)
	if err != nil {
		t.Fatal(err)
	}
	if got := effect(resp.(*kmsg.FetchResponse)); got != kerr.BrokerNotAvailable.Message {
		t.Errorf("the Fetch of an old controller: %s", got)
	}
}

func TestControllersAfterAHandBackAreNotCalledOld(t *testing.T) {
	var warned atomic.Bool
	notice := func(_ []string, a slog.Attr) slog.Attr {
		if strings.Contains(a.Value.String(), "an old Apache controller") {
			warned.Store(true)
		}
		return a
	}
	c, l := startWith(t, func(cfg *Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: notice}))
	})
	calledOld := func(epoch int32) bool {
		warned.Store(false)
		asked := []kmsg.VoteRequestTopicPartition{{CandidateID: 2, CandidateEpoch: epoch}}
		req := &kmsg.VoteRequest{Topics: []kmsg.VoteRequestTopic{{Partitions: asked}}}
		if _, err := c.Handle(t.Context(), kafkaNode, req); err != nil {
			t.Fatal(err)
		}
		return warned.Load()
	}
	continueLog(t, c, l, oldEpoch)
	_, own := c.Leader()
	handedBack := records.Restoration{Time: time.Now()}.Epoch(own)
	if !calledOld(oldEpoch) || !calledOld(own+1) || calledOld(handedBack) {
		t.Errorf("in epoch %d, only %d follows a hand-back", own, handedBack)
	}
}
