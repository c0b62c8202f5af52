package httpapi

// This file gathers the facts by which package guarantee judges a change. A verdict follows from a topic's configs and replicas,
// so a preview has only the topics of which the caller may read both.

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/health"
	"yakt/httpapi/health/guarantee"
	"yakt/httpapi/risks"
	"yakt/records"
)

// seesGuarantee reports whether the caller may learn the verdict on a topic.
func (v viewer) seesGuarantee(topic string) bool {
	return v.seesConfigs(image.ConfigTopic, topic) && v.seesTopic(topic)
}

// seesAllGuarantees reports whether that is certain for any topic, without a look at each.
func (v viewer) seesAllGuarantees() bool {
	if v.authorizer.Trusts(v.caller) {
		return true
	}

	// An ACL for all topics outranks the default, which ends for a topic with its first ACL. Only a denial outranks that ACL.
	for _, op := range []access.Operation{access.Describe, access.DescribeConfigs} {
		decision := v.authorizer.Decide(v.image, v.caller, op, access.Topic(anyOtherTopic))
		if !decision.Allowed || (decision.Basis != access.ByACL && v.image.HasACLs()) {
			return false
		}
	}
	for acl := range v.image.ACLs() {
		isDenial := acl.ResourceType == int8(kmsg.ACLResourceTypeTopic) && acl.PermissionType == int8(kmsg.ACLPermissionTypeDeny)
		if isDenial && !v.seesGuarantee(acl.ResourceName) { // A pattern matches its own name.
			return false
		}
	}
	return true
}

// seesClusterConditions reports whether the caller may learn which setting or broker keeps a topic out of the guarantee.
func (v viewer) seesClusterConditions() bool {
	return v.may(access.Describe, access.Cluster) && v.may(access.DescribeConfigs, access.Cluster)
}

// guaranteeOf returns the verdict on a topic, or nil if the caller may not learn it.
func (v viewer) guaranteeOf(topic *image.Topic, facts health.Facts) *guarantee.Report {
	if !v.seesGuarantee(topic.Name) {
		return nil
	}
	judge := guarantee.NewJudge(v.image, health.GuaranteeFacts(facts))
	return new(judge.Report(topic, v.seesClusterConditions()))
}

// guaranteeFacts returns what the controllers know. If they cannot be asked in time, the metadata alone decides.
func (s *Server) guaranteeFacts(ctx context.Context) guarantee.Facts {
	facts, _ := s.recentFacts(ctx)
	return health.GuaranteeFacts(facts)
}

// hiddenGuarantee stands in for the verdicts that the caller may not learn, whatever they are.
var hiddenGuarantee = risks.Unchecked("the durability guarantee for some topics", "that needs DESCRIBE and DESCRIBE_CONFIGS on them")

// guaranteeRecords returns the records for those edits of a config resource on which the guarantee depends.
func guaranteeRecords(kind int8, resource string, edits map[string]*string) (recs []records.Record) {
	for name, value := range edits {
		if guarantee.DependsOn(name) {
			recs = append(recs, &records.Config{ResourceType: kind, ResourceName: resource, Name: name, Value: value})
		}
	}
	return recs
}

// topicGuaranteeRisks judges a validated change of a topic.
func (s *Server) topicGuaranteeRisks(ctx context.Context, v viewer, topic *image.Topic, change plan.TopicChange) []risks.Risk {
	recs := guaranteeRecords(image.ConfigTopic, topic.Name, change.Configs)
	switch {
	case recs != nil && !v.seesGuarantee(topic.Name):
		return []risks.Risk{hiddenGuarantee}
	case recs == nil && (change.NumPartitions == nil || !v.seesGuarantee(topic.Name)):
		return nil
	}

	facts := s.guaranteeFacts(ctx)
	before := guarantee.NewJudge(v.image, facts).Topic(topic)
	if before.Status() == guarantee.Outside {
		return nil
	}
	if v.uncoversBrokerConfig(topic.Name, change.Configs) {
		return []risks.Risk{risks.Unchecked("the durability guarantee for topic "+topic.Name,
			"the value that applies instead needs DESCRIBE_CONFIGS on the cluster")}
	}

	judge := guarantee.NewJudge(v.image.With(recs), facts)
	after := judge.Topic(topic)
	if change.NumPartitions != nil && int(*change.NumPartitions) > topic.NumPartitions() && v.seesClusterConditions() {
		after.Verdict = judge.AfterNewPartitions(after)
	}
	departures := guarantee.Departures{SeesCluster: v.seesClusterConditions()}
	departures.Compare(topic.Name, before.Verdict, after.Verdict)
	return departures.Risks()
}

// uncoversBrokerConfig reports whether the verdict after some edits of a topic would reveal a default that the caller may not read.
func (v viewer) uncoversBrokerConfig(topic string, edits map[string]*string) bool {
	for name, value := range edits {
		if _, isSet := v.image.Config(image.ConfigTopic, topic, name); isSet && value == nil && guarantee.DependsOn(name) {
			return !v.seesConfigs(image.ConfigBroker, allBrokers)
		}
	}
	return false
}

// brokerGuaranteeRisks judges a validated change of the configs of one node, or of all brokers.
func (s *Server) brokerGuaranteeRisks(ctx context.Context, v viewer, resource string, edits map[string]*string) []risks.Risk {
	recs := guaranteeRecords(image.ConfigBroker, resource, edits)
	if recs == nil {
		return nil
	}
	return v.departuresOfAll(v.image.With(recs), s.guaranteeFacts(ctx))
}

// departuresOfAll compares the verdicts on all topics with those in a changed image.
func (v viewer) departuresOfAll(changed *image.Image, facts guarantee.Facts) []risks.Risk {
	return v.departuresOf(v.image.Topics(), changed, facts)
}

// departuresOf is departuresOfAll for some topics.
func (v viewer) departuresOf(topics iter.Seq[*image.Topic], changed *image.Image, facts guarantee.Facts) []risks.Risk {
	before, after := guarantee.NewJudge(v.image, facts), guarantee.NewJudge(changed, facts)
	departures := guarantee.Departures{SeesCluster: v.seesClusterConditions()}
	seesAll := v.seesAllGuarantees()

	// Without Describe on the cluster, a caller must not even learn whether there are other topics.
	mayMissTopics := !seesAll && !v.may(access.Describe, access.Cluster)
	runInTurn(func() {
		for topic := range topics {
			if seesAll || v.seesGuarantee(topic.Name) {
				departures.Compare(topic.Name, before.Topic(topic).Verdict, after.Topic(topic).Verdict)
			} else {
				mayMissTopics = true
			}
		}
	})

	if mayMissTopics {
		return append(departures.Risks(), hiddenGuarantee)
	}
	return departures.Risks()
}

// aclGuaranteeRisks judges a validated change of ACLs, which can keep the controllers from reading the logs of some topics.
func (s *Server) aclGuaranteeRisks(ctx context.Context, v viewer, change risks.ACLChange) []risks.Risk {
	var topics []*image.Topic
	runInTurn(func() { topics = topicsMatching(v.image, slices.Concat(change.Created, change.Deleted)) })
	if len(topics) == 0 {
		return nil
	}

	// A super user's first ACL always leaves a doubt, until the next check has seen that the brokers exempt it.
	isDoubt := func(risk risks.Risk) bool { return risk.Code != risks.GuaranteeLost && risk != hiddenGuarantee }
	return slices.DeleteFunc(v.departuresOf(slices.Values(topics), change.After, s.guaranteeFacts(ctx)), isDoubt)
}

// topicsMatching returns the topics to which any of some ACLs applies, sorted by name.
func topicsMatching(img *image.Image, acls []*records.AccessControlEntry) []*image.Topic {
	matching := map[*image.Topic]bool{}
	prefixes := map[string]bool{}
	for _, acl := range acls {
		switch {
		case access.ResourceType(acl.ResourceType) != access.TopicType:
		case acl.PatternType == image.ACLPrefixed:
			prefixes[acl.ResourceName] = true
		case acl.ResourceName == "*":
			return slices.Collect(img.Topics())
		default:
			if topic, exists := img.TopicByName(acl.ResourceName); exists {
				matching[topic] = true
			}
		}
	}

	for prefix := range prefixes {
		for topic := range img.TopicsFrom(prefix) {
			if !strings.HasPrefix(topic.Name, prefix) {
				break
			}
			matching[topic] = true
		}
	}
	return slices.SortedFunc(maps.Keys(matching), func(a, b *image.Topic) int { return strings.Compare(a.Name, b.Name) })
}

// featureGuaranteeRisks judges all records of a validated change of features, which can include configs.
func (s *Server) featureGuaranteeRisks(r *changeRequest, preview controller.Preview) []risks.Risk {
	v := s.viewerBefore(r, preview)
	changed := preview.After()
	switch {
	case changed.ELREnabled() == v.image.ELREnabled():
		return nil
	case !changed.ELREnabled():
		return v.departuresOfAll(changed, s.guaranteeFacts(r.ctx))
	case !v.seesConfigs(image.ConfigBroker, allBrokers):
		return []risks.Risk{risks.Unchecked("the min.insync.replicas that enabling ELR stores for all brokers",
			"that needs DESCRIBE_CONFIGS on the cluster")}
	}
	return guarantee.RisksOfEnablingELR(v.image, changed, s.guaranteeFacts(r.ctx))
}

// newTopicGuaranteeRisks judges a validated creation. The replication factor is not positive if the caller may not read the configs.
func (s *Server) newTopicGuaranteeRisks(r *changeRequest, body createTopicBody, replicationFactor int16) []risks.Risk {
	if replicationFactor <= 0 {
		return nil
	}
	v := s.viewerOf(r.Request)
	judge := guarantee.NewJudge(v.image, guarantee.Facts{}) // The metadata has all that the request can change.
	seesDefaults := v.seesConfigs(image.ConfigBroker, allBrokers)
	return slices.Concat(judge.RisksOfNewTopic(body.Name, body.Configs, int32(replicationFactor), seesDefaults),
		judge.RisksOfNoSpare(body.Name, body.Configs, int32(replicationFactor), seesDefaults))
}

// moveGuaranteeRisks judges new lists of replicas for some partitions.
func (v viewer) moveGuaranteeRisks(judge *guarantee.Judge, orders []report.PartitionOrder) []risks.Risk {
	targets := map[string][][]int32{}
	for _, order := range orders {
		targets[order.Topic] = append(targets[order.Topic], order.Replicas)
	}

	departures := guarantee.Departures{SeesCluster: v.seesClusterConditions()}
	var unchecked []risks.Risk
	for _, name := range slices.Sorted(maps.Keys(targets)) {
		if !v.seesGuarantee(name) {
			unchecked = []risks.Risk{hiddenGuarantee}
		} else if topic, exists := v.image.TopicByName(name); exists {
			before := judge.Topic(topic)
			departures.Compare(name, before.Verdict, judge.AfterMoves(before, targets[name]))
		}
	}
	return append(departures.Risks(), unchecked...)
}

// judgeOf returns the judge for the image of a viewer.
func (s *Server) judgeOf(ctx context.Context, v viewer) *guarantee.Judge {
	return guarantee.NewJudge(v.image, s.guaranteeFacts(ctx))
}

// reassignmentGuaranteeRisks judges a validated plan.
func (s *Server) reassignmentGuaranteeRisks(r *changeRequest, entries []api.Assignment) []risks.Risk {
	var orders []report.PartitionOrder
	for _, a := range entries {
		orders = append(orders, report.PartitionOrder{Topic: a.Topic, Partition: a.Partition, Replicas: a.Replicas})
	}
	v := s.viewerOf(r.Request)
	return v.moveGuaranteeRisks(s.judgeOf(r.ctx, v), orders)
}

// cancellationGuaranteeRisks judges the cancellations that the controller would accept.
func (s *Server) cancellationGuaranteeRisks(r *changeRequest, selected []image.Place, refusals []refusedCancellation) []risks.Risk {
	isRefused := map[image.Place]bool{}
	for _, refusal := range refusals {
		isRefused[refusal.at] = true
	}

	v := s.viewerOf(r.Request)
	var visible []image.Place
	var unchecked []risks.Risk
	for _, at := range selected {
		if !v.seesGuarantee(at.Topic) {
			unchecked = []risks.Risk{hiddenGuarantee}
		} else if !isRefused[at] {
			visible = append(visible, at)
		}
	}
	return append(s.judgeOf(r.ctx, v).RisksOfCancelling(visible), unchecked...)
}

// changeGoalsWithGuarantee is ChangeGoals with a note on the topics that the planned moves take out of the guarantee. The
// balancer keeps each replication factor at min.insync.replicas or above, so only a move to an unfit broker does that.
func (s *Server) changeGoalsWithGuarantee(r *changeRequest, change report.GoalChange) (report.Preview, *plan.Refusal, error) {
	if len(change.Add) == 0 {
		return s.config.Admin.ChangeGoals(r.ctx, r.caller, change)
	}
	v := s.viewerOf(r.Request) // After a stored change, the first moves may be in the image.
	judge := s.judgeOf(r.ctx, v)
	if !judge.HasFindingsOnBrokers() {
		return s.config.Admin.ChangeGoals(r.ctx, r.caller, change)
	}

	withMoves := change
	withMoves.ListMoves = true
	preview, refusal, err := s.config.Admin.ChangeGoals(r.ctx, r.caller, withMoves)
	for _, risk := range v.moveGuaranteeRisks(judge, preview.Assignments) {
		preview.Notes = append(preview.Notes, strings.ToUpper(risk.Message[:1])+risk.Message[1:]+".")
	}
	if !change.ListMoves {
		preview.Assignments = nil
	}
	return preview, refusal, err
}
