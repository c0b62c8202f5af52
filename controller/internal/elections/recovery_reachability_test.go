package elections

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokergate"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/report"
	"yakt/controller/transport"
	"yakt/integration/harness/brokerstub"
	"yakt/records"
)

var (
	errTimeout = errors.New("no answer")
	errRefused = transport.ErrNotAsked
	errPending = &brokerinfo.PendingError{Reason: "it has not answered in time"}
)

// watchedBroker is broker 1 of a calm cluster, whose test of access has a given result.
type watchedBroker struct {
	*Recovery
	edit      *image.Edit
	now       time.Time
	condition report.Condition
	tested    transport.Access

	gate *brokergate.Gate
	// outcome is the error of the next request, or nil.
	outcome error
}

func newWatchedBroker() *watchedBroker {
	w := &watchedBroker{edit: new(image.Image).Edit(), now: time.Unix(1000, 0), condition: report.Serving}
	listOffsets := func(context.Context, *image.Broker, *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
		return nil, w.outcome
	}
	w.gate = brokergate.New(brokergate.Config{Brokers: &brokerstub.Brokers{Offsets: listOffsets}, Clock: func() time.Time { return w.now }})
	w.Recovery = NewRecovery(RecoveryConfig{
		Collector: &brokerinfo.Collector{Reachability: w.gate.Reachability},
		Describe:  func(*image.Broker, time.Time) report.BrokerStatus { return report.BrokerStatus{Condition: w.condition} },
		CanAsk:    func(*image.Broker) error { return nil },
		AccessTo:  func(int32) transport.Access { return w.tested },
	}, w.now)
	w.replay(registration(1, 1), registration(2, 2), &records.Topic{Name: "calm", TopicID: records.UUID{9}},
		&records.Partition{TopicID: records.UUID{9}, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	return w
}

func (w *watchedBroker) replay(recs ...records.Record) {
	img := viewAfter(w.edit, recs).Image
	w.gate.Tick(img)
	w.observeBrokers(img, w.now)
}

// request sends a request to a process, which ends with an error or with nil.
func (w *watchedBroker) request(b *image.Broker, outcome error) {
	w.outcome = outcome
	_, _ = w.gate.Routine().ListOffsets(context.Background(), b, new(kmsg.ListOffsetsRequest))
	w.replay()
}

func (w *watchedBroker) broker() *image.Broker {
	b, _ := w.edit.View().Broker(1)
	return b
}

// pass lets some seconds pass, in which the test of access has one result.
func (w *watchedBroker) pass(seconds int, access transport.Access) {
	w.tested = access
	for range seconds {
		w.now = w.now.Add(time.Second)
		w.replay()
	}
}

func (w *watchedBroker) fail(seconds int, err error) { w.pass(seconds, transport.Access{Err: err}) }
func (w *watchedBroker) work(seconds int)            { w.pass(seconds, transport.Access{IsConfirmed: true}) }

func TestElectionsDoWithoutABrokerOnlyAfterACalmMinuteOfFailures(t *testing.T) {
	type w = *watchedBroker
	for name, test := range map[string]struct {
		story   func(w)
		awaited bool
	}{
		"it works":                       {func(b w) { b.work(600) }, true},
		"a short failure":                {func(b w) { b.fail(10, errTimeout) }, true},
		"almost a minute":                {func(b w) { b.fail(59, errTimeout) }, true},
		"a minute":                       {func(b w) { b.fail(61, errTimeout) }, false},
		"a minute, then restart":         {func(b w) { b.fail(61, errTimeout); b.replay(registration(1, 9)) }, false},
		"restart within it":              {func(b w) { b.fail(40, errTimeout); b.replay(registration(1, 9)); b.fail(40, errTimeout) }, true},
		"it has worked before":           {func(b w) { b.work(1); b.fail(900, errTimeout) }, true},
		"it has worked before a restart": {func(b w) { b.work(1); b.replay(registration(1, 9)); b.fail(900, errTimeout) }, true},
		"it works afterwards":            {func(b w) { b.fail(61, errTimeout); b.work(61) }, true},
		"it refuses":                     {func(b w) { b.fail(1, errRefused) }, true},
		"it has refused before":          {func(b w) { b.fail(1, errRefused); b.fail(900, errTimeout) }, true},
		"it refuses afterwards":          {func(b w) { b.fail(61, errTimeout); b.fail(61, errRefused) }, true},
		"two short failures":             {func(b w) { b.fail(8, errTimeout); b.work(300); b.fail(8, errTimeout) }, true},
		"it may answer":                  {func(b w) { b.fail(40, errTimeout); b.request(b.broker(), errPending); b.fail(40, errTimeout) }, true},
		"it may answer afterwards":       {func(b w) { b.fail(61, errTimeout); b.fail(1, errTimeout); b.request(b.broker(), errPending) }, true},
		"its failures are old":           {func(b w) { b.request(b.broker(), errTimeout); b.pass(900, transport.Access{}) }, true},
		"it lags":                        {func(b w) { b.condition = report.Lagging; b.fail(900, errTimeout) }, true},
		"it hangs":                       {func(b w) { b.condition = report.Hung; b.fail(900, errTimeout) }, true},
		"it may be dead":                 {func(b w) { b.condition = report.Unheard; b.fail(900, errTimeout) }, true},
		"it is in an outage":             {func(b w) { b.replay(offlineTopic(records.UUID{1})...); b.fail(900, errTimeout) }, true},
		"its test has no result":         {func(b w) { b.pass(900, transport.Access{}) }, true},
		"it starts": {func(b w) {
			b.condition = report.Lagging
			b.replay(&records.BrokerRegistrationChange{BrokerID: 1, BrokerEpoch: 1, Fenced: 1})
			b.fail(900, errTimeout)
		}, true},

		"a request ends a failure": {func(b w) { b.fail(61, errTimeout); b.request(b.broker(), nil) }, true},
		"an earlier process answers": {func(b w) {
			earlier := *b.broker()
			b.fail(61, errTimeout)
			b.replay(registration(1, 9))
			b.request(&earlier, nil)
		}, false},
		"another broker gets the id": {func(b w) {
			b.fail(61, errTimeout)
			b.replay(&records.UnregisterBroker{BrokerID: 1, BrokerEpoch: 1})
			b.replay(registration(1, 9))
		}, true},
		"it answers after its removal": {func(b w) {
			removed := *b.broker()
			b.replay(&records.UnregisterBroker{BrokerID: 1, BrokerEpoch: 1})
			b.request(&removed, nil)
			b.replay(registration(1, 9))
			b.fail(61, errTimeout)
		}, false},
	} {
		b := newWatchedBroker()
		test.story(b)
		awaited := b.Status(b.broker(), b.now).Askable
		if awaited != test.awaited {
			t.Errorf("%s: awaited: %v, expected %v", name, awaited, test.awaited)
		}
	}
}

func TestElectionWaitsOnlyForBrokersThatMayStillRun(t *testing.T) {
	b := newWatchedBroker()
	for condition, runs := range map[report.Condition]bool{
		report.Serving: true, report.Starting: true, report.Lagging: true, report.Hung: true, report.Unheard: true, report.Disconnected: true,
		report.Crashed: false, report.Silent: false, report.Stopping: false, report.Fenced: false,
	} {
		b.condition = condition
		if got := b.Status(b.broker(), b.now).Runs; got != runs {
			t.Errorf("a broker in the condition %v runs: %v", condition, got)
		}
	}
}

// A slow broker with many logs needs several attempts for each. If they added up, a timeout would pass over its last logs.
func TestOnlyAFewAttemptsForEachLogCountAsProgress(t *testing.T) {
	var a reachability
	for _, start := range []uptime{0, time.Hour} {
		for attempt := range uptime(maxPartialAttempts + 1) {
			a.recordPartialResponse(true, start+attempt+1)
		}
		if counted := a.progressAt - start; counted != maxPartialAttempts {
			t.Errorf("%d attempts count as progress, expected %d", counted, maxPartialAttempts)
		}
		a.recordDescription(start + time.Minute)
	}
}
