package refusals

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/records"
	"yakt/wire"
)

// fixture has a Recorder, and a cluster in which broker 101 is registered.
type fixture struct {
	*Recorder
	img *image.Image
	log bytes.Buffer
}

func newFixture() *fixture {
	f := &fixture{img: new(image.Image)}
	f.Recorder = New(func() *image.Image { return f.img }, slog.New(slog.NewTextHandler(&f.log, nil)))
	f.register()
	return f
}

// register registers a new process of broker 101, and returns its epoch.
func (f *fixture) register() int64 {
	offset := f.img.EndOffset()
	edit := f.img.Edit()
	edit.Replay(&records.RegisterBroker{BrokerID: 101, BrokerEpoch: offset}, offset)
	f.img = edit.Image()
	return offset
}

// fixedResponse is a handler that answers each request alike.
type fixedResponse struct {
	wire.Handler
	resp kmsg.Response
}

func (h fixedResponse) Begin(context.Context, wire.Caller, kmsg.Request) (func() (kmsg.Response, error), bool) {
	return func() (kmsg.Response, error) { return h.resp, nil }, true
}

// exchange passes a request and its response through the Recorder some times, a second apart.
func (f *fixture) exchange(times int, clientID string, req kmsg.Request, resp kmsg.Response) {
	from := wire.Caller{Host: "10.0.0.1", Principal: "User:brokers", ClientID: clientID}
	for range times {
		finish, _ := f.Watch(fixedResponse{resp: resp}).Begin(context.Background(), from, req)
		finish()
		time.Sleep(time.Second) // virtual
	}
}

func (f *fixture) heartbeats(times int, epoch int64, code int16) {
	req := &kmsg.BrokerHeartbeatRequest{BrokerID: 101, BrokerEpoch: epoch}
	f.exchange(times, "101", req, &kmsg.BrokerHeartbeatResponse{ErrorCode: code})
}

func (f *fixture) expectRefused(t *testing.T, when, want string) {
	t.Helper()
	got := f.RefusedBrokers(nil)
	if (len(got) == 0) != (want == "") || !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%s: %+v, want %q", when, got, want)
	}
}

func TestRefusedBrokerIsListedWhileItKeepsTrying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		old := f.register()
		current := f.register()

		f.heartbeats(1, old, kerr.StaleBrokerEpoch.Code)
		f.heartbeats(10, current, kerr.NotController.Code)
		f.expectRefused(t, "after a late heartbeat and a failover", "")

		for range 10 {
			f.heartbeats(1, old, kerr.StaleBrokerEpoch.Code)
			f.heartbeats(1, current, 0)
		}
		f.expectRefused(t, "with two processes on one host", "another process has registered")
		if lines := strings.Count(f.log.String(), "broker refused"); lines != 1 {
			t.Errorf("the log has %d lines, want 1:\n%s", lines, &f.log)
		}
		if got := f.RefusedBrokers([]int32{101}); got != nil {
			t.Errorf("a broker that knows lost records is told to restart: %+v", got)
		}

		time.Sleep(retryWindow) // virtual
		f.expectRefused(t, "after the old process has stopped", "")

		f.heartbeats(3, current, kerr.ClusterAuthorizationFailed.Code)
		f.expectRefused(t, "without the permission", "User:brokers may not send BrokerHeartbeat")
		f.heartbeats(1, current, 0)
		f.expectRefused(t, "with the permission", "")

		f.heartbeats(3, 1000, kerr.StaleBrokerEpoch.Code)
		f.expectRefused(t, "without a registration", "keep it running")
		f.register()
		f.expectRefused(t, "after that restart", "")

		denied := &kmsg.EnvelopeResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
		f.exchange(3, "a-client", &kmsg.EnvelopeRequest{}, denied)
		f.expectRefused(t, "after a client's envelopes", "")
		f.exchange(3, "101", &kmsg.EnvelopeRequest{}, denied)
		f.expectRefused(t, "after the broker's envelopes", "may not send Envelope")
	})
}

func TestOnlyABrokerThatFollowsTheLogIsToldToRestart(t *testing.T) {
	const served, withheld = 0, -1 // the high watermark in the response to its Fetch
	fence := &records.BrokerRegistrationChange{BrokerID: 101, BrokerEpoch: 1, Fenced: 1}
	for name, test := range map[string]struct {
		// epoch is relative to the registered one.
		epoch, highWatermark int64
		record               records.Record
		fetchesFrom          string
		silence              time.Duration
		needsRestart         bool
	}{
		"a restore has lost its registration": {epoch: +1, highWatermark: served, needsRestart: true},
		"it is unregistered":                  {record: &records.UnregisterBroker{BrokerID: 101, BrokerEpoch: 1}, needsRestart: true},
		"the registered process is gone":      {epoch: -1, record: fence, needsRestart: true},
		"the registered process runs":         {epoch: -1},
		"it may have newer metadata":          {epoch: +1, highWatermark: withheld},
		"it has stopped fetching":             {epoch: +1, silence: fetchWindow},
		"another process fetches":             {epoch: +1, fetchesFrom: "10.0.0.2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture()
			epoch := f.register()
			if test.record != nil {
				edit := f.img.Edit()
				edit.Replay(test.record, f.img.EndOffset())
				f.img = edit.Image()
			}

			fetched := kmsg.FetchResponseTopic{Partitions: []kmsg.FetchResponseTopicPartition{{HighWatermark: test.highWatermark}}}
			f.exchange(1, "raft-client-101", new(kmsg.FetchRequest), &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{fetched}})
			if test.fetchesFrom != "" {
				f.recordFetch(101, test.fetchesFrom, "")
			}
			time.Sleep(test.silence) // virtual
			f.heartbeats(minRepeats, epoch+test.epoch, kerr.StaleBrokerEpoch.Code)

			if got := f.RefusedBrokers(nil); len(got) != 1 || got[0].NeedsRestart != test.needsRestart {
				t.Errorf("%s: the refused brokers are %+v, want one that needs a restart: %v", name, got, test.needsRestart)
			}
		})
	}
}

func TestOnlyInternalTopicsOfBrokersAreListed(t *testing.T) {
	for _, test := range []struct {
		clientID, topic string
		err             *kerr.Error
		listed          bool
	}{
		{"101", "__consumer_offsets", kerr.InvalidReplicationFactor, true},
		{"101", "__transaction_state", kerr.TopicAuthorizationFailed, true},
		{"101", "__share_group_state", kerr.PolicyViolation, true},
		{"101", "__consumer_offsets", kerr.TopicAlreadyExists, false},
		{"101", "__consumer_offsets", kerr.NotController, false},
		{"101", "orders", kerr.InvalidReplicationFactor, false},
		{"admin", "__consumer_offsets", kerr.InvalidReplicationFactor, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture()
			topics := []kmsg.CreateTopicsResponseTopic{{Topic: test.topic, ErrorCode: test.err.Code}}
			f.exchange(5, test.clientID, &kmsg.CreateTopicsRequest{}, &kmsg.CreateTopicsResponse{Topics: topics})

			listed := len(f.RefusedTopics()) > 0
			logged := strings.Contains(f.log.String(), test.topic)
			if listed != test.listed || logged != test.listed {
				t.Errorf("%+v: listed is %t, and logged is %t", test, listed, logged)
			}
		})
	}
}

func TestFloodOfFailedLoginsDisplacesNoBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		long := errors.New(strings.Repeat("x", 1<<16))
		for range minRepeats {
			f.LoginFailed(wire.FailedLogin{Host: "10.0.0.1", KafkaNode: true, Err: long})
		}
		for i := range 10 * maxEntries {
			f.LoginFailed(wire.FailedLogin{Host: fmt.Sprint("host", i), ClientID: fmt.Sprint(i), Err: long})
		}

		if n := len(f.failedLogins.byKey); n > maxEntries {
			t.Errorf("the list has %d entries", n)
		}
		isBroker := func(l health.FailedLogin) bool { return l.KafkaNode && len(l.Reason) < 1000 }
		if got := f.FailedLogins(); len(got) != 1 || !slices.ContainsFunc(got, isBroker) {
			t.Errorf("got %.500v, want only the broker", fmt.Sprint(got))
		}
	})
}
