package liveness

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/plan"
	"yakt/records"
)

// TestOnlyFetchesOfTheRegisteredProcessShowThatItIsStarting prevents shutdowns and operators that wait for a fenced broker
// which will not return.
func TestOnlyFetchesOfTheRegisteredProcessShowThatItIsStarting(t *testing.T) {
	fencedWithoutProcess := func(r *records.RegisterBroker) {
		asFenced(r)
		withoutProcess(r)
	}
	refusal := &plan.Refusal{Err: kerr.DuplicateBrokerRegistration}
	for name, test := range map[string]struct {
		story    func(*broker)
		starting bool
	}{
		"no Fetch since the fencing":  {func(*broker) {}, false},
		"a Fetch":                     {(*broker).fetch, true},
		"a Fetch of another process":  {func(b *broker) { b.connect(); b.fetch() }, false},
		"a Fetch of the next process": {func(b *broker) { b.register(1, asFenced).fetch() }, true},
		"that one fetches on a new connection": {func(b *broker) {
			next := b.register(1, asFenced)
			next.fetch()
			next.beat(nil)
			next.disconnect()
			next.connect()
			next.fetch()
		}, true},
		"a Fetch before that registered": {func(b *broker) { b.fetch(); b.register(1, asFenced) }, false},
		"a Fetch long ago":               {func(b *broker) { b.fetch(); b.now = b.now.Add(time.Minute) }, false},
		"its connection has ended":       {func(b *broker) { b.fetch(); b.disconnect() }, false},
		"it is unfenced again":           {func(b *broker) { b.fetch(); b.setFenced(false) }, false},
		"it asks to stop":                {func(b *broker) { b.fetch(); b.beat(wantsShutdown) }, false},
		"it is stopping":                 {func(b *broker) { b.fetch(); b.beginShutdown() }, false},
		"it gets no metadata":            {func(b *broker) { b.lag(testSession) }, false},
		"it has only just begun to read": {func(b *broker) { b.lag(tick) }, true},
		"it lags after its registration": {func(b *broker) {
			b.every(tick, testSession, func() {
				b.fetch()
				b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.CurrentMetadataOffset = b.registered().Epoch })
			})
		}, true},
		"its id is refused":     {func(b *broker) { b.fetch(); b.Refuse(1, "other", refusal) }, false},
		"another id is refused": {func(b *broker) { b.fetch(); b.Refuse(2, "other", refusal) }, true},
		"it has no process":     {func(b *broker) { b.register(1, fencedWithoutProcess).fetch() }, false},
	} {
		c, b, _, _ := serving(t)
		b.setFenced(true)
		test.story(b)
		if got := c.Describe(b.registered(), c.now).Fetching; got != test.starting {
			t.Errorf("%s: the broker counts as starting: %v", name, got)
		}
	}
}
