package elections

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokergate"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/plan"
	"yakt/integration/harness/brokerstub"
	"yakt/records"
)

// askedBroker is broker 2 of withOptionalRival. The test answers the requests for its log, and broker 1 never answers.
type askedBroker struct {
	*Recovery
	edit *image.Edit
	view *plan.View
}

var askedPartition = image.PartitionKey{Topic: records.UUID{1}}

func newAskedBroker() *askedBroker {
	a := &askedBroker{edit: new(image.Image).Edit()}
	a.view = withOptionalRival(a.edit, askedPartition.Topic, 1)
	a.Recovery = NewRecovery(withoutRequests, a.view.Now)
	return a
}

func (a *askedBroker) broker() *image.Broker {
	b, _ := a.view.Image.Broker(2)
	return b
}

// due lets time pass, and returns the requests to the broker that are then due.
func (a *askedBroker) due(after time.Duration) []subject {
	a.view.Now = a.view.Now.Add(after)
	due := dueRequests{}
	a.judge(a.view, due)
	return due[2]
}

// reply gives one response to each request for some time, and returns the number of requests.
func (a *askedBroker) reply(d time.Duration, response brokerinfo.LogAnswer) (requests int) {
	for range d / minBackoff {
		for _, s := range a.due(minBackoff) {
			s.read(a.broker(), &response, a.view.Now)
			requests++
		}
	}
	return requests
}

func (a *askedBroker) answer() *bestlog.Answer {
	_, p := askedPartition.Lookup(a.view.Image)
	return a.waits[askedPartition].evidence.AnswerOf(a.broker(), p.PartitionEpoch)
}

var (
	refusal       = brokerinfo.LogAnswer{Err: errRefused, Refused: true}
	timeout       = brokerinfo.LogAnswer{Err: errTimeout}
	wholeAnswer   = brokerinfo.LogAnswer{Log: bestlog.Log{End: 9}, TailStart: 4}
	partialAnswer = brokerinfo.LogAnswer{Log: bestlog.Log{End: 9}, Err: errTimeout, Unfinished: true}
)

// isAwaited reports whether the election still waits for the broker.
func (a *askedBroker) isAwaited() bool {
	a.due(0)
	listed := a.Report().Partitions
	return len(listed) == 1 && slices.Contains(listed[0].Awaited, 2)
}

func TestTimeInWhichNobodyAsksIsNoPartOfARefusal(t *testing.T) {
	a := newAskedBroker()
	a.reply(refusalPeriod/2, refusal)
	a.view.Now = a.view.Now.Add(time.Minute)
	a.reply(refusalPeriod/2, refusal)
	if !a.isAwaited() {
		t.Error("two short runs of refusals have ended the wait")
	}
	a.reply(refusalPeriod, refusal)
	if a.isAwaited() {
		t.Error("a whole period of refusals has not ended the wait")
	}
}

// A topic with unclean elections would otherwise wait at each outage, if the controller has Describe but not Read.
func TestRefusalOfTheRestOfAnAnswerCountsAtOnce(t *testing.T) {
	a := newAskedBroker()
	a.reply(minBackoff, brokerinfo.LogAnswer{Log: bestlog.Log{End: 9}, Err: errRefused, Refused: true, Unfinished: true})
	if a.isAwaited() {
		t.Error("the election still waits for the broker")
	}
}

func TestOtherFailureInterruptsARefusal(t *testing.T) {
	a := newAskedBroker()
	a.reply(refusalPeriod*3/4, refusal)
	a.reply(2*time.Second, timeout)
	a.reply(refusalPeriod*3/4, refusal)
	if !a.isAwaited() {
		t.Error("two short runs of refusals have ended the wait")
	}
}

func TestBrokerIsAskedLessAndLessOftenUntilItHasAnswered(t *testing.T) {
	a := newAskedBroker()
	early, late := a.reply(2*time.Second, timeout), a.reply(time.Minute, timeout)
	if early != 10 || late < 30 || late > 60 {
		t.Errorf("%d requests in the first two seconds and %d in the next minute, expected 10 and 30 to 60", early, late)
	}
	if n := a.reply(10*time.Second, partialAnswer); n != 5 {
		t.Errorf("%d requests in ten seconds for an unfinished answer, expected 5", n)
	}
	if n := a.reply(10*time.Second, wholeAnswer); n != 1 || a.answer().Log().End != 9 || a.answer().TailStart != 4 {
		t.Errorf("%d requests gave %+v, expected one with the whole answer", n, a.answer())
	}

	// A change voids the answer. The earlier failures must not delay the next one.
	a.view.Image = viewAfter(a.edit, []records.Record{records.NewPartitionChange(askedPartition.Topic, 0)}).Image
	if n := a.reply(time.Second, timeout); n != 5 {
		t.Errorf("%d requests in the second after a change, expected 5", n)
	}
}

func TestRefusalsKeepAPartialAnswerAndALostLogVoidsIt(t *testing.T) {
	a := newAskedBroker()
	a.reply(time.Second, partialAnswer)
	a.reply(2*refusalPeriod, refusal)
	if got := a.answer(); got.Log() == nil || !got.Unfinished || !got.Refused {
		t.Errorf("the answer is %+v, expected the partial one", got)
	}

	a = newAskedBroker()
	a.reply(time.Second, partialAnswer)
	a.reply(time.Second, brokerinfo.LogAnswer{Err: errTimeout, NoLog: true})
	if got := a.answer(); got.Log() != nil || !got.NoLog {
		t.Errorf("the answer is %+v, expected that the log is gone", got)
	}
}

func TestLateReplyOfAnEarlierProcessDoesNotReplaceTheAnswerOfTheNext(t *testing.T) {
	a := newAskedBroker()
	earlier, late := *a.broker(), a.due(time.Second)
	a.view.Image = viewAfter(a.edit, []records.Record{registration(2, 99)}).Image
	a.reply(time.Second, wholeAnswer)

	late[0].read(&earlier, &brokerinfo.LogAnswer{Log: bestlog.Log{End: 50}}, a.view.Now)
	if got := a.answer().Log(); got == nil || got.End != 9 {
		t.Errorf("the log is %v, expected that of the next process", got)
	}
}

func TestFencedBrokerIsNotAsked(t *testing.T) {
	a := newAskedBroker()
	fence := &records.BrokerRegistrationChange{BrokerID: 2, BrokerEpoch: 2, Fenced: 1}
	a.view.Image = viewAfter(a.edit, []records.Record{fence}).Image
	if n := a.reply(time.Second, timeout); n != 0 {
		t.Errorf("%d requests", n)
	}
}

func TestWaitIsKeptExactlyAsLongAsItsOutage(t *testing.T) {
	change := func(leader int32) records.Record {
		c := records.NewPartitionChange(askedPartition.Topic, 0)
		c.Leader = leader
		return c
	}
	fence := func(id int32) records.Record {
		return &records.BrokerRegistrationChange{BrokerID: id, BrokerEpoch: int64(id), Fenced: 1}
	}
	for name, test := range map[string]struct {
		recs []records.Record
		kept bool
	}{
		"all brokers are fenced": {[]records.Record{fence(1), fence(2)}, true},
		"it has a leader":        {[]records.Record{change(1)}, false},
		"the next outage":        {[]records.Record{change(1), change(records.NoLeader), fence(1), fence(2)}, false},
		"the next election":      {[]records.Record{change(1), change(records.NoLeader)}, false},
		"the topic is deleted":   {[]records.Record{&records.RemoveTopic{TopicID: askedPartition.Topic}}, false},
	} {
		edit := new(image.Image).Edit()
		v := crashedTopic(edit, askedPartition.Topic, 1)
		r := newWithSilentBrokers(v)
		r.Round(v)
		before := r.waits[askedPartition]

		v.Image = viewAfter(edit, test.recs).Image
		r.Round(v)
		if kept := r.waits[askedPartition] == before; kept != test.kept {
			t.Errorf("%s: the wait is kept: %v", name, kept)
		}
	}
}

// fakeBrokers is the client of a Recovery under synctest. Each log has as many records as its broker's id.
type fakeBrokers struct {
	*Recovery
	ctx  context.Context
	edit *image.Edit
	view *plan.View
	// behavior decides what happens to the requests to broker 2. The others answer at once.
	behavior behavior
	// attempts counts the requests to broker 2 for the ends of its logs.
	attempts atomic.Int32
}

// A behavior may delay a ListOffsets request for a timestamp, or make it fail.
type behavior func(ctx context.Context, timestamp int64) error

func answersAfter(delay time.Duration) behavior {
	return func(ctx context.Context, _ int64) error {
		select {
		case <-time.After(delay):
			return nil
		case <-ctx.Done():
			return errTimeout
		}
	}
}

func failsWith(err error) behavior { return func(context.Context, int64) error { return err } }

func newFakeBrokers(t *testing.T, partitions int32, b behavior) *fakeBrokers {
	f := &fakeBrokers{ctx: t.Context(), edit: new(image.Image).Edit(), behavior: b}
	f.view = withOptionalRival(f.edit, askedPartition.Topic, partitions)

	cfg := withoutRequests
	cfg.CanAsk = func(*image.Broker) error { return nil }
	gate := brokergate.New(brokergate.Config{Brokers: &brokerstub.Brokers{Offsets: f.ListOffsets, Epochs: f.FetchEpochs}})
	cfg.Collector = &brokerinfo.Collector{Client: gate.Routine(), Reachability: gate.Reachability, Runner: f}
	f.Recovery = NewRecovery(cfg, f.view.Now)
	f.view.Inquiry.Status = func(b *image.Broker) bestlog.BrokerStatus { return f.Status(b, f.view.Now) }
	return f
}

func (f *fakeBrokers) Context() context.Context { return f.ctx }

func (f *fakeBrokers) Go(requests func()) { go requests() }

func (f *fakeBrokers) FetchEpochs(context.Context, *image.Broker, *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	return nil, errTimeout
}

func (f *fakeBrokers) ListOffsets(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	timestamp := req.Topics[0].Partitions[0].Timestamp
	if b.ID == 2 {
		if timestamp == brokerinfo.LogEnd {
			f.attempts.Add(1)
		}
		if err := f.behavior(ctx, timestamp); err != nil {
			return nil, err
		}
	}

	end := int64(b.ID)
	offsets := map[int64]int64{brokerinfo.LogStart: 0, brokerinfo.NewestRecord: end - 1, brokerinfo.LogEnd: end}
	topic := kmsg.ListOffsetsResponseTopic{Topic: req.Topics[0].Topic}
	for _, p := range req.Topics[0].Partitions {
		answer := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: offsets[timestamp]}
		topic.Partitions = append(topic.Partitions, answer)
	}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}, nil
}

func (f *fakeBrokers) replay(recs ...records.Record) { f.view.Image = viewAfter(f.edit, recs).Image }

// run runs a round about each second, and replays all steps of its plan.
func (f *fakeBrokers) run(rounds int) {
	for range rounds {
		time.Sleep(time.Second + time.Millisecond) // So no round coincides with the timeout of a request.
		f.view.Now = time.Now()
		for step := f.Round(f.view); step != nil; {
			result := step(f.view)
			f.replay(result.Records...)
			step = result.Rest
		}
		synctest.Wait()
	}
}

// Broker 1 was the last leader, and broker 2 has more records. Those are lost if the wait ends too soon, and the partition
// stays offline if it never ends. Broker 2 is not required.
func TestWaitForABrokerLastsAsLongAsItMayStillAnswer(t *testing.T) {
	neverFinishes := func(_ context.Context, timestamp int64) error {
		if timestamp == brokerinfo.NewestRecord {
			return errTimeout
		}
		return nil
	}
	for name, test := range map[string]struct {
		behavior behavior
		// The number of rounds that elect nobody is within these limits.
		atLeast, atMost int
		leader          int32
	}{
		"it answers":                        {answersAfter(0), 1, 1, 2},
		"it is slower than the first limit": {answersAfter(7500 * time.Millisecond), 22, 40, 2},
		"it is slower than the timeout":     {answersAfter(17500 * time.Millisecond), 61, 90, 2},
		"it refuses":                        {failsWith(errRefused), 10, 12, 1},
		"its port is closed":                {failsWith(errTimeout), 60, 61, 1},
		"it never finishes an answer":       {neverFinishes, 60, 70, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeBrokers(t, 1, test.behavior)
			waits := 0
			for f.run(1); f.view.Image.NumLeaderless() > 0 && waits < 200; f.run(1) {
				waits++
			}
			_, p := askedPartition.Lookup(f.view.Image)
			if p.Leader != test.leader || waits < test.atLeast || waits > test.atMost {
				t.Errorf("%s: broker %d leads after %d rounds, expected broker %d", name, p.Leader, waits, test.leader)
			}
		})
	}
}

// A partition whose answers were lost between two requests or two steps would stay offline for longer.
func TestLargeOutageIsAskedAboutInBatchesAndElectedInSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeBrokers(t, maxPartitionsPerRequest+1, answersAfter(0))
		f.view.Settings.StepRecords = 1000
		f.run(2)
		if led, attempts := f.view.Image.NumLed(2), f.attempts.Load(); led != maxPartitionsPerRequest+1 || attempts != 2 {
			t.Errorf("broker 2 leads %d partitions after %d requests, expected all after 2", led, attempts)
		}
	})
}

func TestFailedRequestEndsItsBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeBrokers(t, maxPartitionsPerRequest+1, failsWith(errRefused))
		f.run(1)
		if attempts := f.attempts.Load(); attempts != 1 {
			t.Errorf("broker 2 has got %d requests, expected 1", attempts)
		}
	})
}

// Requests that piled up would slow the broker down further.
func TestSlowBrokerGetsOneRequestAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeBrokers(t, 1, answersAfter(time.Hour))
		f.run(4)
		if attempts := f.attempts.Load(); attempts != 1 {
			t.Errorf("broker 2 has got %d requests, expected 1", attempts)
		}
	})
}
