package balance

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/elections"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/controller/transport"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// never is the delay of a broker that does not answer during a test.
const never = 1000 * time.Hour

// habits says how a broker answers.
type habits struct {
	delay time.Duration
	// queued is how long a request waits behind others until it is sent.
	queued time.Duration
	// lag is how far its logs are behind. Each partition gets a record a millisecond.
	lag time.Duration
	// unknown is a topic for which it answers with an error that is expected to pass.
	unknown string
	err     error
}

// slowWorld is a returnWorld in virtual time, whose brokers take time to answer.
type slowWorld struct {
	*returnWorld
	mu     sync.Mutex
	habits map[int32]habits
}

func inSlowWorld(t *testing.T, numBrokers int, test func(*slowWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &slowWorld{returnWorld: newReturnWorld(t, numBrokers), habits: map[int32]habits{}}
		offset := time.Until(w.now)
		w.collector.Clock = func() time.Time { return time.Now().Add(offset) }
		w.collector.Reachability = func(b *image.Broker) (r brokerinfo.Reachability) {
			r.RecordResponse(min(w.habitsOf(b.ID).delay, brokerinfo.MaxAnswerTimeout), 0)
			return r
		}
		w.client.AskOffsets = w.lateOffsets
		test(w)
	})
}

func (w *slowWorld) habitsOf(broker int32) habits {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.habits[broker]
}

func (w *slowWorld) set(broker int32, h habits) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.habits[broker] = h
}

func (w *slowWorld) lateOffsets(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	w.requests.Add(1)
	h := w.habitsOf(b.ID)
	defer time.AfterFunc(h.queued, func() { brokerinfo.RecordSent(ctx) }).Stop()
	select {
	case <-time.After(h.queued + h.delay):
	case <-ctx.Done():
		return nil, &brokerinfo.PendingError{Reason: "it has not answered in time"}
	}

	resp := new(kmsg.ListOffsetsResponse)
	for _, topic := range req.Topics {
		out := kmsg.ListOffsetsResponseTopic{Topic: topic.Topic}
		for _, p := range topic.Partitions {
			answer := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: time.Now().Add(-h.lag).UnixMilli()}
			if topic.Topic == h.unknown {
				answer.ErrorCode = kerr.UnknownLeaderEpoch.Code
			}
			out.Partitions = append(out.Partitions, answer)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp, h.err
}

// rounds runs a function at the interval of the rounds, until it returns true or some time has passed.
func (w *slowWorld) rounds(limit time.Duration, round func() bool) (took time.Duration) {
	began := w.collector.Clock()
	for done := false; !done && took < limit; took = w.collector.Clock().Sub(began) {
		time.Sleep(w.now.Add(elections.ReturnRoundInterval).Sub(w.collector.Clock())) // virtual
		synctest.Wait()
		w.now = w.collector.Clock()
		done = round()
	}
	return took
}

// returnUntil runs the automatic elections until only so many leaders are away.
func (w *slowWorld) returnUntil(limit time.Duration, away int) time.Duration {
	return w.rounds(limit, func() bool {
		w.now = w.now.Add(-elections.ReturnRoundInterval)
		w.wait(elections.ReturnRoundInterval)
		return w.img.NumUnpreferred() <= away
	})
}

func (w *slowWorld) wantAwayWithin(limit time.Duration, want int) {
	w.Helper()
	w.returnUntil(limit, 0)
	w.wantAwayAfter(0, want)
}

// balanceFor runs the balancer.
func (w *slowWorld) balanceFor(d time.Duration) {
	w.rounds(d, func() bool {
		if step := w.balancer.Round(w.cluster, w.collector); step != nil {
			w.do(func(v *plan.View) plan.Result { return plan.Balance(v, *step) })
		}
		return false
	})
}

// afterRestartBeside has 100 partitions that broker 1 should lead, and that broker 2 leads.
func afterRestartBeside(t *testing.T, leader, successor habits, test func(*slowWorld)) {
	inSlowWorld(t, 3, func(w *slowWorld) {
		w.topic("orders", 0, striped(300, 3, 3)...)
		w.returnUntil(time.Second, -1)
		w.restart(1)
		w.set(2, leader)
		w.set(1, successor)
		test(w)
	})
}

func TestLateAnswersSufficeOnlyOnceTheTimerHasFired(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct{ leader, successor habits }{
		"a slow leader":              {habits{delay: 3 * time.Second}, habits{}},
		"whose follower is as slow":  {habits{delay: 10 * time.Second}, habits{lag: 9 * time.Second}},
		"a slow successor":           {habits{}, habits{delay: 10 * time.Second}},
		"both behind other queries":  {habits{delay: 52 * time.Second}, habits{delay: 52 * time.Second}},
		"two brokers near the limit": {habits{delay: 25 * time.Second}, habits{delay: 25 * time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			afterRestartBeside(t, test.leader, test.successor, func(w *slowWorld) {
				w.wantAwayWithin(timerInterval-2*time.Second, 100)
				w.wantAwayWithin(2*time.Minute, 0)
				if w.largestBatch > brokerBatchSize {
					w.Errorf("one round has %d elections", w.largestBatch)
				}
			})
		})
	}
}

func TestAnswersOfASecondStillMakeAFreshComparison(t *testing.T) {
	afterRestartBeside(t, habits{delay: 1100 * time.Millisecond}, habits{}, func(w *slowWorld) { w.wantAwayWithin(time.Minute, 0) })
}

func TestLateAnswerThatShowsLagForbidsTheElection(t *testing.T) {
	tier.Gate(t)
	for _, delays := range [][2]time.Duration{{3 * time.Second, 0}, {0, 3100 * time.Millisecond}} {
		afterRestartBeside(t, habits{delay: delays[0]}, habits{delay: delays[1], lag: 10 * time.Second}, func(w *slowWorld) {
			w.wantAwayWithin(timerInterval+30*time.Second, 100)
			w.wantReason("behind the leader")

			w.set(1, habits{delay: delays[1]})
			w.wantAwayWithin(30*time.Second, 100) // The wait for a steady ISR has begun again.
			w.wantAwayWithin(time.Minute, 0)
		})
	}
}

func TestWaitBehindOtherQueriesHidesNoLag(t *testing.T) {
	tier.Gate(t)
	const queued = 25 * time.Second
	afterRestartBeside(t, habits{}, habits{queued: queued, delay: time.Second, lag: 20 * time.Second}, func(w *slowWorld) {
		w.wantAwayWithin(timerInterval+2*time.Minute, 100)

		// A follower that keeps up is not held against the leader's very latest answer.
		w.set(1, habits{queued: queued, delay: time.Millisecond, lag: time.Second})
		w.wantAwayWithin(timerInterval+2*time.Minute, 0)
	})
}

func TestReplicaThatJoinsAfterTheTimerNeedsFreshEvidenceUntilTheNext(t *testing.T) {
	tier.Gate(t)
	afterRestartBeside(t, habits{delay: 3 * time.Second}, habits{}, func(w *slowWorld) {
		w.leaveBehind(3)
		w.wantAwayWithin(timerInterval+5*time.Second, 100)
		w.leaveBehind(0)
		w.wantAwayWithin(timerInterval-10*time.Second, 1)
		w.wantAwayWithin(time.Minute, 0)
	})
}

// Broker 1 has restarted, and lags. The brokers that lead its partitions now and then answer late, or with a passing error,
// so its partitions are candidates again while their handovers are slow.
func TestLeadersReturnAlthoughBrokersAreSlowNowAndThen(t *testing.T) {
	const seed = 15 // adds a partition to one check twice
	inSlowWorld(t, 4, func(w *slowWorld) {
		random := rand.New(rand.NewPCG(seed, 1))
		var replicas [][]int32
		for range 25 + random.IntN(40) {
			replicas = append(replicas, []int32{1, 2 + random.Int32N(3)})
		}
		w.topic("orders", 0, replicas...)
		w.returnUntil(time.Second, -1)
		w.restart(1)
		w.set(1, habits{lag: 5 * time.Second})

		for range 120 {
			for id := int32(2); id <= 4; id++ {
				var h habits
				if random.IntN(5) == 0 {
					h.delay = 400 * time.Millisecond
				}
				if random.IntN(5) == 0 {
					h.unknown = "orders"
				}
				w.set(id, h)
			}
			w.returnUntil(500*time.Millisecond, 0)
		}

		for id := int32(1); id <= 4; id++ {
			w.set(id, habits{})
		}
		w.wantAwayWithin(10*time.Minute, 0)
	})
}

func TestSlowBrokerDelaysNoOtherPartition(t *testing.T) {
	const brokers, perBroker = 6, 100
	var took []time.Duration
	for _, delay := range []time.Duration{0, 600 * time.Millisecond, 1100 * time.Millisecond, never} {
		inSlowWorld(t, brokers, func(w *slowWorld) {
			var lists [][]int32
			for i := range int32(perBroker) {
				lists = append(lists, []int32{1, 2 + i%4}, []int32{6, 5})
			}
			w.topic("orders", 0, lists...)
			w.returnUntil(time.Second, -1)
			w.restart(1, 6)
			w.set(5, habits{delay: delay})

			isBack := func() bool {
				for i := range int32(perBroker) {
					if p := w.partition("orders", 2*i); p.Leader != 1 && !p.HasReplica(5) {
						return false
					}
				}
				return true
			}
			took = append(took, w.rounds(time.Minute, func() bool {
				w.now = w.now.Add(-elections.ReturnRoundInterval)
				w.wait(elections.ReturnRoundInterval)
				return isBack()
			}))
		})
	}
	for _, d := range took {
		if d > took[0] || d >= time.Minute { // virtual
			t.Errorf("with ever slower neighbours, the leaders have returned after %v", took)
		}
	}
}

func TestSickBrokerHoldsOnlyTheEarlyReturnOfItsOwnPartitions(t *testing.T) {
	w := newReturnWorld(t, 3)
	w.topic("orders", 0, []int32{1, 2}, []int32{1, 2, 3})
	w.wait(time.Second)
	w.restart(1)
	w.accounts[3] = report.BrokerStatus{Condition: report.QueryPending}
	w.wantAwayAfter(time.Minute, 1)
	w.wantPartition("orders", 1, 1, 2)
}

// withSlowLeader has one partition of the topic "orders", whose leader is being demoted.
func withSlowLeader(t *testing.T, leader habits, test func(*slowWorld)) {
	inSlowWorld(t, 2, func(w *slowWorld) {
		w.topic("orders", 0, []int32{1, 2})
		w.topic("other", 0, []int32{1, 2})
		w.store(add(demote(1)))
		w.set(1, leader)
		test(w)
	})
}

func (w *slowWorld) wantLeaderAfter(d time.Duration, leader int32, bySteadyISR int) {
	w.Helper()
	w.balanceFor(d)
	w.wantPartition("orders", leader, 1, 2)
	if progress := w.progress(); progress.BySteadyISR != bySteadyISR {
		w.Errorf("the progress is %+v, expected %d partitions that were changed on a steady ISR", progress, bySteadyISR)
	}
}

func TestDemotionOfASlowBrokerEndsAndSaysHow(t *testing.T) {
	withSlowLeader(t, habits{delay: 10 * time.Second}, func(w *slowWorld) {
		w.wantLeaderAfter(15*time.Second, 1, 0)
		w.wantLeaderAfter(time.Minute, 2, 2)

		w.set(1, habits{})
		w.store(undo(demote(1)))
		w.store(add(demote(2)))
		w.wantLeaderAfter(5*time.Second, 1, 0)
	})
}

func TestOnePauseCausesNoFallback(t *testing.T) {
	withSlowLeader(t, habits{delay: 12 * time.Second}, func(w *slowWorld) {
		w.balanceFor(time.Second)
		w.set(1, habits{})
		w.wantLeaderAfter(15*time.Second, 2, 0)
	})
}

func TestFreshComparisonRestartsTheWaitBeforeAFallback(t *testing.T) {
	withSlowLeader(t, habits{}, func(w *slowWorld) {
		dropStep := func() bool {
			w.balancer.Round(w.cluster, w.collector)
			return false
		}
		for _, delay := range []time.Duration{3 * time.Second, 0, 0, 3 * time.Second} {
			w.set(1, habits{delay: delay})
			w.rounds(4*time.Second, dropStep)
		}
		w.wantLeaderAfter(5*time.Second, 1, 0)
	})
}

func TestLeadersAnswerThatHasWaitedForLongIsNotUsed(t *testing.T) {
	withSlowLeader(t, habits{delay: 3 * time.Second}, func(w *slowWorld) {
		w.balanceFor(time.Second)
		w.set(1, habits{delay: never})
		w.rounds(40*time.Second, func() bool { return false })
		w.wantLeaderAfter(time.Minute, 1, 0)
	})
}

func TestAnswerOfAnotherSuccessorProvesNothing(t *testing.T) {
	inSlowWorld(t, 3, func(w *slowWorld) {
		w.topic("orders", 0, []int32{1, 2, 3})
		w.store(add(demote(1)))
		w.set(1, habits{delay: 20 * time.Second})
		w.balanceFor(22 * time.Second)

		w.store(add(demote(2)))
		w.set(3, habits{lag: time.Minute})
		w.balanceFor(time.Minute)
		w.wantPartition("orders", 1, 1, 2, 3)
	})
}

func TestSlowHandoversTakeOnlyTheRoomThatIsLeftInARound(t *testing.T) {
	tier.Gate(t)
	inSlowWorld(t, 3, func(w *slowWorld) {
		w.topic("first", 0, slices.Repeat([][]int32{{1, 3}}, 2*maxChanges)...)
		w.topic("orders", 0, []int32{2, 3})
		w.store(add(demote(1), demote(2)))
		w.set(1, habits{delay: 10 * time.Second})
		w.balanceFor(3 * time.Second)
		w.wantPartition("orders", 3, 2, 3)

		w.rounds(time.Minute, func() bool {
			before := w.img.NumUnpreferred()
			if step := w.balancer.Round(w.cluster, w.collector); step != nil {
				w.do(func(v *plan.View) plan.Result { return plan.Balance(v, *step) })
			}
			if changed := w.img.NumUnpreferred() - before; changed > maxChanges {
				w.Errorf("one round has changed %d leaders", changed)
			}
			return w.img.NumUnpreferred() > 2*maxChanges
		})
		w.wantAwayAfter(0, 2*maxChanges+1)
	})
}

func TestLateAnswersNeedASteadyISR(t *testing.T) {
	withSlowLeader(t, habits{delay: 3 * time.Second}, func(w *slowWorld) {
		topic, _ := w.img.TopicByName("orders")
		change := records.NewPartitionChange(topic.ID, 0)
		change.ISR = []int32{2, 1}
		w.writeFor(true, []records.Record{change})
		w.wantLeaderAfter(40*time.Second, 1, 1)
		w.wantLeaderAfter(10*time.Second, 2, 2)
	})
}

func TestAnswersAboutOtherPartitionsProveNothing(t *testing.T) {
	for _, broker := range []int32{1, 2} {
		withSlowLeader(t, habits{}, func(w *slowWorld) {
			w.set(broker, habits{delay: 3 * time.Second, unknown: "orders"})
			w.wantLeaderAfter(3*time.Minute, 1, 1)
		})
	}
}

func TestLateAnswerCountsOnlyUntilSomethingSpeaksAgainstIt(t *testing.T) {
	busy := &brokerinfo.PendingError{Reason: "it is busy", Withheld: true}
	for name, test := range map[string]struct {
		delay  time.Duration
		change func(*slowWorld)
	}{
		"the leader falls silent":  {3 * time.Second, func(w *slowWorld) { w.set(1, habits{delay: never}) }},
		"its queries are withheld": {20 * time.Second, func(w *slowWorld) { w.set(1, habits{err: busy}) }},
		"for a moment": {20 * time.Second, func(w *slowWorld) {
			w.set(1, habits{err: busy})
			w.balanceFor(time.Second)
			w.set(1, habits{delay: never})
		}},
		"and its successor is slow": {20 * time.Second, func(w *slowWorld) {
			w.set(1, habits{err: busy})
			w.set(2, habits{delay: never})
		}},
		"the successor falls behind": {20 * time.Second, func(w *slowWorld) {
			w.set(1, habits{delay: 5 * time.Second})
			w.set(2, habits{lag: 20 * time.Second})
		}},
		"the successor hangs": {20 * time.Second, func(w *slowWorld) { w.conditions[2] = report.Hung }},
	} {
		t.Run(name, func(t *testing.T) {
			withSlowLeader(t, habits{delay: test.delay}, func(w *slowWorld) {
				w.balanceFor(test.delay + elections.RecheckInterval) // The first comparison ends with the last round.
				test.change(w)
				w.wantLeaderAfter(time.Minute, 1, 0)
			})
		})
	}
}

func TestLagBeforeAFailureRestartsTheWaitForASteadyISR(t *testing.T) {
	withSlowLeader(t, habits{delay: 10 * time.Second}, func(w *slowWorld) {
		w.set(2, habits{lag: 5 * time.Second})
		w.balanceFor(12 * time.Second)
		w.set(2, habits{err: transport.ErrNotAsked})
		w.wantLeaderAfter(40*time.Second, 1, 0)
		w.wantLeaderAfter(time.Minute, 2, 2)
	})
}

func TestLagThatAnOperatorsElectionHasSeenHoldsTheBalancerToo(t *testing.T) {
	inSlowWorld(t, 2, func(w *slowWorld) {
		w.topic("orders", 0, []int32{2, 1})
		w.reassign("orders", 0, 1, 2)
		w.set(1, habits{lag: 20 * time.Second})
		w.elect(false, nil)

		w.set(1, habits{err: transport.ErrNotAsked})
		w.store(add(demote(2)))
		w.wantLeaderAfter(40*time.Second, 2, 0)
		w.wantLeaderAfter(10*time.Second, 1, 1)
	})
}

func TestAnswerAboutAnEarlierStateOfThePartitionProvesNothing(t *testing.T) {
	withSlowLeader(t, habits{delay: 20 * time.Second}, func(w *slowWorld) {
		w.balanceFor(25 * time.Second)
		topic, _ := w.img.TopicByName("orders")
		change := records.NewPartitionChange(topic.ID, 0)
		change.ISR = []int32{2, 1}
		w.write(change)
		w.wantLeaderAfter(10*time.Second, 1, 1)
	})
}

func TestOperatorsElectionGoesOnAcrossAttemptsAndSaysOnWhatItRests(t *testing.T) {
	for name, test := range map[string]struct {
		// conditions are those of the preferred leader, and of the present one.
		conditions [2]report.Condition
		leader     int32
	}{
		"slow":           {[2]report.Condition{report.Serving, report.Serving}, 1},
		"hung leader":    {[2]report.Condition{report.Serving, report.Hung}, 2},
		"hung successor": {[2]report.Condition{report.Hung, report.Serving}, 2},
	} {
		inSlowWorld(t, 2, func(w *slowWorld) {
			w.topic("orders", 0, []int32{1, 2})
			w.restart(1)
			w.set(2, habits{delay: 3 * time.Second})
			w.conditions[1], w.conditions[2] = test.conditions[0], test.conditions[1]

			var text string
			w.rounds(2*time.Minute, func() bool {
				text = w.elect(false, nil)
				return w.partition("orders", 0).Leader == 1
			})
			w.wantPartition("orders", test.leader, 1, 2)
			if says := strings.Contains(text, "relies on a steady ISR"); says != (test.leader == 1) {
				w.Errorf("%s: the answer is %q", name, text)
			}
		})
	}
}

func TestBrokerThatStartsFirstAfterAFullRestartGetsItsEarlyReturn(t *testing.T) {
	for _, outage := range []time.Duration{5 * time.Second, timerInterval + time.Minute} {
		w := newReturnWorld(t, 2)
		w.topic("orders", 0, []int32{1, 2})
		w.wait(time.Second)
		topic, _ := w.img.TopicByName("orders")
		setLeader := func(leader int32, isr ...int32) {
			change := records.NewPartitionChange(topic.ID, 0)
			change.Leader, change.ISR = leader, isr
			w.write(change)
		}

		w.restart(1)
		setLeader(records.NoLeader, 2)
		w.wait(outage)
		setLeader(2, 1, 2)
		w.wantAwayAfter(brokerSettleTime-time.Second, 1)
		w.wantAwayAfter(5*time.Second, 0)
	}
}

func TestOfflinePartitionKeepsNoReturnGoingPastTheTimer(t *testing.T) {
	w := newReturnWorld(t, 2)
	w.topic("orders", 0, []int32{1, 2}, []int32{2, 1})
	w.topic("offline", 0, []int32{1, 2})
	w.wait(time.Second)
	w.restart(1)
	offline, _ := w.img.TopicByName("offline")
	change := records.NewPartitionChange(offline.ID, 0)
	change.Leader = records.NoLeader
	w.write(change)
	w.wait(timerInterval + time.Second)
	w.wantPartition("orders", 1, 1, 2)

	w.reassign("orders", 1, 1, 2)
	w.wait(time.Minute)
	if p := w.partition("orders", 1); p.Leader != 2 {
		t.Errorf("the reordered partition is %+v, expected it to wait for the timer", p)
	}
}
