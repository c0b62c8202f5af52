package sim

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/sim/invariant"
	"yakt/records"
)

// recovery checks the cluster after the last fault: everything has to work again, within a bound
// and without help.
type recovery struct {
	began     time.Duration
	faultsEnd int   // step of the last fault
	stage     int   // index of the current stage in recoveryStages
	sent      bool  // this stage has sent its request, or stopped its broker
	node      int32 // that gets the next request
	conn      *conn
}

// recoveryStages have to pass one after another. Each function returns the reason why its stage has
// not passed yet, or "".
var recoveryStages = []struct {
	name    string
	missing func(*world) string
}{
	{"earlier requests get their responses", (*world).missingResponse},
	{"brokers are unfenced", (*world).missingBroker},
	{"a dead broker is fenced on nearly full disks", (*world).missingFencing},
	{"the waits for logs end", (*world).missingElection},
	{"the marks of healed brokers are cleared", (*world).missingUnmarking},
	{"the goals are reached", (*world).missingGoal},
	{"a topic is created", func(w *world) string { return w.requestUntil(createLastTopic, w.lastTopicExists) }},
	{"the topic is deleted", func(w *world) string {
		return w.requestUntil(deleteLastTopic, func() bool { return !w.lastTopicExists() })
	}},
	{"all nodes have the same image", (*world).missingImage},
}

// stopFaults ends all faults.
func (w *world) stopFaults() {
	w.tracef("the faults are over")
	w.faultsOver = true
	w.reconnect()
	w.keepDisksNearlyFull()
	for _, n := range w.nodes {
		n.transferring, n.skew = false, 0
		if !n.up && !n.removed {
			n.boot()
		}
	}
	for _, b := range w.brokers {
		b.silentUntil, b.dirs.cordoned = 0, nil
	}
	w.recovery = recovery{faultsEnd: w.step, began: w.now, node: 1, conn: newConn(w, "final")}
}

// recoverWithin runs events until the cluster has recovered. It fails after the given time or
// number of events.
func (w *world) recoverWithin(limit time.Duration, events int) {
	deadline, lastStep := w.now+limit, w.step+events
	for {
		missing := w.unrecovered()
		if missing == "" {
			return
		}
		if w.now > deadline || w.step > lastStep {
			for _, n := range w.nodes {
				w.tracef("node %d: up %v, removed %v, leading %v, members %v, term %d, log %d, committed %d",
					n.id, n.up, n.removed, n.leading, *n.members(), n.term, len(n.log), n.committed)
			}
			violate(invariant.RecoversWithinBound, "%v and %d events after the last fault: %s", limit, events, missing)
		}
		for range 20 {
			w.next()
		}
	}
}

// unrecovered returns the reason why the cluster has not recovered yet, or "".
func (w *world) unrecovered() string {
	r := &w.recovery
	for r.stage < len(recoveryStages) {
		stage := recoveryStages[r.stage]
		missing := stage.missing(w)
		if missing != "" {
			return missing
		}
		r.stage++
		r.sent = false
		w.tracef("recovery: %s", stage.name)
	}
	return ""
}

func (w *world) missingResponse() string {
	for _, k := range w.calls {
		if k.step <= w.recovery.faultsEnd {
			return fmt.Sprintf("node %d has not answered %v", k.node.id, k)
		}
	}
	for _, a := range w.admins {
		if a.inFlight > 0 {
			return fmt.Sprintf("%s still waits for %d responses", a.conn.name, a.inFlight)
		}
	}
	return ""
}

func (w *world) missingBroker() string { return w.missingAmong(w.brokers) }

func (w *world) missingAmong(brokers []*broker) string {
	for _, b := range brokers {
		registered, ok := w.oracle.head.Stable().Broker(b.id)
		switch {
		case b.state != brokerRunning || b.stopping:
			return fmt.Sprintf("broker %d does not run", b.id)
		case b.follower.stranded != 0 || !w.oracle.beginsWith(b.follower.log):
			return fmt.Sprintf("broker %d does not follow the log", b.id)
		case !ok || registered.Epoch != b.epoch || !registered.Active():
			return fmt.Sprintf("broker %d with epoch %d is not active: %+v", b.id, b.epoch, registered)
		}
	}
	return ""
}

func (w *world) missingImage() string {
	leader := w.leader()
	if leader == nil {
		return "there is no leader"
	}
	want := w.oracle.head.EndOffset()
	for _, n := range w.nodes {
		if n.removed || !leader.members().contains(n) {
			continue
		}
		if published := n.ctl.Image().EndOffset(); n.endOffset != want || published != want {
			return fmt.Sprintf("node %d has applied %d and published %d, expected %d",
				n.id, n.endOffset, published, want)
		}
	}
	return ""
}

// lastTopic is the name of the topic that the recovery creates and deletes.
var lastTopic = topicName(99, 3, 3)

func (w *world) lastTopicExists() bool {
	_, ok := w.oracle.head.Stable().TopicByName(lastTopic)
	return ok
}

func createLastTopic() kmsg.Request {
	req := kmsg.NewCreateTopicsRequest()
	req.Version = 7
	req.Topics = []kmsg.CreateTopicsRequestTopic{newTopic(lastTopic)}
	return &req
}

func deleteLastTopic() kmsg.Request {
	name := lastTopic
	req := kmsg.NewDeleteTopicsRequest()
	req.Version = 6
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name, TopicID: records.ZeroUUID}}
	return &req
}

// requestUntil repeats a request until its effect is committed.
func (w *world) requestUntil(request func() kmsg.Request, done func() bool) string {
	r := &w.recovery
	if !r.sent {
		r.sent = true
		stage := r.stage
		c := &retriedCall{conn: r.conn, node: &r.node, timeout: w.pace.session, request: request}
		c.done = func(kmsg.Response) {
			if r.stage == stage && !done() {
				r.sent = false
			}
		}
		c.run()
	}
	if !done() {
		return describe(request()) + " has no effect"
	}
	return ""
}
