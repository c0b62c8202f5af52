package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/integration/sim/invariant"
)

// conn is a connection of a client to each node. Requests to a node arrive in order.
type conn struct {
	w           *world
	name        string
	clientID    string
	lastArrival time.Duration
	delay       *time.Duration // of the client's network, or nil
	sent        int
	history     uint64 // number of the earliest history that the client may know
	// lastAnswered has the serial of the last request that each process answered. NOT_CONTROLLER
	// does not count.
	lastAnswered map[processKey]int
}

type processKey struct {
	node        int32
	incarnation int
}

func newConn(w *world, name string) *conn {
	return &conn{w: w, name: name, clientID: name, history: w.replaced, lastAnswered: map[processKey]int{}}
}

// call is a request to one process, and its response.
type call struct {
	conn       *conn
	node       *node
	serial     int // on its connection
	request    kmsg.Request
	sentAt     time.Duration
	step       int  // of the simulation, when the client sent the request
	firstState int  // the oracle's state at that time; the response must be true in it or a later one
	submitting bool // the controller has the request, but its writer does not
	answered   bool
	response   kmsg.Response
	reply      func(kmsg.Response) // nil after a timeout

	// awaitsMajority is set for a steady heartbeat that waits outside the writer for a confirmation of the leader. It changes
	// nothing, so later requests may overtake it.
	awaitsMajority bool

	callTime int64 // on the clock of the histories
	recorded []recordedInput
}

// String returns the connection, the serial and the request, for messages.
func (k *call) String() string {
	return fmt.Sprintf("%s #%d (%s)", k.conn.name, k.serial, describe(k.request))
}

// send submits a request to a node. reply gets the response, which may never come.
func (c *conn) send(n *node, req kmsg.Request, reply func(kmsg.Response)) *call {
	w := c.w
	c.sent++
	k := &call{
		conn: c, node: n, serial: c.sent, request: req, reply: reply,
		sentAt: w.now, step: w.step, firstState: w.oracle.latestState(), callTime: w.histories.nextTime(),
	}
	if !n.up {
		return k
	}
	w.calls = append(w.calls, k)
	arrival := w.now + w.between(100*time.Microsecond, 2*time.Millisecond)
	if c.delay != nil {
		arrival += *c.delay
	}
	c.lastArrival = max(c.lastArrival+1, arrival)
	n.after(c.lastArrival-w.now, k.submit)
	return k
}

// submit passes a request that has arrived to the controller.
func (k *call) submit() {
	w, n := k.conn.w, k.node
	w.tracef("%s #%d: to node %d: %v", k.conn.name, k.serial, n.id, requestText{k.request})
	if h, ok := k.request.(*kmsg.BrokerHeartbeatRequest); ok {
		n.recordHeartbeat(h)
	}
	if n.ctl.Active() {
		w.histories.begin(k)
	}
	name := k.conn.name
	caller := access.Caller{Principal: "User:" + name, ClientID: k.conn.clientID, Host: "127.0.0.1", Listener: "CONTROLLER"}
	incarnation := n.incarnation
	verifyingBefore := n.verifying
	k.submitting = true
	err := n.ctl.Submit(caller, k.request, func(resp kmsg.Response) {
		if n.incarnation != incarnation || !n.up {
			panic("model: a process answers after its end")
		}
		k.respond(resp)
	})
	k.submitting = false
	_, isHeartbeat := k.request.(*kmsg.BrokerHeartbeatRequest)
	k.awaitsMajority = isHeartbeat && n.verifying > verifyingBefore
	if err != nil {
		violate(invariant.NothingPanics, "node %d cannot handle %v: %v", n.id, k, err)
	}
	n.checkPublished()
	n.stepSoon()
}

// respond checks a response and sends it back to the client.
func (k *call) respond(resp kmsg.Response) {
	w := k.conn.w
	w.tracef("%s #%d: node %d answers: %v", k.conn.name, k.serial, k.node.id, responseText{resp})
	if k.answered {
		violate(invariant.AnsweredOnce, "node %d answers %v twice", k.node.id, k)
	}
	k.answered, k.response = true, resp
	w.calls = slices.DeleteFunc(w.calls, func(c *call) bool { return c == k })
	w.count("responses")
	switch {
	case refusedWith(resp, kerr.NotController):
		w.histories.unknown(k)
		w.count("responses NOT_CONTROLLER")
	case refusedWith(resp, kerr.KafkaStorageError):
		w.histories.unknown(k)
		k.checkStorageError()
	case k.letsStop(resp), k.turnsAway(resp):
		w.histories.omit(k)
	default:
		process := processKey{k.node.id, k.node.incarnation}
		if last := k.conn.lastAnswered[process]; k.serial < last && !k.mayWaitForLogs() && !k.awaitsMajority {
			violate(invariant.ResponsesInOrder, "node %d answers %v after request #%d", k.node.id, k, last)
		}
		k.conn.lastAnswered[process] = max(k.conn.lastAnswered[process], k.serial)
		if k.submitting {
			w.checkUnconfirmed(k, resp)
			w.histories.omit(k)
		} else {
			w.oracle.checkResponse(k, resp)
			w.histories.end(k, resp)
		}
	}
	if k.reply == nil {
		return
	}
	w.after(w.between(100*time.Microsecond, 2*time.Millisecond), func() {
		if reply := k.reply; reply != nil {
			k.reply = nil
			reply(resp)
		}
	})
}

// retriedCall sends a request until an active controller answers it. After NOT_CONTROLLER or a
// timeout it tries another node. In both cases the first node may still have carried out the
// request.
type retriedCall struct {
	conn    *conn
	node    *int32 // the node that answered last; retriedCall updates it
	timeout time.Duration
	tries   int // 0 is no limit
	request func() kmsg.Request
	done    func(kmsg.Response) // gets nil after the last try
}

func (r *retriedCall) run() {
	w := r.conn.w
	n := w.nodes[*r.node-1]
	finished := false
	retry := func() {
		if finished {
			return
		}
		finished = true
		r.retry(n)
	}
	k := r.conn.send(n, r.request(), func(resp kmsg.Response) {
		if finished {
			return
		}
		if refusedWith(resp, kerr.NotController) {
			retry()
			return
		}
		finished = true
		r.done(resp)
	})
	w.after(r.timeout, func() {
		if !finished && !k.answered {
			w.tracef("%s #%d: no response from node %d", r.conn.name, k.serial, n.id)
			w.count("requests timed out")
		}
		k.reply = nil
		retry()
	})
}

// retry chooses the next node: usually the leader that the last node knows.
func (r *retriedCall) retry(last *node) {
	w := r.conn.w
	*r.node = last.leader.id
	if last.leader.id < 0 || w.chance(0.3) {
		*r.node = w.randomAddress().id
	}
	if n := w.leader(); w.steady && n != nil { // as a broker learns it from its Fetches
		*r.node = n.id
	}
	if r.tries == 1 {
		r.done(nil)
		return
	}
	if r.tries > 0 {
		r.tries--
	}
	w.after(w.between(10*time.Millisecond, 120*time.Millisecond), r.run)
}

// randomAddress draws a node for a client. It seldom tries one that has left the quorum.
func (w *world) randomAddress() *node {
	n := w.randomNode()
	for n.removed && n.impostor == nil && w.chance(0.9) {
		n = w.randomNode()
	}
	return n
}

// refusedWith reports whether the response refuses the whole request with an error.
func refusedWith(resp kmsg.Response, err *kerr.Error) bool {
	code := err.Code
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return len(resp.Topics) > 0 && resp.Topics[0].ErrorCode == code
	case *kmsg.CreatePartitionsResponse:
		return len(resp.Topics) > 0 && resp.Topics[0].ErrorCode == code
	case *kmsg.DeleteTopicsResponse:
		return len(resp.Topics) > 0 && resp.Topics[0].ErrorCode == code
	case *kmsg.BrokerRegistrationResponse:
		return resp.ErrorCode == code
	case *kmsg.BrokerHeartbeatResponse:
		return resp.ErrorCode == code
	case *kmsg.UnregisterBrokerResponse:
		return resp.ErrorCode == code
	case *kmsg.AlterPartitionResponse:
		return resp.ErrorCode == code
	case *kmsg.AllocateProducerIDsResponse:
		return resp.ErrorCode == code
	case *kmsg.AssignReplicasToDirsResponse:
		return resp.ErrorCode == code
	case *kmsg.AlterPartitionAssignmentsResponse:
		return resp.ErrorCode == code
	case *kmsg.ElectLeadersResponse:
		return resp.ErrorCode == code
	case *kmsg.IncrementalAlterConfigsResponse:
		return resp.Resources[0].ErrorCode == code
	case *kmsg.AlterConfigsResponse:
		return resp.Resources[0].ErrorCode == code
	}
	panic(fmt.Sprintf("model: unexpected response %T", resp))
}
