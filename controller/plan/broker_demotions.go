package plan

// This file plans what the policy demote.after does to a sick broker: one that sends heartbeats, but keeps clients from
// writing. Package demotion decides when.
//
// No change here can lose a message that was acknowledged with acks=all. A new leader always comes from the ISR, and the sick
// leader cannot acknowledge anything further, even if it never learns of the change: its own ISR still has the new leader,
// which no longer fetches from it. Messages that only the sick leader has, those with acks=1, are lost.

import (
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/collections"
)

// DemoteSickBroker stores a demotion, and gives the broker's partitions other leaders. A stalled broker also leaves the ISRs
// in which it follows, since each leader would otherwise wait replica.lag.time.max.ms for it. Many partitions take several
// steps. Only the controller calls it.
//
// takesWrites says that the broker still accepts writes, because only its metadata is stuck. It then keeps the partitions whose
// ISRs need it. It would never learn of their new leaders, and so end the writes that still succeed.
func DemoteSickBroker(v *View, d stored.Demotion, takesWrites bool) Result {
	return demoteFrom(v, d, takesWrites, image.Place{})
}

// demoteFrom plans the step of DemoteSickBroker that begins at a place.
func demoteFrom(v *View, d stored.Demotion, takesWrites bool, from image.Place) Result {
	present, isStored := stored.SickBroker.Get(v.Image)
	turnedOff := goals.DemoteAfter.In(v.Image) == 0
	if turnedOff || (isStored && present.Broker != d.Broker) {
		return Result{} // An operator or an AlterPartition request has overtaken the decision.
	}

	changes, next := v.handOverStep(handOver{broker: d.Broker, alsoFollowed: d.Cause == stored.Stalled, keepsNeeded: takesWrites}, from)
	d.HandedOver = next == nil

	var result Result
	if !isStored || present != d {
		result.Records = append(result.Records, d.Record())
	}
	result.Records = append(result.Records, changes...)
	if next != nil {
		result.Rest = func(v *View) Result { return demoteFrom(v, d, takesWrites, *next) }
	}
	return result
}

// HandOverRemainingLeaders gives other leaders to one step's worth of the partitions that the demoted broker still leads.
// They had too few healthy replicas in sync when it was demoted. Only the controller calls it.
func HandOverRemainingLeaders(v *View, takesWrites bool) Result {
	d, isStored := stored.SickBroker.Get(v.Image)
	if !isStored {
		return Result{}
	}
	changes, _ := v.handOverStep(handOver{broker: d.Broker, keepsNeeded: takesWrites}, image.Place{})
	return Result{Records: changes}
}

// handOver says which partitions a demoted broker gives up.
type handOver struct {
	broker int32
	// alsoFollowed includes the partitions in which it follows.
	alsoFollowed bool
	// keepsNeeded leaves out those that would have too few in-sync replicas without it.
	keepsNeeded bool
}

// handOverStep returns one step of the changes of a demoted broker's partitions, and the place of the next step or nil.
func (v *View) handOverStep(h handOver, from image.Place) (recs []records.Record, next *image.Place) {
	broker := h.broker
	isAffected := func(p *image.Partition) bool {
		return p.Leader == broker || (h.alsoFollowed && p.HasLeader() && p.InISR(broker))
	}

	v.eachChange(noTransition, v.partitionsFrom(from, broker, isAffected), func(t *image.Topic, c *partitionChange) bool {
		// The steps visit each partition once. Leaders may return the broker to their ISRs in between, for ever.
		here := image.Place{Topic: t.Name, Partition: c.partition}
		if precedes(here, from) {
			return false
		}
		if len(recs) == v.stepRecords() {
			next = &here
			return false
		}

		if !c.sideline(h) {
			return true
		}
		if r := c.buildRecord(); r != nil {
			recs = append(recs, r)
		}
		return true
	})
	return recs, next
}

// sideline takes the leadership from a sick broker, if a healthy member of the ISR can have it. It also removes the broker
// from the ISR, if min.insync.replicas healthy members remain. It reports whether it has done either.
func (c *partitionChange) sideline(h handOver) bool {
	sick := h.broker

	// A member that may be dead does not count. The sick broker could be the only one that still has all records then.
	isHealthy := func(id int32) bool {
		v := c.view
		return id != sick && c.old.InISR(id) && c.canLead(id) && v.doubtWeight(id) == 0 && !v.mayBeOnFailedDisk(c.old, id)
	}
	healthy := 0
	for _, id := range c.old.ISR {
		if isHealthy(id) {
			healthy++
		}
	}

	needed := c.neededForWrites()
	leavesISR := healthy >= needed
	writesDependOnIt := !leavesISR && c.old.InISR(sick) && len(c.old.ISR) >= needed
	if h.keepsNeeded && writesDependOnIt {
		return false
	}

	handsOver := c.old.Leader == sick && healthy > 0
	switch {
	case leavesISR:
		c.isr = collections.Without(c.old.ISR, sick)
	case handsOver:
		c.isr = c.old.ISR
	}
	if handsOver {
		c.chosenLeader = c.bestReplica(c.replicas, isHealthy)
	}
	return handsOver || leavesISR
}

// neededForWrites returns the highest min.insync.replicas that a member of the ISR would apply as the leader. Without ELR it
// may stand only in the brokers' files, and exceed the controller's own setting.
func (c *partitionChange) neededForWrites() int {
	v := c.view
	t, _ := v.Image.Topic(c.topic)
	resolver := minisr.Resolver{Image: v.Image, Static: v.StaticMinISR}
	applied := resolver.Partition(t.Name, c.old.ISR).Needed
	return max(min(applied, len(c.old.Replicas)), c.rules.minISRFor(c.old.Replicas), 1)
}

// replaceUnreachableLeader turns the shrinking of an ISR into an election, if the leader is at fault and not the followers.
// That must happen at this request: once the followers have left the ISR, none of them is known to have all records.
func (a *alteration) replaceUnreachableLeader(c *partitionChange) {
	if len(c.isr) >= len(c.old.ISR) || a.view.demoteAfter.get(a.view.Image, goals.DemoteAfter.In) == 0 {
		return
	}

	needed := c.neededForWrites()
	blocksWrites := len(c.isr) < needed && len(c.old.ISR) >= needed
	if !blocksWrites {
		return
	}
	if a.senderIsUnreachable(c) && c.sideline(handOver{broker: c.old.Leader}) {
		a.demotesSender = true
	}
}

// senderIsUnreachable reports whether the leader that wants to shrink an ISR is to be replaced instead.
func (a *alteration) senderIsUnreachable(c *partitionChange) bool {
	v := a.view
	sender := a.req.BrokerID

	// This partition was about to get another leader anyway.
	present, isStored := stored.SickBroker.Get(v.Image)
	if a.demotesSender || (isStored && present.Broker == sender && !present.HandedOver) {
		return true
	}

	// A single follower may just as well be the one that is sick, and a throttled one falls behind without any fault.
	staysOrIsDown := func(id int32) bool { return slices.Contains(c.isr, id) || !v.mayBeInISR(id, anyBrokerEpoch) }
	dropped := slices.DeleteFunc(slices.Clone(c.old.ISR), staysOrIsDown)
	t, _ := v.Image.Topic(c.topic)
	isThrottled := func(id int32) bool { return goals.IsThrottled(v.Image, t.Name, c.partition, sender, id) }
	if len(dropped) < 2 || slices.ContainsFunc(dropped, isThrottled) {
		return false
	}
	return v.LeaderUnreachable != nil && v.LeaderUnreachable(v.Image, sender, dropped)
}

// appendDemotion appends the record that demotes the sender, if the request has cost it a partition. Package demotion then
// hands over its other partitions.
func (a *alteration) appendDemotion() {
	if !a.demotesSender {
		return
	}
	present, isStored := stored.SickBroker.Get(a.view.Image)
	if !isStored || present.HandedOver {
		a.recs = append(a.recs, stored.Demotion{Broker: a.req.BrokerID, Cause: stored.Unreachable}.Record())
	}
}

// EndDemotion deletes the policy's demotion of a broker, and counts it. The balancer then returns the broker's leaders, each
// once the broker has all its records. Only the controller calls it.
func EndDemotion(v *View, broker int32) Result {
	present, isStored := stored.SickBroker.Get(v.Image)
	if !isStored || present.Broker != broker {
		return Result{}
	}
	key := stored.DemotionCounts.Of(broker)
	count := key.Set(key.OrZero(v.Image) + 1)
	return Result{Records: append(v.undoDemotion(broker), count)}
}

// undoDemotion returns the records that delete the stored demotion of a broker, and have its leaders returned.
func (v *View) undoDemotion(broker int32) []records.Record {
	state := goals.Read(v.Image)
	if _, registered := v.Image.Broker(broker); registered && !state.Demote[broker] {
		collections.Put(&state.Return, broker, true)
	}
	return append(state.Records(v.Image), stored.SickBroker.Delete())
}

// forgetDemotions returns the records that remove all that the policy has stored, if it is off.
func (v *View) forgetDemotions() (recs []records.Record) {
	if goals.DemoteAfter.In(v.Image) != 0 {
		return nil
	}
	if d, isStored := stored.SickBroker.Get(v.Image); isStored {
		recs = v.undoDemotion(d.Broker)
	}
	for _, broker := range slices.Sorted(maps.Keys(stored.DemotionCounts.Read(v.Image))) {
		recs = append(recs, stored.DemotionCounts.Of(broker).Delete())
	}
	return recs
}
