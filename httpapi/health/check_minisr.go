package health

// This file checks that the brokers apply the stored min.insync.replicas. All other checks and the elections rely on that
// value. A leader that applies a lower one acknowledges records that fewer replicas have than everybody believes.

import (
	"fmt"
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/records/text/printed"
)

var minISRNotAppliedCheck = definition{
	code: "MIN_ISR_NOT_APPLIED", severity: Warning,
	meaning: `A broker applies a lower {min.insync.replicas} than the cluster stores. As leader, it can acknowledge {acks=all}
		writes with too few replicas, so one failed disk can lose them. Topics with their own value are not affected.

		The active controller reads a broker's configs at its start and then once a minute. Brokers get ten seconds to apply a
		changed value.`,
	action: `Set the stored value in the broker's properties file, and restart it. This warning does not make {can-stop} refuse
		that restart.`,
}

func (c *cluster) checkMinISRNotApplied(checks *checkList) {
	var found finding
	for _, id := range c.brokersWithLowMinISR() {
		found.addNode(kindBroker, id, c.describeLowMinISR(id))
	}

	summary := found.subjectWith("applies", "apply") + " a lower min.insync.replicas than the dynamic cluster default. " +
		"Elections rely on that default, so records written with acks=all can be lost."
	checks.add(minISRNotAppliedCheck, found, summary, found.remedyForAll(ApplyMinISR))
}

var brokerConfigsUncheckedCheck = definition{
	code: "BROKER_CONFIGS_UNCHECKED", severity: Note,
	meaning: `The cluster stores a {min.insync.replicas} above 1, but the active controller cannot read a broker's configs to
		verify it. This does not affect {can-stop}.`,
	action: `[Connect the controllers to the brokers](operate/security.md#connect-the-controllers-to-the-brokers), with DescribeConfigs
		on the cluster. The controller retries at least every five minutes.`,
}

func (c *cluster) checkConfigsUnchecked(checks *checkList) {
	var found finding
	for _, id := range slices.Sorted(maps.Keys(c.active.BrokerMinISRs)) {
		if reason := c.active.BrokerMinISRs[id].Unreadable; reason != "" {
			found.addNode(kindBroker, id, fmt.Sprintf("%.500s", reason))
		}
	}

	summary := "The controller cannot fetch the configs of " + printed.Amount(found.total, "broker") + ", " +
		"so it is unknown whether the dynamic cluster default of min.insync.replicas is in effect."
	checks.add(brokerConfigsUncheckedCheck, found, summary, newRemedy(AllowSizes, noNode))
}

var stopNeedsMinISRCheck = definition{
	code: "STOP_NEEDS_MIN_ISR", severity: Warning,
	meaning: `Partitions would have no spare in-sync replica, and a remaining broker has {MIN_ISR_NOT_APPLIED}. After one more
		failure, that broker would wrongly accept {acks=all} writes. The check does not apply if you stop only such brokers.`,
	action: `Fix and restart the listed brokers first.`,
}

// checkStopNeedsMinISR warns if a stop would leave a partition without a spare in-sync replica, and one of the remaining
// brokers applies too low a min.insync.replicas. After one more failure, that broker would not refuse producers with
// acks=all, but acknowledge records that too few replicas have.
func (c *cluster) checkStopNeedsMinISR(checks *checkList, stopping []int32) {
	low := c.brokersWithLowMinISR()

	// The remedy is a restart of these brokers, so they must not block each other's stop.
	if len(without(stopping, low...)) == 0 {
		return
	}

	var found finding
	for _, id := range without(low, stopping...) {
		if c.stopReliesOnMinISROf(id, stopping) {
			found.addNode(kindBroker, id, c.describeLowMinISR(id))
		}
	}

	summary := "After this stop, one more failure could let a broker acknowledge writes with too few replicas, " +
		"because it applies a lower min.insync.replicas than the dynamic cluster default."
	checks.add(stopNeedsMinISRCheck, found, summary, found.remedyForAll(ApplyMinISR))
}

// stopReliesOnMinISROf reports whether a stop takes the last spare in-sync replica of a partition that a broker could
// then lead with too low a min.insync.replicas.
func (c *cluster) stopReliesOnMinISROf(broker int32, stopping []int32) bool {
	applied := max(c.active.BrokerMinISRs[broker].Applied, 1) // A hidden value counts as the lowest.

	relies := false
	c.img.EachPartitionOfBroker(broker, func(topic *image.Topic, _ int32, p *image.Partition) bool {
		if _, hasOwnValue := c.img.Config(image.ConfigTopic, topic.Name, "min.insync.replicas"); hasOwnValue {
			return true
		}

		margin := c.marginOf(topic, p)
		remaining := without(margin.Serving, stopping...)
		leavesNoSpare := len(remaining) < len(margin.Serving) && len(remaining) <= margin.Needed
		relies = leavesNoSpare && slices.Contains(remaining, broker) && applied < margin.Needed
		return !relies
	})
	return relies
}

// brokersWithLowMinISR returns the brokers that are known to apply less than the stored value, in the order of their ids.
func (c *cluster) brokersWithLowMinISR() []int32 {
	var low []int32
	for id, minISR := range c.active.BrokerMinISRs {
		if minISR.TooLow {
			low = append(low, id)
		}
	}
	slices.Sort(low)
	return low
}

// describeLowMinISR has the two values of such a broker, if the caller and this node may see them.
func (c *cluster) describeLowMinISR(broker int32) string {
	minISR := c.active.BrokerMinISRs[broker]
	if minISR.Applied == 0 {
		return valuesHidden
	}
	return c.ifValuesVisible(fmt.Sprintf("it applies %d, but the dynamic cluster default is %d", minISR.Applied, minISR.Stored))
}

// staticMinISR returns the value in a broker's properties file, or 0 if that is unknown.
func (c *cluster) staticMinISR(broker int32) int { return c.active.BrokerMinISRs[broker].Static }

// effectiveMinISR returns the value that a partition's leader applies, or else the next one may. It is 0 if that is unknown.
func (p *partition) effectiveMinISR() int {
	if !p.HasLeader() && p.margin.Known {
		return p.margin.Needed
	}
	return p.margin.NeededByLeader
}
