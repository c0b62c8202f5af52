package health

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/query"
)

// CanStop says what would happen if these brokers and controllers stopped together. unknown has the
// ids that are neither; the answer is then of no use.
func CanStop(img *image.Image, f Facts, sight Sight, ids []int32) (_ Stop, unknown []int32) {
	c := newCluster(img, f, sight)
	s := Stop{Source: c.Source, Brokers: []int32{}, Controllers: []int32{}}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		_, isBroker := img.Broker(id)
		_, registered := img.Controller(id) // perhaps a removed one
		isController := registered && !isBroker ||
			slices.ContainsFunc(f.Members, func(m Member) bool { return m.ID == id })
		if isBroker {
			s.Brokers = append(s.Brokers, id)
		}
		if isController {
			s.Controllers = append(s.Controllers, id)
		}
		if !isBroker && !isController && !c.Stale { // else it may be newer than the image
			unknown = append(unknown, id)
		}
	}
	var all checks
	c.checkMajority(&all)
	c.checkStopOfControllers(&all, s.Controllers)
	c.checkStopOfBrokers(&all, s.Brokers)

	var nodes []string
	if len(s.Controllers) > 0 {
		nodes = append(nodes, named("controller", s.Controllers, "and"))
	}
	if len(s.Brokers) > 0 {
		nodes = append(nodes, named("broker", s.Brokers, "and"))
	}
	if len(nodes) == 0 { // all are newer than a stale image
		nodes = append(nodes, named("node", ids, "and"))
	}
	subject := strings.Join(nodes, " together with ")
	var verdict Severity
	switch s.Checks, verdict = all.sorted(); verdict {
	case OK:
		s.Answer, s.Summary = Yes, fmt.Sprintf("It is safe to stop %s.", subject)
	case Warning:
		s.Answer, s.Summary = Unknown, fmt.Sprintf("It may not be safe to stop %s.", subject)
	default:
		s.Answer, s.Summary = No, fmt.Sprintf("It is not safe to stop %s.", subject)
	}
	return s, unknown
}

func (c *cluster) checkStopOfControllers(all *checks, ids []int32) {
	stops := func(m Member) bool { return slices.Contains(ids, m.ID) }
	voters, _ := c.voters()
	left := c.count(func(m Member) bool { return m.works() && !stops(m) })
	if c.LeaderID < 0 || left >= majority(voters) || c.count(stops) == 0 {
		return
	}
	var f finding
	for _, m := range c.Members {
		switch {
		case !m.votes():
		case stops(m):
			f.addNode("controller", m.ID, "it would stop")
		case !m.Reachable:
			f.addNode("controller", m.ID, "it does not answer")
		case !m.CaughtUp:
			f.addNode("controller", m.ID, "it has not caught up")
		}
	}
	all.add("STOP_LOSES_MAJORITY", Failure, f,
		fmt.Sprintf("%d of %s would remain and have caught up; a majority is %d.",
			left, amount(voters, "voter"), majority(voters)),
		"Stop fewer controllers, or bring back or add others first.")
}

func (c *cluster) checkStopOfBrokers(all *checks, ids []int32) {
	if len(ids) == 0 {
		return
	}
	var found [query.GoesOffline + 1]finding
	c.img.EachPartition(func(t *image.Topic, id int32, in *image.Partition) bool {
		p := partition{Partition: in, topic: t, id: id, margin: c.marginOf(t, in)}
		harm := p.margin.Harm(in, ids...)
		if f := &found[harm]; harm != query.Harmless && len(f.objects) < MaxListed && c.visible(t) {
			f.add("partition", p.name(), inSync(&p))
		} else {
			f.total++
		}
		return true
	})
	offline, below := found[query.GoesOffline], found[query.FallsBelowMinISR]
	uncertain := found[query.MayFallBelowMinISR]
	const remedy = "Stop fewer brokers, wait until more replicas are in sync, or add replicas on other brokers."
	all.add("STOP_TAKES_OFFLINE", Failure, offline, harms(query.StopRisk{Offline: offline.total})+".", remedy)
	all.add("STOP_BELOW_MIN_ISR", Failure, below, harms(query.StopRisk{BelowMinISR: below.total})+".", remedy)
	all.add("MIN_ISR_UNKNOWN", Warning, uncertain,
		"Only the brokers' own files have the min.insync.replicas of "+amount(uncertain.total, "partition")+".",
		"Set it for the cluster with `kafka-configs.sh --entity-type brokers --entity-default`.")

	var doubts finding
	for _, id := range c.active.WaitingBrokers {
		doubts.addNode("broker", id, "it knows records that are lost, and cannot change its ISRs")
	}
	if c.LeaderID >= 0 && !c.active.Active {
		doubts.addNode("controller", c.LeaderID, "it leads, but does not report the brokers' heartbeats")
	}
	all.add("ISR_UNCERTAIN", Warning, doubts, "The ISRs may be out of date.", "See `yakt status`.")
}

// inSync names the replicas of a partition that run and are in sync.
func inSync(p *partition) string {
	switch serving := p.margin.Serving; {
	case !p.HasLeader():
		return "it is offline already, and could not recover"
	case len(serving) == 0:
		return "none of its in-sync replicas sends heartbeats"
	default:
		return "in sync on " + named("broker", slices.Sorted(slices.Values(serving)), "and")
	}
}
