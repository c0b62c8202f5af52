package health

import (
	"cmp"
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
	var harmed stopHarm
	if len(s.Brokers) > 0 {
		harmed = c.findHarm(s.Brokers)
	}
	s.Checks, s.Answer = c.judgeStop(s.Controllers, s.Brokers, harmed)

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
	verb := map[Answer]string{Yes: "is", Unknown: "may not be", No: "is not"}[s.Answer]
	s.Summary = fmt.Sprintf("It %s safe to stop %s.", verb, strings.Join(nodes, " together with "))
	return s, unknown
}

// Stops returns what CanStop would say about each single node. It passes over the partitions once.
func (f Facts) Stops(img *image.Image) map[int32]NodeStop {
	c, all := newCluster(img, f, Sight{}), map[int32]NodeStop{}
	add := func(id int32, brokers []int32, h stopHarm, condition query.Condition) {
		checks, answer := c.judgeStop([]int32{id}, brokers, h)
		all[id] = NodeStop{answer, c.brief(checks, brokers != nil), condition}
	}
	for _, m := range f.Members {
		add(m.ID, nil, stopHarm{}, c.controllerCondition(m))
	}
	for _, r := range query.StopRisks(img, c.unusableBrokers) {
		h := stopHarm{
			offline: finding{total: r.Offline}, below: finding{total: r.BelowMinISR},
			uncertain: finding{total: r.Unknown},
		}
		add(r.Broker, []int32{r.Broker}, h, c.brokerAccount(r.Broker).Reason)
	}
	return all
}

// brief gives the reason for an answer as a part of a sentence.
func (c *cluster) brief(checks []Check, broker bool) string {
	var words []string
	for _, check := range checks {
		text := strings.TrimSuffix(strings.ToLower(check.Summary[:1])+check.Summary[1:], ".")
		switch voters, _ := c.voters(); {
		case check.Severity != checks[0].Severity:
			continue
		case check.Code == "STOP_LOSES_MAJORITY" && voters == 1 && !broker:
			text = "it is the only voter"
		case strings.HasPrefix(check.Code, "STOP_") && words == nil:
			text = "without it, " + text
		case check.Code == "ISR_UNCERTAIN":
			o := check.Objects[0]
			text += fmt.Sprintf(" (%s %s: %s)", o.Kind, o.Name, o.Detail)
		}
		words = append(words, text)
	}
	if broker {
		return cmp.Or(joined(words, "and"), "each of its partitions keeps enough in-sync replicas")
	}
	return cmp.Or(joined(words, "and"), "a majority of the voters remains")
}

// judgeStop is the rule for a stop.
func (c *cluster) judgeStop(controllers, brokers []int32, h stopHarm) ([]Check, Answer) {
	var all checkList
	c.checkMajority(&all)
	c.checkStopOfControllers(&all, controllers)
	if len(brokers) > 0 {
		all.add("STOP_TAKES_OFFLINE", Failure, h.offline, describeRisk(query.StopRisk{Offline: h.offline.total})+".", h.remedy)
		all.add("STOP_BELOW_MIN_ISR", Failure, h.below, describeRisk(query.StopRisk{BelowMinISR: h.below.total})+".", h.remedy)
		all.add("MIN_ISR_UNKNOWN", Warning, h.uncertain,
			"Only the brokers' own files have the min.insync.replicas of "+counted(h.uncertain.total, "partition")+".",
			newRemedy(SetMinISR, ""))
		c.checkDoubts(&all, brokers)
		c.checkPairs(&all, brokers)
		c.checkMoves(&all, brokers)
	}
	list, verdict := all.sorted()
	return list, map[Severity]Answer{OK: Yes, Warning: Unknown, Failure: No}[verdict]
}

// checkStopOfControllers also applies if only brokers stop, because their shutdown needs a majority.
func (c *cluster) checkStopOfControllers(all *checkList, ids []int32) {
	stops := func(m Member) bool { return slices.Contains(ids, m.ID) }
	voters, _ := c.voters()
	remains := func(m Member) bool { return c.controllerServes(m) && !stops(m) }
	left := 0 // the most that one leader would have
	for _, leader := range c.Members {
		if remains(leader) {
			left = max(left, c.countVoters(func(m Member) bool { return remains(m) && canCallEachOther(leader, m) }))
		}
	}
	if c.LeaderID < 0 || left >= majority(voters) {
		return
	}
	var f finding
	var r remedy
	for _, m := range c.Members {
		switch {
		case !m.votes():
		case stops(m):
			f.addNode("controller", m.ID, "it would stop")
		case !c.controllerServes(m):
			f.addNode("controller", m.ID, "it "+controllerMeanings[c.controllerCondition(m)].words)
			c.addControllerStep(&r, m)
		case c.countVoters(func(other Member) bool { return remains(other) && !canCallEachOther(m, other) }) > 0:
			f.addNode("controller", m.ID, "it and another voter that would remain cannot call each other")
			r.add(RepairCalls, "controller", m.ID)
		}
	}
	if stopping := c.countVoters(stops); voters-stopping < majority(voters) && stopping > 1 {
		r.add(StopFewer, "")
	} else if voters-stopping < majority(voters) {
		r.add(AddControllers, "")
	}
	summary := fmt.Sprintf("%d of %d voters would remain and have caught up; a majority is %d.",
		left, voters, majority(voters))
	if voters == 1 {
		summary = "No working voter would remain, because the quorum has only one."
	}
	all.add("STOP_LOSES_MAJORITY", Failure, f, summary, r)
}

// stopHarm has the partitions that would suffer from a stop, and what would spare them.
type stopHarm struct {
	offline, below, uncertain finding
	remedy                    remedy
}

func (c *cluster) findHarm(ids []int32) (h stopHarm) {
	found := [...]*finding{
		query.GoesOffline: &h.offline, query.FallsBelowMinISR: &h.below, query.MayFallBelowMinISR: &h.uncertain,
	}
	c.img.EachPartition(func(t *image.Topic, id int32, in *image.Partition) bool {
		harm := c.marginOf(t, in).Harm(in, ids...)
		if harm == query.Harmless {
			return true
		}
		p := c.classify(t, id, in)
		if f := found[harm]; len(f.objects) < MaxListed && c.visible(t) {
			f.add("partition", p.name(), describeInSync(&p))
		} else {
			f.total++
		}
		if harm != query.MayFallBelowMinISR {
			c.addStepsToFree(&h.remedy, &p, ids)
		}
		return true
	})
	return h
}

// addStepsToFree adds to a remedy what lets a partition do without some brokers.
func (c *cluster) addStepsToFree(r *remedy, p *partition, ids []int32) {
	others := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(ids, id) })
	switch needed := max(p.margin.Needed, 1); {
	case p.state == Offline:
		c.addStepsToHeal(r, p, c.waitsFor(p, nil))
	case len(others) >= needed:
		c.addStepsToHeal(r, p, others)
	case len(p.Replicas) > needed:
		r.add(StopFewer, "")
	default:
		r.add(AddReplicas, "")
	}
}

// checkDoubts finds the nodes that make the ISRs a poor guide. A broker that is neither fenced nor
// known to serve may be dead in its ISRs. It may also lead without learning of the stop, and a
// controlled shutdown waits for it.
func (c *cluster) checkDoubts(all *checkList, stopping []int32) {
	var f finding
	var r remedy
	for b := range c.img.Brokers() {
		condition := c.brokerConditions[b.ID]
		if slices.Contains(c.active.WaitingBrokers, b.ID) {
			condition = query.KnowsLostRecords
		} else if condition.Serves() || !b.Active() || slices.Contains(stopping, b.ID) || c.LeaderID < 0 {
			continue
		}
		f.addNode("broker", b.ID, "it "+brokerMeanings[condition].words)
		r.add(brokerMeanings[condition].action, "broker", b.ID)
	}
	for _, m := range c.Members {
		switch condition := c.controllerCondition(m); {
		case m.ID != c.LeaderID:
		case !condition.Serves():
			f.addNode("controller", m.ID, "it leads, but "+controllerMeanings[condition].words)
			c.addControllerStep(&r, m)
		case c.active.Brokers == nil:
			f.addNode("controller", m.ID, "it leads, but does not report whether brokers have crashed or lack metadata")
			r.add(Upgrade, "controller", m.ID)
		}
	}
	all.add("ISR_UNCERTAIN", Warning, f, "The ISRs may be out of date.", r)
}

// checkPairs finds the partitions whose followers may not be able to follow each other. The only sign is a
// broker that serves, but is out of sync in a partition that the other one leads.
func (c *cluster) checkPairs(all *checkList, stopping []int32) {
	if c.outOfSyncPairs == nil {
		c.outOfSyncPairs = map[[2]int32]bool{}
		c.img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
			for i := 0; len(p.ISR) < len(p.Replicas) && i < len(p.Replicas); i++ {
				if id := p.Replicas[i]; !p.InISR(id) && !slices.Contains(p.Adding, id) && !c.unusableBrokers[id] {
					c.outOfSyncPairs[[2]int32{id, p.Leader}] = true
				}
			}
			return true
		})
	}
	var f finding
	var r remedy
	named := map[[2]int32]bool{}
	for i := 0; len(c.outOfSyncPairs) > 0 && i < len(stopping); i++ {
		c.img.EachPartitionOfBroker(stopping[i], func(t *image.Topic, _ int32, p *image.Partition) bool {
			if p.Leader != stopping[i] {
				return true
			}
			m := c.marginOf(t, p)
			left := slices.DeleteFunc(slices.Clone(m.Serving), func(id int32) bool { return slices.Contains(stopping, id) })
			for _, leader := range left {
				lost := slices.DeleteFunc(slices.Clone(left), func(id int32) bool { return !c.outOfSyncPairs[[2]int32{id, leader}] })
				if len(lost) > 0 && len(left) >= m.Needed && len(left)-len(lost) < m.Needed && !named[[2]int32{lost[0], leader}] {
					named[[2]int32{lost[0], leader}] = true
					f.addNode("broker", lost[0], fmt.Sprintf("it is out of sync in a partition that broker %d leads", leader))
					r.add(Wait, "broker", lost[0])
				}
			}
			return true
		})
	}
	all.add("STOP_NEEDS_FOLLOWER", Warning, f, "A broker may be unable to follow the next leader of a partition, "+
		"which would then lack in-sync replicas.", r.withHint("If it does not, check that it can connect to that broker."))
}

// describeInSync names the replicas of a partition that run and are in sync.
func describeInSync(p *partition) string {
	switch serving := p.margin.Serving; {
	case !p.HasLeader():
		return "it is offline already, and could not recover"
	case len(serving) == 0:
		return "none of its in-sync replicas serves"
	default:
		return "in sync on " + named("broker", slices.Sorted(slices.Values(serving)), "and")
	}
}
