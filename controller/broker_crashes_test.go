package controller

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/brokers/liveness"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/integration/harness/tier"
	"yakt/records"
)

const testSession = 9 * time.Second

func TestCrashedBrokerIsFencedWithoutATick(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a, b, c := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, "")
		createOn(s.t, s.c, "orders", 11, 12, 13)
		s.run(time.Minute, a, b, c)
		if a.probed() != 1 {
			s.t.Errorf("a healthy broker got %d probes, want 1", a.probed())
		}
		a.crash()
		a.wantFenced(true)
		s.wantLeader(12)
		s.run(time.Minute, b, c)
		if m := s.c.Metrics(); m.Crashed != 1 || m.Expired != 0 || a.probed() != 2 {
			s.t.Errorf("%d crashes, %d expired sessions, %d probes; want 1, 0 and 2", m.Crashed, m.Expired, a.probed())
		}
	})
}

// TestListenerMayOpenAndCloseLate follows a real broker. It listens only after it is unfenced, and
// its listener may be the last socket to close.
func TestListenerMayOpenAndCloseLate(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.newBroker(11, "")
		a.start()
		a.listen(nil)
		s.pass(tickInterval)
		a.disconnect()
		a.wantFenced(false)
		a.listen(syscall.ECONNREFUSED)
		s.pass(5 * time.Millisecond)
		a.wantFenced(true)
	})
}

func TestOneSignFencesNobody(t *testing.T) {
	tier.Gate(t)
	for name, fault := range map[string]func(*brokerProcess){
		"frozen process":     func(*brokerProcess) {},
		"proxy restarts":     (*brokerProcess).disconnect,
		"firewall rejects":   func(b *brokerProcess) { b.listen(syscall.ECONNREFUSED) },
		"machine vanishes":   func(b *brokerProcess) { b.listen(unreachable); b.disconnect() },
		"no route":           func(b *brokerProcess) { b.listen(syscall.EHOSTUNREACH); b.disconnect() },
		"Fetch remains":      func(b *brokerProcess) { b.listen(syscall.ECONNREFUSED); b.endBeats() },
		"heartbeats remain":  func(b *brokerProcess) { b.listen(syscall.ECONNREFUSED); b.endFetches() },
		"one sign at a time": func(b *brokerProcess) { b.disconnect(); b.connect(); b.listen(syscall.ECONNREFUSED) },
		"failover":           func(b *brokerProcess) { b.l.lead(2); synctest.Wait(); b.crash() },
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				a := s.startBroker(11, "")
				fault(a)
				s.pass(testSession - tickInterval)
				a.wantFenced(false)
				s.pass(2 * tickInterval)
				a.wantFenced(true)
				s.pass(time.Hour)
				if m := s.c.Metrics(); m.Crashed != 0 || m.Expired != 1 || a.probed() > 20 {
					s.t.Errorf("%d crashes, %d expired sessions, %d probes", m.Crashed, m.Expired, a.probed())
				}
			})
		})
	}
}

func TestListenerThatNeverAcceptedProvesNothing(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.startBroker(11, "").crash()
		a := s.newBroker(11, "") // only the previous epoch has accepted
		a.start()
		s.run(10*time.Minute, a)
		a.disconnect()
		s.pass(testSession / 2)
		a.wantFenced(false)
		if a.probed() > 20 {
			s.t.Errorf("%d probes in ten minutes", a.probed())
		}
	})
}

func TestRefusalFromBeforeAReconnectionProvesNothing(t *testing.T) {
	late := make(chan func(string, error), 1)
	inSite(t, func(cfg *Config) {
		brokersOf(cfg).Probes = func(_ context.Context, _ string, done func(string, error)) { late <- done }
	}, func(s *site) {
		a := s.startBroker(11, "")
		(<-late)(a.addr, nil)
		a.disconnect()
		answer := <-late
		a.connect()
		a.disconnect()
		answer("", syscall.ECONNREFUSED)
		s.pass(tickInterval)
		a.wantFenced(false)
		(<-late)("", syscall.ECONNREFUSED)
		synctest.Wait()
		a.wantFenced(true)
	})
}

func TestConnectionsLostInAStallAreNoSign(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.startBroker(11, "")
		a.listen(syscall.ECONNREFUSED)
		onLoop(s.c, func() {
			time.Sleep(liveness.Stall + time.Second)
			a.endBeats()
			a.endFetches()
		})
		s.pass(time.Second)
		a.wantFenced(false)
	})
}

func TestWithoutProbesCrashesWaitForTheSession(t *testing.T) {
	inSite(t, func(cfg *Config) { cfg.EarlyFencing = false }, func(s *site) {
		a := s.startBroker(11, "")
		a.crash()
		s.pass(testSession - tickInterval)
		a.wantFenced(false)
	})
}

func TestOnlyRunningBrokersAreProbed(t *testing.T) {
	inSite(t, nil, func(s *site) {
		registerManually(s.t, s.c, 11, 11)
		a := s.newBroker(12, "")
		if err := a.register(); err != nil {
			s.t.Fatal(err)
		}
		a.beats = s.t.Context()
		a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.BrokerEpoch++ })
		s.pass(time.Second)
		if len(s.probes) > 0 {
			s.t.Errorf("probes: %v", s.probes)
		}
	})
}

func TestWrongGuessHappensOnceInAnEpoch(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.startBroker(11, "")
		a.crash() // so it seems
		a.wantFenced(true)
		a.connect()
		a.wantFenced(false)
		if err := s.newBroker(11, "").register(); !errors.Is(err, kerr.DuplicateBrokerRegistration) {
			s.t.Errorf("a copy of the living broker registers: %v", err)
		}
		s.run(2*testSession, a)
		a.crash()
		s.pass(testSession / 2)
		a.wantFenced(false)
		a = s.startBroker(11, "")
		a.crash()
		a.wantFenced(true)
	})
}

// stopPlanning lets as many batches wait for the log as may be in flight, so the writer plans nothing.
func (s *site) stopPlanning() (release func()) {
	_, release = begin(s.t, s.c, s.l, inSteps(writer.MaxInFlight))
	return release
}

func TestBrokerThatReturnsBeforeThePlanIsNotFenced(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.startBroker(11, "")
		release := s.stopPlanning()
		a.crash()
		a.fetches = s.t.Context()
		a.fetch(s.l.EndOffset())
		release()
		s.pass(time.Second)
		a.wantFenced(false)
	})
}

func TestChangeBeforeThePlanNeedsItsOwnProofOfLife(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.startBroker(11, "")
		b := s.startBroker(12, "") // it gives no further sign at first
		c := s.startFollower(13, "")
		all := []int32{11, 12, 13}
		release := s.stopPlanning()
		onLoop(s.c, func() {
			s.c.writer.Schedule(&writer.Operation{Name: "CreateTopics", Plan: func(*plan.View) plan.Result {
				return plan.Result{Records: []records.Record{
					&records.Topic{Name: "orders", TopicID: records.UUID{7}},
					&records.Partition{TopicID: records.UUID{7}, Replicas: all, ISR: all, Leader: 11},
				}}
			}})
		})
		a.crash()
		release()
		s.pass(time.Second)
		s.wantLeader(11)
		a.wantFenced(false)

		// The proof comes late, but before the session of the crashed broker ends.
		s.run(testSession/2, b, c)
		s.wantLeader(12)
		a.wantFenced(true)
		if m := s.c.Metrics(); m.Crashed != 1 || m.Expired != 0 {
			s.t.Errorf("%d crashes and %d expired sessions, want 1 and 0", m.Crashed, m.Expired)
		}
	})
}

func TestOneRackIsFencedEarlyInASession(t *testing.T) {
	for name, racks := range map[string][3]string{"racks": {"a", "a", "b"}, "no racks": {}} {
		t.Run(name, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				a, b, c := s.startBroker(11, racks[0]), s.startBroker(12, racks[1]), s.startBroker(13, racks[2])
				a.crash()
				b.crash()
				a.wantFenced(true)
				b.wantFenced(racks[0] != "")
				s.run(testSession/2, c)
				c.crash()
				s.pass(testSession/2 - tickInterval)
				c.wantFenced(false)
				s.pass(3 * tickInterval)
				c.wantFenced(true)
			})
		})
	}
}

func TestLimitOfRacksSurvivesAFailover(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a, b := s.startBroker(11, "a"), s.startBroker(12, "b")
		// Like any other node, this one has not fenced the broker early, and sees only that it is fenced.
		a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		a.crash()
		s.l.lead(2)
		synctest.Wait()
		b.connect()
		b.crash()
		s.pass(testSession - tickInterval)
		b.wantFenced(false)
	})
}

func TestOnlyTheSameDirectoriesRegisterAtOnce(t *testing.T) {
	inSite(t, nil, func(s *site) {
		first, second := s.startBroker(11, ""), s.startBroker(12, "")
		createOn(s.t, s.c, "orders", 12)
		first.crash()
		second.crash()
		second.wantFenced(false) // by the limit, which does not delay its restart
		for _, id := range []int32{11, 12} {
			other := s.newBroker(id, "")
			other.registration.LogDirs[1][0]++
			if err := other.register(); !errors.Is(err, kerr.DuplicateBrokerRegistration) {
				s.t.Errorf("broker %d registers with another directory: %v", id, err)
			}
			next := s.newBroker(id, "")
			next.fetches = s.t.Context()
			next.fetch(s.l.EndOffset()) // a broker does that first
			next.start()
			next.wantFenced(false)
		}
		if p := s.partition(); p.Leader != 12 || s.c.Image().Elections().Unclean != outagePartitions {
			s.t.Errorf("the partition is %+v; want the election of the last leader, which counts as unclean", p)
		}
	})
}

func TestOtherDirectoriesRegisterAfterTheSession(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.startBroker(11, "").crash()
		other := s.newBroker(11, "")
		other.registration.LogDirs = [][16]byte{{7}}
		s.pass(testSession - tickInterval)
		if err := other.register(); !errors.Is(err, kerr.DuplicateBrokerRegistration) {
			s.t.Errorf("within the session: %v", err)
		}
		s.pass(tickInterval)
		other.start()
	})
}

// inUncleanSite runs a test with and without ELR, in one step and in many. Only the leader a has
// all records of a topic with unclean elections, and it has just been fenced early.
func inUncleanSite(t *testing.T, test func(s *site, a, b *brokerProcess)) {
	for _, level := range []records.MetadataVersion{21, records.DefaultMetadataVersion} {
		for _, step := range []int{0, 2} {
			inSite(t, func(cfg *Config) {
				cfg.Settings.UncleanElection, cfg.Settings.MetadataVersion, cfg.Settings.StepRecords = true, level, step
			}, func(s *site) {
				a, b := s.startBroker(11, ""), s.startBroker(12, "")
				createOn(s.t, s.c, "orders", 11, 12)
				b.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
				b.beat(nil)
				a.crash()
				a.wantFenced(true)
				wantLeaderless(s.t, s.c, outagePartitions)
				test(s, a, b)
			})
		}
	}
}

func TestUncleanElectionsWaitForTheSession(t *testing.T) {
	inUncleanSite(t, func(s *site, _, b *brokerProcess) {
		req := &kmsg.ElectLeadersRequest{Version: 2, ElectionType: 1}
		req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}
		resp := handle[*kmsg.ElectLeadersResponse](s.t, s.c, req)
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode != kerr.EligibleLeadersNotAvailable.Code {
			s.t.Errorf("an election by request: %+v", p)
		}
		s.run(testSession-tickInterval, b)
		wantLeaderless(s.t, s.c, outagePartitions)
		s.pass(2 * tickInterval)
		wantLeaderless(s.t, s.c, 0)
		s.wantLeader(12)
	})
}

func TestUncleanElectionsWaitAfterAFailover(t *testing.T) {
	inUncleanSite(t, func(s *site, _, b *brokerProcess) {
		s.l.lead(2)
		s.run(testSession-tickInterval, b)
		wantLeaderless(s.t, s.c, outagePartitions)
		s.pass(2 * tickInterval)
		wantLeaderless(s.t, s.c, 0)
	})
}

func TestWrongGuessLosesNoRecord(t *testing.T) {
	inUncleanSite(t, func(s *site, a, b *brokerProcess) {
		s.run(testSession-tickInterval, b)
		a.connect()
		s.run(testSession, a, b)
		wantLeaderless(s.t, s.c, 0)
		if s.wantLeader(11); s.c.Image().Elections().Unclean != 0 {
			s.t.Error("there were unclean elections")
		}
	})
}

func TestRestartedLeaderComesBeforeAnUncleanElection(t *testing.T) {
	inUncleanSite(t, func(s *site, _, b *brokerProcess) {
		next := s.newBroker(11, "")
		if err := next.register(); err != nil {
			s.t.Fatal(err)
		}
		if p := s.partition(); len(p.ELR) > 0 {
			s.t.Errorf("a crashed broker stays eligible: %+v", p)
		}
		s.run(testSession/2, b)
		wantLeaderless(s.t, s.c, outagePartitions)
		next.connect()
		wantLeaderless(s.t, s.c, 0)
		s.wantLeader(11)
	})
}

// TestLeadersMoveBeforeFollowersLeave takes a broker out of its partitions in steps. The topic that
// it only follows comes first by name.
func TestLeadersMoveBeforeFollowersLeave(t *testing.T) {
	for name, leave := range map[string]func(*brokerProcess){
		"crash":    (*brokerProcess).crash,
		"shutdown": func(b *brokerProcess) { b.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true }) },
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(cfg *Config) { cfg.Settings.StepRecords = 5 }, func(s *site) {
				a, _, _ := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, "")
				createOn(s.t, s.c, "followed", 12, 11, 13)
				createOn(s.t, s.c, "orders", 11, 12, 13)
				var elections, shrinks int
				s.l.hook(nil, func(b records.Batch) {
					for _, r := range decoded(s.t, b) {
						switch c, ok := r.(*records.PartitionChange); {
						case ok && c.Leader == 12 && shrinks == 0:
							elections++
						case ok:
							shrinks++
						}
					}
				})
				leave(a)
				if elections != outagePartitions || shrinks != outagePartitions {
					s.t.Errorf("%d elections, then %d others; want %d each", elections, shrinks, outagePartitions)
				}
			})
		})
	}
}

func TestShutdownNeedsNoHeartbeatOfABrokerThatKeepsUp(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		inSite(t, nil, func(s *site) {
			a, b := s.startBroker(11, ""), s.startBroker(12, "")
			before := s.l.EndOffset()
			createOn(s.t, s.c, "orders", 11, 12)
			b.fetch(s.l.EndOffset())
			b.beat(func(r *kmsg.BrokerHeartbeatRequest) {
				if stuck { // it fetches, but publishes nothing
					r.CurrentMetadataOffset = before - 1
				}
			})
			mayStop := func() bool {
				return a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true }).ShouldShutdown
			}
			for range 2 {
				if mayStop() {
					s.t.Fatal("the broker may stop before the other one has the new leaders")
				}
			}
			b.fetch(s.l.EndOffset())
			if got := mayStop(); got == stuck {
				s.t.Errorf("the other broker is stuck: %v; this one may stop: %v", stuck, got)
			}
		})
	}
}
