package plan

// This file plans CreateAcls, as Kafka's AclControlManager does. An ACL allows or denies one operation to a principal
// that connects from a host, on the resources that a pattern selects. acl_delete.go removes ACLs.

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/text/errortext"
)

// CreateACLs (v1–3) adds ACLs. A refused one does not affect the others. An ACL that exists already
// is a success without a record.
func CreateACLs(v *View, req *kmsg.CreateACLsRequest) Result {
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	var messages errortext.Budget
	existing := newACLSet(v.Image)
	var recs []records.Record
	for i := range req.Creations {
		creation := &req.Creations[i]
		answer := kmsg.NewCreateACLsResponseResult()

		if refused := v.checkACL(creation); refused != nil {
			answer.ErrorCode, answer.ErrorMessage = refused.codeAndMessageWithin(&messages)
			resp.Results = append(resp.Results, answer)
			continue
		}

		isNew := existing.add(requestedACLContent(creation))
		if isNew {
			recs = append(recs, v.newACL(creation))
		}
		// Apache Kafka reports success with an empty message here, and with null in DeleteAcls.
		answer.ErrorMessage = new(string)
		resp.Results = append(resp.Results, answer)
	}

	if len(recs) > maxRecords {
		tooLarge := refuse(kerr.PolicyViolation,
			"The request creates %d ACLs, but at most %d are allowed; split it into several requests.",
			len(recs), maxRecords)
		return Result{Response: CreateACLsRefusal(req, tooLarge)}
	}
	return Result{Response: resp, Records: recs}
}

// CreateACLsRefusal answers a whole CreateAcls request with one refusal.
func CreateACLsRefusal(req *kmsg.CreateACLsRequest, r *Refusal) *kmsg.CreateACLsResponse {
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	var messages errortext.Budget
	for range req.Creations {
		answer := kmsg.NewCreateACLsResponseResult()
		answer.ErrorCode, answer.ErrorMessage = r.codeAndMessageWithin(&messages)
		resp.Results = append(resp.Results, answer)
	}
	return resp
}

// newACL returns the record of a requested ACL, with a random id.
func (v *View) newACL(c *kmsg.CreateACLsRequestCreation) *records.AccessControlEntry {
	return &records.AccessControlEntry{
		ID:             records.RandomUUID(randomReader{v.Rand}),
		ResourceType:   int8(c.ResourceType),
		ResourceName:   c.ResourceName,
		PatternType:    int8(c.ResourcePatternType),
		Principal:      c.Principal,
		Host:           c.Host,
		Operation:      int8(c.Operation),
		PermissionType: int8(c.PermissionType),
	}
}

// noAuthorizer refuses changes of ACLs that nothing would check.
func noAuthorizer() *Refusal {
	return refuse(kerr.SecurityDisabled, "No Authorizer is configured on the controllers; set their authorizer.class.name to use ACLs.")
}

// checkACL refuses an ACL that could never apply. As in Apache Kafka, the operation need not exist
// for the type of resource.
func (v *View) checkACL(c *kmsg.CreateACLsRequestCreation) *Refusal {
	// These are the messages for a field whose valid values are a range, and for one that has two valid values.
	const (
		outOfRange   = "An ACL cannot have %s %d; use %d to %d."
		neitherOfTwo = "An ACL cannot have %s %d; use %d (%s) or %d (%s)."
	)
	validPatternType := c.ResourcePatternType == kmsg.ACLResourcePatternTypeLiteral ||
		c.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed
	validPermission := c.PermissionType == kmsg.ACLPermissionTypeDeny ||
		c.PermissionType == kmsg.ACLPermissionTypeAllow

	switch {
	case v.Settings.Authorizer == nil:
		return noAuthorizer()
	case !access.ResourceType(c.ResourceType).Valid():
		return refuse(kerr.InvalidRequest, outOfRange, "resource type", c.ResourceType, access.TopicType, access.UserType)
	case c.ResourceType == kmsg.ACLResourceTypeCluster && c.ResourceName != access.Cluster.Name:
		return refuse(kerr.InvalidRequest, "The name of the cluster resource in an ACL must be %s.", access.Cluster.Name)
	case c.ResourceName == "":
		return refuse(kerr.InvalidRequest, "The ACL names no resource; use * for all resources of the type.")
	case !validPatternType:
		return refuse(kerr.InvalidRequest, neitherOfTwo, "pattern type", c.ResourcePatternType,
			kmsg.ACLResourcePatternTypeLiteral, "literal", kmsg.ACLResourcePatternTypePrefixed, "prefixed")
	case !access.Operation(c.Operation).Valid():
		return refuse(kerr.InvalidRequest, outOfRange, "operation", c.Operation, access.All, access.TwoPhaseCommit)
	case !validPermission:
		return refuse(kerr.InvalidRequest, neitherOfTwo, "permission type", c.PermissionType,
			kmsg.ACLPermissionTypeDeny, "deny", kmsg.ACLPermissionTypeAllow, "allow")
	case !strings.Contains(c.Principal, ":"):
		return refuse(kerr.InvalidRequest, "The principal %s has no type; write it as User:NAME.",
			configs.Quote(c.Principal))
	case !storable(c.ResourceName) || !storable(c.Principal) || !storable(c.Host):
		return refuse(kerr.InvalidRequest,
			"A field of the ACL is longer than %d bytes or not valid UTF-8; check name, principal and host.",
			maxStringBytes)
	}
	return v.checkACLHost(c.Host)
}

// checkACLHost refuses ranges of addresses that are invalid, or that the brokers cannot read yet
// (KIP-1276). Any other text is valid, but only "*" and an address as Java writes it match a
// client.
func (v *View) checkACLHost(host string) *Refusal {
	rangesSupported := v.level().HasACLNetworks()

	// Kafka 4.3 accepts an empty host. So it is refused only at a metadata.version of Kafka 4.4, which has ranges.
	if host == "" && rangesSupported {
		return refuse(kerr.InvalidRequest, "The ACL has no host; use * for all hosts.")
	}
	if !access.IsRange(host) {
		return nil
	}

	if !rangesSupported {
		return refuse(kerr.UnsupportedVersion,
			"CIDR ranges need metadata.version 4.4-IV1; upgrade it, or name single addresses.")
	}
	addresses, ok := access.ParseRange(host)
	// Brokers read at most two digits as the length of an IPv4 prefix. They would not apply an ACL for 10.0.0.0/008.
	_, length, _ := strings.Cut(host, "/")
	if !ok || addresses.Addr().Is4() && len(length) > 2 {
		return refuse(kerr.InvalidRequest,
			"The host %s is not a valid range; write it like 10.0.0.0/8 or 2001:db8::/32.", configs.Quote(host))
	}
	return nil
}

// aclContent is an ACL without its id. Two ACLs with equal content are duplicates.
type aclContent struct {
	pattern               aclPattern
	principal, host       string
	operation, permission int8
}

// aclPattern selects the resources of an ACL.
type aclPattern struct {
	resourceType, patternType int8
	name                      string
}

// requestedACLContent returns the content of an ACL in a request.
func requestedACLContent(c *kmsg.CreateACLsRequestCreation) aclContent {
	return aclContent{
		pattern: aclPattern{
			resourceType: int8(c.ResourceType),
			patternType:  int8(c.ResourcePatternType),
			name:         c.ResourceName,
		},
		principal:  c.Principal,
		host:       c.Host,
		operation:  int8(c.Operation),
		permission: int8(c.PermissionType),
	}
}

// storedACLContent returns the content of an ACL in the image.
func storedACLContent(acl *records.AccessControlEntry) aclContent {
	return aclContent{
		pattern:    aclPattern{resourceType: acl.ResourceType, patternType: acl.PatternType, name: acl.ResourceName},
		principal:  acl.Principal,
		host:       acl.Host,
		operation:  acl.Operation,
		permission: acl.PermissionType,
	}
}

// aclSet finds the duplicates among the ACLs of the image and those of one request. It reads the ACLs of a pattern
// from the image only when the request first adds one with that pattern.
type aclSet struct {
	image *image.Image
	// loadedPatterns has the patterns whose ACLs have been read from the image.
	loadedPatterns map[aclPattern]bool
	// members has the ACLs that have been read from the image, and those that the request has added.
	members map[aclContent]bool
}

func newACLSet(img *image.Image) *aclSet {
	return &aclSet{image: img, loadedPatterns: map[aclPattern]bool{}, members: map[aclContent]bool{}}
}

// add puts an ACL into the set, and reports whether it is new.
func (s *aclSet) add(acl aclContent) bool {
	if !s.loadedPatterns[acl.pattern] {
		s.load(acl.pattern)
	}

	if s.members[acl] {
		return false
	}
	s.members[acl] = true
	return true
}

// load puts the image's ACLs with one pattern into the set.
func (s *aclSet) load(pattern aclPattern) {
	s.loadedPatterns[pattern] = true
	for stored := range s.image.ACLsOf(pattern.resourceType, pattern.patternType, pattern.name) {
		s.members[storedACLContent(stored)] = true
	}
}
