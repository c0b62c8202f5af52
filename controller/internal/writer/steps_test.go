package writer

import (
	"slices"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// share registers the brokers 1 and 2, and gives them a topic with some partitions that 1 leads.
func (f *fixture) share(partitions int32) {
	f.register(1, 9091)
	f.register(2, 9092)
	recs := []records.Record{&records.Topic{Name: "orders", TopicID: sharedTopic}}
	for id := range partitions {
		recs = append(recs, &records.Partition{
			TopicID: sharedTopic, PartitionID: id, Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1, 2},
			Directories: []records.UUID{records.DirectoryUnassigned, records.DirectoryUnassigned},
		})
	}
	if refusal := f.write(recs...); refusal != nil {
		f.t.Fatal(refusal)
	}
}

var sharedTopic = records.UUID{15: 200}

// fenceSecond queues the fencing of broker 2. It returns the sizes of the steps that are planned so far.
func (f *fixture) fenceSecond() *[]int {
	sizes := new([]int)
	var counted func(step func(*plan.View) plan.Result) func(*plan.View) plan.Result
	counted = func(step func(*plan.View) plan.Result) func(*plan.View) plan.Result {
		return func(v *plan.View) plan.Result {
			result := step(v)
			*sizes = append(*sizes, len(result.Records))
			f.now += f.stepPlanMs
			if result.Rest != nil {
				result.Rest = counted(result.Rest)
			}
			return result
		}
	}
	firstStep := func(v *plan.View) plan.Result { return plan.FenceBroker(v, 2) }
	f.writer.ScheduleFencing(&Operation{Name: "BrokerSessionExpiry", Plan: counted(firstStep)})
	return sizes
}

// commitsTake lets each commit take some milliseconds, and writes until the writer has forgotten the earlier ones.
func (f *fixture) commitsTake(ms int64) {
	f.lose = func(records.Batch) bool {
		f.now += ms
		return false
	}
	for range 3 {
		f.now += commitWindow.Milliseconds()
		f.write(new(records.NoOp))
	}
}

func TestStepsGrowWhileTheirPlansAreQuick(t *testing.T) {
	tier.Gate(t)
	for planMs, want := range map[int64][]int{1: {1000, 4000, 10_000, 501}, 2: {1000, 2000, 4000, 8000, 501}} {
		f := start(t, nil)
		f.share(15_500)
		f.stepPlanMs = planMs

		sizes := f.fenceSecond()
		f.settle()
		if !slices.Equal(*sizes, want) {
			t.Errorf("with plans of %d ms the steps have %v records, want %v", planMs, *sizes, want)
		}
	}
}

func TestStepsStayShortWhileTheirPlansAreSlow(t *testing.T) {
	f := start(t, nil)
	f.share(2500)
	f.stepPlanMs = 8

	sizes := f.fenceSecond()
	f.settle()
	if want := []int{1000, 1000, 501}; !slices.Equal(*sizes, want) {
		t.Errorf("the steps have %v records, want %v", *sizes, want)
	}
}

func TestStepsGrowWithTheTimeOfACommit(t *testing.T) {
	for commitMs, want := range map[int64][]int{1: {1000, 1000, 501}, 20: {2000, 501}, 500: {2501}} {
		f := start(t, nil)
		f.share(2500)
		f.commitsTake(commitMs)

		sizes := f.fenceSecond()
		f.settle()
		if !slices.Equal(*sizes, want) {
			t.Errorf("with commits of %d ms the steps have %v records, want %v", commitMs, *sizes, want)
		}
	}
}

// TestStepWaitsForAQuickChangeUnlessCommitsAreSlow has steps of 8 ms, and a request that arrives during the second.
func TestStepWaitsForAQuickChangeUnlessCommitsAreSlow(t *testing.T) {
	for commit, wantWait := range map[time.Duration]bool{time.Millisecond: true, 50 * time.Millisecond: false} {
		f := start(t, nil)
		f.commitsTake(commit.Milliseconds())
		noOp := []records.Record{new(records.NoOp)}

		steps, stepsBeforeResponse := 0, 0
		request := &Operation{
			Ctx:  t.Context(),
			Plan: func(*plan.View) plan.Result { return plan.Result{Records: noOp} },
			Done: func(Outcome) { stepsBeforeResponse = steps },
		}
		var step func(*plan.View) plan.Result
		step = func(*plan.View) plan.Result {
			f.now += 8
			steps++
			if steps == 2 {
				f.writer.Submit(request)
			}
			if steps == 10 {
				return plan.Result{Records: noOp}
			}
			return plan.Result{Records: noOp, Rest: step}
		}
		f.writer.Schedule(&Operation{Name: "steps", Plan: step})
		f.settle()

		if waited := stepsBeforeResponse == 2; waited != wantWait || steps != 10 {
			t.Errorf("with commits of %v, %d of %d steps were planned before the response", commit, stepsBeforeResponse, steps)
		}
	}
}

// TestFencingEndsAlthoughItsWorkIsUndone has a leader that returns the broker to all ISRs, again and again.
func TestFencingEndsAlthoughItsWorkIsUndone(t *testing.T) {
	f := start(t, func(cfg *Config) { cfg.Settings.StepRecords = 1 })
	f.share(20)

	expandISRs := func(v *plan.View) (result plan.Result) {
		if b, _ := v.Image.Broker(2); b.Fenced {
			return result
		}
		v.Image.EachPartition(func(_ *image.Topic, id int32, p *image.Partition) bool {
			if !p.InISR(2) {
				change := records.NewPartitionChange(sharedTopic, id)
				change.ISR = []int32{1, 2}
				result.Records = append(result.Records, change)
			}
			return true
		})
		return result
	}

	const maxRequests = 200
	requests := 0
	var sendNext func(Outcome)
	sendNext = func(Outcome) {
		if b, _ := f.writer.Image().Broker(2); !b.Fenced && requests < maxRequests {
			requests++
			f.writer.Submit(&Operation{Ctx: t.Context(), Plan: expandISRs, Done: sendNext})
		}
	}
	f.fenceSecond()
	sendNext(Outcome{})
	f.settle()

	if requests < 2 || requests == maxRequests {
		t.Errorf("the fencing has ended after %d requests, want a few", requests)
	}
}

// TestQuickRejectionDoesNotShortenSteps prevents short steps on slow disks, after the log has rejected a batch at once.
func TestQuickRejectionDoesNotShortenSteps(t *testing.T) {
	f := start(t, nil)
	f.commitsTake(20)
	want := f.writer.View(time.UnixMilli(f.now)).StepRecords
	f.loseBatch(1)
	f.write(new(records.NoOp))
	if got := f.writer.View(time.UnixMilli(f.now)).StepRecords; got != want {
		t.Errorf("a step has %d records, want %d", got, want)
	}
}
