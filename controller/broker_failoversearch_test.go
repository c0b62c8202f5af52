package controller

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// afterFailover runs a test at the start of a new term, in which the brokers in running answer pings.
func afterFailover(t *testing.T, test func(s *site, running *sync.Map, a, b *brokerProcess)) {
	running := new(sync.Map) // by address
	ping := func(_ context.Context, b *image.Broker, answered func(proved bool)) {
		if _, runs := running.Load(fmt.Sprint(b.EndPoints[0].Host, ":", b.EndPoints[0].Port)); runs {
			go answered(false)
		}
	}
	inSite(t, func(cfg *Config) { brokersOf(cfg).Pings = ping }, func(s *site) {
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

// pingedSite is a controller with three brokers, whose answers to pings prove who they are.
type pingedSite struct {
	*site
	a, b, c *brokerProcess
	// dead has the ids of the brokers that do not answer.
	dead sync.Map
	// unproven has the ids of the brokers whose answers prove nothing.
	unproven sync.Map
	// cutOff says that the other controllers cannot call this one.
	cutOff atomic.Bool
}

func inPingedSite(t *testing.T, test func(*pingedSite)) {
	p := new(pingedSite)
	configure := func(cfg *Config) {
		cfg.CutOff = p.cutOff.Load
		brokersOf(cfg).Pings = func(_ context.Context, b *image.Broker, answered func(bool)) {
			_, dead := p.dead.Load(b.ID)
			_, unproven := p.unproven.Load(b.ID)
			if !dead {
				go answered(!unproven)
			}
		}
	}
	inSite(t, configure, func(s *site) {
		p.site = s
		p.a = s.startBroker(11, "")
		p.b = s.startBroker(12, "")
		p.c = s.startBroker(13, "")
		test(p)
	})
}

// passHearing lets time pass, in which only these brokers send heartbeats.
func (p *pingedSite) passHearing(d time.Duration, heard ...*brokerProcess) {
	for end := time.Now().Add(d); time.Now().Before(end); p.pass(tickInterval) {
		for _, b := range heard {
			b.beat(nil)
		}
	}
}

// oneSession is just enough time for a silent broker to be fenced.
const oneSession = testSession + 2*tickInterval

func TestOnlyAProvenBrokerMayWaitForNewAddresses(t *testing.T) {
	inPingedSite(t, func(p *pingedSite) {
		p.dead.Store(p.a.id, true)
		p.unproven.Store(p.b.id, true)
		p.l.lead(2)

		p.pass(oneSession)
		p.a.wantFenced(true)
		p.b.wantFenced(false)
		p.pass(2 * testSession)
		p.b.wantFenced(true)

		p.pass(80*time.Second - 3*testSession)
		p.c.wantFenced(false)
		p.pass(10 * time.Second)
		p.c.wantFenced(true)
	})
}

func TestLongWaitEndsWhenAnotherServerAnswers(t *testing.T) {
	inPingedSite(t, func(p *pingedSite) {
		p.l.lead(2)
		p.pass(4 * testSession)
		p.unproven.Store(p.a.id, true)
		p.pass(oneSession)
		p.a.wantFenced(true)
		p.b.wantFenced(false)
	})
}

func TestControllerThatHearsNobodyFencesOnlyTheDead(t *testing.T) {
	inPingedSite(t, func(p *pingedSite) {
		p.dead.Store(p.a.id, true)
		p.pass(oneSession)
		p.a.wantFenced(true)
		p.b.wantFenced(false)
		p.c.wantFenced(false)

		// The fault ends, and the brokers return one by one.
		p.passHearing(testSession, p.b)
		p.c.wantFenced(false)
		p.passHearing(testSession, p.b, p.c)

		// Its next silence is the broker's own fault.
		p.passHearing(oneSession, p.b)
		p.c.wantFenced(true)
	})
}

func TestControllerThatIsCutOffFencesOnlyTheDead(t *testing.T) {
	inPingedSite(t, func(p *pingedSite) {
		p.cutOff.Store(true)
		p.dead.Store(p.a.id, true)
		p.passHearing(oneSession, p.c) // The firewall lets this one pass.
		p.a.wantFenced(true)
		p.b.wantFenced(false)

		p.passHearing(90*time.Second, p.c)
		p.b.wantFenced(true)
		p.c.wantFenced(false)
	})
}

func TestUnheardBrokerInheritsNothingFromAShutdown(t *testing.T) {
	for name, replicas := range map[string][]int32{"of the leader": {11, 12}, "of a follower": {12, 11}} {
		t.Run(name, func(t *testing.T) {
			inPingedSite(t, func(p *pingedSite) {
				createOn(p.t, p.site.c, "orders", replicas...)
				p.l.lead(2)
				p.passHearing(2*testSession, p.a, p.c)
				p.b.wantFenced(false)

				wantShutdown := func(req *kmsg.BrokerHeartbeatRequest) { req.WantShutdown = true }
				for beats := 1; !p.a.beat(wantShutdown).ShouldShutdown; beats++ {
					if beats == 3 {
						p.t.Fatalf("broker 11 may not stop after %d heartbeats", beats)
					}
					p.passHearing(2*tickInterval, p.c)
				}
				p.b.wantFenced(true)

				p.passHearing(oneSession, p.c)
				restarted := p.newBroker(p.a.id, "")
				restarted.registration.PreviousBrokerEpoch = p.a.epoch
				restarted.start()
				p.wantLeader(restarted.id)
			})
		})
	}
}

func TestUnheardBrokerOutlastsOneThatDies(t *testing.T) {
	inPingedSite(t, func(p *pingedSite) {
		createOn(p.t, p.site.c, "orders", 11, 12)
		p.l.lead(2)
		p.passHearing(2*testSession, p.a, p.c)
		p.passHearing(oneSession, p.c)
		p.wantLeader(p.b.id)
	})
}

// After one late tick, the others are on time. The heartbeats of broker a wait in the kernel, on new connections.
func TestControllerThatWasShortOfCPUPingsSilentBrokers(t *testing.T) {
	inPingedSite(t, func(p *pingedSite) {
		p.dead.Store(p.b.id, true)
		onLoop(p.site.c, func() { time.Sleep(testSession / 5) })
		p.passHearing(testSession, p.c)
		p.a.wantFenced(false)
		p.b.wantFenced(true)

		p.passHearing(testSession, p.a, p.c)
		p.passHearing(testSession+2*tickInterval, p.c) // The controller has caught up, so this silence is the broker's fault.
		p.a.wantFenced(true)
	})
}
