package shadow

import (
	"fmt"
	"testing"
	"time"

	"yakt/cmd/internal/connect/brokerclient"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

func TestBrokerIsTrustedAfterASessionWithoutAPause(t *testing.T) {
	var all streaks
	now, epoch := time.Now(), int32(1)
	// poll lets some seconds pass, with a poll after each. The broker either fetches or is silent.
	poll := func(seconds int, fetches bool) {
		for second := range seconds {
			now = now.Add(time.Second)
			broker := client.Member{ID: 101, HeardAgo: 400}
			if !fetches {
				broker.HeardAgo += int64(second+1) * 1000
			}
			formerDirectory := client.Member{ID: 101, HeardAgo: 100_000}
			all.observe(&client.Quorum{Epoch: epoch, Members: []client.Member{broker, formerDirectory}}, now, now)
		}
	}
	expect := func(when string, suspect bool) {
		t.Helper()
		if got := all.mayHaveRestarted(101, defaultSession); got != suspect {
			t.Errorf("%s, mayHaveRestarted is %t", when, got)
		}
	}

	for _, doubt := range []struct {
		name  string
		cause func()
	}{
		{"the start of the shadow", func() {}},
		{"a pause of the broker", func() { poll(2, false) }},
		{"a pause of the shadow", func() { now = now.Add(3 * time.Second) }},
		{"a failover", func() { epoch++ }},
	} {
		doubt.cause()
		poll(10, true)
		expect("just one session after "+doubt.name, true)
		poll(5, true)
		expect("well over a session after "+doubt.name, false)
	}

	beforeCrash := now
	poll(2, false)
	poll(1, true)
	all.recordAnswer(101, beforeCrash)
	expect("after an answer of the earlier process", true)
	all.recordAnswer(101, now)
	expect("after an answer of the new process", false)
}

// registerBroker commits the metadata of a cluster with the quorum's broker.
func (q *fakeQuorum) registerBroker() {
	endpoints := []records.Endpoint{{Name: "PLAINTEXT", Host: loopback, Port: q.ports[q.broker]}}
	q.commit(bootstrap, &records.RegisterBroker{BrokerID: q.broker, IncarnationID: records.UUID{1}, EndPoints: endpoints},
		&records.RegisterBroker{BrokerID: 102, IncarnationID: records.UUID{2}, Fenced: true})
}

func TestRestartedBrokerWithholdsTheYesUntilItServes(t *testing.T) {
	tier.Gate(t)
	q := startFakeQuorum(t, 101, 1)
	q.locked(func() {
		q.registerBroker()
		q.brokerServes = true
	})
	url, _ := runShadow(t, q.addr(1))
	await(t, url+"/v1/can-stop?ids=102", `"yes"`)

	q.locked(func() {
		q.brokerServes = false
		q.brokerCrashed = time.Now().UnixMilli()
	})
	crashed := time.Now()
	harness.Eventually(t, time.Minute, "the broker is unknown after a pause", func() error {
		if brokers := get[health.Report](t, url+"/v1/health").Brokers; brokers[0].State != "unknown" || time.Since(crashed) <= maxFetchGap {
			return fmt.Errorf("got %+v", brokers)
		}
		return nil
	})
	q.locked(func() { q.brokerCrashed = 0 })
	if stop := get[struct{ Answer string }](t, url+"/v1/can-stop?ids=102"); stop.Answer != "unknown" {
		t.Errorf("while the new process only fetches, the answer is %s", stop.Answer)
	}

	q.locked(func() { q.brokerServes = true })
	await(t, url+"/v1/can-stop?ids=102", `"yes"`)
}

func TestRestartWithoutAPauseWithholdsTheYes(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := startFakeQuorum(t, 101, 1)
	q.locked(func() {
		q.registerBroker()
		q.brokerServes = true
		q.session = "600000"
	})
	url, _ := runShadow(t, q.addr(1))
	await(t, url+"/v1/can-stop?ids=102", `"yes"`)

	q.locked(func() { q.brokerServes = false })
	if stop := get[struct{ Answer string }](t, url+"/v1/can-stop?ids=102"); stop.Answer != "unknown" {
		t.Errorf("while the new process only fetches, the answer is %s", stop.Answer)
	}

	q.locked(func() { q.brokerServes = true })
	await(t, url+"/v1/can-stop?ids=102", `"yes"`)
}

func TestBrokerThatStopsAnsweringIsTrustedAfterASession(t *testing.T) {
	var all streaks
	now := time.Now()
	fetchFor := func(seconds int) {
		for range seconds {
			now = now.Add(time.Second)
			all.observe(&client.Quorum{Members: []client.Member{{ID: 101, HeardAgo: 400}}}, now, now)
		}
	}
	fetchFor(60)
	all.recordAnswer(101, now)

	all.recordNoAnswer(101, now)
	if !all.mayHaveRestarted(101, defaultSession) {
		t.Error("a broker is trusted although it has just stopped answering")
	}
	for range 15 {
		fetchFor(1)
		all.recordNoAnswer(101, now)
	}
	if all.mayHaveRestarted(101, defaultSession) {
		t.Error("a broker behind a new firewall stays unknown")
	}
	// Without another answer, its next quick restart would go unnoticed.
	if !all.owesAnswer(101, false) {
		t.Error("the shadow no longer probes the broker")
	}
}

func TestCalmClusterGetsAYesWithoutAccessToItsBrokers(t *testing.T) {
	tier.Gate(t)
	q := startFakeQuorum(t, 101, 1)
	q.locked(func() {
		q.registerBroker()
		q.session = "1000"
	})
	url, _ := runShadow(t, q.addr(1))
	await(t, url+"/v1/can-stop?ids=102", `"yes"`)
}

func TestAnswerAtASharedAddressProvesNothing(t *testing.T) {
	own, shared := records.Endpoint{Host: "b1", Port: 9092}, records.Endpoint{Host: "balancer", Port: 9092}
	edit := new(image.Image).Edit()
	edit.Replay(&records.RegisterBroker{BrokerID: 1, EndPoints: []records.Endpoint{own, shared}}, 0)
	edit.Replay(&records.RegisterBroker{BrokerID: 2, EndPoints: []records.Endpoint{{Host: "Balancer", Port: 9092}}}, 1)
	img := edit.Image()

	b, _ := img.Broker(1)
	if probed := brokerclient.OwnListeners(img, b); len(probed) != 1 || probed[0].Host != own.Host {
		t.Errorf("the shadow would probe %v, want only %v", probed, own)
	}
}
