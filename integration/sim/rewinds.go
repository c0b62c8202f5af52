package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// In the scenario Rewinds, the controllers return to backups and to snapshots of their volumes, up to three times. An operator
// then does what the status offers. rewindchecks.go has the invariants, and producers.go the producers and the retention.

// rewinds is the state of the scenario.
type rewinds struct {
	// saved has the backups and snapshots of all histories so far.
	saved []*copies
	// endingWith has the state after each committed batch of any history, by the batch's first byte in memory.
	endingWith map[*byte]*copies
	// away stays down until the operator starts it. It may be nil.
	away *broker

	rewindFacts
	producers []producer
}

// reaction is what an operator prefers to do about a broker that is ahead.
type reaction int

const (
	restoreFromBroker reaction = iota
	acceptAndReset
	resetWithoutConsent
)

// drawReaction mostly chooses the way that needs no consent, because a consent excuses losses for the rest of a run.
func (w *world) drawReaction() reaction {
	return []reaction{restoreFromBroker, restoreFromBroker, restoreFromBroker, acceptAndReset, resetWithoutConsent}[w.plot.IntN(5)]
}

// maxOperatorSteps is how often the operator looks at the status until all waits must have ended.
const maxOperatorSteps = 12

// runRewinds runs the scenario.
func (w *world) runRewinds() {
	defer w.endAtLimit()
	r := &rewinds{endingWith: map[*byte]*copies{}, rewindFacts: newRewindFacts()}
	w.rewinds = r
	w.maxBatch = 0 // The model cannot abort a transaction of which a broker has a part.
	w.startWithRecords(5)
	w.every(time.Second, func() { changeQuorum(w) })
	w.every(round, w.watchLogs)
	w.every(producerInterval, w.startProducer)
	w.every(retentionInterval, w.enforceRetentions)

	for range 1 + w.plot.IntN(3) {
		w.changeAnything(w.plot.IntN(4))
		w.copyDirectories()
		r.saved = append(r.saved, w.copies)
		if r.away == nil && w.plot.IntN(3) == 0 {
			w.changeAnything(w.plot.IntN(2))
			w.sendBrokerAway()
		}
		w.changeAnything(w.plot.IntN(6))

		w.rewind()
		w.followStatus(w.drawReaction())
		if r.away != nil && w.plot.IntN(2) == 0 {
			w.bringBrokerBack()
		}
	}
	w.changeAnything(w.plot.IntN(3))
	if r.away != nil {
		w.bringBrokerBack()
	}
	w.awaitSettlement()
	w.checkNoPartitionVanished()
}

// every repeats an event until the run ends.
func (w *world) every(interval time.Duration, run func()) {
	w.after(interval, func() {
		run()
		w.every(interval, run)
	})
}

// changeAnything changes topics and causes faults. Those may still be under way when it returns.
func (w *world) changeAnything(events int) {
	for range events {
		topics := slices.Collect(w.oracle.head.Stable().Topics())
		t := topics[w.plot.IntN(len(topics))]
		switch w.plot.IntN(10) {
		case 0:
			w.changeRetention(t.Name)
		case 1:
			w.addPartition(t)
		case 2, 3:
			w.createAgain([]string{topicName(2, len(w.brokers), 2), topicName(4, 2, 3)}[w.plot.IntN(2)])
		case 4:
			w.restartActiveController()
		case 5:
			w.startClone()
		default:
			w.changeCluster(1)
		}
		w.runFor(w.upToOneOf(w.pace.heartbeat))
	}
}

// askFor sends an operator's request, and gives it a moment.
func (w *world) askFor(req kmsg.Request) {
	w.tell("%s", describe(req))
	w.operatorSends(newConn(w, fmt.Sprint("operator-", w.step)), func() kmsg.Request { return req })
	w.runFor(round)
}

func (w *world) addPartition(t *image.Topic) {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: t.Name, Count: int32(t.NumPartitions() + 1)}}
	w.askFor(req)
}

// createAgain creates a topic, and first deletes one of that name.
func (w *world) createAgain(name string) {
	if t, exists := w.oracle.head.TopicByName(name); exists {
		w.count("topics created again")
		w.askFor(&kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: t.ID}}})
	}
	req := createLastTopic().(*kmsg.CreateTopicsRequest)
	req.Topics[0] = newTopic(name)
	w.askFor(req)
}

// restartActiveController restarts the active controller, and waits for the next one.
func (w *world) restartActiveController() {
	if n := w.leader(); n != nil {
		w.tell("the active controller restarts")
		n.crash()
		n.bootAfter(2 * w.pace.heartbeat)
	}
	w.await("a controller is active", w.missingController)
}

func (w *world) missingController() string {
	if w.workingController() == nil {
		return "none is"
	}
	return ""
}

// startClone lets another process fetch with the id of a broker that follows, and with a log that is far ahead. Perhaps the
// broker dies first, and another controller takes over. No loss may begin.
func (w *world) startClone() {
	b, n := w.brokers[w.plot.IntN(len(w.brokers))], w.workingController()
	if n == nil || !w.canLoseNode() || b.isTroubled() || w.missingAmong([]*broker{b}) != "" || w.oracle.head.Loss().Lists(b.id) {
		return
	}
	w.runFor(w.pace.session / 2)
	if !w.canLoseNode() {
		return
	}
	if w.plot.IntN(2) == 0 {
		b.kill(2 * w.pace.session)
		w.restartActiveController()
	}

	w.tell("a clone of broker %d fetches", b.id)
	w.count("clones")
	for range w.pace.session / w.pace.heartbeat {
		if n := w.workingController(); n != nil {
			req := fetchRequest(clusterID, b.id)
			p := &req.Topics[0].Partitions[0]
			p.CurrentLeaderEpoch, p.LastFetchedEpoch, p.FetchOffset, p.HighWatermark = n.term, n.term, 1_000_000, 1_000_000
			n.answersOtherProcess = true
			n.answerFetch(b.connect(), b.id, req)
			n.answersOtherProcess = false
		}
		w.runFor(w.pace.heartbeat)
	}
}

func (w *world) sendBrokerAway() {
	b := w.brokers[w.plot.IntN(len(w.brokers))]
	w.tell("broker %d goes away", b.id)
	w.rewinds.away = b
	b.stop(b.state == brokerDown && b.previousEpoch >= 0, forever)
}

func (w *world) bringBrokerBack() {
	b := w.rewinds.away
	w.rewinds.away = nil
	w.tell("broker %d returns", b.id)
	switch {
	case b.lossAccepted:
		w.count("returns with an accepted loss")
	case b.hasLostLog():
		w.count("returns with newer metadata")
	}
	w.startNode(b.id)
	w.followStatus(w.drawReaction())
}

// rewind returns to one of the copies, mostly the latest, and causes some faults around that.
func (w *world) rewind() {
	r := w.rewinds
	c := r.saved[len(r.saved)-1]
	if w.plot.IntN(4) == 0 {
		c = r.saved[w.plot.IntN(len(r.saved))]
	}
	allCrash := w.plot.IntN(4) == 0
	if allCrash {
		w.tell("all brokers crash")
		for _, b := range w.brokers {
			b.kill(w.upToOneOf(3 * w.pace.session))
		}
	}

	if w.plot.IntN(2) == 0 {
		w.count("backups restored")
		w.restore(c.clone(), 0)
		if allCrash && w.plot.IntN(2) == 0 {
			w.count("resets before any position was shown")
			w.resetBrokers(without(w.brokers, []*broker{r.away}))
			r.forgetUnknowableEpochs(w)
		}
	} else {
		w.count("snapshots restored")
		w.tell("the nodes start on their volumes of offset %d", c.oracle.head.EndOffset())
		w.returnTo(c.clone())
		w.startAgain(strandedWithoutTrace)
	}

	for range w.plot.IntN(3) {
		w.runFor(w.upToOneOf(w.pace.heartbeat, w.pace.session))
		if w.plot.IntN(2) == 0 {
			w.restartActiveController()
		} else {
			w.beginOutage(w.drawOutage())
		}
	}
}

// followStatus acts until all brokers follow the log, apart from one that is away.
func (w *world) followStatus(preferred reaction) {
	present := without(w.brokers, []*broker{w.rewinds.away})
	missing := func() string { return w.missingAmong(present) }
	for range maxOperatorSteps {
		w.runFor(w.pace.heartbeat + w.upToOneOf(w.pace.session))
		if w.within(w.pace.session, missing) == "" {
			return
		}
		w.await("a controller is active", w.missingController)
		preferred = w.takeNextStep(preferred)
	}
	violate(invariant.LossWaitsEnd, "after %d steps of the operator, %s; the loss is %+v", maxOperatorSteps, missing(), w.oracle.head.Loss())
}

// takeNextStep does one thing about the brokers that wait, and returns what the operator prefers from then on. A broker that
// has its own log without a lost record gets no help, unless its registration is lost.
func (w *world) takeNextStep(preferred reaction) reaction {
	w.restartBrokersWithLostRegistration()

	var stranded, empty []*broker
	for _, b := range w.brokers {
		switch {
		case b.emptyCopy || b == w.rewinds.away || b.state == brokerDown && !b.follower.hasHalted:
		case b.follower.stranded != 0:
			stranded = append(stranded, b)
		case len(b.follower.log) == 0:
			empty = append(empty, b)
		}
	}

	loss := w.oracle.head.Loss()
	if loss.IsOpen() {
		w.checkStatusOfLoss(loss)
	}
	switch newest := w.brokerWithNewestLog(loss); {
	case len(stranded) > 0 && preferred == resetWithoutConsent:
		w.count("resets without consent")
		w.resetBrokers(stranded[:1+w.plot.IntN(len(stranded))])
		w.runFor(2 * w.pace.session)
		return []reaction{restoreFromBroker, acceptAndReset}[w.plot.IntN(2)]
	case !loss.IsOpen() && w.rewinds.isUnrevealed:
		w.checkSnapshotIsNoticed(stranded)
	case !loss.IsOpen():
		w.resetBrokers(stranded)
	case newest != nil && preferred == restoreFromBroker:
		w.restoreFromLogOf(newest)
		if loss.Followed { // Those brokers are ahead now, and a further restore would only change sides again.
			return acceptAndReset
		}
	case len(stranded)+len(empty) > 0:
		w.giveConsent()
		w.resetBrokers(stranded)
	}
	return preferred
}

// restartBrokersWithLostRegistration restarts the admitted brokers whose processes have registered in a lost history, because only
// a new process registers again. A real node asks for that with BROKER_REFUSED; the simulated ones do not record refusals.
func (w *world) restartBrokersWithLostRegistration() {
	head := w.oracle.head
	for _, b := range w.brokers {
		followsLog := b.state == brokerRunning && b.follower.stranded == 0 && !head.Loss().Lists(b.id)
		if registered, found := head.Broker(b.id); followsLog && found && registered.Epoch != b.epoch {
			w.tell("broker %d restarts, because its registration is lost", b.id)
			w.count("restarts for a lost registration")
			b.stop(false, w.pace.heartbeat)
		}
	}
}

// checkStatusOfLoss checks that the status fails while a loss is open, and names the commands that end it.
func (w *world) checkStatusOfLoss(loss *image.Loss) {
	if !w.leader().ctl.Image().Loss().IsOpen() {
		return // The controller has yet to apply it.
	}
	checks := w.status().Checks
	names := func(command string) bool {
		return slices.ContainsFunc(checks, func(c health.Check) bool { return c.Code == "METADATA_LOST" && strings.Contains(c.Remedy, command) })
	}
	if !names("`yakt accept-loss") || len(loss.Ahead) > 0 && !names("`yakt restore") {
		violate(invariant.LossWaitsNameTheirStep, "the loss %+v is open, but the status has: %+v", loss, checks)
	}
}

// brokerWithNewestLog returns the broker that a loss names, or one whose log contains that one's. It returns nil if none of
// those that are ahead still has its log.
func (w *world) brokerWithNewestLog(loss *image.Loss) (newest *broker) {
	if !loss.IsOpen() || loss.Newest == nil {
		return nil
	}
	for _, b := range slices.Concat([]*broker{w.broker(loss.Newest.Broker)}, w.brokers) {
		isSource := b != w.rewinds.away && !b.emptyCopy && b.hasLostLog()
		if isSource && (newest == nil && slices.Contains(loss.Ahead, b.id) || newest != nil && beginsWith(b.follower.log, newest.follower.log)) {
			newest = b
		}
	}
	return newest
}

// restoreFromLogOf is `yakt restore` with the logs of all brokers that are there, of which it takes one.
func (w *world) restoreFromLogOf(newest *broker) {
	w.tell("the operator restores from the log of broker %d", newest.id)
	w.count("restores from a broker")

	var quorumEpoch, partitionEpoch int32
	for _, b := range without(w.brokers, []*broker{w.rewinds.away}) {
		quorumEpoch = max(quorumEpoch, b.follower.elected.epoch)
		partitionEpoch = max(partitionEpoch, b.follower.image.HighestPartitionEpoch())
	}

	log := newest.follower.log
	c := w.rewinds.endingWith[&log[len(log)-1][0]].clone()
	only := node{disk: disk{directory: w.nodes[0].directory, term: quorumEpoch, initialMembers: founders}}
	only.extend(c.committed...)
	c.disks = []disk{only.disk}
	w.restore(c, partitionEpoch)

	for _, b := range w.brokers {
		if b.serves() && b.follower.stranded == 0 {
			w.count("running brokers at a second restore")
		}
	}
}

// recordCommit keeps the state after a batch, from which a restore may continue.
func (r *rewinds) recordCommit(w *world, e *entry) {
	if o := w.oracle; e.kind == entryBatch && o.accepted[len(o.accepted)-1] {
		c := copies{committed: w.committed, elections: w.elections, leaders: w.leaders, oracle: o}
		r.endingWith[&e.batch[0]] = c.clone()
	}
}

// resetBrokers stops some brokers together. They start without their metadata logs, in any order.
func (w *world) resetBrokers(brokers []*broker) {
	for _, b := range brokers {
		w.tell("broker %d is reset", b.id)
		w.count("brokers reset")
		b.emptyCopy = true
		if b.state != brokerDown {
			b.stop(b.state == brokerRunning, w.upToOneOf(w.pace.heartbeat, 2*w.pace.session))
		}
	}
}

// clone returns copies that share nothing which a history changes.
func (c *copies) clone() *copies {
	disks := slices.Clone(c.disks)
	for i := range disks {
		d := &disks[i]
		d.log, d.snapshots, d.memberEntries = slices.Clip(d.log), slices.Clone(d.snapshots), slices.Clone(d.memberEntries)
	}
	return &copies{
		disks: disks, committed: slices.Clip(c.committed), elections: slices.Clip(c.elections), leaders: maps.Clone(c.leaders),
		oracle: c.oracle.clone(),
	}
}

// beginsWith reports whether a log continues another one. All logs share the memory of a batch, so the last one decides.
func beginsWith(log, prefix []records.Batch) bool {
	k := len(prefix)
	return k == 0 || k <= len(log) && &prefix[k-1][0] == &log[k-1][0]
}
