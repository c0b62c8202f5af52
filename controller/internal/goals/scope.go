package goals

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"yakt/controller/image"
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

var topicPattern = regexp.MustCompile(`^[\w.*?-]{1,249}$`)

// IsPattern reports whether a text is the name of a topic, or a pattern.
func IsPattern(text string) bool { return topicPattern.MatchString(text) }

// MatchesAny reports whether a pattern is valid, and matches a topic of an image.
func MatchesAny(img *image.Image, pattern string) bool {
	if _, exists := img.TopicByName(pattern); exists || !strings.ContainsAny(pattern, "*?") || !IsPattern(pattern) {
		return exists
	}
	for t := range img.Topics() {
		if Matches(pattern, t.Name) {
			return true
		}
	}
	return false
}
