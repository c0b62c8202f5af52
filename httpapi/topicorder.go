package httpapi

// This file has the orders of /v1/topics. Each gives a topic a text by which it sorts, and which is also its cursor.

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/httpapi/internal/health"
)

// topicOrder is a value of the parameter sort.
type topicOrder string

// topicOrders has all those values. The first is the default.
var topicOrders = []string{"name", "-name", "partitions", "-partitions", "state", "-state"}

// topicOrderParameter describes the parameter that parseTopicOrder reads.
func topicOrderParameter() param {
	return param{
		name: "sort",
		description: "The order: by name, by the number of partitions, or by state with the worst first. A minus sign reverses it. " +
			"A topic whose place changes between two pages may be missed or repeated.",
		schema: schema{Type: jsonTypes{"string"}, Enum: topicOrders},
	}
}

// parseTopicOrder returns the order in the query string of a request.
func parseTopicOrder(r *http.Request) (topicOrder, *problem) {
	query := r.URL.Query()
	if !query.Has("sort") {
		return topicOrder(topicOrders[0]), nil
	}

	order := query.Get("sort")
	if !slices.Contains(topicOrders, order) {
		return "", badRequest("%s is not a valid sort order; use one of %s.", quoted(order), strings.Join(topicOrders, ", "))
	}
	return topicOrder(order), nil
}

// cursorOf returns the text by which a topic sorts. Topics of equal rank sort by name, in both directions.
func (o topicOrder) cursorOf(t *image.Topic, stateOf partitionStateFunc) string {
	column, reversed := strings.CutPrefix(string(o), "-")
	var rank int
	switch column {
	case "partitions":
		rank = t.NumPartitions()
	case "state":
		state, _ := topicState(t, stateOf)
		rank = slices.Index(health.AllStates[:], state)
	default:
		return t.Name
	}

	if reversed {
		rank = math.MaxInt32 - rank
	}
	return fmt.Sprintf("%010d.%s", rank, t.Name)
}

// compare orders two cursors.
func (o topicOrder) compare(a, b string) int {
	if o == "-name" {
		return strings.Compare(b, a)
	}
	return strings.Compare(a, b)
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
