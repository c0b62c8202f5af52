package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/integration/sim/invariant"
)

// In the scenario Judgements, an operator asks status, why and can-stop after some faults, believes
// the answers, and acts on them. The simulator knows none of their rules. It only looks whether
// producers get acknowledgements and changes commit.

// noOpInterval is the default of metadata.max.idle.interval.ms.
const noOpInterval = 5 * time.Second

// runJudgements runs the scenario.
func (w *world) runJudgements() {
	w.runEpisodes(2)
	w.awaitRecovery()
	w.countRecords()
}

// runEpisodes starts a cluster. In each episode it breaks, and the operator repairs it.
func (w *world) runEpisodes(count int) {
	w.settings.MaxIdleInterval = noOpInterval
	w.settings.LeaderImbalanceInterval = 0 // so that only faults and the operator move leaders
	w.startWithRecords(0)
	for episode := range count {
		w.breakAndAsk()
		if ids := w.askCanStop(); ids != nil {
			w.stopAndCheck(ids, episode)
		}
		w.followRemedies()
	}
}

// breakAndAsk causes some faults, of which most stay, and waits until all could have shown.
func (w *world) breakAndAsk() {
	for range 1 + w.plot.IntN(4) {
		kind, o := w.drawOutage()
		if w.plot.IntN(4) > 0 {
			o.length = forever
		}
		w.pauseBetweenOutages()
		w.beginOutage(kind, o)
	}
	// The sooner the question, the more likely is a wrong answer.
	w.runFor(max(w.hiddenUntil-w.now, 0) + w.upToOneOf(1, 1, 1, w.pace.session))
	if w.plot.IntN(3) == 0 {
		w.trustVerdict()
	}
}

// survey returns what a node would collect from the voters: the leader, if there is one.
func (w *world) survey() (health.Facts, *image.Image) {
	asked := w.leader()
	f := health.Facts{ClusterID: clusterID}
	if asked != nil {
		f.LeaderID = asked.id
	} else {
		f.LeaderID, asked = -1, w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.up })]
	}
	f.NodeID, f.Time = asked.id, asked.clock()
	for _, n := range w.nodes {
		if n.removed {
			continue
		}
		var m health.Member
		m.ID, m.Role, m.Lag = n.id, "voter", -1
		if m.Reachable = n == asked || asked.connected(n); m.Reachable {
			m.Node = &health.Node{ID: n.id, ClusterID: clusterID, Active: n.ctl.Active(), Brokers: n.ctl.BrokerStatuses()}
			m.Node.Recoveries, m.Node.ShownLogs = n.ctl.Recoveries(), n.ctl.ShownLogs()
			if w.drains != nil || w.policies != nil {
				m.Node.Goals = n.ctl.GoalProgress()
				m.Node.Watch = n.ctl.Watched()
			}
		}
		if asked.leading {
			m.Lag = max(asked.endOffset-n.endOffset, 0)
			m.CaughtUp = n == asked || asked.match[n.id] >= asked.committed
		}
		if n.id == f.LeaderID {
			m.Role = "leader"
		}
		f.Members = append(f.Members, m)
	}
	return f, asked.ctl.Image()
}

func (w *world) status() health.Report {
	facts, img := w.survey()
	return facts.Status(img)
}

// promptly is the time in which a cluster that works takes a record or a change. No session ends
// that soon.
func (w *world) promptly() time.Duration { return w.pace.session / 3 }

// trustVerdict sends a record to every partition, and a change, if the verdict is ok.
func (w *world) trustVerdict() {
	if w.status().Verdict != "ok" {
		return
	}
	w.count("verdicts ok")
	w.tell("status: ok")
	asked, change := w.now, w.beginChange()
	missing := w.within(w.promptly(), func() string { return cmp.Or(w.missingRecord(asked), change()) })
	if missing != "" {
		violate(invariant.OKMeansItWorks, "the verdict was ok at %v, but %s", asked, missing)
	}
}

// beginChange asks for a change of the metadata. The result says whether it is still missing.
func (w *world) beginChange() (missing func() string) {
	value := strconv.Itoa(3_600_000 + w.step)
	request := func() kmsg.Request {
		return incrementalAlterConfigs(image.ConfigBroker, "", []setting{{brokerRetention, &value}}, false)
	}
	w.operatorSends(w.recovery.conn, request)
	return func() string {
		if got, _ := w.oracle.head.Config(image.ConfigBroker, "", brokerRetention); got != value {
			return "no change commits"
		}
		return ""
	}
}

// operatorSends sends a request until an active controller answers.
func (w *world) operatorSends(c *conn, request func() kmsg.Request) {
	if n := w.leader(); n != nil {
		w.recovery.node = n.id
	}
	r := &retriedCall{conn: c, node: &w.recovery.node, timeout: w.pace.requestTimeout, request: request}
	r.done = func(kmsg.Response) {}
	r.run()
}

// askCanStop asks about nodes and pairs of them, and returns the first that get a yes.
func (w *world) askCanStop() []int32 {
	var ids []int32
	for _, b := range w.brokers {
		if b.state != brokerDown {
			ids = append(ids, b.id)
		}
	}
	for _, n := range w.nodes {
		if n.up && w.plot.IntN(4) == 0 {
			ids = append(ids, n.id)
		}
	}
	w.plot.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	facts, img := w.survey()
	for i := range ids {
		some := ids[i:min(i+1+w.plot.IntN(2), len(ids))]
		if facts.CanStop(img, some...).Answer == "yes" {
			w.count("answers yes")
			return some
		}
		w.count("answers other than yes")
	}
	return nil
}

// stopAndCheck stops nodes. That has harmed each partition that takes no record afterwards, although
// it does in a second run of the seed in which the nodes go on.
func (w *world) stopAndCheck(ids []int32, episode int) {
	w.tell("can-stop %v: yes", ids)
	w.stopNodes(ids)
	stopped, change := w.now, w.beginChange()
	isMissing := func() string { return cmp.Or(w.missingRecord(stopped), change()) }
	stopsController := slices.Min(ids) < firstBroker
	if w.within(2*w.pace.session, isMissing) != "" && stopsController && w.missingLeader() != "" {
		// A failover delays the fencing of a dead leader. A stopping replica may be gone by then, and unclean recovery waits for it.
		w.within(w.recoveryTimeout, isMissing)
	}
	if missing := change(); missing != "" {
		violate(invariant.YesMeansNoHarm, "can-stop %v said yes, but %s", ids, missing)
	}
	if stalled := w.stalledPartitions(stopped); len(stalled) > 0 {
		twin := newWorld(Options{Seed: w.seed, Scenario: Judgements, IgnoreLogs: w.recoveryTimeout == 0})
		twin.runEpisodes(episode)
		twin.breakAndAsk()
		twin.runFor(w.pace.session + w.pace.heartbeat)
		if harmed := without(stalled, twin.stalledPartitions(twin.now-3*round)); len(harmed) > 0 {
			violate(invariant.YesMeansNoHarm, "can-stop %v said yes, but %s takes no record; without the stop it is %s",
				ids, w.describePartition(harmed[0]), twin.describePartition(harmed[0]))
		}
	}
}

// stopNodes stops nodes as a supervisor does: it kills a broker that takes too long.
func (w *world) stopNodes(ids []int32) {
	for _, id := range ids {
		if id < firstBroker {
			w.nodes[id-1].crash()
		} else {
			w.broker(id).shutDown(forever)
		}
	}
	running := func(id int32) bool { return id >= firstBroker && w.broker(id).state != brokerDown }
	w.within(w.pace.session, func() string {
		if i := slices.IndexFunc(ids, running); i >= 0 {
			return fmt.Sprint("broker ", ids[i], " runs")
		}
		return ""
	})
	for _, id := range ids {
		if running(id) {
			w.broker(id).kill(forever)
		}
	}
}

// startNode starts a node unless it runs.
func (w *world) startNode(id int32) {
	switch {
	case id < firstBroker:
		w.nodes[id-1].bootAfter(0)
	case w.broker(id).state == brokerDown:
		w.broker(id).start()
	default:
		w.broker(id).downtime = 0 // if it is stopping
	}
}
