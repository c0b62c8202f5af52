package query

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/shell"
)

// This file helps to show goals to people.

// Demoted returns the brokers that lead only where no other can. It is no fault that the partitions
// which prefer them have another leader.
func Demoted(img *image.Image) map[int32]bool { return goals.OfBrokers(img).Demote }

// GoalsContinued reports whether the goals are from before a restore, a recovery or a migration.
func GoalsContinued(img *image.Image) bool { return goals.Read(img).Continued(img) }

// Command returns a command of yakt for a shell, whatever its arguments contain. Pass a flag with a value
// as one text, such as "--rate=1MiB".
func Command(name string, args []string, flags ...string) string {
	return shell.Command(name, args, flags...)
}

// ShellWord quotes a text for a shell, if that is necessary.
func ShellWord(text string) string { return shell.Word(text) }

// Words returns the arguments and flags of the command that sets a goal.
func (g Goal) Words() (args, flags []string) {
	switch {
	case g.Broker != nil:
		args = []string{fmt.Sprint(*g.Broker)}
	case g.Topic != "":
		args = []string{g.Topic, fmt.Sprint(g.Replicas)}
	}
	if g.Topics != "" {
		flags = append(flags, "--topics="+g.Topics)
	}
	if g.Except != "" {
		flags = append(flags, "--except="+g.Except)
	}
	return args, flags
}

// String returns a goal as the command that sets it, without "yakt". A policy adds its name.
func (g Goal) String() string {
	args, flags := g.Words()
	text := strings.TrimPrefix(Command(string(g.Kind), args, flags...), "yakt ")
	if g.Policy != "" {
		text += " (by " + g.Policy + ")"
	}
	return text
}

// Done returns the part of the copying that is done, from 0 to 1, and says it in words.
func (p *Progress) Done() (float64, string) {
	if p.Moves == 0 {
		return 0, "no replica to copy"
	}
	words := fmt.Sprintf("%d of %d replicas copied", p.Moves-p.MovesLeft, p.Moves)
	if !p.Sized || p.Bytes == 0 {
		return 1 - float64(p.MovesLeft)/float64(p.Moves), words
	}
	return 1 - float64(p.BytesLeft)/float64(p.Bytes), words + ", " + BytesText(p.BytesLeft) + " left"
}

// Slow returns the running moves that have a problem, but are not blocked by it.
func (p *Progress) Slow() (slow NamedPartitions) {
	for _, m := range p.Running {
		if named := (NamedPartition{m.Topic, m.Partition, m.Problem}); m.Problem != "" && !slices.Contains(p.Blocked.First, named) {
			slow.Count, slow.First = slow.Count+1, append(slow.First, named)
		}
	}
	return slow
}

// Visible returns a copy that names only some topics. Its totals still count all.
func (p Progress) Visible(topic func(string) bool) Progress {
	p.Goals = append([]Goal{}, p.Goals...)
	for i, g := range p.Goals {
		if g.Topic != "" && !topic(g.Topic) {
			p.Goals[i].Topic = ""
		}
		p.Goals[i].Topics, p.Goals[i].Except = visiblePatterns(g.Topics, topic), visiblePatterns(g.Except, topic)
	}
	p.Running = slices.DeleteFunc(append([]RunningMove{}, p.Running...), func(m RunningMove) bool { return !topic(m.Topic) })
	p.Blocked = p.Blocked.Visible(topic)
	return p
}

// visiblePatterns replaces the patterns that could give a topic away with an ellipsis.
func visiblePatterns(patterns string, topic func(string) bool) string {
	all := strings.Split(patterns, ",")
	for i, pattern := range all {
		if pattern != "" && !topic(pattern) {
			all[i] = "..."
		}
	}
	return strings.Join(slices.Compact(all), ",")
}

// Visible returns a copy that names only the partitions of some topics.
func (n NamedPartitions) Visible(topic func(string) bool) NamedPartitions {
	n.First = slices.DeleteFunc(append([]NamedPartition{}, n.First...), func(p NamedPartition) bool { return !topic(p.Topic) })
	return n
}

// BytesText returns a size such as "1.5 GiB".
func BytesText(bytes int64) string {
	n, units := float64(bytes), []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	for ; n >= 1024; n /= 1024 {
		units = units[1:]
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", n), ".0") + " " + units[0]
}

// WithoutRack returns the brokers that have no rack although others have one. Drained ones do not count.
func WithoutRack(img *image.Image, drained map[int32]bool) (ids []int32) {
	racks := false
	for b := range img.Brokers() {
		switch {
		case drained[b.ID]:
		case b.Rack == nil || *b.Rack == "":
			ids = append(ids, b.ID)
		default:
			racks = true
		}
	}
	if !racks {
		return nil
	}
	return ids
}

// Drained returns the brokers that are to give up their replicas.
func Drained(img *image.Image) map[int32]bool { return goals.OfBrokers(img).Drain }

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
			configCommand("topics --entity-name="+singleQuoted(topic), goals.ListConfig, strings.Join(others, ",")))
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
		change = "--add-config " + singleQuoted(key+"=["+value+"]")
	}
	return "kafka-configs.sh --bootstrap-server BROKER --alter --entity-type " + entity + " " + change
}

func singleQuoted(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
