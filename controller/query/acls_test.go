package query

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

func TestWithoutAnAuthorizerThereAreNoACLs(t *testing.T) {
	q := &Context{Image: new(image.Image).Edit().Image()}
	resp := DescribeACLs(q, kmsg.NewPtrDescribeACLsRequest()).(*kmsg.DescribeACLsResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != kerr.SecurityDisabled || len(resp.Resources) != 0 ||
		!strings.Contains(*resp.ErrorMessage, "No Authorizer is configured") { // admin consoles look for it
		t.Errorf("%v, %+v", err, resp.Resources)
	}
}

// aclContext returns a context with an authorizer and these ACLs. Each has a resource type, a
// pattern type, a name, a principal and a host. All of them allow to read.
func aclContext(t *testing.T, acls ...string) *Context {
	authorizer, err := access.New("", "")
	if err != nil {
		t.Fatal(err)
	}
	edit := new(image.Image).Edit()
	for i, text := range acls {
		r := &records.AccessControlEntry{ID: records.UUID{byte(len(acls) - i)}, Operation: 3, PermissionType: 3}
		_, err := fmt.Sscan(text, &r.ResourceType, &r.PatternType, &r.ResourceName, &r.Principal, &r.Host)
		if err != nil {
			t.Fatal(err)
		}
		edit.Replay(r, int64(i))
	}
	return &Context{Image: edit.Image(), Authorizer: authorizer}
}

// anyACL returns a request for all ACLs.
func anyACL() *kmsg.DescribeACLsRequest {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.Version = 3
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	return req
}

func TestDescribeACLsGroupsThemByPattern(t *testing.T) {
	q := aclContext(t,
		"2 3 a User:u *",
		"3 3 a User:u *",
		"2 4 a User:u *",
		"2 3 * User:u *",
		"2 3 a User:v 10.0.0.1",
		"2 3 b User:v *",
		"2 3 a User:w *",
	)
	name, principal, host := "a", "User:v", "10.0.0.1"
	for _, test := range []struct {
		what   string
		change func(*kmsg.DescribeACLsRequest)
		want   string
	}{
		{"all", func(*kmsg.DescribeACLsRequest) {}, "2 3 *: u; 2 3 a: w v u; 2 3 b: v; 2 4 a: u; 3 3 a: u"},
		{"type", func(r *kmsg.DescribeACLsRequest) { r.ResourceType = 3 }, "3 3 a: u"},
		{"name", func(r *kmsg.DescribeACLsRequest) { r.ResourceName = &name }, "2 3 a: w v u; 2 4 a: u; 3 3 a: u"},
		{"pattern", func(r *kmsg.DescribeACLsRequest) { r.ResourcePatternType = 4 }, "2 4 a: u"},
		{"match", func(r *kmsg.DescribeACLsRequest) {
			r.ResourceType, r.ResourceName, r.ResourcePatternType = 2, &name, kmsg.ACLResourcePatternTypeMatch
		}, "2 3 a: w v u; 2 3 *: u; 2 4 a: u"},
		{"principal", func(r *kmsg.DescribeACLsRequest) { r.Principal = &principal }, "2 3 a: v; 2 3 b: v"},
		{"host", func(r *kmsg.DescribeACLsRequest) { r.Host = &host }, "2 3 a: v"},
		{"operation", func(r *kmsg.DescribeACLsRequest) { r.Operation = 4 }, ""},
		{"permission", func(r *kmsg.DescribeACLsRequest) { r.PermissionType = 2 }, ""},
	} {
		req := anyACL()
		test.change(req)
		resp := DescribeACLs(q, req).(*kmsg.DescribeACLsResponse)
		var got []string
		for _, r := range resp.Resources {
			line := fmt.Sprintf("%d %d %s:", r.ResourceType, r.ResourcePatternType, r.ResourceName)
			for _, acl := range r.ACLs {
				line += " " + strings.TrimPrefix(acl.Principal, "User:")
			}
			got = append(got, line)
		}
		if text := strings.Join(got, "; "); text != test.want || resp.ErrorCode != 0 {
			t.Errorf("%s: error %d, got %q, want %q", test.what, resp.ErrorCode, text, test.want)
		}
	}
}

func TestDescribeACLsRefusesUnknownNumbers(t *testing.T) {
	for i, change := range []func(*kmsg.DescribeACLsRequest){
		func(r *kmsg.DescribeACLsRequest) { r.ResourceType = 8 },
		func(r *kmsg.DescribeACLsRequest) { r.ResourcePatternType = 5 },
		func(r *kmsg.DescribeACLsRequest) { r.Operation = 16 },
		func(r *kmsg.DescribeACLsRequest) { r.PermissionType = -1 },
	} {
		req := anyACL()
		change(req)
		resp := DescribeACLs(aclContext(t), req).(*kmsg.DescribeACLsResponse)
		if resp.ErrorCode != kerr.InvalidRequest.Code {
			t.Errorf("request %d: error %d", i, resp.ErrorCode)
		}
	}
}

func TestDescribeACLsLimitsTheResponse(t *testing.T) {
	q := aclContext(t, "2 3 a User:u *", "2 3 b User:u *", "2 3 c User:u *")
	complete := len(DescribeACLs(q, anyACL()).AppendTo(nil))
	q.MaxResponseBytes = complete
	resp := DescribeACLs(q, anyACL()).(*kmsg.DescribeACLsResponse)
	if resp.ErrorCode != errTooLarge.Code || resp.Resources != nil || !q.Exceeded() {
		t.Errorf("error %d with %d resources", resp.ErrorCode, len(resp.Resources))
	}
}
