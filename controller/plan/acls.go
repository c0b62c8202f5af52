package plan

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// The writer plans nothing else while it searches for the ACLs of a DeleteAcls request.
const (
	// indexAfter is the number of ACLs that filters read one by one. Then an aclIndex is worth its
	// pass over all ACLs.
	indexAfter = 10_000
	// maxACLsListed limits the response, in which an ACL is listed for each filter that it matches.
	maxACLsListed = 200_000
	// maxACLsMissed limits the ACLs that are read in vain. With the index, only MATCH filters do that.
	maxACLsMissed = 20_000_000
)

// noAuthorizer refuses changes of ACLs that nothing would check.
func noAuthorizer() *Refusal {
	return refuse(kerr.SecurityDisabled, "No Authorizer is configured; set authorizer.class.name to use ACLs.")
}

// CreateACLs (v1–3) adds ACLs. A refused one does not affect the others. An ACL that exists already
// is a success without a record.
func CreateACLs(v *View, req *kmsg.CreateACLsRequest) Result {
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	existing := newACLSet(v.Image)
	var recs []records.Record
	for i := range req.Creations {
		c := &req.Creations[i]
		out := kmsg.NewCreateACLsResponseResult()
		out.ErrorMessage = new(string) // as Apache Kafka answers; DeleteAcls has null here
		if r := v.checkACL(c); r != nil {
			out.ErrorCode, out.ErrorMessage = r.codeAndMessage()
		} else if existing.add(contentOf(c)) {
			recs = append(recs, v.newACL(c))
		}
		resp.Results = append(resp.Results, out)
	}
	if len(recs) > maxRecords {
		return Result{Response: CreateACLsRefusal(req, refuse(kerr.PolicyViolation,
			"The request creates %d ACLs, but at most %d are allowed; split it into several requests.",
			len(recs), maxRecords))}
	}
	return Result{Response: resp, Records: recs}
}

// CreateACLsRefusal answers a whole CreateAcls request with one refusal.
func CreateACLsRefusal(req *kmsg.CreateACLsRequest, r *Refusal) *kmsg.CreateACLsResponse {
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	for range req.Creations {
		out := kmsg.NewCreateACLsResponseResult()
		out.ErrorCode, out.ErrorMessage = r.codeAndMessage()
		resp.Results = append(resp.Results, out)
	}
	return resp
}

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

// checkACL refuses an ACL that could never apply. As in Apache Kafka, the operation need not exist
// for the type of resource.
func (v *View) checkACL(c *kmsg.CreateACLsRequestCreation) *Refusal {
	const (
		outside = "An ACL cannot have %s %d; use %d to %d."
		neither = "An ACL cannot have %s %d; use %d (%s) or %d (%s)."
	)
	switch {
	case v.Settings.Authorizer == nil:
		return noAuthorizer()
	case !access.ResourceType(c.ResourceType).Valid():
		return refuse(kerr.InvalidRequest, outside, "resource type", c.ResourceType, access.TopicType, access.UserType)
	case c.ResourceType == kmsg.ACLResourceTypeCluster && c.ResourceName != access.Cluster.Name:
		return refuse(kerr.InvalidRequest, "The name of the cluster resource in an ACL must be %s.", access.Cluster.Name)
	case c.ResourceName == "":
		return refuse(kerr.InvalidRequest, "The ACL names no resource; use * for all resources of the type.")
	case c.ResourcePatternType != kmsg.ACLResourcePatternTypeLiteral &&
		c.ResourcePatternType != kmsg.ACLResourcePatternTypePrefixed:
		return refuse(kerr.InvalidRequest, neither, "pattern type", c.ResourcePatternType,
			kmsg.ACLResourcePatternTypeLiteral, "literal", kmsg.ACLResourcePatternTypePrefixed, "prefixed")
	case !access.Operation(c.Operation).Valid():
		return refuse(kerr.InvalidRequest, outside, "operation", c.Operation, access.All, access.TwoPhaseCommit)
	case c.PermissionType != kmsg.ACLPermissionTypeDeny && c.PermissionType != kmsg.ACLPermissionTypeAllow:
		return refuse(kerr.InvalidRequest, neither, "permission type", c.PermissionType,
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
	ranges := v.level().HasACLNetworks()
	switch {
	case host == "" && ranges: // Kafka 4.3 accepts it
		return refuse(kerr.InvalidRequest, "The ACL has no host; use * for all hosts.")
	case !access.IsRange(host):
		return nil
	case !ranges:
		return refuse(kerr.UnsupportedVersion,
			"CIDR ranges need metadata.version 4.4-IV1; upgrade it, or name single addresses.")
	}
	if _, ok := access.ParseRange(host); !ok {
		return refuse(kerr.InvalidRequest,
			"The host %s is not a valid range; write it like 10.0.0.0/8 or 2001:db8::/32.", configs.Quote(host))
	}
	return nil
}

// aclContent is an ACL without its id.
type aclContent struct {
	aclPattern
	principal, host       string
	operation, permission int8
}

// aclPattern selects the resources of an ACL.
type aclPattern struct {
	resourceType, patternType int8
	name                      string
}

func contentOf(c *kmsg.CreateACLsRequestCreation) aclContent {
	return aclContent{
		aclPattern{int8(c.ResourceType), int8(c.ResourcePatternType), c.ResourceName},
		c.Principal, c.Host, int8(c.Operation), int8(c.PermissionType),
	}
}

// aclSet contains the ACLs of the image and those of the request. It reads the ACLs of a pattern
// from the image when the first one is added.
type aclSet struct {
	image *image.Image
	read  map[aclPattern]bool
	all   map[aclContent]bool
}

func newACLSet(i *image.Image) *aclSet {
	return &aclSet{image: i, read: map[aclPattern]bool{}, all: map[aclContent]bool{}}
}

// add reports whether the ACL is new.
func (s *aclSet) add(acl aclContent) bool {
	p := acl.aclPattern
	if !s.read[p] {
		s.read[p] = true
		for a := range s.image.ACLsOf(p.resourceType, p.patternType, p.name) {
			s.all[aclContent{p, a.Principal, a.Host, a.Operation, a.PermissionType}] = true
		}
	}
	if s.all[acl] {
		return false
	}
	s.all[acl] = true
	return true
}

// DeleteACLs (v1–3) removes all ACLs that match at least one of the filters. The response lists
// them for each filter. A refused filter does not affect the others, unless the whole request is
// too large.
func DeleteACLs(v *View, req *kmsg.DeleteACLsRequest) Result {
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	d := aclDeletion{image: v.Image, filters: req.Filters, removed: map[records.UUID]bool{}}
	for i := range req.Filters {
		f := (*access.Filter)(&req.Filters[i])
		out := kmsg.NewDeleteACLsResponseResult()
		if r := v.checkFilter(f); r != nil {
			out.ErrorCode, out.ErrorMessage = r.codeAndMessage()
		} else if out.MatchingACLs, r = d.remove(f); r != nil {
			return Result{Response: DeleteACLsRefusal(req, r)}
		}
		resp.Results = append(resp.Results, out)
	}
	return Result{Response: resp, Records: d.recs}
}

// DeleteACLsRefusal answers a whole DeleteAcls request with one refusal.
func DeleteACLsRefusal(req *kmsg.DeleteACLsRequest, r *Refusal) *kmsg.DeleteACLsResponse {
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	for range req.Filters {
		out := kmsg.NewDeleteACLsResponseResult()
		out.ErrorCode, out.ErrorMessage = r.codeAndMessage()
		resp.Results = append(resp.Results, out)
	}
	return resp
}

func (v *View) checkFilter(f *access.Filter) *Refusal {
	if v.Settings.Authorizer == nil {
		return noAuthorizer()
	}
	if problem := f.Problem(); problem != "" {
		return refuse(kerr.InvalidRequest, "%s", problem)
	}
	return nil
}

// aclDeletion holds the removed ACLs of one request.
type aclDeletion struct {
	image   *image.Image
	filters []kmsg.DeleteACLsRequestFilter
	index   *aclIndex // nil until the filters have read many ACLs
	removed map[records.UUID]bool
	recs    []records.Record
	read    int // ACLs that the filters were compared with
	listed  int // ACLs in the response; one that matches two filters counts twice
}

// remove removes all ACLs that match the filter, and returns them. A refusal concerns the whole
// request. Its error code is that of Apache Kafka.
func (d *aclDeletion) remove(f *access.Filter) ([]kmsg.DeleteACLsResponseResultMatchingACL, *Refusal) {
	var matching []kmsg.DeleteACLsResponseResultMatchingACL
	candidates := f.Candidates(d.image)
	if d.read >= indexAfter {
		if d.index == nil {
			d.index = newACLIndex(d.image, d.filters)
		}
		candidates = d.index.candidates(f)
	}
	for acl := range candidates {
		d.read++
		if d.listed > maxACLsListed || d.read-d.listed > maxACLsMissed {
			return nil, refuse(kerr.InvalidRequest, "There are too many ACLs for so many filters; send fewer filters.")
		}
		if !f.Matches(acl) {
			continue
		}
		d.listed++
		matching = append(matching, matchingACL(acl))
		if !d.removed[acl.ID] {
			d.removed[acl.ID] = true
			d.recs = append(d.recs, &records.RemoveAccessControlEntry{ID: acl.ID})
		}
		if len(d.recs) > maxRecords {
			return nil, refuse(kerr.InvalidRequest,
				"The filters match more than %d ACLs; delete those of one principal or resource at a time.", maxRecords)
		}
	}
	return matching, nil
}

func matchingACL(acl *records.AccessControlEntry) kmsg.DeleteACLsResponseResultMatchingACL {
	out := kmsg.NewDeleteACLsResponseResultMatchingACL()
	out.ResourceType = kmsg.ACLResourceType(acl.ResourceType)
	out.ResourceName = acl.ResourceName
	out.ResourcePatternType = kmsg.ACLResourcePatternType(acl.PatternType)
	out.Principal, out.Host = acl.Principal, acl.Host
	out.Operation, out.PermissionType = kmsg.ACLOperation(acl.Operation), kmsg.ACLPermissionType(acl.PermissionType)
	return out
}
