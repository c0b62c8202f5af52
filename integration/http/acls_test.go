package http

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// acl is an ACL as the routes have it.
type acl struct {
	ResourceType   string `json:"resourceType"`
	ResourceName   string `json:"resourceName"`
	PatternType    string `json:"patternType"`
	Principal      string `json:"principal"`
	Host           string `json:"host"`
	Operation      string `json:"operation"`
	PermissionType string `json:"permissionType"`
}

// oddPrincipal has each character that means something in a URL.
const oddPrincipal = "User:CN=a b,OU=c/d+e&f;g#h%i?*"

var someACLs = []acl{
	{"TOPIC", "orders", "LITERAL", "User:alice", "*", "READ", "ALLOW"},
	{"TOPIC", "orders", "PREFIXED", "User:alice", "10.0.0.1", "WRITE", "ALLOW"},
	{"TOPIC", "ord", "PREFIXED", oddPrincipal, "*", "ALL", "ALLOW"},
	{"TOPIC", "*", "LITERAL", "User:*", "0:0:0:0:0:0:0:1", "DELETE", "DENY"},
	{"GROUP", "ANY", "LITERAL", oddPrincipal, "*", "READ", "ALLOW"},
	{"TRANSACTIONAL_ID", "a/b c,d=*", "LITERAL", "User:bob", "*", "DESCRIBE", "ALLOW"},
	{"CLUSTER", "kafka-cluster", "LITERAL", "User:bob", "*", "ALTER_CONFIGS", "DENY"},
	{"USER", "User:alice", "LITERAL", "User:bob", "*", "DESCRIBE_TOKENS", "ALLOW"},
}

func createACLs(t *testing.T, y *harness.Yakt, all ...acl) {
	t.Helper()
	for _, a := range all {
		body, _ := json.Marshal(a)
		if created := must[acl](t, y, "POST", "/v1/acls", string(body)); created != a {
			t.Errorf("created %v, want %v", created, a)
		}
	}
}

// aclsByKafka returns all ACLs as a Kafka client gets them.
func aclsByKafka(t *testing.T, y *harness.Yakt) (all []acl) {
	t.Helper()
	client, ctx := admin(t, y)
	defer client.Close()
	results, err := client.DescribeACLs(ctx, kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).
		Allow().AllowHosts().Deny().DenyHosts().Operations(kadm.OpAny))
	if err != nil || len(results) != 1 || results[0].Err != nil {
		t.Fatal(results, err)
	}
	for _, d := range results[0].Described {
		all = append(all, acl{
			d.Type.String(), d.Name, d.Pattern.String(), d.Principal, d.Host, d.Operation.String(), d.Permission.String(),
		})
	}
	return all
}

// checkEntries compares two lists in any order.
func checkEntries[T any](t *testing.T, what string, got, want []T) {
	t.Helper()
	sorted := func(list []T) (texts []string) {
		for _, entry := range list {
			texts = append(texts, fmt.Sprintf("%+v", entry))
		}
		slices.Sort(texts)
		return texts
	}
	if !slices.Equal(sorted(got), sorted(want)) {
		t.Errorf("%s:\n%.2000q\nwant\n%.2000q", what, sorted(got), sorted(want))
	}
}

func TestDeletionRemovesTheACLsThatItsFilterLists(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y := startWithAuthorizer(t)
	createACLs(t, y, someACLs...)
	checkEntries(t, "Kafka's list", aclsByKafka(t, y), someACLs)

	for filter, indexes := range map[string][]int{
		"principal=" + url.QueryEscape(oddPrincipal):   {2, 4},
		"resourceName=" + url.QueryEscape("a/b c,d=*"): {5},

		"principal=User:*":    {3},
		"principal=*":         {},
		"principal=ANY":       {},
		"resourceName=*":      {3},
		"resourceName=ANY":    {4},
		"resourceName=orders": {0, 1},

		"resourceName=orders&patternType=LITERAL":                       {0},
		"resourceName=orders&patternType=PREFIXED":                      {1},
		"resourceName=orders&patternType=MATCH&resourceType=TOPIC":      {0, 1, 2, 3},
		"resourceName=orders&patternType=MATCH&operation=ALL":           {2},
		"resourceName=orders&resourceType=GROUP":                        {},
		"principal=User:alice&host=*":                                   {0},
		"principal=User:bob&permissionType=DENY":                        {6},
		"principal=User:bob&resourceType=ANY&operation=DESCRIBE_TOKENS": {7},
	} {
		var matching, others []acl
		for i, a := range someACLs {
			if slices.Contains(indexes, i) {
				matching = append(matching, a)
			} else {
				others = append(others, a)
			}
		}
		listed := must[struct{ ACLs []acl }](t, y, "GET", "/v1/acls?"+filter, "").ACLs
		checkEntries(t, "listed by "+filter, listed, matching)
		deleted := must[struct{ Deleted []acl }](t, y, "DELETE", "/v1/acls?"+filter, "").Deleted
		checkEntries(t, "deleted by "+filter, deleted, matching)
		checkEntries(t, "left by "+filter, aclsByKafka(t, y), others)
		createACLs(t, y, deleted...)
	}
}

func TestMistakesChangeNoACL(t *testing.T) {
	t.Parallel()
	y := startWithAuthorizer(t)
	createACLs(t, y, someACLs...)
	before := y.MustMetadata(t).Offset

	const needsName = "needs the parameter principal or resourceName"
	for filter, message := range map[string]string{
		"":                             needsName,
		"/":                            needsName,
		"?":                            needsName,
		"?patternType=MATCH":           needsName,
		"?permissionType=ALLOW&host=*": needsName,
		"?resourceType=ANY&patternType=ANY&operation=ANY&permissionType=ANY": needsName,

		"?principle=User:alice":                      "Unknown parameter",
		"?Principal=User:alice":                      "Unknown parameter",
		"?principal=User:alice&limit=1":              "Unknown parameter",
		"?principal=User:alice&search=x":             "Unknown parameter",
		"?principal=User:alice&principal=User:bob":   "occurs twice",
		"?principal":                                 "principal is empty",
		"?principal=User:alice&resourceName=":        "resourceName is empty",
		"?principal=User:alice&host=":                "host is empty",
		"?principal=User:alice&operation=":           "operation cannot be",
		"?principal=User:alice&operation=REED":       "one of ANY, ALL, READ",
		"?principal=User:alice&resourceType=1":       "resourceType cannot be",
		"?principal=User:alice&resourceName=a;b":     "query string is invalid",
		"?principal=User:alice&resourceName=100%":    "query string is invalid",
		"?principal=User:alice&permissionType=DENY,": "permissionType cannot be",
	} {
		expect(t, y, "DELETE", "/v1/acls"+filter, "", 400, message)
	}
	expect(t, y, "DELETE", "/v1/acls?principal=User:alice", `{"operation":"READ"}`, 400, "Unknown field")
	expect(t, y, "DELETE", "/v1/acls?operation=READ", `{"filters":["principal=User:alice"]}`, 400, "either")
	for filters, message := range map[string]string{
		``: "at least one", `"principal=User:alice","operation=READ"`: "needs the parameter", `null`: "Entry 1 of filters",
		`"principal=User:alice&hots=a"`: "Unknown parameter", `"principal=User:alice&validateOnly=true"`: "Unknown parameter",
	} {
		expect(t, y, "DELETE", "/v1/acls", `{"filters":[`+filters+`]}`, 400, message)
	}

	const valid = `{"resourceType":"TOPIC","resourceName":"orders","principal":"User:alice","operation":"READ",` +
		`"permissionType":"ALLOW"}`
	expect(t, y, "POST", "/v1/acls", valid, 201, `"patternType":"LITERAL","principal":"User:alice","host":"*"`) // It exists.
	for _, mistake := range []struct{ right, wrong, message string }{
		{`"TOPIC"`, `"ANY"`, "one of TOPIC, GROUP"},
		{`"TOPIC"`, `"CLUSTER"`, "must be kafka-cluster"},
		{`"orders"`, `""`, "names no resource"},
		{`"orders"`, `"orders","patternType":"MATCH"`, "one of LITERAL, PREFIXED"},
		{`"User:alice"`, `"alice"`, "has no type"},
		{`"READ"`, `"ANY"`, "operation cannot be"},
		{`,"permissionType":"ALLOW"`, ``, "permissionType is missing"},
	} {
		expect(t, y, "POST", "/v1/acls", strings.Replace(valid, mistake.right, mistake.wrong, 1), 400, mistake.message)
	}

	if after := y.MustMetadata(t).Offset; after != before {
		t.Errorf("the requests moved the offset from %d to %d", before, after)
	}
}

// TestPagesHaveEachACLOnce deletes each page before it asks for the next. Some ACLs differ only after more text than
// a URL may have.
func TestPagesHaveEachACLOnce(t *testing.T) {
	t.Parallel()
	y := startWithAuthorizer(t)
	all := slices.Clone(someACLs)
	long := strings.Repeat("x", 32_000)
	for i := range 3 {
		all = append(all, acl{"GROUP", long, "LITERAL", fmt.Sprint("User:", long, i), "*", "TWO_PHASE_COMMIT", "ALLOW"})
	}
	createACLs(t, y, all...)

	type page struct {
		Total int
		Next  *string
		ACLs  []acl
	}
	if found := must[page](t, y, "GET", "/v1/acls?search=ALICE&limit=1", ""); found.Total != 3 || len(found.ACLs) != 1 {
		t.Errorf("the search finds %+v, want one of 3", found)
	}

	var listed []acl
	for after := new(""); after != nil; {
		p := must[page](t, y, "GET", "/v1/acls?limit=1&after="+*after, "")
		listed, after = append(listed, p.ACLs...), p.Next
		if a := p.ACLs[0]; a.ResourceName != long {
			filter := url.Values{"resourceName": {a.ResourceName}, "patternType": {a.PatternType}}
			must[any](t, y, "DELETE", "/v1/acls?"+filter.Encode(), "")
		}
	}
	checkEntries(t, "all pages", listed, all)
}

func TestACLsNeedAnAuthorizer(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	body, _ := json.Marshal(someACLs[0])
	expect(t, y, "GET", "/v1/acls", "", 409, "No Authorizer is configured")
	expect(t, y, "POST", "/v1/acls", string(body), 409, "authorizer.class.name")
	expect(t, y, "DELETE", "/v1/acls?principal=User:alice", "", 409, "SECURITY_DISABLED")
}

func TestPreviewsAndChecksShowOnlyWhatTheCallerMaySee(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	_, expect := startSecuredQuorum(t)
	const (
		check    = "/v1/acls/check?principal=User:admin&operation=READ&resourceType=TOPIC&resourceName=t"
		acls     = "/v1/acls?validateOnly=true"
		ownUser  = "/v1/users/alice?validateOnly=true"
		ownACLs  = `{"filters":["principal=User:alice","resourceName=kafka-cluster"]}`
		password = `{"password":"alice-secret"}`
		denied   = "CLUSTER_AUTHORIZATION_FAILED"
	)
	expect("admin", "PUT", "/v1/users/alice", password, 200, "")
	expect("admin", "GET", check, "", 200, `"setting":"super.users"`)
	expect("alice", "GET", check, "", 403, denied)

	grantOnCluster(expect, "ALLOW", "DESCRIBE")
	expect("alice", "GET", check, "", 200, `"setting":null`)
	expect("alice", "POST", acls, newACL, 403, denied)
	expect("alice", "DELETE", acls, ownACLs, 403, denied)
	expect("alice", "DELETE", ownUser, "", 403, denied)

	grantOnCluster(expect, "ALLOW", "ALTER")
	expect("alice", "POST", acls, newACL, 201, "FIRST_ACL")
	expect("alice", "DELETE", acls, ownACLs, 200, "CALLER_LOCKED_OUT")
	expect("alice", "DELETE", ownUser, "", 200, "CALLER_LOCKED_OUT")
	expect("alice", "DELETE", ownUser, "", 200, `"credentials":[]`)
	expect("alice", "GET", "/v1/acls", "", 200, `"total":2`)

	grantOnCluster(expect, "DENY", "DESCRIBE")
	expect("alice", "POST", acls, newACL, 201, `"risks":[{"code":"NOT_CHECKED"`)
	expect("alice", "PUT", ownUser, password, 200, `"credentials":null`)
	expect("alice", "PUT", "/v1/users/nobody?validateOnly=true", password, 200, "PASSWORD_REPLACED")
	expect("alice", "DELETE", "/v1/users/nobody?validateOnly=true", "", 200, "NOT_CHECKED")
	expect("alice", "DELETE", acls, ownACLs, 200, `"deleted":[]`)
	expect("alice", "DELETE", acls, ownACLs, 200, `"risks":[{"code":"NOT_CHECKED"`)

	// A risk refuses nothing, and a batch stores its valid ACLs.
	expect("alice", "DELETE", "/v1/acls", ownACLs, 200, "DENY")
	invalid := strings.Replace(newACL, "User:", "", 1)
	expect("admin", "POST", "/v1/acls/batch", `{"acls":[`+newACL+","+invalid+`]}`, 400, "(1) have been created")
}
