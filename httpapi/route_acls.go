package httpapi

// This file has the table of /v1/acls, and lists and creates ACLs. A change builds Kafka's request (KIP-140) and passes it to
// the controller, which checks the permission and the ACL.

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/lint"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
	"yakt/records"
)

// aclRequestsVersion is the newest version of Kafka's DescribeAcls, CreateAcls and DeleteAcls.
const aclRequestsVersion = 3

// aclRoutes returns the routes of /v1/acls.
func (s *Server) aclRoutes() []route {
	const needsAuthorizer = " The status is 409 if the controllers have no authorizer."
	paging := pageParameters("Only ACLs with this text in their resourceName or principal.", rest.StringSchema())
	return []route{{
		method:  "GET",
		pattern: "/v1/acls",
		summary: "List ACLs",
		description: "The list has the ACLs that match all parameters, grouped by resource. " +
			"It needs the permission Describe on the cluster." + needsAuthorizer,
		parameters:      slices.Concat(aclFilterParameters(), []param{aboutParameter()}, paging),
		read:            s.listACLs,
		responses:       jsonOf[api.ACLPage](),
		problemStatuses: []int{http.StatusConflict},
	}, {
		method:  "GET",
		pattern: "/v1/acls/check",
		summary: "Check whether a principal may do an operation, and why",
		description: "The answer is that of this node's authorizer. It needs the permission Describe on the cluster, " +
			"and DescribeConfigs to name a setting." + needsAuthorizer,
		parameters:      accessCheckParameters(),
		read:            s.checkAccess,
		responses:       jsonOf[api.AccessCheck](),
		problemStatuses: []int{http.StatusConflict},
	}, {
		method:  "POST",
		pattern: "/v1/acls",
		summary: "Create an ACL",
		description: "It also succeeds if the ACL exists already. It needs the permission Alter on the cluster." +
			needsAuthorizer,
		parameters: []param{validateOnlyParameter()},
		change:     changeBy(s.createACL),
		status:     http.StatusCreated,
	}, {
		method:  "POST",
		pattern: "/v1/acls/batch",
		summary: "Create several ACLs at once",
		description: "The ACLs take effect together. As in Kafka, the valid ones are created even if the controller refuses " +
			"another, and the error then says so. It needs the permission Alter on the cluster." + needsAuthorizer,
		parameters: []param{validateOnlyParameter()},
		change:     changeBy(s.createACLs),
		status:     http.StatusCreated,
	}, {
		method:  "DELETE",
		pattern: "/v1/acls",
		summary: "Delete the ACLs that match a filter",
		description: "The filter must have a `principal` or a `resourceName`, and may match up to 10,000 ACLs. A GET " +
			"with the same parameters lists them. For several filters, send a body instead. " +
			"It needs the permission Alter on the cluster." + needsAuthorizer,
		parameters: append(aclFilterParameters(), validateOnlyParameter()),
		change:     changeBy(s.deleteACLs),
	}}
}

// aclEnum is one of the four fields of an ACL that Kafka's requests have as a number, and these routes as a name.
type aclEnum struct {
	// field is the name of the field in a body, and of the parameter in a filter.
	field string
	// wildcards has the names that only a filter may use. Kafka numbers them from 1 on.
	wildcards []string
	// values has the names that an ACL may have. Their numbers follow those of the wildcards.
	values []string
}

var (
	aclResourceTypes   = aclEnum{"resourceType", []string{"ANY"}, namesFrom(access.TopicType)}
	aclPatternTypes    = aclEnum{"patternType", []string{"ANY", "MATCH"}, []string{"LITERAL", "PREFIXED"}}
	aclOperations      = aclEnum{"operation", []string{"ANY"}, namesFrom(access.All)}
	aclPermissionTypes = aclEnum{"permissionType", []string{"ANY"}, []string{"DENY", "ALLOW"}}
)

// namesFrom returns the names of all values of an enumeration of package access, given its first value.
func namesFrom[E interface {
	~int8
	Valid() bool
	String() string
}](first E) []string {
	var names []string
	for value := first; value.Valid(); value++ {
		names = append(names, value.String())
	}
	return names
}

// all returns the names that a filter may use, in the order of their numbers.
func (e aclEnum) all() []string { return slices.Concat(e.wildcards, e.values) }

// name returns the name for a number. A later Kafka may have stored an unknown one, which is shown as it is.
func (e aclEnum) name(number int8) string {
	index := int(number) - 1 - len(e.wildcards)
	if index < 0 || index >= len(e.values) {
		return strconv.Itoa(int(number))
	}
	return e.values[index]
}

// number returns the number for a name, which must be among the allowed ones.
func (e aclEnum) number(name string, allowed []string) (int8, *rest.Problem) {
	if !slices.Contains(allowed, name) {
		return 0, rest.BadRequest("The %s cannot be %s; use one of %s.", e.field, rest.Quoted(name), strings.Join(allowed, ", "))
	}
	return int8(1 + slices.Index(e.all(), name)), nil
}

// parameter describes the field as a parameter of a filter.
func (e aclEnum) parameter(description string) param {
	return param{name: e.field, description: description, schema: rest.Schema{Type: rest.JSONTypes{"string"}, Enum: e.all()}}
}

func toACLBinding(acl *records.AccessControlEntry) api.ACLBinding {
	return api.ACLBinding{
		ResourceType:   aclResourceTypes.name(acl.ResourceType),
		ResourceName:   acl.ResourceName,
		PatternType:    aclPatternTypes.name(acl.PatternType),
		Principal:      acl.Principal,
		Host:           acl.Host,
		Operation:      aclOperations.name(acl.Operation),
		PermissionType: aclPermissionTypes.name(acl.PermissionType),
	}
}

// aclFilterParameters describes the parameters that parseACLFilter reads.
func aclFilterParameters() []param {
	return []param{
		aclResourceTypes.parameter("Only ACLs for this type of resources."),
		{
			name:        "resourceName",
			description: "Only ACLs with exactly this name or prefix. A * selects only the ACLs that have a * there.",
			schema:      rest.NonEmptyStringSchema(),
		},
		aclPatternTypes.parameter("Only ACLs with this pattern type. MATCH selects each ACL that applies to the " +
			"resource called `resourceName`, including those for its prefixes and for *."),
		{
			name:        "principal",
			description: "Only ACLs with exactly this principal. User:* selects only the ACLs for everybody.",
			schema:      rest.NonEmptyStringSchema(),
		},
		{name: "host", description: "Only ACLs with exactly this text as their host.", schema: rest.NonEmptyStringSchema()},
		aclOperations.parameter("Only ACLs with this operation. ALL selects only the ACLs that have ALL there."),
		aclPermissionTypes.parameter("Only ACLs that allow, or only those that deny."),
	}
}

// parseACLFilter returns the filter in a query string. A parameter that is missing matches everything.
func parseACLFilter(query url.Values) (kmsg.DeleteACLsRequestFilter, *rest.Problem) {
	var first *rest.Problem
	number := func(e aclEnum) int8 {
		name := "ANY"
		if query.Has(e.field) {
			name = query.Get(e.field)
		}
		n, p := e.number(name, e.all())
		first = cmp.Or(first, p)
		return n
	}
	text := func(name string) *string {
		value, p := nameParameter(query, name)
		first = cmp.Or(first, p)
		return value
	}

	filter := kmsg.DeleteACLsRequestFilter{
		ResourceType:        kmsg.ACLResourceType(number(aclResourceTypes)),
		ResourceName:        text("resourceName"),
		ResourcePatternType: kmsg.ACLResourcePatternType(number(aclPatternTypes)),
		Principal:           text("principal"),
		Host:                text("host"),
		Operation:           kmsg.ACLOperation(number(aclOperations)),
		PermissionType:      kmsg.ACLPermissionType(number(aclPermissionTypes)),
	}
	return filter, first
}

// listACLs answers with one page of the ACLs that match a filter.
func (s *Server) listACLs(w http.ResponseWriter, r *http.Request) error {
	asked, p := parsePage(r)
	if p != nil {
		return p
	}
	filter, p := parseACLFilter(r.URL.Query())
	if p != nil {
		return p
	}

	if err := s.checkMayListACLs(r); err != nil {
		return err
	}

	selected := access.Filter(filter)
	v := s.viewerOf(r)
	about := v.aclSubjectOf(r.URL.Query().Get("about"))
	candidates := selected.Candidates
	if about.name != "" {
		candidates = (*image.Image).ACLs // Any ACL can change what the name is taken for.
	}
	list := listing[records.AccessControlEntry]{
		image:      v.image,
		candidates: candidates,
		matches: func(acl *records.AccessControlEntry) bool {
			return selected.Matches(acl) && about.selects(acl) && (asked.matches(acl.ResourceName) || asked.matches(acl.Principal))
		},
		fieldsOf: func(acl *records.AccessControlEntry) []string {
			a := toACLBinding(acl)
			return []string{a.ResourceType, a.ResourceName, a.PatternType, a.Principal, a.Host, a.Operation, a.PermissionType}
		},
	}
	acls, position := s.aclLists.page(r, list, asked)

	page := api.ACLPage{Page: position, ACLs: []api.ACLBinding{}}
	for _, acl := range acls {
		page.ACLs = append(page.ACLs, toACLBinding(acl))
	}
	page.Notes = append(about.notes(v), s.bypassesOf(r, selected)...)
	rest.WriteJSON(w, http.StatusOK, page)
	return nil
}

// bypassesOf says who gets around the ACLs of a resource, if a filter asks for all that apply to it.
func (s *Server) bypassesOf(r *http.Request, filter access.Filter) []string {
	resourceType := access.ResourceType(filter.ResourceType)
	isOneResource := filter.ResourcePatternType == kmsg.ACLResourcePatternTypeMatch && filter.ResourceName != nil && resourceType.Valid()
	v := s.viewerOf(r)
	if !isOneResource || v.authorizer == nil { // A shadow lists ACLs without an authorizer.
		return nil
	}

	security := s.aclSecurityFor(r.Context(), v)
	var notes []string
	runInTurn(func() {
		notes = security.AllBypasses(v.image, access.Resource{Type: resourceType, Name: *filter.ResourceName})
	})
	return notes
}

// checkMayListACLs returns the controller's refusal to describe ACLs: the caller lacks the permission, or there is no
// authorizer. It asks for the ACLs of a cluster without a name, which takes no time because there are none.
func (s *Server) checkMayListACLs(r *http.Request) error {
	req := &kmsg.DescribeACLsRequest{
		Version:             aclRequestsVersion,
		ResourceType:        kmsg.ACLResourceTypeCluster,
		ResourceName:        new(""),
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation:           kmsg.ACLOperationAny,
		PermissionType:      kmsg.ACLPermissionTypeAny,
	}
	resp, err := s.config.Controller.Handle(r.Context(), s.callerOf(r), req)
	if err != nil {
		return err
	}
	described := resp.(*kmsg.DescribeACLsResponse)
	return rest.KafkaError(described.ErrorCode, described.ErrorMessage)
}

// createACL creates one ACL.
func (s *Server) createACL(r *changeRequest, body api.CreateACLRequest) (api.CreatedACL, error) {
	if _, p := toCreation(withDefaults(body)); p != nil { // The problem of a batch would name an entry.
		return api.CreatedACL{}, p
	}
	batch, err := s.createACLs(r, api.CreateACLsRequest{ACLs: []api.CreateACLRequest{body}})
	if err != nil {
		return api.CreatedACL{}, err
	}
	return api.CreatedACL{
		ACLBinding: batch.Created[0],
		Offset:     batch.Offset,
		Warnings:   batch.Warnings,
		Validation: batch.Validation,
	}, nil
}

// These are the defaults of kafka-acls.sh.
const (
	defaultPatternType = "LITERAL"
	defaultACLHost     = "*"
)

// withDefaults returns a new ACL with those defaults.
func withDefaults(body api.CreateACLRequest) api.ACLBinding {
	return api.ACLBinding{
		ResourceType:   body.ResourceType,
		ResourceName:   body.ResourceName,
		PatternType:    valueOr(body.PatternType, defaultPatternType),
		Principal:      body.Principal,
		Host:           valueOr(body.Host, defaultACLHost),
		Operation:      body.Operation,
		PermissionType: body.PermissionType,
	}
}

// toCreation returns an ACL as an entry of Kafka's request.
func toCreation(acl api.ACLBinding) (kmsg.CreateACLsRequestCreation, *rest.Problem) {
	var first *rest.Problem
	number := func(e aclEnum, name string) int8 {
		n, p := e.number(name, e.values)
		first = cmp.Or(first, p)
		return n
	}
	creation := kmsg.CreateACLsRequestCreation{
		ResourceType:        kmsg.ACLResourceType(number(aclResourceTypes, acl.ResourceType)),
		ResourceName:        acl.ResourceName,
		ResourcePatternType: kmsg.ACLResourcePatternType(number(aclPatternTypes, acl.PatternType)),
		Principal:           acl.Principal,
		Host:                acl.Host,
		Operation:           kmsg.ACLOperation(number(aclOperations, acl.Operation)),
		PermissionType:      kmsg.ACLPermissionType(number(aclPermissionTypes, acl.PermissionType)),
	}
	return creation, first
}

// createACLs creates ACLs with one request, so that they take effect together. Sent one by one, the first ACL on a
// resource could lock out the caller, or the brokers, before their own ACLs exist.
func (s *Server) createACLs(r *changeRequest, body api.CreateACLsRequest) (api.CreatedACLs, error) {
	if len(body.ACLs) == 0 {
		return api.CreatedACLs{}, rest.BadRequest("The body requests no change; add at least one ACL to the field acls.")
	}

	var result api.CreatedACLs
	var requested []*records.AccessControlEntry
	req := &kmsg.CreateACLsRequest{Version: aclRequestsVersion}
	for i, entry := range body.ACLs {
		creation, p := toCreation(withDefaults(entry))
		if p != nil {
			return api.CreatedACLs{}, rest.InEntry(i, "acls", p)
		}
		req.Creations = append(req.Creations, creation)
		result.Created = append(result.Created, withDefaults(entry))
		acl := requestedACL(creation)
		requested = append(requested, acl)
		result.Warnings = append(result.Warnings, lint.ACL(acl)...)
	}
	slices.Sort(result.Warnings)
	result.Warnings = slices.Compact(result.Warnings)

	resp, planned, err := s.handleACLs(r, req)
	if err != nil {
		return api.CreatedACLs{}, err
	}
	if err := firstACLError(resp.(*kmsg.CreateACLsResponse).Results, r.validateOnly); err != nil {
		return api.CreatedACLs{}, err
	}

	// Kafka's response has no offset. But the change is committed, so the present image contains it.
	result.Offset = s.config.Controller.Image().EndOffset()
	result.Validation = r.judged(func() []risks.Risk { return s.aclRisks(r.ctx, planned, requested) })
	return result, nil
}

// firstACLError returns the first refusal among some results. Kafka's request stores the valid ACLs in spite of it, so
// the error says whether there were any.
func firstACLError(results []kmsg.CreateACLsResponseResult, validateOnly bool) error {
	isRefused := func(r kmsg.CreateACLsResponseResult) bool { return r.ErrorCode != 0 }
	index := slices.IndexFunc(results, isRefused)
	if index < 0 {
		return nil
	}

	message := results[index].ErrorMessage
	if len(results) > 1 {
		outcome := "none has been created"
		if valid := len(slices.DeleteFunc(slices.Clone(results), isRefused)); valid > 0 && !validateOnly {
			outcome = fmt.Sprintf("the valid ones (%d) have been created", valid)
		}
		message = new(fmt.Sprintf("%s This is about ACL %d of %d; %s.", valueOr(message, ""), index+1, len(results), outcome))
	}
	return rest.KafkaError(results[index].ErrorCode, message)
}

// requestedACL returns a new ACL as a record without an id.
func requestedACL(creation kmsg.CreateACLsRequestCreation) *records.AccessControlEntry {
	return &records.AccessControlEntry{
		ResourceType:   int8(creation.ResourceType),
		ResourceName:   creation.ResourceName,
		PatternType:    int8(creation.ResourcePatternType),
		Principal:      creation.Principal,
		Host:           creation.Host,
		Operation:      int8(creation.Operation),
		PermissionType: int8(creation.PermissionType),
	}
}
