package httpapi

// This file has GET /v1/acls/check, which says why a principal is allowed or denied. The authorizer that checks real requests
// decides, and this file only puts its decision into words.

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/lint"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
	"yakt/records"
)

// checkableOperations lacks ALL, which no request needs. The authorizer would allow it in spite of a denial of one operation.
var checkableOperations = namesFrom(access.Read)

// accessCheckParameters describes the parameters that parseAccessCheck reads.
func accessCheckParameters() []param {
	oneOf := func(names []string) rest.Schema { return rest.Schema{Type: rest.JSONTypes{"string"}, Enum: names} }
	return []param{
		{name: "principal", description: "The client's principal, such as User:alice.", schema: rest.NonEmptyStringSchema(), required: true},
		{name: "host", description: "The client's IP address. Without it, only the ACLs for all hosts count.", schema: rest.NonEmptyStringSchema()},
		{name: "operation", description: "What the client wants to do.", schema: oneOf(checkableOperations), required: true},
		{name: "resourceType", description: "The type of the resource.", schema: oneOf(aclResourceTypes.values), required: true},
		{name: "resourceName", description: "Its whole name. The cluster is called kafka-cluster.", schema: rest.StringSchema(), required: true},
	}
}

// accessCheck is a request to the authorizer.
type accessCheck struct {
	client    access.Caller
	operation access.Operation
	resource  access.Resource
}

// unknownHost is the host of a check that names none. Only the ACLs for all hosts match it.
const unknownHost = "*"

func parseAccessCheck(query url.Values) (accessCheck, *rest.Problem) {
	for _, p := range accessCheckParameters() {
		if p.required && !query.Has(p.name) {
			return accessCheck{}, rest.BadRequest("The parameter %s is missing; add it.", p.name)
		}
	}
	operation, badOperation := aclOperations.number(query.Get("operation"), checkableOperations)
	resourceType, badType := aclResourceTypes.number(query.Get("resourceType"), aclResourceTypes.values)
	host, badHost := nameParameter(query, "host")
	if p := cmp.Or(badOperation, badType, badHost); p != nil {
		return accessCheck{}, p
	}

	check := accessCheck{
		client:    access.Caller{Principal: query.Get("principal"), Host: valueOr(host, unknownHost)},
		operation: access.Operation(operation),
		resource:  access.Resource{Type: access.ResourceType(resourceType), Name: query.Get("resourceName")},
	}
	_, hostErr := netip.ParseAddr(check.client.Host)
	switch {
	case !strings.Contains(check.client.Principal, ":"):
		return accessCheck{}, rest.BadRequest("The principal %s has no type; write it as User:NAME.", rest.Quoted(check.client.Principal))
	case hostErr != nil && check.client.Host != unknownHost:
		return accessCheck{}, rest.BadRequest("The host %s is not an IP address; give the one that the brokers see.", rest.Quoted(check.client.Host))
	}
	return check, nil
}

// checkAccess answers whether a principal may do an operation on a resource.
func (s *Server) checkAccess(w http.ResponseWriter, r *http.Request) error {
	check, p := parseAccessCheck(r.URL.Query())
	if p != nil {
		return p
	}
	if err := s.checkMayListACLs(r); err != nil {
		return err
	}

	// A shadow lists the ACLs even without an authorizer, but would then allow everything.
	v := s.viewerOf(r)
	if v.authorizer == nil {
		return rest.KafkaProblem(kerr.SecurityDisabled, "This node lacks the settings of an authorizer; list the ACLs instead.")
	}
	security := s.aclSecurityFor(r.Context(), v)
	verdict := check.verdictFor(v)
	answer := explainVerdict(verdict, security.SeesSettings)
	answer.Offset = v.image.EndOffset()
	answer.Notes = slices.Concat(check.slips(), check.hostNotes(v.image), check.describeNotes(v, verdict))
	if !verdict.Own.Allowed {
		answer.Notes = append(answer.Notes, risks.OtherWays(check.operation, check.resource.Type)...)
	}
	runInTurn(func() {
		answer.Notes = append(answer.Notes, security.Bypasses(v.image, check.client, check.operation, check.resource)...)
	})
	answer.Notes = append(answer.Notes,
		"This is the controller's decision. A broker's own super.users and its default for resources without ACLs may differ.")
	rest.WriteJSON(w, http.StatusOK, answer)
	return nil
}

// verdictFor decides the check. It does not reveal who has a part in a delegation token that the viewer may not see.
func (c accessCheck) verdictFor(v viewer) access.Verdict {
	verdict := v.authorizer.Permits(v.image, c.client, c.operation, c.resource)
	isToken := c.resource.Type == access.DelegationTokenType
	if isToken && !v.authorizer.Permits(v.image, v.caller, access.Describe, c.resource).Allowed {
		return access.Verdict{Decision: verdict.Own, Own: verdict.Own}
	}
	return verdict
}

// explainVerdict returns a verdict with its reason.
func explainVerdict(verdict access.Verdict, seesSettings bool) api.AccessCheck {
	substitute := verdict.Substitute
	if substitute == (access.Permission{}) {
		answer := explainDecision(verdict.Decision, "The resource", seesSettings)
		answer.Substituted = verdict.Basis == access.ByOwnership
		return answer
	}

	resource := "the token's owner"
	if substitute.Resource == access.Cluster {
		resource = "the cluster"
	} else if substitute.Resource.Type == access.TopicType {
		resource = "some topic"
	}
	answer := explainDecision(verdict.Decision, "That resource", seesSettings)
	answer.Substituted = true
	overruled := "is enough"
	if verdict.Own.Basis == access.ByACL {
		overruled = "wins over the ACL " + risks.DescribeACL(verdict.Own.ACL)
	}
	answer.Explanation = fmt.Sprintf("%v on %s %s. %s", substitute.Operation, resource, overruled, answer.Explanation)
	return answer
}

// explainDecision returns a decision with its reason. subject names its resource at the beginning of a sentence.
func explainDecision(d access.Decision, subject string, seesSettings bool) api.AccessCheck {
	answer := api.AccessCheck{Allowed: d.Allowed, Reason: "SETTING"}
	switch {
	case d.Basis == access.ByOwnership:
		answer.Reason = "OWNER"
		answer.Explanation = "The principal needs no ACL for the tokens that it owns, has requested or renews."
	case d.Basis == access.ByACL:
		answer.Reason = "ACL"
		answer.ACL = new(toACLBinding(d.ACL))
		answer.Explanation = "The ACL " + risks.DescribeACL(d.ACL) + " decides."
	case d.Basis == access.ByOmission:
		answer.Reason = "NO_MATCHING_ACL"
		answer.Explanation = "The resource has ACLs, but none allows this operation for this principal and host."
	case !seesSettings:
		answer.Explanation = "A setting decides, not an ACL. You need DESCRIBE_CONFIGS on the cluster to see which."
	case d.Basis == access.ByTrust:
		answer.Setting = new("super.users")
		answer.Explanation = "The principal is in super.users, so no ACL applies to it."
	default:
		answer.Setting = new("allow.everyone.if.no.acl.found")
		answer.Explanation = fmt.Sprintf("%s has no ACL, and %s is %t.", subject, *answer.Setting, d.Allowed)
	}
	return answer
}

// slips says why no real request may look like this one. An ACL with the same slip would otherwise seem to work.
func (c accessCheck) slips() []string {
	asACL := &records.AccessControlEntry{
		ResourceType: int8(c.resource.Type),
		ResourceName: c.resource.Name,
		PatternType:  image.ACLLiteral,
		Principal:    c.client.Principal,
		Host:         unknownHost,
		Operation:    int8(c.operation),
	}
	slips := slices.Concat(lint.ACL(asACL), lint.Ambiguities(asACL))
	if c.resource.Name == "*" || c.client.Principal == "User:*" {
		slips = append(slips, "A * is checked as one name, so the ACLs for particular names were left out.")
	}
	if c.resource.Type == access.ClusterType && c.resource != access.Cluster {
		slips = append(slips, "Requests check only the cluster called "+access.Cluster.Name+".")
	}
	return slips
}

// hostNotes says whether a check without a host has left out any ACL.
func (c accessCheck) hostNotes(img *image.Image) []string {
	hasHosts := func(acls iter.Seq[*records.AccessControlEntry]) bool {
		for acl := range acls {
			if acl.Host != unknownHost {
				return true
			}
		}
		return false
	}

	const leftOut = " ACLs for particular hosts, which were left out; give the client's host."
	countsCluster := c.resource.Type == access.TopicType && c.operation.CoversAllTopics()
	countsOthers := c.operation == access.IdempotentWrite || c.resource.Type == access.DelegationTokenType
	switch {
	case c.client.Host != unknownHost:
		return nil
	case hasHosts(img.MatchingACLs(int8(c.resource.Type), c.resource.Name)):
		return []string{"The resource has" + leftOut}
	case countsCluster && hasHosts(img.MatchingACLs(int8(access.ClusterType), access.Cluster.Name)):
		return []string{"The cluster has" + leftOut}
	case countsOthers && hasHosts(img.ACLs()):
		return []string{"Other resources have" + leftOut}
	}
	return nil
}

// describeNotes says if an allowed operation fails in practice, because the client may not look the resource up.
func (c accessCheck) describeNotes(v viewer, verdict access.Verdict) []string {
	if !verdict.Allowed || !access.NeedsDescribe(c.operation, c.resource.Type) {
		return nil
	}
	describe := v.authorizer.Decide(v.image, c.client, access.Describe, c.resource)
	deletesAny := v.authorizer.DecideForAllTopics(v.image, c.client, c.operation).Allowed && c.resource.Type == access.TopicType
	if describe.Allowed || deletesAny {
		return nil
	}

	note := "The principal lacks DESCRIBE on the resource"
	if describe.Basis == access.ByACL {
		note += ", because of the ACL " + risks.DescribeACL(describe.ACL)
	}
	if c.resource.Type == access.TopicType && c.operation == access.Delete {
		return []string{note + ". So it can delete the topic only by its id."}
	}
	return []string{note + ". Producers, consumers and most tools look the resource up first, and then fail."}
}

// The next part finds out which brokers have no authorizer, for the responses that say who has access. It sends nothing to a broker.

// authorizersTimeout limits a standby's wait for the active controller. ACLs must stay readable without one.
const authorizersTimeout = 2 * time.Second

// brokersWithoutAuthorizer returns the sorted ids of the brokers that are known to enforce no ACLs.
func (s *Server) brokersWithoutAuthorizer(ctx context.Context) []int32 {
	if s.config.Admin != nil && s.config.Admin.Active() {
		return s.config.Admin.BrokersWithoutAuthorizer()
	}

	ctx, cancel := context.WithTimeout(ctx, authorizersTimeout)
	defer cancel()
	facts, _ := s.recentFacts(ctx) // After an error no broker is known.
	for _, member := range facts.Members {
		if member.ID == facts.LeaderID && member.Node != nil {
			return member.Node.BrokersWithoutAuthorizer
		}
	}
	return nil
}
