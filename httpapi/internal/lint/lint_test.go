package lint

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

func soundACL() *records.AccessControlEntry {
	return &records.AccessControlEntry{
		ResourceType: int8(access.TopicType), ResourceName: "orders", PatternType: image.ACLLiteral,
		Principal: "User:alice", Host: "*", Operation: int8(access.Read), PermissionType: 3,
	}
}

func TestOnlySlipsInACLsAreFound(t *testing.T) {
	type acl = records.AccessControlEntry
	for field, test := range map[string]struct {
		set          func(*acl, string)
		sound, slips []string
	}{
		"topic": {
			func(a *acl, v string) { a.ResourceName = v },
			[]string{"*", "a.b_c-1", "__consumer_offsets"},
			[]string{"orders-*", "*-eu", "a,b", "a b", ".", "orders.+", strings.Repeat("a", 250)},
		},
		"topic prefix": {
			func(a *acl, v string) { a.ResourceName, a.PatternType = v, image.ACLPrefixed },
			[]string{"orders-", ".", "_"},
			[]string{"*", "orders-*", "^orders"},
		},
		"group": {
			func(a *acl, v string) { a.ResourceName, a.ResourceType = v, int8(access.GroupType) },
			[]string{"*", "my group", "a*b", "größe"},
			[]string{"app-*"},
		},
		"principal": {
			func(a *acl, v string) { a.Principal = v },
			[]string{
				"User:*", "User:ANONYMOUS", "Group:admins", "User:a@EXAMPLE.COM", "User:Jane Doe", "User:system:serviceaccount:a:b",
				"User:CN=*.example.com", `User:CN=Doe\, Jane,O=Example\, OU=Inc`, "User:Doe, Jane", "User:user:1",
				"User:CN=a = b", "User:/apps/shop", "User:subject=7",
			},
			[]string{
				"user:alice", "USER:*", "User :a", "User: a", "User:", ":a", "User:app-*", "Group:*", "User:User:a", "User:CN=a, OU=b",
				"User:O = Shop, CN = app", "User:CN = app", "User:/O=Shop/CN=app", "User:subject=CN=app,O=Shop", "User:cn=a, ou=b",
			},
		},
		"host": {
			func(a *acl, v string) { a.Host = v },
			[]string{"10.0.0.1", "0:0:0:0:0:0:0:1", "fe80:0:0:0:0:0:0:1%eth0", "10.0.0.0/8", "2001:db8::/32"},
			[]string{
				"::1", "2001:DB8:0:0:0:0:0:1", "::ffff:10.0.0.1", "localhost", "10.0.0.*", "10.0.0.1:9092", "010.0.0.1", "", "a/8",
				"0.0.0.0", "0:0:0:0:0:0:0:0",
			},
		},
	} {
		for want, values := range [][]string{test.sound, test.slips} {
			for _, value := range values {
				a := soundACL()
				test.set(a, value)
				if found := ACL(a); len(found) != want {
					t.Errorf("%s %q: %q, want %d findings", field, value, found, want)
				}
			}
		}
	}
}

func TestSuggestedHostMatchesTheClient(t *testing.T) {
	for host, client := range map[string]string{
		"::1": "::1", "2001:db8::a": "2001:db8::a", "::ffff:10.0.0.1": "10.0.0.1", "010.0.0.1": "10.0.0.1",
	} {
		_, suggested, _ := strings.Cut(strings.TrimSuffix(checkHost(host), "."), "; use ")
		if !access.NewHost(client).Matches(suggested) || checkHost(suggested) != "" {
			t.Errorf("%q does not help for %s", suggested, client)
		}
	}
}

func TestOnlySlipsInQuotasAreFound(t *testing.T) {
	for entityType, names := range map[string][2][]string{
		image.QuotaUser:     {{"alice", "default", "CN=a,OU=b", "system:a"}, {"User:alice", "user:a", "*", "<default>", "a ", "CN=a, OU=b"}},
		image.QuotaClientID: {{"app", "User:a", " a b "}, {"*", "app-*"}},
		image.QuotaIP:       {{"::1", "localhost"}, nil},
	} {
		for want := range names {
			for _, name := range names[want] {
				if found := Quota([]records.QuotaEntity{{Type: entityType, Name: &name}}); len(found) != want {
					t.Errorf("%s %q: %q, want %d findings", entityType, name, found, want)
				}
			}
		}
		if found := Quota([]records.QuotaEntity{{Type: entityType}}); found != nil {
			t.Errorf("the default %s: %q", entityType, found)
		}
	}
}

func TestUsualACLsCostNoMemory(t *testing.T) {
	for _, host := range []string{"*", "10.0.0.1", "10.0.0.0/8"} {
		a := soundACL()
		a.Host = host
		if n := testing.AllocsPerRun(10, func() { ACL(a) }); n > 0 {
			t.Errorf("host %s: %v allocations", host, n)
		}
	}
}

func BenchmarkHundredThousandACLs(b *testing.B) {
	e := new(image.Image).Edit()
	for n := range 100_000 {
		a := soundACL()
		a.ID = records.UUID{1, byte(n >> 16), byte(n >> 8), byte(n)}
		a.ResourceName = fmt.Sprint("orders-", n)
		e.Replay(a, int64(n))
	}
	for b.Loop() {
		for a := range e.Image().ACLs() {
			ACL(a)
		}
	}
}

func TestOperationsThatNoRequestChecksAreFound(t *testing.T) {
	for resourceType, want := range map[access.ResourceType]string{
		access.TopicType:           "ALL READ WRITE CREATE DELETE ALTER DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS",
		access.GroupType:           "ALL READ DELETE DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS",
		access.ClusterType:         "ALL CREATE DELETE ALTER DESCRIBE CLUSTER_ACTION DESCRIBE_CONFIGS ALTER_CONFIGS IDEMPOTENT_WRITE",
		access.TransactionalIDType: "ALL WRITE DESCRIBE TWO_PHASE_COMMIT",
		access.DelegationTokenType: "ALL DESCRIBE",
		access.UserType:            "ALL CREATE_TOKENS DESCRIBE_TOKENS",
	} {
		var accepted []string
		for operation := access.All; operation <= access.TwoPhaseCommit; operation++ {
			acl := soundACL()
			acl.ResourceType, acl.Operation = int8(resourceType), int8(operation)
			if ACL(acl) == nil {
				accepted = append(accepted, operation.String())
			}
		}
		if got := strings.Join(accepted, " "); got != want {
			t.Errorf("%v: no finding for %s, want %s", resourceType, got, want)
		}
	}
}

func TestFindingSaysIfAnUncheckedOperationImpliesDescribe(t *testing.T) {
	const deny, allow = 2, 3
	for _, test := range []struct {
		resourceType access.ResourceType
		operation    access.Operation
		permission   int8
		implies      bool
	}{
		{access.ClusterType, access.Write, allow, true},
		{access.ClusterType, access.Write, deny, false},
		{access.GroupType, access.Create, allow, false},
		{access.UserType, access.Write, allow, false},
	} {
		acl := soundACL()
		acl.ResourceType, acl.Operation, acl.PermissionType = int8(test.resourceType), int8(test.operation), test.permission
		if finding := checkOperation(acl); strings.Contains(finding, "only allows DESCRIBE") != test.implies {
			t.Errorf("%+v: %s", test, finding)
		}
	}
}

func TestAmbiguousNamesAreNoSlips(t *testing.T) {
	for _, test := range []struct {
		resourceType    access.ResourceType
		name, principal string
		want            int
	}{
		{access.GroupType, "*", "User:*", 0},
		{access.GroupType, "my group", "User:team:app", 0},
		{access.UserType, "User:CN=a,O=b", "User:CN=a,O=b", 0},
		{access.GroupType, "a,b", "team:app", 2},
		{access.GroupType, "a ", "User:a,b", 2},
		{access.GroupType, "*-eu", "User:*@example.com", 2},
		{access.TransactionalIDType, "a;b", "User:CN=a;User:CN=b", 2},
		{access.GroupType, "*", "User:cn=app,o=shop", 1},
		{access.UserType, "alice", "User:emailAddress=a@example.com,CN=a", 2},
	} {
		acl := soundACL()
		acl.ResourceType, acl.ResourceName, acl.Principal = int8(test.resourceType), test.name, test.principal
		acl.Operation = int8(access.All)
		if found := Ambiguities(acl); len(found) != test.want || ACL(acl) != nil {
			t.Errorf("%+v: the ambiguities %q and the slips %q", test, found, ACL(acl))
		}
	}
}
