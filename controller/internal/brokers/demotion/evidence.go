package demotion

// This file judges the evidence against a broker. A wrong demotion loses messages with acks=1, and can give partitions to a
// broker that is worse off. So the policy acts only if one broker differs from all others.

import (
	"fmt"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
)

const (
	// stuckAfter is how long a follower may copy nothing before its link counts as stuck.
	stuckAfter = 2 * Interval
	// maxAdvanceAge is how long ago a follower may have been seen to advance. It is half of Kafka's default for
	// replica.lag.time.max.ms, so the advance falls into the time in which the follower got nothing from the suspect.
	maxAdvanceAge = 15 * time.Second
	// minLead is by how much a follower's advance under another leader must be later than any under the suspect. It
	// exceeds one interval, so that a fault of the follower, which stops both at once, is not blamed on a leader.
	minLead = Interval * 3 / 2
)

// cluster is all evidence at one moment.
type cluster struct {
	img      *image.Image
	now      time.Time
	liveness Liveness
	links    *links

	demoteAfter time.Duration
	// demotion is the stored one, if isDemoting is set.
	demotion   stored.Demotion
	isDemoting bool
}

func (p *Policy) cluster(img *image.Image, now time.Time) *cluster {
	c := &cluster{img: img, now: now, liveness: p.liveness, links: p.links.Load()}
	c.demoteAfter = time.Duration(goals.DemoteAfter.In(img)) * time.Millisecond
	c.demotion, c.isDemoting = stored.SickBroker.Get(img)
	return c
}

// findings has the results of the searches that may visit all partitions. A round makes them only once.
type findings struct {
	suspects []suspect
	// whyUnhealthy is the result of that method for the demoted broker, if there is one.
	whyUnhealthy string
}

// examine looks for sick brokers, and checks whether the demoted one has recovered.
func (c *cluster) examine() findings {
	found := findings{suspects: c.suspects()}
	if c.isDemoting {
		found.whyUnhealthy = c.whyUnhealthy(c.demotion.Broker, found.suspects)
	}
	return found
}

// isWatched reports whether a broker has a process that is expected to work.
func isWatched(b *image.Broker) bool { return b.Active() && !b.Manual() }

// LeaderUnreachable reports whether a leader is at fault for dropping some live followers from an ISR, and may be demoted.
// Plans call it as plan.View.LeaderUnreachable.
func (p *Policy) LeaderUnreachable(head *image.Image, now time.Time, leader int32, followers []int32) bool {
	c := p.cluster(head, now)
	return c.whyFollowersAreSuspect(leader, followers) == "" && c.objection(leader) == ""
}

// whyFollowersAreSuspect returns "" if each of some followers has lately advanced under another leader, while nobody has under
// this one. If anybody has, the leader is only busy, or the network is split, and other leaders would fare no better.
func (c *cluster) whyFollowersAreSuspect(leader int32, followers []int32) string {
	lastUnderLeader := c.links.lastAdvanceUnder(leader, c.now)
	for _, id := range followers {
		elsewhere := c.links.lastAdvanceElsewhere(id, leader)
		if c.now.Sub(elsewhere).Abs() > maxAdvanceAge {
			return fmt.Sprintf("Its follower %d has not been seen to replicate from another leader, so it may be the cause.", id)
		}
		if elsewhere.Before(lastUnderLeader.Add(minLead)) {
			return "Some followers may still replicate from it, so the cause may be its load or a single link."
		}
	}
	return ""
}

// objection says why the policy may not demote a broker now, whatever the evidence against that broker is, or returns "".
func (c *cluster) objection(suspect int32) string {
	if hold := goals.Read(c.img).WhyPoliciesWait(c.img, c.now); hold != "" {
		return hold
	}
	if c.isDemoting && c.demotion.Broker != suspect {
		return fmt.Sprintf("Broker %d is still demoted, and the policy handles one broker at a time.", c.demotion.Broker)
	}
	return c.otherSickBroker(suspect)
}

// otherSickBroker names a sign that the suspect is not the only one with a fault, or returns "".
func (c *cluster) otherSickBroker(suspect int32) string {
	for b := range c.img.Brokers() {
		if b.ID != suspect && isWatched(b) && c.status(b).LooksSick() {
			return fmt.Sprintf("Broker %d is not known to be healthy either, so the cause may lie elsewhere.", b.ID)
		}
	}
	for _, l := range c.links.stuck {
		if l.leader != suspect && l.follower != suspect {
			return fmt.Sprintf("Broker %d cannot replicate from broker %d either, so the cause may be the network.", l.follower, l.leader)
		}
	}
	return ""
}

// status returns what the controller knows about a broker.
func (c *cluster) status(b *image.Broker) report.BrokerStatus { return c.liveness.Describe(b, c.now) }
