package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
)

// The policy would delay each shutdown of broker 1.
func TestOnlyTheControlledShutdownOfTheRegisteredProcessIsDelayed(t *testing.T) {
	for name, test := range map[string]struct {
		change           func(*kmsg.BrokerHeartbeatRequest)
		delayed, mayStop bool
	}{
		"it asks to stop":         {func(*kmsg.BrokerHeartbeatRequest) {}, true, false},
		"it does not":             {func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = false }, false, false},
		"it also wants a fence":   {func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true }, false, true},
		"an earlier process asks": {func(r *kmsg.BrokerHeartbeatRequest) { r.BrokerEpoch-- }, false, false},
	} {
		s := withOrders(t, onThree(1, 1, 2))
		req := &kmsg.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: s.epoch(1), WantShutdown: true}
		test.change(req)
		policy := func(v *View) {
			v.DelayShutdown = func(_ *image.Image, b *image.Broker) (stored.ShutdownDelay, bool) {
				return stored.ShutdownDelay{Epoch: b.Epoch}, true
			}
		}
		r := s.doAll(policy, func(v *View) Result { return Heartbeat(v, req) })

		delayed := stored.ForgetShutdownDelay(s.image, 1) != nil
		if mayStop := r.Response.(*kmsg.BrokerHeartbeatResponse).ShouldShutdown; delayed != test.delayed || mayStop != test.mayStop {
			t.Errorf("%s: the plan is %s", name, s.result(r))
		}
	}
}

// A delay that stayed would remain in the metadata for ever.
func TestStoredDelayEndsWithTheBrokersNextChangeOfState(t *testing.T) {
	stop := func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true }
	for name, test := range map[string]struct {
		event func(*story)
		stays bool
	}{
		"it sends a heartbeat": {func(s *story) { s.do(s.heartbeat(1, nil)) }, true},
		"it stops":             {func(s *story) { s.do(s.heartbeat(1, stop)) }, false},
		"it is unregistered":   {func(s *story) { s.unregister(1) }, false},
	} {
		s := withOrders(t)
		s.write(stored.ShutdownDelay{Epoch: s.epoch(1)}.Record(1))
		test.event(s)
		if stays := stored.ForgetShutdownDelay(s.image, 1) != nil; stays != test.stays {
			t.Errorf("%s: the delay stays: %v", name, stays)
		}
	}
}

// Another broker has outlasted its session. It could get these partitions, and would never learn of that.
func TestShutdownWaitsUntilAnOverdueBrokerIsFenced(t *testing.T) {
	s := withOrders(t, onThree(1, 1, 2))
	overdue := func(v *View) { v.ShutdownsWait = func() bool { return true } }
	req := &kmsg.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: s.epoch(1), WantShutdown: true}
	if r := s.doAll(overdue, func(v *View) Result { return Heartbeat(v, req) }); len(r.Records) > 0 {
		t.Errorf("the plan is %s", s.result(r))
	}
}
