package controller

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"yakt/records"
)

// afterFailover runs a test at the start of a new term, in which the brokers in running answer pings.
func afterFailover(t *testing.T, test func(s *site, running *sync.Map, a, b *brokerProcess)) {
	running := new(sync.Map) // by address
	ping := func(_ context.Context, at []records.Endpoint, answered func()) {
		if _, runs := running.Load(fmt.Sprint(at[0].Host, ":", at[0].Port)); runs {
			go answered()
		}
	}
	inSite(t, func(cfg *Config) { cfg.PingBroker = ping }, func(s *site) {
		a, b := s.startBroker(11, ""), s.startBroker(12, "")
		running.Store(a.addr, true)
		running.Store(b.addr, true)
		s.l.lead(2)
		synctest.Wait()
		test(s, running, a, b)
	})
}

func TestBrokerThatLooksForTheNewControllerIsNotFenced(t *testing.T) {
	afterFailover(t, func(s *site, running *sync.Map, searching, frozen *brokerProcess) {
		running.Delete(frozen.addr)
		s.pass(testSession + 2*tickInterval)
		frozen.wantFenced(true)
		s.pass(testSession)
		searching.wantFenced(false)

		searching.connect()
		s.pass(testSession + 2*tickInterval) // a broker that has found the controller gets no more time
		searching.wantFenced(true)
	})
}

func TestSearchForTheNewControllerEnds(t *testing.T) {
	afterFailover(t, func(s *site, running *sync.Map, lost, dying *brokerProcess) {
		s.pass(testSession)
		dying.wantFenced(false)
		running.Delete(dying.addr)
		s.pass(testSession/2 + 2*tickInterval)
		dying.wantFenced(true)
		lost.wantFenced(false)
		s.pass(3 * testSession / 2)
		lost.wantFenced(true)
	})
}

func TestStallOfTheNewControllerEndsNoSearch(t *testing.T) {
	afterFailover(t, func(s *site, _ *sync.Map, searching, _ *brokerProcess) {
		s.pass(testSession + 2*tickInterval)
		onLoop(s.c, func() { time.Sleep(testSession) })
		s.pass(time.Second)
		searching.wantFenced(false)
	})
}
