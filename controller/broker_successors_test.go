package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// restart starts the next process of a broker that has not stopped cleanly.
func (b *brokerProcess) restart() *brokerProcess { return b.startFollower(b.id, "") }

// TestBrokerThatDiedLastLeadsAgain lets 12 lose power, and with it its page cache. Only 11, whose
// process is killed later, has all records. The two come back in the worse order.
func TestBrokerThatDiedLastLeadsAgain(t *testing.T) {
	for _, level := range []records.MetadataVersion{21, records.DefaultMetadataVersion} {
		for _, replicas := range [][]int32{{11, 12}, {12, 11}} {
			for _, between := range []time.Duration{time.Second, 5 * time.Second} {
				inSite(t, func(cfg *Config) { cfg.Settings.MetadataVersion = level }, func(s *site) {
					whole, emptied := s.startFollower(11, ""), s.startFollower(12, "")
					createOn(s.t, s.c, "orders", replicas...)
					emptied.losePower()
					s.run(between, whole)
					whole.crash()
					s.pass(2 * testSession)
					emptied.restart()
					s.wantLeader(records.NoLeader)
					whole.restart()
					s.wantLeader(11)
				})
			}
		}
	}
}

// TestEligibleReplicaThatDiedLastLeadsAgain has the survivor of the power failure only in the ELR.
func TestEligibleReplicaThatDiedLastLeadsAgain(t *testing.T) {
	inSite(t, func(cfg *Config) { cfg.Settings.MinISR = 2 }, func(s *site) {
		whole, emptied := s.startFollower(11, ""), s.startFollower(12, "")
		createOn(s.t, s.c, "orders", 12, 11)
		whole.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		whole.beat(nil)
		if p := s.partition(); !slices.Equal(p.ELR, []int32{11}) {
			s.t.Fatalf("the partition is %+v", p)
		}
		emptied.losePower()
		s.run(time.Second, whole)
		whole.crash()
		s.pass(2 * testSession)
		emptied.restart()
		s.wantLeader(records.NoLeader)
		whole.restart()
		s.wantLeader(11)
	})
}

func TestEligibleReplicaOnAFailedDiskDelaysNoFencing(t *testing.T) {
	inSite(t, func(cfg *Config) { cfg.Settings.MinISR = 2 }, func(s *site) {
		a, b := s.startFollower(11, ""), s.newBroker(12, "")
		b.registration.LogDirs = b.registration.LogDirs[:1]
		b.start()
		createOn(s.t, s.c, "orders", 11, 12)
		b.registration.LogDirs = append(b.registration.LogDirs, [16]byte{9})
		b.start()
		b.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.Version, r.OfflineLogDirs = 1, b.registration.LogDirs[:1] })
		if p := s.partition(); !slices.Equal(p.ELR, []int32{12}) {
			s.t.Fatalf("the partition is %+v", p)
		}
		a.crash()
		a.wantFenced(true)
		s.wantLeader(records.NoLeader)
	})
}

// TestSingleSuccessorTakesOverOnlyAfterTheSession prevents records that one replica acknowledges alone, and loses with its
// page cache, in the seconds in which Apache's controller would let nobody acknowledge any.
func TestSingleSuccessorTakesOverOnlyAfterTheSession(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a, b, c := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, "")
		createOn(s.t, s.c, "orders", 11, 12)
		createOn(s.t, s.c, "payments", 11, 13, 12)
		a.crash()
		if led := s.c.Image().NumLed(13); led != outagePartitions {
			s.t.Errorf("%d partitions with three replicas have a new leader, want all", led)
		}

		s.run(testSession-tickInterval, b, c)
		if err := s.newBroker(11, "").register(); !errors.Is(err, kerr.DuplicateBrokerRegistration) {
			s.t.Errorf("the registration: %v; the partition is %+v", err, s.partition())
		}
		s.wantLeader(11)
		s.pass(2 * tickInterval)
		s.wantLeader(12)
		if m := s.c.Metrics(); m.PartlyFenced != 1 || m.Crashed != 0 || m.Expired != 1 {
			s.t.Errorf("%d partial fencings, %d early ones and %d expired sessions; want 1, 0 and 1", m.PartlyFenced, m.Crashed, m.Expired)
		}
	})
}

func TestSilentSuccessorDelaysOnlyItsOwnPartitions(t *testing.T) {
	inSite(t, func(cfg *Config) { cfg.Settings.StepRecords = 2 }, func(s *site) {
		a, _, _, silent := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, ""), s.startFollower(14, "")
		createOn(s.t, s.c, "orders", 11, 12, 13)
		createOn(s.t, s.c, "payments", 11, 13, 14)
		silent.freeze()
		a.crash()
		s.wantLeader(11) // A proof normally follows within a round trip.
		s.pass(time.Second)
		s.wantLeader(12)
		if led := s.c.Image().NumLed(11); led != outagePartitions {
			s.t.Fatalf("the crashed broker leads %d partitions, want those with the silent successor", led)
		}

		silent.fetch(s.l.EndOffset()) // it has only paused
		synctest.Wait()
		a.wantFenced(true)
	})
}

// TestOneSurvivorIsNotEnough stops the survivor, so that the ISR keeps only one of the two dead.
func TestOneSurvivorIsNotEnough(t *testing.T) {
	inSite(t, nil, func(s *site) {
		whole, emptied, survivor := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, "")
		createOn(s.t, s.c, "orders", 11, 12, 13)
		emptied.losePower()
		s.run(3*time.Second, whole, survivor)
		whole.crash()
		survivor.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true })
		s.pass(2 * testSession)
		emptied.restart()
		s.wantLeader(records.NoLeader)
		whole.restart()
		s.wantLeader(11)
	})
}

func TestCrashedBrokerIsFencedRightAfterASilentOne(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a, b, c, d := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, ""), s.startFollower(14, "")
		createOn(s.t, s.c, "orders", 11, 12, 13, 14)
		b.losePower()
		s.run(testSession-time.Second, a, c, d)
		a.crash()
		s.run(2*time.Second, c, d)
		s.wantLeader(13)
	})
}

func TestSurvivorInTheELRLeadsBeforeABrokerThatJustDied(t *testing.T) {
	inSite(t, func(cfg *Config) { cfg.Settings.MinISR = 3 }, func(s *site) {
		a, b, c := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, "")
		createOn(s.t, s.c, "orders", 11, 12, 13)
		for _, follower := range []*brokerProcess{b, c} {
			follower.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
			follower.beat(nil)
		}
		synctest.Wait()
		b.losePower()
		a.crash()
		s.run(testSession-tickInterval, c)
		s.wantLeader(11)
		s.pass(2 * tickInterval)
		s.wantLeader(13)
	})
}

func TestCrashedBrokerRegistersOnlyWithASuccessor(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a, b, _ := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, "")
		createOn(s.t, s.c, "orders", 11, 12, 13)
		b.freeze()
		a.crash()
		next := s.newBroker(11, "")
		next.fetches = s.t.Context()
		next.fetch(s.l.EndOffset())
		if err := next.register(); !errors.Is(err, kerr.DuplicateBrokerRegistration) {
			s.t.Fatalf("without a successor: %v; the partition is %+v", err, s.partition())
		}
		b.fetch(s.l.EndOffset())
		next.start()
		if p := s.partition(); p.Leader != 12 || !slices.Equal(p.ISR, []int32{12, 13}) {
			s.t.Errorf("the partition is %+v", p)
		}
	})
}

func TestProofOfASuccessorThatHasSinceDiedIsVoid(t *testing.T) {
	inSite(t, nil, func(s *site) {
		first, a, b := s.startFollower(10, ""), s.startFollower(11, ""), s.startFollower(12, "")
		s.startFollower(13, "")
		createOn(s.t, s.c, "orders", 11, 12, 13)
		first.crash()
		a.crash() // it is of another rack, so it waits
		b.losePower()
		s.pass(2 * time.Second)
		if err := s.newBroker(11, "").register(); !errors.Is(err, kerr.DuplicateBrokerRegistration) {
			s.t.Errorf("the registration: %v; the partition is %+v", err, s.partition())
		}
	})
}

// TestWhatProvesThatASuccessorIsAlive has a successor that sends only what each case says.
func TestWhatProvesThatASuccessorIsAlive(t *testing.T) {
	twice := func(b *brokerProcess, conn context.Context) {
		b.fetchOn(conn, b.l.EndOffset(), 0)
		b.fetchOn(conn, b.l.EndOffset(), 0)
	}
	for name, test := range map[string]struct {
		send   func(b *brokerProcess, other context.Context, crash func())
		proves bool
	}{
		"two heartbeats": {func(b *brokerProcess, _ context.Context, crash func()) {
			crash()
			b.beat(nil)
			b.beat(nil)
		}, true},
		"a Fetch that is answered without a wait, and the next": {func(b *brokerProcess, _ context.Context, crash func()) {
			crash()
			b.fetchWithin(b.l.EndOffset(), 1000)
			b.fetch(b.l.EndOffset())
		}, true},
		"requests that may have been on their way": {func(b *brokerProcess, _ context.Context, crash func()) {
			crash()
			b.beat(nil)
			b.fetch(b.l.EndOffset())
		}, false},
		"Fetches on a new connection": {func(b *brokerProcess, other context.Context, crash func()) {
			crash()
			twice(b, other)
		}, false},
		"Fetches of a process that started after a power failure": {func(b *brokerProcess, other context.Context, crash func()) {
			twice(b, other)
			crash()
			twice(b, other)
		}, false},
		"Fetches of a second process with the id": {func(b *brokerProcess, other context.Context, crash func()) {
			for range 3 {
				twice(b, b.fetches)
				twice(b, other)
				b.beat(nil)
			}
			crash()
			twice(b, other)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				a, b, _ := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, "")
				createOn(s.t, s.c, "orders", 11, 12, 13)
				b.freeze()
				s.pass(time.Second)
				other, end := context.WithCancel(s.t.Context())
				defer end()
				began := time.Now()
				test.send(b, other, a.crash)
				synctest.Wait()
				if a.wantFenced(test.proves); !time.Now().Equal(began) {
					s.t.Error("a Fetch has waited for records")
				}
			})
		})
	}
}

func TestSilentBrokerLeadsOnlyIfNoOtherCan(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a, b, c := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, "")
		createOn(s.t, s.c, "orders", 11, 12, 13)
		b.losePower()
		s.run(testSession-2*time.Second, a, c)
		createOn(s.t, s.c, "new", 12, 13)
		topic, _ := s.c.Image().TopicByName("new")
		if p, _ := topic.Partition(0); p.Leader != 13 {
			s.t.Errorf("a new partition is %+v", p)
		}
		elect := &kmsg.ElectLeadersRequest{Version: 2}
		elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "new", Partitions: []int32{0}}}
		resp := handle[*kmsg.ElectLeadersResponse](s.t, s.c, elect)
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode != kerr.PreferredLeaderNotAvailable.Code {
			s.t.Errorf("a preferred election: %+v", p)
		}
		stop := func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true }
		a.beat(stop)
		s.wantLeader(13)
		c.beat(stop)
		s.wantLeader(12)
	})
}

func TestBrokerWithoutMetadataIsPassedOver(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a, b, c := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, "")
		b.freeze()
		known := s.l.EndOffset() - 1
		createOn(s.t, s.c, "orders", 11, 12, 13)
		for range 15 {
			s.run(time.Second, a, c)
			b.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.CurrentMetadataOffset = known })
		}
		a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true })
		s.wantLeader(13)
	})
}

// startWithListeners returns a broker in service whose listeners are at the ports 1 to n.
func (s *site) startWithListeners(n int) *brokerProcess {
	b := s.newBroker(11, "")
	b.registration.Listeners = nil
	for port := 1; port <= n; port++ {
		b.addr = fmt.Sprint("b:", port)
		b.listen(nil)
		b.registration.Listeners = append(b.registration.Listeners,
			kmsg.BrokerRegistrationRequestListener{Name: fmt.Sprint("L", port), Host: "b", Port: uint16(port)})
	}
	b.start()
	return b
}

func TestBrokerGetsTimeToReconnectIfItsListenersDisagree(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.startWithListeners(2)
		for range 3 {
			a.crash() // only the last listener refuses
			s.pass(5 * tickInterval)
			a.wantFenced(false)
			a.connect()
		}
		a.crash() // a load balancer keeps accepting
		s.pass(testSession / 4)
		a.wantFenced(true)
	})
}

// Both probes take a round trip of 150 ms, and the broker needs ten of those to connect and log in again.
func TestDistantBrokerGetsMoreTimeToReconnect(t *testing.T) {
	const roundTrip = 150 * time.Millisecond
	distant := func(cfg *Config) {
		probe := brokersOf(cfg).Probes
		brokersOf(cfg).Probes = func(ctx context.Context, addr string, done func(string, error)) {
			time.AfterFunc(roundTrip, func() { probe(ctx, addr, done) })
		}
	}
	inSite(t, distant, func(s *site) {
		a := s.startWithListeners(2)
		s.pass(2 * roundTrip)
		a.crash() // only the last listener refuses
		s.pass(10 * roundTrip)
		a.wantFenced(false)
		a.connect()

		a.crash()
		s.pass(testSession / 2)
		a.wantFenced(true)
		s.pass(2 * time.Second) // The last probes end.
	})
}

func TestRegistrationCannotMakeTheControllerScanPorts(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.startWithListeners(100)
		if n := len(s.probes); n == 0 || n > 10 {
			s.t.Errorf("%d addresses were probed", n)
		}
	})
}

// TestNameOfACrashedBrokerIsNotResolvedAgain lets the name move to another machine, which refuses.
func TestNameOfACrashedBrokerIsNotResolvedAgain(t *testing.T) {
	var moved atomic.Bool
	inSite(t, func(cfg *Config) {
		brokersOf(cfg).Probes = func(_ context.Context, addr string, done func(string, error)) {
			if moved.Load() && addr == "b:11" {
				go done("", syscall.ECONNREFUSED)
			} else {
				go done("192.0.2.1:11", nil)
			}
		}
	}, func(s *site) {
		a := s.startFollower(11, "")
		moved.Store(true)
		a.disconnect()
		s.pass(testSession / 2)
		a.wantFenced(false)
	})
}

func TestSecondProcessWithAnIDIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	inSite(t, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) }, func(s *site) {
		doubled, reconnecting := s.startBroker(11, ""), s.startBroker(12, "")
		for range 30 {
			doubled.fetch(s.l.EndOffset())
			doubled.fetchOn(s.t.Context(), s.l.EndOffset(), 0)

			conn, end := context.WithCancel(s.t.Context())
			reconnecting.fetchOn(conn, s.l.EndOffset(), 0)
			end()
		}
	})
	if strings.Count(log.String(), "two processes") != 1 || !strings.Contains(log.String(), `" broker=11`) {
		t.Errorf("want one warning, about broker 11:\n%s", &log)
	}
}

func TestBrokerOutOfReachIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	inSite(t, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) }, func(s *site) {
		reached, hidden := s.startFollower(11, ""), s.newBroker(12, "")
		hidden.start()
		s.run(time.Minute, reached, hidden)
		if n := strings.Count(log.String(), "early fencing is off"); n != 1 || !strings.Contains(log.String(), "[b:12]") {
			s.t.Errorf("the log is:\n%s", log.String())
		}
	})
}
