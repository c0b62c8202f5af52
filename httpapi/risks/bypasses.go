package risks

// This file finds the ways around the ACLs of a resource: permissions on the cluster that win over them, and brokers without
// an authorizer. Previews, the check of a permission and the web page all get their sentences from here.

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/text/shell"
)

const (
	// ClusterPermissionWins says that a permission on the cluster allows what the ACLs of a topic or a group deny.
	ClusterPermissionWins Code = "CLUSTER_PERMISSION_WINS"
	// ACLsNotEnforced says that brokers have no authorizer.
	ACLsNotEnforced Code = "ACLS_NOT_ENFORCED"
)

const (
	// maxBypassChecks limits the decisions of one search, each of which reads all ACLs on the cluster.
	maxBypassChecks = 20_000
	// maxListedBypasses limits the sentences about one resource.
	maxListedBypasses = 10
)

// A bypassKind is something that a permission on the cluster allows, whatever the ACLs of a resource say.
type bypassKind struct {
	resourceType access.ResourceType
	// operation is the one that those ACLs control, and onCluster the one that gets around them.
	operation, onCluster access.Operation
	// action has a place for the resources.
	action string
	// isPartial says that only one request of brokers accepts the cluster's permission, so the usual clients are still denied.
	isPartial bool
}

var bypassKinds = []bypassKind{
	{access.TopicType, access.Create, access.Create, "create %s", false},
	{access.TopicType, access.Delete, access.Delete, "delete %s", false},
	{access.TopicType, access.Read, access.ClusterAction, "fetch from %s as a follower does", true},
	{access.GroupType, access.Describe, access.Describe, "list %s", true},
}

// A bypass is a client that gets around the ACLs of some resources.
type bypass struct {
	bypassKind
	client access.Caller
	// grant is the decision about the cluster's permission.
	grant access.Decision
}

// visibleAuthorizer returns the authorizer whose decisions the caller may see. Without the settings it has no super users, and
// the open default, which a message must then present as a condition.
func (s *Security) visibleAuthorizer() *access.Authorizer {
	if s.SeesSettings {
		return s.Authorizer
	}
	open, _ := access.New("", "true") // These settings are valid.
	return open
}

// A bypassSearch looks for bypasses in one image.
type bypassSearch struct {
	authorizer *access.Authorizer
	image      *image.Image
	// grants has the ACLs that allow something on the cluster. A cluster without any ACL has one that stands for the default.
	grants []*records.AccessControlEntry
	// hostsAfterDenials has the address that follows those of each denial on the cluster.
	hostsAfterDenials []string
	// checks counts the decisions so far.
	checks int
}

func (s *Security) searchBypasses(img *image.Image) *bypassSearch {
	search := &bypassSearch{authorizer: s.visibleAuthorizer(), image: img}
	for acl := range img.MatchingACLs(int8(access.ClusterType), access.Cluster.Name) {
		if !denies(acl) {
			search.grants = append(search.grants, acl)
		} else if addresses, ok := access.DeniedAddresses(acl.Host); ok {
			search.hostsAfterDenials = append(search.hostsAfterDenials, lastAddress(addresses).Next().String())
		}
	}
	if !hasACL(img, access.Cluster) {
		search.grants = append(search.grants, &records.AccessControlEntry{Principal: anyPrincipal, Host: aclWildcard, Operation: int8(access.All)})
	}
	return search
}

// gaveUp reports whether the search may have missed bypasses.
func (s *bypassSearch) gaveUp() bool { return s.checks > maxBypassChecks }

// find returns the bypasses among the principals, hosts, operations and resources of an ACL: one for each grant that allows any.
func (s *bypassSearch) find(scope *records.AccessControlEntry) (found []bypass) {
	for _, kind := range bypassKindsOf(scope) {
		for _, grant := range s.grants {
			// Several operations include DESCRIBE.
			if !includesOperation(grant, kind.onCluster) && kind.onCluster != access.Describe {
				continue
			}
			for _, client := range s.clientsOfBoth(scope, grant) {
				if s.checks++; s.gaveUp() {
					return found
				}
				if b, exists := kind.check(s.authorizer, s.image, client, sampleResource(scope)); exists {
					found = append(found, b)
					break
				}
			}
		}
	}
	return found
}

// bypassKindsOf returns the kinds that concern an ACL.
func bypassKindsOf(acl *records.AccessControlEntry) []bypassKind {
	return slices.DeleteFunc(slices.Clone(bypassKinds), func(kind bypassKind) bool {
		return kind.resourceType != access.ResourceType(acl.ResourceType) || !includesOperation(acl, kind.operation)
	})
}

func includesOperation(acl *records.AccessControlEntry, op access.Operation) bool {
	return access.Operation(acl.Operation) == op || access.Operation(acl.Operation) == access.All
}

// check reports whether a client gets around the ACLs of a resource.
func (k bypassKind) check(a *access.Authorizer, img *image.Image, client access.Caller, on access.Resource) (_ bypass, exists bool) {
	verdict := a.Permits(img, client, k.operation, on)
	if !k.isPartial {
		return bypass{k, client, verdict.Decision}, verdict.Substitute.Resource == access.Cluster
	}
	// Each broker has its own default, so only an ACL is evidence.
	grant := a.Decide(img, client, k.onCluster, access.Cluster)
	return bypass{k, client, grant}, !verdict.Allowed && grant.Allowed && grant.Basis == access.ByACL
}

// clientsOfBoth returns clients that two ACLs both concern. If any such client escapes the denials on the cluster, one of these
// does: each stretch of addresses begins with those of one of the two ACLs, or right after a denial.
func (s *bypassSearch) clientsOfBoth(first, second *records.AccessControlEntry) (clients []access.Caller) {
	principal := first.Principal
	switch {
	case principal == anyPrincipal:
		principal = second.Principal
	case second.Principal != anyPrincipal && second.Principal != principal:
		return nil
	}

	for _, address := range append([]string{firstHost(first.Host), firstHost(second.Host)}, s.hostsAfterDenials...) {
		host := access.NewHost(address)
		client := access.Caller{Principal: principal, Host: address}
		if host.IsCoveredBy(first) && host.IsCoveredBy(second) && !slices.Contains(clients, client) {
			clients = append(clients, client)
		}
	}
	return clients
}

// addressesOf returns the addresses of an ACL's host, unless that is "*" or invalid.
func addressesOf(aclHost string) (_ netip.Prefix, ok bool) {
	if addr, err := netip.ParseAddr(aclHost); err == nil {
		return netip.PrefixFrom(addr, addr.BitLen()), true
	}
	return access.ParseRange(aclHost)
}

// firstHost returns the lowest address of an ACL's host. For "*" it returns "*", which stands for a host that no ACL names.
func firstHost(aclHost string) string {
	if addresses, ok := addressesOf(aclHost); ok {
		return addresses.Addr().String()
	}
	return aclHost
}

func lastAddress(addresses netip.Prefix) netip.Addr {
	bytes := addresses.Addr().AsSlice()
	for bit := addresses.Bits(); bit < 8*len(bytes); bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(bytes)
	return last
}

// describe puts a bypass of the resources of an ACL into words.
func (s *Security) describe(b bypass, scope *records.AccessControlEntry) string {
	subject := fmt.Sprintf("%.1000s", b.client.Principal)
	if b.client.Principal == anyPrincipal {
		subject = "any user"
	}
	reason := "because there is no ACL on the cluster and allow.everyone.if.no.acl.found=true is set"
	if b.grant.Basis == access.ByACL {
		reason = "by the ACL " + DescribeACL(b.grant.ACL)
	} else if !s.SeesSettings {
		reason = "if allow.everyone.if.no.acl.found=true is set, because there is no ACL on the cluster"
	}

	sentence := fmt.Sprintf("the cluster's permission %v wins, so %s may %s, %s",
		b.onCluster, subject, fmt.Sprintf(b.action, resourcesOf(scope)), reason)
	if b.operation == access.Delete {
		sentence += "; " + protectionAdvice(scope)
	}
	return sentence
}

// protectionAdvice names the command that keeps anybody from deleting the topics of an ACL.
func protectionAdvice(acl *records.AccessControlEntry) string {
	pattern := fmt.Sprintf("%.249s", acl.ResourceName)
	if acl.PatternType == image.ACLPrefixed {
		pattern += "*"
	}
	return "`" + shell.Command("protect", []string{pattern}) + "` prevents the deletion"
}

// otherWays has what requests accept instead of a permission, apart from the kinds of bypasses. These are stated as rules,
// without a search for clients.
var otherWays = []struct {
	resourceType access.ResourceType
	operation    access.Operation
	rule         string
}{
	{access.ClusterType, access.Create, "CREATE on a topic is enough to create that topic"},
	{access.ClusterType, access.Delete, "DELETE on a topic is enough to delete that topic"},
	{access.ClusterType, access.IdempotentWrite, "WRITE on any topic is enough for an idempotent producer"},
	{access.DelegationTokenType, access.Describe, "a token is shown to its owner, requester and renewers, and with DESCRIBE_TOKENS on its owner"},
	{access.UserType, access.CreateTokens, "users need no permission to create their own tokens"},
	{access.UserType, access.DescribeTokens, "a token is shown to its owner, requester and renewers, and with DESCRIBE on that token"},
}

// otherWaysAround returns the rules of otherWays that concern an ACL.
func otherWaysAround(acl *records.AccessControlEntry) (rules []string) {
	for _, way := range otherWays {
		if way.resourceType == access.ResourceType(acl.ResourceType) && includesOperation(acl, way.operation) {
			rules = append(rules, way.rule)
		}
	}
	return rules
}

// unenforced says which brokers have no authorizer, or returns "". Their ids would reveal a config of theirs.
func (s *Security) unenforced() string {
	if len(s.BrokersWithoutAuthorizer) == 0 {
		return ""
	}
	brokers := "at least one broker"
	if s.SeesSettings && s.BrokersWithoutAuthorizer[0] != report.UnnamedBroker {
		brokers = brokersInBrief(s.BrokersWithoutAuthorizer)
	}
	return "there is no authorizer on " + brokers + ", so no ACL is enforced there, and anybody can produce and consume; " +
		"see BROKER_AUTHORIZER_MISSING in `yakt status`"
}

// Bypasses returns whole sentences about how a client gets around the ACLs of one resource, for one operation.
func (s *Security) Bypasses(img *image.Image, client access.Caller, op access.Operation, on access.Resource) []string {
	return s.sentencesOnBypasses(img, scopeOn(on, client.Principal, access.NewHost(client.Host).String(), op))
}

// AllBypasses is Bypasses for all clients and operations.
func (s *Security) AllBypasses(img *image.Image, on access.Resource) []string {
	scopes := []*records.AccessControlEntry{scopeOn(on, anyPrincipal, aclWildcard, access.All)}
	// Where the resource allows everybody else, only a search among the denied clients finds them.
	for acl := range img.MatchingACLs(int8(on.Type), on.Name) {
		if denies(acl) {
			scopes = append(scopes, scopeOn(on, acl.Principal, acl.Host, access.Operation(acl.Operation)))
		}
	}
	return s.sentencesOnBypasses(img, scopes...)
}

// scopeOn returns an ACL that only selects what to search.
func scopeOn(on access.Resource, principal, host string, op access.Operation) *records.AccessControlEntry {
	return &records.AccessControlEntry{
		ResourceType: int8(on.Type), ResourceName: on.Name, PatternType: image.ACLLiteral, Principal: principal, Host: host, Operation: int8(op),
	}
}

func (s *Security) sentencesOnBypasses(img *image.Image, scopes ...*records.AccessControlEntry) []string {
	search := s.searchBypasses(img)
	var found []Risk
	for _, scope := range scopes {
		found = append(found, s.bypassWarnings(search.find(scope), scope)...)
	}
	found = append(found, s.generalWarnings(search)...)

	var sentences []string
	for _, risk := range firstOfEachCode(found, maxListedBypasses) {
		sentences = append(sentences, asSentence(risk.Message))
	}
	return sentences
}

func (s *Security) bypassWarnings(bypasses []bypass, scope *records.AccessControlEntry) (found []Risk) {
	for _, b := range bypasses {
		found = append(found, warning(ClusterPermissionWins, "%s", s.describe(b, scope)))
	}
	return found
}

// generalWarnings returns what concerns all ACLs, once a search has ended.
func (s *Security) generalWarnings(search *bypassSearch) (found []Risk) {
	if search.gaveUp() {
		found = append(found, Unchecked("whether further permissions on the cluster win", "there are too many ACLs"))
	}
	if sentence := s.unenforced(); sentence != "" {
		found = append(found, warning(ACLsNotEnforced, "%s", sentence))
	}
	return found
}

// asSentence takes a message that begins with an ASCII letter.
func asSentence(message string) string { return strings.ToUpper(message[:1]) + message[1:] + "." }

// newBypasses finds the stored denials that a change of the cluster's ACLs lets a client get around.
func (c ACLChange) newBypasses(search *bypassSearch) (found []Risk) {
	isGrantOnCluster := func(acl *records.AccessControlEntry) bool { return isOnCluster(acl) && !denies(acl) }
	if !slices.ContainsFunc(c.Created, isGrantOnCluster) && !slices.ContainsFunc(c.Deleted, isOnCluster) {
		return nil
	}

	// Denials that differ only in their resources have the same bypasses, so the first stands for all.
	type denialKey struct {
		resourceType, operation int8
		principal, host         string
	}
	seen := map[denialKey]bool{}
	for acl := range c.After.ACLs() {
		key := denialKey{acl.ResourceType, acl.Operation, acl.Principal, acl.Host}
		if !denies(acl) || seen[key] {
			continue
		}
		seen[key] = true

		existedBefore := func(b bypass) bool {
			_, existed := b.check(search.authorizer, c.Before, b.client, sampleResource(acl))
			return existed
		}
		for _, b := range slices.DeleteFunc(search.find(acl), existedBefore) {
			found = append(found, warning(ClusterPermissionWins, "in spite of the ACL %s, %s", DescribeACL(acl), c.Security.describe(b, acl)))
		}
	}
	return found
}

// OtherWays returns whole sentences about what requests accept instead of a denied permission, apart from [Security.Bypasses].
func OtherWays(op access.Operation, t access.ResourceType) (sentences []string) {
	for _, rule := range otherWaysAround(&records.AccessControlEntry{ResourceType: int8(t), Operation: int8(op)}) {
		sentences = append(sentences, asSentence(rule))
	}
	return sentences
}
