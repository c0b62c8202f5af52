// Package writer makes all changes of the metadata. It plans one operation after another on the
// head, the image that includes all proposed records. The records of one round become one batch.
// The writer continues without waiting for its commit.
//
//	Submit ─► queue ─► round: plan, plan, plan … ─► seal ─► Log.Append
//	                     │ head moves with each              │
//	                     └──────────── flights ◄─────────────┘ settle in order: responses leave
//
// An operation that is too large for one batch becomes a metadata transaction (transactions.go).
// The writer plans nothing else until it has appended the last batch of the transaction.
//
// A flight fails if the log rejects or drops its batch, or if leadership is lost. Everything
// planned after it is then based on a state that will never exist. So the writer abandons the head
// and waits for all flights to settle. Then it continues from the applied image.
package writer

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/fair"
	"yakt/controller/plan"
	"yakt/records"
)

const (
	// fullBatchBytes closes a batch: it takes no further operation once it is as large as this. The
	// batches of a metadata transaction have the same limit.
	fullBatchBytes = 512 << 10
	// MaxInFlight limits the batches that wait for their commit. Operations gather meanwhile and
	// share the next batch.
	MaxInFlight = 4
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
	operations     []*Operation
	hasBatch       bool
	hasQuickChange bool  // it has a batch, and an operation that took less than slowPlan
	urgentEnd      int64 // the end of its last operation that brokers must learn of at once; 0: none
	settled        bool
	err            error
	plannedAt      time.Time
}

// noteUrgency makes a flight urgent if an operation changes a broker or a partition, because clients wait
// for that. They do not wait when a leader changes its own ISR.
func (f *flight) noteUrgency(op *Operation, result plan.Result) {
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
		f.urgentEnd = op.end
		return
	}
}

// Log is the part of controller.Log that a Writer uses. The methods are described there.
type Log interface {
	Append(b records.Batch, authors []byte, done func(error))
	Barrier(done func(error))
	Verify(done func(error))
	Leading() (term int32, ok bool)
}

// Config has the settings of a Writer, and the functions by which it reaches state that others own.
type Config struct {
	Logger   *slog.Logger
	Clock    func() time.Time
	Rand     *rand.Rand
	Settings *plan.Settings
	MaxBatch int // bytes of one operation in a batch

	// Sessions returns a view that has only what is known about the brokers beside the head.
	Sessions func(head *image.Image, now time.Time) plan.View
	// ChangeSession applies the decision of a plan. end is the end offset of its records.
	ChangeSession func(change *plan.SessionChange, end int64)
	// Refused is told of a plan that refuses its whole request.
	Refused func(access.Caller, kmsg.Request, *plan.Refusal)
	// Planned is told of the records of a plan that join a batch. req may be nil.
	Planned func(req kmsg.Request, recs []records.Record, before *image.Image)
	// Hurry sends the committed records below end to all brokers.
	Hurry func(end int64)
	// OnPanic is told when the plan of a caller's request panics. With nil, that ends the process.
	OnPanic func(request, principal, host string, value any)
}

// Writer is the single writer of the metadata. It has no goroutine of its own. All work runs in Step,
// on the run loop that calls it. Other goroutines may only pass work to it, use the committed images,
// and call IndexToken and Stuck.
type Writer struct {
	mailbox
	*publisher
	Counters Counters

	cfg       Config
	log       Log
	mutations mutationBuckets
	tokens    atomic.Pointer[image.TokenIndex]
	tokensMu  sync.Mutex // held during an update of tokens
	progress  progress

	active         bool  // this node is the active controller, so operations are planned
	term           int32 // of the present leadership or activation; 0 on a standby
	head           *image.Image
	abandoning     bool               // the head was abandoned, and flights have not settled
	postponed      *Operation         // did not fit or had to wait, and is the first of the next round
	planTime       time.Duration      // on the latest operation
	transaction    []transactionBatch // of a metadata transaction, still to append
	timestamps     timestampState
	lastProposedAt time.Time // of the latest batch
	flights        []*flight
	search         leaderSearch
}

// New returns a writer on a standby. Call Attach next.
func New(cfg Config) *Writer {
	w := &Writer{
		cfg: cfg, mutations: newMutationBuckets(), search: leaderSearch{vacating: map[*Operation]bool{}},
		mailbox: mailbox{queue: fair.NewQueue[Operation](numShares), wake: make(chan struct{}, 1)},
	}
	w.publisher = newPublisher(&w.Counters, cfg.Clock(), func() {
		w.Post(func() {
			if !w.abandoning {
				w.abandon()
			}
		})
	})
	w.head = w.Applied()
	w.tokens.Store(image.NewTokenIndex(cfg.Settings.TokenKey).WithOtherKey(cfg.Settings.OtherTokenKey))
	return w
}

// Attach connects the log.
func (w *Writer) Attach(log Log) { w.log = log }

// Head returns the image with all proposed records. On a standby it is empty.
func (w *Writer) Head() *image.Image { return w.head }

// Proposed returns the time of the latest batch.
func (w *Writer) Proposed() time.Time { return w.lastProposedAt }

// Step handles all events and appends at most one batch. It returns false if there was nothing to
// do.
func (w *Writer) Step() bool {
	events := w.mailbox.takeEvents()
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
	ready := !w.abandoning && w.batchMayStart(w.Waiting())
	return ready && w.proceed() || len(events) > 0
}

// proceed appends the next batch. It returns false if there is nothing to append.
func (w *Writer) proceed() bool {
	if len(w.transaction) > 0 {
		w.appendTransactionBatch()
		return true
	}
	return w.runRound()
}

// nextOperation returns the operation whose turn it is, or nil. It skips requests whose connection is
// closed.
func (w *Writer) nextOperation() *Operation {
	if op := w.postponed; op != nil {
		w.postponed = nil
		return op
	}
	for {
		op := w.mailbox.next(w.planTime)
		w.planTime = 0
		if op == nil || !op.clientLeft() {
			return op
		}
		op.finish(ErrGone)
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

// runRound plans waiting operations until a batch is full or the time is over, and appends the batch.
// It returns false if it can plan no operation now.
func (w *Writer) runRound() bool {
	op := w.nextOperation()
	if op == nil {
		return false
	}
	now := w.cfg.Clock()
	if w.yieldsToQuickChange(op, nil) || len(w.flights) > 0 && w.clockIsBehind(now) {
		w.postponed = op
		return false
	}
	r := &round{now: now, edit: w.head.Edit(), flight: &flight{plannedAt: now}, view: w.View(now)}
	for latest := now; op != nil; op = w.nextOperation() {
		if w.yieldsToQuickChange(op, r.flight) {
			w.postponed = op
			break
		}
		more := w.planOperation(r, op)
		end := w.cfg.Clock()
		if r.batch != nil && end.Sub(latest) < slowPlan {
			r.flight.hasQuickChange = true
		}
		w.planTime, latest = w.planTime+end.Sub(latest), end // a postponed operation is planned twice
		if !more || end.Sub(now) >= maxRound {
			break
		}
	}
	if len(r.flight.operations) > 0 {
		w.endRound(r)
	}
	return true
}

// View returns the view of the head, without a caller.
func (w *Writer) View(now time.Time) plan.View {
	v := w.cfg.Sessions(w.head, now)
	v.Image, v.NextOffset, v.Now = w.head, w.head.EndOffset(), now
	v.Mutations, v.Rand, v.Settings = w.mutations.byKey, w.cfg.Rand, w.cfg.Settings
	return v
}

// planOperation plans an operation in the round. It returns false if the round takes no further one. If the
// operation does not fit, the next round plans it again. If it does not fit into an empty batch
// either, it becomes a metadata transaction.
func (w *Writer) planOperation(r *round, op *Operation) bool {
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
	if w.deniesReserve(op, result) {
		op.refusal, result = ErrDiskFull, plan.Result{}
	}
	err := w.addToRound(r, op, result)
	if errors.Is(err, records.ErrBatchFull) {
		if len(f.operations) > 0 {
			w.postponed = op
			return false
		}
		err = w.prepareTransaction(op, result, r.now)
		if err == nil {
			w.search.noteStep(op, result, leaderless, w.head)
			w.queueNextStep(op, result)
			return false
		}
	}
	if errors.Is(err, errUnreplayable) && !op.fromCaller() {
		// The controller's own work, such as fencing, must not be left undone. Let another node take over.
		panic(err)
	}
	if err != nil {
		op.refusal = w.refuseUnwritable(op, len(result.Records), err)
	}
	w.search.noteStep(op, result, leaderless, r.edit.View())
	w.queueNextStep(op, result)
	op.end = r.edit.View().EndOffset()
	f.noteUrgency(op, result)
	f.operations = append(f.operations, op)
	if result.Rest != nil {
		return false // the commit of this step and the plan of the next one overlap
	}
	return r.batch == nil || r.batch.Size() < fullBatchBytes
}

// endRound appends the batch of the round. Without records, the responses wait for a confirmation of
// the leadership.
func (w *Writer) endRound(r *round) {
	f := r.flight
	w.Counters.observeQueueTimes(f)
	if r.batch == nil || r.batch.Len() == 0 {
		w.flights = append(w.flights, f)
		w.log.Verify(w.verifyCallback(f))
		return
	}
	parent := w.head
	w.head = r.edit.Image()
	w.append(r.batch.Batch(), parent, encodeAuthors(r.authors), f)
}

// decide plans an operation on top of the round.
func (w *Writer) decide(r *round, op *Operation) plan.Result {
	head := r.edit.View()
	r.view.Caller, r.view.Image, r.view.NextOffset = op.Caller, head, head.EndOffset()
	r.view.Tokens, r.view.Denied = w.tokens.Load(), access.Denial{}
	result := w.tryDecide(r, op)
	LogDenial(w.cfg.Logger, op.Caller, op.api(), r.view.Denied)
	op.response = result.Response
	if result.Refusal != nil {
		w.cfg.Logger.Info("request refused", "operation", op, "err", result.Refusal)
		w.cfg.Refused(op.Caller, op.Request, result.Refusal)
	}
	return result
}

// addToRound adds the result of a plan to the round. After an error nothing has changed.
func (w *Writer) addToRound(r *round, op *Operation, result plan.Result) error {
	head := r.edit.View()
	next, n := head.EndOffset(), len(result.Records)
	if n > 0 {
		changed, err := replayOnCopy(head, result.Records)
		if err != nil {
			return err
		}
		if r.batch == nil {
			r.batch = w.newBatch(r.now)
		}
		if err := w.add(r.batch, head.MetadataVersion(), result.Records, w.cfg.MaxBatch); err != nil {
			return err
		}
		r.authors = append(r.authors, op.noteStep(result, head))
		w.warnOfLosses(op, result, head)
		w.cfg.Planned(op.Request, result.Records, head)
		r.edit = changed
	}
	w.applySoftState(result, next+int64(n))
	return nil
}

// applySoftState applies the changes of soft state that belong to a plan. end is the end offset of its
// records.
func (w *Writer) applySoftState(result plan.Result, end int64) {
	if result.Session != nil {
		w.cfg.ChangeSession(result.Session, end)
	}
	if result.Bucket != nil {
		w.mutations.put(*result.Bucket)
	}
}

// queueNextStep queues the next step of an operation. It does not wait for the commit of this one. If
// this one is lost, the next one finds its work undone and does it.
func (w *Writer) queueNextStep(op *Operation, step plan.Result) {
	if step.Rest != nil && op.refusal == nil {
		op.Plan, op.begun, op.unsettledSteps = step.Rest, true, op.unsettledSteps+1
		w.mailbox.queueStep(op)
	}
}

// add puts all records of an operation into the batch, or none. It returns ErrBatchFull if they do
// not fit or have more than limit bytes. After any other error the operation is refused, because
// strange input must not stop the process and nothing has changed yet.
func (w *Writer) add(b *records.BatchBuilder, level records.MetadataVersion, rs []records.Record, limit int) error {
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

// controlBatch returns the next batch with some control records.
func (w *Writer) controlBatch(now time.Time, rs []records.ControlRecord) *records.BatchBuilder {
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
func (w *Writer) append(b records.Batch, parent *image.Image, authors []byte, f *flight) {
	if b.Control() {
		w.head = replay(parent, b)
	} else {
		edit := w.head.Edit()
		edit.Advance(b.EndOffset(), b.LeaderEpoch(), b.Timestamp())
		w.head = edit.Image()
	}
	w.propose(b, parent, w.head, authors, f)
}

// propose passes the batch of a flight to the log.
func (w *Writer) propose(b records.Batch, parent, result *image.Image, authors []byte, f *flight) {
	f.hasBatch = true
	w.flights = append(w.flights, f)
	w.noteTimestamp(b.Timestamp())
	w.lastProposedAt = w.cfg.Clock()
	w.publisher.propose(proposal{
		base: b.BaseOffset(), epoch: b.LeaderEpoch(), length: len(b), crc: b.CRC(), parent: parent, result: result,
	})
	w.log.Append(b, authors, w.settleCallback(f))
}

// settleCallback returns the callback for the outcome of a flight.
func (w *Writer) settleCallback(f *flight) func(error) {
	return func(err error) {
		if err == nil && f.urgentEnd > 0 {
			w.cfg.Hurry(f.urgentEnd) // here, because the writer may be planning the next step
		}
		w.Post(func() { w.settle(f, err) })
	}
}

// verifyCallback returns the callback for a confirmation of leadership. The confirmation counts only in
// the term in which the responses were planned. This node may have lost the leadership and won it
// again before the writer noticed. Another leader may have written in between.
func (w *Writer) verifyCallback(f *flight) func(error) {
	settle, planned := w.settleCallback(f), w.term
	return func(err error) {
		if term, leading := w.log.Leading(); err == nil && (!leading || term != planned) {
			err = errNotActive
		}
		settle(err)
	}
}

// settle notes the outcome of a flight and releases all responses that no longer wait for anything.
func (w *Writer) settle(f *flight, err error) {
	f.settled, f.err = true, err
	if err != nil && !w.abandoning {
		w.abandon()
		w.cfg.Logger.Info("batch lost; uncommitted work abandoned",
			"epoch", w.term, "offset", w.Applied().EndOffset(), "flights", len(w.flights), "err", err)
	}
	for len(w.flights) > 0 && w.flights[0].settled {
		first := w.flights[0]
		w.flights[0] = nil // its requests and responses may be large
		w.flights = w.flights[1:]
		if first.err == nil && w.abandoning && !first.hasBatch {
			first.err = errAbandoned
		}
		w.Counters.observeProcessingTimes(first, w.cfg.Clock())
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
func (w *Writer) abandon() {
	w.dropTransaction()
	w.abandoning = len(w.flights) > 0
	w.publisher.abandon()
	w.resetHead()
	w.search.wanted = true // elections may be among the lost records, or those of the previous leader
}

// resetHead lets the head continue from the applied image. On a standby the head is empty, because
// an old image would keep old metadata in memory.
func (w *Writer) resetHead() {
	w.head = new(image.Image)
	if w.term != 0 {
		w.head = w.Applied()
	}
}

// refuseWaiting refuses all waiting operations.
func (w *Writer) refuseWaiting() {
	clear(w.search.vacating)
	if w.postponed != nil {
		w.postponed.finish(errNotActive)
		w.postponed = nil
	}
	for op := w.mailbox.next(0); op != nil; op = w.mailbox.next(0) {
		op.finish(errNotActive)
	}
}

// IndexToken lets the writer find the delegation token that a request names by its secret. The
// client learned the secret after the token was committed, so the published image has the token.
//
// The first such request computes the secrets of all tokens, which can take a second for 100,000 of
// them. Therefore it runs on the client's goroutine, and not in the writer.
func (w *Writer) IndexToken(from access.Caller, req kmsg.Request) {
	var secret image.Secret
	switch r := req.(type) {
	case *kmsg.RenewDelegationTokenRequest:
		secret = r.HMAC
	case *kmsg.ExpireDelegationTokenRequest:
		secret = r.HMAC
	default:
		return
	}
	if _, known := w.tokens.Load().ID(secret); known || !from.MayUseTokens() {
		return
	}
	w.tokensMu.Lock()
	defer w.tokensMu.Unlock()
	w.tokens.Store(w.tokens.Load().Update(w.Image()))
}
