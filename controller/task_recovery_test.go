package controller

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/transport"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// blackout has the topic "orders" on the brokers 11, 12 and 13, with min.insync.replicas=2. Broker 11 leads it.
type blackout struct {
	*site
	brokers map[int32]*brokerProcess
	running []*brokerProcess
	// recovering has the brokers that send heartbeats, and ask to stay fenced.
	recovering []*brokerProcess

	// answers guards the fields below.
	answers sync.Mutex
	// ends has the length of each broker's log. All records are from the first leader epoch.
	ends map[int32]int64
	// starts has the offsets below which retention has deleted the records.
	starts map[int32]int64
	// failures has the brokers that do not describe their logs. A Kafka error is their answer about the partition.
	failures map[int32]error
}

func inBlackout(t *testing.T, change func(*Config), test func(*blackout)) {
	o := &blackout{brokers: map[int32]*brokerProcess{}, ends: map[int32]int64{}, starts: map[int32]int64{}, failures: map[int32]error{}}
	configure := func(cfg *Config) {
		cfg.Settings.MinISR = 2
		cfg.RecoveryTimeout = time.Minute
		brokersOf(cfg).Offsets = o.listOffsets
		brokersOf(cfg).Refusal = o.canAsk
		brokersOf(cfg).Access = o.accessTo
		if change != nil {
			change(cfg)
		}
	}

	inSite(t, configure, func(s *site) {
		o.site = s
		for id := int32(11); id <= 13; id++ {
			b := s.newBroker(id, "")
			b.registration.LogDirs = b.registration.LogDirs[:1]
			o.brokers[id] = b
			o.boot(id, 100)
		}
		handle[*kmsg.CreateTopicsResponse](s.t, s.c, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "orders", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{11, 12, 13}}},
		}}})
		test(o)
	})
}

func allowUnclean(cfg *Config) { cfg.Settings.UncleanElection = true }

func (o *blackout) listOffsets(_ context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	o.answers.Lock()
	defer o.answers.Unlock()
	end, runs := o.ends[b.ID]
	if !runs {
		return nil, syscall.ECONNREFUSED
	}

	answer := kmsg.ListOffsetsResponseTopicPartition{Offset: end}
	switch what := req.Topics[0].Partitions[0].Timestamp; {
	case what == brokerinfo.LogStart:
		answer.Offset = o.starts[b.ID]
	case what == brokerinfo.NewestRecord && o.starts[b.ID] == end:
		answer.Offset = -1
	case what == brokerinfo.NewestRecord:
		answer.Offset--
	}
	failure := o.failures[b.ID]
	if refusal, isAnswer := failure.(*kerr.Error); isAnswer {
		answer.ErrorCode, failure = refusal.Code, nil
	}
	topic := kmsg.ListOffsetsResponseTopic{Topic: "orders", Partitions: []kmsg.ListOffsetsResponseTopicPartition{answer}}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}, failure
}

// change changes what the brokers answer.
func (o *blackout) change(edit func()) {
	o.answers.Lock()
	defer o.answers.Unlock()
	edit()
}

func (o *blackout) fail(err error, brokers ...int32) {
	for _, id := range brokers {
		o.change(func() { o.failures[id] = err })
	}
}

func (o *blackout) wait(seconds time.Duration) {
	for range seconds {
		o.run(time.Second, o.running...)
		for _, b := range o.running {
			b.fetch(b.l.EndOffset())
		}
		for _, b := range o.recovering {
			b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.WantFence, req.CurrentMetadataOffset = true, b.epoch })
		}
	}
}

// kill ends brokers one after the other, so that the last one is the last leader.
func (o *blackout) kill(brokers ...int32) {
	for _, id := range brokers {
		o.crash(id)
		o.wait(10)
	}
}

// boot starts a broker after an unclean shutdown, with a log of some length.
func (o *blackout) boot(id int32, end int64) {
	o.change(func() { o.ends[id] = end })
	b := o.brokers[id]
	b.registration.IncarnationID[0]++
	b.listen(nil)
	b.start()
	o.running = append(o.running, b)
}

// bootOnNewDisk is boot with the log in another directory.
func (o *blackout) bootOnNewDisk(id int32, end int64) {
	b := o.brokers[id]
	b.registration.LogDirs = [][16]byte{{9, byte(id)}}
	o.boot(id, end)

	topic, _ := o.c.Image().TopicByName("orders")
	first := []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{}}
	handle[*kmsg.AssignReplicasToDirsResponse](o.t, o.c, &kmsg.AssignReplicasToDirsRequest{
		BrokerID: id, BrokerEpoch: b.epoch,
		Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{
			ID:     b.registration.LogDirs[0],
			Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{{TopicID: topic.ID, Partitions: first}},
		}},
	})
}

// wantLeaderAfter lets some seconds pass, and checks the leader.
func (o *blackout) wantLeaderAfter(seconds time.Duration, want int32) {
	o.t.Helper()
	o.wait(seconds)
	o.wantLeader(want)
}

// beginWait brings the partition to where it waits for broker 13, and broker 12 has more records than the last leader.
func (o *blackout) beginWait() {
	o.kill(13, 12, 11)
	o.boot(12, 90)
	o.boot(11, 80)
}

// electAsKafkasTool sends an unclean election for all partitions. The channel gets the error of the response.
func (o *blackout) electAsKafkasTool() <-chan error { return o.electWithin(time.Minute) }

func (o *blackout) electWithin(timeout time.Duration) <-chan error {
	result := make(chan error, 1)
	req := &kmsg.ElectLeadersRequest{Version: 2, ElectionType: 1, TimeoutMillis: int32(timeout.Milliseconds())}
	err := o.c.Submit(access.Caller{Internal: true}, req, func(r kmsg.Response) {
		resp := r.(*kmsg.ElectLeadersResponse)
		code := resp.ErrorCode
		if code == 0 {
			code = resp.Topics[0].Partitions[0].ErrorCode
		}
		result <- kerr.ErrorForCode(code)
	})
	if err != nil {
		o.t.Fatal(err)
	}
	return result
}

func TestBestLogWinsInEachOrderOfReturn(t *testing.T) {
	ends := map[int32]int64{11: 80, 12: 90, 13: 100}
	for _, order := range [][]int32{{11, 12, 13}, {11, 13, 12}, {12, 11, 13}, {12, 13, 11}, {13, 11, 12}, {13, 12, 11}} {
		inBlackout(t, nil, func(o *blackout) {
			o.kill(13, 12, 11)
			for _, id := range order {
				o.wantLeaderAfter(20, records.NoLeader)
				o.failOver()
				o.boot(id, ends[id])
			}
			o.wantLeaderAfter(1, 13)
		})
	}
}

func TestLastLeaderWinsATie(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.kill(11, 13, 12)
		for id := range o.brokers {
			o.boot(id, 100)
		}
		o.wantLeaderAfter(1, 12)
	})
}

func TestCleanElectionWaitsForNoLog(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.kill(13, 12, 11)
		o.brokers[12].registration.PreviousBrokerEpoch = o.brokers[12].epoch
		o.boot(12, 100)
		o.wantLeader(12)
	})
}

func TestLastLeaderLeadsAtOnceWithoutRecovery(t *testing.T) {
	inBlackout(t, func(cfg *Config) { cfg.RecoveryTimeout = 0 }, func(o *blackout) {
		o.beginWait()
		o.wantLeader(11)
	})
}

func TestFailoverRestartsTheTimeout(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.beginWait()
		for range 3 {
			o.failOver()
			deadline := time.Now().Add(time.Minute)
			o.wantLeaderAfter(55, records.NoLeader)
			shown := o.c.Recoveries().Partitions[0]
			if !slices.Equal(shown.Awaited, []int32{13}) || shown.Required != nil || shown.Until.Sub(deadline).Abs() > time.Second {
				t.Errorf("the report is %+v, expected a wait for broker 13 until %v", shown, deadline)
			}
		}
		o.wantLeaderAfter(6, 12)
	})
}

func TestCrashLoopOfAReplicaThatIsNotRequiredDoesNotProlongTheWait(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.fail(syscall.ECONNREFUSED, 13)
		o.beginWait()
		for range 5 {
			o.boot(13, 100)
			o.wantLeaderAfter(1, records.NoLeader)
			o.kill(13)
		}
		o.wantLeaderAfter(6, 12)
	})
}

func TestNextOutageHasAWaitOfItsOwn(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.beginWait()
		o.wantLeaderAfter(61, 12)
		o.kill(12)
		o.boot(12, 90)
		o.wantLeaderAfter(59, records.NoLeader)
	})
}

func TestAnswerOfAnEarlierProcessDoesNotCount(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.beginWait()
		o.wait(2)
		o.kill(12)
		o.boot(13, 85)
		o.wantLeaderAfter(5, records.NoLeader) // The best log is down.
		o.boot(12, 10)
		o.wantLeaderAfter(1, 13)
	})
}

func TestBrokerThatListensLateIsAskedAgain(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.beginWait()
		o.fail(syscall.ECONNREFUSED, 13)
		o.boot(13, 100)
		o.wantLeaderAfter(30, records.NoLeader)
		o.fail(nil, 13)
		o.wantLeaderAfter(5, 13)
	})
}

func TestOneRefusalDoesNotEndTheWait(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.wait(3)
		o.fail(transport.ErrNotAsked, 11)
		o.beginWait()
		o.boot(13, 100)
		o.wantLeaderAfter(3, records.NoLeader)
		o.fail(nil, 11)
		o.wantLeaderAfter(1, 13)
	})
}

func TestChangeAtTheEndOfTheWaitMakesNoElectionBlind(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.beginWait()
		o.wait(59)
		o.pass(time.Until(o.c.Recoveries().Partitions[0].Until) - time.Millisecond)
		o.setTopicConfig("min.insync.replicas", "3")
		o.wantLeaderAfter(1, records.NoLeader)
		o.wantLeaderAfter(61, 12)
	})
}

// answerSlowly lets each request to a broker take two seconds.
func answerSlowly(cfg *Config) {
	ask := brokersOf(cfg).Offsets
	brokersOf(cfg).Offsets = func(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
		select {
		case <-time.After(2 * time.Second):
		case <-ctx.Done():
		}
		return ask(ctx, b, req)
	}
}

func TestRequestWithShortTimeoutOutlastsTheFirstQuestions(t *testing.T) {
	inBlackout(t, answerSlowly, func(o *blackout) {
		o.kill(11, 12, 13)
		o.boot(11, 80)
		o.boot(12, 90)
		o.electWithin(time.Second)
		o.wantLeaderAfter(10, 12)
	})
}

func TestFailedRetryDoesNotCostAnUnfinishedAnswer(t *testing.T) {
	var interrupted atomic.Bool
	failsAfterItsEnd := func(cfg *Config) {
		ask := brokersOf(cfg).Offsets
		brokersOf(cfg).Offsets = func(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
			resp, err := ask(ctx, b, req)
			switch {
			case b.ID != 12 || err != nil:
			case interrupted.Load():
				resp.Topics[0].Partitions[0].ErrorCode = kerr.UnknownServerError.Code
			case req.Topics[0].Partitions[0].Timestamp == brokerinfo.NewestRecord:
				interrupted.Store(true)
				return nil, context.DeadlineExceeded
			}
			return resp, err
		}
	}
	withLimit := func(cfg *Config) {
		failsAfterItsEnd(cfg)
		cfg.RecoveryStartupTimeout = time.Minute
	}
	inBlackout(t, withLimit, func(o *blackout) {
		o.kill(13, 12, 11)
		o.boot(12, 90)
		o.boot(11, 0)
		o.wantLeaderAfter(61, 12)
	})
}

func TestSilentLastLeaderIsNotTakenForEmpty(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.fail(context.DeadlineExceeded, 11)
		o.beginWait()
		o.boot(13, 100)
		o.wantWaitWithoutLimit(11)
	})
}

func TestUncleanElectionWaitsOnlyForRunningBrokers(t *testing.T) {
	inBlackout(t, allowUnclean, func(o *blackout) {
		o.kill(13, 12)
		o.boot(12, 50)
		o.boot(13, 70)
		o.kill(11)
		o.wantLeaderAfter(1, 13)
	})
	inBlackout(t, allowUnclean, func(o *blackout) {
		o.kill(13, 12, 11)
		o.boot(13, 70)
		o.wantLeader(13)
	})
}

func TestFailoverDoesNotEndTheWaitOfAnUncleanElection(t *testing.T) {
	for name, configure := range map[string]func(*Config){
		"with early fencing":    allowUnclean,
		"without early fencing": func(cfg *Config) { allowUnclean(cfg); cfg.EarlyFencing = false },
	} {
		t.Run(name, func(t *testing.T) {
			inBlackout(t, configure, func(o *blackout) {
				o.kill(13, 12, 11)
				o.beginRecovering(12)
				o.wait(2)
				o.boot(11, 80)
				o.wantLeaderAfter(2, records.NoLeader)

				o.failOver()
				o.run(3*time.Second, o.running...) // Broker 12 has yet to find the new controller.
				o.wantLeaderAfter(2, records.NoLeader)

				// Broker 13 stays down, and is awaited for only a session.
				o.endRecovering(12, 100)
				o.wantLeaderAfter(6, 12)
			})
		})
	}
}

func TestKafkasToolElectsByTheLogs(t *testing.T) {
	cases := map[string]struct {
		trouble func(*blackout)
		leader  int32
		err     error
	}{
		"all answer":    {func(*blackout) {}, 13, nil},
		"one is silent": {func(o *blackout) { o.fail(context.DeadlineExceeded, 13) }, 12, nil},
		"failover":      {func(o *blackout) { o.failOver() }, records.NoLeader, kerr.NotController},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			inBlackout(t, nil, func(o *blackout) {
				o.kill(13, 12, 11)
				o.boot(12, 50)
				o.bootOnNewDisk(13, 70)
				o.wantLeaderAfter(120, records.NoLeader) // No timeout passes over the member of the ELR.

				result := o.electAsKafkasTool()
				c.trouble(o)
				o.wantLeaderAfter(16, c.leader)
				if err := <-result; err != c.err {
					t.Errorf("the response has %v, expected %v", err, c.err)
				}
			})
		})
	}
}

// crashLastBrokerBesideAStaleOne leaves broker 12 running out of sync, and broker 11 fenced early.
func (o *blackout) crashLastBrokerBesideAStaleOne() {
	o.kill(13, 12)
	o.wait(20)
	o.crash(11)
	o.wait(1)
	o.boot(12, 50)
	o.wantLeader(records.NoLeader)
}

func TestKafkasToolWaitsForTheSessionOfACrashedBroker(t *testing.T) {
	inBlackout(t, withMinISR1, func(o *blackout) {
		o.crashLastBrokerBesideAStaleOne()
		result := o.electAsKafkasTool()
		o.wantLeaderAfter(6, records.NoLeader)
		o.wantLeaderAfter(4, 12)
		if err := <-result; err != nil {
			t.Errorf("the response has %v", err)
		}
	})
}

func TestSessionDoesNotShortenTheWaitOfKafkasToolForALog(t *testing.T) {
	inBlackout(t, withMinISR1, func(o *blackout) {
		o.crashLastBrokerBesideAStaleOne()
		o.fail(context.DeadlineExceeded, 13)
		o.boot(13, 70)
		result := o.electAsKafkasTool()
		o.wantLeaderAfter(17, records.NoLeader)
		if err := <-result; err != kerr.EligibleLeadersNotAvailable {
			t.Errorf("the response has %v", err)
		}
	})
}

// The last leader stays down, and each other replica returns in one of these states.
func TestYaktElectAndKafkasToolChooseTheSameLeader(t *testing.T) {
	tier.Gate(t)
	states := map[string]func(o *blackout, id int32){
		"down":           func(*blackout, int32) {},
		"empty":          func(o *blackout, id int32) { o.boot(id, 0) },
		"short":          func(o *blackout, id int32) { o.boot(id, 80) },
		"complete":       func(o *blackout, id int32) { o.boot(id, 100) },
		"all deleted":    func(o *blackout, id int32) { o.change(func() { o.starts[id] = 100 }); o.boot(id, 100) },
		"silent":         func(o *blackout, id int32) { o.fail(syscall.ECONNREFUSED, id); o.boot(id, 100) },
		"empty new disk": func(o *blackout, id int32) { o.bootOnNewDisk(id, 0) },
		"moved":          func(o *blackout, id int32) { o.bootOnNewDisk(id, 100) },
	}
	objections := 0
	for name12, return12 := range states {
		for name13, return13 := range states {
			leaderAfter := func(elect func(*blackout)) (leader int32) {
				inBlackout(t, nil, func(o *blackout) {
					o.kill(13, 12, 11)
					return12(o, 12)
					return13(o, 13)
					o.wait(3)
					elect(o)
					o.wait(20)
					leader = o.partition().Leader
				})
				return leader
			}
			byCommand, byTool := leaderAfter((*blackout).electUncleanly), leaderAfter(func(o *blackout) { o.electAsKafkasTool() })

			mayObject := name12 == "silent" || name13 == "silent" || name12 == "empty new disk" || name13 == "empty new disk"
			if byCommand == records.NoLeader && byTool != records.NoLeader && mayObject {
				objections++
			} else if byCommand != byTool {
				t.Errorf("broker 12 %s, broker 13 %s: the command elects %d, and the tool %d", name12, name13, byCommand, byTool)
			}
		}
	}
	if objections == 0 {
		t.Error("the command has never objected")
	}
}

// electUncleanly does what `yakt elect orders --unclean` does.
func (o *blackout) electUncleanly() {
	req := &kmsg.ElectLeadersRequest{ElectionType: 1, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}}
	if _, err := o.c.Run(o.t.Context(), access.Caller{Internal: true}, o.c.ElectionsByLogs(o.t.Context(), req, nil)); err != nil {
		o.t.Fatal(err)
	}
	synctest.Wait()
}

func TestOperatorMayEndTheWait(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.beginWait()
		o.electUncleanly()
		o.wantLeader(12)
	})
}

func TestMovedReplicaLeadsOnlyOnceNoOtherHasMore(t *testing.T) {
	tier.Gate(t)
	for end, leader := range map[int64]int32{100: 11, 90: 11, 89: records.NoLeader, 0: records.NoLeader} {
		inBlackout(t, nil, func(o *blackout) {
			o.kill(13, 12, 11)
			o.boot(12, 0)
			o.bootOnNewDisk(11, end)
			o.wantLeaderAfter(120, records.NoLeader)
			o.boot(13, 90)
			o.wantLeaderAfter(120, leader)
		})
	}
}

func TestNoTimeoutElectsAMovedReplica(t *testing.T) {
	inBlackout(t, withMinISR1, func(o *blackout) {
		o.kill(13, 12)
		o.wait(20) // Broker 12 is no longer required.
		o.kill(11)
		o.bootOnNewDisk(12, 90)
		o.boot(11, 80)
		o.wantLeaderAfter(61, 11)
	})
}

func TestNoTimeoutTruncatesARequiredReplicaThatHasMoved(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.kill(13, 12, 11)
		o.bootOnNewDisk(12, 90)
		o.boot(11, 80)
		o.wantLeaderAfter(longOutage, records.NoLeader)
		o.boot(13, 50)
		o.wantLeaderAfter(2, 12)
	})
}

func TestLogsDecideIfAllDisksAreNew(t *testing.T) {
	for copied, leader := range map[int64]int32{100: 13, 0: 11} {
		inBlackout(t, nil, func(o *blackout) {
			o.kill(13, 12, 11)
			o.fail(syscall.ECONNREFUSED, 13)
			o.bootOnNewDisk(11, 0)
			o.bootOnNewDisk(12, 0)
			o.bootOnNewDisk(13, copied)
			o.wantLeaderAfter(120, records.NoLeader)
			o.fail(nil, 13)
			o.wantLeaderAfter(30, leader)
		})
	}
}
