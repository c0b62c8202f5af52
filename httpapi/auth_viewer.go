package httpapi

// This file decides which parts of the metadata a response may show to its caller. Each part needs the permission of
// the Kafka request that describes it, so that HTTP is no way around the ACLs.

import (
	"iter"
	"net/http"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/controller/report"
	"yakt/records"
)

// viewer tells which parts of the metadata one caller may see.
type viewer struct {
	// authorizer applies the ACLs. If it is nil, the caller sees everything.
	authorizer *access.Authorizer
	// image is the state of the metadata whose ACLs count. Many routes also answer from it.
	image *image.Image
	// caller is the one whose permissions count.
	caller access.Caller
}

// viewerOf returns the viewer for the caller of a request, with this node's newest committed image.
func (s *Server) viewerOf(r *http.Request) viewer {
	return viewer{
		authorizer: s.config.Authorizer,
		image:      s.config.Controller.Image(),
		caller:     s.callerOf(r),
	}
}

// may reports whether the caller has a permission.
func (v viewer) may(op access.Operation, on access.Resource) bool {
	return v.authorizer.Allowed(v.image, v.caller, op, on)
}

// seesTopic reports whether the caller may describe a topic.
func (v viewer) seesTopic(name string) bool { return v.may(access.Describe, access.Topic(name)) }

// anyOtherTopic is a name that no topic has. The permission for it is the one that a caller has on topics in
// general, as opposed to those that an ACL names.
const anyOtherTopic = ""

// seesTopicID is seesTopic for an id. The name of a deleted topic is no longer known, so its records are only visible
// to callers that may describe all topics.
func (v viewer) seesTopicID(id records.UUID) bool {
	if t, ok := v.image.Topic(id); ok {
		return v.seesTopic(t.Name)
	}
	return v.seesTopic(anyOtherTopic)
}

// visibleTopics returns those of some topics that the caller may describe.
func (v viewer) visibleTopics(all iter.Seq[*image.Topic]) iter.Seq[*image.Topic] {
	return filtered(all, func(t *image.Topic) bool { return v.seesTopic(t.Name) })
}

// seesConfigs reports whether the caller may describe the configs of a resource, such as a topic or a broker.
func (v viewer) seesConfigs(resourceType int8, name string) bool {
	return v.may(access.DescribeConfigs, access.ConfigsOf(resourceType, name))
}

// visibleConfigs returns the configs that img has for a resource, with the values of secrets redacted. It returns
// nil if the caller may not describe them.
func (v viewer) visibleConfigs(img *image.Image, resourceType int8, name string) map[string]string {
	if !v.seesConfigs(resourceType, name) {
		return nil
	}

	configs := map[string]string{}
	for key, value := range img.Configs(resourceType, name) {
		record := records.Config{ResourceType: resourceType, ResourceName: name, Name: key}
		if !v.isBalancerState(&record) {
			configs[key] = query.PublicConfig(resourceType, key, value)
		}
	}
	return configs
}

// isBalancerState reports whether a config record is no real config, but stores the balancer's state. Responses leave
// such records out, and /v1/goals shows that state instead.
func (v viewer) isBalancerState(r *records.Config) bool {
	_, ofBalancer := report.GoalOf(v.image, r)
	return ofBalancer
}

// seesQuotas reports whether the caller has the permission that Kafka's DescribeClientQuotas needs.
func (v viewer) seesQuotas() bool { return v.may(access.DescribeConfigs, access.Cluster) }

// visibleQuotas returns all quotas if the caller may see quotas, and none otherwise.
func (v viewer) visibleQuotas(all iter.Seq[*image.Quota]) iter.Seq[*image.Quota] {
	if v.seesQuotas() {
		return all
	}
	none := func(func(*image.Quota) bool) {}
	return none
}

// seesToken reports whether the caller has a permission by which Kafka's DescribeDelegationToken shows a token.
func (v viewer) seesToken(t *records.DelegationToken) bool {
	return v.may(access.Describe, access.DelegationToken(t.TokenID)) ||
		v.may(access.DescribeTokens, access.User(t.Owner))
}

// seesChange reports whether the caller may see a record of the log. Records of other types than those below need no
// more than the permission of the route. So all callers see the ids of deleted topics.
func (v viewer) seesChange(c controller.Change) bool {
	switch r := c.Record.(type) {
	case *records.Topic:
		return v.seesTopic(r.Name)
	case *records.Partition:
		return v.seesTopicID(r.TopicID)
	case *records.PartitionChange:
		return v.seesTopicID(r.TopicID)
	case *records.ClearELR:
		return v.seesTopic(r.TopicName)
	case *records.Config:
		return v.seesConfigs(r.ResourceType, r.ResourceName) && !v.isBalancerState(r)
	case *records.ClientQuota:
		return v.seesQuotas()
	case *records.DelegationToken:
		return v.seesToken(r)
	default:
		return true
	}
}
