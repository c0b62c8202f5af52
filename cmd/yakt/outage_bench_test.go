package main

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
	"yakt/records"
)

// BenchmarkOutage measures the end of a full stop. Three brokers have a million partitions with
// three replicas, and none has a leader. The brokers return at the same time. leaders-ms is the
// time from their heartbeats until the last election is committed, and heartbeat-ms is the longest
// wait for the response to a heartbeat meanwhile. Use -benchtime 1x.
func BenchmarkOutage(b *testing.B) {
	keepHeapFloor()
	for b.Loop() {
		outage(b)
	}
}

func outage(b *testing.B) {
	n, _ := cmdtest.RunNode(b, cmdtest.SettingsIn(b.TempDir()))
	defer cmdtest.StopNode(b, n)
	c := &large{b: b, controller: n.Controller()}
	brokers := []int32{101, 102, 103}
	for _, id := range brokers {
		c.register(id)
	}
	// beat sends a heartbeat of each broker and returns the longest wait.
	beat := func(fence bool) time.Duration {
		start := time.Now()
		var all sync.WaitGroup
		for _, id := range brokers {
			all.Go(func() { c.heartbeat(id, fence) })
		}
		all.Wait()
		return time.Since(start)
	}
	for first := 0; first < largeTopics(); first += largeRequest {
		beat(false)
		req := &kmsg.CreateTopicsRequest{Version: 7}
		for i := range largeRequest {
			req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
				Topic: fmt.Sprintf("topic-%06d", first+i), NumPartitions: largePartitions, ReplicationFactor: 3,
			})
		}
		c.ask(req)
	}
	beat(true)
	if got := n.Controller().Image().NumLeaderless(); got != largeTopics()*largePartitions {
		b.Fatalf("%d partitions have no leader", got)
	}

	start := time.Now()
	var longest time.Duration
	for img := n.Controller().Image(); img.NumLeaderless() > 0; img = n.Controller().Image() {
		longest = max(longest, beat(false))
		if err := n.Controller().WaitFor(b.Context(), img.EndOffset()+1); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(time.Since(start).Milliseconds()), "leaders-ms")
	b.ReportMetric(float64(longest.Milliseconds()), "heartbeat-ms")
}

// register registers a broker as its process would.
func (c *large) register(id int32) {
	req := &kmsg.BrokerRegistrationRequest{
		Version: 4, BrokerID: id, ClusterID: c.controller.ClusterID(), PreviousBrokerEpoch: -1,
		IncarnationID: [16]byte{1, byte(id)}, LogDirs: [][16]byte{{2, byte(id)}},
		Listeners: []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "127.0.0.1", Port: 20000}},
	}
	for _, f := range records.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{
			Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
		})
	}
	if resp := c.ask(req).(*kmsg.BrokerRegistrationResponse); resp.ErrorCode != 0 {
		c.b.Fatalf("broker %d: %+v", id, resp)
	}
}

// heartbeat sends the heartbeat of a broker that has read the whole log.
func (c *large) heartbeat(id int32, fence bool) {
	img := c.controller.Image()
	broker, _ := img.Broker(id)
	req := &kmsg.BrokerHeartbeatRequest{
		BrokerID: id, BrokerEpoch: broker.Epoch, CurrentMetadataOffset: img.EndOffset(), WantFence: fence,
	}
	resp, err := c.controller.Handle(c.b.Context(), access.Caller{Port: uint16(id)}, req)
	if r, ok := resp.(*kmsg.BrokerHeartbeatResponse); !ok || r.ErrorCode != 0 || r.IsFenced != fence {
		c.b.Errorf("broker %d: %+v, %v", id, resp, err)
	}
}
