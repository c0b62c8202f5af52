package controller

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// testShutdownDelay is max.shutdown.delay in a rollingSite.
const testShutdownDelay = time.Minute

// rollingSite has the topic "orders" on the brokers a, b and c, with min.insync.replicas=2. Broker c leads it.
type rollingSite struct {
	*site
	a, b, c *brokerProcess
	// heartbeats has the brokers that run, each with what its heartbeats say.
	heartbeats map[*brokerProcess]func(*kmsg.BrokerHeartbeatRequest)
	// clockOffset is added to the controller's clock.
	clockOffset *atomic.Int64
}

func inRollingSite(t *testing.T, test func(*rollingSite)) {
	r := &rollingSite{heartbeats: map[*brokerProcess]func(*kmsg.BrokerHeartbeatRequest){}, clockOffset: new(atomic.Int64)}
	configure := func(cfg *Config) {
		cfg.Settings.MinISR = 2
		cfg.Clock = func() time.Time { return time.Now().Add(time.Duration(r.clockOffset.Load())) }
	}
	inSite(t, configure, func(s *site) {
		r.site = s
		r.a, r.b, r.c = r.launch(11, nil), r.launch(12, nil), r.launch(13, nil)
		r.createTopic("orders", 13, 12, 11)
		r.setPolicies(plan.PolicyChange{Set: map[string]string{"max.shutdown.delay": testShutdownDelay.String()}})
		r.runFor(2 * time.Second)
		test(r)
	})
}

func asksToStop(r *kmsg.BrokerHeartbeatRequest)   { r.WantShutdown = true }
func recoversLogs(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true }

// launch starts a broker that sends heartbeats and no Fetch.
func (r *rollingSite) launch(id int32, heartbeat func(*kmsg.BrokerHeartbeatRequest)) *brokerProcess {
	b := r.newBroker(id, "")
	if old, registered := r.site.c.Image().Broker(id); registered {
		b.registration.PreviousBrokerEpoch = old.Epoch
	}
	if err := b.register(); err != nil {
		r.t.Fatal(err)
	}
	b.listen(nil)
	b.beats, b.endBeats = context.WithCancel(r.t.Context())
	r.heartbeats[b] = heartbeat
	b.beat(heartbeat)
	return b
}

func (r *rollingSite) createTopic(name string, replicas ...int32) {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	handle[*kmsg.CreateTopicsResponse](r.t, r.site.c, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
}

func (s *site) setPolicies(change plan.PolicyChange) {
	if refusal := changePolicies(s.t, s.c, change); refusal != nil {
		s.t.Fatal(refusal)
	}
}

// setMinISR sets or deletes min.insync.replicas.
func (r *rollingSite) setMinISR(kind kmsg.ConfigResourceType, name string, value *string) {
	config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "min.insync.replicas", Value: value}
	if value == nil {
		config.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	resp := handle[*kmsg.IncrementalAlterConfigsResponse](r.t, r.site.c, &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{config}},
		},
	})
	if err := kerr.ErrorForCode(resp.Resources[0].ErrorCode); err != nil {
		r.t.Fatal(err)
	}
}

// runFor lets time pass, with heartbeats each second. A broker ends when it is told to.
func (r *rollingSite) runFor(d time.Duration) {
	for ; d > 0; d -= time.Second {
		r.pass(time.Second)
		running := make([]*brokerProcess, 0, len(r.heartbeats))
		for b := range r.heartbeats {
			running = append(running, b)
		}
		slices.SortFunc(running, func(a, b *brokerProcess) int { return int(a.id - b.id) })
		for _, b := range running {
			if b.beat(r.heartbeats[b]).ShouldShutdown {
				delete(r.heartbeats, b)
			}
		}
	}
}

// terminate makes a broker ask for its shutdown, at once and with each later heartbeat.
func (r *rollingSite) terminate(b *brokerProcess) {
	earlier := r.heartbeats[b]
	r.heartbeats[b] = func(req *kmsg.BrokerHeartbeatRequest) {
		if earlier != nil {
			earlier(req)
		}
		asksToStop(req)
	}
	if b.beat(r.heartbeats[b]).ShouldShutdown {
		delete(r.heartbeats, b)
	}
}

// restartA stops broker a, and starts it again. It is then outside the ISR.
func (r *rollingSite) restartA(heartbeat func(*kmsg.BrokerHeartbeatRequest)) {
	r.terminate(r.a)
	r.runFor(testSession + time.Second)
	r.a = r.launch(r.a.id, heartbeat)
}

// alterISR lets the leader of a topic propose an ISR.
func (r *rollingSite) alterISR(name string, isr ...int32) error {
	img := r.site.c.Image()
	topic, _ := img.TopicByName(name)
	p, _ := topic.Partition(0)
	leader, _ := img.Broker(p.Leader)
	change := kmsg.AlterPartitionRequestTopicPartition{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: isr}
	resp := handle[*kmsg.AlterPartitionResponse](r.t, r.site.c, &kmsg.AlterPartitionRequest{
		Version: 2, BrokerID: leader.ID, BrokerEpoch: leader.Epoch,
		Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: topic.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{change}}},
	})
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (r *rollingSite) setISR(isr ...int32) {
	r.t.Helper()
	if err := r.alterISR("orders", isr...); err != nil {
		r.t.Fatal(err)
	}
}

// wantDelayed checks whether a broker that has asked to shut down is still in service.
func (r *rollingSite) wantDelayed(b *brokerProcess, want bool) {
	r.t.Helper()
	registration, _ := r.site.c.Image().Broker(b.id)
	status := r.site.c.BrokerStatuses()[b.id]
	if registration.Active() != want || (status.ShutdownDelaySeconds > 0) != want {
		r.t.Fatalf("broker %d is active: %v, with the account %+v; want a delay: %v", b.id, registration.Active(), status, want)
	}
}

// stalled returns heartbeats that keep reporting the present offset, and writes a record that they lack.
func (r *rollingSite) stalled() func(*kmsg.BrokerHeartbeatRequest) {
	offset := r.l.EndOffset() - 1
	r.createTopic("news", 13)
	return func(req *kmsg.BrokerHeartbeatRequest) { req.CurrentMetadataOffset = offset }
}

func (b *brokerProcess) reportsFailedDisk(req *kmsg.BrokerHeartbeatRequest) {
	req.Version, req.OfflineLogDirs = 1, b.registration.LogDirs[1:]
}

func TestShutdownWaitsUntilAReplicaHasCaughtUp(t *testing.T) {
	inRollingSite(t, func(r *rollingSite) {
		r.restartA(recoversLogs)
		r.terminate(r.b)
		r.runFor(20 * time.Second)
		r.wantDelayed(r.b, true)
		if status := r.site.c.BrokerStatuses()[r.b.id]; !status.Condition.Serves() || status.ShutdownAwaits != r.a.id {
			t.Errorf("the delayed broker has the account %+v", status)
		}
		if !r.site.c.BrokerStatuses()[r.b.id].CountsAsStopped() {
			t.Error("the stop of another broker would rely on the delayed one")
		}

		r.heartbeats[r.a] = nil
		r.runFor(5 * time.Second)
		r.wantDelayed(r.b, true)

		r.setISR(13, 12, 11)
		r.runFor(time.Second)
		r.wantDelayed(r.b, false)
		if isr := r.partition().ISR; !slices.Equal(isr, []int32{13, 11}) {
			t.Errorf("the ISR is %v", isr)
		}
		if stored.ForgetShutdownDelay(r.site.c.Image(), r.b.id) != nil {
			t.Error("the delay is still stored")
		}
	})
}

func TestWhichShutdownsAreDelayed(t *testing.T) {
	tier.Gate(t)
	restarted := func(then func(*rollingSite)) func(*rollingSite) {
		return func(r *rollingSite) {
			r.restartA(nil)
			then(r)
		}
	}
	aloneInISR := func(r *rollingSite) {
		r.setISR(13)
	}
	leadsAloneWithMinISR1 := func(r *rollingSite) {
		r.createTopic("logs", 13, 12, 11)
		r.setMinISR(kmsg.ConfigResourceTypeTopic, "logs", new("1"))
		r.alterISR("logs", 13)
	}

	// Broker c asks to shut down after each story.
	for name, test := range map[string]struct {
		story   func(*rollingSite)
		delayed bool
	}{
		"all are in sync":           {func(*rollingSite) {}, false},
		"a replica has restarted":   {restarted(func(*rollingSite) {}), true},
		"a replica has fallen back": {func(r *rollingSite) { r.runFor(11 * time.Minute); r.setISR(13, 12) }, true},
		"a maintenance window":      {restarted(func(r *rollingSite) { r.setPolicies(plan.PolicyChange{Hold: "2h"}) }), true},
		"the policy is off": {restarted(func(r *rollingSite) {
			r.setPolicies(plan.PolicyChange{Set: map[string]string{"max.shutdown.delay": "off"}})
		}), false},
		"enough replicas remain": {func(r *rollingSite) {
			r.launch(14, nil)
			r.createTopic("wide", 13, 12, 11, 14)
			r.alterISR("wide", 13, 12, 11)
		}, false},
		"too few replicas could return": {func(r *rollingSite) {
			r.launch(14, nil)
			r.terminate(r.launch(15, nil))
			r.createTopic("wide", 13, 12, 14, 15)
			r.alterISR("wide", 13, 12)
			r.setMinISR(kmsg.ConfigResourceTypeTopic, "wide", new("3"))
		}, false},
		"a member of the ISR is silent": {func(r *rollingSite) {
			r.launch(14, nil)
			r.createTopic("wide", 13, 12, 11, 14)
			r.alterISR("wide", 13, 12, 11)
			delete(r.heartbeats, r.b)
			r.runFor(testSession - 2*time.Second)
		}, true},

		"only the brokers' files have the minimum": {restarted(func(r *rollingSite) {
			noELR := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: "eligible.leader.replicas.version", UpgradeType: 2}
			handle[*kmsg.UpdateFeaturesResponse](r.t, r.site.c,
				&kmsg.UpdateFeaturesRequest{Version: 1, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{noELR}})
			r.setMinISR(kmsg.ConfigResourceTypeBroker, "", nil)
		}), true},

		"the replica has just shut down": {func(r *rollingSite) { r.terminate(r.a) }, false},
		"the replica has died again":     {restarted(func(r *rollingSite) { delete(r.heartbeats, r.a); r.runFor(report.LongPause) }), false},
		"the replica's start has failed": {func(r *rollingSite) {
			r.restartA(recoversLogs)
			delete(r.heartbeats, r.a)
			r.a.endBeats()
			r.runFor(report.LongPause)
		}, false},
		"the replica is stalled": {restarted(func(r *rollingSite) {
			r.heartbeats[r.a] = r.stalled()
			r.runFor(report.LongPause + testSession)
		}), false},
		"the replica lags briefly": {restarted(func(r *rollingSite) {
			r.heartbeats[r.a] = r.stalled()
			r.runFor(7 * time.Second)
			r.a.wantCondition(report.Lagging)
		}), true},
		"the replica may be on a failed disk": {restarted(func(r *rollingSite) { r.a.beat(r.a.reportsFailedDisk) }), false},
		"the replica only fetches": {func(r *rollingSite) {
			r.restartA(recoversLogs)
			delete(r.heartbeats, r.a)
			r.runFor(2 * testSession)
			r.a.fetchOn(r.t.Context(), r.l.EndOffset(), 0)
		}, true},

		"the broker lags": {restarted(func(r *rollingSite) {
			r.heartbeats[r.c] = r.stalled()
			r.runFor(2 * testSession)
		}), false},
		"the broker has a failed disk": {restarted(func(r *rollingSite) {
			orders, _ := r.site.c.Image().TopicByName("orders")
			onWorkingDisk := kmsg.AssignReplicasToDirsRequestDirectory{
				ID: r.c.registration.LogDirs[0],
				Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{
					{TopicID: orders.ID, Partitions: make([]kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition, 1)},
				},
			}
			handle[*kmsg.AssignReplicasToDirsResponse](r.t, r.site.c, &kmsg.AssignReplicasToDirsRequest{
				BrokerID: r.c.id, BrokerEpoch: r.c.epoch, Directories: []kmsg.AssignReplicasToDirsRequestDirectory{onWorkingDisk},
			})
			r.heartbeats[r.c] = r.c.reportsFailedDisk
		}), false},
		"its followers cannot reach it": {aloneInISR, false},
		"its followers have restarted, caught up, and then lost it": {restarted(func(r *rollingSite) {
			r.runFor(time.Second)
			r.setISR(13, 12, 11)
			aloneInISR(r)
		}), false},
		"its followers cannot reach it, and one topic needs no follower": {func(r *rollingSite) {
			aloneInISR(r)
			leadsAloneWithMinISR1(r)
		}, false},
		"it is alone in an ISR that takes writes": {func(r *rollingSite) {
			r.runFor(11 * time.Minute)
			leadsAloneWithMinISR1(r)
		}, true},
		"one slow follower blocks the writes of another topic": {func(r *rollingSite) {
			r.runFor(11 * time.Minute)
			r.setISR(13, 12)
			r.createTopic("pair", 13, 11)
			r.alterISR("pair", 13)
		}, true},
		"it is the last leader while a replica restarts": {func(r *rollingSite) {
			aloneInISR(r)
			r.restartA(nil)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			inRollingSite(t, func(r *rollingSite) {
				test.story(r)
				r.terminate(r.c)
				r.wantDelayed(r.c, test.delayed)
			})
		})
	}
}

func TestShutdownOfAWholeClusterIsNotDelayed(t *testing.T) {
	inRollingSite(t, func(r *rollingSite) {
		r.restartA(nil)
		r.terminate(r.b)
		r.terminate(r.c)
		r.wantDelayed(r.b, true)
		r.wantDelayed(r.c, true)

		r.terminate(r.a)
		r.runFor(3 * time.Second)
		if len(r.heartbeats) > 0 {
			t.Errorf("%d brokers still run", len(r.heartbeats))
		}
	})
}

func TestBrokersDoNotWaitForEachOther(t *testing.T) {
	inRollingSite(t, func(r *rollingSite) {
		r.createTopic("payments", 11, 12, 13)
		r.alterISR("payments", 11, 12)
		r.setISR(13, 12)

		r.terminate(r.a)
		r.wantDelayed(r.a, true)
		if err := r.alterISR("orders", 13, 12, 11); err != kerr.IneligibleReplica {
			t.Errorf("the delayed broker joins an ISR: %v", err)
		}

		r.terminate(r.c)
		r.wantDelayed(r.c, false)
		r.runFor(time.Second)
		r.wantDelayed(r.a, false)
	})
}

func TestFailoverDoesNotRestartADelay(t *testing.T) {
	// slack covers the interval at which the delay is stored, and that of the heartbeats.
	const slack = 6 * time.Second

	for name, clockChange := range map[string]time.Duration{"equal clocks": 0, "the next clock is behind": -time.Hour} {
		t.Run(name, func(t *testing.T) {
			inRollingSite(t, func(r *rollingSite) {
				r.restartA(recoversLogs)
				r.terminate(r.b)
				for range 2 {
					r.runFor(testShutdownDelay/2 - 2*time.Second)
					r.clockOffset.Add(int64(clockChange))
					r.failOver()
					r.b.beat(asksToStop) // It finds the new controller before broker a does.
					r.wantDelayed(r.b, true)
				}
				r.runFor(4*time.Second + 2*slack)
				r.wantDelayed(r.b, false)
			})
		})
	}
}

func TestDelayEndsAtTheOperatorsTime(t *testing.T) {
	inRollingSite(t, func(r *rollingSite) {
		r.restartA(nil)
		r.terminate(r.b)
		r.runFor(testShutdownDelay - time.Second)
		r.wantDelayed(r.b, true)
		r.runFor(time.Second)
		r.wantDelayed(r.b, false)
	})
}

func TestTimeWithoutAControllerCountsTowardsADelay(t *testing.T) {
	for outage, delayed := range map[time.Duration]bool{testShutdownDelay / 2: true, testShutdownDelay: false} {
		inRollingSite(t, func(r *rollingSite) {
			r.restartA(nil)
			r.l.depose()
			r.pass(outage + time.Second)
			r.failOver()
			r.terminate(r.b)
			r.wantDelayed(r.b, delayed)
		})
	}
}

func TestDelayedBrokerLetsAnotherSearchForTheController(t *testing.T) {
	inPingedSite(t, func(p *pingedSite) {
		createOn(p.t, p.site.c, "orders", 11, 12)
		p.b.beat(recoversLogs)
		p.b.beat(nil)
		if refusal := changePolicies(p.t, p.site.c, plan.PolicyChange{Set: map[string]string{"max.shutdown.delay": "1m"}}); refusal != nil {
			t.Fatal(refusal)
		}

		p.l.lead(2)
		for range 2 * testSession / time.Second {
			p.passHearing(time.Second, p.c)
			p.a.beat(asksToStop)
		}
		p.b.wantFenced(false)
		p.wantLeader(p.a.id)
	})
}

func TestHandoverThatHasBegunIsNotDelayed(t *testing.T) {
	inRollingSite(t, func(r *rollingSite) {
		r.terminate(r.c)
		r.failOver()
		r.runFor(3 * time.Second)
		r.c.wantFenced(true)
	})
}

func TestDelayOfAKilledBrokerIsForgotten(t *testing.T) {
	inRollingSite(t, func(r *rollingSite) {
		r.restartA(nil)
		r.terminate(r.b)
		delete(r.heartbeats, r.b)
		r.runFor(oneSession)

		r.b = r.launch(r.b.id, nil)
		r.setISR(13, 12)
		if stored.ForgetShutdownDelay(r.site.c.Image(), r.b.id) != nil {
			t.Error("the delay is still stored")
		}
	})
}

func TestDelayHasOneEvent(t *testing.T) {
	inRollingSite(t, func(r *rollingSite) {
		r.restartA(nil)
		delay := stored.ShutdownDelay{Epoch: r.b.epoch, Awaited: r.a.id}.Record(r.b.id).(*records.Config)
		eventAfter := func(before *image.Image) *events.Event {
			e, _ := events.OfBalancer(before, delay, nil, "BrokerHeartbeat")
			return e
		}

		if e := eventAfter(r.site.c.Image()); e == nil || !strings.Contains(e.Sentence(), "wait for broker 11") {
			t.Errorf("the first record has the event %+v", e)
		}
		r.terminate(r.b)
		if e := eventAfter(r.site.c.Image()); e != nil {
			t.Errorf("a later record has the event %+v", e)
		}
	})
}

func TestDryRunNamesTheShutdownsThatWouldWait(t *testing.T) {
	inRollingSite(t, func(r *rollingSite) {
		want := func(assumed report.TrialAssumptions, text string) {
			t.Helper()
			trial, refusal := r.site.c.TryPolicies(r.t.Context(), script, assumed)
			if refusal != nil || !strings.Contains(strings.Join(trial.Notes, " "), text) {
				t.Errorf("with %+v, the notes are %q (%v), want %q", assumed, trial.Notes, refusal, text)
			}
		}
		want(report.TrialAssumptions{}, "would delay no shutdown")
		r.restartA(nil)
		want(report.TrialAssumptions{}, "would delay a shutdown of broker 12 or 13")
		want(report.TrialAssumptions{Dead: []int32{11}}, "would delay no shutdown")
	})
}

// TestDryRunSaysWhatTheShutdownDelayWouldDoIfItWereOn prevents a dry run that hides the benefit of a policy that is off, or
// that promises a delay which no broker would get.
func TestDryRunSaysWhatTheShutdownDelayWouldDoIfItWereOn(t *testing.T) {
	inRollingSite(t, func(r *rollingSite) {
		const policy = "max.shutdown.delay"
		want := func(set map[string]string, wantNote string) {
			t.Helper()
			trial, refusal := r.site.c.TryPolicies(r.t.Context(), script, report.TrialAssumptions{Set: set})
			if refusal != nil {
				r.t.Fatal(refusal)
			}
			isAboutOthers := func(note string) bool { return !strings.Contains(note, policy) }
			note := strings.Join(slices.DeleteFunc(trial.Notes, isAboutOthers), " ")
			if note != wantNote {
				r.t.Errorf("with %v, the note is %q, want %q", set, note, wantNote)
			}
		}
		off := map[string]string{policy: "off"}
		on := map[string]string{policy: "1m"}

		r.setPolicies(plan.PolicyChange{Set: off})
		want(nil, "")
		want(on, "The policy max.shutdown.delay would delay no shutdown now; `yakt can-stop` says whether one is safe.")

		r.restartA(nil)
		want(nil, "The policy max.shutdown.delay is off; if it were on, it would delay a shutdown of broker 12 or 13.")
		want(on, "The policy max.shutdown.delay would delay a shutdown of broker 12 or 13, while other replicas catch up.")
		want(off, "")
	})
}
