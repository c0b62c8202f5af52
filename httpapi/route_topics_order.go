package httpapi

// This file has the orders of /v1/topics. Each gives a topic a text by which it sorts, and which is also its cursor.

import (
	"fmt"
	"iter"
	"math"
	"net/http"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/httpapi/internal/rest"
)

// topicOrder is an order of the topics.
type topicOrder struct {
	// column is a value of the parameter sort, without its minus sign. reversed says that it had one.
	column   string
	reversed bool
	// ranking has the order by size. It is nil for any other column.
	ranking *ranking
}

// topicOrders has all values of the parameter sort. The first is the default.
var topicOrders = []string{"name", "-name", "partitions", "-partitions", "state", "-state", "size", "-size"}

// topicOrderParameter describes the parameter that parseTopicOrder reads.
func topicOrderParameter() param {
	return param{
		name: "sort",
		description: "The order: by name, by the number of partitions, by state with the worst first, or by sizeBytes. " +
			"A minus sign reverses it. A topic whose state or partitions change between two pages may be missed or repeated. " +
			"The order by size implies include=sizes, and has unknown sizes last. All its pages use the sizes of the first; " +
			"the status is 409 if the node no longer has them.",
		schema: rest.Schema{Type: rest.JSONTypes{"string"}, Enum: topicOrders},
	}
}

// parseTopicOrder returns the order in the query string of a request.
func parseTopicOrder(r *http.Request) (topicOrder, *rest.Problem) {
	query := r.URL.Query()
	if !query.Has("sort") {
		return topicOrder{column: topicOrders[0]}, nil
	}

	order := query.Get("sort")
	if !slices.Contains(topicOrders, order) {
		return topicOrder{}, rest.BadRequest("%s is not a valid sort order; use one of %s.", rest.Quoted(order), strings.Join(topicOrders, ", "))
	}
	column, reversed := strings.CutPrefix(order, "-")
	return topicOrder{column: column, reversed: reversed}, nil
}

// cursorOf returns the text by which a topic sorts. Topics of equal rank sort by name, in both directions.
func (o topicOrder) cursorOf(t *image.Topic, stateOf partitionStateFunc) string {
	var rank int
	switch o.column {
	case "size":
		return o.ranking.cursorOf(t.ID, t.Name)
	case "partitions":
		rank = t.NumPartitions()
	case "state":
		state, _ := topicState(t, stateOf)
		rank = slices.Index(health.AllStates[:], state)
	default:
		return t.Name
	}

	if o.reversed {
		rank = math.MaxInt32 - rank
	}
	return fmt.Sprintf("%010d.%s", rank, t.Name)
}

// compare orders two cursors.
func (o topicOrder) compare(a, b string) int {
	if o.column == "name" && o.reversed {
		return strings.Compare(b, a)
	}
	return strings.Compare(a, b)
}

// topicsAfter returns the topics that follow a cursor, if they are already sorted somewhere. Otherwise it returns nil.
func (o topicOrder) topicsAfter(img *image.Image, after string) iter.Seq[placedTopic] {
	switch {
	case o.column == "size":
		return o.ranking.topicsAfter(img, after)
	case o.column == "name" && !o.reversed:
		return mapped(topicsAfterName(img, after), func(t *image.Topic) placedTopic { return placedTopic{Topic: t, cursor: t.Name} })
	default:
		return nil
	}
}

// restOfRank returns the topics that follow a cursor and have its state or its number of partitions. Those sort by name, as the
// image does. It returns none for a first page, and for the other orders.
func (o topicOrder) restOfRank(img *image.Image, after string, stateOf partitionStateFunc) iter.Seq[placedTopic] {
	return func(yield func(placedTopic) bool) {
		rank, name, hasRank := strings.Cut(after, ".")
		if !hasRank || (o.column != "state" && o.column != "partitions") {
			return
		}
		prefix := rank + "."
		for t := range topicsAfterName(img, name) {
			cursor := o.cursorOf(t, stateOf)
			if strings.HasPrefix(cursor, prefix) && !yield(placedTopic{Topic: t, cursor: cursor}) {
				return
			}
		}
	}
}

// topicsAfterName returns the topics whose names sort after a given one.
func topicsAfterName(img *image.Image, name string) iter.Seq[*image.Topic] {
	return img.TopicsFrom(name + "\x00") // That is the first possible name after it.
}

// placedTopic is a topic with its cursor.
type placedTopic struct {
	*image.Topic
	cursor string
}

// keepFirst sorts some topics in place, and returns at most the first n.
func (o topicOrder) keepFirst(n int, topics []placedTopic) []placedTopic {
	slices.SortFunc(topics, func(a, b placedTopic) int { return o.compare(a.cursor, b.cursor) })
	return topics[:min(len(topics), n)]
}
