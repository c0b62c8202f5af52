package history

// This file turns committed batches into events. It splits a batch into operations, each of which has the records that
// one request has written, and lets each operation add its events. An event depends only on the log and on earlier
// events, so all nodes derive the same ones, with the same ids.

import (
	"cmp"
	"slices"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

// row is an event as it is stored. Its ID and its Text are empty, since a query computes them.
type row struct {
	events.Event
	// epoch is the leader epoch of the event's batch. With the offset, it makes the event's id.
	epoch int32
	// scope says which queries see the row.
	scope scope
}

// scope says which queries see a row. An operation on many partitions is stored both as a summary and as rows for its
// topics. No query sees two rows with the same offset, so an id names one event. These values are stored.
type scope byte

const (
	// scopeAll is for a row that every query sees.
	scopeAll scope = iota
	// scopeSummary is for a row that stands for many partitions. A query by topic does not see it.
	scopeSummary
	// scopeTopic is for one topic's share of such a row, or of a broker's event. Only a query by topic sees it.
	scopeTopic
)

// listed reports whether a query that is not by topic sees the row.
func (r *row) listed() bool { return r.scope != scopeTopic }

// routine reports whether the row may be dropped to make room for others. An unclean election of
// many topics keeps the row that stands for them.
func (r *row) routine() bool {
	shareOfUnclean := r.Type == events.PartitionsUnclean && r.scope == scopeTopic
	return r.Type == events.PartitionsChanged || shareOfUnclean
}

// derive appends the events of the first entry, or of all entries of the metadata transaction that it begins. It
// moves the state past these entries, and returns their number. If the transaction does not end in the entries, it
// takes none.
func derive(rows []row, s *replayState, entries []entry) (_ []row, taken int) {
	first := entries[0].batch
	if first.Control() {
		rows = append(rows, controlEvents(s, first)...)
		s.skip(first)
		return rows, 1
	}

	u, complete := decodeUnit(s.scratch, entries)
	switch {
	case !complete:
		return rows, 0
	case u.aborted:
		s.skipAborted(u.entries)
	default:
		rows = appendEventsOf(rows, s, u)
	}
	return rows, len(u.entries)
}

// unit is what takes effect as a whole: one batch, or the batches of a metadata transaction (KIP-868).
type unit struct {
	// entries has these batches.
	entries []entry
	// records has the records of all of them.
	records []records.Record
	// transaction says that the unit is a transaction.
	transaction bool
	// aborted says that the transaction has had no effect.
	aborted bool
}

// decodeUnit decodes the unit with which some entries begin. It returns false if they do not have all of it.
func decodeUnit(memory *scratch, entries []entry) (u unit, complete bool) {
	u.records = memory.decode(entries[0].batch)
	open := u.trackTransaction(false, u.records)

	n := 1
	for ; open; n++ {
		// An entry has an image of its own only if batches are missing before it.
		if n == len(entries) || entries[n].before != nil {
			return unit{}, false
		}

		b := entries[n].batch
		if b.Control() {
			u.aborted = true // Only Apache's controllers let a transaction outlive its epoch, and the next one aborts it.
			continue
		}
		decoded := must(b.Decode())
		open = u.trackTransaction(open, decoded)
		u.records = append(u.records, decoded...)
	}

	u.entries = entries[:n]
	return u, true
}

// trackTransaction records the records that begin or end a transaction, and reports whether one is open after them.
func (u *unit) trackTransaction(open bool, next []records.Record) (stillOpen bool) {
	for _, r := range next {
		switch r.(type) {
		case *records.BeginTransaction:
			open = true
			u.transaction = true
		case *records.EndTransaction:
			open = false
		case *records.AbortTransaction:
			open = false
			u.aborted = true
		}
	}
	return open
}

// appendEventsOf appends the events of a unit that has taken effect, and moves the state past it.
func appendEventsOf(rows []row, s *replayState, u unit) []row {
	first := u.entries[0]
	offset := first.batch.BaseOffset()
	s.begin(u.records, offset)

	remaining := u.records
	var op operation
	for _, by := range s.authors.of(first.authors, len(u.records), u.transaction) {
		op = operation{
			state:       s,
			batch:       first.batch,
			by:          by,
			records:     remaining[:by.Records],
			base:        offset,
			rows:        rows,
			rowOfGrowth: emptied(op.rowOfGrowth),
		}
		rows = op.events()
		remaining = remaining[by.Records:]
		offset += int64(by.Records)
	}

	s.end(u.entries)
	return rows
}

// operation derives the events of the records that one request, or one step of it, has written.
type operation struct {
	// state gives the metadata before each record.
	state *replayState
	// batch is the first batch of the records. All their events get its time and its epoch.
	batch records.Batch
	// by is who has sent the request.
	by author
	// records has the records of the operation.
	records []records.Record
	// base is the offset of the first of them.
	base int64
	// current is the index of the record that is being looked at. A new event gets the offset of that record.
	current int

	// rows has the events that are not stored yet. The operation appends its own.
	rows []row
	// rowOfGrowth has, for each topic that is created or gets more partitions, the index in rows of that event.
	rowOfGrowth map[records.UUID]int
	// rowOfSubject has the index in rows of each event that collects values.
	rowOfSubject map[subject]int
	// brokerRow is the index in rows of the first event of a broker plus one, or 0 if there is no such event.
	brokerRow int

	// changes has the changes of partitions, whose events are made after the last record.
	changes []change
	// states has the partition of each of these changes, before and after it.
	states []events.Partition
	// brokersAtChanges has the brokers as they were at the last change of a partition.
	brokersAtChanges *image.Image

	// factors caches the first value of new topics, by their replication factor.
	factors map[int][]events.Value
	// restarts caches the results of restarted, by broker.
	restarts map[int32]bool
}

// subject is an object whose changes within one operation are one event, such as the configs of one topic.
type subject struct {
	kind events.Type
	name string
}

// events appends the events of the operation to its rows, in the order of their offsets, and returns all rows.
func (op *operation) events() []row {
	first := len(op.rows)
	for i, r := range op.records {
		op.current = i
		if change, ok := r.(*records.PartitionChange); ok {
			op.partitionChange(change)
		} else {
			op.record(r)
			op.state.pass(r, op.offset())
		}
	}
	op.partitionEvents()

	slices.SortStableFunc(op.rows[first:], func(a, b row) int { return cmp.Compare(a.Offset, b.Offset) })
	return op.rows
}

// offset returns the offset of the current record.
func (op *operation) offset() int64 { return op.base + int64(op.current) }

// before returns the image before the current record. That may have to replay records, so it is called only if needed.
func (op *operation) before() *image.Image { return op.state.imageAt(op.offset()) }

// add appends an event for the current record, with its time and its author. The result is valid until the next call.
func (op *operation) add(e events.Event) *row {
	e.Time = timeOf(op.batch.Timestamp())
	e.Offset = op.offset()
	e.Request = op.by.API
	e.Principal = op.by.Principal
	e.ClientID = op.by.ClientID
	e.Address = op.by.Host
	e.ForwardedBy = op.by.Via

	op.rows = append(op.rows, row{Event: e, epoch: op.batch.LeaderEpoch(), scope: scopeAll})
	return &op.rows[len(op.rows)-1]
}

// collect adds a value to the event of a subject, if it has changed. The first such value creates that event from e.
func (op *operation) collect(name string, e events.Event, v events.Value) {
	// A secret counts as changed whenever it is set. Otherwise a missing event would confirm a guess at its value.
	setsSecret := v.Secret && v.After != nil
	if same(v.Before, v.After) && !setsSecret {
		return
	}

	key := subject{kind: e.Type, name: name}
	i, exists := op.rowOfSubject[key]
	if !exists {
		i = len(op.rows)
		op.add(e)
		collections.Put(&op.rowOfSubject, key, i)
	}
	op.rows[i].Values = append(op.rows[i].Values, v)
}

// maxReusedMap is the size of the largest map that is worth emptying. A larger one costs more than a new one.
const maxReusedMap = 8

// emptied returns an empty map for the next operation, which may be nil.
func emptied[K comparable, V any](m map[K]V) map[K]V {
	if len(m) > maxReusedMap {
		return nil
	}
	clear(m)
	return m
}

// timeOf returns the time of a timestamp in milliseconds.
func timeOf(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

// must returns the result of decoding a batch that the controller has decoded already. If that fails all the same,
// History.record catches the panic, and leaves a gap.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
