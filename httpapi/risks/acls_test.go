package risks

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/harness/testenv"
	"yakt/records"
)

// parseACL reads "PERMISSION USER OPERATION RESOURCE [HOST]". The resource is "cluster" or a topic; a prefix ends with "+".
func parseACL(text string) *records.AccessControlEntry {
	words := strings.Fields(text + " *")
	permission, _ := kmsg.ParseACLPermissionType(words[0])
	operation, _ := kmsg.ParseACLOperation(words[2])
	name, isPrefix := strings.CutSuffix(words[3], "+")
	acl := &records.AccessControlEntry{
		PermissionType: int8(permission), Principal: "User:" + words[1], Operation: int8(operation),
		ResourceType: int8(access.TopicType), ResourceName: name, PatternType: image.ACLLiteral, Host: words[4],
	}
	if isPrefix {
		acl.PatternType = image.ACLPrefixed
	}
	if name == "cluster" {
		acl.ResourceType, acl.ResourceName = int8(access.ClusterType), access.Cluster.Name
	}
	return acl
}

// aclChangeOf reads a list of ACLs. One with "+" before it is created, one with "-" is deleted, and any other stays.
func aclChangeOf(list string, openByDefault bool) ACLChange {
	authorizer, _ := access.New("User:root", fmt.Sprint(openByDefault))
	c := ACLChange{Security: &Security{
		Authorizer: authorizer, Caller: access.Caller{Principal: "User:me", Host: "10.0.0.9"}, SeesSettings: true,
		Logins: Logins{Brokers: map[int32]access.Caller{1: {Principal: "User:broker", Host: "10.0.0.1"}}, BrokerClient: "User:client"},
	}}
	before, after := new(image.Image).Edit(), new(image.Image).Edit()
	for i, text := range strings.Split(list, ", ") {
		acl := parseACL(strings.TrimLeft(text, "+-"))
		acl.ID = records.UUID{1, byte(i >> 8), byte(i)}
		if text[0] == '+' {
			c.Created = append(c.Created, acl)
		} else {
			before.Replay(acl, int64(i))
		}
		if text[0] == '-' {
			c.Deleted = append(c.Deleted, acl)
		} else {
			after.Replay(acl, int64(i))
		}
	}
	c.Before, c.After = before.Image(), after.Image()
	return c
}

// wantSecurityCodes expects the codes in their order, with a "!" after each that needs consent.
func wantSecurityCodes(t *testing.T, name string, found []Risk, want string) {
	t.Helper()
	var codes []string
	for _, risk := range found {
		code := string(risk.Code)
		if risk.NeedsConsent {
			code += "!"
		}
		codes = append(codes, code)
	}
	if strings.Join(codes, " ") != want {
		t.Errorf("%s: want %q, got %v", name, want, found)
	}
}

func TestACLChangesHaveExactlyTheirRisks(t *testing.T) {
	for list, want := range map[string]string{
		"+allow a read t":                   "FIRST_ACL!",
		"+allow a read t, allow b read t+":  "",
		"+allow a read t+, allow b read t":  "FIRST_ACL!",
		"+allow a read *, allow b read *+":  "FIRST_ACL! CONTROLLERS_LOCKED_OUT",
		"+allow a read t, +allow * all t":   "",
		"+allow * all t 10.0.0.1":           "FIRST_ACL!",
		"+allow * read t":                   "FIRST_ACL!",
		"+deny * all t":                     "DENIAL_ADDED! CLUSTER_PERMISSION_WINS CLUSTER_PERMISSION_WINS FIRST_ACL!",
		"+deny root read t, allow b read *": "ACL_WITHOUT_EFFECT DENIAL_ADDED!",
		"+deny a read t*, allow b read *":   "ACL_WITHOUT_EFFECT DENIAL_ADDED!",
		"+deny a;b read t, allow b read *":  "AMBIGUOUS_NAME DENIAL_ADDED!",
		"+allow a read t, deny * all *":     "ACL_OVERRIDDEN",
		"-allow a read t, allow * read t+":  "GRANT_REMOVED! ACL_OVERRIDDEN",
		"+allow a all t, deny a write t":    "ACL_OVERRIDDEN",
		"-allow a all t, allow * read t":    "GRANT_REMOVED! CLUSTER_PERMISSION_WINS CLUSTER_PERMISSION_WINS ACL_OVERRIDDEN",
		"-allow a all t, allow b read t":    "GRANT_REMOVED! CLUSTER_PERMISSION_WINS CLUSTER_PERMISSION_WINS",
		"-allow a read t, allow b read t":   "GRANT_REMOVED!",
		"-allow a read t, -allow a write t": "GRANT_REMOVED! LAST_ACL",
		"-deny a read t+, allow b read t":   "DENIAL_REMOVED! LAST_ACL",

		"+allow a all cluster":                                            "FIRST_ACL! CALLER_LOCKED_OUT BROKERS_LOCKED_OUT CONTROLLERS_LOCKED_OUT",
		"+deny * all cluster 10.0.0.1, allow * all cluster":               "DENIAL_ADDED! BROKERS_LOCKED_OUT",
		"+deny broker all cluster 10.0.0.2, allow * all cluster":          "DENIAL_ADDED!",
		"-allow me alter cluster, allow a all cluster":                    "GRANT_REMOVED! CALLER_LOCKED_OUT",
		"-allow client read * 10.0.0.5, allow a all *":                    "GRANT_REMOVED! CONTROLLERS_LOCKED_OUT",
		"+deny client read *, allow client read * 10.0.0.5":               "DENIAL_ADDED! CONTROLLERS_LOCKED_OUT",
		"+deny * all cluster 10.0.0.5, allow client all cluster 10.0.0.5": "DENIAL_ADDED! CONTROLLERS_LOCKED_OUT",
		"-allow b all cluster+, allow a all cluster":                      "GRANT_REMOVED!",
	} {
		wantSecurityCodes(t, list, aclChangeOf(list, true).Risks(), want)
	}
	withoutClient := aclChangeOf("+allow a read *", true)
	withoutClient.Security.Logins.BrokerClient = ""
	wantSecurityCodes(t, "no login at the brokers", withoutClient.Risks(), "FIRST_ACL!")
	wantSecurityCodes(t, "a closed default", aclChangeOf("-allow a read t", false).Risks(), "GRANT_REMOVED! NOT_CHECKED")
}

func TestRisksOfACLsRevealNoHiddenSetting(t *testing.T) {
	const list = "-allow client read *, +deny root read t, -allow client all cluster, allow * alter cluster, allow broker all cluster"
	open, closed := aclChangeOf(list, true), aclChangeOf(list, false)
	open.Security.SeesSettings = false
	closed.Security = &Security{Authorizer: new(access.Authorizer)}
	if !slices.Equal(open.Risks(), closed.Risks()) {
		t.Errorf("the risks depend on the settings:\n%v\n%v", open.Risks(), closed.Risks())
	}
	if !slices.Contains(open.Risks(), hiddenLogins) {
		t.Errorf("want the hidden check to be named, got %v", open.Risks())
	}
}

func TestOnlyASoundDenialPromisesALossOfAccess(t *testing.T) {
	for user, want := range map[string]string{"a": "User:a loses access", "a,b": "may deny nothing"} {
		if found := aclChangeOf("+deny "+user+" read t", false).Risks(); !strings.Contains(fmt.Sprint(found), want) {
			t.Errorf("want %q, got %v", want, found)
		}
	}
}

func TestLargeACLChangeHasFewRisks(t *testing.T) {
	var list []string
	for i := range 1000 {
		list = append(list, fmt.Sprint("+allow a read t", i))
	}
	found := aclChangeOf(strings.Join(list, ", "), true).Risks()
	wantSecurityCodes(t, "1000 topics", found, strings.Repeat("FIRST_ACL! ", maxACLRisks)+"NOT_CHECKED")
	if last := found[maxACLRisks-1]; !strings.Contains(last.Message, "900 more") {
		t.Errorf("want the number of the others, got %v", last)
	}
}

func TestPreviewCoversEverybodyWhoseAccessChanges(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(), 0))
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	changed := 0
	for range 500 {
		sign := pick("+", "-")
		var acls []string
		for range 1 + random.IntN(5) {
			acls = append(acls, pick(sign, "")+strings.Join([]string{
				pick("allow", "allow", "deny"), pick("alice", "bob", "*"), pick("read", "describe", "all"),
				pick("a", "a+", "ab", "ab+", "*", "cluster"), pick("*", "*", "10.0.0.1", "10.0.0.0/24"),
			}, " "))
		}
		c := aclChangeOf(strings.Join(acls, ", "), random.IntN(2) == 0)
		found := c.Risks()

		for range 100 {
			client := access.Caller{Principal: "User:" + pick("alice", "bob", "carol"), Host: pick("10.0.0.1", "10.0.0.2", "::1")}
			op := []access.Operation{access.Read, access.Write, access.Describe}[random.IntN(3)]
			on := access.Topic(pick("a", "ab", "abc", "ax", "z"))
			if random.IntN(6) == 0 {
				on = access.Cluster
			}
			after := c.Security.Authorizer.Decide(c.After, client, op, on)
			if after.Allowed == c.Security.Authorizer.Allowed(c.Before, client, op, on) {
				continue
			}
			changed++
			isRequested := after.Allowed && slices.ContainsFunc(c.Created, func(acl *records.AccessControlEntry) bool { return acl.ID == after.ACL.ID })
			announces := func(risk Risk) bool { return announcesAccess(risk, client.Principal, on, after.Allowed) }
			if !isRequested && !slices.ContainsFunc(found, announces) {
				t.Fatalf("%q: %v on %v for %+v becomes %t, but the risks are %v", acls, op, on, client, after.Allowed, found)
			}
		}
	}
	if changed < 1000 {
		t.Errorf("only %d decisions have changed", changed)
	}
}

// announcesAccess reports whether a reader of a risk would expect a principal to gain or lose access to a resource.
func announcesAccess(risk Risk, principal string, on access.Resource, gains bool) bool {
	says := func(text string) bool { return strings.Contains(risk.Message, text) }
	names := []string{"the cluster"}
	if on != access.Cluster {
		names = []string{"all topics", fmt.Sprintf("topic %q", on.Name)}
		for i := range on.Name {
			names = append(names, fmt.Sprintf("prefix %q", on.Name[:i+1]))
		}
	}
	namesResource := slices.ContainsFunc(names, says)
	namesPrincipal := says(principal) || says("User:*")

	if gains {
		return risk.Code == LastACL && namesResource || risk.Code == DenialRemoved && namesPrincipal
	}
	return risk.Code == FirstACL && namesResource || risk.Code == GrantRemoved && namesPrincipal ||
		risk.Code == DenialAdded && namesPrincipal && namesResource
}
