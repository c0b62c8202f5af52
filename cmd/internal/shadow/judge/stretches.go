package judge

// A batch can hold many operations, and an operation usually ends within its batch. But Apache's controller appends
// a larger one in parts of 10,000 records, without a transaction. So a batch of that size waits for the next one.

import (
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

const (
	// fullBatch is the number of records in such a part: QuorumController's MAX_RECORDS_PER_BATCH.
	fullBatch = 10_000
	// maxJoined limits the records that wait, and so the memory.
	maxJoined = 500_000
)

// Stretch is one batch, or several that an operation may span.
type Stretch struct {
	Batches       []records.Batch
	Before, After *image.Image
	// Operations has all records of the batches, in their order. A control batch has none.
	Operations []Operation
}

// AfterMigration reports whether YAKt has led the cluster before the stretch. The log does not show whether it still does.
func (s *Stretch) AfterMigration() bool { return s.After.ContinuationAfter(0) != nil }

// Cutter replays a committed log, and cuts it into stretches.
type Cutter struct {
	emit func(*Stretch)
	// before is the state before the batches that wait, and head the one after them.
	before, head *image.Image
	batches      []records.Batch
	entries      []entry
	newReplicas  newReplicas
}

// NewCutter returns a cutter for the log that follows a state. It passes each stretch to emit.
func NewCutter(base *image.Image, emit func(*Stretch)) *Cutter {
	return &Cutter{emit: emit, before: base, head: base, newReplicas: newReplicas{}}
}

// Head returns the state after the last batch.
func (c *Cutter) Head() *image.Image { return c.head }

// Add takes the next batch. After an error the cutter is unchanged.
func (c *Cutter) Add(b records.Batch) error {
	after, entries, err := replayBatch(c.head, b)
	if err != nil {
		return err
	}
	if b.LeaderEpoch() != c.head.Epoch() || b.Control() || len(c.entries) >= maxJoined {
		c.Interrupt()
	}

	for i := range entries {
		c.newReplicas.follow(&entries[i])
	}
	c.head = after
	c.batches = append(c.batches, b)
	c.entries = append(c.entries, entries...)
	mayGoOn := len(entries) >= fullBatch && entries[len(entries)-1].shape != nil
	if !mayGoOn {
		c.Flush()
	}
	return nil
}

// Flush emits the batches that wait, on the assumption that their last operation is complete.
func (c *Cutter) Flush() { c.emitWaiting(cut(c.before, c.entries)) }

// Interrupt emits the batches that wait, although the rest of their last operation may be missing.
func (c *Cutter) Interrupt() { c.emitWaiting(cutInterrupted(c.before, c.entries)) }

func (c *Cutter) emitWaiting(operations []Operation) {
	if len(c.batches) == 0 {
		return
	}
	s := &Stretch{Batches: c.batches, Before: c.before, After: c.head, Operations: operations}
	c.before = c.head
	c.batches = nil
	c.entries = nil
	c.emit(s)
}

// entry is a record with what its replay has shown.
type entry struct {
	record records.Record
	// shape is nil unless the record is a PartitionChange.
	shape *shape
	// newReplicas has those of the record's partition, if the record elects one of them.
	newReplicas []newReplica
	// failedDirectories has those that the record takes from a broker.
	failedDirectories []records.UUID
	// cordonsNothing says that a broker without cordoned directories reports none, as each does after its start.
	cordonsNothing bool
	// imported says that the record is part of a transaction. Apache's controllers use those only for metadata that they
	// take over as it is: the first records of a cluster, and what comes from ZooKeeper.
	imported bool
}

// replayBatch returns the state after a batch, and the batch's metadata records.
func replayBatch(before *image.Image, b records.Batch) (after *image.Image, entries []entry, err error) {
	if b.BaseOffset() != before.EndOffset() {
		return nil, nil, fmt.Errorf("the log has a gap: found offset %d, but expected %d", b.BaseOffset(), before.EndOffset())
	}
	defer func() {
		switch failure := recover().(type) {
		case nil:
		case *image.ReplayError:
			err = unreadable(b, failure)
		default:
			panic(failure)
		}
	}()

	edit := before.Edit()
	if b.Control() {
		edit.ReplayBatch(b)
		return edit.Image(), nil, nil
	}
	recs, err := b.Decode()
	if err != nil {
		return nil, nil, unreadable(b, err)
	}

	isRequest := isCredentialTransaction(recs)
	for i, r := range recs {
		offset := b.BaseOffset() + int64(i)
		e := replayRecord(edit, r, offset)
		e.imported = e.imported && !isRequest
		entries = append(entries, e)
		edit.Advance(offset+1, b.LeaderEpoch(), b.Timestamp())
	}
	return edit.Image(), entries, nil
}

// isCredentialTransaction reports whether a batch is a whole transaction that only changes SCRAM credentials. YAKt writes
// some requests that way.
func isCredentialTransaction(recs []records.Record) bool {
	last := len(recs) - 1
	if last < 1 || !is[*records.BeginTransaction](recs[0]) || !is[*records.EndTransaction](recs[last]) {
		return false
	}
	return !slices.ContainsFunc(recs[1:last], func(r records.Record) bool { return operationOf(r).Kind != CredentialChange })
}

func replayRecord(edit *image.Edit, record records.Record, offset int64) entry {
	before := edit.View()
	e := entry{record: record, imported: before.InTransaction() || before.MetadataVersion() == 0}

	switch r := record.(type) {
	case *records.PartitionChange:
		old := partitionOf(before, r)
		edit.Replay(r, offset)
		e.shape = shapeOf(edit.View(), r, old)
		return e
	case *records.BrokerRegistrationChange:
		b, registered := before.Broker(r.BrokerID)
		if !registered {
			break // The replay reports that.
		}
		switch kindOfBrokerChange(r) {
		case DirectoryFailure:
			e.failedDirectories = collections.Without(b.LogDirs, r.LogDirs...)
		case Cordon:
			e.cordonsNothing = len(b.CordonedLogDirs) == 0 && len(r.CordonedLogDirs) == 0
		}
	}
	edit.Replay(record, offset)
	return e
}

func unreadable(b records.Batch, err error) error {
	return fmt.Errorf("cannot apply the batch at offset %d: %w; if a newer Kafka has written it, upgrade YAKt", b.BaseOffset(), err)
}
