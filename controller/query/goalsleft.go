package query

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
)

// GoalsLeft returns what an operator must know if Apache's controller continues from an image: lines
// of text, and then the commands that remove the balancer's throttles and no others.
func GoalsLeft(img *image.Image) (lines []string) {
	var names []string
	for _, g := range Goals(img) {
		names = append(names, g.String())
	}
	if names != nil {
		lines = append(lines, fmt.Sprintf("Apache's controller ignores the stored goals (%s), so drained and demoted "+
			"brokers get replicas and leaders again. After a take-over the goals are paused.", strings.Join(names, ", ")))
	}
	if goals.HasPolicies(img) {
		lines = append(lines, "Apache's controller does not enforce the stored policies: protected topics can be deleted, "+
			"no limit applies, and nothing is repaired or relieved. After a take-over they apply again.")
	}
	s := goals.Read(img)
	ours := map[string][]string{} // the entries in the list of each topic
	for at, m := range s.Moves {
		if t, exists := img.Topic(at.Topic); exists && m.Listed {
			ours[t.Name] = append(ours[t.Name], goals.Entry(at.ID, m.Add))
		}
	}
	var commands []string
	for _, topic := range slices.Sorted(maps.Keys(ours)) {
		others := slices.DeleteFunc(goals.Throttled(img, topic),
			func(entry string) bool { return slices.Contains(ours[topic], entry) })
		commands = append(commands,
			configCommand("topics --entity-name="+shellWord(topic), goals.ListConfig, strings.Join(others, ",")))
	}
	if rate, set := img.Config(image.ConfigBroker, "", goals.RateConfig); set && rate == s.Throttle.Ours {
		commands = append(commands, configCommand("brokers --entity-default", goals.RateConfig, s.Throttle.Previous))
	}
	if commands != nil {
		lines = append(lines, "Apache's controller finishes the balancer's moves, but leaves their throttles. "+
			"Once `kafka-reassign-partitions.sh --list` is empty, run:")
	}
	return append(lines, commands...)
}

// configCommand returns the command that sets a config, or deletes it if the value is empty.
func configCommand(entity, key, value string) string {
	change := "--delete-config " + key
	if value != "" {
		change = "--add-config " + shellWord(key+"=["+value+"]")
	}
	return "kafka-configs.sh --bootstrap-server BROKER --alter --entity-type " + entity + " " + change
}

func shellWord(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
