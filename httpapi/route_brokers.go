package httpapi

// This file has the routes of /v1/brokers: list, read and unregister. The state that they show for a broker comes from
// the metadata alone; /v1/health says whether it really serves. The numbers of replicas and leaders cover only the
// topics that the caller may describe.

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/effective"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

// brokerRoutes returns the routes of /v1/brokers.
func (s *Server) brokerRoutes() []route {
	idInPath := []param{{name: "id", description: "The id of the broker.", schema: brokerIDSchema()}}
	cursor := rest.Schema{Type: rest.JSONTypes{"string"}, Pattern: "^[0-9]*$"}
	paging := pageParameters("Only brokers with this id, or with this text in their rack or a host.", cursor)
	return []route{{
		method:        "GET",
		pattern:       "/v1/brokers",
		summary:       "List brokers",
		description:   "The list has all registered brokers, including fenced brokers, sorted by id.",
		parameters:    append(paging, includeParameter(includeSizes)),
		needsDescribe: true,
		read:          s.listBrokers,
		responses:     jsonOf[api.BrokerPage](),
	}, {
		method:        "GET",
		pattern:       "/v1/brokers/{id}",
		summary:       "Read a broker with its directories and configs",
		parameters:    slices.Concat(idInPath, []param{includeParameter(includeSizes, includeConfigs)}),
		needsDescribe: true,
		read:          s.readBroker,
		responses:     jsonOf[api.BrokerDetail](),
	}, {
		method:  "DELETE",
		pattern: "/v1/brokers/{id}",
		summary: "Unregister a broker that will not return",
		description: "It needs the permission Alter on the cluster. The status is 409 while the broker runs, " +
			"or while one of its partitions has no other in-sync replica.",
		parameters: idInPath,
		change:     changeBy(s.retireBroker),
	}, {
		method:  "POST",
		pattern: "/v1/brokers/{id}/resume-queries",
		summary: "Resume the controller's queries to a broker",
		description: "It needs the permission Alter on the cluster, and clears the check BROKER_QUERIES_SUSPENDED. " +
			"If a disk of the broker still hangs, the queries block two more of its request handlers.",
		parameters: idInPath,
		change:     changeBy(s.resumeQueries),
	}}
}

// toBrokerSummary returns a broker without its numbers of replicas and leaders.
func toBrokerSummary(b *image.Broker) api.BrokerSummary {
	listeners := []api.Listener{}
	for _, e := range b.EndPoints {
		listeners = append(listeners, api.Listener{
			Name:             e.Name,
			Host:             e.Host,
			Port:             e.Port,
			SecurityProtocol: securityProtocolName(e.SecurityProtocol),
		})
	}
	return api.BrokerSummary{BrokerID: b.ID, State: brokerState(b), Dummy: b.Manual(), Rack: b.Rack, Endpoints: listeners}
}

// brokerState returns the word for the state of a broker's registration.
func brokerState(b *image.Broker) string {
	switch {
	case b.Fenced:
		return "fenced"
	case b.InControlledShutdown:
		return "stopping"
	default:
		return "active"
	}
}

// securityProtocolName returns Kafka's name for the number of a security protocol. A later Kafka may have more of
// them, so an unknown one is shown as its number.
func securityProtocolName(number int16) string {
	known := number >= 0 && int(number) < len(plan.SecurityProtocols)
	if !known {
		return strconv.Itoa(int(number))
	}
	return plan.SecurityProtocols[number]
}

// brokerSummaries returns some brokers, with their numbers of replicas and leaders in the visible topics.
func (v viewer) brokerSummaries(brokers ...*image.Broker) []api.BrokerSummary {
	summaries := make([]api.BrokerSummary, len(brokers))
	byID := map[int32]*api.BrokerSummary{}
	for i, b := range brokers {
		summaries[i] = toBrokerSummary(b)
		byID[b.ID] = &summaries[i]
	}

	markGoals(v.image, byID)

	// The image's counts suffice, unless the caller lacks a topic or a replica may be on a failed disk.
	allInSync := v.image.NumShortISRs() == 0 && v.image.NumLeaderless() == 0
	if allInSync && v.authorizer.Trusts(v.caller) {
		for id, summary := range byID {
			summary.NumReplicas, _ = v.image.NumReplicas(id)
			summary.NumLeaders = v.image.NumLed(id)
		}
		return summaries
	}

	// A large cluster takes long to scan, so this waits for its share of the processors.
	runInTurn(func() { v.countReplicas(byID) })
	return summaries
}

// markGoals notes in the summaries which brokers are draining or demoted, and by whom.
func markGoals(img *image.Image, byID map[int32]*api.BrokerSummary) {
	goals := report.Goals(img)
	if d := report.AutomaticDemotionIn(img); d != nil {
		goals = append(goals, report.Goal{Kind: report.GoalDemote, Broker: &d.Broker, Policy: d.Policy})
	}

	for _, goal := range goals {
		if goal.Broker == nil || byID[*goal.Broker] == nil {
			continue
		}
		summary := byID[*goal.Broker]
		author := cmp.Or(goal.Policy, "operator")
		switch goal.Kind {
		case report.GoalDrain:
			summary.Draining = true
			summary.DrainingBy = append(summary.DrainingBy, author)
		case report.GoalDemote:
			summary.Demoted = true
			summary.DemotedBy = append(summary.DemotedBy, author)
		}
	}
}

// isOnFailedDisk reports whether the metadata has the replica of a broker in a directory that the broker lacks.
func isOnFailedDisk(img *image.Image, p *image.Partition, broker int32) bool {
	b, registered := img.Broker(broker)
	dir, _ := p.Directory(broker)
	return registered && !b.HasOnlineDir(dir)
}

// countReplicas adds the replicas and the leaders of all visible topics to the summaries of their brokers, and records the
// failed disks that they show.
func (v viewer) countReplicas(byID map[int32]*api.BrokerSummary) {
	// The partitions come topic by topic, so the permission is checked only once for each topic.
	var checkedTopic *image.Topic
	var visible bool
	// A partition without a leader keeps naming the old directory of a replica whose disk was replaced.
	hasNewDisk := report.BrokersWithNewReplicas(v.image)

	v.image.EachPartition(func(t *image.Topic, _ int32, p *image.Partition) (goOn bool) {
		if t != checkedTopic {
			checkedTopic = t
			visible = v.seesTopic(t.Name)
		}
		if !visible {
			return true
		}

		mayBeOffline := len(p.ISR) < len(p.Replicas) || !p.HasLeader()
		for _, id := range p.Replicas {
			summary := byID[id]
			if summary == nil {
				continue
			}
			summary.NumReplicas++
			if mayBeOffline && !hasNewDisk[id] && isOnFailedDisk(v.image, p, id) {
				summary.DiskFailed = true
			}
			if id == p.Leader {
				summary.NumLeaders++
			}
		}
		return true
	})
}

// listBrokers answers with one page of the brokers that match a search.
func (s *Server) listBrokers(w http.ResponseWriter, r *http.Request) error {
	asked, failure := parsePage(r)
	if failure != nil {
		return failure
	}
	afterID, failure := parseBrokerCursor(asked.after)
	if failure != nil {
		return failure
	}

	included, failure := parseInclude(r, includeSizes) // The route's own permission covers the sizes.
	if failure != nil {
		return failure
	}

	var sizes *shownSizes
	if included.sizes {
		sizes = s.askSizes(r, nil)
	}
	v := s.viewerOf(r)
	matches := slices.Collect(filtered(v.image.Brokers(), asked.matchesBroker))

	// The totals cover the matches on all pages.
	page := api.BrokerPage{Page: api.Page{Offset: v.image.EndOffset(), Total: len(matches)}}
	for _, summary := range v.brokerSummaries(matches...) {
		page.TotalReplicas += summary.NumReplicas
		page.TotalLeaders += summary.NumLeaders
		if int64(summary.BrokerID) > afterID {
			page.Brokers = append(page.Brokers, summary)
		}
	}

	cursorOf := func(b api.BrokerSummary) string { return idText(b.BrokerID) }
	page.Brokers, page.Next = cutPage(page.Brokers, asked, cursorOf)

	s.markFailedDisks(r, page.Brokers)
	var shown []int32
	for i, b := range page.Brokers {
		page.Brokers[i].DiskBytes = sizes.ofBroker(b.BrokerID)
		shown = append(shown, b.BrokerID)
	}
	page.SizesOrigin = sizes.originForBrokers(v.image, shown)
	rest.WriteJSON(w, http.StatusOK, page)
	return nil
}

// parseBrokerCursor returns the id after which a page of brokers begins. Without a cursor, that is below all ids.
func parseBrokerCursor(cursor string) (int64, *rest.Problem) {
	if cursor == "" {
		return -1, nil
	}

	afterID, ok := parseDigits(cursor)
	if !ok {
		return 0, rest.BadRequest("The parameter after must be the field next of the previous page, not %s.", rest.Quoted(cursor))
	}
	return afterID, nil
}

// matchesBroker reports whether the search finds a broker, by its id, its rack or one of its hosts.
func (p pageRequest) matchesBroker(b *image.Broker) bool {
	if p.search == "" {
		return true
	}

	// A number is compared only with ids. Otherwise 1 would find each broker in 10.0.0.0/8.
	if id, ok := parseDigits(p.search); ok {
		return id == int64(b.ID)
	}

	if b.Rack != nil && p.matches(*b.Rack) {
		return true
	}
	return slices.ContainsFunc(b.EndPoints, func(e records.Endpoint) bool { return p.matches(e.Host) })
}

// idText returns the id of a broker in decimal digits.
func idText(id int32) string { return strconv.Itoa(int(id)) }

// readBroker answers with one broker, its directories and its dynamic configs.
func (s *Server) readBroker(w http.ResponseWriter, r *http.Request) error {
	included, failure := parseInclude(r, includeSizes, includeConfigs)
	if failure != nil {
		return failure
	}
	if failure := s.checkInclusion(r, included, access.Cluster); failure != nil {
		return failure
	}
	v := s.viewerOf(r)
	broker, failure := brokerNamed(v.image, pathParameter(r, "id"))
	if failure != nil {
		return failure
	}

	summaries := v.brokerSummaries(broker)
	s.markFailedDisks(r, summaries)
	detail := api.BrokerDetail{
		BrokerSummary:   summaries[0],
		Offset:          v.image.EndOffset(),
		BrokerEpoch:     broker.Epoch,
		IncarnationID:   broker.IncarnationID,
		Features:        toFeatureRanges(broker.Features),
		LogDirs:         orEmpty(broker.LogDirs),
		CordonedLogDirs: broker.CordonedLogDirs,
		Configs:         v.visibleConfigs(v.image, image.ConfigBroker, idText(broker.ID)),
	}
	if included.sizes {
		sizes := s.askBrokerSize(r, broker.ID)
		detail.DiskBytes = sizes.ofBroker(broker.ID)
		detail.SizesOrigin = sizes.originForBrokers(v.image, []int32{broker.ID})
	}
	if included.configs {
		answers, whyUnknown := s.askConfigs(r, v, []int32{broker.ID})
		detail.AppliedConfigs = api.AppliedConfigs{EffectiveConfigs: effective.OfBroker(v.image, broker.ID, answers), WhyConfigsUnknown: whyUnknown}
	}
	rest.WriteJSON(w, http.StatusOK, detail)
	return nil
}

// retireBroker unregisters a broker that will not return. The controller checks the permission, and refuses while the
// broker may be running or may have the only good copy of a partition.
func (s *Server) retireBroker(r *changeRequest, _ noBody) (api.RetiredBroker, error) {
	id, failure := parseBrokerID(pathParameter(r.Request, "id"))
	if failure != nil {
		return api.RetiredBroker{}, failure
	}

	response, err := s.config.Admin.Run(r.ctx, r.caller, plan.Retirement(id))
	if err != nil {
		return api.RetiredBroker{}, err
	}
	if response.Refusal != nil {
		return api.RetiredBroker{}, retirementProblem(response.Refusal)
	}

	// The registration is gone, but its id is enough to count the replicas that the operator still has to move.
	summary := s.viewerOf(r.Request).brokerSummaries(&image.Broker{ID: id})[0]
	return api.RetiredBroker{BrokerID: id, NumReplicas: summary.NumReplicas, Offset: response.Offset}, nil
}

// retirementProblem returns the response if the controller refuses to unregister a broker.
func retirementProblem(refusal *plan.Refusal) *rest.Problem {
	if refusal.Err != kerr.PolicyViolation {
		return rest.KafkaProblem(refusal.Err, refusal.Message)
	}

	// This error usually gets the status 400. But the request is valid; only the cluster's state is in the way.
	p := rest.NewProblem(http.StatusConflict, "%s", refusal.Message)
	p.Name = refusal.Err.Message
	return p
}
