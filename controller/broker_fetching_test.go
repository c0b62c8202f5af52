package controller

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/report"
)

// registerSilently registers a new process that sends no heartbeat, and opens its connections.
func (b *brokerProcess) registerSilently() {
	b.t.Helper()
	b.registration.IncarnationID[0]++
	if err := b.register(); err != nil {
		b.t.Fatal(err)
	}
	b.beats, b.endBeats = context.WithCancel(b.t.Context())
	b.fetches, b.endFetches = context.WithCancel(b.t.Context())
}

// onlyFetch lets the broker fetch for some time, without heartbeats.
func (b *brokerProcess) onlyFetch(d time.Duration) { b.behave(habit{fetches: true}, d) }

func (b *brokerProcess) wantFetching(want bool) {
	b.t.Helper()
	if status := b.c.BrokerStatuses()[b.id]; status.Fetching != want {
		b.t.Fatalf("broker %d is %+v, want Fetching to be %t", b.id, status, want)
	}
}

func TestRegisteredBrokerIsStartingWhileItFetches(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.newBroker(11, "")
		a.registerSilently()
		a.wantFetching(false)
		a.onlyFetch(time.Minute)
		a.wantFetching(true)
		a.wantFenced(true)
		a.wantCondition(report.Fenced)

		s.failOver()
		a.fetches, a.endFetches = context.WithCancel(s.t.Context())
		a.onlyFetch(time.Second)
		a.wantFetching(true)

		s.pass(6 * time.Second)
		a.wantFetching(false)
		a.onlyFetch(time.Second)
		a.wantFetching(true)
		a.disconnect()
		a.wantFetching(false)
	})
}

func TestFetchesDoNotPreventAFencing(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.startBroker(11, "")
		a.onlyFetch(time.Second)
		a.wantFetching(false)
		a.onlyFetch(s.c.settings.SessionTimeout)
		a.wantFenced(true)
		a.wantFetching(true)
	})
}

func TestFetchesDoNotDelayAnUncleanElection(t *testing.T) {
	inBlackout(t, allowUnclean, func(o *blackout) {
		o.kill(13, 12, 11)
		o.brokers[13].registerSilently()
		o.brokers[13].onlyFetch(time.Second)
		o.boot(11, 80)
		o.wantLeaderAfter(3, 11)
		o.brokers[13].wantFetching(true)
	})
}

func TestTheseFetchesAreNoSignOfAStart(t *testing.T) {
	shutDown := func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true }
	for name, story := range map[string]func(*brokerProcess){
		"the last one before the fencing": func(a *brokerProcess) {
			a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		},
		"of a broker that shuts down": func(a *brokerProcess) {
			a.beat(shutDown)
			a.onlyFetch(time.Minute)
		},
		"of a broker that shuts down across a failover": func(a *brokerProcess) {
			handle[*kmsg.CreateTopicsResponse](a.t, a.c, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{
				{Topic: "orders", NumPartitions: 1, ReplicationFactor: 1},
			}})
			a.beat(shutDown)
			a.beat(shutDown)
			a.failOver()
			a.onlyFetch(time.Minute)
		},
		"of the next process, which has not registered": func(a *brokerProcess) {
			a.fetches = a.t.Context()
			a.onlyFetch(time.Minute)
		},
		"of a process whose registration is refused": func(a *brokerProcess) {
			a.pass(time.Minute)
			a.failOver()
			a.registration.ClusterID = "another"
			if a.register() == nil {
				a.t.Fatal("the registration is accepted")
			}
			a.onlyFetch(time.Second)
		},
		"of the process before the registered one": func(a *brokerProcess) {
			a.onlyFetch(time.Minute)
			a.registerSilently()
		},
		"that bring the broker no metadata": func(a *brokerProcess) {
			a.pass(time.Minute)
			a.registerSilently()
			for range 20 {
				a.onlyFetch(time.Second)
				a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence, r.CurrentMetadataOffset = true, 0 })
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				a := s.startBroker(11, "")
				a.behave(habit{beats: time.Second, fetches: true}, 2*time.Second)
				story(a)
				a.wantFenced(true)
				a.wantFetching(false)
			})
		})
	}
}
