package history

// This file encodes and decodes rows, which are events as they are stored in the payload of a frame.
// The order of the fields is a stored format. A row has these parts:
//
//	offset      its distance from the offset of the row before it
//	origin      when, by whom and why it happened, and to what
//	effect      how many partitions it has changed, and on which brokers
//	values      the settings that it has changed
//	partitions  their states before and after
//
// The origin and the effect each begin with a flag that they repeat those of the row before. Then only the topic
// follows. A fullFrame, which the first releases have stored, has no such flags and lacks a few fields.
//
// Numbers are signed varints. A text is its length and its bytes, or -1 to repeat the previous row's text. In a rowsFrame,
// a partition stores only the lists that have changed.

import (
	"cmp"
	"encoding/binary"
	"slices"

	"yakt/controller/events"
	"yakt/records"
)

// codec writes or reads the rows of one frame. To code a field means to write it or to read it, so one list of
// fields serves both directions, and the two cannot drift apart.
type codec struct {
	// data has the bytes that have been written, or those that are left to read.
	data []byte
	// reading says that the codec reads. Otherwise it writes.
	reading bool
	// full says that the codec reads a fullFrame. Nothing writes that format.
	full bool
	// failed says that the data that is being read is damaged. What has been read then means nothing.
	failed bool
	// previous is the row that was coded last, or nil before the first.
	previous *row
}

// decodeRows returns the rows of a frame, or errDamaged.
func decodeRows(f frame) ([]row, error) {
	c := codec{data: f.payload, reading: true, full: f.kind == fullFrame}
	var rows []row
	for len(c.data) > 0 && !c.failed {
		rows = append(rows, row{})
		c.row(&rows[len(rows)-1])
	}

	if c.failed {
		return nil, errDamaged
	}
	return rows, nil
}

// noRow stands for the row before the first one of a frame.
var noRow = row{Event: events.Event{Time: timeOf(0)}}

// row codes one row, as its differences from the one before it.
func (c *codec) row(r *row) {
	previous := cmp.Or(c.previous, &noRow)
	delta(c, &r.Offset, previous.Offset)

	if c.repeats(!c.reading && sameOrigin(r, previous)) {
		text(c, &r.Topic, previous.Topic)
		if c.reading {
			copyOrigin(r, previous)
		}
	} else {
		c.origin(r, previous)
	}

	if c.repeats(!c.reading && sameEffect(r, previous)) {
		if c.reading {
			copyEffect(r, previous)
		}
	} else {
		c.effect(r)
	}

	items(c, &r.Values, c.value)
	items(c, &r.Partitions, c.partition)

	// A fullFrame lacks the counts of the ISRs that shrank and grew, but its partitions show them.
	if c.full {
		for i := range r.Partitions {
			r.countISR(&r.Partitions[i])
		}
	}
	c.previous = r
}

// repeats codes the flag that a part of a row is the same as in the row before, and returns that flag.
// A codec that reads ignores the argument.
func (c *codec) repeats(same bool) bool {
	if c.full {
		return false
	}
	c.flag(&same)
	return same
}

// origin codes the fields that sameOrigin compares, and the topic.
func (c *codec) origin(r, previous *row) {
	delta(c, &r.epoch, previous.epoch)

	ms := r.Time.UnixMilli()
	delta(c, &ms, previous.Time.UnixMilli())
	r.Time = timeOf(ms)

	number(c, &r.scope)
	text(c, &r.Type, previous.Type)
	text(c, &r.Topic, previous.Topic)
	text(c, &r.Name, previous.Name)
	text(c, &r.Cause, previous.Cause)
	text(c, &r.Request, previous.Request)
	text(c, &r.Principal, previous.Principal)
	text(c, &r.ClientID, previous.ClientID)
	text(c, &r.Address, previous.Address)
	optional(c, &r.Broker, c.id)
	if !c.full {
		text(c, &r.ForwardedBy, previous.ForwardedBy)
	}
}

// sameOrigin reports whether two rows have the same origin, apart from their topics.
func sameOrigin(a, b *row) bool {
	return a.epoch == b.epoch &&
		a.Time.Equal(b.Time) &&
		a.scope == b.scope &&
		a.Type == b.Type &&
		a.Name == b.Name &&
		a.Cause == b.Cause &&
		a.Request == b.Request &&
		a.Principal == b.Principal &&
		a.ClientID == b.ClientID &&
		a.Address == b.Address &&
		same(a.Broker, b.Broker) &&
		a.ForwardedBy == b.ForwardedBy
}

// copyOrigin copies the fields that sameOrigin compares.
func copyOrigin(to, from *row) {
	to.epoch = from.epoch
	to.Time = from.Time
	to.scope = from.scope
	to.Type = from.Type
	to.Name = from.Name
	to.Cause = from.Cause
	to.Request = from.Request
	to.Principal = from.Principal
	to.ClientID = from.ClientID
	to.Address = from.Address
	to.Broker = from.Broker
	to.ForwardedBy = from.ForwardedBy
}

// effect codes the fields that sameEffect compares.
func (c *codec) effect(r *row) {
	number(c, &r.Count)
	number(c, &r.Leaders)
	number(c, &r.Offline)
	c.ids(&r.Brokers)
	if !c.full {
		number(c, &r.Shrank)
		number(c, &r.Grew)
	}
}

// sameEffect reports whether two rows count the same changes of partitions, on the same brokers.
func sameEffect(a, b *row) bool {
	return a.Count == b.Count &&
		a.Leaders == b.Leaders &&
		a.Offline == b.Offline &&
		a.Shrank == b.Shrank &&
		a.Grew == b.Grew &&
		slices.Equal(a.Brokers, b.Brokers)
}

// copyEffect copies the fields that sameEffect compares.
func copyEffect(to, from *row) {
	to.Count = from.Count
	to.Leaders = from.Leaders
	to.Offline = from.Offline
	to.Shrank = from.Shrank
	to.Grew = from.Grew
	to.Brokers = from.Brokers
}

// value codes a setting with its values before and after.
func (c *codec) value(v *events.Value) {
	plainText := func(s *string) { text(c, s, "") }
	plainText(&v.Name)
	optional(c, &v.Before, plainText)
	optional(c, &v.After, plainText)
	c.flag(&v.Secret)
}

// partition codes the state before as its differences from a healthy partition, and the state after
// as its differences from the state before.
func (c *codec) partition(p *events.Partition) {
	c.id(&p.ID)
	if c.full {
		c.stateInFull(&p.Before)
		c.stateInFull(&p.After)
		return
	}

	c.ids(&p.Before.Replicas)
	replicas := p.Before.Replicas
	healthy := events.PartitionState{Leader: records.NoLeader, Replicas: replicas, ISR: replicas}
	if len(replicas) > 0 {
		healthy.Leader = replicas[0]
	}

	c.differences(&p.Before, &healthy)
	c.differences(&p.After, &p.Before)
}

// These bits make up a set of the fields of a partition's state. Such sets are stored.
const (
	leaderField = 1 << iota
	replicasField
	isrField
	elrField
	addingField
	removingField
)

// stateInFull codes all fields of a partition's state.
func (c *codec) stateInFull(s *events.PartitionState) {
	c.stateFields(s, leaderField|replicasField|isrField|elrField|addingField|removingField)
}

// differences codes the set of the fields in which a partition's state differs from a base, and then those fields.
func (c *codec) differences(s, base *events.PartitionState) {
	var fields int
	if c.reading {
		*s = *base
	} else {
		fields = differingFields(s, base)
	}
	number(c, &fields)
	c.stateFields(s, fields)
}

// differingFields returns the set of the fields in which two states differ.
func differingFields(a, b *events.PartitionState) (fields int) {
	if a.Leader != b.Leader {
		fields |= leaderField
	}
	if !slices.Equal(a.Replicas, b.Replicas) {
		fields |= replicasField
	}
	if !slices.Equal(a.ISR, b.ISR) {
		fields |= isrField
	}
	if !slices.Equal(a.ELR, b.ELR) {
		fields |= elrField
	}
	if !slices.Equal(a.Adding, b.Adding) {
		fields |= addingField
	}
	if !slices.Equal(a.Removing, b.Removing) {
		fields |= removingField
	}
	return fields
}

// stateFields codes a set of the fields of a partition's state.
func (c *codec) stateFields(s *events.PartitionState, fields int) {
	if fields&leaderField != 0 {
		c.id(&s.Leader)
	}
	if fields&replicasField != 0 {
		c.ids(&s.Replicas)
	}
	if fields&isrField != 0 {
		c.ids(&s.ISR)
	}
	if fields&elrField != 0 {
		c.ids(&s.ELR)
	}
	if fields&addingField != 0 {
		c.ids(&s.Adding)
	}
	if fields&removingField != 0 {
		c.ids(&s.Removing)
	}

	if s.ISR == nil {
		s.ISR = []int32{} // The JSON of an event always has this list, and never null.
	}
}

// ids codes a list of brokers. An empty list is read as nil.
func (c *codec) ids(list *[]int32) {
	if !c.reading {
		// Most bytes of the history are written here, so this does without a call for each id.
		data := binary.AppendVarint(c.data, int64(len(*list)))
		for _, id := range *list {
			data = binary.AppendVarint(data, int64(id))
		}
		c.data = data
		return
	}

	*list = nil
	if n := c.length(0); n > 0 {
		*list = make([]int32, n)
	}
	for i := range *list {
		c.id(&(*list)[i])
	}
}

// id codes the id of a broker or a partition.
func (c *codec) id(n *int32) { number(c, n) }

// flag codes a bool as 0 or 1.
func (c *codec) flag(b *bool) {
	n := 0
	if *b {
		n = 1
	}
	number(c, &n)
	*b = n != 0
}

// sameText takes the place of a text's length if that text is the same as in the row before.
const sameText = -1

// length codes the length of a text or a list, and returns it. A codec that reads ignores the argument.
// It refuses a length beyond the bytes that are left, so that damaged data cannot cause a huge allocation.
func (c *codec) length(n int) int {
	number(c, &n)
	if c.reading && (n < sameText || n > len(c.data)) {
		c.failed = true
	}
	if c.failed {
		return 0
	}
	return n
}

// integer has the types of the numbers in a row.
type integer interface{ int | int32 | int64 | scope }

// number codes a number as a signed varint.
func number[T integer](c *codec, n *T) { delta(c, n, 0) }

// delta codes the difference of a number from a base, as a signed varint.
func delta[T integer](c *codec, n *T, base T) {
	if !c.reading {
		c.data = binary.AppendVarint(c.data, int64(*n)-int64(base))
		return
	}

	difference, size := binary.Varint(c.data)
	if size <= 0 {
		c.failed = true
		return
	}
	*n = T(int64(base) + difference)
	c.data = c.data[size:]
}

// text codes a length and bytes, or sameText for a text that equals the previous one. So a frame contains each of its
// texts literally, and a search can skip frames without decoding them.
func text[T ~string](c *codec, s *T, previous T) {
	if c.reading {
		n := c.length(0)
		if n == sameText {
			*s = previous
			return
		}
		*s = T(c.data[:n])
		c.data = c.data[n:]
		return
	}

	if *s == previous {
		c.length(sameText)
		return
	}
	c.length(len(*s))
	c.data = append(c.data, *s...)
}

// optional codes whether a pointer is set, and then what it points to.
func optional[T any](c *codec, p **T, code func(*T)) {
	present := *p != nil
	c.flag(&present)
	if !present {
		return
	}

	if c.reading {
		*p = new(T)
	}
	code(*p)
}

// items codes the length of a list, and then each of its items.
func items[T any](c *codec, list *[]T, code func(*T)) {
	n := c.length(len(*list))
	if c.reading && n > 0 {
		*list = make([]T, n)
	}
	for i := range *list {
		code(&(*list)[i])
	}
}
