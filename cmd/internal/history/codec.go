package history

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"yakt/controller/events"
	"yakt/records"
)

// codec writes or reads the rows of a frame. One list of fields serves both directions.
type codec struct {
	data     []byte
	reading  bool
	full     bool // the format of fullFrame
	failed   bool
	previous *row // a row stores its differences from the one before it
}

var errDamaged = errors.New("the data is damaged")

func decodeRows(f frame) (rows []row, err error) {
	c := codec{data: f.payload, reading: true, full: f.kind == fullFrame}
	for len(c.data) > 0 && !c.failed {
		rows = append(rows, row{})
		c.row(&rows[len(rows)-1])
	}
	if c.failed {
		return nil, errDamaged
	}
	return rows, nil
}

var noRow = row{Event: events.Event{Time: timeOf(0)}}

func (c *codec) row(r *row) {
	last := cmp.Or(c.previous, &noRow)
	delta(c, &r.Offset, last.Offset)
	if !c.repeats(!c.reading && sameOrigin(r, last)) {
		c.origin(r, last)
	} else if text(c, &r.Topic, last.Topic); c.reading {
		r.epoch, r.Time, r.scope, r.Type, r.Name = last.epoch, last.Time, last.scope, last.Type, last.Name
		r.Cause, r.Request, r.Broker = last.Cause, last.Request, last.Broker
		r.Principal, r.ClientID, r.Address, r.ForwardedBy = last.Principal, last.ClientID, last.Address, last.ForwardedBy
	}
	if !c.repeats(!c.reading && sameEffect(r, last)) {
		c.effect(r)
	} else if c.reading {
		r.Count, r.Leaders, r.Offline, r.Brokers = last.Count, last.Leaders, last.Offline, last.Brokers
		r.Shrank, r.Grew = last.Shrank, last.Grew
	}
	items(c, &r.Values, c.value)
	items(c, &r.Partitions, c.partition)
	if c.full && c.reading {
		for i := range r.Partitions {
			r.countISR(&r.Partitions[i])
		}
	}
	c.previous = r
}

// repeats codes whether some fields are those of the last row.
func (c *codec) repeats(same bool) bool {
	if c.full {
		return false
	}
	c.flag(&same)
	return same
}

func sameOrigin(a, b *row) bool {
	return a.epoch == b.epoch && a.Time.Equal(b.Time) && a.scope == b.scope && a.Type == b.Type && a.Name == b.Name &&
		a.Cause == b.Cause && a.Request == b.Request && same(a.Broker, b.Broker) &&
		a.Principal == b.Principal && a.ClientID == b.ClientID && a.Address == b.Address && a.ForwardedBy == b.ForwardedBy
}

func (c *codec) origin(r, last *row) {
	ms := r.Time.UnixMilli()
	delta(c, &r.epoch, last.epoch)
	delta(c, &ms, last.Time.UnixMilli())
	r.Time = timeOf(ms)
	delta(c, &r.scope, 0)
	text(c, &r.Type, last.Type)
	text(c, &r.Topic, last.Topic)
	text(c, &r.Name, last.Name)
	text(c, &r.Cause, last.Cause)
	text(c, &r.Request, last.Request)
	text(c, &r.Principal, last.Principal)
	text(c, &r.ClientID, last.ClientID)
	text(c, &r.Address, last.Address)
	optional(c, &r.Broker, c.id)
	if !c.full {
		text(c, &r.ForwardedBy, last.ForwardedBy)
	}
}

func sameEffect(a, b *row) bool {
	return a.Count == b.Count && a.Leaders == b.Leaders && a.Offline == b.Offline && a.Shrank == b.Shrank &&
		a.Grew == b.Grew && slices.Equal(a.Brokers, b.Brokers)
}

func (c *codec) effect(r *row) {
	delta(c, &r.Count, 0)
	delta(c, &r.Leaders, 0)
	delta(c, &r.Offline, 0)
	c.ids(&r.Brokers)
	if !c.full {
		delta(c, &r.Shrank, 0)
		delta(c, &r.Grew, 0)
	}
}

func (c *codec) value(v *events.Value) {
	plain := func(s *string) { text(c, s, "") }
	plain(&v.Name)
	optional(c, &v.Before, plain)
	optional(c, &v.After, plain)
	c.flag(&v.Secret)
}

// partition codes the state before as its differences from a healthy partition, and the state after
// as its differences from that.
func (c *codec) partition(p *events.Partition) {
	c.id(&p.ID)
	if c.full {
		for _, s := range []*events.PartitionState{&p.Before, &p.After} {
			c.id(&s.Leader)
			c.ids(&s.Replicas)
			c.state(s, s, allFields&^(leaderField|replicasField))
		}
		return
	}
	c.ids(&p.Before.Replicas)
	healthy := events.PartitionState{Leader: records.NoLeader, Replicas: p.Before.Replicas, ISR: p.Before.Replicas}
	if len(healthy.Replicas) > 0 {
		healthy.Leader = healthy.Replicas[0]
	}
	c.differences(&p.Before, &healthy)
	c.differences(&p.After, &p.Before)
}

// A set of the fields of a partition's state has a bit for the leader, and one for each of lists.
const (
	leaderField   = 1
	replicasField = 2
	allFields     = 63
)

func lists(s *events.PartitionState) [5]*[]int32 {
	return [...]*[]int32{&s.Replicas, &s.ISR, &s.ELR, &s.Adding, &s.Removing}
}

func (c *codec) differences(s, base *events.PartitionState) {
	fields := 0
	if !c.reading {
		fields = differs(s.Replicas, base.Replicas, 0) | differs(s.ISR, base.ISR, 1) | differs(s.ELR, base.ELR, 2) |
			differs(s.Adding, base.Adding, 3) | differs(s.Removing, base.Removing, 4)
		if s.Leader != base.Leader {
			fields |= leaderField
		}
	}
	delta(c, &fields, 0)
	c.state(s, base, fields)
}

// differs returns the bit of one of lists, if it differs.
func differs(a, b []int32, list int) int {
	if slices.Equal(a, b) {
		return 0
	}
	return replicasField << list
}

// state codes some fields. The others are those of base.
func (c *codec) state(s, base *events.PartitionState, fields int) {
	if c.reading {
		*s = *base
	}
	if fields&leaderField != 0 {
		c.id(&s.Leader)
	}
	for i, ids := range lists(s) {
		if fields&(replicasField<<i) != 0 {
			c.ids(ids)
		}
	}
	if s.ISR == nil {
		s.ISR = []int32{} // JSON always has this list
	}
}

func (c *codec) ids(all *[]int32) {
	if !c.reading { // most of the follower's bytes come from here
		data := binary.AppendVarint(c.data, int64(len(*all)))
		for _, id := range *all {
			data = binary.AppendVarint(data, int64(id))
		}
		c.data = data
		return
	}
	*all = nil
	if n := c.length(0); n > 0 {
		*all = make([]int32, n)
	}
	for i := range *all {
		c.id(&(*all)[i])
	}
}

func (c *codec) id(n *int32) { delta(c, n, 0) }

func (c *codec) flag(b *bool) {
	n := 0
	if *b {
		n = 1
	}
	delta(c, &n, 0)
	*b = n != 0
}

// length codes a number that cannot exceed the bytes that are left.
func (c *codec) length(n int) int {
	delta(c, &n, 0)
	if c.reading && (n < -1 || n > len(c.data)) {
		c.failed = true
	}
	if c.failed {
		return 0
	}
	return n
}

// delta codes the difference from base as a signed varint.
func delta[T int | int32 | int64 | scope](c *codec, n *T, base T) {
	if !c.reading {
		c.data = binary.AppendVarint(c.data, int64(*n)-int64(base))
		return
	}
	d, size := binary.Varint(c.data)
	if size <= 0 {
		c.failed = true
		return
	}
	*n, c.data = T(int64(base)+d), c.data[size:]
}

// text codes a length and bytes, or -1 for the same as last. So a frame contains each of its texts
// literally, and a search can skip frames without decoding them.
func text[T ~string](c *codec, s *T, last T) {
	switch {
	case c.reading:
		if n := c.length(0); n < 0 {
			*s = last
		} else {
			*s, c.data = T(c.data[:n]), c.data[n:]
		}
	case *s == last:
		c.length(-1)
	default:
		c.length(len(*s))
		c.data = append(c.data, *s...)
	}
}

func optional[T any](c *codec, p **T, code func(*T)) {
	present := *p != nil
	if c.flag(&present); !present {
		return
	}
	if c.reading {
		*p = new(T)
	}
	code(*p)
}

func items[T any](c *codec, all *[]T, code func(*T)) {
	if n := c.length(len(*all)); c.reading && n > 0 {
		*all = make([]T, n)
	}
	for i := range *all {
		code(&(*all)[i])
	}
}
