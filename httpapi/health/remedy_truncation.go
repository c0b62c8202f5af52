package health

// This file has the one rule that keeps advice from destroying the last copy of acknowledged records.
//
// A replica that was absent while another one with fewer records became the leader truncates its log as soon as it returns.
// So each remedy with a step for such a broker begins with a copy of its logs, and so does the headline. No check asks
// for that itself: every remedy passes through completeRemedy.

import (
	"maps"
	"slices"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

// deathBeforeFencing is how long a broker may have been dead when it is fenced. It covers a session with room to spare.
const deathBeforeFencing = 30 * time.Second

// lastCopies has the brokers whose return may destroy records.
type lastCopies struct {
	// missedLoss has the brokers that have been absent since an event that may have lost records.
	missedLoss []int32
	// oldestLoss is the time of the first such event.
	oldestLoss time.Time
	// beyondHistory has the other brokers that have been fenced for longer than the history can tell.
	beyondHistory []int32

	// unelected has the replicas that Apache's controller may elect although they are empty, and besideUnelected the other
	// replicas of their partitions. The start of any broker can cause that election; see unelectedReplicas.
	unelected, besideUnelected []int32
}

// completeRemedy returns a remedy as an answer shows it. alsoNamed has the brokers that only its hint may ask for.
func (c *cluster) completeRemedy(fix remedy, kafkaHint string, alsoNamed ...int32) remedy {
	// Any step for an absent broker can bring it back, even a wait. A list of the dangerous actions would miss a new one.
	brokers := slices.Clone(alsoNamed)
	for t := range fix.tasks {
		if t.kind == kindBroker {
			brokers = append(brokers, t.id)
		}
	}

	if len(brokers) > 0 {
		caution := c.cautionFor(brokers)
		if len(caution.tasks) > 0 {
			maps.Copy(caution.tasks, fix.tasks)
			fix.tasks = caution.tasks
		}
	}
	if fix.has(func(t task) bool { return t.action == CopyReplicas }) {
		fix.add(ReturnDisk, kindBroker, c.findLastCopies().unelected...)
	}
	fix.prerequisites = c.unmetPrerequisites()
	fix.clusterID = c.facts.ClusterID
	return c.forKafkasTools(fix, kafkaHint)
}

// completeRemedies does that for each of some checks.
func (c *cluster) completeRemedies(checks checkList) checkList {
	for i, check := range checks {
		checks[i].fix = c.completeRemedy(check.fix, check.kafkaHint)
	}
	return checks
}

// cautionFor returns the steps that must precede the return of some brokers.
func (c *cluster) cautionFor(brokers []int32) remedy {
	copies := c.findLastCopies()

	var caution remedy
	for _, broker := range brokers {
		if slices.Contains(copies.beyondHistory, broker) {
			caution.add(RuleOutLoss, kindBroker, broker)
		}
		if slices.Contains(copies.missedLoss, broker) {
			caution.add(CopyLogs, kindBroker, broker)
			if c.isStarting(broker) {
				caution.add(InterruptStart, kindBroker, broker)
			}
		}
	}
	if len(copies.besideUnelected) > 0 {
		caution.add(CopyReplicas, kindBroker, copies.besideUnelected...)
	}
	return caution
}

// describeCautionForAbsent returns the caution for all absent brokers in words, or "" if they need none.
func (c *cluster) describeCautionForAbsent() string {
	_, text := c.cautionFor(c.absentBrokers()).stepsAndText()
	return text
}

// isCaution reports whether a step is one of those of cautionFor.
func (s Step) isCaution() bool {
	return slices.Contains([]Action{CopyLogs, InterruptStart, RuleOutLoss, CopyReplicas}, s.Action)
}

// findLastCopies searches the history and the offline partitions. It caches the answer.
func (c *cluster) findLastCopies() *lastCopies {
	if c.copies == nil {
		c.copies = new(lastCopies)
		c.findMissedLosses(c.copies)
		c.findUnelected(c.copies)
	}
	return c.copies
}

// absentBrokers returns the brokers with replicas that may be unable to follow their leaders.
func (c *cluster) absentBrokers() []int32 {
	var absent []int32
	for b := range c.img.Brokers() {
		if !c.hosts.at(b.ID).usable || c.hasFailedDisk(b.ID) {
			absent = append(absent, b.ID)
		}
	}

	// An unregistered broker can return with its old disk too. The partitions that have been looked at have named those.
	for _, id := range c.hosts.ids() {
		if replicas, _ := c.img.NumReplicas(id); replicas > 0 && c.hosts.at(id).registration == nil {
			absent = append(absent, id)
		}
	}
	return absent
}

// lastRegistration returns the registration of an absent broker. An unregistered one counts as fenced.
func (c *cluster) lastRegistration(id int32) *image.Broker {
	if b := c.hosts.at(id).registration; b != nil {
		return b
	}
	b := new(image.Broker)
	b.ID, b.Fenced = id, true
	return b
}

// possibleLosses returns the events that may have lost records, the oldest first. Besides unclean elections, those are replicas
// with a new disk, whose election looks like a clean one. Their age matters only while no broker is absent.
//
// It caches the answer. A second search could run out of time, and the caution would then be missing beside the reported loss.
func (c *cluster) possibleLosses() []events.Event {
	if c.losses == nil && c.facts.History != nil {
		var since time.Time
		if len(c.absentBrokers()) == 0 {
			since = c.facts.Time.Add(-lossReportPeriod)
		}
		c.losses = append([]events.Event{}, c.facts.History.UncleanElections(since)...)
	}
	return c.losses
}

// findMissedLosses compares the absence of each broker with the possibleLosses.
func (c *cluster) findMissedLosses(copies *lastCopies) {
	absent := c.absentBrokers()
	if len(absent) == 0 || (c.facts.History == nil && !c.facts.HistoryOff) {
		return
	}

	// The fencings come second. If the time for the history runs out, they are missing too, and that raises a caution.
	losses := c.possibleLosses()
	var fencings, unfencings events.Found[int32]
	fenced := filter(absent, func(id int32) bool { return c.lastRegistration(id).Fenced })
	if c.facts.History != nil && len(fenced) > 0 {
		fencings = c.facts.History.LastFencings(fenced)
	}
	if c.facts.LastUnfencings != nil && len(losses) > 0 {
		unfencings = c.facts.LastUnfencings(absent)
	}

	for _, id := range absent {
		a := absence{Broker: c.lastRegistration(id), fenced: fencings.Events[id].Time, unfenced: unfencings.Events[id].Time}
		missed := func(loss events.Event) bool { return c.hasMissed(a, loss, c.absentReplicasOf(id).stuck) }
		startIsUnknown := a.Fenced && a.fenced.IsZero() && !fencings.Whole

		if i := slices.IndexFunc(losses, missed); i >= 0 {
			copies.missedLoss = append(copies.missedLoss, id)
			if copies.oldestLoss.IsZero() || losses[i].Time.Before(copies.oldestLoss) {
				copies.oldestLoss = losses[i].Time
			}
		} else if startIsUnknown && c.absentReplicasOf(id).superseded {
			copies.beyondHistory = append(copies.beyondHistory, id)
		}
	}
}

// absence is an absent broker with the times of its last fencing and unfencing. A time is zero if the history lacks it.
type absence struct {
	*image.Broker
	fenced, unfenced time.Time
}

// covers reports whether the broker as a whole has been away since an event.
func (a absence) covers(loss events.Event) bool {
	if !loss.Time.After(a.unfenced) {
		return false // It has returned, and has truncated its logs already.
	}

	// A controlled shutdown holds its elections first, and the fencing may follow minutes later.
	causedByIt := loss.Broker != nil && *loss.Broker == a.ID
	wasDown := a.Fenced && !loss.Time.Before(a.fenced.Add(-deathBeforeFencing))
	return wasDown || (causedByIt && !a.Active())
}

// hasMissed reports whether an event has left out a replica of a broker, which has not followed its leader since.
func (c *cluster) hasMissed(a absence, loss events.Event, hasStuckReplica bool) bool {
	wasAway := a.covers(loss)
	if len(loss.Partitions) == 0 {
		// The event stands for many topics, or the caller may not see it.
		return wasAway || (hasStuckReplica && (c.hasFailedDisk(a.ID) || loss.Time.After(a.unfenced)))
	}
	topic, exists := c.img.TopicByName(loss.Topic)
	if !exists {
		return false
	}

	var inDoubt []int32
	for _, change := range loss.Partitions {
		// The replicas at that time count, because a broker also deletes a log that has since been reassigned.
		wasLeftOut := slices.Contains(change.Before.Replicas, a.ID) && !slices.Contains(change.After.ISR, a.ID)
		if !wasLeftOut {
			continue
		}
		if wasAway {
			return true
		}
		if stored, exists := topic.Partition(change.ID); exists && c.mayHaveBeenStuck(a, loss, &partition{Partition: &stored}) {
			inDoubt = append(inDoubt, change.ID)
		}
	}
	return len(inDoubt) > 0 && !c.hasRejoinedAll(a.ID, loss, inDoubt)
}

// mayHaveBeenStuck reports whether a replica could have been stuck ever since an event. It need not look so any more:
// an operator stops a broker that hangs, and moves the replicas off a disk that has failed.
func (c *cluster) mayHaveBeenStuck(a absence, loss events.Event, p *partition) bool {
	switch {
	case !p.HasReplica(a.ID):
		return c.hasFailedDisk(a.ID)
	case p.InISR(a.ID) || slices.Contains(p.ELR, a.ID):
		return false
	case c.onFailedDisk(p, a.ID):
		return true
	}
	return loss.Time.After(a.unfenced) && (a.Fenced || c.isStuck(p, a.ID))
}

// hasRejoinedAll reports whether the history shows a broker in the ISRs of some partitions after an event in their topic.
func (c *cluster) hasRejoinedAll(broker int32, loss events.Event, partitions []int32) bool {
	wasInSync := func(change events.Partition) bool {
		return slices.Contains(change.Before.ISR, broker) || slices.Contains(change.After.ISR, broker)
	}
	changes := c.facts.History.LastChanges(loss.Topic, partitions, wasInSync)
	hasNotRejoined := func(id int32) bool { return !changes.Events[id].Time.After(loss.Time) }
	return !slices.ContainsFunc(partitions, hasNotRejoined)
}

// isStuck reports whether a replica cannot follow its leader for another reason than a fencing, such as a failed or hung disk.
func (c *cluster) isStuck(p *partition, broker int32) bool {
	host := c.hosts.at(broker)
	if host.registration == nil || p.InISR(broker) || !slices.Contains(p.Replicas, broker) {
		return false
	}
	return (host.registration.Active() && !host.usable) || c.onFailedDisk(p, broker)
}

// absentReplicas says which kinds of replicas a broker has outside the ISRs.
type absentReplicas struct {
	// stuck is set for one that isStuck.
	stuck bool
	// superseded is set for one that is not in the ELR either. An unclean election leaves each loser in that state.
	superseded bool
}

// absentReplicasOf returns that for a broker. The first call passes over all partitions, and caches the result.
func (c *cluster) absentReplicasOf(id int32) absentReplicas {
	if c.absentReplicas != nil {
		return *c.absentReplicas.at(id)
	}

	c.absentReplicas = new(brokerTable[absentReplicas])
	var p partition
	c.img.EachPartition(func(_ *image.Topic, _ int32, stored *image.Partition) bool {
		p.Partition = stored
		for _, broker := range p.Replicas {
			if isOutOfSync(stored, broker) {
				kinds := c.absentReplicas.at(broker)
				kinds.stuck = kinds.stuck || c.isStuck(&p, broker)
				kinds.superseded = kinds.superseded || !slices.Contains(p.ELR, broker)
			}
		}
		return true
	})
	return *c.absentReplicas.at(id)
}

// findUnelected collects the unelectedReplicas of all offline partitions.
func (c *cluster) findUnelected(copies *lastCopies) {
	if !c.facts.Shadow || c.img.NumLeaderless() == 0 {
		return
	}
	c.img.EachPartitionOfBroker(records.NoLeader, func(_ *image.Topic, _ int32, stored *image.Partition) bool {
		unelected := c.unelectedReplicas(&partition{Partition: stored})
		for _, broker := range stored.Replicas {
			if slices.Contains(unelected, broker) {
				copies.unelected = with(copies.unelected, broker)
			} else if len(unelected) > 0 {
				copies.besideUnelected = with(copies.besideUnelected, broker)
			}
		}
		return true
	})
}
