package health

// This file checks the topics that brokers create for themselves when a client first needs one. If the controller
// refuses such a topic, the client only hears that its coordinator is not available, and waits for ever. A producer
// whose topic is to be created automatically fares no better.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/image"
	"yakt/records/text/printed"
)

// internalTopic says what an internal topic is for.
type internalTopic struct {
	// users are those who cannot work without the topic.
	users string
	// factorKey is the brokers' setting for its replication factor.
	factorKey string
}

// internalTopics has the internal topics by name.
var internalTopics = map[string]internalTopic{
	image.OffsetsTopic:      {"consumer groups", "offsets.topic.replication.factor"},
	image.TransactionsTopic: {"transactions", "transaction.state.log.replication.factor"},
	image.ShareGroupsTopic:  {"share groups", "share.coordinator.state.topic.replication.factor"},
	image.RemoteLogTopic:    {"tiered storage", "rlmm.config.remote.log.metadata.topic.replication.factor"},
}

var internalTopicRefusedCheck = definition{
	code: "INTERNAL_TOPIC_REFUSED", severity: Failure,
	meaning: `The controller keeps refusing to create an internal topic, such as {__consumer_offsets} or {__transaction_state}, so
		clients wait for a coordinator indefinitely. Usually fewer than three brokers are running and [open to new replicas](#brokers_cordoned).
		The check clears when the topic exists, or a minute after the last refusal.`,
	action: `Start more brokers, or lower the broker config that the remedy lists, such as {offsets.topic.replication.factor}, and
		restart the brokers. For other causes, such as a missing permission, follow the error message.`,
}

func (c *cluster) checkRefusedTopics(checks *checkList) {
	var found finding
	var users, factorKeys []string
	refusals := c.stillRefused(func(node *Node) []RefusedTopic { return node.RefusedTopics })
	for _, name := range slices.Sorted(maps.Keys(refusals)) {
		if _, known := internalTopics[name]; !known {
			continue
		}
		refusal := refusals[name]
		found.add("topic", name, refusal.describe())

		users = append(users, internalTopics[name].users)
		if strings.HasPrefix(refusal.Reason, "INVALID_REPLICATION_FACTOR") {
			factorKeys = append(factorKeys, internalTopics[name].factorKey)
		}
	}

	summary := fmt.Sprintf("Brokers cannot create %s, so %s cannot work.",
		printed.Amount(found.total, "internal topic"), english.WordSeries(users, "and"))
	fix := newRemedy(AllowTopic, noNode)
	if factorKeys != nil {
		fix.hint = "If the cluster will stay this small, lower " + english.WordSeries(factorKeys, "and") +
			" on each broker, and restart the brokers."
	}
	checks.add(internalTopicRefusedCheck, found, summary, fix)
}

var topicNeedsBrokersCheck = definition{
	code: "TOPIC_NEEDS_BROKERS", severity: Note,
	meaning: `Clients keep requesting a topic with more replicas than there are available brokers. Producers that rely on
		auto-creation time out. The note clears when the topic exists, or a minute after the last refusal.`,
	action: `Start more brokers, or lower {default.replication.factor}. The broker's value takes precedence over the active
		controller's.`,
}

// checkUnplacedTopics reports the topics that brokers keep asking for with more replicas than the cluster can place. The
// request for an automatic topic looks like that of a client, whose mistake must not change the verdict.
func (c *cluster) checkUnplacedTopics(checks *checkList) {
	var found finding
	refusals := c.stillRefused(func(node *Node) []RefusedTopic { return node.UnplacedTopics })
	for _, name := range slices.Sorted(maps.Keys(refusals)) {
		if c.sight.Topic(name) {
			found.add("topic", name, refusals[name].describe())
		} else {
			found.total++
		}
	}

	summary := "Clients keep requesting " + printed.Amount(found.total, "topic") + " with more replicas than there are available brokers."
	checks.add(topicNeedsBrokersCheck, found, summary, newRemedy(FitReplicas, noNode))
}

// describe says who was refused, when and why.
func (r RefusedTopic) describe() string {
	return fmt.Sprintf("broker %d last tried to create it at %s, and got %s", r.Broker, timeText(r.Time), r.Reason)
}

// stillRefused returns the latest refusal of each listed topic that is still missing. A refusal no longer counts
// once a broker has registered, since that is how the usual causes end. If this one has not, the next refusal says so.
func (c *cluster) stillRefused(listOf func(*Node) []RefusedTopic) map[string]RefusedTopic {
	var newestEpoch int64
	for b := range c.img.Brokers() {
		newestEpoch = max(newestEpoch, b.Epoch) // A broker's epoch is the offset of its registration.
	}

	latest := map[string]RefusedTopic{}
	for _, node := range c.reports() {
		for _, refusal := range listOf(node) {
			_, exists := c.img.TopicByName(refusal.Topic)
			stillCounts := !exists && newestEpoch < refusal.Offset
			if stillCounts && refusal.Time.After(latest[refusal.Topic].Time) {
				latest[refusal.Topic] = refusal
			}
		}
	}
	return latest
}

// This file checks that automatic topics get the controller's default replication factor.

var autoTopicsUnreplicatedCheck = definition{
	code: "AUTO_TOPICS_UNREPLICATED", severity: Note,
	meaning: `Before Kafka 4.3, a broker creates automatic topics with its own {default.replication.factor}, which is 1 unless you set
		it. Such topics are outside [the guarantee](../README.md#the-guarantee). A broker whose configs the controller cannot read is
		listed too.`,
	action: `Set {default.replication.factor=3} or {auto.create.topics.enable=false} in the brokers' static config, and restart them
		one at a time. Existing topics keep their replicas.`,
}

// checkAutomaticTopics reports the brokers that ask for one replica themselves. The controller cannot tell that from a user's choice.
func (c *cluster) checkAutomaticTopics(checks *checkList) {
	if !c.sight.ClusterConfigs {
		return
	}

	var found finding
	for _, id := range c.active.BrokersWithOwnDefaultFactor {
		found.addNode(kindBroker, id, "it runs a release before Kafka 4.3, and is not known to set default.replication.factor")
	}
	summary := found.subjectWith("gives", "give") + " automatically created topics only one replica, so one failure can lose their messages."
	checks.add(autoTopicsUnreplicatedCheck, found, summary, found.remedyForAll(SetDefaultFactor))
}
