package demotion

// This file decides when a demotion ends. A broker that leads nothing cannot show that followers would reach it again. Only
// its next time as a leader does, at the price of another outage. So the wait doubles with each relapse.

import (
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
)

const (
	// firstWaitFactor times demote.after is how long a broker must be healthy after its first demotion.
	firstWaitFactor = 10
	// longestWait limits that time, however often the broker has relapsed.
	longestWait = 12 * time.Hour
	// forgetAfter is the time without a demotion after which the next one counts as a broker's first again.
	forgetAfter = 24 * time.Hour
)

// measureRecovery adds some elapsed time to the health of the demoted broker, and to the time since earlier demotions.
func (p *Policy) measureRecovery(c *cluster, found findings, elapsed time.Duration) {
	if c.isDemoting && found.whyUnhealthy == "" {
		p.healthyFor += elapsed
	} else {
		p.healthyFor = 0
	}

	earlier := p.sinceDemotion
	p.sinceDemotion = nil
	for id := range stored.DemotionCounts.Read(c.img) {
		if !c.isDemoting || c.demotion.Broker != id {
			collections.Put(&p.sinceDemotion, id, earlier[id]+elapsed)
		}
	}
}

// forgivenBrokers returns the brokers whose earlier demotions no longer count.
func (p *Policy) forgivenBrokers() []int32 {
	brokers := slices.Sorted(maps.Keys(p.sinceDemotion))
	return slices.DeleteFunc(brokers, func(id int32) bool { return p.sinceDemotion[id] < forgetAfter })
}

// mayEndDemotion reports whether the demoted broker may lead again, or is gone.
func (p *Policy) mayEndDemotion(c *cluster) bool {
	if _, registered := c.img.Broker(c.demotion.Broker); !registered {
		return true
	}
	return p.healthyFor >= c.requiredHealth() && goals.Read(c.img).WhyPoliciesWait(c.img, c.now) == ""
}

// requiredHealth returns for how long the demoted broker must be healthy.
func (c *cluster) requiredHealth() time.Duration {
	wait := firstWaitFactor * c.demoteAfter
	for relapses := stored.DemotionCounts.Read(c.img)[c.demotion.Broker]; relapses > 0 && wait < longestWait; relapses-- {
		wait *= 2
	}
	return min(wait, longestWait)
}

// whyUnhealthy returns "" if a broker follows the metadata, and replication with it works in both directions. Heartbeats alone
// are not enough: a broker with a hung disk applies all metadata that does not concern that disk.
func (c *cluster) whyUnhealthy(id int32, suspects []suspect) (reason string) {
	b, registered := c.img.Broker(id)
	if !registered || !b.Active() {
		return "it is not running"
	}
	if c.status(b).LooksSick() {
		return "it is not working normally yet"
	}

	// The fault of a second broker must not count, or each would wait for the other: that one is demoted only after this one.
	isSuspect := map[int32]bool{}
	for _, s := range suspects {
		isSuspect[s.broker] = true
	}

	c.img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		isBehind := func(replica int32) bool { return c.isBehind(p, replica) && !isSuspect[replica] }
		switch {
		case p.Leader == id && slices.ContainsFunc(p.Replicas, isBehind):
			reason = "followers are out of sync in partitions that it still leads"
		case p.HasLeader() && !isSuspect[p.Leader] && p.HasReplica(id) && isBehind(id):
			reason = "it is not back in all ISRs"
		}
		return reason == ""
	})
	return reason
}

// isBehind reports whether a running broker is out of a partition's ISR, although no reassignment is still copying its replica.
func (c *cluster) isBehind(p *image.Partition, replica int32) bool {
	if p.InISR(replica) || slices.Contains(p.Adding, replica) {
		return false
	}
	b, registered := c.img.Broker(replica)
	return registered && isWatched(b)
}
