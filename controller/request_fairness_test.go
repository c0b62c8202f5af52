package controller

import (
	"context"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/writer"
	"yakt/controller/internal/writer/fair"
	"yakt/controller/plan"
)

// slowClient sends 3,400 requests on 170 connections. Each takes 8 ms of the writer's time, so they
// take 27 s together. It returns how many the writer has planned, and a function that closes the
// connections. Call it in a bubble of synctest.
func slowClient(t *testing.T, c *Controller) (planned *atomic.Int32, leave func()) {
	ctx, leave := context.WithCancel(t.Context())
	planned = new(atomic.Int32)
	slow := func(*plan.View) (plan.ManualResponse, plan.Result) {
		planned.Add(1)
		time.Sleep(8 * time.Millisecond)
		return plan.ManualResponse{}, plan.Result{}
	}
	for port := range 170 {
		for range 20 {
			go c.runManual(ctx, access.Caller{Host: "192.0.2.66", Port: uint16(port)}, "slow", slow)
		}
	}
	time.Sleep(100 * time.Millisecond)
	return planned, leave
}

func TestSlowClientDelaysOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := start(t)
		epoch := register(t, c, 101).BrokerEpoch
		_, leave := slowClient(t, c)
		defer leave()
		for name, request := range map[string]func(){
			"another client": func() { registerManually(t, c, 11, 9092) },
			"a registration": func() { register(t, c, 102) },
			"a registered broker at the same address": func() {
				req := kmsg.NewPtrAllocateProducerIDsRequest()
				req.BrokerID, req.BrokerEpoch = 101, epoch
				resp, err := c.Handle(t.Context(), access.Caller{Host: "192.0.2.66", Port: 9092}, req)
				if err != nil || resp.(*kmsg.AllocateProducerIDsResponse).ErrorCode != 0 {
					t.Errorf("%+v, %v", resp, err)
				}
			},
		} {
			began := time.Now()
			request()
			if d := time.Since(began); d > 16*time.Millisecond { // one round
				t.Errorf("%s waits for %v", name, d)
			}
		}
	})
}

func TestClosedConnectionsLeaveNoWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := start(t)
		planned, leave := slowClient(t, c)
		leave()
		before := planned.Load()
		time.Sleep(time.Second)
		if n := planned.Load() - before; n > 1 {
			t.Errorf("the writer plans %d requests of closed connections", n)
		}
		if n := c.writer.Waiting(); n != 0 {
			t.Errorf("%d requests wait", n)
		}
	})
}

func TestBusyWriterFencesSilentBrokersInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := start(t)
		heartbeat := kmsg.NewPtrBrokerHeartbeatRequest()
		heartbeat.BrokerID, heartbeat.BrokerEpoch = 101, register(t, c, 101).BrokerEpoch
		heartbeat.CurrentMetadataOffset = math.MaxInt64
		if r := handle[*kmsg.BrokerHeartbeatResponse](t, c, heartbeat); r.ErrorCode != 0 || r.IsFenced {
			t.Fatalf("%+v", r)
		}
		_, leave := slowClient(t, c)
		defer leave()
		time.Sleep(c.settings.SessionTimeout + 200*time.Millisecond)
		if b, _ := c.Image().Broker(101); !b.Fenced {
			t.Error("the silent broker is not fenced")
		}
	})
}

// TestForwardedRequestsCountForTheirClient has a broker that forwards requests, and a stranger that
// invents clients.
func TestForwardedRequestsCountForTheirClient(t *testing.T) {
	c, _ := start(t)
	heartbeat := kmsg.NewPtrBrokerHeartbeatRequest()
	heartbeat.BrokerID, heartbeat.BrokerEpoch = 101, register(t, c, 101).BrokerEpoch
	if _, err := c.Handle(t.Context(), access.Caller{Host: "192.0.2.1"}, heartbeat); err != nil {
		t.Fatal(err)
	}
	client := access.Caller{Principal: "User:alice", Host: "192.0.2.7"}
	for forwarder, want := range map[string]string{
		"": "192.0.2.7", "192.0.2.1": "192.0.2.7", "192.0.2.66": "192.0.2.66",
	} {
		client.Forwarder = forwarder
		if got := c.clientOf(client).Host; got != want {
			t.Errorf("a request through %q counts for %s, want %s", forwarder, got, want)
		}
	}
}

func TestNetworkOfAnIPv6HostIsOneClient(t *testing.T) {
	c, _ := start(t)
	a, b := access.Caller{Host: "2001:db8::1"}, access.Caller{Host: "2001:db8::2:0:0:7"}
	if c.clientOf(a) != c.clientOf(b) {
		t.Errorf("%+v and %+v are two clients", c.clientOf(a), c.clientOf(b))
	}
}

func TestOnlyRegisteredBrokersHaveTheirShare(t *testing.T) {
	c, _ := start(t)
	epoch := register(t, c, 101).BrokerEpoch
	for _, test := range []struct {
		broker int32
		epoch  int64
		want   fair.Share
	}{{101, epoch, writer.ShareBrokers}, {101, epoch - 1, writer.ShareJoining}, {102, epoch, writer.ShareJoining}} {
		req := kmsg.NewPtrAlterPartitionRequest()
		req.BrokerID, req.BrokerEpoch = test.broker, test.epoch
		if got := c.shareOf(req); got != test.want {
			t.Errorf("broker %d with epoch %d has share %d, want %d", test.broker, test.epoch, got, test.want)
		}
	}
}
