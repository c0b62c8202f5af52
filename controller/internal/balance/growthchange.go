package balance

// This file has what an operator's change of the goals means for the replication factors that nobody has chosen (growth.go):
// a choice ends their growth, a pause holds it back, and a drain can lower them again.

import (
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records/collections"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// growthChangeOf returns what a valid change does to the stored growth, apart from lowerFactors. before has the goals without the change.
func growthChangeOf(img *image.Image, before goals.State, change report.GoalChange) (growth goals.GrowthChange) {
	for _, g := range slices.Concat(change.Undo, change.Add) {
		if g.Kind != report.GoalReplicas {
			continue
		}
		t, _ := img.TopicByName(g.Topic)
		if stored.AutoFactors.Of(t.ID).Exists(img) {
			collections.Put(&growth.Factors, t.ID, stored.AutoFactor{})
		}
	}

	// Growth that waits has no goal that could keep the pause.
	if change.Pause != nil && (!*change.Pause || before.TopicsLackingReplicas(img) > 0) {
		growth.Pause = change.Pause
	}
	return growth
}

// mayFallBelowMinISR reports whether a topic may have fewer replicas than its min.insync.replicas, because nobody has chosen
// either number. The topic was created like that, and brokers lower the minimum to the number of replicas.
func mayFallBelowMinISR(img *image.Image, s goals.State, t *image.Topic) bool {
	_, isAutomatic := s.AutoFactor(img, t)
	return isAutomatic && minisr.HoldsBelow(img, t) > 0
}

// lowerableTopics returns the real brokers that remain after the drains of a state, and the topics that need more only because
// of a factor that nobody has chosen.
func lowerableTopics(c *Cluster, s goals.State) (topics []*image.Topic, remaining []int32) {
	for b := range c.Image.Brokers() {
		if !b.Manual() && !s.Drain[b.ID] {
			remaining = append(remaining, b.ID)
		}
	}
	if len(remaining) == 0 {
		return nil, nil
	}

	for id := range stored.AutoFactors.Subjects(c.Image) {
		t, exists := c.Image.Topic(id)
		if !exists {
			continue
		}
		f, isAutomatic := s.AutoFactor(c.Image, t)
		_, most := s.ReplicaRange(t)
		if !isAutomatic || max(f.Replicas, most) <= len(remaining) {
			continue
		}
		if min(most, len(remaining)) >= c.MinISROf(t, remaining...).Needed || mayFallBelowMinISR(c.Image, s, t) {
			topics = append(topics, t)
		}
	}
	return topics, remaining
}

// lowerFactors gives each of lowerableTopics the goal that fits the remaining brokers, unless the same change chooses its factor.
// It returns their names, and a warning.
func lowerFactors(c *Cluster, s *goals.State, growth *goals.GrowthChange) (names, notes []string) {
	topics, remaining := lowerableTopics(c, *s)
	for _, t := range topics {
		if _, isChosen := growth.Factors[t.ID]; isChosen {
			continue
		}
		f, _ := stored.AutoFactors.Of(t.ID).Get(c.Image)
		_, most := s.ReplicaRange(t)
		factor := min(most, len(remaining))
		collections.Put(&s.Factors, t.ID, factor)
		collections.Put(&growth.Factors, t.ID, f.With(factor))
		names = append(names, t.Name)
	}
	if len(names) == 0 {
		return nil, nil
	}

	cost := "With two replicas, writes with acks=all can fail while either is down."
	if len(remaining) == 1 {
		cost = "With one replica, the loss of a disk loses acknowledged messages."
	}
	return names, []string{fmt.Sprintf("The replication factor of %s falls to %d, until %d brokers can take replicas again. %s",
		printed.Amount(len(names), "topic"), len(remaining), goals.SafeFactor, cost)}
}

// offerToLower returns the sentence that offers lowerFactors to a drain which cannot finish without it, or "".
func offerToLower(c *Cluster, s goals.State, change report.GoalChange) string {
	var drained []string
	for _, g := range change.Add {
		if g.Kind == report.GoalDrain {
			drained = append(drained, fmt.Sprint(*g.Broker))
		}
	}
	if len(drained) == 0 {
		return ""
	}
	topics, remaining := lowerableTopics(c, s)
	if len(topics) == 0 {
		return ""
	}
	return fmt.Sprintf(" Nobody has chosen the replication factor of %s; to lower it to %d for the drain, run `%s`.",
		printed.Amount(len(topics), "topic"), len(remaining), shell.Command("drain", drained, "--lower-replicas", "--yes"))
}
