package httpapi

// This file decides which events of the history a caller may see, and which parts of them. An event needs the
// permission of the Kafka request that describes its object, so that the history is no way around the ACLs. The
// present ACLs count, not those at the time of the event.
//
// A stream of events outlives the check at its start. So the viewer remembers the permissions that it has relied on,
// and the stream ends when one of them is revoked.

import (
	"net/http"
	"slices"

	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/httpapi/internal/rest"
)

// maxRemembered limits the permissions that an eventViewer remembers. The loss of a further one does not end a stream,
// but still hides the events that need it, because each event is checked.
const maxRemembered = 64

// permission is an operation on a resource. access.Denial has exactly these two fields; nothing is denied here.
type permission = access.Denial

// eventViewer tells which events one caller may see.
type eventViewer struct {
	viewer
	// seesCluster says that the caller may describe the cluster.
	seesCluster bool
	// granted has the first maxRemembered permissions that the caller has needed and had.
	granted []permission
}

// eventViewerOf returns the eventViewer for the caller of a request.
func (s *Server) eventViewerOf(r *http.Request) *eventViewer {
	v := &eventViewer{viewer: s.viewerOf(r)}
	v.seesCluster = v.mayAndRemember(access.Describe, access.Cluster)
	return v
}

// mayAndRemember reports whether the caller has a permission, and remembers the permission if so.
func (v *eventViewer) mayAndRemember(op access.Operation, on access.Resource) bool {
	// Such a caller needs no ACL, so there is nothing to revoke.
	if v.authorizer.Trusts(v.caller) {
		return true
	}
	if !v.may(op, on) {
		return false
	}

	needed := permission{Operation: op, Resource: on}
	if len(v.granted) < maxRemembered && !slices.Contains(v.granted, needed) {
		v.granted = append(v.granted, needed)
	}
	return true
}

// authorizeQuery restricts a query to what the caller may see. It returns a problem if the caller may not use one of
// its filters, or could see no event at all.
func (v *eventViewer) authorizeQuery(query *events.Query) *rest.Problem {
	query.Show = v.redactAndAllow
	// An event about many topics needs permission on the cluster. Other callers get one event for each topic instead.
	query.ByTopic = !v.seesCluster

	if query.Topic != "" && !v.mayAndRemember(access.Describe, access.Topic(query.Topic)) {
		return permissionDenied(access.Describe, access.Topic(query.Topic))
	}
	if v.seesCluster {
		return nil
	}

	// The authors of events are hidden from this caller, and a filter by principal would reveal them.
	if query.Principal != "" {
		return permissionDenied(access.Describe, access.Cluster)
	}
	if query.Topic == "" {
		seesAnyTopic := v.rememberTopicPermissions()
		if !seesAnyTopic {
			return permissionDenied(access.Describe, access.Cluster)
		}
	}
	return nil
}

// rememberTopicPermissions remembers the caller's permissions to describe topics: those that its ACLs name, and all
// others. It reports whether the caller has any.
func (v *eventViewer) rememberTopicPermissions() (seesAnyTopic bool) {
	seesAnyTopic = v.mayAndRemember(access.Describe, access.Topic(anyOtherTopic))

	// The loop goes on after the first find, so that each permission is remembered.
	for acl := range v.image.ACLs() {
		forCaller := acl.Principal == v.caller.Principal || acl.Principal == "User:*"
		onTopic := access.ResourceType(acl.ResourceType) == access.TopicType
		if !forCaller || !onTopic {
			continue
		}
		if v.mayAndRemember(access.Describe, access.Topic(acl.ResourceName)) {
			seesAnyTopic = true
		}
	}
	return seesAnyTopic
}

// redactAndAllow removes the parts of an event that the caller may not see, and reports whether it may see the rest.
// It implements events.Query.Show.
func (v *eventViewer) redactAndAllow(event *events.Event) bool {
	v.redact(event)
	return v.allow(event)
}

// redact removes the parts of an event that need more permissions than the event itself.
func (v *eventViewer) redact(event *events.Event) {
	// Who has asked for a change is only for those who may describe the cluster.
	if !v.seesCluster {
		event.Principal = ""
		event.ClientID = ""
		event.Address = ""
		event.ForwardedBy = ""
	}

	// The values of these events are the configs of the topic.
	createsOrDeletesTopic := event.Type == events.TopicCreated || event.Type == events.TopicDeleted
	hasConfigs := createsOrDeletesTopic && len(event.Values) > 0
	if hasConfigs && !v.mayAndRemember(access.DescribeConfigs, access.Topic(event.Topic)) {
		event.Values = nil
	}
}

// allow reports whether the caller may see an event, and remembers the permissions that this takes.
func (v *eventViewer) allow(event *events.Event) bool {
	switch event.Type {
	case events.TopicConfigured:
		topic := access.Topic(event.Topic)
		return v.mayAndRemember(access.Describe, topic) && v.mayAndRemember(access.DescribeConfigs, topic)
	case events.PolicyChanged:
		return v.seesCluster && !slices.ContainsFunc(event.Values, v.revealsHiddenTopic)
	case events.GroupConfigured:
		return v.mayAndRemember(access.DescribeConfigs, access.Group(event.Name))
	case events.BrokerConfigured, events.MetricsConfigured, events.QuotaChanged:
		return v.mayAndRemember(access.DescribeConfigs, access.Cluster)
	case events.TokenChanged:
		return v.seesCluster && v.mayAndRemember(access.DescribeTokens, access.User(event.Name))
	}

	// Any other event is about one topic, or else about the cluster.
	if event.Topic != "" {
		return v.mayAndRemember(access.Describe, access.Topic(event.Topic))
	}
	return v.seesCluster
}

// revealsHiddenTopic reports whether a changed policy names a topic that the caller may not describe. Only
// protections and exemptions name topics.
func (v *eventViewer) revealsHiddenTopic(policy events.Value) bool {
	if policy.Name != "protect" && policy.Name != "exempt" {
		return false
	}

	// After has the name or pattern if it was added, and Before if it was removed.
	var pattern string
	switch {
	case policy.After != nil:
		pattern = *policy.After
	case policy.Before != nil:
		pattern = *policy.Before
	}
	return !v.mayAndRemember(access.Describe, access.Topic(pattern))
}
