package sim

import (
	"slices"
	"time"
)

// fault is something that goes wrong, or that an operator does, from time to time.
type fault struct {
	name  string
	every time.Duration // on average
	run   func(w *world)
}

var faults = []fault{
	{"a node crashes", 6 * time.Second, func(w *world) {
		n := w.randomNode()
		if !n.up || w.unavailable() > 0 && !w.chance(0.2) {
			return
		}
		n.crash()
		n.bootAfter(w.between(20*time.Millisecond, 3*time.Second))
	}},
	{"a node pauses", 3 * time.Second, func(w *world) {
		n := w.randomNode()
		if !n.up || w.unavailable() > 0 && !w.chance(0.2) {
			return
		}
		d := w.between(10*time.Millisecond, 4*time.Second)
		w.tracef("node %d: pauses for %v", n.id, d)
		w.count("pauses")
		n.pausedUntil = max(n.pausedUntil, w.now+d)
	}},
	{"the network isolates a node", 3 * time.Second, func(w *world) {
		n := w.randomNode()
		if w.unavailable() > 0 && !w.chance(0.2) {
			return
		}
		w.tracef("node %d: is isolated", n.id)
		w.count("partitions")
		in, out := !w.chance(0.2), !w.chance(0.2)
		for _, m := range w.nodes {
			w.cut[link{m.id, n.id}], w.cut[link{n.id, m.id}] = in, out
		}
		w.after(w.between(50*time.Millisecond, 3*time.Second), w.reconnect)
	}},
	{"a link fails", 4 * time.Second, func(w *world) {
		n := w.randomNode()
		m := n.randomVoter()
		if m == nil {
			return
		}
		w.tracef("nodes %d and %d: the link fails", n.id, m.id)
		w.count("partitions")
		w.cut[link{n.id, m.id}] = true
		if w.chance(0.5) {
			w.cut[link{m.id, n.id}] = true
		} else {
			w.count("partitions in one direction")
		}
		w.after(w.between(50*time.Millisecond, 2*time.Second), w.reconnect)
	}},
	{"a leader transfers its leadership", 1500 * time.Millisecond, func(w *world) {
		n := w.leader()
		if n == nil {
			return
		}
		w.tracef("node %d: transfers its leadership of term %d", n.id, n.term)
		w.count("transfers")
		n.transferring = true
		term := n.term
		n.after(w.between(2*time.Millisecond, 60*time.Millisecond), func() {
			if !n.leading || n.term != term {
				return
			}
			n.transferring = false
			if to := n.randomVoter(); to != nil && w.chance(0.5) && n.connected(to) {
				n.replicate(to)
				to.campaign(true)
			}
		})
	}},
	{"a leader loses and regains leadership unnoticed", 3 * time.Second, func(w *world) {
		n := w.leader()
		if n == nil {
			return
		}
		n.busyUntil = w.now + w.between(50*time.Millisecond, 1500*time.Millisecond)
		if w.chance(0.5) {
			n.noSignalsUntil = n.busyUntil
		}
		w.tracef("node %d: its run loop is busy until %v", n.id, n.busyUntil)
		to := n.randomVoter()
		if to == nil {
			return
		}
		w.after(w.between(0, 50*time.Millisecond), func() {
			if n.leading && n.connected(to) {
				n.replicate(to)
				to.campaign(true)
			}
		})
		w.after(w.between(20*time.Millisecond, 600*time.Millisecond), func() {
			if to.leading && to.connected(n) {
				w.count("leadership regained")
				to.replicate(n)
				n.campaign(true)
			}
		})
	}},
	{"a disk is slow", 10 * time.Second, func(w *world) {
		n := w.randomNode()
		n.slowDiskUntil = w.now + w.between(0, w.pace.session)
		w.tracef("node %d: its disk is slow until %v", n.id, n.slowDiskUntil)
		w.count("slow disks")
	}},
	{"disks fill", 12 * time.Second, fillDisks},
	{"a follower campaigns", 4 * time.Second, func(w *world) {
		if n := w.randomNode(); n.up && !n.paused() && !n.leading {
			n.campaign(true)
		}
	}},
	{"a node takes a checkpoint", 1200 * time.Millisecond, func(w *world) {
		if n := w.randomNode(); n.up && !n.paused() {
			n.takeCheckpoint()
		}
	}},
	{"a clock jumps", 3 * time.Second, setClock},
	{"a node announces another address", 8 * time.Second, func(w *world) {
		n := w.randomNode()
		v := w.voters[n.member()]
		v.Endpoints = slices.Clone(v.Endpoints)
		v.Endpoints[0].Port = uint16(9000 + w.rand.IntN(1000))
		w.voters[n.member()] = v
		w.tracef("node %d: announces %s:%d", n.id, v.Endpoints[0].Host, v.Endpoints[0].Port)
		for _, m := range w.nodes {
			m.signal()
		}
	}},
	{"a broker falls silent", 1500 * time.Millisecond, func(w *world) {
		if b := w.randomBroker(); b.state == brokerRunning && b.silentUntil <= w.now {
			b.silentUntil = w.now + w.between(200*time.Millisecond, 3*w.pace.session)
			w.tracef("broker %d: silent until %v", b.id, b.silentUntil)
			w.count("silent brokers")
		}
	}},
	{"a broker dies", 4 * time.Second, func(w *world) {
		if b := w.randomBroker(); b.state != brokerDown {
			w.count("brokers killed")
			b.stop(false, w.between(0, 2*w.pace.session))
		}
	}},
	{"a broker begins a controlled shutdown", 3 * time.Second, func(w *world) {
		if b := w.randomBroker(); b.state == brokerRunning {
			w.tracef("broker %d: begins a controlled shutdown", b.id)
			b.stopping = true
		}
	}},
}

// scheduleFaults schedules each fault at random times until the faults are over.
func (w *world) scheduleFaults() {
	for _, f := range slices.Concat(faults, quorumFaults, directoryFaults, brokerFaults, crashFaults, mistakes) {
		var next func()
		next = func() {
			pause := float64(w.between(f.every/5, 2*f.every)) * w.rarity(f)
			w.after(time.Duration(w.pace.faults*w.faultInterval*pause), func() {
				if w.faultsOver {
					return
				}
				w.count("faults")
				f.run(w)
				next()
			})
		}
		next()
	}
}

func (w *world) randomNode() *node {
	if w.steady {
		return w.nodes[int(w.now/w.pace.fetch)%len(w.nodes)]
	}
	return w.nodes[w.rand.IntN(len(w.nodes))]
}

func (w *world) randomBroker() *broker { return w.brokers[w.rand.IntN(len(w.brokers))] }

// leader returns the running leader with the highest term, or nil.
func (w *world) leader() *node {
	var found *node
	for _, n := range w.nodes {
		if n.up && !n.paused() && n.leading && (found == nil || n.term > found.term) {
			found = n
		}
	}
	return found
}

// unavailable counts the members that do not run or reach no other node.
func (w *world) unavailable() int {
	count := 0
	for _, n := range w.nodes {
		isolated := !slices.ContainsFunc(w.nodes, func(m *node) bool { return m != n && n.connected(m) })
		if !n.removed && (!n.up || n.paused() || isolated) {
			count++
		}
	}
	return count
}

// reconnect repairs all links.
func (w *world) reconnect() {
	if len(w.cut) > 0 {
		w.tracef("all links work")
		clear(w.cut)
	}
}
