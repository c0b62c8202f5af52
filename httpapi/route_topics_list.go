package httpapi

// This file builds one page of GET /v1/topics. route_topics_states.go has its filters, and route_topics_order.go its orders.

import (
	"iter"
	"net/http"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
)

// topicListRequest has the parameters of the route.
type topicListRequest struct {
	pageRequest
	filter   topicFilter
	order    topicOrder
	included inclusion
	// totals says that the totals must cover all pages.
	totals bool
}

func parseTopicList(r *http.Request) (asked topicListRequest, p *rest.Problem) {
	if asked.pageRequest, p = parsePage(r); p != nil {
		return asked, p
	}
	if asked.filter, p = parseTopicFilter(r); p != nil {
		return asked, p
	}
	if asked.order, p = parseTopicOrder(r); p != nil {
		return asked, p
	}
	if asked.included, p = parseInclude(r, includeSizes, includeStored); p != nil {
		return asked, p
	}
	if asked.order.column == "size" {
		asked.included.sizes = true // The order alone reveals sizes, so it needs their permission.
	}
	asked.totals, p = booleanParameter(r.URL.Query(), "totals", true)
	return asked, p
}

// listTopics answers with one page of topics.
func (s *Server) listTopics(w http.ResponseWriter, r *http.Request) error {
	asked, p := parseTopicList(r)
	if p != nil {
		return p
	}
	if p := s.checkInclusion(r, asked.included, access.Cluster); p != nil {
		return p
	}

	var sizes *shownSizes
	switch {
	case asked.order.column == "size":
		asked.order.ranking, p = s.rankingFor(r, asked.after, asked.order.reversed)
		if p != nil {
			return p
		}
		sizes = asked.order.ranking.sizes
	case asked.included.sizes:
		sizes = s.askSizes(r, nil)
	}

	facts, err := s.factsForPage(r.Context(), asked.pageRequest)
	if err != nil {
		return err
	}
	v := s.viewerOf(r)
	stateOf := s.statesFor(r, v, facts, nil)
	if asked.filter.guarantees != nil {
		asked.filter.guaranteeOf = v.guaranteeStatuses(facts)
	}

	// A large cluster takes long to scan, so this waits for its share of the processors.
	var page api.TopicPage
	runInTurn(func() { page = v.topicPage(asked, stateOf, sizes) })
	rest.WriteJSON(w, http.StatusOK, page)
	return nil
}

// topicPage returns one page of the visible topics that match a search and a filter.
func (v viewer) topicPage(asked topicListRequest, stateOf partitionStateFunc, sizes *shownSizes) api.TopicPage {
	page := api.TopicPage{Page: api.Page{Offset: v.image.EndOffset()}}
	matches := func(t *image.Topic) bool {
		return asked.matches(t.Name) && v.seesTopic(t.Name) && asked.filter.selects(t, stateOf)
	}
	wanted := asked.limit + 1 // One topic beyond the limit tells cutPage that there is another page.
	var first []placedTopic

	listsAll := asked.search == "" && asked.filter.selectsAll() && v.authorizer.Trusts(v.caller)
	sorted := asked.order.topicsAfter(v.image, asked.after)
	if !asked.totals {
		// Most pages lie within one rank. Only the others need a look at all topics.
		sameRank := asked.order.restOfRank(v.image, asked.after, stateOf)
		first = takeFirst(wanted, filtered(sameRank, func(t placedTopic) bool { return matches(t.Topic) }))
	}
	switch {
	case len(first) == wanted:
	case sorted != nil && listsAll:
		// The image has the totals, so the page needs no look at the other topics.
		page.Total = v.image.NumTopics()
		page.TotalPartitions = v.image.NumPartitions()
		first = takeFirst(wanted, sorted)
	case sorted != nil && !asked.totals:
		first = takeFirst(wanted, filtered(sorted, func(t placedTopic) bool { return matches(t.Topic) }))
	default:
		// The totals need the name of each topic, and some filters and orders also need its partitions.
		first = nil
		for t := range filtered(v.image.Topics(), matches) {
			addToTotals(&page, t)
			cursor := asked.order.cursorOf(t, stateOf)
			if asked.after == "" || asked.order.compare(cursor, asked.after) > 0 {
				first = append(first, placedTopic{Topic: t, cursor: cursor})
			}
			if len(first) == 2*wanted { // A page needs no sorted copy of all topics.
				first = asked.order.keepFirst(wanted, first)
			}
		}
		first = asked.order.keepFirst(wanted, first)
	}

	first, page.Next = cutPage(first, asked.pageRequest, func(t placedTopic) string { return t.cursor })
	shown := make([]*image.Topic, len(first))
	page.Topics = make([]api.TopicSummary, len(first))
	for i, t := range first {
		shown[i] = t.Topic
		page.Topics[i].Topic = toTopic(t.Topic, stateOf, sizes)
		if asked.included.stored {
			page.Topics[i].Configs = v.configsField(t.Topic)
		}
		if asked.filter.guarantees != nil {
			page.Topics[i].GuaranteeStatus = asked.filter.guaranteeOf(t.Topic)
		}
	}
	page.SizesOrigin = sizes.originForTopics(v.image, shown...)

	if !asked.totals {
		page.Total, page.TotalPartitions = 0, 0
		for _, t := range shown {
			addToTotals(&page, t)
		}
	}
	return page
}

// configsField returns the configs that a topic sets, for include=configs.
func (v viewer) configsField(t *image.Topic) *api.ConfigsOrNull {
	configs := v.visibleConfigs(v.image, image.ConfigTopic, t.Name)
	if configs == nil {
		return new(api.ConfigsOrNull)
	}
	return new(&configs)
}

// addToTotals counts a topic.
func addToTotals(page *api.TopicPage, t *image.Topic) {
	page.Total++
	page.TotalPartitions += t.NumPartitions()
}

// takeFirst returns the first n topics, or all if there are fewer.
func takeFirst(n int, topics iter.Seq[placedTopic]) []placedTopic {
	first := make([]placedTopic, 0, n)
	for t := range topics {
		first = append(first, t)
		if len(first) == n {
			break
		}
	}
	return first
}
