package goals

// This file matches topics against the names and patterns that operators write, for a rebalance or a protection.
// In a pattern, * stands for any text and ? for one character.

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
)

// InScope reports whether a topic belongs to the scope of a rebalance.
func InScope(s stored.Scope, topic string) bool {
	if s.Topics != "" && !Matches(s.Topics, topic) {
		return false
	}
	return s.Except == "" || !Matches(s.Except, topic)
}

// Matches reports whether one of some patterns, which are separated by commas, matches a topic.
func Matches(patterns, topic string) bool {
	return slices.ContainsFunc(strings.Split(patterns, ","), func(pattern string) bool {
		matches, _ := path.Match(pattern, topic) // Only valid patterns are stored.
		return matches
	})
}

// topicPattern has the characters that Kafka allows in the name of a topic, and the two wildcards.
var topicPattern = regexp.MustCompile(`^[\w.*?-]+$`)

// maxLength is the length that Kafka allows for that name. In topicPattern, it would slow each start of the program.
const maxLength = 249

// IsPattern reports whether a text is the name of a topic, or a pattern.
func IsPattern(text string) bool { return len(text) <= maxLength && topicPattern.MatchString(text) }

// MatchesAny reports whether a pattern is valid, and matches a topic of an image.
func MatchesAny(img *image.Image, pattern string) bool {
	if _, exists := img.TopicByName(pattern); exists {
		return true
	}

	hasWildcard := strings.ContainsAny(pattern, "*?")
	if !hasWildcard || !IsPattern(pattern) {
		return false
	}
	for t := range img.Topics() {
		if Matches(pattern, t.Name) {
			return true
		}
	}
	return false
}
