package oracle

// This file has the rules for the values of min.insync.replicas and the replication factors that YAKt sets by itself.

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

const (
	ruleELROn           = "turning ELR on"
	ruleAutomaticMinISR = "a `min.insync.replicas` that nobody has chosen"
	ruleAutomaticFactor = "the replication factor of a topic that names none"
)

// These name the configs in which YAKt stores which values it has set; see docs/design/formats.md.
const (
	automaticKey     = "yakt.balance.policy.minisr.automatic"
	heldPrefix       = "yakt.balance.policy.minisr.held."
	autoFactorPrefix = "yakt.balance.policy.growth.topic."
)

// keepsBrokersMinISR reports whether a change of features has stored for all brokers the min.insync.replicas that each had.
func (c *comparison) keepsBrokersMinISR(r *records.Config) bool {
	_, changesFeatures := c.Request.(*kmsg.UpdateFeaturesRequest)
	if !changesFeatures || r.ResourceType != image.ConfigBroker || r.ResourceName != "" || r.Name != configs.MinISR {
		return false
	}

	stored := brokerConfig(c.yakt, "", configs.MinISR)
	for b := range c.Before.Brokers() {
		own := brokerConfig(c.Before, strconv.Itoa(int(b.ID)), configs.MinISR)
		if cmp.Or(own, brokerConfig(c.Before, "", configs.MinISR)) != stored {
			return false
		}
	}
	return stored != "" && c.Before.NumBrokers() > 0
}

// maintainsAutomaticMinISR reports whether a record ends YAKt's claim to the value for all brokers, or belongs to the hold of a
// topic for a reassignment. Only a cluster that YAKt has created, and Apache's controllers have taken over, has that claim.
func (c *comparison) maintainsAutomaticMinISR(r *records.Config) bool {
	if brokerConfig(c.Before, image.OwnResource, automaticKey) == "" {
		return false
	}
	if isOwnState(c.Before, r) && r.Name == automaticKey {
		return r.Value == nil
	}

	req, reassigns := c.Request.(*kmsg.AlterPartitionAssignmentsRequest)
	if !reassigns {
		return false
	}
	for _, requested := range req.Topics {
		t, exists := c.Before.TopicByName(requested.Topic)
		if !exists {
			continue
		}
		isMark := isOwnState(c.Before, r) && r.Name == heldPrefix+t.ID.String()
		isMinimum := r.ResourceType == image.ConfigTopic && r.ResourceName == t.Name && r.Name == configs.MinISR
		if isMark || isMinimum {
			minimum, isSet := c.yakt.Config(image.ConfigTopic, t.Name, configs.MinISR)
			return isSet && minimum == brokerConfig(c.yakt, image.OwnResource, heldPrefix+t.ID.String())
		}
	}
	return false
}

// endsGrowth reports whether a record deletes YAKt's own state because a request assigns replicas to a topic that was to grow.
// Only a cluster that Apache's controllers have taken over from YAKt has such a topic.
func (c *comparison) endsGrowth(r *records.Config) bool {
	switch c.Request.(type) {
	case *kmsg.AlterPartitionAssignmentsRequest, *kmsg.CreatePartitionsRequest:
	default:
		return false
	}

	deletesFactor := func(written records.Record) bool {
		config, isConfig := written.(*records.Config)
		return isConfig && config.Value == nil && strings.HasPrefix(config.Name, autoFactorPrefix)
	}
	return isOwnState(c.Before, r) && r.Value == nil && slices.ContainsFunc(c.written, deletesFactor)
}

func brokerConfig(img *image.Image, resource, key string) string {
	value, _ := img.Config(image.ConfigBroker, resource, key)
	return configs.Trim(value)
}
