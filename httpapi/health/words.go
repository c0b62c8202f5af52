package health

// This file builds the parts of English sentences that summaries, reasons and remedies share.

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
)

// maxNamed limits the items that one sentence lists, so that it stays readable in a large cluster.
const maxNamed = 10

// nameAll names some nodes together, as in "broker 1" or "brokers 1, 2 and 3".
func nameAll(noun string, ids []int32) string {
	return english.PluralWord(len(ids), noun, "") + " " + listIDs(ids, "and")
}

// nameAny names some nodes as alternatives, as in "broker 1, 2 or 3".
func nameAny(noun string, ids []int32) string {
	return noun + " " + listIDs(ids, "or")
}

// listIDs is series for the ids of nodes.
func listIDs(ids []int32, conjunction string) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = strconv.Itoa(int(id))
	}
	return series(words, conjunction)
}

// series returns a list such as "a, b and c". It only counts the words after the first maxNamed.
func series(words []string, conjunction string) string {
	if more := len(words) - maxNamed; more > 0 {
		words = append(words[:maxNamed:maxNamed], fmt.Sprintf("%d more", more))
	}
	return english.WordSeries(words, conjunction)
}

// atMost returns the first n elements of a list, or all of them if it has fewer.
func atMost[T any](n int, list []T) []T { return list[:min(len(list), n)] }

// capitalized returns a text with its first letter in upper case. The text must not be empty.
func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// asClause turns a sentence into a part of another one: it gets a small first letter, and loses its full stop.
func asClause(sentence string) string {
	text := strings.ToLower(sentence[:1]) + sentence[1:]
	return strings.TrimSuffix(text, ".")
}

// timeText returns a time as all answers show it: in UTC, to the second.
func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// partitionName returns the name that Kafka's tools give a partition, such as "orders-3".
func partitionName(topic string, id int32) string { return fmt.Sprintf("%s-%d", topic, id) }
