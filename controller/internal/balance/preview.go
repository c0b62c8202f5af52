package balance

// This file describes a plan to the operator who has asked for a goal: how much moves, how long that takes, what each
// broker holds afterwards, and what might come as a surprise.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

const (
	// rateReached is the share of the rate that a move is expected to reach.
	rateReached = 0.8

	// The bytes of a cluster count as uneven if the fullest and the emptiest broker differ by at least minUnevenBytes,
	// and by at least minUnevenTenths tenths of what the fullest holds.
	minUnevenBytes  = 16 << 20
	minUnevenTenths = 3
)

// previewer describes one plan. The scan and the plan must have been made from the cluster's image, so that all their
// partitions exist.
type previewer struct {
	cluster *Cluster
	// state has the goals as they are after the operator's change.
	state goals.State
	scan  *workplan.Scan
	plan  workplan.Plan
	// may decides which topics the notes name.
	may Permissions
	// offsetsErr says why a broker does not tell its log ends. It is nil if all do, or if none was asked.
	offsetsErr error
	// countsOldReplicas says that the disks may still hold replicas that the brokers are about to delete.
	countsOldReplicas bool

	// copies has the replicas that remain to be copied.
	copies []workplan.Copy
	// receiving has the names of the topics to which a task adds a replica, some of them repeatedly.
	receiving []string
}

// preview describes the plan. With listMoves it also has the final replicas of each partition that changes.
func (v *previewer) preview(listMoves bool) report.Preview {
	preview := report.Preview{
		Sized:    v.scan.Sizes.Complete(),
		Rate:     v.state.BytesPerSecond(),
		Blocked:  v.cluster.BlockedPartitions(v.scan, v.plan),
		Stalling: report.NamedPartitions{First: []report.NamedPartition{}},
		Offset:   v.cluster.Image.EndOffset(),
	}
	slowedTopics := v.addPartitions(&preview)
	v.addCopies(&preview)
	v.addLocalCopies(&preview)
	if listMoves {
		v.listTasks(&preview)
		v.listLocalTasks(&preview)
	}

	if v.state.Rebalance && v.plan.Sized && v.plan.WaitReason == "" {
		preview.Uneven = cmp.Or(v.noteOnUnrelievedDisks(), v.noteOnCrampedDisks(), v.whyBytesStayUneven(preview.Brokers))
	}

	preview.Notes = []string{} // never nil, for JSON
	preview.Notes = append(preview.Notes, v.notesOnStalledBrokers()...)
	preview.Notes = append(preview.Notes, v.notesOnEvidence(&preview)...)
	preview.Notes = append(preview.Notes, v.notesOnWaits(&preview)...)
	if reason, endless := v.whyNoCatchUp(); reason != "" {
		preview.Notes = append(preview.Notes, reason)
		if endless {
			preview.Endless = reason
		}
	}
	preview.Notes = append(preview.Notes, v.notesOnDisks()...)
	preview.Notes = append(preview.Notes, v.notesOnResult(&preview)...)
	preview.Notes = append(preview.Notes, v.notesOnSharedFileSystems()...)
	if preview.Moves > preview.LocalMoves {
		preview.Notes = append(preview.Notes, v.notesOnThrottles(slowedTopics)...)
	}
	return preview
}

// addCopies counts the replicas to copy. With sizes, it also adds up their bytes and estimates the time, which is that
// of the busiest broker.
func (v *previewer) addCopies(preview *report.Preview) {
	preview.Moves += len(v.copies)
	if !preview.Sized {
		return
	}

	secondsSending := map[int32]float64{}
	secondsReceiving := map[int32]float64{}
	for _, c := range v.copies {
		preview.Bytes += c.Bytes

		// The start and the end of a move take about a second, during which it holds its share of a broker's slots.
		copying := float64(c.Bytes) / (rateReached * float64(preview.Rate))
		overhead := float64(slotsFor(v.state, v.scan.Sizes, c.Bytes)) / slotsPerBroker

		// The rate limits each receiver, so a sender has it for each of the moves that it runs at a time.
		secondsSending[c.From] += copying*largeMoveSlots/slotsPerBroker + overhead
		secondsReceiving[c.To] += copying + overhead

		busiest := max(secondsSending[c.From], secondsReceiving[c.To])
		preview.Seconds = max(preview.Seconds, int64(busiest)+1)
	}
}

// addPartitions is the preview's only pass over the partitions. It sets v.copies and v.receiving, adds up the loads, counts the
// replicas that are dropped without a replacement, and names the partitions that would stall. It returns the topics whose leaders
// are throttled while they send a new replica.
func (v *previewer) addPartitions(preview *report.Preview) (slowedTopics []string) {
	c := v.cluster
	v.copies = c.RunningCopies(v.state, v.scan.Sizes)
	tally := c.NewTally(v.state, v.scan.Sizes)
	minISROf := c.CachedMinISROf()
	mayBeSlowed := hasLeaderRate(c.Image)

	c.EachPartition(v.plan.AllTasks(), func(t *image.Topic, id int32, p *image.Partition, tasks []workplan.Task) {
		tally.Add(t, id, p, tasks)
		for _, task := range tasks {
			v.copies = task.AppendCopies(v.copies, p, v.scan.Sizes)
			preview.Drops += max(len(task.From)-len(task.To), 0)
			if len(task.Added()) == 0 {
				continue
			}

			v.receiving = append(v.receiving, t.Name)
			if c.WouldStallWith(minISROf(t, p.Replicas...), t, p) {
				workplan.AddNamed(&preview.Stalling, t, id, stallReason)
			}
			if mayBeSlowed && leaderThrottle(c.Image, partition{Partition: p, at: task.PartitionKey, topic: t}) != "" {
				slowedTopics = append(slowedTopics, t.Name)
			}
		}
	})
	preview.Brokers, preview.LeaderChanges = tally.Loads, tally.LeaderChanges
	return slices.Compact(slowedTopics)
}

// listTasks lists the final replicas of the tasks that can start now. Kafka's tool starts all moves at once, so a later one could
// fill a disk.
func (v *previewer) listTasks(preview *report.Preview) {
	for _, task := range v.plan.Tasks {
		t, _ := v.cluster.Image.Topic(task.Topic)
		preview.Assignments = append(preview.Assignments, report.PartitionOrder{Topic: t.Name, Partition: task.ID, Replicas: task.To})
	}
}

// hasLeaderRate reports whether any broker has a rate for the throttle of leaders, without which leaderThrottle finds none.
func hasLeaderRate(img *image.Image) bool {
	for resource := range img.ConfigResources(image.ConfigBroker) {
		if _, isSet := img.Config(image.ConfigBroker, resource, leaderRate); isSet {
			return true
		}
	}
	return false
}

// topicsToThrottle returns the names of the topics that get a new replica, now or once they are no longer blocked. It may
// repeat a name. The preview must come first.
func (v *previewer) topicsToThrottle() []string {
	names := slices.Clone(v.receiving)
	for _, b := range v.plan.Blocked {
		t, _ := v.cluster.Image.Topic(b.Topic)
		names = append(names, t.Name)
	}
	return slices.Compact(names)
}

// notesOnStalledBrokers warns of each demotion that its broker may never learn of, or that has to wait for its answers.
func (v *previewer) notesOnStalledBrokers() (notes []string) {
	for b := range v.cluster.Image.Brokers() {
		switch status := v.cluster.Statuses[b.ID]; {
		case !v.state.Demote[b.ID]:
		case status.Stalled():
			notes = append(notes, fmt.Sprintf("Broker %d is stalled, so it may keep its clients after the demotion. Its consumers then "+
				"get nothing, and the acks=1 messages that it accepts are lost. `yakt status` says whether to stop it instead.", b.ID))
		case status.BlocksHandovers():
			notes = append(notes, fmt.Sprintf("Broker %d keeps its leaders until it answers the controller's queries again. "+
				"`yakt status` has the remedy.", b.ID))
		}
	}
	return notes
}

// notesOnEvidence warns of sizes and log ends that the brokers do not tell.
func (v *previewer) notesOnEvidence(preview *report.Preview) (notes []string) {
	if !preview.Sized && v.scan.NeedsPlan(v.state) {
		notes = append(notes,
			fmt.Sprintf("The plan uses replica counts and does not check disk space, because %s.", v.scan.Sizes.WhyIncomplete()))
	}

	changesPartitions := preview.Moves-preview.LocalMoves+preview.Drops+preview.LeaderChanges > 0
	switch {
	case v.offsetsErr == nil || !changesPartitions:
	case brokerinfo.IsPending(v.offsetsErr):
		notes = append(notes, fmt.Sprintf("Some leader changes may have to wait, because %v. If the broker is only slow, they "+
			"follow once their ISRs are steady, and may then lose records with acks=1.", v.offsetsErr))
	default:
		notes = append(notes, fmt.Sprintf("Some brokers' log end offsets are unavailable (%v). The balancer therefore changes a "+
			"partition's leader only after its ISR has been steady for a while, and that change may still lose records with acks=1.",
			v.offsetsErr))
	}

	if v.state.Rebalance && v.countsOldReplicas && (v.plan.AwaitsSpace || v.anyDiskIsAtItsLimit()) {
		notes = append(notes, "This preview may count moved or deleted replicas as used space, because brokers delete "+
			"them only after a minute. Run the command again in a minute for accurate disk usage.")
	}
	return notes
}

// anyDiskIsAtItsLimit reports whether a broker is known to have no room below the disk limit.
func (v *previewer) anyDiskIsAtItsLimit() bool {
	for b := range v.cluster.Image.Brokers() {
		if room, known := v.scan.Sizes.Room(b.ID, v.state.DiskLimit()); known && room <= 0 {
			return true
		}
	}
	return false
}

// notesOnWaits says why the work will not start at once.
func (v *previewer) notesOnWaits(preview *report.Preview) (notes []string) {
	if v.state.Paused(v.cluster.Image) {
		notes = append(notes, "The goals are paused. No move starts and new goals are refused until you run `yakt goals --resume`.")
	}
	if v.plan.WaitReason != "" {
		notes = append(notes, v.plan.WaitReason)
	}

	if len(v.plan.Later) > 0 {
		notes = append(notes, "Some moves need disk space that other moves free. Brokers delete an old replica only after a minute, "+
			"so these moves take longer than estimated. A plan that is exported for kafka-reassign-partitions omits them.")
	}

	// The note advises to drain the missing broker, so it is left out if that is a goal already.
	drainsMissingBroker := v.state.Drain[v.scan.MissingBroker]
	if v.scan.UnderReplicated > 0 && preview.Moves > preview.LocalMoves && !drainsMissingBroker {
		notes = append(notes, v.scan.UnderReplicatedNote())
	}
	return notes
}

// whyNoCatchUp is Cluster.WhyNoCatchUp for all brokers that get a new replica.
func (v *previewer) whyNoCatchUp() (reason string, endless bool) {
	for _, c := range v.copies {
		ofTarget, isEndless := v.cluster.WhyNoCatchUp(c.To)
		reason = cmp.Or(reason, ofTarget)
		endless = endless || isEndless
	}
	return reason, endless
}

// notesOnResult says in which ways the cluster will not end up as the operator may expect.
func (v *previewer) notesOnResult(preview *report.Preview) (notes []string) {
	notes = append(notes, v.plan.RackWarnings...)
	if preview.Uneven != "" {
		notes = append(notes, preview.Uneven)
	}
	for _, load := range preview.Brokers {
		if v.state.Demote[load.Broker] && load.Goal.Leaders > 0 {
			notes = append(notes,
				fmt.Sprintf("Broker %d still leads partitions whose in-sync replicas are all on demoted brokers (%d in total).",
					load.Broker, load.Goal.Leaders))
		}
	}
	if v.scan.ForeignReassignments > 0 {
		notes = append(notes,
			fmt.Sprintf("Reassignments that other tools started are left running, and the plan assumes that they will finish (%d running).",
				v.scan.ForeignReassignments))
	}
	return notes
}

// notesOnThrottles warns of the throttles of others that can slow the moves down. slowedTopics is the result of addPartitions.
func (v *previewer) notesOnThrottles(slowedTopics []string) (notes []string) {
	if topics := v.cluster.TopicsThrottledByOthers(v.state); len(topics) > 0 {
		notes = append(notes, fmt.Sprintf("The balancer's throttle rate also applies to the replicas that %s lists in these topics: %s. "+
			"Their traffic can starve the moves, so delete any list that is no longer needed.",
			goals.ListConfig, v.may.listByConfig(topics)))
	}
	if len(slowedTopics) > 0 {
		notes = append(notes, fmt.Sprintf("The broker config %s throttles the leaders of these topics, so the moves can take much "+
			"longer: %s. Delete the topic config %s if it is no longer needed.", leaderRate, v.may.listByConfig(slowedTopics), leaderList))
	}
	if brokers := brokersWithOwnRate(v.cluster.Image); len(brokers) > 0 {
		notes = append(notes, fmt.Sprintf("These brokers have their own %s, which overrides the balancer's throttle rate: %s.",
			goals.RateConfig, workplan.JoinFirst(brokers)))
	}
	return notes
}

// brokersWithOwnRate returns the ids of the brokers that have a follower's rate of their own.
func brokersWithOwnRate(img *image.Image) (ids []string) {
	for id := range img.ConfigResources(image.ConfigBroker) {
		isDefault := id == ""
		if _, ok := img.Config(image.ConfigBroker, id, goals.RateConfig); ok && !isDefault {
			ids = append(ids, id)
		}
	}
	return ids
}

// noteOnCrampedDisks names the brokers whose disks keep a rebalance from making the cluster even, or returns "".
func (v *previewer) noteOnCrampedDisks() string {
	if len(v.plan.Cramped) == 0 {
		return ""
	}
	var ids []string
	for _, id := range v.plan.Cramped {
		ids = append(ids, strconv.Itoa(int(id)))
	}
	return fmt.Sprintf("The cluster stays uneven, because these brokers have too little space for an equal share below the disk limit of "+
		"%d %%: %s.",
		v.state.DiskLimit(), workplan.JoinFirst(ids))
}

// whyBytesStayUneven says why a rebalance leaves the bytes of the brokers far apart, or returns "" if it does not.
func (v *previewer) whyBytesStayUneven(loads []report.BrokerLoad) string {
	isDrained := func(load report.BrokerLoad) bool { return v.state.Drain[load.Broker] }
	loads = slices.DeleteFunc(slices.Clone(loads), isDrained)
	if len(loads) == 0 {
		return ""
	}

	byBytes := func(a, b report.BrokerLoad) int { return cmp.Compare(a.Goal.Bytes, b.Goal.Bytes) }
	emptiest := slices.MinFunc(loads, byBytes)
	fullest := slices.MaxFunc(loads, byBytes)
	gap := fullest.Goal.Bytes - emptiest.Goal.Bytes
	if gap < minUnevenBytes || gap < fullest.Goal.Bytes/10*minUnevenTenths {
		return ""
	}

	return fmt.Sprintf("Disk usage stays uneven, with %s on broker %d and %s on broker %d, because %s.",
		printed.Bytes(fullest.Goal.Bytes), fullest.Broker, printed.Bytes(emptiest.Goal.Bytes), emptiest.Broker,
		v.causeOfGap(fullest, emptiest))
}

// causeOfGap returns the most likely reason why a rebalance brings two brokers no closer, as a part of a sentence.
func (v *previewer) causeOfGap(fullest, emptiest report.BrokerLoad) string {
	const noSwap = "swapping replicas between brokers cannot narrow the gap much and still keep the replica counts even"
	emptiestBroker, _ := v.cluster.Image.Broker(emptiest.Broker)
	switch {
	case emptiestBroker.Cordoned():
		return fmt.Sprintf("all log directories of broker %d are cordoned (closed to new replicas)", emptiest.Broker)
	case v.state.Scope != stored.Scope{}:
		return "only some topics may move"
	case emptiest.Rack != fullest.Rack:
		return noSwap + " while each partition stays spread over the racks"
	default:
		return noSwap
	}
}
