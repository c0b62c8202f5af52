package sim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// oracle replays each batch as soon as a quorum has committed it. It checks the batch and the image
// after it. It also keeps the state after each operation, to check responses.
type oracle struct {
	w        *world
	seq      records.Sequence
	held     []*entry // the batches that seq holds back
	accepted []bool   // for each entry of raft's log: it has a batch that was not dropped
	batches  []records.Batch

	images     map[int64]*image.Image // by end offset of the batch; old ones are dropped
	firstImage int64                  // lowest offset in images
	states     []state                // old ones are dropped
	firstState int                    // number of dropped states
	head       *image.Image

	transaction *transaction // the open one, or nil

	// epochs has the epochs of each partition, counted from its records.
	epochs  map[partitionKey]partitionEpochs
	changed map[partitionKey]bool // partitions with a record in the present batch or transaction

	deleted map[records.UUID]bool // topics

	// raised is the earlier state of the partition whose epochs the latest record has raised, or nil.
	raised *image.Partition

	nextProducerID int64
	blocks         map[int64]int64 // acknowledged blocks of producer ids: first id → number of ids

	// returned has the brokers that were unfenced after a controlled shutdown, with their epochs.
	returned map[int32]int64

	// mayLackLeader has the partitions that may have no leader although a replica could lead. As in
	// Apache's controller, an election does not follow at once when a broker reports a directory.
	// And while a broker is fenced in steps, it may lead until the last step.
	mayLackLeader map[partitionKey]bool

	sessionEnds map[registration]time.Duration // of the brokers whose early fencing was proposed
	crashed     map[int32]crashed
	createdAt   map[partitionKey]time.Duration
}

// state is the committed metadata after an operation.
type state struct {
	*image.Image
	api     string                // of the operation
	removed map[records.UUID]bool // topics that it deleted
}

type partitionEpochs struct {
	leader                      int32
	leaderEpoch, partitionEpoch int32
}

func newOracle(w *world) *oracle {
	empty := new(image.Image)
	return &oracle{
		w: w, head: empty, states: []state{{Image: empty}}, images: map[int64]*image.Image{0: empty},
		epochs: map[partitionKey]partitionEpochs{}, changed: map[partitionKey]bool{},
		blocks: map[int64]int64{}, returned: map[int32]int64{}, mayLackLeader: map[partitionKey]bool{},
		sessionEnds: map[registration]time.Duration{}, crashed: map[int32]crashed{},
		createdAt: map[partitionKey]time.Duration{}, deleted: map[records.UUID]bool{},
	}
}

// commitEntry takes the next committed entry of raft's log.
func (o *oracle) commitEntry(e *entry) {
	if e.kind != entryBatch {
		o.accepted = append(o.accepted, false)
		return
	}
	b := e.batch
	whole, err := o.seq.Next(b, e.term)
	o.accepted = append(o.accepted, err == nil)
	if err != nil {
		o.w.count("batches dropped")
		o.w.tracef("committed: dropped batch [%d,%d) of epoch %d in term %d: %v",
			b.BaseOffset(), b.EndOffset(), b.LeaderEpoch(), e.term, err)
		return
	}
	o.w.count("batches")
	if e.proposal.resolved {
		o.w.count("committed after an error")
	}
	o.w.tracef("committed: batch [%d,%d) of epoch %d; %d batches count from now on",
		b.BaseOffset(), b.EndOffset(), b.LeaderEpoch(), whole)
	o.countCutOff(e, whole)
	var counted []*entry
	o.held, counted = records.Hold(o.held, e, whole)
	for _, e := range counted {
		o.replayBatch(e)
	}
	if o.transaction != nil {
		violate(invariant.TransactionsAreWhole, "the log ends at %d inside the transaction of %s from %d; expected its end",
			o.head.EndOffset(), o.transaction.operation.api, o.transaction.operation.start)
	}
}

// replayBatch checks a batch that counts and replays it.
func (o *oracle) replayBatch(e *entry) {
	b, before := e.batch, o.head
	if b.BaseOffset() != before.EndOffset() {
		violate(invariant.OffsetsDense, "a batch at %d counts, expected the offset %d", b.BaseOffset(), before.EndOffset())
	}
	if b.LeaderEpoch() < before.Epoch() || b.LeaderEpoch() != e.term {
		violate(invariant.EpochsMonotonic, "the batch at %d has epoch %d, expected its term %d and at least %d",
			b.BaseOffset(), b.LeaderEpoch(), e.term, before.Epoch())
	}
	// Timestamps return to the clock if they are more than ten seconds ahead of it.
	if back := before.Timestamp() - b.Timestamp(); back >= 0 && back <= 10_000 {
		violate(invariant.TimestampsIncrease, "the batch at %d has timestamp %d, expected more than %d",
			b.BaseOffset(), b.Timestamp(), before.Timestamp())
	}
	if err := b.Check(); err != nil {
		violate(invariant.BatchesWellFormed, "the batch at %d is invalid: %v", b.BaseOffset(), err)
	}
	if o.transaction == nil {
		clear(o.changed)
	}
	if b.Control() {
		o.replayControl(e)
	} else {
		if b.LeaderEpoch() != before.Epoch() {
			violate(invariant.EpochsOpenWithTheirLeader, "the batch at %d opens epoch %d, expected a LeaderChange first",
				b.BaseOffset(), b.LeaderEpoch())
		}
		o.replayOperations(e)
	}
	o.batches = append(o.batches, b)
	o.images[b.EndOffset()] = o.head
	o.checkEpochs()
	if o.transaction == nil {
		o.checkPartitions()
	}
	o.w.histories.resolve(e)
	if len(o.batches)%500 == 0 {
		o.dropOld()
	}
}

func (o *oracle) replayControl(e *entry) {
	b, before := e.batch, o.head
	all, err := b.DecodeControl()
	if err != nil {
		violate(invariant.BatchesWellFormed, "the control batch at %d is invalid: %v", b.BaseOffset(), err)
	}
	edit := before.Edit()
	for i, r := range all {
		if c, ok := r.(*records.LeaderChange); ok {
			// A failed takeover that starts again writes a second LeaderChange in the same epoch.
			if i != 0 || c.LeaderID != o.w.leaders[e.term] {
				violate(invariant.EpochsOpenWithTheirLeader,
					"record %d of the batch at %d names leader %d for epoch %d, expected record 0 and leader %d",
					i, b.BaseOffset(), c.LeaderID, b.LeaderEpoch(), o.w.leaders[e.term])
			}
		} else if i == 0 && b.LeaderEpoch() != before.Epoch() {
			violate(invariant.EpochsOpenWithTheirLeader, "the batch at %d opens epoch %d with %T, expected a LeaderChange",
				b.BaseOffset(), b.LeaderEpoch(), r)
		}
		edit.ReplayControl(r, b.BaseOffset()+int64(i))
	}
	edit.Advance(b.EndOffset(), b.LeaderEpoch(), b.Timestamp())
	o.head = edit.Image()
	if o.transaction == nil {
		o.states = append(o.states, state{Image: o.head})
	}
}

// author describes the request behind some records of a batch, as the controller stores it in
// raft's log.
type author struct {
	Records int    `json:"n"`
	API     string `json:"api"`
	Begin   int64  `json:"begin"` // of the transaction that the records belong to
	Client  string `json:"client"`
	Unclean bool   `json:"unclean"` // a broker registers after an unclean shutdown
}

func authorsOf(b records.Batch, text []byte) []author {
	var authors []author
	if err := json.Unmarshal(text, &authors); err != nil {
		violate(invariant.OperationsWhole,
			"the authors of the batch at %d are %q, expected a JSON list: %v", b.BaseOffset(), text, err)
	}
	return authors
}

// replayOperations replays a batch operation by operation. The authors say where each operation
// ends.
func (o *oracle) replayOperations(e *entry) {
	b := e.batch
	all, err := b.Decode()
	if err != nil {
		violate(invariant.BatchesWellFormed, "the batch at %d is invalid: %v", b.BaseOffset(), err)
	}
	authors := authorsOf(b, e.authors)
	o.checkTransaction(e, authors)
	edit := o.head.Edit()
	next := 0
	for _, a := range authors {
		if a.Records <= 0 || next+a.Records > len(all) {
			o.violateOperations(e, len(all))
		}
		op := &operation{api: a.API, client: a.Client, start: b.BaseOffset() + int64(next), removed: map[records.UUID]bool{}}
		if o.transaction != nil && a.Begin != 0 {
			op = o.transaction.operation
		}
		for _, r := range all[next : next+a.Records] {
			offset := b.BaseOffset() + int64(next)
			o.checkRecord(edit.View(), r, offset, op.start, a)
			o.observeRecord(r, e, op)
			edit.Replay(r, offset)
			next++
		}
		if next == len(all) {
			edit.Advance(b.EndOffset(), b.LeaderEpoch(), b.Timestamp())
		}
		o.head = edit.Image()
		if o.transaction == nil {
			o.endOperation(op)
		}
	}
	if next != len(all) {
		o.violateOperations(e, len(all))
	}
}

func (o *oracle) violateOperations(e *entry, count int) {
	violate(invariant.OperationsWhole, "the batch at %d has %d records, expected the sum of its authors: %s",
		e.batch.BaseOffset(), count, e.authors)
}

// endOperation keeps the state after an operation and checks the topics that it created.
func (o *oracle) endOperation(op *operation) {
	if o.w.applies != nil {
		o.w.applies.check(o.states[len(o.states)-1].Image, o.head, op)
	}
	o.states = append(o.states, state{Image: o.head, api: op.api, removed: op.removed})
	o.w.count("operation " + op.api)
	if o.w.ledger != nil && strings.HasSuffix(op.api, "AlterConfigs") {
		o.w.recordMinISR(o.head)
		o.w.readCoverage(o.head)
	}
	if o.w.sick != nil {
		o.w.checkDemotions(o.head, op.api)
	}
	for _, t := range op.created {
		o.checkNewTopic(t.TopicID, fmt.Sprintf("%s at %d", op.api, op.start))
	}
}

// keptBatches is the number of batches with an image. It covers more than ten minutes.
const keptBatches = 4000

// dropOld drops the states from before all open requests, and old images. A node that is further
// behind is not compared until it has caught up.
func (o *oracle) dropOld() {
	first := o.latestState()
	for _, k := range o.w.calls {
		first = min(first, k.firstState)
	}
	o.states = append([]state(nil), o.statesSince(first)...)
	o.firstState = first
	if len(o.batches) <= keptBatches {
		return
	}
	end := o.batches[len(o.batches)-keptBatches].EndOffset()
	for o.firstImage < end {
		delete(o.images, o.firstImage)
		o.firstImage = o.batches[o.batchAfter(o.firstImage)].EndOffset()
	}
}

// batchAfter returns the index of the first batch that ends after an offset.
func (o *oracle) batchAfter(offset int64) int {
	i, _ := slices.BinarySearchFunc(o.batches, offset, func(b records.Batch, offset int64) int {
		return cmp.Compare(b.EndOffset(), offset+1)
	})
	return i
}

// latestState returns the number of the present state.
func (o *oracle) latestState() int { return o.firstState + len(o.states) - 1 }

// statesSince returns the states from the given number on.
func (o *oracle) statesSince(first int) []state { return o.states[first-o.firstState:] }
