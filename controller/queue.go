package controller

import (
	"container/heap"
	"time"
)

// maxWaiting limits the operations that wait in one share of the queue.
const maxWaiting = 10_000

// share is a part of the writer's time for one kind of work. Other kinds cannot take it.
type share uint8

const (
	shareClients share = iota // everything else
	shareBrokers              // requests of registered brokers
	shareJoining              // registrations, and requests of brokers that are not registered
	shareSteps                // later steps of the controller's own operations
	numShares
	noShare = numShares // of a connection, whose operations may belong to several shares
)

// queue holds the operations that wait for the writer. Shares, clients and connections take turns:
//
//	share      client                connection     operations
//	clients ─► User:a, 192.0.2.1 ─┬► port 40001 ──► 1 2 3 4 5
//	        │                     └► port 40002 ──► 1 2
//	        └► User:b, 192.0.2.9 ──► port 51000 ──► 1
//	brokers ─► …
//
// At each level, the next turn belongs to the one that has used the least of the writer's time. So
// a client with slow requests has fewer turns. The controller's own operations come before all
// others, and only their later steps take turns.
//
// The operations of a connection keep their order, even if they belong to different shares. The
// connection waits in the share of its first operation.
//
// A client may have as many operations in a share as there are free places. So one client fills
// half of the places, two clients fill a third each, and the next client still finds room.
//
// The queue reads no clock and iterates over no map, so the simulator can repeat a run.
type queue struct {
	own     []*operation // of the controller itself
	root    lane
	shares  [numShares]lane
	lanes   map[laneKey]*lane // of clients and connections with operations
	unused  []*lane
	length  int
	entries int64
	serving *lane // the connection of the latest operation; nil if that was the controller's own
}

// lane is a share, a client or a connection. It has a line of other lanes, or operations.
type lane struct {
	key     laneKey
	parent  *lane
	line    line // lanes that wait for a turn
	waiting int  // operations of a share or client

	first, last *operation // of a connection, linked by their field next

	used   time.Duration // time that the writer has spent here
	now    time.Duration // time that a lane in line would have used with an equal part
	entry  int64         // decides between lanes that have used the same time
	inLine bool          // waits for a turn of its parent, or has it
	slow   bool          // its latest turn took slowPlan or more
}

// laneKey identifies a client in a share, or a connection. If a broker forwards the requests of
// several clients on one connection, each client has a connection here.
type laneKey struct {
	share share
	sender
	port uint16 // of a connection
}

// sender identifies a client. All its connections share its turns.
type sender struct{ principal, host string }

func newQueue() *queue {
	q := &queue{lanes: map[laneKey]*lane{}}
	for i := range q.shares {
		q.shares[i].parent = &q.root
	}
	return q
}

// pushOwn adds an operation of the controller itself.
func (q *queue) pushOwn(op *operation) {
	q.own = append(q.own, op)
	q.length++
}

// push adds an operation behind the others of its connection. It returns false if the client may
// not have another one.
func (q *queue) push(op *operation) bool {
	s := &q.shares[op.share]
	c := q.lane(op.clientKey(), s)
	if c.waiting >= maxWaiting-s.waiting {
		if c.waiting == 0 && !c.inLine {
			q.drop(c)
		}
		return false
	}
	q.add(op, c)
	return true
}

// pushStep adds the next step of the latest operation. The step comes before the other operations
// of its connection, and there is always a place for it.
func (q *queue) pushStep(op *operation) {
	c := q.lane(op.clientKey(), &q.shares[op.share])
	conn := q.serving
	if conn == nil || conn.first == nil {
		q.add(op, c)
		return
	}
	q.count(op, c)
	op.next, conn.first = conn.first, op
}

func (q *queue) add(op *operation, client *lane) {
	q.count(op, client)
	conn := q.lane(op.connectionKey(), client)
	if conn.first == nil {
		conn.first = op
	} else {
		conn.last.next = op
	}
	conn.last = op
	q.enter(conn)
}

// count gives an operation a place at its client.
func (q *queue) count(op *operation, client *lane) {
	op.client = client
	client.waiting++
	q.shares[op.share].waiting++
	q.length++
}

// lane returns the lane with this key, or a new one of the parent.
func (q *queue) lane(key laneKey, parent *lane) *lane {
	l := q.lanes[key]
	if l != nil {
		return l
	}
	if last := len(q.unused) - 1; last >= 0 {
		l, q.unused = q.unused[last], q.unused[:last]
	} else {
		l = new(lane)
	}
	l.key, l.parent = key, parent
	q.lanes[key] = l
	return l
}

// drop removes a lane without operations. The next lane uses its memory again, because most lanes
// have one operation.
func (q *queue) drop(l *lane) {
	const most = 1000
	delete(q.lanes, l.key)
	if len(q.unused) < most {
		*l = lane{line: l.line[:0]}
		q.unused = append(q.unused, l)
	}
}

// enter lets a lane wait for its next turn, and its parents too. A lane gets no time for a past in
// which it did not wait.
func (q *queue) enter(l *lane) {
	for ; l.parent != nil && !l.inLine; l = l.parent {
		q.entries++
		l.inLine, l.entry, l.used = true, q.entries, max(l.used, l.parent.now)
		heap.Push(&l.parent.line, l)
	}
}

// next removes the next operation, or returns nil if there is none. Spent is the time that the
// writer has needed for the latest one.
func (q *queue) next(spent time.Duration) *operation {
	q.endTurn(spent)
	if len(q.own) > 0 {
		op := q.own[0]
		q.own[0] = nil
		q.own = q.own[1:]
		q.length--
		return op
	}
	l := &q.root
	for len(l.line) > 0 {
		l = heap.Pop(&l.line).(*lane)
	}
	op := l.first
	if op == nil {
		return nil
	}
	q.serving = l
	op.slow = op.share == shareClients && (l.slow || op.client.slow)
	l.first, op.next = op.next, nil
	op.client.waiting--
	q.shares[op.share].waiting--
	q.length--
	return op
}

// endTurn lets the connection of the latest operation, and its parents, wait for their next turn.
func (q *queue) endTurn(spent time.Duration) {
	conn := q.serving
	if conn == nil {
		return
	}
	q.serving = nil
	client := conn.parent
	for l := conn; l.parent != nil; l = l.parent {
		l.used += spent
		l.slow = spent >= slowPlan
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
type line []*lane

func (l line) Len() int      { return len(l) }
func (l line) Swap(i, j int) { l[i], l[j] = l[j], l[i] }
func (l line) Less(i, j int) bool {
	return l[i].used < l[j].used || l[i].used == l[j].used && l[i].entry < l[j].entry
}

// Push implements heap.Interface.
func (l *line) Push(x any) { *l = append(*l, x.(*lane)) }

// Pop implements heap.Interface.
func (l *line) Pop() any {
	last := len(*l) - 1
	x := (*l)[last]
	(*l)[last] = nil
	*l = (*l)[:last]
	return x
}
