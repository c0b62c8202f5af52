package health

// This file checks the topics that brokers create for themselves when a client first needs one. If the controller
// refuses such a topic, the client only hears that its coordinator is not available, and waits for ever.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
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

// checkRefusedTopics fails while brokers ask in vain for an internal topic.
func (c *cluster) checkRefusedTopics(checks *checkList) {
	var found finding
	var users, factorKeys []string
	refusals := c.refusedTopics()
	for _, name := range slices.Sorted(maps.Keys(refusals)) {
		refusal := refusals[name]
		found.add("topic", name, fmt.Sprintf("broker %d was last refused at %s with %s",
			refusal.Broker, timeText(refusal.Time), refusal.Reason))

		users = append(users, internalTopics[name].users)
		if strings.HasPrefix(refusal.Reason, "INVALID_REPLICATION_FACTOR") {
			factorKeys = append(factorKeys, internalTopics[name].factorKey)
		}
	}

	summary := fmt.Sprintf("Brokers cannot create %s, so %s cannot work.",
		counted(found.total, "internal topic"), joined(users, "and"))
	fix := newRemedy(AllowTopic, noNode)
	if factorKeys != nil {
		fix.hint = "In a cluster that is to stay this small, lower " + joined(factorKeys, "and") +
			" in the settings of each broker, and restart them."
	}
	checks.add("INTERNAL_TOPIC_REFUSED", Failure, found, summary, fix)
}

// refusedTopics returns the latest refusal of each internal topic that is still missing. A refusal no longer counts
// once a broker has registered, since that is how the usual causes end. If this one has not, the next refusal says so.
func (c *cluster) refusedTopics() map[string]RefusedTopic {
	var newestEpoch int64
	for b := range c.img.Brokers() {
		newestEpoch = max(newestEpoch, b.Epoch) // A broker's epoch is the offset of its registration.
	}

	latest := map[string]RefusedTopic{}
	for _, node := range c.reports() {
		for _, refusal := range node.RefusedTopics {
			_, known := internalTopics[refusal.Topic]
			_, exists := c.img.TopicByName(refusal.Topic)
			stillCounts := known && !exists && newestEpoch < refusal.Offset
			if stillCounts && refusal.Time.After(latest[refusal.Topic].Time) {
				latest[refusal.Topic] = refusal
			}
		}
	}
	return latest
}
