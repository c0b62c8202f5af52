package history

import (
	"cmp"
	"slices"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

// row is an event as it is stored: without ID and Text.
type row struct {
	events.Event
	epoch int32
	scope scope
}

// listed reports whether a query that is not by topic sees the row.
func (r *row) listed() bool { return r.scope != scopeTopic }

// routine reports whether the row may be dropped to make room for others. An unclean election of
// many topics keeps the row that stands for them.
func (r *row) routine() bool {
	return r.Type == events.PartitionsChanged || r.Type == events.PartitionsUnclean && r.scope == scopeTopic
}

// scope tells which queries see a row. No query sees two rows with the same offset.
type scope byte

const (
	scopeAll     scope = iota
	scopeSummary       // stands for many partitions; not for a query by topic
	scopeTopic         // one topic's share of such a row, or of a broker's; only for a query by topic
)

// replayState is the image before the next record. It replays only when an event needs the image. The
// creation of a topic and a change of an ISR do not, and the follower soon moves on to the
// controller's own image.
type replayState struct {
	*scratch
	edit         *image.Edit
	unreplayed   []records.Batch // wait for their replay
	authors      authorCache
	lastOfBroker storedEvents

	// The records of the present batch or transaction follow the pending ones.
	records  []records.Record
	base     int64 // the offset of the first
	replayed int   // the records before it are in the edit

	// While only partitions change, the image and these make the present state without a replay.
	changedPartitions map[partitionID]*events.PartitionState // nil: another record has come in between
	topics            map[records.UUID]knownTopic
	lastTopic         knownTopic // of the last change
}

// scratch is memory that the follower uses again and again. A returning broker changes so many
// partitions that their garbage would cost more than their events.
type scratch struct {
	rows    []row                     // empty between rounds
	states  []events.Partition        // of the rows that are not stored yet
	changes []change                  // of the present operation
	decoded []records.PartitionChange // of the present batch
}

// knownTopic is a topic whose partitions have changed.
type knownTopic struct {
	*image.Topic
	number int32 // counts the topics of a state
}

type partitionID struct{ topic, id int32 }

// maxChangedPartitions limits the partitions that a state keeps beside its image.
const maxChangedPartitions = 100_000

func (h *History) newState(img *image.Image) *replayState {
	return &replayState{scratch: &h.scratch, edit: img.Edit(), authors: authorCache{}, lastOfBroker: h.lastOfBroker}
}

// image returns the state after the pending batches, for reading until the next call.
func (s *replayState) image() *image.Image {
	for _, b := range s.unreplayed {
		s.edit.ReplayBatch(b)
	}
	s.unreplayed = nil
	return s.edit.View()
}

// imageAt returns the state before an offset of the present records, or a later one that was needed.
func (s *replayState) imageAt(offset int64) *image.Image {
	s.image()
	for ; s.base+int64(s.replayed) < offset; s.replayed++ {
		s.edit.Replay(s.records[s.replayed], s.base+int64(s.replayed))
	}
	return s.edit.View()
}

// skip passes a batch whose events are not needed.
func (s *replayState) skip(b records.Batch) {
	s.unreplayed, s.changedPartitions = append(s.unreplayed, b), nil
}

// derive appends the events of the first batch, or of all batches of a metadata transaction, and
// returns the number of these batches. It moves the state past them. The result depends on nothing
// else but earlier events, so all nodes agree. If the transaction does not end in the entries, it
// takes none.
func derive(rows []row, s *replayState, entries []entry) (_ []row, taken int) {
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
		var spare []records.PartitionChange
		if taken == 1 {
			s.decoded = slices.Grow(s.decoded[:0], min(b.Count(), maxStates))
			spare = s.decoded[:cap(s.decoded)]
		}
		decoded := must(b.DecodeUsing(spare))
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
	s.records, s.base, s.replayed = all, offset, 0
	var op operation
	for _, by := range s.authors.of(entries[0].authors, len(all), transaction) {
		op = operation{
			state: s, batch: first, by: by, records: all[:by.Records], base: offset, rows: rows,
			rowOfGrowth: emptied(op.rowOfGrowth),
		}
		rows = op.events()
		all, offset = all[by.Records:], offset+int64(by.Records)
	}
	if s.replayed > 0 {
		s.imageAt(offset)
		return rows, taken
	}
	for _, e := range entries[:taken] {
		s.unreplayed = append(s.unreplayed, e.batch)
	}
	return rows, taken
}

// operation derives the events of the records that one request, or one step of it, has written.
type operation struct {
	state   *replayState
	batch   records.Batch
	by      author
	records []records.Record
	base    int64 // offset of the first record
	rows    []row

	current      int                                          // the present record
	rowOfGrowth  map[records.UUID]int                         // the rows of topics that get partitions
	rowOfSubject map[subject]int                              // the rows that collect values
	removedACLs  map[records.UUID]*records.AccessControlEntry // that the operation removes
	changes      []change
	states       []events.Partition // of each change
	restarts     map[int32]bool     // see restarted
	brokerRow    int                // the row of the broker that has changed, plus one
}

// subject is an object whose changes within one operation are one event.
type subject struct {
	kind events.Type
	name string
}

// events appends the events to the rows, by offset.
func (op *operation) events() []row {
	first := len(op.rows)
	for op.current = range op.records {
		if r, ok := op.records[op.current].(*records.PartitionChange); ok {
			op.partitionChange(r)
			continue
		}
		op.record(op.records[op.current])
		op.state.changedPartitions = nil
	}
	op.partitionEvents()
	slices.SortStableFunc(op.rows[first:], func(a, b row) int { return cmp.Compare(a.Offset, b.Offset) })
	return op.rows
}

// before returns the image before the present record.
func (op *operation) before() *image.Image { return op.state.imageAt(op.base + int64(op.current)) }

// add appends an event at the present record. The result is valid until the next call.
func (op *operation) add(e events.Event) *row {
	e.Time, e.Offset = timeOf(op.batch.Timestamp()), op.base+int64(op.current)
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
	i, ok := op.rowOfSubject[key]
	if !ok {
		i = len(op.rows)
		op.add(e)
		put(&op.rowOfSubject, key, i)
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
