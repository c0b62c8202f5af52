package health

// This file finds the partitions that accept no writes because of their leader, although its heartbeats go on. Nothing
// fences such a broker, so the outage lasts until somebody replaces it. See "When a broker is sick" in
// docs/reference/failures.md.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

// leaderFault is the reason why a leader that runs accepts no writes for a partition.
type leaderFault int8

const (
	noLeaderFault leaderFault = iota
	// leaderStalled means that the broker's requests hang, or that it has stopped applying metadata.
	leaderStalled
	// leaderOnFailedDisk means that the leader's replica is, or may be, in a failed log directory.
	leaderOnFailedDisk
	// leaderIsolated means that the leader has dropped followers that are healthy, and so has too few in-sync replicas.
	leaderIsolated
	numLeaderFaults
)

// faultOfLeader returns what keeps the leader of a partition from accepting writes.
func (c *cluster) faultOfLeader(p *partition) leaderFault {
	if !p.HasLeader() {
		return noLeaderFault
	}

	host := c.hosts.at(p.Leader)
	hasFailedDir := func(int32) bool { return true }
	switch {
	case host.stalled:
		return leaderStalled
	case host.reportsFailedDir && (c.onFailedDisk(p, p.Leader) || p.MayBeOnFailedDisk(p.Leader, hasFailedDir)):
		return leaderOnFailedDisk
	case c.lacksHealthyFollowers(p) && len(c.droppedFollowers(p.Leader)) > 0:
		return leaderIsolated
	}
	return noLeaderFault
}

// lacksHealthyFollowers reports whether a partition rejects writes, and its leader is alone in the ISR although both it
// and a follower serve.
func (c *cluster) lacksHealthyFollowers(p *partition) bool {
	if p.state != BelowMinISR || len(p.ISR) != 1 || !c.hosts.at(p.Leader).serves {
		return false
	}
	return slices.ContainsFunc(p.Replicas, func(broker int32) bool { return c.isHealthyOutsider(p, broker) })
}

// isHealthyOutsider reports whether a replica is missing from the ISR, although its broker and its disk work. A throttled
// replica does not count, because a healthy leader drops it too.
func (c *cluster) isHealthyOutsider(p *partition, broker int32) bool {
	works := c.hosts.at(broker).serves && !c.inMissingDirectory(p, broker)
	return isOutOfSync(p.Partition, broker) && works && c.throttlesOf(p, broker) == nil
}

// droppedFollowers returns the followers that seem unable to fetch from a leader, in the order of their ids. It caches the
// answer. The leader's other ISRs show nothing, because an idle partition keeps a follower that has stopped fetching.
func (c *cluster) droppedFollowers(leader int32) []int32 {
	if cached, ok := c.droppedByLeader[leader]; ok {
		return cached
	}

	// A follower that other leaders miss too is at fault itself.
	candidates := c.followersMissedOnlyBy(leader)
	if len(candidates) == 0 {
		return nil
	}

	var followers []int32
	var example image.Place
	c.img.EachPartitionOfBroker(leader, func(topic *image.Topic, id int32, stored *image.Partition) bool {
		if stored.Leader != leader || len(stored.ISR) != 1 {
			return true
		}
		p := partition{Partition: stored, topic: topic, id: id}
		for _, broker := range p.Replicas {
			if slices.Contains(candidates, broker) && c.isHealthyOutsider(&p, broker) && !slices.Contains(followers, broker) {
				followers = append(followers, broker)
				example = image.Place{Topic: topic.Name, Partition: id}
			}
		}
		return true
	})

	// A follower that left at a restart only has to catch up.
	if len(followers) > 0 && !c.wasShrunkByLeader(example) {
		followers = nil
	}

	slices.Sort(followers)
	c.droppedByLeader[leader] = followers
	return followers
}

// findIsolatedLeaders marks the brokers that LEADER_ISOLATED names. That takes a pass over all partitions, which is too
// much for each page of a list of topics.
func (c *cluster) findIsolatedLeaders() {
	for b := range c.img.Brokers() {
		if len(c.droppedFollowers(b.ID)) == 0 {
			continue
		}
		host := c.hosts.at(b.ID)
		c.img.EachPartitionOfBroker(b.ID, func(topic *image.Topic, id int32, stored *image.Partition) bool {
			if stored.Leader == b.ID && len(stored.ISR) == 1 {
				p := c.classify(topic, id, stored)
				host.isolated = c.faultOfLeader(&p) == leaderIsolated
			}
			return !host.isolated
		})
	}
}

// cutOffFollowers returns the members of an ISR that its isolated leader has dropped from other ISRs. An idle partition
// keeps a follower that cannot fetch, so it looks healthy until its next write hangs.
func (c *cluster) cutOffFollowers(p *partition) []int32 {
	if !p.HasLeader() || !c.hosts.at(p.Leader).isolated {
		return nil
	}
	return filter(c.droppedFollowers(p.Leader), p.InISR)
}

// describeCutOffFollowers returns a sentence about the cutOffFollowers after a space, or "" if there are none.
func (c *cluster) describeCutOffFollowers(p *partition) string {
	followers := c.cutOffFollowers(p)
	if len(followers) == 0 {
		return ""
	}
	return fmt.Sprintf(" However, %s cannot fetch other partitions from broker %d, so writes with acks=all may fail here too.",
		nameAll(kindBroker, followers), p.Leader)
}

// followersMissedOnlyBy returns the followers that a serving leader lacks in an ISR, and no other serving leader does. The first
// call finds those of all leaders.
func (c *cluster) followersMissedOnlyBy(leader int32) []int32 {
	if c.missedOnlyBy != nil {
		return c.missedOnlyBy[leader]
	}

	leadersOf := map[int32][]int32{}
	for pair := range c.outOfSyncFollowers() {
		if c.hosts.at(pair.leader).serves {
			leadersOf[pair.follower] = append(leadersOf[pair.follower], pair.leader)
		}
	}

	c.missedOnlyBy = map[int32][]int32{}
	for follower, leaders := range leadersOf {
		if len(leaders) == 1 {
			c.missedOnlyBy[leaders[0]] = append(c.missedOnlyBy[leaders[0]], follower)
		}
	}
	return c.missedOnlyBy[leader]
}

// wasShrunkByLeader reports whether the history shows that a partition's leader has asked for the latest shrinking of its ISR.
func (c *cluster) wasShrunkByLeader(at image.Place) bool {
	if c.facts.History == nil {
		return false
	}
	changes := c.facts.History.LastChanges(at.Topic, []int32{at.Partition}, shrinksISR)
	return changes.Events[at.Partition].Cause == events.LeaderRequest
}

// addStepsToReplaceLeader adds to a remedy what ends the fault of a partition's leader. It reports whether another replica
// can take over and restore writes, with all records that were written with acks=all.
func (c *cluster) addStepsToReplaceLeader(fix *remedy, p *partition, fault leaderFault) (restoresWrites bool) {
	switch fault {
	case leaderStalled:
		c.addBrokerStep(fix, c.actionForStalled(p.Leader), p.Leader)
		return false // A new leader is not enough; see addStepsToEndStalls.
	case leaderOnFailedDisk:
		fix.add(RepairDisk, kindBroker, p.Leader)
	case leaderIsolated:
		fix.add(CheckLeader, kindBroker, p.Leader)
		// A single follower may be the one that is slow, and would make a worse leader.
		if len(c.droppedFollowers(p.Leader)) == 1 {
			return false
		}
	}

	canTakeOver := func(broker int32) bool { return broker != p.Leader && c.canServe(p, broker) }
	switch {
	case slices.ContainsFunc(p.ISR, canTakeOver):
	case c.hasEligibleSuccessor(p):
		fix.add(RestartLeader, kindBroker, p.Leader)
	default:
		return false
	}
	if !c.facts.Shadow {
		fix.add(Demote, kindBroker, p.Leader)
	}

	// The old leader can still follow if only the way to it is broken.
	remaining := len(filter(p.Replicas, canTakeOver))
	if fault == leaderIsolated {
		remaining++
	}
	return remaining >= p.replicasNeeded()
}

// hasEligibleSuccessor reports whether an eligible leader replica would take over a partition if its leader stopped. Such a
// replica is elected only once the ISR is empty. It would lack acknowledged records if the leader applied too low a
// min.insync.replicas.
func (c *cluster) hasEligibleSuccessor(p *partition) bool {
	canServe := func(broker int32) bool { return c.canServe(p, broker) }
	return len(p.ISR) == 1 && slices.ContainsFunc(p.ELR, canServe) && !c.active.BrokerMinISRs[p.Leader].TooLow
}

// blockedWrites collects the partitions whose leaders have the same fault.
type blockedWrites struct {
	// byLeader counts the partitions of each such leader, and total all of them.
	byLeader brokerTable[int]
	total    int
	// stranded counts those to which no other leader would restore writes.
	stranded int
	remedy   remedy
}

// addBlockedWrites notes count partitions like p, if their leader has a fault.
func (c *cluster) addBlockedWrites(result *scanResult, p *partition, count int) {
	fault := c.faultOfLeader(p)
	if fault == noLeaderFault {
		return
	}

	blocked := &result.blocked[fault]
	*blocked.byLeader.at(p.Leader) += count
	blocked.total += count
	if !c.addStepsToReplaceLeader(&blocked.remedy, p, fault) {
		blocked.stranded += count
	}
}

// remedyForBlocked returns the remedy of some partitions. It says first what its steps cannot do.
func (c *cluster) remedyForBlocked(blocked *blockedWrites) remedy {
	fix := blocked.remedy
	demotion, demotes := fix.step(Demote, kindBroker)

	if blocked.stranded > 0 {
		fix.caution = "No change of leader can safely restore writes to " + printed.Amount(blocked.stranded, "partition") +
			", because too few other replicas are known to be healthy and complete."
	}
	if demotes {
		fix.hint = fillIn("Once the broker is healthy again, run `yakt demote ID --undo`.", demotion)
	}
	return fix
}

var leaderIsolatedCheck = definition{
	code: "LEADER_ISOLATED", severity: Failure,
	meaning: `A leader has removed its followers from the ISR, although they are healthy and no other leader misses them.
		They probably cannot connect to it. Its partitions are below {min.insync.replicas}, so producers with {acks=all} fail.`,
	action: `If the remedy says so, restart the broker, and run {yakt demote ID --yes} so that it does not lead again. A demotion
		alone does not help, because it elects only from the ISR. The stop lets an eligible leader replica take over, which has all
		{acks=all} messages. The {acks=1} messages since the followers last fetched are lost.

		Without eligible leader replicas, no election is safe. In either case, repair the leader's listener, certificate or firewall,
		and then run {yakt demote ID --undo}.`,
}

func (c *cluster) checkIsolatedLeaders(checks *checkList, blocked *blockedWrites) {
	var found finding
	for _, id := range blocked.byLeader.ids() {
		b, _ := c.img.Broker(id)
		detail := fmt.Sprintf("%s; it has dropped %s, which no other leader misses",
			describeLocation(b), nameAll(kindBroker, c.droppedFollowers(id)))
		found.addNode(kindBroker, id, detail)
	}

	summary := found.subjectWith("has", "have") + " lost followers that are healthy, so producers with acks=all fail on " +
		printed.Amount(blocked.total, "partition") + "."
	checks.add(leaderIsolatedCheck, found, summary, c.remedyForBlocked(blocked))
}

var brokerDiskFailedCheck = definition{
	code: "BROKER_DISK_FAILED", severity: Warning, except: exception{Failure, "if a leader's replica is or may be on that disk"},
	meaning: `A broker's log directory has failed, and its replicas are offline. The broker's other directories still work.
		The check shows the directory's path, or its {directory.id} from {meta.properties} if the controller cannot ask the broker.`,
	action: `Repair the disk and restart the broker, or [replace and format it](operate/disks.md#a-disk-has-failed). If
		{PARTITIONS_OFFLINE} is also raised, try to save the disk first: it may hold the only complete replicas, and
		[those partitions stay offline](recover/offline-partitions.md#when-a-broker-returns-with-a-new-disk) with a new disk.

		The check also reports an in-sync replica that cannot lead because it is assigned to a directory that the broker no longer
		has. The active controller corrects such assignments once it has heard
		from all brokers, unless this broker has a failed disk. In that case, restart the broker while the partitions have a
		leader, so that it reports its directories again.`,
}

// checkFailedDisks warns of unfenced brokers with a failed log directory. It fails if one of them leads a partition from
// there. It must run after the scan of the partitions, which finds the replicas in such directories.
func (c *cluster) checkFailedDisks(checks *checkList, blocked *blockedWrites) {
	var found finding
	for b := range c.img.Brokers() {
		if !b.Fenced && c.hasFailedDisk(b.ID) {
			found.addNode(kindBroker, b.ID, c.describeBroker(b)+c.describeFailedDirs(b.ID))
		}
	}

	summary := found.subjectWith("has", "have") + " a failed log directory."
	if blocked.total > 0 {
		summary += " Writes fail on " + printed.Amount(blocked.total, "partition") + " whose leader's replica is or may be there."
	}
	fix := c.remedyForBlocked(blocked)
	fix.add(RepairDisk, kindBroker, found.ids...)
	fix.hint = strings.TrimSpace(fix.hint + " " + c.howToLeaveFailedDisk(found.ids))
	checks.add(brokerDiskFailedCheck.exceptIf(blocked.total > 0), found, summary, fix)
}

// describeFailedDirs names the failed log directories of a broker after a semicolon, or returns "". Only the broker knows
// their paths. The metadata has the ids, which are in each directory's meta.properties.
func (c *cluster) describeFailedDirs(broker int32) string {
	if c.active.Watch != nil && len(c.active.Watch.FailedDirs[broker]) > 0 {
		return "; failed: " + english.WordSeries(atMost(maxNamed, c.active.Watch.FailedDirs[broker]), "and")
	}

	var ids []string
	for _, dir := range atMost(maxNamed, c.lostDirs[broker]) {
		ids = append(ids, dir.String())
	}
	if len(ids) == 0 {
		return ""
	}
	return "; failed: directory.id " + english.WordSeries(ids, "and")
}

// The next part shows what the policy demote.after has done to a sick broker, or is about to do. Whether clients can write is
// the business of the checks of brokers and partitions, which do not depend on the policy.

var brokerDemotedCheck = definition{
	code: "BROKER_DEMOTED", severity: Warning,
	meaning: `The policy {demote.after} has [taken leadership from a sick broker](reference/policy-rules.md#demotions).`,
	action: `Follow {BROKER_STALLED} if it is raised too. Repair the broker's disk or network. It leads again once it has been
		healthy for a while. If the repair takes longer, keep it demoted with {yakt demote ID --yes}.`,
}

var demotionBlockedCheck = definition{
	code: "DEMOTION_BLOCKED", severity: Note,
	meaning: `A broker looks sick, but the policy {demote.after} [does not act](reference/policy-rules.md#when-no-broker-is-demoted).`,
	action:  `Follow the remedies of the other checks, such as {BROKER_STALLED} or {LEADER_ISOLATED}.`,
}

var demotionPendingCheck = definition{
	code: "DEMOTION_PENDING", severity: Warning,
	meaning: `A broker looks sick, and the policy {demote.after} will demote it unless it recovers.`,
	action:  `Check the broker's disks and its network. To prevent the demotion, open a maintenance window with {yakt policy hold 2h}.`,
}

// checkDemotions warns of the broker that the policy has demoted or is about to demote. It reports the other suspects.
func checkDemotions(checks *checkList, watch *report.Watch) {
	var demoted, blocked, pending finding
	for _, sick := range watch.Sick {
		switch {
		case sick.Demoted:
			demoted.addNode(kindBroker, sick.Broker, sick.Detail)
		case sick.Blocked:
			blocked.addNode(kindBroker, sick.Broker, sick.Detail)
		default:
			pending.addNode(kindBroker, sick.Broker, sick.Detail)
		}
	}

	const checkCause = "If BROKER_STALLED names the broker, follow that remedy first. Check the broker's disks and its network. "
	checks.add(brokerDemotedCheck, demoted,
		"The policy demote.after has demoted "+nameAll(kindBroker, demoted.ids)+", so elections choose it last.",
		remedy{hint: checkCause + "If the fault remains, the broker blocks writes again once it leads. " +
			fillInFirst("To keep it demoted during a longer repair, run `yakt demote ID --yes`.", kindBroker, demoted.ids)})
	checks.add(demotionBlockedCheck, blocked, "The policy demote.after does not demote "+nameAll(kindBroker, blocked.ids)+".", remedy{})
	checks.add(demotionPendingCheck, pending,
		"The policy demote.after is about to demote "+nameAll(kindBroker, pending.ids)+", which may be blocking writes.",
		remedy{hint: checkCause + "A maintenance window would prevent the demotion."})
}

// The next part reports the leaders that have yet to return to a running broker.

var leadersOverdueCheck = definition{
	code: "LEADERS_OVERDUE", severity: Warning,
	meaning: `A broker is in the ISRs of partitions whose preferred leader it is, but their periodic election has been withheld for 15 minutes.
		For example, its replicas keep lagging, so that the election would lose {acks=1} messages, or a broker keeps pausing.`,
	action: `Remove the cause that the check names, and wait for the next periodic election or run {yakt elect}. To leave the leaders
		where they are, run {yakt demote ID --yes}.`,
}

var leadersAwayCheck = definition{
	code: "LEADERS_AWAY", severity: Note,
	meaning: `A running broker does not lead all partitions whose preferred leader it is, usually after a restart. The check shows
		how many are left, and [what they wait for](reference/balancer.md#the-return-of-leaders). It leaves out the partitions
		whose preferred replica is on a failed disk; see {BROKER_DISK_FAILED}.`,
	action: `Wait, or run {yakt elect}.`,
}

// checkLeadersAway reports the brokers that wait for automatic preferred leader elections, and warns of those that have waited too long.
func checkLeadersAway(checks *checkList, returns []report.LeaderReturn) {
	var found, overdue finding
	for _, r := range returns {
		state := asClause(cmp.Or(r.Wait, "They are returning now."))
		detail := fmt.Sprintf("other brokers lead %d of its %s; %s", r.Away, printed.Amount(r.Preferred, "partition"), state)
		if r.Overdue {
			overdue.addNode(kindBroker, r.Broker, detail)
		} else {
			found.addNode(kindBroker, r.Broker, detail)
		}
	}

	checks.add(leadersOverdueCheck, overdue, overdue.subjectWith("has", "have")+" waited too long for preferred leader elections.",
		remedy{}.withHint("Remove the cause, such as a replica that lags or a broker that keeps pausing; the next periodic election "+
			"then returns the leaders. "+
			fillInFirst("To keep the leaders away from NODES, run `yakt demote ID --yes`.", kindBroker, overdue.ids)))

	summary := found.subjectWith("is", "are") + " waiting for preferred leader elections."
	fix := remedy{}.withHint("The leaders return automatically. To return them now, run `yakt elect`.")
	checks.add(leadersAwayCheck, found, summary, fix)
}
