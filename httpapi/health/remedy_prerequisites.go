package health

// This file adds to a remedy what has to happen before its commands work. The table of sentences cannot know that,
// because it depends on the state of the cluster.

import (
	"regexp"
	"slices"

	"yakt/controller/report"
	"yakt/records"
)

// A prerequisite is a step without which the controller would refuse some commands, or they would do harm.
type prerequisite struct {
	// neededBy matches a text with such a command.
	neededBy *regexp.Regexp
	sentence string
}

var (
	resumeBalancer = prerequisite{
		neededBy: regexp.MustCompile("`yakt (drain|demote|rebalance|replicas) [^`]*--yes|`yakt goals --wait"),
		sentence: "The balancer is paused, so the following works only after you have reviewed `yakt goals` " +
			"and run `yakt goals --resume`.",
	}
	raiseVersionForELR = prerequisite{
		neededBy: regexp.MustCompile("`yakt features set [^`]*" + regexp.QuoteMeta(records.FeatureELRVersion)),
		sentence: "ELR needs metadata.version 4.0, so first run `yakt features set metadata.version=4.0 --yes`. " +
			"That cannot be undone, and rules out Kafka 3.9 for brokers and for a rollback.",
	}
)

// unmetPrerequisites returns the prerequisites that the cluster lacks. A later one may be needed by an earlier one.
func (c *cluster) unmetPrerequisites() []prerequisite {
	var unmet []prerequisite
	if c.active.Goals != nil && c.active.Goals.State == report.GoalsPaused {
		unmet = append(unmet, resumeBalancer)
	}

	if !c.img.MetadataVersion().HasELR() {
		unmet = append(unmet, raiseVersionForELR)
	}
	if advice := c.adviceBeforeELR(); advice != "" {
		unmet = append(unmet, prerequisite{neededBy: enablesELR, sentence: advice})
	}
	return unmet
}

// withPrerequisites returns the sentences of a remedy, with each prerequisite before the first one that needs it.
func (r remedy) withPrerequisites(sentences []string) []string {
	for _, p := range r.prerequisites {
		if first := slices.IndexFunc(sentences, p.neededBy.MatchString); first >= 0 {
			sentences = slices.Insert(sentences, first, p.sentence)
		}
	}
	return sentences
}
