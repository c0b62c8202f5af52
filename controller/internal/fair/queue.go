// Package fair decides whose work comes next, so that a busy client cannot starve the others.
//
// [Queue] orders the operations that wait for the controller's single writer. [Gate] limits work
// that runs on the callers' own goroutines, and lets their hosts take turns.
package fair

import (
	"container/heap"
	"time"
)

// Capacity is the number of items that may wait in one share of a Queue.
const Capacity = 10_000

// Share is the index of a kind of work, counted from 0. Each kind with waiting work gets an equal
// part of the worker's time.
type Share uint8

// noShare is in the key of a connection, whose items may belong to several shares.
const noShare = ^Share(0)

// Client identifies a client. All its connections share its turns.
type Client struct{ Principal, Host string }

// Source says whose turns an item takes.
type Source struct {
	Share  Share
	Client Client
	Port   uint16 // tells the client's connections apart
}

func (s Source) clientKey() Source     { return Source{Share: s.Share, Client: s.Client} }
func (s Source) connectionKey() Source { return Source{noShare, s.Client, s.Port} }

// Queue holds the items that wait for a single worker. Shares, clients and connections take turns:
//
//	share      client                connection     items
//	clients ─► User:a, 192.0.2.1 ─┬► port 40001 ──► 1 2 3 4 5
//	        │                     └► port 40002 ──► 1 2
//	        └► User:b, 192.0.2.9 ──► port 51000 ──► 1
//	brokers ─► …
//
// At each level, the next turn goes to the one that has used the least of the worker's time. So a
// client with slow requests has fewer turns.
//
// The items of a connection keep their order, even if they belong to different shares. The
// connection waits in the share of its first item. If a broker forwards the requests of several
// clients on one connection, each client has a connection here.
//
// A client may have as many items in a share as there are free places. So one client fills half of
// the places, two clients fill a third each, and the next client still finds room.
//
// A Queue reads no clock and iterates over no map, so the simulator can repeat a run. It is not
// safe for concurrent use.
type Queue[T any] struct {
	urgent   []*T
	root     lane[T]
	shares   []lane[T]
	lanes    map[Source]*lane[T] // of clients and connections with items
	unused   []*lane[T]
	length   int
	arrivals int64
	serving  *lane[T] // the connection of the latest item; nil if that was urgent
}

// entry is the place of an item on its connection.
type entry[T any] struct {
	item   *T
	client *lane[T]
	next   *entry[T]
}

// lane is a share, a client or a connection. It has a line of other lanes, or items.
type lane[T any] struct {
	key     Source
	parent  *lane[T]
	line    line[T] // lanes that wait for a turn
	waiting int     // items of a share or client

	first, last *entry[T] // of a connection

	used     time.Duration // time that the worker has spent here
	lastTurn time.Duration // the part of used that the latest turn took
	now      time.Duration // time that a lane in line would have used with an equal part
	arrival  int64         // decides between lanes that have used the same time
	inLine   bool          // waits for a turn of its parent, or has it
}

// NewQueue returns an empty queue with that many shares.
func NewQueue[T any](shares int) *Queue[T] {
	q := &Queue[T]{shares: make([]lane[T], shares), lanes: map[Source]*lane[T]{}}
	for i := range q.shares {
		q.shares[i].parent = &q.root
	}
	return q
}

// Len returns the number of waiting items.
func (q *Queue[T]) Len() int { return q.length }

// PushUrgent adds an item that comes before all items that take turns.
func (q *Queue[T]) PushUrgent(item *T) {
	q.urgent = append(q.urgent, item)
	q.length++
}

// Push adds an item behind the others of its connection. It returns false if the client has used up
// its places.
func (q *Queue[T]) Push(item *T, from Source) bool {
	s := &q.shares[from.Share]
	c := q.lane(from.clientKey(), s)
	if c.waiting >= Capacity-s.waiting {
		if c.waiting == 0 && !c.inLine {
			q.drop(c)
		}
		return false
	}
	q.add(q.place(item, c), from)
	return true
}

// PushStep adds the next step of the item that Next returned last. The step comes before the other
// items of its connection, and there is always a place for it.
func (q *Queue[T]) PushStep(item *T, from Source) {
	e := q.place(item, q.lane(from.clientKey(), &q.shares[from.Share]))
	if conn := q.serving; conn != nil && conn.first != nil {
		e.next, conn.first = conn.first, e
	} else {
		q.add(e, from)
	}
}

// place counts an item against its client and its share.
func (q *Queue[T]) place(item *T, client *lane[T]) *entry[T] {
	client.waiting++
	client.parent.waiting++
	q.length++
	return &entry[T]{item: item, client: client}
}

// add puts an entry at the end of its connection.
func (q *Queue[T]) add(e *entry[T], from Source) {
	conn := q.lane(from.connectionKey(), e.client)
	if conn.first == nil {
		conn.first = e
	} else {
		conn.last.next = e
	}
	conn.last = e
	q.enter(conn)
}

// lane returns the lane with this key, or a new one of the parent.
func (q *Queue[T]) lane(key Source, parent *lane[T]) *lane[T] {
	l := q.lanes[key]
	if l != nil {
		return l
	}
	if last := len(q.unused) - 1; last >= 0 {
		l, q.unused = q.unused[last], q.unused[:last]
	} else {
		l = new(lane[T])
	}
	l.key, l.parent = key, parent
	q.lanes[key] = l
	return l
}

// drop removes a lane without items. The next lane uses its memory again, because most lanes
// have one item.
func (q *Queue[T]) drop(l *lane[T]) {
	const most = 1000
	delete(q.lanes, l.key)
	if len(q.unused) < most {
		*l = lane[T]{line: l.line[:0]}
		q.unused = append(q.unused, l)
	}
}

// enter lets a lane wait for its next turn, and its parents too. A lane earns no credit for the
// time in which it was idle.
func (q *Queue[T]) enter(l *lane[T]) {
	for ; l.parent != nil && !l.inLine; l = l.parent {
		q.arrivals++
		l.inLine, l.arrival, l.used = true, q.arrivals, max(l.used, l.parent.now)
		heap.Push(&l.parent.line, l)
	}
}

// Next removes the next item, or returns nil if there is none. spent is the time that the worker
// needed for the previous item.
//
// lastTurn is how long the latest turn of the item's connection or client took, whichever is
// longer. It is 0 if neither has had a turn since it began to wait.
func (q *Queue[T]) Next(spent time.Duration) (item *T, lastTurn time.Duration) {
	q.endTurn(spent)
	if len(q.urgent) > 0 {
		item, q.urgent[0] = q.urgent[0], nil
		q.urgent = q.urgent[1:]
		q.length--
		return item, 0
	}
	l := &q.root
	for len(l.line) > 0 {
		l = heap.Pop(&l.line).(*lane[T])
	}
	e := l.first
	if e == nil {
		return nil, 0
	}
	q.serving, l.first = l, e.next
	e.client.waiting--
	e.client.parent.waiting--
	q.length--
	return e.item, max(l.lastTurn, e.client.lastTurn)
}

// endTurn lets the connection of the latest item, and its parents, wait for their next turn.
func (q *Queue[T]) endTurn(spent time.Duration) {
	conn := q.serving
	if conn == nil {
		return
	}
	q.serving = nil
	client := conn.parent
	for l := conn; l.parent != nil; l = l.parent {
		l.used += spent
		l.lastTurn = spent
		l.parent.now += spent / time.Duration(len(l.parent.line)+1)
		l.inLine = false
	}
	if conn.first == nil {
		q.drop(conn)
	} else {
		if conn.parent != conn.first.client {
			conn.parent, conn.used = conn.first.client, 0 // its past does not count in another share
		}
		q.enter(conn)
	}
	for l := client; l.parent != nil; l = l.parent {
		if len(l.line) > 0 {
			q.enter(l)
		}
	}
	if client.waiting == 0 {
		q.drop(client)
	}
}

// line is a heap of lanes. The one that has used the least time is the first.
type line[T any] []*lane[T]

// Len implements heap.Interface.
func (l line[T]) Len() int { return len(l) }

// Swap implements heap.Interface.
func (l line[T]) Swap(i, j int) { l[i], l[j] = l[j], l[i] }

// Less implements heap.Interface.
func (l line[T]) Less(i, j int) bool {
	return l[i].used < l[j].used || l[i].used == l[j].used && l[i].arrival < l[j].arrival
}

// Push implements heap.Interface.
func (l *line[T]) Push(x any) { *l = append(*l, x.(*lane[T])) }

// Pop implements heap.Interface.
func (l *line[T]) Pop() any {
	last := len(*l) - 1
	x := (*l)[last]
	(*l)[last] = nil
	*l = (*l)[:last]
	return x
}
