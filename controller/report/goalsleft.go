package report

// This file tells an operator what remains of the balancer after a rollback to Apache's controllers. These know neither
// goals nor policies. They finish a running move, which is an ordinary reassignment, but never remove its replication
// throttle (KIP-73). A throttle has two configs: a rate for all brokers, and a list of replicas for each topic.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// GoalsLeft returns what an operator must know if Apache's controller continues from an image: lines
// of text, and then the commands that remove the balancer's throttles and no others.
func GoalsLeft(img *image.Image) (lines []string) {
	var names []string
	for _, g := range Goals(img) {
		names = append(names, g.String())
	}
	if len(names) > 0 {
		lines = append(lines, fmt.Sprintf("Apache's controller ignores the stored goals (%s), so drained and demoted brokers get "+
			"replicas and leaders again. If you migrate to YAKt again, the goals are paused.", strings.Join(names, ", ")))
	}

	if topics := goals.Read(img).TopicsLackingReplicas(img); topics > 0 {
		lines = append(lines, fmt.Sprintf("Apache's controller does not add the replicas that YAKt had yet to give to %s. "+
			"Add them with kafka-reassign-partitions.sh.", printed.Amount(topics, "topic")))
	}

	if held := HeldTopics(img); len(held) > 0 {
		lines = append(lines, fmt.Sprintf("Apache's controller does not raise the min.insync.replicas that YAKt has lowered for a move "+
			"in these topics: %s. Set it with kafka-configs.sh once their moves have ended.", strings.Join(held, ", ")))
	}

	if goals.HasPolicies(img) {
		lines = append(lines, "Apache's controller does not enforce the stored policies: protected topics can be deleted, no limit "+
			"applies, and neither dead brokers nor full disks are handled automatically. "+
			"If you migrate to YAKt again, the policies apply again.")
	}

	commands := unthrottleCommands(img)
	if len(commands) > 0 {
		lines = append(lines, "Apache's controller finishes the balancer's moves, but leaves their throttles. "+
			"Once `kafka-reassign-partitions.sh --list` is empty, run:")
		lines = append(lines, commands...)
	}

	if commands = uncordonCommands(img); len(commands) > 0 {
		lines = append(lines, "Apache's controller does not lift the cordons of drained disks. Before you remove such a disk, run:")
		lines = append(lines, commands...)
	}
	return lines
}

// uncordonCommands returns the commands that take the balancer's cordons back. They keep what others have set.
func uncordonCommands(img *image.Image) (commands []string) {
	cordons := goals.Read(img).Cordons
	for b := range img.Brokers() {
		paths, _ := goals.Cordoned(img, b.ID)
		others := slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
			_, isOwn := cordons[stored.Disk{Broker: b.ID, Path: path}]
			return isOwn
		})
		if len(others) < len(paths) {
			commands = append(commands, configCommand(fmt.Sprint("brokers --entity-name ", b.ID), goals.CordonConfig, strings.Join(others, ",")))
		}
	}
	return commands
}

// unthrottleCommands returns the commands that take the balancer's throttles back. They keep what others have set.
func unthrottleCommands(img *image.Image) []string {
	state := goals.Read(img)

	// ownEntries has, by topic, the entries that the balancer has put into the list of throttled replicas.
	ownEntries := map[string][]string{}
	for partition, move := range state.Moves {
		t, exists := img.Topic(partition.Topic)
		if exists && move.Listed {
			ownEntries[t.Name] = append(ownEntries[t.Name], goals.Entry(partition.ID, move.Add))
		}
	}

	var commands []string
	for _, topic := range slices.Sorted(maps.Keys(ownEntries)) {
		isOwn := func(entry string) bool { return slices.Contains(ownEntries[topic], entry) }
		others := slices.DeleteFunc(goals.Throttled(img, topic), isOwn)
		entity := "topics --entity-name=" + shell.Word(topic)
		commands = append(commands, configCommand(entity, goals.ListConfig, strings.Join(others, ",")))
	}

	// A rate goes back to its earlier value, unless somebody else has changed it since the balancer has set it.
	restore := func(key string, throttle stored.Throttle) {
		if rate, isSet := img.Config(image.ConfigBroker, "", key); isSet && rate == throttle.Ours {
			commands = append(commands, configCommand("brokers --entity-default", key, throttle.Previous))
		}
	}
	restore(goals.RateConfig, state.Throttle)
	restore(goals.LocalRateConfig, state.LocalThrottle)
	return commands
}

// configCommand returns the command that sets a config, or deletes it if the value is empty. The value is put in brackets,
// since kafka-configs.sh would otherwise split a list at its commas.
func configCommand(entity, key, value string) string {
	change := "--delete-config " + key
	if value != "" {
		change = "--add-config " + shell.Word(key+"=["+value+"]")
	}
	return "kafka-configs.sh --bootstrap-server BROKER --alter --entity-type " + entity + " " + change
}
