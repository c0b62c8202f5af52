package writer

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// tracked is an operation with the outcomes that it has had so far.
type tracked struct {
	Operation
	outcomes []Outcome
}

// track returns an operation whose steps write these records.
func track(steps ...[]records.Record) *tracked {
	op := &tracked{Operation: Operation{Name: "test", Plan: inSteps(steps)}}
	op.Done = func(o Outcome) { op.outcomes = append(op.outcomes, o) }
	return op
}

func inSteps(steps [][]records.Record) func(*plan.View) plan.Result {
	return func(*plan.View) plan.Result {
		result := plan.Result{Records: steps[0]}
		if len(steps) > 1 {
			result.Rest = inSteps(steps[1:])
		}
		return result
	}
}

func (op *tracked) succeeded() bool { return len(op.outcomes) == 1 && op.outcomes[0].Err == nil }
func (op *tracked) failed() bool    { return len(op.outcomes) == 1 && op.outcomes[0].Err != nil }

// send submits a client's operation, and lets the writer work while the log answers nothing.
func (f *fixture) send(op *tracked) *tracked {
	op.Ctx = f.t.Context()
	f.writer.Submit(&op.Operation)
	f.plan()
	return op
}

func (f *fixture) plan() {
	for f.writer.Step() {
	}
}

func topicNamed(name string) []records.Record {
	var id records.UUID
	copy(id[:], name)
	return []records.Record{&records.Topic{Name: name, TopicID: id}}
}

func hasTopic(img *image.Image, name string) bool {
	_, exists := img.TopicByName(name)
	return exists
}

func TestAnotherBatchInThePlaceOfAProposalIsReplayed(t *testing.T) {
	f := start(t, nil)
	before := f.writer.Image()
	f.send(track(topicNamed("ours")))

	// It has the same offset, epoch, timestamp and length.
	other := records.NewBatchBuilder(before.EndOffset(), f.term, f.writer.Head().Timestamp())
	if err := addRecords(other, before.MetadataVersion(), topicNamed("hers"), records.MaxBatchBytes); err != nil {
		t.Fatal(err)
	}
	f.writer.Apply([]records.Batch{other.Batch()})
	f.plan()

	for name, img := range map[string]*image.Image{"published image": f.writer.Image(), "head": f.writer.Head()} {
		if hasTopic(img, "ours") || !hasTopic(img, "hers") {
			t.Errorf("the %s does not follow the log", name)
		}
	}
}

func TestCheckpointVoidsTheProposalsBeforeIt(t *testing.T) {
	f := start(t, nil)
	edit := f.writer.Image().Edit()
	edit.Replay(topicNamed("restored")[0], f.endOffset())
	f.send(track(topicNamed("ours")))

	f.writer.Restore(edit.Image())
	f.plan()
	if head := f.writer.Head(); hasTopic(head, "ours") || !hasTopic(head, "restored") {
		t.Error("the head does not continue from the checkpoint")
	}
}

func TestNothingThatRestsOnALostBatchIsAcknowledged(t *testing.T) {
	f := start(t, nil)
	f.loseBatch(1)
	resets := f.writer.HeadResets()
	lost, reading, writing := f.send(track(topicNamed("lost"))), f.send(track(nil)), f.send(track(topicNamed("next")))

	f.answerOldest()
	f.plan()
	later := f.send(track(topicNamed("later"))) // The other two are still in flight.
	if hasTopic(f.writer.Head(), "later") {
		t.Error("an operation is planned before the abandoned ones have ended")
	}
	f.settle()

	if !lost.failed() || !reading.failed() || !writing.failed() || !later.succeeded() {
		t.Errorf("the outcomes are %v, %v, %v and %v, expected that only the last succeeds",
			lost.outcomes, reading.outcomes, writing.outcomes, later.outcomes)
	}
	if head := f.writer.Head(); hasTopic(head, "lost") || hasTopic(head, "next") || f.writer.HeadResets() == resets {
		t.Error("the head keeps lost records, or does not say that it has lost them")
	}
}

func TestOperationFailsIfAnyOfItsStepsIsLost(t *testing.T) {
	for lost := 1; lost <= 3; lost++ {
		f := start(t, nil)
		f.loseBatch(lost)
		op := f.send(track(topicNamed("a"), topicNamed("b"), topicNamed("c")))
		f.settle()
		if !op.failed() || op.outcomes[0].Refusal() != ErrNotController {
			t.Errorf("step %d is lost, and the outcomes are %v", lost, op.outcomes)
		}
	}
}

func TestNoStepFollowsALostOne(t *testing.T) {
	names := []string{"a", "b", "c", "d", "e", "f", "g", "h"} // more than can be in flight
	var steps [][]records.Record
	for _, name := range names {
		steps = append(steps, topicNamed(name))
	}

	for lost := range names {
		f := start(t, nil)
		f.loseBatch(lost + 1)
		op := f.send(track(steps...))
		f.settle()
		if !op.failed() {
			t.Errorf("step %d is lost, and the outcomes are %v", lost, op.outcomes)
		}
		for i, name := range names {
			if counts := hasTopic(f.writer.Image(), name); counts != (i < lost) {
				t.Errorf("step %d is lost, and step %d counts: %v", lost, i, counts)
			}
		}
	}
}

func TestOutcomeEnclosesAllStepsOfItsOperation(t *testing.T) {
	f := start(t, nil)
	begin := f.endOffset()
	op := f.send(track(topicNamed("a"), topicNamed("b")))
	f.settle()
	if !op.succeeded() || op.outcomes[0].Begin != begin || op.outcomes[0].End != begin+2 {
		t.Errorf("the outcomes are %+v, expected the offsets %d to %d", op.outcomes, begin, begin+2)
	}
}

func TestRefusedStepEndsItsOperation(t *testing.T) {
	f := start(t, nil)
	unreplayable := []records.Record{records.NewPartitionChange(records.UUID{9}, 0)}
	op := f.send(track(unreplayable, topicNamed("next")))
	f.settle()
	if !op.failed() || hasTopic(f.writer.Image(), "next") {
		t.Errorf("the outcomes are %v, and the next step has run: %v", op.outcomes, hasTopic(f.writer.Image(), "next"))
	}
}

func TestControllerEndsRatherThanLeaveItsOwnWorkUndone(t *testing.T) {
	defer func() {
		if err, _ := recover().(error); !errors.Is(err, errUnreplayable) {
			t.Errorf("the panic is %v", err)
		}
	}()
	f := start(t, nil)
	f.writer.Schedule(&track([]records.Record{records.NewPartitionChange(records.UUID{9}, 0)}).Operation)
	f.settle()
}

func TestOnlyWorkThatHasNotBegunEndsWithItsClient(t *testing.T) {
	f := start(t, nil)
	ctx, leave := context.WithCancel(t.Context())
	begun, waiting := track(topicNamed("a"), topicNamed("b")), track(topicNamed("c"))
	begun.Ctx, waiting.Ctx = ctx, ctx
	f.writer.Submit(&begun.Operation)
	f.writer.Step()
	f.writer.Submit(&waiting.Operation)
	leave()
	f.settle()
	if !begun.succeeded() || !waiting.failed() || hasTopic(f.writer.Image(), "c") {
		t.Errorf("the outcomes are %v and %v", begun.outcomes, waiting.outcomes)
	}
}

// controlAfterRecords queues two operations, of which the second does not fit into the round of the first.
func (f *fixture) controlAfterRecords() (first, second *tracked) {
	first, second = track(topicNamed("a")), track(nil)
	second.Control = []records.ControlRecord{&records.KRaftVersion{Version: 1}}
	f.writer.Schedule(&first.Operation)
	f.writer.Schedule(&second.Operation)
	return first, second
}

func TestControlRecordsGetABatchOfTheirOwn(t *testing.T) {
	f := start(t, nil)
	begin := f.endOffset()
	first, second := f.controlAfterRecords()
	f.settle()
	if got := f.written(begin); got != "[Topic] [control]" || !first.succeeded() || !second.succeeded() {
		t.Errorf("the log has %s, and the outcomes are %v and %v", got, first.outcomes, second.outcomes)
	}
}

func TestEndOfATermEndsEachWaitingOperationOnce(t *testing.T) {
	f := start(t, nil)
	_, postponed := f.controlAfterRecords()
	f.writer.Step()
	queued, fencing, nextFencing := track(topicNamed("b")), track(topicNamed("c")), track(topicNamed("d"))
	f.writer.Submit(&queued.Operation)
	f.writer.ScheduleFencing(&fencing.Operation)
	f.writer.ScheduleFencing(&nextFencing.Operation)

	f.writer.StandDown()
	onStandby := f.send(track(topicNamed("e")))
	f.settle()
	if f.writer.Term() != 0 || f.writer.Head().EndOffset() != 0 || f.writer.Waiting() != 0 {
		t.Errorf("the standby has term %d, a head at %d and %d operations", f.writer.Term(), f.writer.Head().EndOffset(), f.writer.Waiting())
	}

	f.lead(2)
	inNextTerm := track(topicNamed("f"))
	f.writer.ScheduleFencing(&inNextTerm.Operation)
	f.settle()
	for i, op := range []*tracked{postponed, queued, fencing, nextFencing, onStandby} {
		if !op.failed() {
			t.Errorf("operation %d has the outcomes %v", i, op.outcomes)
		}
	}
	if !inNextTerm.succeeded() {
		t.Errorf("a fencing of the next term has the outcomes %v", inNextTerm.outcomes)
	}
}

// barrierFails is a log that has lost its leadership before it has applied the earlier terms.
type barrierFails struct{ *fixture }

func (barrierFails) Barrier(done func(error)) { done(errors.New("not the leader")) }

func TestWriterIsActiveOnlyAfterAWholeActivation(t *testing.T) {
	for name, test := range map[string]struct {
		before, after func(*fixture)
		reports       int
	}{
		"the barrier fails":   {func(f *fixture) { f.writer.Attach(barrierFails{f}) }, func(*fixture) {}, 1},
		"its batch is lost":   {func(f *fixture) { f.loseBatch(1) }, func(*fixture) {}, 1},
		"the term ends early": {func(*fixture) {}, func(f *fixture) { f.writer.StandDown() }, 0},
		"it ends in flight": {func(*fixture) {}, func(f *fixture) {
			f.answerOldest()
			f.plan()
			f.writer.StandDown()
		}, 0},
		"an earlier batch is in flight": {func(f *fixture) {
			f.send(track(topicNamed("a")))
			f.pending = nil
		}, func(*fixture) {}, 1},
	} {
		f := start(t, nil)
		test.before(f)
		f.writer.StandDown()
		f.term = 2

		var errs []error
		opening := func() []records.ControlRecord { return []records.ControlRecord{&records.LeaderChange{LeaderID: 1}} }
		f.writer.Activate(2, opening, func(err error) { errs = append(errs, err) })
		test.after(f)
		f.settle()
		if f.writer.Active() || f.writer.Term() != 0 || len(errs) != test.reports || slices.Contains(errs, nil) {
			t.Errorf("%s: active: %v, term %d, and the reports %v", name, f.writer.Active(), f.writer.Term(), errs)
		}
	}
}

// TestNewClusterIsActiveOnlyWithItsFirstRecords prevents plans on metadata that lacks its version. A lost batch must end the
// activation at once, and not only when the log gets to the next one.
func TestNewClusterIsActiveOnlyWithItsFirstRecords(t *testing.T) {
	for lost, want := range map[int]string{0: "waiting active", 1: "failed failed", 2: "waiting failed"} {
		f := newStandby(t, nil)
		f.term = 1
		f.loseBatch(lost)
		state := "waiting"
		opening := func() []records.ControlRecord { return []records.ControlRecord{&records.LeaderChange{LeaderID: 1}} }
		f.writer.Activate(1, opening, func(err error) { state = map[bool]string{true: "active", false: "failed"}[err == nil] })
		f.answerOldest() // This is the barrier.
		f.plan()

		var states []string
		for len(f.pending) > 0 {
			f.answerOldest()
			f.plan()
			states = append(states, state)
		}
		if got := strings.Join(states, " "); got != want || f.writer.Active() != (lost == 0) {
			t.Errorf("without batch %d, the states are %q, expected %q", lost, got, want)
		}
	}
}

// TestCommitDoesNotCountAsALossOfRecords prevents queued fencings that are called off by each commit.
func TestCommitDoesNotCountAsALossOfRecords(t *testing.T) {
	f := start(t, nil)
	resets := f.writer.HeadResets()
	f.write(topicNamed("a")...)
	if f.writer.HeadResets() != resets {
		t.Error("the head says that it may have lost records")
	}
}

// TestAnsweredRequestDoesNotStayInMemory prevents a controller that keeps large requests for as long as it has later ones.
func TestAnsweredRequestDoesNotStayInMemory(t *testing.T) {
	f := start(t, nil)
	answered := weak.Make(f.send(track(topicNamed("a"))))
	f.send(track(topicNamed("b")))
	f.answerOldest()
	f.plan()

	runtime.GC()
	if answered.Value() != nil {
		t.Error("the request is still in memory")
	}
	runtime.KeepAlive(f)
}

// deposed is a log whose node no longer leads, but has not seen a later term.
type deposed struct{ *fixture }

func (d deposed) Leading() (int32, bool) { return d.term, false }

func TestDeposedLeaderConfirmsNoResponse(t *testing.T) {
	f := start(t, nil)
	op := f.send(track(nil))
	f.writer.Attach(deposed{f})
	f.settle()
	if !op.failed() {
		t.Errorf("the outcomes are %v", op.outcomes)
	}
}

func TestWriterIsIdleOnlyWithoutAnyWork(t *testing.T) {
	f := start(t, nil)
	expect := func(state string, want bool) {
		t.Helper()
		if f.writer.Idle() != want {
			t.Errorf("%s, Idle is %v", state, !want)
		}
	}
	expect("after the activation", true)
	f.writer.Schedule(&track(topicNamed("a")).Operation)
	expect("with a queued operation", false)
	f.plan()
	expect("with a batch in flight", false)
	f.settle()
	expect("after the commit", true)
	f.writer.WantLeaders()
	expect("before a search", false)
	f.settle()
	f.writer.active = false
	expect("on a standby", false)
}

func TestWriterIsStuckOnlyWhileNothingAdvances(t *testing.T) {
	f := start(t, nil)
	stuckAfter := func(d time.Duration) bool {
		f.now += d.Milliseconds()
		f.writer.Tick(time.UnixMilli(f.now))
		return f.writer.Stuck()
	}
	if f.writer.Stuck() || stuckAfter(time.Second) || stuckAfter(time.Minute) {
		t.Error("an idle writer is stuck")
	}
	f.send(track(topicNamed("a")))
	if stuckAfter(time.Minute) || stuckAfter(StuckAfter) || !stuckAfter(time.Millisecond) {
		t.Errorf("a batch that waits does not count as stuck from %v on", StuckAfter)
	}
	f.settle()
	f.send(track(topicNamed("b")))
	if stuckAfter(time.Second) {
		t.Error("the writer is stuck after a commit")
	}
	f.settle()
	if stuckAfter(time.Second) || stuckAfter(time.Minute) {
		t.Error("the writer is stuck after it has finished its work")
	}
}

func TestBrokersLearnAtOnceOnlyOfWhatClientsWaitFor(t *testing.T) {
	change := func(leader int32) records.Record {
		r := records.NewPartitionChange(records.UUID{1}, 0)
		r.Leader, r.ISR = leader, []int32{1}
		return r
	}
	byLeader := kmsg.NewPtrAlterPartitionRequest()
	for name, test := range map[string]struct {
		record       records.Record
		req          kmsg.Request
		lost, urgent bool
	}{
		"an ISR shrinks":           {change(records.LeaderUnchanged), nil, false, true},
		"its leader shrinks it":    {change(records.LeaderUnchanged), byLeader, false, false},
		"its leader is replaced":   {change(1), byLeader, false, true},
		"a broker registers":       {&records.RegisterBroker{BrokerID: 7}, nil, false, true},
		"the registration is lost": {&records.RegisterBroker{BrokerID: 7}, nil, true, false},
		"a topic is created":       {topicNamed("a")[0], nil, false, false},
	} {
		var hurried, want []int64
		f := start(t, func(cfg *Config) { cfg.Hurry = func(end int64) { hurried = append(hurried, end) } })
		f.write(ordersOn(2, 1, 2)...)
		f.lose = func(records.Batch) bool { return test.lost }
		op := track([]records.Record{test.record})
		op.Request = test.req
		f.send(op)
		f.settle()

		if test.urgent {
			want = []int64{f.endOffset()}
		}
		if !slices.Equal(hurried, want) {
			t.Errorf("%s: the offsets %v are hurried, expected %v", name, hurried, want)
		}
	}
}

// ordersOn returns the records of a topic with one partition on the brokers 1 and 2.
func ordersOn(leader int32, isr ...int32) []records.Record {
	return []records.Record{
		&records.Topic{Name: "orders", TopicID: records.UUID{1}},
		&records.Partition{TopicID: records.UUID{1}, Replicas: []int32{1, 2}, ISR: isr, Leader: leader, Directories: make([]records.UUID, 2)},
	}
}

func TestTimestampsReturnToTheClockEvenUnderSteadyLoad(t *testing.T) {
	f := start(t, nil)
	f.send(track(topicNamed("a")))
	f.now -= time.Hour.Milliseconds()
	op := f.send(track(topicNamed("b")))
	f.settle()
	if got := f.writer.Image().Timestamp(); !op.succeeded() || got != f.now {
		t.Errorf("the outcomes are %v, and the timestamp is %d ms ahead", op.outcomes, got-f.now)
	}
}

// nearlyFull is a log whose disk has only its reserve left.
type nearlyFull struct{ *fixture }

func (nearlyFull) Full() bool { return true }

// TestOnlyAWriteToAFullDiskIsRefused prevents a controller that refuses all changes, or even reads, for no reason.
func TestOnlyAWriteToAFullDiskIsRefused(t *testing.T) {
	f := start(t, nil)
	if refusal := f.write(topicNamed("a")...); refusal != nil {
		t.Errorf("a write to a disk with room: %v", refusal)
	}
	f.writer.Attach(nearlyFull{f})
	if refusal := f.write(); refusal != nil {
		t.Errorf("a read with a full disk: %v", refusal)
	}
	if refusal := f.write(topicNamed("b")...); refusal != ErrDiskFull || hasTopic(f.writer.Image(), "b") {
		t.Errorf("a write to a full disk: %v; the topic exists: %v", refusal, hasTopic(f.writer.Image(), "b"))
	}
}

func TestReserveIsForWorkThatKeepsDataAvailableOrHasBegun(t *testing.T) {
	f := start(t, nil)
	begun := track(topicNamed("first"), topicNamed("second"))
	begun.Ctx = t.Context()
	f.writer.Submit(&begun.Operation)
	f.writer.Step()
	f.writer.Attach(nearlyFull{f})
	writesLater := f.send(track(nil, topicNamed("later")))
	f.settle()
	if !begun.succeeded() || !writesLater.failed() {
		t.Errorf("the outcomes are %v and %v, expected that only the one that has begun succeeds", begun.outcomes, writesLater.outcomes)
	}

	for _, name := range []string{"InitProducerId", "RegisterManually", "ChangeRegistration", "AllocateProducerIDsFor"} {
		if got := f.run(&Operation{Name: name, Plan: inSteps([][]records.Record{topicNamed(name)})}); got.Err != nil {
			t.Errorf("%s: %v", name, got.Err)
		}
	}
	for _, name := range []string{"NoOp", "BalanceLeaders", "Balancer", "DelegationTokenExpiry"} {
		task := track(topicNamed(name))
		task.Name = name
		f.writer.Schedule(&task.Operation)
		f.settle()
		if !task.failed() {
			t.Errorf("%s uses the reserve", name)
		}
	}
}

func TestBatchThatIsCommittedAfterAFailedConfirmationCounts(t *testing.T) {
	f := start(t, nil)
	reading, writing := f.send(track(nil)), f.send(track(topicNamed("a")))
	f.writer.Attach(deposed{f})
	f.answerOldest()
	f.writer.Attach(f)
	f.settle()
	if !reading.failed() || !writing.succeeded() || !hasTopic(f.writer.Head(), "a") {
		t.Errorf("the outcomes are %v and %v, and the head has the topic: %v", reading.outcomes, writing.outcomes, hasTopic(f.writer.Head(), "a"))
	}
}

// It would otherwise continue an edit from before the checkpoint or its own batch.
func TestReplayContinuesFromTheLatestImage(t *testing.T) {
	f := start(t, nil)
	replayTopic := func(name string) {
		b := records.NewBatchBuilder(f.writer.Applied().EndOffset(), f.term, f.now)
		if err := addRecords(b, f.writer.Applied().MetadataVersion(), topicNamed(name), records.MaxBatchBytes); err != nil {
			t.Fatal(err)
		}
		f.writer.Apply([]records.Batch{b.Batch()})
	}
	checkpoint := f.writer.Image()
	replayTopic("before")
	f.writer.Restore(checkpoint)
	replayTopic("after")
	if img := f.writer.Image(); hasTopic(img, "before") || !hasTopic(img, "after") {
		t.Error("the image does not continue the checkpoint")
	}
}

func TestNewTermForgetsTheTimestampsOfLostBatches(t *testing.T) {
	f := start(t, nil)
	f.now += time.Hour.Milliseconds()
	f.loseBatch(1)
	f.write(topicNamed("lost")...)
	f.now -= time.Hour.Milliseconds()
	f.lead(2)
	if ahead := f.ahead(); ahead > maxAhead.Milliseconds() || f.writer.Proposed().UnixMilli() != f.now {
		t.Errorf("the log is %d ms ahead, and the last batch was proposed at %v", ahead, f.writer.Proposed())
	}
}

func TestOnlyTheLastStepOfAnOperationCountsTheEarlierOnes(t *testing.T) {
	f := start(t, nil)
	f.write(ordersOn(1, 1, 2)...)
	op, img := new(Operation), f.writer.Image()
	step := plan.Result{Records: []records.Record{records.NewPartitionChange(records.UUID{1}, 0)}}
	step.Compared.Marks = []byte("y")
	step.Compared.Logs, step.Rest = map[int]string{0: "logs"}, inSteps(nil)
	op.recordStep(step, img)
	second := op.recordStep(step, img)
	step.Rest = nil
	last := op.recordStep(step, img)
	if !second.More || second.Earlier != (partitionCounts{}) || last.More || last.Earlier != (partitionCounts{countAll: 2}) {
		t.Errorf("the authors are %+v and %+v", second, last)
	}
	if last.Compared != "y" || last.Logs[0] != "logs" {
		t.Errorf("the last author lacks the comparison of logs: %+v", last)
	}
}

func TestRecordsAfterAnUpgradeHaveItsVersions(t *testing.T) {
	const old = records.MetadataVersion(7)
	partition := &records.Partition{Replicas: []int32{1}, Directories: []records.UUID{{5}}}
	for feature, keepsDirectories := range map[string]bool{records.FeatureMetadataVersion: true, records.FeatureELRVersion: false} {
		upgrade := &records.FeatureLevel{Name: feature, Level: int16(records.DefaultMetadataVersion)}
		b := records.NewBatchBuilder(0, 1, 1)
		kept := false
		if addRecords(b, old, []records.Record{upgrade, partition}, records.MaxBatchBytes) == nil {
			recs, _ := b.Batch().Decode()
			kept = slices.Equal(recs[1].(*records.Partition).Directories, partition.Directories)
		}
		if kept != keepsDirectories {
			t.Errorf("after %s, the partition keeps its directories: %v", feature, kept)
		}
	}
}
