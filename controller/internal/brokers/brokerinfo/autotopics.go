package brokerinfo

// This file finds the brokers whose automatic topics get one replica, although nobody has asked for that. Before Kafka 4.3, a broker
// sends its own default.replication.factor even if that is not set, so the controller's default does not apply.

import (
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

const (
	autoCreateKey    = "auto.create.topics.enable"
	defaultFactorKey = "default.replication.factor"

	// levelLeavesFactor is 4.3-IV0. A broker that supports it leaves the factor to the controller.
	levelLeavesFactor records.MetadataVersion = 30
)

// WithOwnDefaultFactor returns the ids of those brokers, in order. A broker counts too if its configs cannot be read.
func (c *ConfigCache) WithOwnDefaultFactor(img *image.Image) (ids []int32) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for b := range img.Brokers() {
		highest := records.ReleaseOf(b.Features).Highest
		e := c.entries[process{b.ID, b.Epoch}]
		if highest == 0 || highest >= levelLeavesFactor || e == nil {
			continue
		}
		if (e.configs == nil && e.keepsFailing()) || (e.configs != nil && e.configs.createsTopicsWithoutFactor()) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

func (c *Configs) createsTopicsWithoutFactor() bool {
	creates, isSet := configs.ParseBool(c.Static[autoCreateKey])
	return (creates || !isSet) && c.Static[defaultFactorKey] == ""
}
