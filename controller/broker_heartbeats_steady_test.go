package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// beat begins a heartbeat of a broker that has read the whole log.
func beat(
	t *testing.T, c *Controller, b *kmsg.BrokerRegistrationResponse, change func(*kmsg.BrokerHeartbeatRequest),
) (finish func() *kmsg.BrokerHeartbeatResponse, ready bool) {
	t.Helper()
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = 101, b.BrokerEpoch, c.Image().EndOffset()
	if change != nil {
		change(req)
	}
	end, ready := c.Begin(t.Context(), access.Caller{}, req)
	return func() *kmsg.BrokerHeartbeatResponse {
		resp, err := end()
		if err != nil {
			t.Fatal(err)
		}
		return resp.(*kmsg.BrokerHeartbeatResponse)
	}, ready
}

// TestSteadyHeartbeatsWaitForNothing lets the writer stand still. Only heartbeats that change
// nothing get a response then.
func TestSteadyHeartbeatsWaitForNothing(t *testing.T) {
	c, _ := start(t)
	b := register(t, c, 101)
	wantFence := func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true }
	whileWriterWaits := func(change func(*kmsg.BrokerHeartbeatRequest), want bool) {
		t.Helper()
		var finish func() *kmsg.BrokerHeartbeatResponse
		var ready bool
		onLoop(c, func() { finish, ready = beat(t, c, b, change) })
		if ready != want {
			t.Errorf("there is a response at once: %v, want %v", ready, want)
		}
		if resp := finish(); resp.ErrorCode != 0 || resp.ShouldShutdown {
			t.Errorf("%+v", resp)
		}
	}
	whileWriterWaits(wantFence, true)
	whileWriterWaits(nil, false) // unfences the broker
	whileWriterWaits(nil, true)
	whileWriterWaits(wantFence, false)
	whileWriterWaits(wantFence, true)
	whileWriterWaits(nil, false)
	whileWriterWaits(nil, true)
}

// TestHeartbeatsKeepTheirOrder sends a heartbeat that fences the broker, and another one before the
// writer has seen the first.
func TestHeartbeatsKeepTheirOrder(t *testing.T) {
	c, _ := start(t)
	b := register(t, c, 101)
	unfence, _ := beat(t, c, b, nil)
	unfence()
	var first, second func() *kmsg.BrokerHeartbeatResponse
	onLoop(c, func() {
		first, _ = beat(t, c, b, func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		var ready bool
		if second, ready = beat(t, c, b, nil); ready {
			t.Error("the second heartbeat overtakes the first")
		}
	})
	if !first().IsFenced || second().IsFenced {
		t.Error("the broker must be fenced, then unfenced")
	}
}

// TestHeartbeatDuringFencingUnfences lets a broker return while the controller fences it. The
// heartbeat must not rely on the image from before the fencing.
func TestHeartbeatDuringFencingUnfences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := start(t)
		b := register(t, c, 101)
		unfence, _ := beat(t, c, b, nil)
		unfence()
		block := make(chan struct{})
		l.work <- func() { <-block }
		time.Sleep(c.settings.SessionTimeout + 2*tickInterval) // virtual; the fencing waits for the log
		finish, ready := beat(t, c, b, nil)
		if ready {
			t.Error("the heartbeat does not wait for the fencing")
		}
		close(block)
		if resp := finish(); resp.IsFenced || resp.ErrorCode != 0 {
			t.Errorf("%+v", resp)
		}
		if b, _ := c.Image().Broker(101); b.Fenced {
			t.Error("the broker stays fenced")
		}
	})
}

// TestUnconfirmedLeaderAnswersNoHeartbeat has a leader that no majority has confirmed for a while,
// and that then loses its leadership.
func TestUnconfirmedLeaderAnswersNoHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := start(t)
		b := register(t, c, 101)
		unfence, _ := beat(t, c, b, nil)
		unfence()

		resume := l.hang()
		waiting, ready := beat(t, c, b, nil)
		if ready {
			t.Error("a leader without a majority answers")
		}
		l.depose()
		resume()
		if resp := waiting(); resp.ErrorCode != kerr.NotController.Code {
			t.Errorf("a deposed leader answers the waiting heartbeat with %+v", resp)
		}

		next, _ := beat(t, c, b, nil)
		if resp := next(); resp.ErrorCode != kerr.NotController.Code {
			t.Errorf("a deposed leader answers a new heartbeat with %+v", resp)
		}
	})
}

// TestSteadyHeartbeatAwaitsItsConfirmationOutsideTheWriter lets the writer stand still, as it does behind many fencings.
func TestSteadyHeartbeatAwaitsItsConfirmationOutsideTheWriter(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile func(*fakeLog)
		code      int16
	}{
		"it is confirmed":     {func(*fakeLog) {}, 0},
		"it leads a new term": {func(l *fakeLog) { l.epoch++ }, kerr.NotController.Code},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, l := start(t)
			b := register(t, c, 101)
			unfence, _ := beat(t, c, b, nil)
			unfence()

			onLoop(c, func() {
				confirm := l.hang()
				finish, ready := beat(t, c, b, nil)

				l.mu.Lock()
				test.meanwhile(l)
				l.mu.Unlock()
				confirm()
				if resp := finish(); ready || resp.ErrorCode != test.code {
					t.Errorf("%s: got %+v, at once: %v; expected the code %d after the confirmation", name, resp, ready, test.code)
				}
			})
		})
	}
}
