package goals

import (
	"path"
	"slices"
	"strings"
)

// Scope limits a rebalance to some topics. Each field has names or patterns with * and ?, separated by
// commas. The zero value covers all topics.
type Scope struct{ Topics, Except string }

// Covers reports whether a topic belongs to the scope.
func (s Scope) Covers(topic string) bool {
	return (s.Topics == "" || Matches(s.Topics, topic)) && (s.Except == "" || !Matches(s.Except, topic))
}

// Matches reports whether one of some patterns matches a topic.
func Matches(patterns, topic string) bool {
	return slices.ContainsFunc(strings.Split(patterns, ","), func(pattern string) bool {
		matches, _ := path.Match(pattern, topic) // only valid ones are stored
		return matches
	})
}
