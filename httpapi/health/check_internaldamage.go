package health

// This file checks that the internal topics keep their records. Kafka treats them like any other topic: it lets an
// administrator delete one, and the AlterConfigs request before KIP-339 drops each config that it does not repeat. Brokers
// have the state in memory, and create a missing topic again, so the loss may show only much later.

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/configs"
	"yakt/controller/image"
)

var internalTopicDeletedCheck = definition{
	code: "INTERNAL_TOPIC_DELETED", severity: Warning,
	meaning: `An internal topic was deleted within the last 12 hours. Brokers create it again, but without its records: the
		committed offsets, the state of transactions or share groups, or the list of segments in tiered storage. The check relies
		on the [history](operate/audit-log.md).`,
	action: `The records cannot be restored. Running consumers commit their offsets again as they consume. Before you start a stopped
		one, set its offsets with {yakt groups reset GROUP --topic TOPIC --to-time TIME --create consumer --yes}; otherwise {auto.offset.reset} decides. Restart
		transactional producers, and look for hanging transactions with {kafka-transactions.sh find-hanging}.
		{yakt events --topic TOPIC} shows who deleted the topic, and [protection](operate/policies.md#protect-topics-from-deletion) prevents a repeat.`,
}

// checkInternalTopicsDeleted warns of recent deletions, even if the topic exists again. The new topic lacks the old state.
func (c *cluster) checkInternalTopicsDeleted(checks *checkList) {
	if c.facts.LastDeletion == nil {
		return
	}

	var found finding
	var names, users []string
	for _, name := range slices.Sorted(maps.Keys(internalTopics)) {
		deletion := c.facts.LastDeletion(name, c.facts.Time.Add(-lossReportPeriod))
		if deletion.IsZero() {
			continue
		}

		detail := "it was deleted at " + timeText(deletion)
		if _, exists := c.img.TopicByName(name); exists {
			detail += ", and has been created again without its records"
		}
		found.add("topic", name, detail)
		names = append(names, name)
		users = append(users, internalTopics[name].users)
	}

	summary := fmt.Sprintf("The internal %s %s %s deleted, so the stored state of %s is lost.",
		english.PluralWord(len(names), "topic", "topics"), english.WordSeries(names, "and"), english.PluralWord(len(names), "was", "were"), english.WordSeries(users, "and"))
	fix := newRemedy(RestoreState, noNode)
	fix.hint = fmt.Sprintf("The warning clears %.0f hours after the deletion.", lossReportPeriod.Hours())
	checks.add(internalTopicDeletedCheck, found, summary, fix)
}

var internalTopicMisconfiguredCheck = definition{
	code: "INTERNAL_TOPIC_MISCONFIGURED", severity: Warning,
	meaning: `An internal topic lacks a config that keeps its records, so brokers can delete committed offsets or other state.
		The loss shows when a coordinator next moves or restarts. A common cause is a tool that uses the old AlterConfigs
		request, which drops every config that it does not repeat.

		| topic | needs |
		| --- | --- |
		| {__consumer_offsets}, {__transaction_state} | {cleanup.policy=compact}, without {delete} |
		| {__share_group_state} | {retention.ms=-1}, and no compaction |
		| {__remote_log_metadata} | its own {retention.ms}, above that of each tiered topic; no {retention.bytes} beside such topics; no {remote.storage.enable} |

		For a retention that a topic inherits from the brokers' files, the check assumes Kafka's default.`,
	action: `Run the command in the remedy. {yakt events --topic TOPIC} shows who changed the configs, and which others were dropped.
		Before you restart a broker, save the offsets of idle groups as for {INTERNAL_TOPIC_EXPANDED}, and load them again afterwards.`,
}

func (c *cluster) checkInternalTopicConfigs(checks *checkList) {
	var found finding
	var names, users []string
	fix := newRemedy(RestoreConfigs, noNode)
	for _, name := range slices.Sorted(maps.Keys(internalTopics)) {
		missing := c.missingCleanupConfigs(name)
		if missing == nil {
			continue
		}
		found.add("topic", name, "it needs "+english.WordSeries(missing, "and"))
		fix.addCommand(RestoreConfigs, c.setConfigsCommand(name, missing))
		names = append(names, name)
		users = append(users, internalTopics[name].users)
	}

	summary := fmt.Sprintf("The cleanup configs of %s are wrong, so the stored state of %s can be deleted.",
		english.WordSeries(names, "and"), english.WordSeries(users, "and"))
	checks.add(internalTopicMisconfiguredCheck, found, summary, fix)
}

// missingCleanupConfigs returns the configs that an existing internal topic needs and lacks, as KEY=VALUE.
func (c *cluster) missingCleanupConfigs(name string) (missing []string) {
	if _, exists := c.img.TopicByName(name); !exists {
		return nil
	}
	config := func(key string) string {
		value, _ := c.img.Config(image.ConfigTopic, name, key)
		return strings.Trim(value, " ,")
	}
	policy := config("cleanup.policy")
	retention := config("retention.ms")

	switch name {
	case image.OffsetsTopic, image.TransactionsTopic:
		// With "compact,delete", retention removes the latest record of a key too.
		if policy != "compact" {
			missing = append(missing, "cleanup.policy=compact")
		}
	case image.ShareGroupsTopic:
		// The coordinator needs all updates of a key since its last snapshot, and deletes the older records itself.
		if strings.Contains(policy, "compact") {
			missing = append(missing, "cleanup.policy=delete")
		}
		if retention != "-1" {
			missing = append(missing, "retention.ms=-1")
		}
	case image.RemoteLogTopic:
		// Brokers always set a retention, which may be finite on purpose. But only this topic says where the remote segments are.
		deletes := policy != "compact"
		if deletes && (retention == "" || c.hasTieredTopicThatOutlives(c.retentionOf(name, configs.RetentionMs, slices.Min))) {
			missing = append(missing, "retention.ms=-1")
		}
		if deletes && c.retentionOf(name, configs.RetentionBytes, slices.Min) != unlimited && c.hasTieredTopicThatOutlives(0) {
			missing = append(missing, "retention.bytes=-1")
		}
		if c.isTiered(name) {
			missing = append(missing, configs.RemoteStorage+"=false", configs.RemoteDelete+"=true")
		}
	}
	return missing
}

// unlimited is the retention of a topic that sets -1.
const unlimited = math.MaxInt64

// hasTieredTopicThatOutlives reports whether a topic keeps records in remote storage for at least some milliseconds, and that is a limit.
func (c *cluster) hasTieredTopicThatOutlives(ms int64) bool {
	if ms == unlimited {
		return false
	}
	for topic := range c.img.ConfigResources(image.ConfigTopic) {
		if topic != image.RemoteLogTopic && c.isTiered(topic) && c.retentionOf(topic, configs.RetentionMs, slices.Max) >= ms {
			return true
		}
	}
	return false
}

func (c *cluster) isTiered(topic string) bool {
	text, _ := c.img.Config(image.ConfigTopic, topic, configs.RemoteStorage)
	enabled, _ := configs.ParseBool(configs.Trim(text))
	return enabled
}

// retentionOf returns the retention.ms or retention.bytes of a topic. If it inherits several from the brokers, choose picks one.
// Kafka's default stands in for their files.
func (c *cluster) retentionOf(topic, key string, choose func([]int64) int64) int64 {
	def, _ := configs.Topic(key)
	layers := configs.Layers{
		Topic:   maps.Collect(c.img.Configs(image.ConfigTopic, topic)),
		Cluster: maps.Collect(c.img.Configs(image.ConfigBroker, "")),
	}
	limit := func() int64 {
		value, _ := strconv.ParseInt(configs.Trim(*def.Effective(layers).Value), 10, 64)
		if value < 0 {
			return unlimited
		}
		return value
	}

	if _, isOwn := layers.Topic[key]; isOwn || c.img.NumBrokers() == 0 {
		return limit()
	}
	var inherited []int64
	for b := range c.img.Brokers() {
		layers.Node = maps.Collect(c.img.Configs(image.ConfigBroker, strconv.Itoa(int(b.ID))))
		inherited = append(inherited, limit())
	}
	return choose(inherited)
}
