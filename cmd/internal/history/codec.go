package history

import (
	"encoding/binary"
	"errors"

	"yakt/controller/events"
)

// codec writes or reads the rows of a frame. One list of fields serves both directions.
type codec struct {
	data    []byte
	reading bool
	failed  bool
	last    row // a row stores its differences from the one before it
}

var errDamaged = errors.New("the data is damaged")

func decodeRows(data []byte) (rows []row, err error) {
	c := codec{data: data, reading: true}
	for len(c.data) > 0 && !c.failed {
		rows = append(rows, row{})
		c.row(&rows[len(rows)-1])
	}
	if c.failed {
		return nil, errDamaged
	}
	return rows, nil
}

func (c *codec) row(r *row) {
	last := &c.last
	ms := r.Time.UnixMilli()
	lastMs := int64(0)
	if !last.Time.IsZero() {
		lastMs = last.Time.UnixMilli()
	}
	delta(c, &r.Offset, last.Offset)
	delta(c, &r.epoch, last.epoch)
	delta(c, &ms, lastMs)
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
	delta(c, &r.Count, 0)
	delta(c, &r.Leaders, 0)
	delta(c, &r.Offline, 0)
	items(c, &r.Brokers, c.id)
	items(c, &r.Values, c.value)
	items(c, &r.Partitions, c.partition)
	c.last = *r
}

func (c *codec) value(v *events.Value) {
	plain := func(s *string) { text(c, s, "") }
	plain(&v.Name)
	optional(c, &v.Before, plain)
	optional(c, &v.After, plain)
	c.flag(&v.Secret)
}

func (c *codec) partition(p *events.Partition) {
	c.id(&p.ID)
	for _, s := range []*events.PartitionState{&p.Before, &p.After} {
		c.id(&s.Leader)
		for _, ids := range []*[]int32{&s.Replicas, &s.ISR, &s.ELR, &s.Adding, &s.Removing} {
			items(c, ids, c.id)
		}
		if s.ISR == nil {
			s.ISR = []int32{} // JSON always has this list
		}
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
