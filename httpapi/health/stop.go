package health

// This file answers `yakt can-stop`: whether some brokers and controllers can stop together without an outage. It runs
// the checks of stop_checks.go. A failure among them means no. A warning means that evidence is missing, and the answer
// is then unknown, never yes.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/image"
	"yakt/controller/report"
)

// CanStop says what would happen if these brokers and controllers stopped together. unknown has the
// ids that are neither; the answer is then of no use.
func CanStop(img *image.Image, f Facts, sight Sight, ids []int32) (_ Stop, unknown []int32) {
	c := newCluster(img, f, sight)

	stop := Stop{Source: c.facts.Source, Brokers: []int32{}, Controllers: []int32{}}
	sortedIDs := slices.Sorted(slices.Values(ids))
	for _, id := range slices.Compact(sortedIDs) {
		isBroker, isController := c.rolesOf(id)
		if isBroker {
			stop.Brokers = append(stop.Brokers, id)
		}
		if isController {
			stop.Controllers = append(stop.Controllers, id)
		}

		// A stale image does not show that an id is wrong, since the node may be newer than the image.
		if !isBroker && !isController && !c.facts.Stale {
			unknown = append(unknown, id)
		}
	}

	var harm stopHarm
	if len(stop.Brokers) > 0 {
		harm = c.findHarm(stop.Brokers)
	}
	stop.Checks, stop.Answer = c.judgeStop(stop.Controllers, stop.Brokers, harm)
	stop.Summary = summarizeStop(stop, ids)
	return stop, unknown
}

// rolesOf says whether an id is that of a broker, of a controller, or of both.
func (c *cluster) rolesOf(id int32) (isBroker, isController bool) {
	_, isBroker = c.img.Broker(id)
	isMember := slices.ContainsFunc(c.facts.Members, func(m Member) bool { return m.ID == id })

	// A controller that was removed from the quorum may still be registered. That counts unless a broker has the id.
	_, registered := c.img.Controller(id)
	isController = isMember || (registered && !isBroker)
	return isBroker, isController
}

// summarizeStop puts an answer into one sentence. requested has the ids that the caller has asked about.
func summarizeStop(stop Stop, requested []int32) string {
	var nodes []string
	if len(stop.Controllers) > 0 {
		nodes = append(nodes, nameAll(kindController, stop.Controllers))
	}
	if len(stop.Brokers) > 0 {
		nodes = append(nodes, nameAll(kindBroker, stop.Brokers))
	}
	if len(nodes) == 0 {
		// The image knows none of the nodes. They may all be newer than a stale image.
		nodes = append(nodes, nameAll("node", requested))
	}

	verbs := map[Answer]string{Yes: "is", Unknown: "may not be", No: "is not"}
	return fmt.Sprintf("It %s safe to stop %s.", verbs[stop.Answer], strings.Join(nodes, " together with "))
}

// judgeStop runs all checks for the stop of some nodes. It returns those that have found something, and the answer.
func (c *cluster) judgeStop(controllers, brokers []int32, harm stopHarm) ([]Check, Answer) {
	var checks checkList

	// Can the answer of this node be trusted at all?
	c.checkNotAdmitted(&checks)
	c.checkStaleAnswer(&checks)
	c.checkNoQuorum(&checks)

	// This also applies if only brokers stop, because their controlled shutdown needs a majority.
	c.checkStopLosesMajority(&checks, controllers)
	c.checkStopNeedsUnknownControllers(&checks, controllers)
	c.checkStopNeedsLogin(&checks, controllers, brokers)
	c.checkCertificateNotLoaded(&checks, func(id int32) bool { return slices.Contains(controllers, id) })

	if len(brokers) > 0 {
		checkStopTakesOffline(&checks, harm)
		checkStopBelowMinISR(&checks, harm)
		checkMinISRUnknown(&checks, harm)
		c.checkStopNeedsMinISR(&checks, brokers)
		c.checkISRsUncertain(&checks, brokers)
		c.checkStopNeedsFollower(&checks, brokers)
		c.checkStopDuringMove(&checks, brokers)
		c.checkStopWithAbandonedCopy(&checks, brokers)
	} else {
		c.checkStopNeedsFailover(&checks, controllers) // checkISRsUncertain would name the same brokers.
	}

	c.checkShadowBlind(&checks)

	sorted, verdict := c.completeRemedies(checks).sorted().render()
	answers := map[Severity]Answer{OK: Yes, Warning: Unknown, Failure: No}
	return sorted, answers[verdict]
}

// stopHarm has the partitions that would suffer from the stop of some brokers.
type stopHarm struct {
	// offline has the partitions that would have no in-sync replica left.
	offline finding
	// belowMinISR has the partitions that would have fewer in-sync replicas than min.insync.replicas.
	belowMinISR finding
	// minISRUnknown has the partitions whose min.insync.replicas a broker has not reported.
	minISRUnknown finding
	// remedy has the steps after which the first two kinds of partitions could do without the brokers.
	remedy remedy
}

// brokerFaults returns the faults of the brokers that a stop has to allow for.
func (c *cluster) brokerFaults() report.BrokerFaults {
	accounts := map[int32]report.BrokerStatus{}
	for b := range c.img.Brokers() {
		accounts[b.ID] = c.statusOf(b.ID)
	}
	return report.FaultsOf(accounts, report.BrokerStatus.CountsAsStopped, c.staticMinISR)
}

// findHarm passes over all partitions, and collects those that would suffer if some brokers stopped together.
func (c *cluster) findHarm(stopping []int32) stopHarm {
	var result stopHarm
	findingFor := [...]*finding{
		report.GoesOffline:        &result.offline,
		report.FallsBelowMinISR:   &result.belowMinISR,
		report.MayFallBelowMinISR: &result.minISRUnknown,
	}

	c.img.EachPartition(func(topic *image.Topic, id int32, stored *image.Partition) bool {
		margin := c.stopMarginOf(topic, stored)
		harm := margin.Harm(stored, stopping...)
		if harm == report.Harmless {
			return true
		}
		p := c.classify(topic, id, stored)
		p.margin = margin

		// A partition that is not listed still counts, so the answer does not depend on the caller's permissions.
		found := findingFor[harm]
		if len(found.objects) < MaxListed && c.visible(topic) {
			found.add("partition", p.name(), c.describeHarmed(&p, stopping))
		} else {
			found.total++
		}

		if harm != report.MayFallBelowMinISR {
			c.addStepsToFree(&result.remedy, &p, stopping)
		}
		return true
	})
	return result
}

// describeHarmed says why a partition is listed against the stop of some brokers. If it is offline and one of them has
// a new disk, the text must not keep the operator from the restart with the old disk, which may save its records.
func (c *cluster) describeHarmed(p *partition, stopping []int32) string {
	withNewDisk := filter(c.newReplicas(p), func(broker int32) bool { return slices.Contains(stopping, broker) })
	if p.HasLeader() || len(withNewDisk) == 0 {
		return describeInSync(p)
	}
	return fmt.Sprintf("it is already offline, and restarting %s with the old disk may bring it back",
		nameAll(kindBroker, withNewDisk))
}

// describeInSync names the replicas of a partition that run and are in sync.
func describeInSync(p *partition) string {
	if !p.HasLeader() {
		return "it is already offline, and cannot recover during this stop"
	}
	if len(p.margin.Serving) == 0 {
		return "none of its in-sync replicas is healthy"
	}

	brokers := slices.Sorted(slices.Values(p.margin.Serving))
	return "in sync on " + nameAll(kindBroker, brokers)
}

// Stops returns what CanStop would say about each single node. It counts the partitions for all brokers in one pass.
func (f Facts) Stops(img *image.Image) map[int32]NodeStop {
	c := newCluster(img, f, Sight{Topic: func(string) bool { return false }})
	stops := map[int32]NodeStop{}

	for _, m := range f.Members {
		checks, answer := c.judgeStop([]int32{m.ID}, nil, stopHarm{})
		stops[m.ID] = NodeStop{
			Answer:    answer,
			Why:       c.briefReason(checks, kindController),
			Condition: c.controllerCondition(m),
		}
	}

	for _, risk := range c.brokerFaults().StopRisks(img) {
		harm := stopHarm{
			offline:       finding{total: risk.Offline},
			belowMinISR:   finding{total: risk.BelowMinISR},
			minISRUnknown: finding{total: risk.Unknown},
		}

		// If a controller has the same id, both stop, as in CanStop.
		node := []int32{risk.Broker}
		checks, answer := c.judgeStop(node, node, harm)
		stops[risk.Broker] = NodeStop{
			Answer:    answer,
			Why:       c.briefReason(checks, kindBroker),
			Condition: c.brokerAccount(risk.Broker).Reason,
		}
	}
	return stops
}

// briefReason explains the answer for the stop of one node of a kind, as a part of a sentence. The checks must be
// sorted. Only the worst of them are named, since they decide the answer.
func (c *cluster) briefReason(checks []Check, kind string) string {
	if len(checks) == 0 {
		if kind == kindBroker {
			return "each of its partitions keeps enough in-sync replicas"
		}
		return "a majority of the voters remains"
	}

	isOnlyVoter := kind == kindController && c.numVoters() == 1
	var clauses []string
	for _, check := range checks {
		if check.Severity != checks[0].Severity {
			continue
		}

		clause := asClause(check.Summary)
		describesConsequence := strings.HasPrefix(check.Code, "STOP_")
		switch {
		case check.Code == stopLosesMajorityCheck.code && isOnlyVoter:
			clause = "it is the only voter"
		case describesConsequence && len(clauses) == 0:
			clause = "without it, " + clause
		case check.Code == isrUncertainCheck.code:
			// The summary of this check names no node, so the first one is added.
			cause := check.Objects[0]
			clause += fmt.Sprintf(" (%s %s: %s)", cause.Kind, cause.Name, cause.Detail)
		}
		clauses = append(clauses, clause)
	}
	return english.WordSeries(clauses, "and")
}
