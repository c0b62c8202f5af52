package report

// This file helps to show goals and their progress to people. It also hides the names of topics that a reader has no
// permission to know.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// Words returns the arguments and flags of the command that sets a goal.
func (g Goal) Words() (args, flags []string) {
	switch {
	case g.Broker != nil:
		args = []string{fmt.Sprint(*g.Broker)}
	case g.Topic != "":
		args = []string{g.Topic, fmt.Sprint(g.Replicas)}
	}

	if g.Dir != "" {
		flags = append(flags, "--dir="+g.Dir)
	}
	switch g.LocalMoves {
	case LocalMovesAccepted:
		flags = append(flags, "--accept-local-moves")
	case LocalMovesNever:
		flags = append(flags, "--other-brokers")
	}
	if g.Topics != "" {
		flags = append(flags, "--topics="+g.Topics)
	}
	if g.Except != "" {
		flags = append(flags, "--except="+g.Except)
	}
	return args, flags
}

// Command returns the name of the command that sets a goal of this kind.
func (k GoalKind) Command() string {
	if k == GoalDrainDir {
		return string(GoalDrain)
	}
	return string(k)
}

// UndoCommand returns the command that removes an operator's goal.
func (g Goal) UndoCommand() string {
	if g.Kind == GoalLogDirs {
		return "yakt reassign cancel --log-dirs"
	}

	// Of the flags, only the directory says which goal is meant.
	args, flags := Goal{Broker: g.Broker, Dir: g.Dir, Topic: g.Topic, Replicas: g.Replicas}.Words()
	return shell.Command(g.Kind.Command(), args, append(flags, "--undo")...)
}

// HowToEndDiskDrain says what an operator can do once a goal of the kind GoalDrainDir is reached.
func (g Goal) HowToEndDiskDrain() string {
	return fmt.Sprintf("The log directory %s of broker %d has no replicas. The drain ends when the broker starts without that disk; "+
		"to use the disk again, run `%s`.", g.Dir, *g.Broker, g.UndoCommand())
}

// String returns a goal as the command that sets it, without "yakt". A policy adds its name.
func (g Goal) String() string {
	if g.Kind == GoalLogDirs {
		return "reassign start (log_dirs)"
	}
	args, flags := g.Words()
	command := shell.Command(g.Kind.Command(), args, flags...)

	text := strings.TrimPrefix(command, "yakt ")
	if g.Policy != "" {
		text += " (by " + g.Policy + ")"
	}
	return text
}

// Done returns the part of the copying that is done, from 0 to 1, and says it in words. The part is that of the bytes if
// their number is known, and otherwise that of the replicas.
func (p *Progress) Done() (float64, string) {
	if p.Moves == 0 {
		return 0, "no replica to copy"
	}

	words := fmt.Sprintf("%d of %d replicas copied", p.Moves-p.MovesLeft, p.Moves)
	if !p.Sized || p.Bytes == 0 {
		partLeft := float64(p.MovesLeft) / float64(p.Moves)
		return 1 - partLeft, words
	}

	words += ", " + printed.Bytes(p.BytesLeft) + " left"
	partLeft := float64(p.BytesLeft) / float64(p.Bytes)
	return 1 - partLeft, words
}

// Slow returns the running moves that have a problem, but are not blocked by it.
func (p *Progress) Slow() (slow NamedPartitions) {
	for _, move := range p.Running {
		if move.Problem == "" {
			continue
		}
		named := NamedPartition{Topic: move.Topic, Partition: move.Partition, Reason: move.Problem}
		if slices.Contains(p.Blocked.First, named) {
			continue
		}

		slow.Count++
		slow.First = append(slow.First, named)
	}
	return slow
}

// Visible returns a copy that names only the topics that isVisible accepts. Its totals still count all.
// Its lists are copies too, and never nil.
func (p Progress) Visible(isVisible func(topic string) bool) Progress {
	p.Goals = append([]Goal{}, p.Goals...)
	for i := range p.Goals {
		g := &p.Goals[i]
		if g.Topic != "" && !isVisible(g.Topic) {
			g.Topic = ""
		}
		g.Topics = visiblePatterns(g.Topics, isVisible)
		g.Except = visiblePatterns(g.Except, isVisible)
	}

	running := append([]RunningMove{}, p.Running...)
	p.Running = slices.DeleteFunc(running, func(move RunningMove) bool { return !isVisible(move.Topic) })

	p.Blocked = p.Blocked.Visible(isVisible)
	return p
}

// visiblePatterns takes names and patterns of topics, separated by commas. It replaces those that could give a topic away
// with an ellipsis, and several of them in a row with a single one.
func visiblePatterns(patterns string, visible func(topic string) bool) string {
	all := strings.Split(patterns, ",")
	for i, pattern := range all {
		if pattern != "" && !visible(pattern) {
			all[i] = "..."
		}
	}
	return strings.Join(slices.Compact(all), ",")
}

// Visible returns a copy that names only the partitions of the topics that isVisible accepts. It still counts all.
func (n NamedPartitions) Visible(isVisible func(topic string) bool) NamedPartitions {
	named := append([]NamedPartition{}, n.First...)
	n.First = slices.DeleteFunc(named, func(p NamedPartition) bool { return !isVisible(p.Topic) })
	return n
}
