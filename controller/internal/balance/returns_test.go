package balance

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/elections"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records"
	"yakt/records/collections"
)

// These tests of package elections are here because they need the replicating brokers of a world. They expect these limits.
const (
	timerInterval       = 5 * time.Minute
	brokerSettleTime    = 10 * time.Second
	earlyReturnInterval = time.Hour
	overdueAfter        = 15 * time.Minute
	brokerBatchSize     = 20
)

// returnWorld is a world with automatic elections, in which only the test changes ISRs.
type returnWorld struct {
	*world
	// accounts replaces those of some brokers.
	accounts map[int32]report.BrokerStatus
	// lag returns how far the followers of a partition are behind. Each leader gets a record a millisecond.
	lag      func(partition int32) time.Duration
	requests atomic.Int64
	// largestBatch is the most elections of one round so far.
	largestBatch int
}

func newReturnWorld(t testing.TB, numBrokers int) *returnWorld {
	w := &returnWorld{world: newWorld(t, brokers(numBrokers)...), accounts: map[int32]report.BrokerStatus{}}
	w.lag = func(int32) time.Duration { return 100 * time.Millisecond }
	w.settings.LeaderImbalanceInterval, w.settings.EarlyLeaderReturn = timerInterval, true
	w.beginTerm()
	return w
}

// afterRestart returns three brokers, of which the first has just rejoined. It should lead 100 of 300 partitions.
func afterRestart(t *testing.T) *returnWorld {
	w := newReturnWorld(t, 3)
	w.topic("orders", 0, striped(300, 3, 3)...)
	w.wait(time.Second)
	w.restart(1)
	return w
}

func (w *returnWorld) beginTerm() {
	w.failOver(nil)
	w.client.AskOffsets = w.busyOffsets
}

func (w *returnWorld) busyOffsets(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	w.requests.Add(1)
	resp, err := w.offsets(ctx, b, req)
	if err != nil {
		return nil, err
	}
	for _, topic := range resp.Topics {
		for i, p := range topic.Partitions {
			topic.Partitions[i].Offset = w.now.UnixMilli()
			if w.partition(topic.Topic, p.Partition).Leader != b.ID {
				topic.Partitions[i].Offset -= w.lag(p.Partition).Milliseconds()
			}
		}
	}
	return resp, nil
}

// restart fences and unfences brokers between two rounds, and lets them catch up.
func (w *returnWorld) restart(ids ...int32) {
	for _, id := range ids {
		w.do(func(v *plan.View) plan.Result { return plan.FenceBroker(v, id) })
	}
	for _, id := range ids {
		unfencing := []records.Record{&records.BrokerRegistrationChange{BrokerID: id, BrokerEpoch: 1, Fenced: -1}}
		w.returner.Observe(unfencing, w.img.EndOffset())
		w.write(unfencing...)
	}
	w.leaveBehind(0)
}

// leaveBehind puts all replicas in sync, except those of broker 1 in the first n partitions.
func (w *returnWorld) leaveBehind(n int32) {
	var recs []records.Record
	w.img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		r := records.NewPartitionChange(t.ID, id)
		r.ISR = slices.Clone(p.Replicas)
		if id < n && p.Leader != 1 {
			r.ISR = collections.Without(r.ISR, 1)
		}
		if len(r.ISR) != len(p.ISR) {
			recs = append(recs, r)
		}
		return true
	})
	w.writeFor(true, recs)
}

func (w *returnWorld) round() func(*plan.View) plan.Result {
	w.now = w.now.Add(elections.ReturnRoundInterval)
	c := w.cluster()
	for id, account := range w.accounts {
		c.Statuses[id] = account
	}
	return w.returner.Round(c.Cluster, w.collector)
}

func (w *returnWorld) wait(d time.Duration) {
	for range d / elections.ReturnRoundInterval {
		w.largestBatch = max(w.largestBatch, len(w.do(w.round()).Records))
	}
}

func (w *returnWorld) wantAwayAfter(d time.Duration, want int) {
	w.Helper()
	w.wait(d)
	if got := w.img.NumUnpreferred(); got != want {
		w.Fatalf("%d leaders are away, expected %d: %+v", got, want, w.returner.Report())
	}
}

func (w *returnWorld) wantReason(words string) {
	w.Helper()
	if report := w.returner.Report(); len(report) != 1 || !strings.Contains(report[0].Wait, words) {
		w.Fatalf("the report is %+v, expected %q", report, words)
	}
}

func (w *returnWorld) wantNoRequestsFor(d time.Duration) {
	w.Helper()
	w.requests.Store(0)
	w.wait(d)
	if n := w.requests.Load(); n > 0 {
		w.Fatalf("the brokers have got %d requests", n)
	}
}

func TestBusyLeadersReturnInBatchesOnceTheBrokerHasSettled(t *testing.T) {
	w := afterRestart(t)
	w.wantAwayAfter(brokerSettleTime, 100)
	w.wantReason("stay in sync")
	w.wantAwayAfter(10*time.Second, 0)
	if w.largestBatch != brokerBatchSize || len(w.returner.Report()) > 0 {
		t.Errorf("a batch had %d elections, and the report is %+v", w.largestBatch, w.returner.Report())
	}
	w.wantNoRequestsFor(2 * timerInterval)
}

func TestLaggingReplicasHoldBackNoOthersAndAreLeftToTheTimer(t *testing.T) {
	w := afterRestart(t)
	keepsUp := w.lag
	w.lag = func(partition int32) time.Duration {
		if partition < 150 {
			return 3 * time.Second
		}
		return keepsUp(partition)
	}
	w.wantAwayAfter(30*time.Second, 50)
	w.wantAwayAfter(2*time.Minute, 50)
	w.wantReason("3000 records behind")
	w.lag = keepsUp
	w.wantNoRequestsFor(2 * time.Minute)
	w.wantAwayAfter(time.Minute, 0)
}

func TestBusyFollowersQualifyInALaterTurn(t *testing.T) {
	w := afterRestart(t)
	w.lag = func(int32) time.Duration { return time.Minute }
	w.wantAwayAfter(time.Minute, 100)
	w.lag = func(int32) time.Duration { return time.Second }
	w.wantAwayAfter(20*time.Second, 0)
}

func TestReturnLastsWhileItGainsLeaders(t *testing.T) {
	w := afterRestart(t)
	began := w.now
	w.lag = func(partition int32) time.Duration {
		caughtUp := began.Add(time.Duration(partition) * time.Second / 2)
		return max(caughtUp.Sub(w.now), 0)
	}
	w.wantAwayAfter(3*time.Minute, 0)
}

func TestEarlyReturnWaitsUntilOnlyStragglersAreBehind(t *testing.T) {
	w := afterRestart(t)
	w.leaveBehind(150)
	w.wantAwayAfter(2*time.Minute, 100)
	w.wantReason("catch up with 150")
	w.leaveBehind(1)
	w.wantAwayAfter(25*time.Second, 100)
	w.wantAwayAfter(20*time.Second, 1)
	w.wantReason("out of sync")
}

func TestReplicasOnAFailedDiskDelayNoReturn(t *testing.T) {
	w := afterRestart(t)
	for id := range int32(150) {
		w.failDirectory("orders", id, 1)
	}
	w.wantAwayAfter(brokerSettleTime+10*time.Second, 50)
	if returns := w.returner.Report(); len(returns) > 0 {
		t.Errorf("the leaders on the failed disk are expected back: %+v", returns)
	}
}

func TestTimerWaitsOnlyWhileABrokerMakesProgress(t *testing.T) {
	w := afterRestart(t)
	w.wait(time.Second)
	for behind := int32(152); behind >= 150; behind-- {
		w.leaveBehind(behind)
		w.wantAwayAfter(4*time.Minute, 100)
	}
	w.wantAwayAfter(80*time.Second, 50)
}

func TestFlappingReplicaDelaysTheOthersOnlyForAWhile(t *testing.T) {
	w := afterRestart(t)
	for i := range int32(12) {
		w.leaveBehind(i % 2)
		w.wait(5 * time.Second)
		if i == 4 {
			w.wantAwayAfter(0, 100)
		}
	}
	w.wantAwayAfter(0, 1)
}

func TestBrokerGetsOneEarlyReturnAnHour(t *testing.T) {
	w := afterRestart(t)
	w.wantAwayAfter(time.Minute, 0)
	w.restart(1)
	w.wantAwayAfter(3*time.Minute, 100)
	w.wantReason("next periodic election")
	w.wantAwayAfter(2*time.Minute, 0)

	w.now = w.now.Add(earlyReturnInterval)
	w.wait(time.Second)
	w.restart(1)
	w.wantAwayAfter(time.Minute, 0)
}

func TestRoundOnAnOlderImageLosesNoEarlyReturn(t *testing.T) {
	w := afterRestart(t)
	w.wantAwayAfter(time.Minute, 0)
	older := w.cluster()
	older.Now = older.Now.Add(time.Second)
	w.restart(2)
	w.returner.Round(older.Cluster, w.collector)
	w.wantAwayAfter(time.Minute, 0)
}

func TestRestartEndsAReturn(t *testing.T) {
	w := afterRestart(t)
	w.wantAwayAfter(brokerSettleTime+time.Second, 80)
	w.restart(1)
	w.wantAwayAfter(time.Minute, 100)
}

func TestReorderedReplicasWaitForTheTimer(t *testing.T) {
	w := afterRestart(t)
	w.reassign("orders", 1, 3, 2, 1)
	w.wantAwayAfter(4*time.Minute, 1)
	w.wantAwayAfter(time.Minute+time.Second, 0)
}

func TestSetIntervalAloneStartsReturns(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, time.Minute} {
		w := afterRestart(t)
		w.settings.LeaderImbalanceInterval, w.settings.EarlyLeaderReturn = interval, false
		w.beginTerm()
		w.wantAwayAfter(interval-elections.ReturnRoundInterval, 100)
		w.wantAwayAfter(8*time.Second, 0)
	}
}

var unsteadyStatuses = map[string]report.BrokerStatus{
	"stopping":          {Condition: report.Stopping},
	"delayed shutdown":  {Condition: report.Serving, ShutdownDelaySeconds: 60},
	"paused":            {Condition: report.Serving, Paused: report.LongPause},
	"hung":              {Condition: report.Hung, Fault: report.Hung},
	"stopping and hung": {Condition: report.Stopping, Fault: report.Hung},
	"unheard":           {Condition: report.Unheard},
}

func TestUnsteadyBrokerGetsNoLeadersAndSettlesAgain(t *testing.T) {
	for name, account := range unsteadyStatuses {
		t.Run(name, func(t *testing.T) {
			w := afterRestart(t)
			w.accounts[1] = account
			w.wantAwayAfter(timerInterval+20*time.Second, 100)
			clear(w.accounts)
			w.wantAwayAfter(brokerSettleTime, 100)
			w.wantAwayAfter(10*time.Second, 0)
		})
	}
}

func TestAnotherUnsteadyBrokerHoldsOnlyEarlyReturns(t *testing.T) {
	for name, account := range unsteadyStatuses {
		t.Run(name, func(t *testing.T) {
			w := afterRestart(t)
			w.wantAwayAfter(brokerSettleTime+time.Second, 80)
			w.accounts[3] = account
			w.wantAwayAfter(3*time.Minute, 80)
			w.wantReason("Broker 3")
			clear(w.accounts)
			w.wantAwayAfter(time.Second, 60)
			w.accounts[3] = account
			w.wantAwayAfter(2*time.Minute, 0)
		})
	}
}

func TestCrashedBrokerIsNotReportedAsWaitingForLeaders(t *testing.T) {
	w := afterRestart(t)
	w.wantAwayAfter(brokerSettleTime, 100)
	w.wantReason("stay in sync")

	w.accounts[1] = report.BrokerStatus{Condition: report.Crashed}
	w.wantAwayAfter(time.Second, 100)
	if returns := w.returner.Report(); len(returns) > 0 {
		t.Errorf("the report is %+v", returns)
	}
}

func TestFencedBrokerHoldsNoReturn(t *testing.T) {
	w := afterRestart(t)
	w.kill(3)
	w.wantAwayAfter(time.Minute, 100)
}

func TestLeaderThatWouldMissItsReplacementStays(t *testing.T) {
	for _, name := range []string{"paused", "stopping and hung"} {
		w := afterRestart(t)
		w.accounts[2] = unsteadyStatuses[name]
		w.wantAwayAfter(timerInterval+time.Minute, 100)
		w.wantReason("Broker 2 leads")
	}
}

func TestDemotedBrokerAwaitsNoLeaders(t *testing.T) {
	w := afterRestart(t)
	w.store(add(demote(1)))
	w.wantNoRequestsFor(timerInterval + time.Minute)
	w.wantAwayAfter(0, 100)
}

func TestLeadersReturnWithoutQueriesOnceTheISRIsSteady(t *testing.T) {
	w := afterRestart(t)
	w.mute = []int32{1, 2, 3}
	w.wantAwayAfter(40*time.Second, 100)
	w.beginTerm()
	w.wantAwayAfter(40*time.Second, 100)
	w.wantAwayAfter(15*time.Second, 0)
}

func TestWithheldQueriesKeepLeadersAway(t *testing.T) {
	w := afterRestart(t)
	w.client.AskOffsets = func(context.Context, *image.Broker, *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
		return nil, &brokerinfo.PendingError{Reason: "it is busy", Withheld: true}
	}
	w.wantAwayAfter(timerInterval+time.Minute, 100)
}

func TestBatchThatReachesTheWriterLateIsCheckedAgain(t *testing.T) {
	w := afterRestart(t)
	w.wait(brokerSettleTime + elections.ReturnRoundInterval)
	batch := w.round()
	w.now = w.now.Add(brokerinfo.MaxLogEndAge)
	if batch == nil || len(w.do(batch).Records) > 0 {
		t.Fatal("expected a batch that elects nobody")
	}
	w.wantAwayAfter(10*time.Second, 0)
}

// BenchmarkRackReturns restarts every third of 200 brokers, which have 200,000 busy partitions. It reports the simulated time
// until their leaders are back, and the real time that the rounds take.
func BenchmarkRackReturns(b *testing.B) {
	for b.Loop() {
		b.StopTimer()
		w := newReturnWorld(b, 200)
		for i := range tier.BenchmarkSize(200, 1) {
			w.topic(fmt.Sprint("topic-", i), 0, striped(1000, 3, 200)...)
		}
		var rack []int32
		for id := int32(1); id <= 200; id += 3 {
			rack = append(rack, id)
		}
		w.restart(rack...)
		b.ReportMetric(float64(w.img.NumUnpreferred()), "leaders")
		b.StartTimer()

		began := w.now
		for w.img.NumUnpreferred() > 0 && w.now.Sub(began) < 5*time.Minute {
			w.wait(time.Second)
		}
		w.wantAwayAfter(0, 0)
		b.ReportMetric(w.now.Sub(began).Seconds(), "simulated-s")
		b.ReportMetric(float64(w.largestBatch), "elections/batch")
	}
}

// BenchmarkRoundWhileABrokerCatchesUp has 200,000 partitions whose preferred leader is not in sync. The timer fires in each round.
func BenchmarkRoundWhileABrokerCatchesUp(b *testing.B) {
	partitions := tier.BenchmarkSize(200_000, 100)
	w := newReturnWorld(b, 3)
	w.topic("orders", 0, slices.Repeat([][]int32{{1, 2, 3}}, partitions)...)
	w.restart(1)
	w.leaveBehind(int32(partitions))
	b.ReportAllocs()
	for b.Loop() {
		w.now = w.now.Add(timerInterval)
		if w.round() != nil {
			b.Fatal("the round elects a leader")
		}
	}
}

func TestReplicaThatIsBeingCopiedIsNoAbsentLeader(t *testing.T) {
	w := newReturnWorld(t, 2)
	w.topic("orders", 0, []int32{1})
	w.reassign("orders", 0, 2)
	w.wantAwayAfter(time.Minute, 1)
	if report := w.returner.Report(); len(report) > 0 {
		t.Errorf("the report is %+v, expected none", report)
	}
}

func TestLeadersOnAFailedDiskAreNotExpectedBackUntilItIsReplaced(t *testing.T) {
	w := newReturnWorld(t, 2)
	w.topic("orders", 0, []int32{1, 2})
	w.wait(time.Second)
	moveReplicaTo := func(dir records.UUID) {
		topic, _ := w.img.TopicByName("orders")
		change := records.NewPartitionChange(topic.ID, 0)
		change.Directories = []records.UUID{dir, {}}
		w.write(change)
	}

	moveReplicaTo(records.DirectoryLost)
	w.restart(1)
	w.wantAwayAfter(time.Minute, 1)
	if returns := w.returner.Report(); len(returns) > 0 {
		t.Errorf("the leader on the failed disk is expected back: %+v", returns)
	}

	moveReplicaTo(records.UUID{'a'})
	w.wantAwayAfter(2*brokerSettleTime, 0) // That is long before the timer.
}
