package health

// This file adds to a remedy what has to happen before its commands work. The table of sentences cannot know that,
// because it depends on the state of the cluster.

import (
	"regexp"
	"slices"

	"yakt/controller/query"
)

// storesGoal matches a text with a command that gives the balancer a new goal.
var storesGoal = regexp.MustCompile("`yakt (drain|demote|rebalance|replicas) [^`]*--yes")

// pausedBalancerSentence precedes a command that the paused balancer would refuse.
const pausedBalancerSentence = "The balancer is paused, so the following works only after you have reviewed `yakt goals` " +
	"and run `yakt goals --resume`."

func (c *cluster) isBalancerPaused() bool {
	return c.active.Goals != nil && c.active.Goals.State == query.GoalsPaused
}

// withPrerequisites returns the sentences of a remedy, with each prerequisite before the first one that needs it.
func (r remedy) withPrerequisites(sentences []string) []string {
	if !r.balancerIsPaused {
		return sentences
	}
	first := slices.IndexFunc(sentences, storesGoal.MatchString)
	if first < 0 {
		return sentences
	}
	return slices.Insert(sentences, first, pausedBalancerSentence)
}
