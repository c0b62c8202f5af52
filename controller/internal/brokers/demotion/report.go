package demotion

// This file tells operators what the policy has done, what it is about to do, and why it waits.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

// suspect is a broker against which there is evidence now.
type suspect struct {
	broker int32
	cause  stored.Sickness
	// objection says why the policy does not act. It is empty if the policy only waits for its moment.
	objection string
}

// suspects returns the brokers that look sick, apart from the demoted one.
func (c *cluster) suspects() (all []suspect) {
	for _, b := range c.stalledBrokers(report.BriefPause) {
		objection := cmp.Or(c.objection(b.ID), c.whyStallIsShared(b), c.whyItMayServe(b.ID))
		all = append(all, suspect{b.ID, stored.Stalled, objection})
	}

	stuckFollowers := map[int32][]int32{}
	for _, l := range c.links.stuck {
		stuckFollowers[l.leader] = append(stuckFollowers[l.leader], l.follower)
	}
	for b := range c.img.Brokers() {
		followers := stuckFollowers[b.ID]
		isListed := slices.ContainsFunc(all, func(s suspect) bool { return s.broker == b.ID })
		if len(followers) >= 2 && !isListed {
			objection := cmp.Or(c.whyTooLate(b.ID), c.objection(b.ID), c.whyFollowersAreSuspect(b.ID, followers))
			all = append(all, suspect{b.ID, stored.Unreachable, objection})
		}
	}
	return slices.DeleteFunc(all, func(s suspect) bool { return c.isDemoting && s.broker == c.demotion.Broker })
}

// whyTooLate returns "" unless a leader is already alone in an ISR that other running replicas have left.
func (c *cluster) whyTooLate(leader int32) (reason string) {
	c.img.EachPartitionOfBroker(leader, func(_ *image.Topic, _ int32, p *image.Partition) bool {
		isBehind := func(replica int32) bool { return c.isBehind(p, replica) }
		if p.Leader == leader && len(p.ISR) == 1 && slices.ContainsFunc(p.Replicas, isBehind) {
			reason = "Its followers have already left the ISR, and the policy never elects a replica from outside it."
		}
		return reason == ""
	})
	return reason
}

// SickBrokers returns what the latest round has found. A demotion may have begun or ended since, so the image says who is demoted.
func (p *Policy) SickBrokers(img *image.Image) []report.SickBroker {
	d, isDemoting := stored.SickBroker.Get(img)
	isOutdated := func(s report.SickBroker) bool { return s.Demoted != (isDemoting && s.Broker == d.Broker) }
	all := slices.DeleteFunc(slices.Clone(*p.sick.Load()), isOutdated)

	isListed := len(all) > 0 && all[0].Demoted
	if isDemoting && !isListed {
		all = slices.Insert(all, 0, report.SickBroker{Broker: d.Broker, Demoted: true, Detail: d.Cause.Symptom()})
	}
	return all
}

// describe returns the demoted broker, and then the suspects.
func (p *Policy) describe(c *cluster, found findings) (all []report.SickBroker) {
	if c.isDemoting {
		all = append(all, report.SickBroker{Broker: c.demotion.Broker, Demoted: true, Detail: p.describeDemotion(c, found.whyUnhealthy)})
	}
	for _, s := range found.suspects {
		all = append(all, report.SickBroker{Broker: s.broker, Blocked: s.objection != "", Detail: p.describeSuspect(c, s)})
	}
	return all
}

func (p *Policy) describeDemotion(c *cluster, whyUnhealthy string) string {
	cause := c.demotion.Cause.Symptom()
	required := c.requiredHealth()
	if whyUnhealthy != "" {
		return fmt.Sprintf("%s; it leads again once it has been healthy for %s, but %s", cause, roughly(required), whyUnhealthy)
	}
	if p.healthyFor >= required {
		return cause + "; it is healthy now, and leads again once automatic moves are no longer paused"
	}
	return fmt.Sprintf("%s; it leads again if it shows no fault for another %s", cause, roughly(required-p.healthyFor))
}

func (p *Policy) describeSuspect(c *cluster, s suspect) string {
	switch {
	case s.objection != "":
		return s.objection
	case s.cause == stored.Unreachable:
		return "its followers copy nothing from it; it is demoted if it tries to drop them from an ISR and so blocks writes"
	case !p.stalls[s.broker].isAbnormal:
		return "it applies no metadata, and is demoted if that lasts longer than a large change can explain"
	}
	return "it has stopped working, and is demoted in " + roughly(c.demoteAfter-p.stalls[s.broker].aloneFor)
}

func roughly(d time.Duration) string {
	return printed.Roughly(int64(max(d, time.Second) / time.Second))
}

// Try adds to a dry run what the policy would do, if it were on and had waited long enough.
func (p *Policy) Try(img *image.Image, now time.Time, assumed report.TrialAssumptions, trial *report.PolicyTrial) {
	name := goals.DemoteAfter.String()
	value, isNamed := assumed.Set[name]
	if isNamed && strings.EqualFold(strings.TrimSpace(value), "off") {
		return
	}

	c := p.cluster(img, now)
	addGoal := func(broker int32) {
		trial.Goals = append(trial.Goals, report.Goal{Kind: report.GoalDemote, Broker: &broker, Policy: name})
	}

	if c.isDemoting {
		addGoal(c.demotion.Broker)
	}
	suspects := c.suspects()
	for _, s := range suspects {
		if s.objection == "" {
			addGoal(s.broker)
		} else {
			trial.Waits = append(trial.Waits, report.Intent{Policy: name, Broker: s.broker, Reason: s.objection, Held: true})
		}
	}
	if c.demoteAfter == 0 && (isNamed || len(suspects) > 0) {
		trial.Notes = append(trial.Notes, fmt.Sprintf("This dry run shows whether %s would demote a stalled broker. "+
			"The controller looks for leaders that their followers cannot reach only once the policy is stored.", name))
	}
}
