package rehearsal

// This file has the notes for a cluster that runs Kafka 3.9, or still has its configs. None of them prevents the migration.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// maxNamedOwners is the number of topics or brokers that one note names.
const maxNamedOwners = 10

// checkKafka39Brokers records that the guarantee does not apply while brokers run Kafka 3.9.
func (r *Report) checkKafka39Brokers() {
	var ids []string
	for broker := range r.image.Brokers() {
		if records.ReleaseOf(broker.Features).IsKafka39() {
			ids = append(ids, fmt.Sprint(broker.ID))
		}
	}
	if len(ids) > 0 {
		r.addNote("Kafka 3.9, which has no eligible leader replicas (ELR), runs on these brokers: %s. "+
			"YAKt's guarantee against losing acknowledged records applies only after you upgrade the brokers and turn ELR on; "+
			"see docs/migrate/kafka-3.9.md.", printed.List(ids, maxNamedOwners))
	}
}

// checkKafka39Configs records the stored configs that a broker of Kafka 4 rejects or ignores.
func (r *Report) checkKafka39Configs() {
	if r.image == nil {
		return
	}

	for _, c := range r.findOutdated(image.ConfigTopic, configs.TopicUpgradeEffect) {
		consequence := "Kafka 4 has removed this config, and its brokers ignore it."
		if c.effect == configs.PreventsStart {
			consequence = "Brokers of Kafka 4.1 and later do not start while a topic has a value below 1 MiB, " +
				"so raise or delete it before you upgrade."
		}
		r.addNote("%s is set on these topics: %s. YAKt keeps it. %s To delete it: kafka-configs.sh --bootstrap-server BROKER "+
			"--alter --entity-type topics --entity-name %s --delete-config %[1]s",
			c.key, printed.List(c.owners, maxNamedOwners), consequence, shell.Word(c.owners[0]))
	}

	for _, c := range r.findOutdated(image.ConfigBroker, configs.BrokerUpgradeEffect) {
		if c.owners[0] == "" {
			c.owners[0] = "<default>"
		}
		r.addNote("The dynamic config %s of the brokers %s has a value that only Kafka 3.9 accepts. "+
			"YAKt keeps it, and later releases ignore it.", c.key, printed.List(c.owners, maxNamedOwners))
	}
}

// outdatedConfig is a config that an upgrade affects.
type outdatedConfig struct {
	key    string
	effect configs.UpgradeEffect
	// owners has the sorted names of the topics or brokers with an affected value.
	owners []string
}

// findOutdated returns the affected configs of one type of resource, sorted by key.
func (r *Report) findOutdated(resourceType int8, effectOf func(key, value string) configs.UpgradeEffect) []outdatedConfig {
	byKey := map[string]outdatedConfig{}
	for owner := range r.image.ConfigResources(resourceType) {
		for key, value := range r.image.Configs(resourceType, owner) {
			if effect := effectOf(key, value); effect != configs.Unaffected {
				byKey[key] = outdatedConfig{key: key, effect: effect, owners: append(byKey[key].owners, owner)}
			}
		}
	}
	return slices.SortedFunc(maps.Values(byKey), func(a, b outdatedConfig) int { return strings.Compare(a.key, b.key) })
}
