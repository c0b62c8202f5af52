package health

// This file adds to a remedy what has to happen before its commands work. The table of sentences cannot know that,
// because it depends on the state of the cluster.

import (
	"regexp"
	"strings"

	"yakt/controller/query"
)

// storesGoal matches a text with a command that gives the balancer a new goal.
var storesGoal = regexp.MustCompile("`yakt (drain|demote|rebalance|replicas) [^`]*--yes")

// pausedBalancerHint ends a remedy whose command the paused balancer would refuse.
const pausedBalancerHint = "The balancer is paused, and refuses a new goal. First review its goals with `yakt goals`, " +
	"and undo them or run `yakt goals --resume`."

// withPrerequisites returns a remedy that also says what its commands need in the present state.
func (c *cluster) withPrerequisites(fix remedy) remedy {
	isPaused := c.active.Goals != nil && c.active.Goals.State == query.GoalsPaused
	if !isPaused {
		return fix
	}
	if _, text := fix.stepsAndText(); storesGoal.MatchString(text) {
		fix.hint = strings.TrimSpace(fix.hint + " " + pausedBalancerHint)
	}
	return fix
}
