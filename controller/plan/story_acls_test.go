package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

func init() {
	storyCommands["authorizer"] = (*story).cmdAuthorizer
	storyCommands["create-acls"] = (*story).cmdCreateACLs
	storyCommands["delete-acls"] = (*story).cmdDeleteACLs
}

// authorizer: turns on authorization, which ACLs need.
func (s *story) cmdAuthorizer(d *datadriven.TestData) string {
	a, err := access.New("", "")
	if err != nil {
		d.Fatalf(s.tb, "%v", err)
	}
	s.settings.Authorizer = a
	return ""
}

// Names of some numbers in ACLs. Stories write the others as numbers.
var (
	aclTypes       = []string{"-", "any", "topic", "group", "cluster"}
	aclPatterns    = []string{"-", "any", "match", "literal", "prefixed"}
	aclOperations  = []string{"-", "any", "all", "read", "write"}
	aclPermissions = []string{"-", "any", "deny", "allow"}
)

// aclLine is a line "type pattern name principal host operation permission" of a story. In a name
// or host, "-" stands for an empty text or for null, and long for one that is too long.
type aclLine struct {
	kind, pattern, operation, permission int8
	name, principal, host                *string
}

func parseACL(d *datadriven.TestData, l string) aclLine {
	w := strings.Fields(l)
	number := func(i int, names []string) int8 {
		if n := slices.Index(names, w[i]); n >= 0 {
			return int8(n)
		}
		n, err := strconv.ParseInt(w[i], 10, 8)
		if err != nil {
			panic(d.Pos + ": " + err.Error())
		}
		return int8(n)
	}
	text := func(i int) *string {
		if w[i] == "-" {
			return nil
		}
		out := strings.ReplaceAll(w[i], "long", strings.Repeat("x", maxStringBytes+1))
		return &out
	}
	return aclLine{
		kind: number(0, aclTypes), pattern: number(1, aclPatterns), name: text(2), principal: text(3), host: text(4),
		operation: number(5, aclOperations), permission: number(6, aclPermissions),
	}
}

// aclText returns the line of a story for an ACL.
func aclText(kind, pattern int8, name, principal, host string, operation, permission int8) string {
	named := func(n int8, names []string) string {
		if int(n) < len(names) {
			return names[n]
		}
		return strconv.Itoa(int(n))
	}
	if host == "" {
		host = "-"
	}
	return strings.Join([]string{
		named(kind, aclTypes), named(pattern, aclPatterns), name, principal, host,
		named(operation, aclOperations), named(permission, aclPermissions),
	}, " ")
}

func aclRecordText(r *records.AccessControlEntry) string {
	return "AccessControlEntry(" + aclText(r.ResourceType, r.PatternType, r.ResourceName, r.Principal, r.Host,
		r.Operation, r.PermissionType) + ")"
}

// create-acls [times=1], then ACLs: sends CreateAcls. With times, each ACL is for many resources,
// with a number after the name. The output then has the first result only.
func (s *story) cmdCreateACLs(d *datadriven.TestData) string {
	req := kmsg.NewPtrCreateACLsRequest()
	req.Version = 3
	times := int(args{s.tb, d}.number("times", 1))
	for _, l := range lines(d) {
		a := parseACL(d, l)
		for n := range times {
			c := kmsg.NewCreateACLsRequestCreation()
			c.ResourceType, c.ResourcePatternType = kmsg.ACLResourceType(a.kind), kmsg.ACLResourcePatternType(a.pattern)
			c.Operation, c.PermissionType = kmsg.ACLOperation(a.operation), kmsg.ACLPermissionType(a.permission)
			for _, field := range []struct{ to, from *string }{
				{&c.ResourceName, a.name}, {&c.Principal, a.principal}, {&c.Host, a.host},
			} {
				if field.from != nil {
					*field.to = *field.from
				}
			}
			if times > 1 {
				c.ResourceName += strconv.Itoa(n)
			}
			req.Creations = append(req.Creations, c)
		}
	}
	r := request(s, CreateACLs, req)
	var out string
	for i, a := range r.Response.(*kmsg.CreateACLsResponse).Results {
		if i == 0 || times == 1 {
			out += line(strconv.Itoa(i+1), a.ErrorCode, a.ErrorMessage)
		}
	}
	if times > 1 {
		return out + fmt.Sprintf("%d records\n", len(r.Records))
	}
	return out + s.result(Result{Records: r.Records})
}

// delete-acls [times=1], then filters: sends DeleteAcls with each filter so many times. The output
// has the first five ACLs of each filter. With times, it has the first filter only.
func (s *story) cmdDeleteACLs(d *datadriven.TestData) string {
	req := kmsg.NewPtrDeleteACLsRequest()
	req.Version = 3
	times := int(args{s.tb, d}.number("times", 1))
	for _, l := range slices.Repeat(lines(d), times) {
		a := parseACL(d, l)
		f := kmsg.NewDeleteACLsRequestFilter()
		f.ResourceType, f.ResourcePatternType = kmsg.ACLResourceType(a.kind), kmsg.ACLResourcePatternType(a.pattern)
		f.Operation, f.PermissionType = kmsg.ACLOperation(a.operation), kmsg.ACLPermissionType(a.permission)
		f.ResourceName, f.Principal, f.Host = a.name, a.principal, a.host
		req.Filters = append(req.Filters, f)
	}
	r := request(s, DeleteACLs, req)
	var out string
	results := r.Response.(*kmsg.DeleteACLsResponse).Results
	if times > 1 {
		results = results[:1]
	}
	for i, a := range results {
		out += line(strconv.Itoa(i+1), a.ErrorCode, a.ErrorMessage)
		for n, m := range a.MatchingACLs {
			if n < 5 {
				out += "  " + aclText(int8(m.ResourceType), int8(m.ResourcePatternType), m.ResourceName, m.Principal,
					m.Host, int8(m.Operation), int8(m.PermissionType)) + "\n"
			}
		}
	}
	return out + fmt.Sprintf("%d records\n", len(r.Records))
}
