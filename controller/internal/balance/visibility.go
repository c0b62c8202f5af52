package balance

// This file keeps the preview of a goal, and its refusals, from naming topics that the operator may not describe. The
// permissions on the cluster are enough to ask for a preview, and its plan covers all topics.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
)

// Permissions reports whether the operator has a permission.
type Permissions func(access.Operation, access.Resource) bool

// describe reports whether the operator may describe a topic.
func (may Permissions) describe(topic string) bool { return may(access.Describe, access.Topic(topic)) }

// partitionWords names a partition in a sentence, as in "partition orders-0".
func (may Permissions) partitionWords(p report.NamedPartition) string {
	if !may.describe(p.Topic) {
		return "a partition that you may not describe"
	}
	return fmt.Sprintf("partition %s-%d", p.Topic, p.Partition)
}

// listByConfig lists topics for a sentence about their configs. It only mentions that there are further ones.
func (may Permissions) listByConfig(topics []string) string {
	isHidden := func(topic string) bool {
		return !may.describe(topic) || !may(access.DescribeConfigs, access.Topic(topic))
	}
	visible := slices.DeleteFunc(slices.Clone(topics), isHidden)
	if len(visible) < len(topics) {
		visible = append(visible, "topics that you may not describe")
	}
	return workplan.JoinFirst(visible)
}

// checkPatterns refuses a rebalance with a name or pattern that matches no topic, because a misspelt exception would move
// what is to stay. Hidden topics do not count, or else the operator could find their names by trying patterns.
func (may Permissions) checkPatterns(img *image.Image, added []report.Goal) *plan.Refusal {
	for _, g := range added {
		for _, pattern := range scopePatterns(scopeOf(g)) {
			if !may.seesMatch(img, pattern) {
				return refuse(kerr.UnknownTopicOrPartition, "No topic matches %.300q; check the name, and your permission to "+
					"describe it. In a pattern, * matches any text and ? matches one character.", pattern)
			}
		}
	}
	return nil
}

// seesMatch reports whether a name or pattern matches a topic whose existence a request of Kafka would show the operator.
func (may Permissions) seesMatch(img *image.Image, pattern string) bool {
	sees := func(topic string) bool { return may.describe(topic) || may(access.AlterConfigs, access.Topic(topic)) }
	if !strings.ContainsAny(pattern, "*?") {
		_, exists := img.TopicByName(pattern)
		return exists && sees(pattern)
	}
	if !goals.IsPattern(pattern) {
		return false
	}

	for t := range img.Topics() {
		if goals.Matches(pattern, t.Name) && sees(t.Name) {
			return true
		}
	}
	return false
}

// checkListedMoves refuses a list of moves with a hidden topic. Without its rows, the list would pass for the whole plan.
func (may Permissions) checkListedMoves(moves []report.PartitionOrder) *plan.Refusal {
	for _, move := range moves {
		if !may.describe(move.Topic) {
			return refuse(kerr.TopicAuthorizationFailed,
				"To list the moves, you need the permission DESCRIBE on all topics that move; ask an administrator for an ACL.")
		}
	}
	return nil
}
