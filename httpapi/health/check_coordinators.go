package health

// This file finds partitions that were added to the topic of a coordinator. A broker assigns each group or transactional id
// to a partition by a hash and the number of partitions, which it reads once at its start. After its next restart it looks for
// the stored state in other partitions, and does not find it. Apache's controller accepts such a request, so YAKt does too.

import (
	"fmt"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/image"
)

// coordinatorTopics has the topics whose number of partitions must never change.
var coordinatorTopics = []string{image.OffsetsTopic, image.TransactionsTopic, image.ShareGroupsTopic}

var internalTopicExpandedCheck = definition{
	code: "INTERNAL_TOPIC_EXPANDED", severity: Warning,
	meaning: `Partitions were added to {__consumer_offsets}, {__transaction_state} or {__share_group_state}. A broker maps
		groups and transactional ids to partitions by the number that it read at its start, so after a restart it no longer finds
		most committed offsets and open transactions. The check relies on the [history](operate/audit-log.md). It clears once all brokers
		have restarted and the addition is a day old.`,
	action: `Partitions cannot be removed. Stop the consumers and transactional producers, and save the offsets of all groups
		with {yakt groups --save FILE}. Restart all brokers, and load the offsets of each group with
		{yakt groups reset GROUP --from-file FILE --create consumer --yes}.`,
}

// checkCoordinatorTopics warns while a broker that still uses the old number of partitions runs, because the state can be
// saved until then. It also warns of a recent addition, which explains why that state has just vanished.
func (c *cluster) checkCoordinatorTopics(checks *checkList) {
	if c.facts.AddedPartitions == nil {
		return
	}

	var found finding
	var names, users []string
	for _, name := range coordinatorTopics {
		topic, exists := c.img.TopicByName(name)
		if !exists {
			continue
		}
		addition := c.facts.AddedPartitions(topic)
		if addition == nil {
			continue
		}
		notRestarted := c.runningSinceBefore(addition.Offset)
		if len(notRestarted) == 0 && c.facts.Time.Sub(addition.Time) >= lossReportPeriod {
			continue
		}

		detail := fmt.Sprintf("partitions were added at %s; all brokers have restarted since", timeText(addition.Time))
		if len(notRestarted) > 0 {
			detail = fmt.Sprintf("partitions were added at %s; not restarted since: %s",
				timeText(addition.Time), nameAll(kindBroker, notRestarted))
		}
		found.add("topic", name, detail)
		names = append(names, name)
		users = append(users, internalTopics[name].users)
	}

	summary := fmt.Sprintf("Partitions were added to %s, so %s lose their committed offsets or other state when the brokers restart.",
		english.WordSeries(names, "and"), english.WordSeries(users, "and"))
	checks.add(internalTopicExpandedCheck, found, summary, newRemedy(SaveOffsets, noNode))
}

// runningSinceBefore returns the unfenced brokers whose process has registered before an offset.
func (c *cluster) runningSinceBefore(offset int64) (ids []int32) {
	for b := range c.img.Brokers() {
		if !b.Fenced && !b.Manual() && b.Epoch < offset { // A broker's epoch is the offset of its registration.
			ids = append(ids, b.ID)
		}
	}
	return ids
}
