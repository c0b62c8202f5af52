package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/integration/sim/invariant"
	"yakt/records"
	"yakt/records/collections"
)

// In the scenario Restores, the controllers return to a backup after partitions have moved, brokers have failed and ISRs have
// changed. The operator accepts the loss, resets the brokers that are ahead, and then follows the status.

const (
	// restoreAPI stands for the records that `yakt restore` writes, and reviewAPI is the operation that reviews the partitions.
	restoreAPI = "Restore"
	reviewAPI  = "ReviewRestore"
	// forceCommand is the client id of `yakt elect --restored`.
	forceCommand = "elect-restored"
)

// runRestores runs the scenario.
func (w *world) runRestores() {
	w.startWithRecords(5)
	w.changeCluster(w.plot.IntN(3))
	w.copyDirectories()
	backup := w.copies
	if w.plot.IntN(4) > 0 { // Otherwise nothing is lost, as after most recoveries of a quorum.
		w.changeCluster(1 + w.plot.IntN(6))
	}
	if w.plot.IntN(3) == 0 {
		w.tell("all brokers crash")
		for _, b := range w.brokers {
			b.kill(w.upToOneOf(3 * w.pace.session))
		}
	}
	w.restore(backup, 0)
	for _, b := range w.brokers {
		b.emptyCopy = b.follower.stranded != 0
	}

	if w.plot.IntN(3) == 0 {
		w.runFor(w.upToOneOf(2 * w.pace.session))
		w.beginOutage(w.drawOutage())
	}
	w.runFor(w.upToOneOf(4 * w.pace.session))
	if slices.ContainsFunc(w.brokers, func(b *broker) bool { return b.follower.stranded != 0 || len(b.follower.log) == 0 }) {
		w.giveConsent()
	}
	w.resetBrokersAhead()
	w.await("brokers are unfenced", w.missingBroker)
	if n := w.leader(); n != nil && w.plot.IntN(3) == 0 {
		w.tell("the controller restarts")
		n.crash()
		n.bootAfter(w.pace.heartbeat)
	}
	w.awaitSettlement()
}

// awaitSettlement waits until each partition has a leader again, and checks the logs of those.
func (w *world) awaitSettlement() {
	if w.within(4*w.pace.session, w.missingSettlement) != "" {
		w.followRestoreAdvice()
	}
	w.await("the restore is forgotten", w.missingSettlement)
	w.awaitRecovery()
	w.oracle.head.Stable().EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		w.broker(p.Leader).checkGuarantee(partitionKey{t.ID, id}, p.LeaderEpoch)
		return true
	})
}

// changeCluster causes some moves and faults. They may still be under way when it returns.
func (w *world) changeCluster(events int) {
	for range events {
		b := w.brokers[w.plot.IntN(len(w.brokers))]
		length := w.upToOneOf(6 * w.pace.session)
		switch w.plot.IntN(6) {
		case 0, 1:
			w.moveRandomPartition()
		case 2:
			w.tell("broker %d stops for %v", b.id, length)
			b.shutDown(length)
		case 3:
			b.blockOutbound(length) // It keeps leading, and its followers leave it.
		case 4:
			w.tell("broker %d stops fetching from the leaders", b.id)
			b.cannotFetchFrom = w.brokerIDs()
			w.after(lagTime+length, func() { b.cannotFetchFrom = nil })
		default:
			w.beginOutage(w.drawOutage())
		}
		w.runFor(w.upToOneOf(w.pace.session, 4*w.pace.session))
	}
}

// moveRandomPartition asks to give a partition as many replicas on random brokers.
func (w *world) moveRandomPartition() {
	topics := slices.Collect(w.oracle.head.Stable().Topics())
	t := topics[w.plot.IntN(len(topics))]
	_, partitions, factor, _ := parseTopicName(t.Name)
	wanted := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(w.plot.IntN(partitions))}
	for _, i := range w.plot.Perm(len(w.brokers))[:factor] {
		wanted.Replicas = append(wanted.Replicas, w.brokers[i].id)
	}

	w.tell("%s-%d moves to %v", t.Name, wanted.Partition, wanted.Replicas)
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: t.Name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{wanted}},
	}
	w.operatorSends(newConn(w, fmt.Sprint("operator-", w.step)), func() kmsg.Request { return req })
}

// restore stops all controllers, and starts one on a backup. partitionEpoch is the highest in the other sources of the command.
func (w *world) restore(backup *copies, partitionEpoch int32) {
	w.tell("the log of offset %d is restored", backup.oracle.head.EndOffset())
	w.returnTo(backup)
	if w.rewinds != nil {
		w.rewinds.isUnrevealed = false
	}
	w.commitRestoration(w.continueAlone(false), partitionEpoch)
	w.startAgain(strandedAtContinuation)
}

// startAgain starts the controllers of another history.
func (w *world) startAgain(how stranding) {
	w.strandBrokers(how)
	if w.rewinds != nil {
		w.replaced++
		w.rewinds.recordRewind(w, how)
	}

	for _, b := range w.brokers {
		for _, r := range b.storage.replicas {
			past := w.pastOf(r.key)
			past.wait = electionWait{}
			if p := w.partition(r.key); p != nil && !p.HasReplica(b.id) {
				past.strays = append(past.strays, r)
			}
		}
	}
	for _, n := range w.nodes {
		if !n.removed {
			n.boot()
			n.retire()
		}
	}
}

// commitRestoration appends the records that follow a loss to the log of the only voter.
func (w *world) commitRestoration(restored *image.Image, partitionEpoch int32) {
	head := w.oracle.head
	n := w.nodes[w.leaders[head.Epoch()]-1]
	batch := records.NewBatchBuilder(head.EndOffset(), head.Epoch(), head.Timestamp()+1)
	by := author{API: restoreAPI}
	restoration := restored.AfterLossAbove(time.UnixMilli(head.Timestamp()), partitionEpoch)
	if restoration.NextProducerID == nil { // The cluster had not started.
		return
	}
	add := func(r records.Record) bool {
		if err := batch.Add(r, records.VersionOf(r, head.MetadataVersion())); err != nil {
			panic(fmt.Sprintf("model: %v", err))
		}
		by.Records++
		return true
	}
	add(records.SkipProducerIDs(*restoration.NextProducerID, head.Epoch()))
	restoration.Records(add)

	authors, _ := json.Marshal([]author{by})
	w.serial++
	n.extend(&entry{serial: w.serial, term: n.term, kind: entryBatch, batch: batch.Batch(), authors: authors, proposal: &proposal{}})
	w.commitEntries(n.log)
}

// giveConsent repeats `yakt accept-loss --yes` until no loss is open.
func (w *world) giveConsent() {
	w.tell("the operator accepts the loss")
	w.await("the loss is accepted", func() string {
		if !w.oracle.head.Stable().Loss().IsOpen() {
			return ""
		}
		if n := w.workingController(); n != nil {
			n.acceptLoss()
		}
		return "it is open"
	})
}

// resetBrokersAhead stops the brokers that know lost metadata together. They start with empty metadata logs, in any order.
func (w *world) resetBrokersAhead() {
	for _, b := range w.brokers {
		if b.follower.stranded != 0 && b.state != brokerDown {
			w.count("brokers reset")
			b.stop(b.state == brokerRunning, w.upToOneOf(w.pace.session, 10*w.pace.session))
		}
	}
}

// awaitsReview is the condition under which partitions and registrations do not change.
func awaitsReview(s state) bool {
	restore := s.Restore()
	return restore != nil && !restore.Reviewed
}

func (w *world) missingSettlement() string {
	if w.oracle.head.Stable().Restore() != nil {
		return "some partition is still in doubt"
	}
	return ""
}

// followRestoreAdvice ends the waits that are left although all brokers are back. The status must name each step.
func (w *world) followRestoreAdvice() {
	w.await("a controller is active", func() string {
		if w.workingController() == nil {
			return "none is"
		}
		// A new active controller leaves such a broker unfenced for up to 90 seconds, but it is not back.
		if slices.ContainsFunc(w.brokers, func(b *broker) bool { return w.now < b.cutUntil }) {
			return "a broker cannot reach it"
		}
		return w.missingBroker()
	})
	w.runFor(reactionTime)
	if w.missingSettlement() == "" {
		return
	}

	checks := w.status().Checks
	i := slices.IndexFunc(checks, func(c health.Check) bool { return c.Code == "RESTORE_AWAITS_LOGS" })
	if i < 0 || !strings.Contains(checks[i].Remedy, "`yakt elect --restored") {
		violate(invariant.RestoreWaitsNameTheirStep, "partitions wait after a restore, but the status has: %+v", checks)
	}
	w.tell("%s %s", checks[i].Summary, checks[i].Remedy)

	img := w.oracle.head.Stable()
	img.EachLeaderless(func(t *image.Topic, id int32, p *image.Partition) bool {
		if img.Restore().AwaitsLogs(p) {
			w.checkNeedsOperator(partitionKey{t.ID, id}, p)
		}
		return true
	})
	w.leader().electRestored(strings.Contains(checks[i].Remedy, "--include-empty"))
}

// electRestored is `yakt elect --restored --yes`.
func (n *node) electRestored(includeEmpty bool) {
	img := n.ctl.Image()
	req := new(kmsg.ElectLeadersRequest)
	img.EachLeaderless(func(t *image.Topic, id int32, p *image.Partition) bool {
		if img.Restore().AwaitsLogs(p) {
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: t.Name, Partitions: []int32{id}})
		}
		return true
	})

	caller := operatorCaller
	caller.ClientID = forceCommand
	n.tasks.Go(func() {
		elections := n.ctl.ElectionsAfterRestore(req, includeEmpty)
		_, _ = n.ctl.Run(impatient{context.Background()}, caller, elections) // The metadata has the result.
		n.stepSoon()
	})
}

// checkNeedsOperator checks that a partition has a reason to wait although all its brokers are back.
func (w *world) checkNeedsOperator(key partitionKey, p *image.Partition) {
	switch {
	case w.showsMove(key, p):
		w.count("partitions that may have moved")
	case slices.ContainsFunc(p.Replicas, func(id int32) bool { return w.broker(id).hidesLastEpoch(key) }):
		w.count("partitions with hidden epochs")
	default:
		violate(invariant.RestoreWaitsEnd, "all brokers are back, and their logs show a winner, but %s has no leader", w.describePartition(key))
	}
}

// showsMove reports whether all logs of a partition are empty, or any that its own reassignment does not explain. Nothing else
// tells the controller that the records are on other brokers.
func (w *world) showsMove(key partitionKey, p *image.Partition) bool {
	empty := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
		r := w.broker(id).storage.replica(key)
		return r != nil && len(r.log) > 0
	})
	isExplainedBy := func(leaving []int32) bool { return len(collections.Without(empty, leaving...)) == 0 }
	return len(empty) == len(p.Replicas) || !isExplainedBy(p.Removing) && !isExplainedBy(p.Adding)
}

// checkRestoredPartition checks a record that replaces a partition, and reports whether it is of a restore, of its review, or
// raises the epochs for the election that follows.
func (o *oracle) checkRestoredPartition(now *image.Image, r *records.Partition, by author) bool {
	key := partitionKey{r.TopicID, r.PartitionID}
	_, before := image.PartitionKey{Topic: r.TopicID, ID: r.PartitionID}.Lookup(now)
	switch {
	case by.API == restoreAPI, by.API == reviewAPI:
	case before != nil && now.Restore().AwaitsLogs(before):
		raised := *before
		raised.LeaderEpoch, raised.PartitionEpoch = r.LeaderEpoch, r.PartitionEpoch
		want := now.PartitionRecord(image.PartitionKey{Topic: r.TopicID, ID: r.PartitionID}, &raised)
		if r.LeaderEpoch <= before.LeaderEpoch || r.PartitionEpoch <= before.PartitionEpoch || fmt.Sprint(r) != fmt.Sprint(want) {
			violate(invariant.PartitionsInDoubtStay, "%s replaces %+v by %+v, expected only higher epochs", by.API, *before, *r)
		}
		o.w.count("epochs raised for an election")
		o.raised = before
	default:
		return false
	}

	o.epochs[key] = partitionEpochs{leader: r.Leader, leaderEpoch: r.LeaderEpoch, partitionEpoch: r.PartitionEpoch}
	o.changed[key] = true
	if by.API == reviewAPI && r.Leader != records.NoLeader {
		o.w.count("leaders kept")
		o.w.checkLeaderAfterRestore(key, before, r.Leader, by)
	}
	return true
}

// checkElectionAfterRaise checks a change that follows a raise of the epochs, and reports whether it is one. The partition was
// in doubt before the raise.
func (o *oracle) checkElectionAfterRaise(now *image.Image, r *records.PartitionChange, offset int64, by author) bool {
	if o.raised == nil {
		return false
	}
	t, _ := now.Topic(r.TopicID)
	c := &changeCheck{o: o, record: r, topic: t, offset: offset, api: by.API, client: by.Client, before: *o.raised}
	o.raised = nil
	if r.Leader < 0 {
		c.fail(invariant.PartitionsInDoubtStay, "an election after the raise of the epochs")
	}
	c.checkChangeInDoubt(now, by)
	return true
}

// checkChangeInDoubt checks the change of a partition whose state may be out of date. Only an election may change that state.
func (c *changeCheck) checkChangeInDoubt(now *image.Image, by author) {
	r := c.record
	elects := r.Leader >= 0 && now.Restore().AwaitsLogs(&c.before)
	keepsReplicas := r.Replicas == nil || (elects && c.electionEndsReassignment())
	if !elects && (r.Leader != records.LeaderUnchanged || r.ISR != nil) || !keepsReplicas {
		c.fail(invariant.PartitionsInDoubtStay, "no change but an election after the review")
	}
	if elects {
		c.o.w.count("elections after a restore")
		c.o.w.checkLeaderAfterRestore(c.key(), &c.before, r.Leader, by)
	}
}

// electionEndsReassignment reports whether the first election after a restore rightly leaves a partition the target of its
// reassignment. The winner must be the whole target. An operator's unclean election follows the rule of any other time
// instead: the winner is in the target, no other replica has to catch up, and the factor does not fall.
func (c *changeCheck) electionEndsReassignment() bool {
	p, winner := &c.before, c.record.Leader
	target := without(p.Replicas, p.Removing)
	if !p.Reassigning() || !slices.Equal(c.record.Replicas, target) || !slices.Contains(target, winner) {
		return false
	}
	awaitsOnlyWinner := slices.Equal(p.Adding, []int32{winner}) && len(p.Removing) == 1
	return len(target) == 1 || c.uncleanRequested() && awaitsOnlyWinner
}

// checkLeaderAfterRestore checks the first leader that the restored controllers give a partition. Each acknowledged record
// that it lacks needs a cause.
func (w *world) checkLeaderAfterRestore(key partitionKey, p *image.Partition, leader int32, by author) {
	if w.ledger == nil {
		return
	}
	past := w.pastOf(key)

	// The winner has died since it described its log, and never leads. The guarantee's check judges the next leader.
	if w.broker(leader).isRegisteredProcessGone() {
		w.count("winners that died before their election")
		return
	}

	var replicas []*replica
	for _, id := range p.Replicas {
		if r := w.broker(id).storage.replica(key); r != nil {
			replicas = append(replicas, r)
		}
	}

	t, _ := w.oracle.head.Topic(key.topic)
	rules := w.oracle.rulesOf(w.oracle.head, t.Name)
	for _, a := range w.lostRecords(key, leader) {
		if past.explained[a] {
			continue
		}
		hasRecord := func(r *replica) bool { return r.has(a) }
		inReplica, inStray := slices.ContainsFunc(replicas, hasRecord), slices.ContainsFunc(past.strays, hasRecord)

		var cause string
		switch {
		case !inReplica && !inStray:
			cause = "no replica had them"
		case by.Client == forceCommand:
			cause = string(operatorElected)
		case rules.unclean:
			cause = string(uncleanElectionsOn)
		case !inReplica && !w.showsMove(key, p) && (w.rewinds == nil || w.rewinds.consented):
			cause = "only new replicas had them after an unseen move"
		}
		if cause == "" {
			violate(invariant.RestoresLoseNothing, "%s elects broker %d in %s without offset %d of epoch %d, which a surviving replica has",
				by.API, leader, w.describePartition(key), a.offset, a.leaderEpoch)
		}
		w.count("records lost because " + cause)
		past.explained[a] = true
	}
	past.damage, past.lastInSync = map[int32]damage{}, []int32{leader}
}
