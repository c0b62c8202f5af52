package history

import (
	"cmp"
	"slices"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

// entry is a committed batch with the authors that its raft entry names.
type entry struct {
	batch   records.Batch
	authors []byte
	before  *image.Image // only if the previous entry of the queue does not precede this one
}

// row is an event as it is stored: without ID and Text.
type row struct {
	events.Event
	epoch int32
	scope scope
}

// listed reports whether a query that is not by topic sees the row.
func (r *row) listed() bool { return r.scope != part }

// routine reports whether the row may be dropped to make room for others. An unclean election of
// many topics keeps the row that stands for them.
func (r *row) routine() bool {
	return r.Type == events.PartitionsChanged || r.Type == events.PartitionsUnclean && r.scope == part
}

// scope tells which queries see a row. No query sees two rows with the same offset.
type scope byte

const (
	always scope = iota
	whole        // stands for many partitions; not for a query by topic
	part         // one topic's share of such a row, or of a broker's; only for a query by topic
)

// state is the image before the next record. It replays only when an event needs the image. The
// creation of a topic and a change of an ISR do not, and the follower soon moves on to the
// controller's own image.
type state struct {
	edit    *image.Edit
	pending []func(*image.Edit)
	size    int // of the pending records
	authors knownAuthors
	stored  storedEvents

	// While only partitions change, the image and these make the present state without a replay.
	changed map[partitionID]*events.PartitionState // nil: another record has come in between
	topic   *image.Topic                           // of the last change
}

type partitionID struct {
	topic records.UUID
	id    int32
}

// maxPending limits the records that wait for their replay.
const maxPending = 100_000

func newState(img *image.Image, stored storedEvents) *state {
	return &state{edit: img.Edit(), authors: knownAuthors{}, stored: stored}
}

// image returns the state for reading until the next call.
func (s *state) image() *image.Image {
	for _, replay := range s.pending {
		replay(s.edit)
	}
	s.pending, s.size = nil, 0
	return s.edit.View()
}

func (s *state) later(records int, replay func(*image.Edit)) {
	s.pending = append(s.pending, replay)
	if s.size += records; s.size > maxPending {
		s.image()
	}
}

// skip passes a batch whose events are not needed.
func (s *state) skip(b records.Batch) {
	s.later(b.Count(), func(e *image.Edit) { e.ReplayBatch(b) })
	s.changed = nil
}

// derive appends the events of the first batch, or of all batches of a metadata transaction, and
// returns the number of these batches. It moves the state past them. The result depends on nothing
// else but earlier events, so all nodes agree. If the transaction does not end in the entries, it
// takes none.
func derive(rows []row, s *state, entries []entry) (_ []row, taken int) {
	first := entries[0].batch
	if first.Control() {
		rows = append(rows, controlEvents(s, first)...)
		s.skip(first)
		return rows, 1
	}
	var all []records.Record
	open, transaction, aborted := false, false, false
	for taken == 0 || open {
		if taken == len(entries) || taken > 0 && entries[taken].before != nil {
			return rows, 0
		}
		b := entries[taken].batch
		taken++
		if b.Control() { // only Apache's controllers let a transaction outlive its epoch
			aborted = true
			continue
		}
		decoded := must(b.Decode())
		for _, r := range decoded {
			switch r.(type) {
			case *records.BeginTransaction:
				open, transaction = true, true
			case *records.EndTransaction:
				open = false
			case *records.AbortTransaction:
				open, aborted = false, true
			}
		}
		if taken == 1 {
			all = decoded
		} else {
			all = append(all, decoded...)
		}
	}
	if aborted {
		for _, e := range entries[:taken] {
			s.skip(e.batch)
		}
		return rows, taken
	}
	offset := first.BaseOffset()
	var op operation
	for _, by := range s.authors.of(entries[0].authors, len(all), transaction) {
		op = operation{
			state: s, batch: first, by: by, records: all[:by.Records], base: offset, rows: rows,
			grown: emptied(op.grown),
		}
		rows = op.events()
		all, offset = all[by.Records:], offset+int64(by.Records)
	}
	return rows, taken
}

// operation derives the events of the records that one request, or one step of it, has written.
type operation struct {
	state   *state
	batch   records.Batch
	by      author
	records []records.Record
	base    int64 // offset of the first record
	rows    []row

	at       int                                          // the present record
	replayed int                                          // the records before it are in the state
	grown    map[records.UUID]int                         // the rows of topics that get partitions
	subjects map[subject]int                              // the rows that collect values
	acls     map[records.UUID]*records.AccessControlEntry // that the operation removes
	changes  []change
	states   []events.Partition // of each change
	restarts map[int32]bool     // see restarted
	broker   int                // the row of the broker that has changed, plus one
}

// subject is an object whose changes within one operation are one event.
type subject struct {
	kind events.Type
	name string
}

// events appends the events to the rows, by offset.
func (op *operation) events() []row {
	first := len(op.rows)
	for op.at = range op.records {
		if r, ok := op.records[op.at].(*records.PartitionChange); ok {
			op.partitionChange(r)
			continue
		}
		op.record(op.records[op.at])
		op.state.changed = nil
	}
	op.partitionEvents()
	op.replayTo(len(op.records))
	slices.SortStableFunc(op.rows[first:], func(a, b row) int { return cmp.Compare(a.Offset, b.Offset) })
	return op.rows
}

func (op *operation) replayTo(end int) {
	if end <= op.replayed {
		return
	}
	todo, base := op.records[op.replayed:end], op.base+int64(op.replayed)
	op.replayed = end
	op.state.later(len(todo), func(e *image.Edit) {
		for i, r := range todo {
			e.Replay(r, base+int64(i))
		}
	})
}

// before returns the image before the present record.
func (op *operation) before() *image.Image {
	op.replayTo(op.at)
	return op.state.image()
}

// add appends an event at the present record. The result is valid until the next call.
func (op *operation) add(e events.Event) *row {
	e.Time, e.Offset = timeOf(op.batch.Timestamp()), op.base+int64(op.at)
	e.Request, e.Principal, e.ClientID, e.Address = op.by.API, op.by.Principal, op.by.ClientID, op.by.Host
	e.ForwardedBy = op.by.Via
	op.rows = append(op.rows, row{Event: e, epoch: op.batch.LeaderEpoch()})
	return &op.rows[len(op.rows)-1]
}

// collect adds a value to the event of a subject, if it has changed. The first value creates that
// event from e. A secret counts as changed whenever it is set, so no event confirms a guess.
func (op *operation) collect(name string, e events.Event, v events.Value) {
	if same(v.Before, v.After) && (!v.Secret || v.After == nil) {
		return
	}
	key := subject{e.Type, name}
	i, ok := op.subjects[key]
	if !ok {
		i = len(op.rows)
		op.add(e)
		put(&op.subjects, key, i)
	}
	op.rows[i].Values = append(op.rows[i].Values, v)
}

// emptied returns a map for the next operation. Emptying a large one would cost more than a new one.
func emptied[K comparable, V any](m map[K]V) map[K]V {
	if len(m) > 8 {
		return nil
	}
	clear(m)
	return m
}

func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

func timeOf(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

// must is for batches that the controller has decoded already.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
