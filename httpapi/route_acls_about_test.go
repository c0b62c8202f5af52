package httpapi

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/httpapi/api"
	"yakt/records"
)

// topicACL returns an ACL for one operation on the topics of a pattern. id must be unique.
func topicACL(id byte, permission, principal string, op access.Operation, patternType, name string) records.Record {
	creation, _ := toCreation(api.ACLBinding{
		ResourceType: "TOPIC", ResourceName: name, PatternType: patternType,
		Principal: principal, Host: "*", Operation: op.String(), PermissionType: permission,
	})
	acl := requestedACL(creation)
	acl.ID = records.UUID{2, id}
	return acl
}

func TestSearchFindsTheACLsThatApplyToAName(t *testing.T) {
	acls := []records.Record{
		topicACL(1, "ALLOW", "User:alice", access.Read, "PREFIXED", "shop."),
		topicACL(2, "DENY", "User:*", access.Read, "LITERAL", "shop.cards"),
		topicACL(3, "ALLOW", "Group:audit", access.Read, "LITERAL", "*"),
	}
	s := serverWithACLs(new(fakeController), []access.Operation{access.Describe, access.DescribeConfigs}, acls...)
	s.config.Authorizer, _ = access.New("User:root", "")

	for name, want := range map[string]struct{ patterns, note string }{
		"alice":       {"shop. shop.cards", `applies to "User:alice"`},
		"User:bob":    {"shop.cards", `applies to "User:bob"`},
		"Group:audit": {"* shop.cards", `applies to "Group:audit"`},
		"shop.orders": {"* shop.", `resource named "shop.orders"`},
		"shop.cards":  {"* shop. shop.cards", `resource named "shop.cards"`},
		"carol":       {"shop.cards", `applies to "User:carol"`},
		"Resource:x":  {"*", `resource named "x"`},
		"ALI":         {"shop. shop.cards", "put Resource: before it"},
		"root":        {"", "super.users"},
	} {
		page := read[api.ACLPage](t, s, "/v1/acls?about="+url.QueryEscape(name))
		var patterns []string
		for _, acl := range page.ACLs {
			patterns = append(patterns, acl.ResourceName)
		}
		slices.Sort(patterns)
		if strings.Join(patterns, " ") != want.patterns || !strings.Contains(strings.Join(page.Notes, " "), want.note) {
			t.Errorf("%s: got %q and %q, want %+v", name, patterns, page.Notes, want)
		}
	}
}

func TestSearchNamesNoSettingWithoutThePermission(t *testing.T) {
	s := serverWithACLs(new(fakeController), []access.Operation{access.Describe})
	s.config.Authorizer, _ = access.New("User:root", "")
	notes := read[api.ACLPage](t, s, "/v1/acls?about=root").Notes
	if len(notes) != 1 || !strings.HasPrefix(notes[0], "A setting decides") {
		t.Errorf("got %q", notes)
	}
}
