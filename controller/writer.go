package controller

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/crash"
	"yakt/controller/internal/fair"
	"yakt/controller/plan"
	"yakt/records"
)

const (
	// sealBytes closes a batch: it takes no further operation once it is as large as this. The
	// batches of a metadata transaction have the same limit.
	sealBytes = 512 << 10
	// maxInFlight limits the batches that wait for their commit. Operations gather meanwhile and
	// share the next batch.
	maxInFlight = 4
	// maxRound ends a round. Then the run loop does its other work, such as fencing silent brokers.
	// A response can wait for the end of two rounds, so this time also limits the delay by slow
	// requests.
	maxRound = 10 * time.Millisecond

	// A batch reserves memory for this many records of this size, which is about that of a
	// partition change. Otherwise the buffer would grow step by step, to twice the memory.
	manyRecords = 1000
	recordBytes = 48
)

// flight is a group of operations whose responses wait for one event. The event is the commit of
// their batch or, without records, a confirmation of the leadership.
type flight struct {
	operations []*operation
	batch      bool
	quick      bool  // it has a batch, and an operation that took less than slowPlan
	urgent     int64 // the end of its last operation that brokers must learn of at once; 0: none
	settled    bool
	err        error
	planned    time.Time
}

// note makes a flight urgent if an operation changes a broker or a partition, because clients wait
// for that. They do not wait when a leader changes its own ISR.
func (f *flight) note(op *operation, result plan.Result) {
	for _, r := range result.Records {
		switch r := r.(type) {
		case *records.PartitionChange:
			if _, byLeader := op.Request.(*kmsg.AlterPartitionRequest); byLeader && r.Leader == records.LeaderUnchanged {
				continue
			}
		case *records.RegisterBroker, *records.BrokerRegistrationChange, *records.UnregisterBroker:
		default:
			continue
		}
		f.urgent = op.end
		return
	}
}

// writer is the single writer of the metadata. It plans one operation after another on the head,
// the image that includes all proposed records. The records of one round become one batch. The
// writer continues without waiting for its commit.
//
//	submit ─► queue ─► round: plan, plan, plan … ─► seal ─► Log.Append
//	                     │ head moves with each              │
//	                     └──────────── flights ◄─────────────┘ settle in order: responses leave
//
// An operation that is too large for one batch becomes a metadata transaction (transactions.go).
// The writer plans nothing else until it has appended the last batch of the transaction.
//
// A flight fails if the log rejects or drops its batch, or if leadership is lost. Everything
// planned after it is then based on a state that will never exist. So the writer abandons the head
// and waits for all flights to settle. Then it continues from the applied image.
//
// The writer has no goroutine and no clock of its own. All work runs in step, on the goroutine that
// calls it. Other goroutines may only use the mailbox.
type writer struct {
	log       Log
	logger    *slog.Logger
	clock     func() time.Time
	rand      *rand.Rand
	settings  *plan.Settings
	sessions  *sessions
	mutations mutationBuckets
	commit    *committed
	mail      mailbox
	counters  *counters
	tokens    *atomic.Pointer[image.TokenIndex]
	crashes   *crash.Detector // nil without early fencing
	impaired  func(broker int32, now time.Time) bool
	refused   func(access.Caller, kmsg.Request, *plan.Refusal)
	planned   func(op *operation, recs []records.Record, before *image.Image)
	hurry     func(end int64) // sends the committed records below end to all brokers
	maxBatch  int             // bytes of one operation in a batch

	active     bool  // this node is the active controller, so operations are planned
	term       int32 // of the present leadership or takeover; 0 on a standby
	head       *image.Image
	abandoning bool          // the head was abandoned, and flights have not settled
	postponed  *operation    // did not fit or had to wait, and is the first of the next round
	spent      time.Duration // on the latest operation
	pieces     []piece       // of a metadata transaction, still to append
	stamps     stamps
	proposed   time.Time // of the latest batch
	flights    []*flight
	search     leaderSearch
}

// mailbox passes work from other goroutines to the writer.
type mailbox struct {
	gate   sync.Mutex // of submit: the writer never waits for more than one client at mu
	mu     sync.Mutex
	events []func()
	queue  *fair.Queue[operation]
	wake   chan struct{} // holds one token while there is mail
}

// post lets the writer call event.
func (m *mailbox) post(event func()) {
	m.mu.Lock()
	m.events = append(m.events, event)
	m.mu.Unlock()
	m.signal()
}

// Submit queues an operation, which then waits for its turn. It fails if too many are waiting.
func (w *writer) Submit(op *operation) {
	m := &w.mail
	m.gate.Lock()
	m.mu.Lock()
	ok := m.queue.Push(op, op.Source)
	m.mu.Unlock()
	m.gate.Unlock()
	if ok {
		m.signal()
		return
	}
	if op.Request != nil {
		w.counters.overloaded.Add(1)
	}
	op.finish(errOverloaded)
}

// schedule queues an operation of the controller itself, ahead of all requests. Only its later steps
// take turns.
func (m *mailbox) schedule(op *operation) {
	op.Source = fair.Source{Share: shareSteps}
	m.mu.Lock()
	m.queue.PushUrgent(op)
	m.mu.Unlock()
	m.signal()
}

// queueStep queues the next step of the operation that next has returned last.
func (m *mailbox) queueStep(op *operation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue.PushStep(op, op.Source)
}

func (m *mailbox) signal() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// takeEvents empties the list of events.
func (m *mailbox) takeEvents() []func() {
	m.mu.Lock()
	defer m.mu.Unlock()
	events := m.events
	m.events = nil
	return events
}

// waiting returns the number of operations that have no plan yet.
func (m *mailbox) waiting() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.queue.Len()
}

// next removes the next operation of the queue, or nil.
func (m *mailbox) next(spent time.Duration) *operation {
	m.mu.Lock()
	defer m.mu.Unlock()
	op, lastTurn := m.queue.Next(spent)
	if op != nil {
		op.slow = op.Source.Share == shareClients && lastTurn >= slowPlan
	}
	return op
}

// step handles all events and appends at most one batch. It returns false if there was nothing to
// do.
func (w *writer) step() bool {
	events := w.mail.takeEvents()
	for _, event := range events {
		event()
	}
	if !w.active {
		w.refuseWaiting()
		return len(events) > 0
	}
	if !w.abandoning {
		w.searchLeaders()
	}
	ready := !w.abandoning && w.gathered(w.mail.waiting())
	return ready && w.proceed() || len(events) > 0
}

// proceed appends the next batch. It returns false if there is nothing to append.
func (w *writer) proceed() bool {
	if len(w.pieces) > 0 {
		w.appendPiece()
		return true
	}
	return w.round()
}

// next returns the operation whose turn it is, or nil. It skips requests whose connection is
// closed.
func (w *writer) next() *operation {
	if op := w.postponed; op != nil {
		w.postponed = nil
		return op
	}
	for {
		op := w.mail.next(w.spent)
		w.spent = 0
		if op == nil || !op.gone() {
			return op
		}
		op.finish(errGone)
	}
}

// round is the work on one batch.
type round struct {
	now     time.Time
	edit    *image.Edit           // of the head; plans read its view, which costs nothing
	view    plan.View             // one for all plans, because they do not keep it
	batch   *records.BatchBuilder // nil until there are records
	authors []author
	flight  *flight
}

// round plans waiting operations until a batch is full or the time is over, and appends the batch.
// It returns false if it can plan no operation now.
func (w *writer) round() bool {
	op := w.next()
	if op == nil {
		return false
	}
	now := w.clock()
	if w.mustWait(op, nil) || len(w.flights) > 0 && w.clockIsBehind(now) {
		w.postponed = op
		return false
	}
	r := &round{now: now, edit: w.head.Edit(), flight: &flight{planned: now}, view: w.view(now)}
	for latest := now; op != nil; op = w.next() {
		if w.mustWait(op, r.flight) {
			w.postponed = op
			break
		}
		more := w.plan(r, op)
		end := w.clock()
		if r.batch != nil && end.Sub(latest) < slowPlan {
			r.flight.quick = true
		}
		w.spent, latest = w.spent+end.Sub(latest), end // a postponed operation is planned twice
		if !more || end.Sub(now) >= maxRound {
			break
		}
	}
	if len(r.flight.operations) > 0 {
		w.seal(r)
	}
	return true
}

// view returns the view of the head. It judges each broker once, since a plan may hold thousands of
// elections.
func (w *writer) view(now time.Time) plan.View {
	judged := map[int32]bool{}
	v := plan.View{
		Image: w.head, Now: now, Sessions: w.sessions, Mutations: w.mutations.byKey, Rand: w.rand, Settings: w.settings,
		DirectoryFailed: w.sessions.directoryFailed, Awaited: w.sessions.isAwaited,
		Impaired: func(broker int32) bool {
			impaired, ok := judged[broker]
			if !ok {
				impaired = w.impaired(broker, now)
				judged[broker] = impaired
			}
			return impaired
		},
	}
	if w.crashes != nil {
		v.Crashed, v.Survivors = w.crashes.Crashed, w.crashes.Survivors
	}
	return v
}

// plan plans an operation in the round. It returns false if the round takes no further one. If the
// operation does not fit, the next round plans it again. If it does not fit into an empty batch
// either, it becomes a metadata transaction.
func (w *writer) plan(r *round, op *operation) bool {
	f := r.flight
	if op.Control != nil { // control records have a batch of their own
		if r.batch != nil {
			w.postponed = op
			return false
		}
		r.batch = w.controlBatch(r.now, op.Control)
		f.operations = append(f.operations, op)
		return false
	}
	leaderless := r.edit.View().NumLeaderless()
	result := w.decide(r, op)
	if w.mustSpare(op, result) {
		op.unwritable, result = errDiskFull, plan.Result{}
	}
	err := w.take(r, op, result)
	if errors.Is(err, records.ErrBatchFull) {
		if len(f.operations) > 0 {
			w.postponed = op
			return false
		}
		err = w.transact(op, result, r.now)
		if err == nil {
			w.pieces[len(w.pieces)-1].flight.note(op, result)
			w.search.note(op, result, leaderless, w.head)
			w.queueRest(op, result)
			return false
		}
	}
	if err != nil {
		w.logger.Error("records cannot be written; operation refused",
			"operation", op, "records", len(result.Records), "err", err)
		op.unwritable = unwritable(err)
	}
	w.search.note(op, result, leaderless, r.edit.View())
	w.queueRest(op, result)
	op.end = r.edit.View().EndOffset()
	f.note(op, result)
	f.operations = append(f.operations, op)
	if result.Rest != nil {
		return false // the commit of this step and the plan of the next one overlap
	}
	return r.batch == nil || r.batch.Size() < sealBytes
}

// seal appends the batch of the round. Without records, the responses wait for a confirmation of
// the leadership.
func (w *writer) seal(r *round) {
	f := r.flight
	w.counters.planned(f)
	w.flights = append(w.flights, f)
	if r.batch == nil || r.batch.Len() == 0 {
		w.log.Verify(w.verified(f))
		return
	}
	f.batch = true
	parent := w.head
	w.head = r.edit.Image()
	w.append(r.batch.Batch(), parent, encodeAuthors(r.authors), w.settler(f))
}

// decide plans an operation on top of the round.
func (w *writer) decide(r *round, op *operation) plan.Result {
	head := r.edit.View()
	r.view.Caller, r.view.Image, r.view.NextOffset = op.Caller, head, head.EndOffset()
	r.view.Tokens, r.view.Denied = w.tokens.Load(), access.Denial{}
	result := op.decide(&r.view)
	logDenial(w.logger, op.Caller, op.api(), r.view.Denied)
	op.response = result.Response
	if result.Refusal != nil {
		w.logger.Info("request refused", "operation", op, "err", result.Refusal)
		w.refused(op.Caller, op.Request, result.Refusal)
	}
	return result
}

// take adds the result of a plan to the round. After an error nothing has changed.
func (w *writer) take(r *round, op *operation, result plan.Result) error {
	head := r.edit.View()
	next, n := head.EndOffset(), len(result.Records)
	if n > 0 {
		if r.batch == nil {
			r.batch = w.newBatch(r.now)
		}
		if err := w.add(r.batch, head.MetadataVersion(), result.Records, w.maxBatch); err != nil {
			return err
		}
		r.authors = append(r.authors, op.authorOf(result, head))
		w.warnOfLosses(op, result, head)
		w.planned(op, result.Records, head)
		for i, record := range result.Records {
			r.edit.Replay(record, next+int64(i))
		}
	}
	w.keep(result, next+int64(n))
	return nil
}

// keep applies the changes of soft state that belong to a plan. end is the end offset of its
// records.
func (w *writer) keep(result plan.Result, end int64) {
	if result.Session != nil {
		w.sessions.change(result.Session, end)
	}
	if result.Bucket != nil {
		w.mutations.put(*result.Bucket)
	}
}

// queueRest queues the next step of an operation. It does not wait for the commit of this one. If
// this one is lost, the next one finds its work undone and does it.
func (w *writer) queueRest(op *operation, step plan.Result) {
	if step.Rest != nil && op.unwritable == nil {
		op.Plan, op.begun, op.ahead = step.Rest, true, op.ahead+1
		w.mail.queueStep(op)
	}
}

// add puts all records of an operation into the batch, or none. It returns ErrBatchFull if they do
// not fit or have more than limit bytes. Another error means a mistake in a plan. The operation is
// refused then, because strange input must not stop the process and nothing has changed yet.
func (w *writer) add(b *records.BatchBuilder, level records.MetadataVersion, rs []records.Record, limit int) error {
	mark, before := b.Mark(), b.Size()
	if len(rs) >= manyRecords {
		b.Reserve(len(rs) * recordBytes)
	}
	for _, r := range rs {
		level = levelFor(r, level)
		err := b.Add(r, records.VersionOf(r, level))
		if err == nil && b.Size()-before > limit {
			err = records.ErrBatchFull
		}
		if err != nil {
			b.Rollback(mark)
			return err
		}
	}
	return nil
}

// levelFor returns the metadata.version for writing a record. Level is that of the record before
// it.
func levelFor(r records.Record, level records.MetadataVersion) records.MetadataVersion {
	if f, ok := r.(*records.FeatureLevel); ok && f.Name == records.FeatureMetadataVersion {
		return records.MetadataVersion(f.Level)
	}
	return level
}

// write appends records of the controller's own as one batch.
func (w *writer) write(op *operation, rs []records.Record) {
	parent := w.head
	b := w.newBatch(w.clock())
	if err := w.add(b, parent.MetadataVersion(), rs, records.MaxBatchBytes); err != nil {
		panic(fmt.Sprintf("controller: records of %s: %v", op.api(), err))
	}
	edit := parent.Edit()
	for i, r := range rs {
		edit.Replay(r, parent.EndOffset()+int64(i))
	}
	w.head = edit.Image()
	f := &flight{batch: true, operations: []*operation{op}}
	w.flights = append(w.flights, f)
	w.append(b.Batch(), parent, encodeAuthors([]author{op.author(len(rs))}), w.settler(f))
}

// controlBatch returns the next batch with some control records.
func (w *writer) controlBatch(now time.Time, rs []records.ControlRecord) *records.BatchBuilder {
	b := w.newBatch(now)
	for _, r := range rs {
		if err := b.AddControl(r); err != nil {
			panic(err) // they are small and always encode
		}
	}
	return b
}

// append proposes a batch that was planned on parent. The head already has its records, unless they
// are control records.
func (w *writer) append(b records.Batch, parent *image.Image, authors []byte, done func(error)) {
	if b.Control() {
		w.head = replay(parent, b)
	} else {
		edit := w.head.Edit()
		edit.Advance(b.EndOffset(), b.LeaderEpoch(), b.Timestamp())
		w.head = edit.Image()
	}
	w.propose(b, parent, w.head, authors, done)
}

// propose passes a batch to the log.
func (w *writer) propose(b records.Batch, parent, result *image.Image, authors []byte, done func(error)) {
	w.stamped(b.Timestamp())
	w.proposed = w.clock()
	w.commit.propose(proposal{
		base: b.BaseOffset(), epoch: b.LeaderEpoch(), length: len(b), crc: b.CRC(), parent: parent, result: result,
	})
	w.log.Append(b, authors, done)
}

// settler returns the callback for the outcome of a flight.
func (w *writer) settler(f *flight) func(error) {
	return func(err error) {
		if err == nil && f.urgent > 0 {
			w.hurry(f.urgent) // here, because the writer may be planning the next step
		}
		w.mail.post(func() { w.settle(f, err) })
	}
}

// verified returns the callback for a confirmation of leadership. The confirmation counts only in
// the term in which the responses were planned. This node may have lost the leadership and won it
// again before the writer noticed. Another leader may have written in between.
func (w *writer) verified(f *flight) func(error) {
	settle, planned := w.settler(f), w.term
	return func(err error) {
		if term, leading := w.log.Leading(); err == nil && (!leading || term != planned) {
			err = errNotActive
		}
		settle(err)
	}
}

// settle notes the outcome of a flight and releases all responses that no longer wait for anything.
func (w *writer) settle(f *flight, err error) {
	f.settled, f.err = true, err
	if err != nil && !w.abandoning {
		w.abandon()
		w.logger.Info("batch lost; uncommitted work abandoned",
			"epoch", w.term, "offset", w.commit.last().EndOffset(), "flights", len(w.flights), "err", err)
	}
	for len(w.flights) > 0 && w.flights[0].settled {
		first := w.flights[0]
		w.flights[0] = nil // its requests and responses may be large
		w.flights = w.flights[1:]
		if first.err == nil && w.abandoning && !first.batch {
			first.err = errAbandoned
		}
		w.counters.settled(first, w.clock())
		for _, op := range first.operations {
			op.finish(first.err)
		}
	}
	if w.abandoning && len(w.flights) == 0 {
		w.abandoning = false
		w.resetHead()
	}
}

// abandon discards all planned work that is not committed.
func (w *writer) abandon() {
	w.dropPieces()
	w.abandoning = len(w.flights) > 0
	w.commit.abandon()
	w.resetHead()
	w.search.wanted = true // elections may be among the lost records, or those of the previous leader
}

// resetHead lets the head continue from the applied image. On a standby the head is empty, because
// an old image would keep old metadata in memory.
func (w *writer) resetHead() {
	w.head = new(image.Image)
	if w.term != 0 {
		w.head = w.commit.last()
	}
}

// refuseWaiting refuses all waiting operations.
func (w *writer) refuseWaiting() {
	clear(w.search.vacating)
	if w.postponed != nil {
		w.postponed.finish(errNotActive)
		w.postponed = nil
	}
	for op := w.mail.next(0); op != nil; op = w.mail.next(0) {
		op.finish(errNotActive)
	}
}

// refuse ends operations that this node cannot plan.
func (w *writer) refuse(operations []*operation) {
	for _, op := range operations {
		op.finish(errNotActive)
	}
}
