package query

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
)

// This file helps to show goals to people.

// Demoted returns the brokers that lead only where no other can. It is no fault that the partitions
// which prefer them have another leader.
func Demoted(img *image.Image) map[int32]bool { return goals.OfBrokers(img).Demote }

// GoalsContinued reports whether the goals are from before a restore, a recovery or a migration.
func GoalsContinued(img *image.Image) bool { return goals.Read(img).Continued(img) }

// String returns a goal as the command that sets it, without "yakt".
func (g Goal) String() string {
	switch {
	case g.Broker != nil:
		return fmt.Sprint(g.Kind, " ", *g.Broker)
	case g.Topic != "":
		return fmt.Sprint(g.Kind, " ", g.Topic, " ", g.Replicas)
	}
	return string(g.Kind)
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

// Visible returns a copy that names only some topics. Its totals still count all.
func (p Progress) Visible(topic func(string) bool) Progress {
	p.Goals = append([]Goal{}, p.Goals...)
	for i, g := range p.Goals {
		if g.Topic != "" && !topic(g.Topic) {
			p.Goals[i].Topic = ""
		}
	}
	p.Running = slices.DeleteFunc(append([]RunningMove{}, p.Running...), func(m RunningMove) bool { return !topic(m.Topic) })
	p.Blocked = p.Blocked.Visible(topic)
	return p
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
