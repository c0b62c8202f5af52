// Package fair decides whose work comes next, so that a busy client cannot starve the others.
//
// [Queue] orders the operations that wait for the controller's single writer. [Gate] limits work
// that runs on the callers' own goroutines, and lets their hosts take turns.
package fair

// This file has the Queue. It is hierarchical fair queueing by the worker's time: a tree of lanes, in which each lane
// serves the child that has used the least time. See docs/design/log-and-writer.md#clients-take-turns.

import (
	"container/heap"
	"slices"
	"time"
)

const (
	// Capacity is the number of items that may wait in one share of a Queue.
	Capacity = 10_000
	// maxFreeLanes limits the empty lanes that a Queue keeps for reuse.
	maxFreeLanes = 1000

	// longUrgentRun is how long urgent items keep all shares waiting. One fencing takes less as a rule.
	longUrgentRun = 20 * time.Millisecond
	// urgentWeight is how many times as much time urgent items get as the shares, in a long run.
	urgentWeight = 3
	// overtakingShares is the number of shares, from the first on, that get turns in such a run.
	overtakingShares = 2
)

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
	// Port tells the client's connections apart.
	Port uint16
}

// clientKey returns the key of the client's lane. A client has one lane in each share, for all its connections.
func (s Source) clientKey() Source { return Source{Share: s.Share, Client: s.Client} }

// connectionKey returns the key of the connection's lane. A connection has one lane for all shares.
func (s Source) connectionKey() Source { return Source{Share: noShare, Client: s.Client, Port: s.Port} }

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
// Urgent items come before all others. But hundreds of them would stop all clients and brokers for seconds, as
// when a rack fails, so the first two shares together get a quarter of the time in a long run. The other shares
// never overtake an urgent item.
//
// A Queue reads no clock and iterates over no map, so the simulator can repeat a run. It is not
// safe for concurrent use.
type Queue[T any] struct {
	// urgent has the items that come before all that take turns, in the order of their arrival.
	urgent []*T
	// urgentLead is the time spent in the present run of urgent items, less what the shares have got for it.
	urgentLead time.Duration
	// root is the parent of the shares.
	root lane[T]
	// shares has the lane of each Share.
	shares []lane[T]
	// lanes has the lanes of the clients and connections with items, by clientKey and connectionKey.
	lanes map[Source]*lane[T]
	// freeLanes has empty lanes for reuse. That saves allocations, because most lanes only ever have one item.
	freeLanes []*lane[T]
	// length counts all waiting items, including the urgent ones.
	length int
	// arrivals counts how often a lane has joined a line.
	arrivals int64
	// serving is the connection whose turn it is: that of the item that Next returned last. It is nil if that item was
	// urgent, or if there was none.
	serving *lane[T]
	// suspended has the connections that get no turn until ResumeAll, in the order of their suspension.
	suspended []*lane[T]
}

// entry is the place of an item on its connection.
type entry[T any] struct {
	item *T
	// client is the lane of the item's client in the item's share.
	client *lane[T]
	// next is the following entry on the connection, or nil.
	next *entry[T]
}

// lane is a node of the tree: the root, a share, a client or a connection. A connection has items, and any other lane
// has a line of its children.
type lane[T any] struct {
	// key is the key of a client or a connection in Queue.lanes.
	key Source
	// parent is nil only for the root. That of a connection changes with the share of its first item.
	parent *lane[T]
	// line has the children that wait for a turn.
	line line[T]
	// waiting counts the items of a share or a client.
	waiting int

	// first and last are the ends of a connection's list of items. last means nothing while first is nil.
	first, last *entry[T]

	// used is the time that the worker has spent on this lane's items. It decides the lane's place in its parent's line.
	used time.Duration
	// lastTurn is the part of used that the latest turn took.
	lastTurn time.Duration
	// virtualTime is the time that a child would have used if it had always been in line, and had got an equal part.
	virtualTime time.Duration
	// arrival is the value of Queue.arrivals when the lane joined the line. It decides between lanes that have used the
	// same time.
	arrival int64
	// inLine says that the lane waits for a turn of its parent, or has it.
	inLine bool
	// isSuspended says that the lane is among Queue.suspended.
	isSuspended bool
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
	share := &q.shares[from.Share]
	client := q.ensureLane(from.clientKey(), share)

	freePlaces := Capacity - share.waiting
	if client.waiting >= freePlaces {
		// A lane that was created only for this item would stay for ever.
		if client.waiting == 0 && !client.inLine {
			q.removeLane(client)
		}
		return false
	}

	e := q.newEntry(item, client)
	q.appendEntry(e, from)
	return true
}

// PushStep adds the next step of the item that Next returned last. The step comes before the other
// items of its connection, and there is always a place for it.
func (q *Queue[T]) PushStep(item *T, from Source) {
	client := q.ensureLane(from.clientKey(), &q.shares[from.Share])
	e := q.newEntry(item, client)

	conn := q.serving
	if conn == nil || conn.first == nil { // There is no other item to overtake.
		q.appendEntry(e, from)
		return
	}
	e.next = conn.first
	conn.first = e
}

// Suspend puts back the item that Next returned last, which must not be an urgent one. Its connection keeps its order,
// and gets no turn until ResumeAll. Len still counts its items.
func (q *Queue[T]) Suspend(item *T, from Source) {
	q.PushStep(item, from)
	q.serving.isSuspended = true
	q.suspended = append(q.suspended, q.serving)
}

// ResumeAll lets the suspended connections take turns again.
func (q *Queue[T]) ResumeAll() {
	for _, conn := range q.suspended {
		conn.isSuspended = false
		q.joinLine(conn)
	}
	q.suspended = nil
}

// newEntry counts an item against its client and its share, and returns its entry.
func (q *Queue[T]) newEntry(item *T, client *lane[T]) *entry[T] {
	client.waiting++
	client.parent.waiting++
	q.length++
	return &entry[T]{item: item, client: client}
}

// appendEntry puts an entry at the end of its connection, and lets the connection wait for a turn.
func (q *Queue[T]) appendEntry(e *entry[T], from Source) {
	conn := q.ensureLane(from.connectionKey(), e.client)
	if conn.first == nil {
		conn.first = e
	} else {
		conn.last.next = e
	}
	conn.last = e
	q.joinLine(conn)
}

// ensureLane returns the lane with this key. It creates a missing one as a child of parent.
func (q *Queue[T]) ensureLane(key Source, parent *lane[T]) *lane[T] {
	if l, ok := q.lanes[key]; ok {
		return l
	}

	l := q.takeFreeLane()
	l.key = key
	l.parent = parent
	q.lanes[key] = l
	return l
}

// takeFreeLane returns an empty lane. It allocates one only if none is left for reuse.
func (q *Queue[T]) takeFreeLane() *lane[T] {
	if len(q.freeLanes) == 0 {
		return new(lane[T])
	}
	last := len(q.freeLanes) - 1
	l := q.freeLanes[last]
	q.freeLanes = q.freeLanes[:last]
	return l
}

// removeLane removes a lane without items, and keeps its memory for the next one.
func (q *Queue[T]) removeLane(l *lane[T]) {
	delete(q.lanes, l.key)
	if len(q.freeLanes) < maxFreeLanes {
		*l = lane[T]{line: l.line[:0]}
		q.freeLanes = append(q.freeLanes, l)
	}
}

// joinLine lets a lane wait for its next turn, and its parents too. It stops at the first that is in line already.
func (q *Queue[T]) joinLine(l *lane[T]) {
	for l.parent != nil && !l.inLine && !l.isSuspended {
		q.arrivals++
		l.arrival = q.arrivals
		l.inLine = true

		// A lane earns no credit for the time in which it was idle. With that it could shut the others out for as long.
		l.used = max(l.used, l.parent.virtualTime)

		heap.Push(&l.parent.line, l)
		l = l.parent
	}
}

// Next removes the next item, or returns nil if there is none. spent is the time that the worker
// needed for the previous item.
//
// lastTurn is how long the latest turn of the item's connection or client took, whichever is
// longer. It is 0 if neither has had a turn since it began to wait.
func (q *Queue[T]) Next(spent time.Duration) (item *T, lastTurn time.Duration) {
	q.countUrgentLead(spent)
	q.endTurn(spent)

	from := &q.root
	if len(q.urgent) > 0 {
		from = q.nextOvertakingShare()
		if q.urgentLead < longUrgentRun || from == nil {
			return q.popUrgent(), 0
		}
		heap.Remove(&q.root.line, slices.Index(q.root.line, from))
	}

	conn := q.beginTurn(from)
	if conn == nil {
		return nil, 0
	}

	e := conn.first
	conn.first = e.next
	e.client.waiting--
	e.client.parent.waiting--
	q.length--
	return e.item, max(conn.lastTurn, e.client.lastTurn)
}

// nextOvertakingShare returns the share that is first in line among those that may overtake urgent items, or nil.
func (q *Queue[T]) nextOvertakingShare() (first *lane[T]) {
	for i := range min(overtakingShares, len(q.shares)) {
		share := &q.shares[i]
		if share.inLine && (first == nil || share.comesBefore(first)) {
			first = share
		}
	}
	return first
}

// countUrgentLead takes the time of the latest item into account, before its turn ends.
func (q *Queue[T]) countUrgentLead(spent time.Duration) {
	wasUrgent := q.serving == nil
	switch {
	case len(q.urgent) == 0:
		q.urgentLead = 0
	case wasUrgent:
		// The limit keeps a share that was idle from saving up time.
		q.urgentLead = min(q.urgentLead+spent, 2*longUrgentRun)
	default:
		q.urgentLead -= urgentWeight * spent
	}
}

// popUrgent removes and returns the first urgent item.
func (q *Queue[T]) popUrgent() *T {
	item := q.urgent[0]
	q.urgent[0] = nil // The array must not keep the item in memory.
	q.urgent = q.urgent[1:]
	q.length--
	return item
}

// beginTurn takes the first child of a lane out of its line, and so on down to a connection. It returns the
// connection, or nil if no item waits. Share, client and connection stay out of their lines until endTurn.
func (q *Queue[T]) beginTurn(l *lane[T]) *lane[T] {
	for len(l.line) > 0 {
		l = heap.Pop(&l.line).(*lane[T])
	}
	if l.first == nil {
		return nil
	}
	q.serving = l
	return l
}

// endTurn charges the time of the latest item to its connection, its client and its share. Those that have more to do
// join their lines again, and a connection or client without items is removed.
func (q *Queue[T]) endTurn(spent time.Duration) {
	conn := q.serving
	if conn == nil {
		return
	}
	q.serving = nil
	client := conn.parent

	for l := conn; l.parent != nil; l = l.parent {
		l.finishTurn(spent)
	}

	if conn.first == nil {
		q.removeLane(conn)
	} else {
		q.requeueConnection(conn)
	}

	// The client and the share may have other children that wait.
	for l := client; l.parent != nil; l = l.parent {
		if len(l.line) > 0 {
			q.joinLine(l)
		}
	}
	if client.waiting == 0 {
		q.removeLane(client)
	}
}

// finishTurn charges a lane with the time of its turn. The lane is in no line afterwards.
func (l *lane[T]) finishTurn(spent time.Duration) {
	l.used += spent
	l.lastTurn = spent
	l.inLine = false

	competitors := len(l.parent.line) + 1 // The lane itself left that line for its turn.
	l.parent.virtualTime += spent / time.Duration(competitors)
}

// requeueConnection lets a connection with further items wait for its next turn, in the share of the first of them.
func (q *Queue[T]) requeueConnection(conn *lane[T]) {
	nextClient := conn.first.client
	if conn.parent != nextClient {
		conn.parent = nextClient
		conn.used = 0 // Its past does not count in another share.
	}
	q.joinLine(conn)
}

// comesBefore reports whether a lane has used less time than another one. With equal times, the earlier arrival comes first.
func (l *lane[T]) comesBefore(other *lane[T]) bool {
	if l.used != other.used {
		return l.used < other.used
	}
	return l.arrival < other.arrival
}

// line is a heap of lanes. The one that has used the least time is the first.
type line[T any] []*lane[T]

// Len implements heap.Interface.
func (l line[T]) Len() int { return len(l) }

// Swap implements heap.Interface.
func (l line[T]) Swap(i, j int) { l[i], l[j] = l[j], l[i] }

// Less implements heap.Interface.
func (l line[T]) Less(i, j int) bool { return l[i].comesBefore(l[j]) }

// Push implements heap.Interface.
func (l *line[T]) Push(x any) { *l = append(*l, x.(*lane[T])) }

// Pop implements heap.Interface.
func (l *line[T]) Pop() any {
	last := len(*l) - 1
	popped := (*l)[last]
	(*l)[last] = nil
	*l = (*l)[:last]
	return popped
}
