package httpapi

// This file has GET /v1/acls/check, which says why a principal is allowed or denied. The authorizer that checks real requests
// decides, and this file only puts its decision into words.

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/internal/lint"
	"yakt/httpapi/risks"
	"yakt/records"
)

// checkableOperations lacks ALL, which no request needs. The authorizer would allow it in spite of a denial of one operation.
var checkableOperations = namesFrom(access.Read)

// accessCheckParameters describes the parameters that parseAccessCheck reads.
func accessCheckParameters() []param {
	oneOf := func(names []string) schema { return schema{Type: jsonTypes{"string"}, Enum: names} }
	return []param{
		{name: "principal", description: "The client's principal, such as User:alice.", schema: nonEmptyStringSchema(), required: true},
		{name: "host", description: "The client's IP address. Without it, only the ACLs for all hosts count.", schema: nonEmptyStringSchema()},
		{name: "operation", description: "What the client wants to do.", schema: oneOf(checkableOperations), required: true},
		{name: "resourceType", description: "The type of the resource.", schema: oneOf(aclResourceTypes.values), required: true},
		{name: "resourceName", description: "Its whole name. The cluster is called kafka-cluster.", schema: stringSchema(), required: true},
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

func parseAccessCheck(query url.Values) (accessCheck, *problem) {
	for _, p := range accessCheckParameters() {
		if p.required && !query.Has(p.name) {
			return accessCheck{}, badRequest("The parameter %s is missing; add it.", p.name)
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
		return accessCheck{}, badRequest("The principal %s has no type; write it as User:NAME.", quoted(check.client.Principal))
	case hostErr != nil && check.client.Host != unknownHost:
		return accessCheck{}, badRequest("The host %s is not an IP address; give the one that the brokers see.", quoted(check.client.Host))
	}
	return check, nil
}

// accessCheckJSON is the response to GET /v1/acls/check.
type accessCheckJSON struct {
	Offset      int64           `json:"offset" doc:"The response shows the metadata up to this offset."`
	Allowed     bool            `json:"allowed" doc:"The decision of this node's authorizer."`
	Reason      string          `json:"reason" enum:"ACL,NO_MATCHING_ACL,SETTING" doc:"What decides. NO_MATCHING_ACL means that the resource has only other ACLs."`
	ACL         *aclBindingJSON `json:"acl" doc:"With the reason ACL, one of the ACLs that decide."`
	Setting     *string         `json:"setting" doc:"With the reason SETTING, its key. Null if the caller lacks DescribeConfigs on the cluster."`
	Explanation string          `json:"explanation" doc:"The reason, for people."`
	Notes       []string        `json:"notes" doc:"Why a real request may get another answer."`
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
		return kafkaProblem(kerr.SecurityDisabled, "This node lacks the settings of an authorizer; list the ACLs instead.")
	}
	decision := v.authorizer.Decide(v.image, check.client, check.operation, check.resource)
	answer := explainDecision(decision, v.may(access.DescribeConfigs, access.Cluster))
	answer.Offset = v.image.EndOffset()
	answer.Notes = slices.Concat(check.slips(), check.hostNotes(v.image))
	if !decision.Allowed {
		answer.Notes = append(answer.Notes, check.alternatives(v)...)
	}
	answer.Notes = append(answer.Notes,
		"This is the controller's decision. A broker's own super.users and its default for resources without ACLs may differ.")
	writeJSON(w, http.StatusOK, answer)
	return nil
}

// explainDecision returns a decision with its reason.
func explainDecision(d access.Decision, seesSettings bool) accessCheckJSON {
	answer := accessCheckJSON{Allowed: d.Allowed, Reason: "SETTING"}
	switch {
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
		answer.Explanation = fmt.Sprintf("The resource has no ACL, and %s is %t.", *answer.Setting, d.Allowed)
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
	if c.client.Host != unknownHost {
		return nil
	}
	for acl := range img.MatchingACLs(int8(c.resource.Type), c.resource.Name) {
		if acl.Host != unknownHost {
			return []string{"The resource has ACLs for particular hosts, which were left out; give the client's host."}
		}
	}
	return nil
}

// alternatives names a permission of the client that Kafka's requests accept instead of the denied one.
func (c accessCheck) alternatives(v viewer) []string {
	changesTopic := c.resource.Type == access.TopicType && (c.operation == access.Create || c.operation == access.Delete)
	if changesTopic && v.authorizer.Allowed(v.image, c.client, c.operation, access.Cluster) {
		return []string{fmt.Sprintf("The principal has %v on the cluster, which is enough to %s any topic.",
			c.operation, strings.ToLower(c.operation.String()))}
	}
	if c.resource == access.Cluster && c.operation == access.IdempotentWrite {
		return []string{"WRITE on any topic is enough for an idempotent producer too."}
	}
	return nil
}
