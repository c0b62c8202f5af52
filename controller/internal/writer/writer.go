// Package writer makes all changes of the metadata, as the event queue of Kafka's QuorumController does.
//
// An operation is a request or a task of the controller. To plan it is to call a pure function that
// turns an image of the metadata into records and a response. The writer plans one operation after
// another on the head, the image that includes all proposed records. The records of one round become
// one batch. The writer continues without waiting for its commit: the operations of the round wait
// for that as a flight.
//
//	Submit ─► queue ─► round: plan, plan, plan … ─► endRound ─► Log.Append
//	                     │ head moves with each                  │
//	                     └────────────── flights ◄───────────────┘ settle in order: responses leave
//
// mailbox.go has the queue, round.go the rounds, flights.go the wait for the log, and commit.go the
// images of committed records that readers get. Large work takes several steps: steps.go paces them, and
// departures.go orders those that take brokers out of ISRs.
//
// An operation that is too large for one batch becomes a metadata transaction (transactions.go).
// The writer plans nothing else until it has appended the last batch of the transaction.
//
// A flight fails if the log rejects or drops its batch, or if leadership is lost. Everything
// planned after it is then based on a state that will never exist. So the writer abandons the head
// and waits for all flights to settle. Then it continues from the applied image.
package writer

import (
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/writer/fair"
	"yakt/controller/plan"
	"yakt/records"
)

// Log is the part of controller.Log that a Writer uses. The methods are described there.
type Log interface {
	Append(b records.Batch, authors []byte, done func(error))
	Full() bool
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
	// MaxBatch limits the bytes of one operation in a batch. A larger one becomes a metadata transaction.
	MaxBatch int

	// Sessions returns a view with only those fields set that describe the brokers beyond what the
	// head says, such as their sessions. The writer sets the others.
	Sessions func(head *image.Image, now time.Time) plan.View
	// ChangeSession applies what a plan has decided about a broker's session. end is the end offset of
	// the plan's records.
	ChangeSession func(change *plan.SessionChange, end int64)
	// Refused is told of a plan that refuses its whole request.
	Refused func(access.Caller, kmsg.Request, *plan.Refusal)
	// Planned is shown the records of a plan. req may be nil. before is the head without the records, and is valid only
	// during the call. The writer calls accepted if the records then join a batch or become a metadata transaction.
	Planned func(req kmsg.Request, recs []records.Record, before *image.Image) (accepted func())
	// Hurry sends the committed records below end to all brokers at once, even under load.
	Hurry func(end int64)
	// OwnEnded is told when an operation of the controller itself has ended. err is the writer's refusal, or nil. It is optional.
	OwnEnded func(name string, err error)
	// OnPanic is told when the plan of a caller's request panics. With nil, that ends the process.
	OnPanic func(request, principal, host string, value any)
}

// Writer is the single writer of the metadata. It has no goroutine of its own. All work runs in Step,
// on the controller's run loop, which calls it. Other goroutines may only pass work to it, use the
// committed images, and call IndexToken and Stuck.
type Writer struct {
	Counters Counters

	cfg Config
	log Log
	// mailbox has the work that other goroutines have passed to the writer.
	mailbox mailbox
	// publisher turns committed batches into the images that readers get.
	publisher *publisher
	// mutations has what clients have used of their quotas on metadata changes.
	mutations mutationBuckets
	// tokens finds a delegation token by its secret.
	tokens atomic.Pointer[image.TokenIndex]
	// tokensMu is held during an update of tokens.
	tokensMu sync.Mutex
	// progress shows whether the writer is stuck.
	progress progress
	// waitingDepartures counts the departures after the first, for Waiting.
	waitingDepartures atomic.Int32

	// Only the run loop uses the fields below.

	// active says that this node is the active controller, so that operations are planned.
	active bool
	// term is the leader epoch in which this node is active or is being activated. It is 0 on a standby.
	term int32
	// head is the image with all proposed records, whether they are committed or not.
	head *image.Image
	// headResets counts how often the head has returned to the applied image.
	headResets uint64
	// flights has the operations that wait for the log, the oldest first.
	flights []*flight
	// abandoning says that the head was abandoned, and that some flights have not settled yet. Nothing
	// is planned meanwhile.
	abandoning bool
	// postponed is an operation that has left the queue, but did not fit into its round or had to wait.
	// It is the first of the next round.
	postponed *Operation
	// planTime is the time spent on the latest operation. The queue charges it to that operation's client.
	planTime time.Duration
	// transaction has the batches of a metadata transaction that are still to be appended.
	transaction []transactionBatch
	// timestamps is the state from which each batch gets its timestamp.
	timestamps timestampState
	// lastProposedAt is when the latest batch went to the log.
	lastProposedAt time.Time
	// search decides when to look for partitions without a leader that could have one.
	search leaderSearch
	// departures has the departure that may run now, followed by those of the controller itself that wait for it
	// (departures.go). Only the first is in the queue.
	departures []*Operation
	// requestedDepartures has the requests that wait for those, in the order of their arrival. They stay in the queue.
	requestedDepartures []*Operation
	// reservedHolds is plan.View.ReservedHolds (holds.go).
	reservedHolds map[records.UUID]int
	// commits knows how fast the log is.
	commits commitTimes
}

// New returns a writer on a standby. Call Attach next.
func New(cfg Config) *Writer {
	w := &Writer{
		cfg:           cfg,
		mutations:     newMutationBuckets(),
		reservedHolds: map[records.UUID]int{},
		search:        leaderSearch{vacating: map[*Operation]bool{}},
		mailbox: mailbox{
			queue: fair.NewQueue[Operation](numShares),
			wake:  make(chan struct{}, 1),
		},
	}

	// The publisher notices lost batches on the log's goroutine, which must not touch the head itself.
	onProposalsLost := func() { w.Post(w.abandonOnce) }
	w.publisher = newPublisher(&w.Counters, cfg.Clock(), onProposalsLost)
	w.head = w.Applied()

	tokens := image.NewTokenIndex(cfg.Settings.TokenKey)
	w.tokens.Store(tokens)
	return w
}

// Attach connects the log.
func (w *Writer) Attach(log Log) { w.log = log }

// Head returns the image with all proposed records. On a standby it is empty.
func (w *Writer) Head() *image.Image { return w.head }

// HeadResets returns a number that changes whenever the head may have lost records. What was concluded from the head
// before that no longer holds, even if the head ends at the same offset again.
func (w *Writer) HeadResets() uint64 { return w.headResets }

// Proposed returns when the latest batch went to the log.
func (w *Writer) Proposed() time.Time { return w.lastProposedAt }

// View returns the input for a plan on the head. It names no caller.
func (w *Writer) View(now time.Time) plan.View {
	view := w.cfg.Sessions(w.head, now)
	view.Image = w.head
	view.NextOffset = w.head.EndOffset()
	view.Now = now
	view.Mutations = w.mutations.byKey
	view.Rand = w.cfg.Rand
	view.Settings = w.cfg.Settings
	view.StepRecords = w.stepRecords()
	view.ReservedHolds = w.reservedHolds
	return view
}

// Step runs all posted events and appends at most one batch. It returns false if there was nothing
// to do.
func (w *Writer) Step() bool {
	events := w.mailbox.takeEvents()
	for _, event := range events {
		event()
	}
	hadEvents := len(events) > 0

	if !w.active {
		w.refuseWaiting()
		return hadEvents
	}
	if w.abandoning {
		return hadEvents
	}

	w.searchLeaders()
	worked := w.startNextBatch()
	return worked || hadEvents
}

// startNextBatch continues a metadata transaction, or else runs a round. It returns false if it can do
// neither now.
func (w *Writer) startNextBatch() bool {
	if !w.batchMayStart(w.Waiting()) {
		return false
	}
	if len(w.transaction) > 0 {
		w.appendTransactionBatch()
		return true
	}
	return w.runRound()
}

// refuseWaiting refuses all operations that wait for their plan, because this node is not the active
// controller.
func (w *Writer) refuseWaiting() {
	clear(w.search.vacating) // The next steps of these operations are among those that end here.
	clear(w.reservedHolds)
	w.refuseDepartures()

	if w.postponed != nil {
		w.postponed.finish(errNotActive)
		w.postponed = nil
	}
	for {
		op := w.mailbox.next(0)
		if op == nil {
			return
		}
		op.finish(errNotActive)
	}
}
