package httpapi

import (
	"iter"
	"net/http"
	"net/netip"
	"net/url"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/records"
)

// Changes need the permissions of the Kafka requests that they resemble, and the controller checks
// them. Reads are checked here: most routes need permission to describe the cluster. Responses
// leave out the topics and configs that the caller may not describe.

// Sender is what a connection has proved about its other end. With the credentials and headers of a
// request, it becomes the access.Caller of that request.
type Sender struct {
	Principal  string
	Controller bool    // it has proved to be a controller, and may forward requests of others
	Logins     *Logins // authenticates each request instead; nil: the Principal is authenticated
}

// senderKey is the key of a Sender in the context of its requests.
type senderKey struct{}

func senderOf(r *http.Request) Sender {
	if from, ok := r.Context().Value(senderKey{}).(Sender); ok {
		return from
	}
	return Sender{Principal: access.Anonymous} // a test without a connection
}

// callerOf returns the sender of a request. If another controller forwarded it, that is the client of
// the other controller.
func (s *Server) callerOf(r *http.Request) access.Caller {
	const maxAgent = 100
	agent := r.UserAgent()
	addr, _ := netip.ParseAddrPort(r.RemoteAddr) // always valid on a TCP connection
	sender := senderOf(r)
	from := access.Caller{
		Principal: sender.Principal,
		Host:      addr.Addr().Unmap().String(),
		Port:      addr.Port(),
		ClientID:  agent[:min(len(agent), maxAgent)],
		Listener:  "HTTP",
		Internal:  sender.Controller,
	}
	client, err := netip.ParseAddr(r.Header.Get("X-Forwarded-For"))
	if err != nil || r.Header.Get(forwardedByHeader) == "" {
		return from
	}
	if !sender.Controller {
		if !s.mayForward(from) {
			return from
		}
		from.ForwarderPrincipal = from.Principal
	}
	from.Forwarder, from.Host = from.Host, client.Unmap().String()
	from.Principal, from.Internal = forwardedPrincipal(r), false
	return from
}

// mayForward reports whether a sender may speak for others although it has not proved to be a
// controller. It needs the permission CLUSTER_ACTION, like a broker with an envelope. Without an
// authorizer everybody has that, so it must have come by a listener on which no controller can prove
// anything.
func (s *Server) mayForward(from access.Caller) bool {
	if s.config.Authorizer == nil {
		return from.Principal == access.Anonymous
	}
	return s.config.Authorizer.Allowed(s.config.Controller.Image(), from, access.ClusterAction, access.Cluster)
}

// forwardedPrincipal returns the client of the controller that forwarded a request. An older one
// does not send it.
func forwardedPrincipal(r *http.Request) string {
	principal, err := url.PathUnescape(r.Header.Get(forwardedForHeader))
	if err != nil || principal == "" {
		return access.Anonymous
	}
	return principal
}

// checkPermission returns a problem if the sender of a request lacks a permission.
func (s *Server) checkPermission(r *http.Request, op access.Operation, on access.Resource) *problem {
	v := s.viewerOf(r)
	if v.may(op, on) {
		return nil
	}
	s.config.Logger.Warn("request denied", "principal", v.caller.Principal, "host", v.caller.Host,
		"path", r.URL.Path, "operation", op, "resource", on)
	return permissionDenied(op, on)
}

func permissionDenied(op access.Operation, on access.Resource) *problem {
	denied := plan.Denied(access.Denial{Operation: op, Resource: on})
	return kafkaProblem(denied.Err, denied.Message)
}

// requireDescribe returns a handler that needs permission to describe the cluster.
func (s *Server) requireDescribe(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if p := s.checkPermission(r, access.Describe, access.Cluster); p != nil {
			writeProblem(w, p)
			return
		}
		serve(w, r)
	}
}

// viewer tells which parts of an image one caller may see.
type viewer struct {
	authorizer *access.Authorizer
	image      *image.Image
	caller     access.Caller
}

func (s *Server) viewerOf(r *http.Request) viewer {
	return viewer{s.config.Authorizer, s.config.Controller.Image(), s.callerOf(r)}
}

func (v viewer) may(op access.Operation, on access.Resource) bool {
	return v.authorizer.Allowed(v.image, v.caller, op, on)
}

// visibleTopics returns the visible ones of some topics.
func (v viewer) visibleTopics(all iter.Seq[*image.Topic]) iter.Seq[*image.Topic] {
	return filtered(all, func(t *image.Topic) bool { return v.seesTopic(t.Name) })
}

func (v viewer) seesTopic(name string) bool { return v.may(access.Describe, access.Topic(name)) }

// seesTopicID is topic for an id. The records of a deleted topic are only visible to callers that may
// describe all topics.
func (v viewer) seesTopicID(id records.UUID) bool {
	if t, ok := v.image.Topic(id); ok {
		return v.seesTopic(t.Name)
	}
	return v.seesTopic("")
}

func (v viewer) seesConfigs(kind int8, name string) bool {
	return v.may(access.DescribeConfigs, access.ConfigsOf(kind, name))
}

// visibleConfigs returns the configs that are set for a resource, without secrets. It returns nil if
// the caller may not describe them.
func (v viewer) visibleConfigs(img *image.Image, kind int8, name string) map[string]string {
	if !v.seesConfigs(kind, name) {
		return nil
	}
	set := map[string]string{}
	for key, value := range img.Configs(kind, name) {
		if !v.isBalancerState(&records.Config{ResourceType: kind, ResourceName: name, Name: key}) {
			set[key] = query.PublicConfig(kind, key, value)
		}
	}
	return set
}

// isBalancerState reports whether a config stores the balancer's state, which /v1/goals shows instead.
func (v viewer) isBalancerState(r *records.Config) bool {
	_, own := query.GoalOf(v.image, r)
	return own
}

// seesQuotas needs the permission of DescribeClientQuotas.
func (v viewer) seesQuotas() bool { return v.may(access.DescribeConfigs, access.Cluster) }

// seesToken needs a permission of DescribeDelegationToken.
func (v viewer) seesToken(t *records.DelegationToken) bool {
	return v.may(access.Describe, access.DelegationToken(t.TokenID)) ||
		v.may(access.DescribeTokens, access.User(t.Owner))
}

// visibleQuotas returns the quotas, or none if they are not visible.
func (v viewer) visibleQuotas(all iter.Seq[*image.Quota]) iter.Seq[*image.Quota] {
	if v.seesQuotas() {
		return all
	}
	return func(func(*image.Quota) bool) {}
}

// seesChange reports whether a change is visible. All see the ids of deleted topics.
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
	}
	return true
}
