package writer

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/harness"
	"yakt/records"
)

// fixture is an active writer on a log of one node, without a controller. The test's goroutine does the work of
// both, so each run has the same order: the writer appends as much as it may, and then the log decides on one batch.
type fixture struct {
	t      *testing.T
	writer *Writer
	// now is the time on the writer's clock, in Unix milliseconds. Only the test moves it.
	now int64
	// stepPlanMs is how long the plan of each step of fenceSecond takes.
	stepPlanMs int64
	// lose tells which batches the log rejects. With nil it rejects none.
	lose func(records.Batch) bool

	term int32
	// pending has the calls of the writer that the log has not answered yet, the oldest first.
	pending  []func()
	sequence records.Sequence
	// held has the batches of an unfinished metadata transaction.
	held      []records.Batch
	committed []records.Batch
}

// start returns a fixture in its first term. change may alter the configuration, or be nil.
func start(t *testing.T, change func(*Config)) *fixture {
	t.Helper()
	f := newStandby(t, change)
	f.lead(1)
	return f
}

// newStandby returns a fixture with an empty log, before its first term.
func newStandby(t *testing.T, change func(*Config)) *fixture {
	f := &fixture{t: t, now: 1_700_000_000_000}
	cfg := Config{
		Logger: slog.New(slog.DiscardHandler),
		Clock:  func() time.Time { return time.UnixMilli(f.now) },
		Rand:   rand.New(rand.NewPCG(1, 2)),
		Settings: &plan.Settings{
			SessionTimeout: 9 * time.Second, NumPartitions: 1, DefaultReplicationFactor: 1, MinISR: 1,
			MetadataVersion: records.DefaultMetadataVersion,
			ControllerIDs:   func(int32) bool { return false },
		},
		MaxBatch:      records.MaxBatchBytes,
		Sessions:      func(*image.Image, time.Time) plan.View { return plan.View{} },
		ChangeSession: func(*plan.SessionChange, int64) {},
		Refused:       func(access.Caller, kmsg.Request, *plan.Refusal) {},
		Planned:       func(kmsg.Request, []records.Record, *image.Image) func() { return func() {} },
		Hurry:         func(int64) {},
	}
	if change != nil {
		change(&cfg)
	}

	f.writer = New(cfg)
	f.writer.Attach(f)
	return f
}

// lead ends the present term, and activates the writer in another one.
func (f *fixture) lead(term int32) {
	f.t.Helper()
	f.writer.StandDown()
	f.term = term
	opening := func() []records.ControlRecord { return []records.ControlRecord{&records.LeaderChange{LeaderID: 1}} }
	f.writer.Activate(term, opening, func(error) {})
	f.settle()
	if !f.writer.Active() {
		f.t.Fatalf("the writer is not active in term %d", term)
	}
}

// settle runs the writer and the log until neither has anything left to do.
func (f *fixture) settle() {
	for {
		for f.writer.Step() {
		}
		if len(f.pending) == 0 {
			return
		}
		f.answerOldest()
	}
}

// answerOldest lets the log answer the oldest call of the writer.
func (f *fixture) answerOldest() {
	answer := f.pending[0]
	f.pending[0] = nil
	f.pending = f.pending[1:]
	answer()
}

// run submits an operation of a client, and returns its only outcome.
func (f *fixture) run(op *Operation) Outcome {
	f.t.Helper()
	var outcomes []Outcome
	op.Ctx = f.t.Context()
	op.Caller = access.Caller{Principal: "User:script", Host: "192.0.2.1"}
	op.Done = func(o Outcome) { outcomes = append(outcomes, o) }
	f.writer.Submit(op)
	f.settle()
	if len(outcomes) != 1 {
		f.t.Fatalf("%s has %d outcomes, want 1", op.api(), len(outcomes))
	}
	return outcomes[0]
}

// write runs an operation whose plan returns these records. It returns the refusal, or nil.
func (f *fixture) write(recs ...records.Record) *plan.Refusal {
	f.t.Helper()
	return f.run(&Operation{Name: "test", Plan: func(*plan.View) plan.Result { return plan.Result{Records: recs} }}).Refusal()
}

// register registers a broker without a process. It returns its epoch, and the end offset of the operation.
func (f *fixture) register(id int32, port uint16) (epoch, end int64) {
	f.t.Helper()
	var resp plan.ManualResponse
	outcome := f.run(&Operation{Name: "RegisterManually", Plan: func(v *plan.View) (result plan.Result) {
		resp, result = plan.ManualBroker{BrokerID: id, Host: "manual.example", Port: port}.Plan(v)
		return result
	}})
	if outcome.Err != nil || resp.Refusal != nil {
		f.t.Fatalf("broker %d: %+v, %v", id, resp, outcome.Err)
	}
	return resp.BrokerEpoch, outcome.End
}

// create creates topics of two partitions. It returns the code of the writer's refusal, or 0.
func (f *fixture) create(names ...string) int16 {
	f.t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	for _, name := range names {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic = name
		topic.NumPartitions = 2
		topic.ReplicationFactor = 1
		req.Topics = append(req.Topics, topic)
	}

	decide := func(v *plan.View, _ kmsg.Request) plan.Result { return plan.CreateTopics(v, req) }
	outcome := f.run(&Operation{Request: req, Decide: decide})
	if outcome.Err != nil {
		return outcome.Refusal().Err.Code
	}
	for _, topic := range outcome.Response.(*kmsg.CreateTopicsResponse).Topics {
		if topic.ErrorCode != 0 {
			f.t.Fatalf("the plan refuses a topic: %+v", topic)
		}
	}
	return 0
}

// loseBatch lets the log reject one batch: the next one for 1, the one after it for 2, and so on.
func (f *fixture) loseBatch(which int) {
	seen := 0
	f.lose = func(records.Batch) bool {
		seen++
		return seen == which
	}
}

// endOffset returns the end of the committed batches.
func (f *fixture) endOffset() int64 { return f.committed[len(f.committed)-1].EndOffset() }

// written returns the log from an offset on: a word for each record, with batches in brackets.
func (f *fixture) written(from int64) string {
	f.t.Helper()
	var text []string
	for _, b := range f.committed {
		if b.BaseOffset() < from {
			continue
		}
		if b.Control() {
			text = append(text, "[control]")
			continue
		}

		recs, err := b.Decode()
		if err != nil {
			f.t.Fatal(err)
		}
		var words []string
		for _, r := range recs {
			words = append(words, strings.TrimPrefix(fmt.Sprintf("%T", r), "*records."))
		}
		text = append(text, "["+strings.Join(words, " ")+"]")
	}
	return strings.Join(text, " ")
}

func (f *fixture) Full() bool               { return false }
func (f *fixture) Leading() (int32, bool)   { return f.term, true }
func (f *fixture) Verify(done func(error))  { f.Barrier(done) }
func (f *fixture) Barrier(done func(error)) { f.pending = append(f.pending, func() { done(nil) }) }

func (f *fixture) Append(b records.Batch, _ []byte, done func(error)) {
	f.pending = append(f.pending, func() { done(f.commit(b)) })
}

// commit adds a batch by the rules of the real log. The writer may adopt the image that it has planned, so commit
// checks that a replay gives the same one.
func (f *fixture) commit(b records.Batch) error {
	if f.lose != nil && f.lose(b) {
		return errors.New("lost")
	}
	n, err := f.sequence.Next(b, f.term)
	if err != nil {
		return err
	}
	var complete []records.Batch
	f.held, complete = records.Hold(f.held, b, n)
	if len(complete) == 0 {
		return nil
	}

	replayed := f.writer.Image()
	for _, batch := range complete {
		replayed = replay(replayed, batch)
	}
	f.committed = append(f.committed, complete...)
	f.writer.Apply(complete)
	if diff := harness.DiffImages(f.writer.Image(), replayed); diff != "" {
		f.t.Fatal("the published image differs from a replay:", diff)
	}
	return nil
}
