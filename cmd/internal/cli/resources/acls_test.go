package resources

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/httpapi/api"
)

func newClusterWithAuthorizer(t *testing.T) *cluster {
	return newCluster(t, cmdtest.Settings(t,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nallow.everyone.if.no.acl.found=true"))
}

func (c *cluster) wantACLs(filter string, n int) {
	c.t.Helper()
	var listed struct{ ACLs []api.ACLBinding }
	if c.decode("acls list "+filter, &listed); len(listed.ACLs) != n {
		c.t.Fatalf("%q: want %d ACLs, got %v", filter, n, listed.ACLs)
	}
}

func TestACLsThatCanLockUsersOutNeedYes(t *testing.T) {
	c := newClusterWithAuthorizer(t)
	const create = "acls create --allow-principal alice --operation read "

	c.wantRisk(create+"--topic shop-orders", `first ACL on the topic "shop-orders"`)
	c.wantRows(create+"--topic shop-orders", "There is nothing to change.")
	c.wantHarmless("acls create --allow-principal bob --operation DescribeConfigs,write --topic shop-orders")
	c.wantRisk(create+"--group shop-orders", "first ACL on the group")
	c.wantRisk(create+"--topic shop-orders --pattern-type prefixed", "first ACL on the topics with the prefix")
	c.wantRisk(create+"--topic shop- --pattern-type PREFIXED", "first ACL")
	c.wantHarmless(create + "--topic shop-returns")
	c.wantHarmless(create + "--topic shop-eu- --pattern-type prefixed")
	c.wantRisk("acls create --deny-principal bob --operation read --topic shop-orders", "denial")
	c.wantHarmless("acls create --allow-principal * --operation all --topic public")
	c.wantRisk(create+"--transactional-id *", "first ACL on all transactional ids")
	c.wantHarmless(create + "--transactional-id any")

	// The caller is no super user, so it would be locked out if the ACL of the brokers came alone.
	c.wantRisk("acls create --allow-principal broker --allow-principal ANONYMOUS --operation all --cluster", "the brokers")
	c.wantACLs("--cluster", 2)
}

func TestACLsAreListedAndDeletedByTheirFlags(t *testing.T) {
	c := newClusterWithAuthorizer(t)
	c.wantRows("acls create --allow-principal alice --producer --consumer --topic orders --group shop --transactional-id tx --yes")
	c.wantRows("acls create --allow-principal CN=bob,O=x --allow-host 192.0.2.1 --operation read --topic ord --pattern-type prefixed --yes")
	c.wantRows("acls", "User:alice * GROUP shop LITERAL READ ALLOW", "User:CN=bob,O=x 192.0.2.1 TOPIC ord PREFIXED READ ALLOW")
	c.wantRows("acls list --topic ordinals", "To include the ACLs that apply by a prefix or a wildcard, use --pattern-type match.")
	c.wantACLs("", 8)
	c.wantACLs("--topic orders", 4)
	c.wantACLs("--topic orders --pattern-type match", 5)
	c.wantACLs("--pattern-type prefixed", 1)
	c.wantACLs("--deny-principal alice", 0)

	c.wantRisk("acls delete --principal alice --operation write", `delete the ACL ALLOW User:alice WRITE on the transactional id "tx"`)
	c.wantACLs("", 6)
	c.wantRows("acls delete --principal nobody", "There is nothing to change.")
	if out := c.wantRows("acls create --allow-principal alice --operation read --topic x* --yes"); !strings.Contains(out, "Warning: A *") {
		t.Errorf("want the controller's warning, got\n%s", out)
	}

	for line, want := range map[string]string{
		"delete --operation read --yes":                             "could match all ACLs",
		"delete --principal alice --topic= --yes":                   "empty",
		"delete --principal= --topic orders --yes":                  "empty",
		"create --allow-principal a --idempotent --topic t":         "needs --producer",
		"create --allow-principal a --topic t":                      "no operation",
		"create --allow-principal a --operation read":               "no resource",
		"create --topic t --operation read":                         "no principal",
		"create --allow-principal a,b --producer --topic t":         "repeat the flag",
		"create --allow-principal a --operation reed":               "unknown",
		"create --allow-principal a --consumer --topic t":           "--group",
		"create --allow-principal a --producer --cluster":           "--topic",
		"create --allow-principal a --producer --topic t --group g": "GROUP",
		"create --deny-host 192.0.2.1 --producer --topic t":         "--deny-principal",
	} {
		c.wantRefusal("acls "+line, want)
	}
	c.wantACLs("", 7)

	c.wantRefusal("acls create --allow-principal a --allow-host 192.0.2.1,bad/9 --operation read --topic t --yes", "none has been created")
	c.wantACLs("", 7)
}

func TestHostsNarrowThePrincipalsOfAFilter(t *testing.T) {
	c := newClusterWithAuthorizer(t)
	c.wantRows("acls create --allow-principal alice --allow-principal bob --allow-host 192.0.2.7,192.0.2.8 " +
		"--deny-principal alice --deny-principal bob --deny-host 192.0.2.7,192.0.2.9 --operation read --topic orders --yes")
	for filter, n := range map[string]int{
		"--principal alice":                                              4,
		"--allow-host 192.0.2.7":                                         2,
		"--principal alice --deny-host 192.0.2.7":                        1,
		"--principal alice --allow-host 192.0.2.7 --deny-host 192.0.2.9": 2,
		"--principal alice --allow-principal bob --allow-host 192.0.2.7": 2,
		"--principal alice --deny-principal bob":                         6,
	} {
		c.wantACLs(filter, n)
	}
	c.wantRefusal("acls delete --allow-principal alice --deny-host 192.0.2.7 --topic orders --yes", "needs --deny-principal")
	c.wantRefusal("acls delete --deny-principal alice --allow-host 192.0.2.7 --topic orders --yes", "needs --allow-principal")

	c.wantRows("acls delete --principal alice --allow-host 192.0.2.7 --topic orders --yes")
	c.wantACLs("--principal alice", 3)
	c.wantACLs("--principal bob", 4)
}

// wantPreview checks the codes of a dry run.
func (c *cluster) wantPreview(line, codes string) {
	c.t.Helper()
	var preview struct{ RiskCodes []string }
	if c.decode(line+" --dry-run", &preview); strings.Join(preview.RiskCodes, " ") != codes {
		c.t.Errorf("%s: want the codes %s, got %v", line, codes, preview.RiskCodes)
	}
}

func TestFiltersAreJudgedAndDeletedTogether(t *testing.T) {
	c := newClusterWithAuthorizer(t)
	c.wantRows("acls create --allow-principal alice --operation read,write --topic orders --yes")
	c.wantPreview("acls delete --topic orders --operation read", "GRANT_REMOVED")
	c.wantPreview("acls delete --topic orders --operation read,write", "GRANT_REMOVED LAST_ACL")

	const producer = "acls create --allow-principal alice --producer --idempotent --topic orders"
	c.wantPreview(producer, "FIRST_ACL CALLER_LOCKED_OUT")
	c.wantRows("acls create --allow-principal ANONYMOUS --operation alter,describe,create --cluster --yes")
	c.wantRows(producer, "create the ACL ALLOW User:alice IDEMPOTENT_WRITE on the cluster")

	// The first filter alone would take away the permission for the second.
	c.wantRisk("acls delete --cluster --operation alter,create", "you cannot undo")
	c.wantACLs("--principal ANONYMOUS", 1)
	c.wantRefusal("acls delete --topic orders --yes", "permission ALTER")
	c.wantRefusal("acls delete --topic orders --dry-run", "permission ALTER")
	c.wantRefusal("acls create --allow-principal bob --operation read --topic orders --dry-run", "permission ALTER")
	c.wantRefusal("users create bob --dry-run", "permission ALTER")
}

func TestDeletionTooLargeForOneRequestIsJudgedFilterByFilter(t *testing.T) {
	c := newClusterWithAuthorizer(t)
	c.wantRows("acls create --allow-principal alice --operation read --topic orders --yes")
	filters := "acls delete --principal alice"
	for i := range 20 {
		filters += " --principal " + strings.Repeat("x", maxACLFilterBytes/20+i)
	}
	c.wantPreview(filters, "NOT_CHECKED GRANT_REMOVED LAST_ACL")
	c.wantRisk(filters, "User:alice")
	c.wantACLs("", 0)
}

func TestCheckNamesWhatDecides(t *testing.T) {
	c := newClusterWithAuthorizer(t)
	const check = "acls check --principal alice --topic orders --operation "
	c.wantRows(check+"read", "Allowed. The resource has no ACL, and allow.everyone.if.no.acl.found is true.")
	c.wantRows("acls create --allow-principal alice --deny-principal * --deny-host 192.0.2.7 --operation read --topic * --yes")
	c.wantRows(check+"describe", "Allowed. The ACL ALLOW User:alice READ on all topics decides.",
		"Note: The resource has ACLs for particular hosts, which were left out; give the client's host.")
	c.wantRows(check+"read --host 192.0.2.7", "Denied. The ACL DENY User:* READ on all topics from 192.0.2.7 decides.")
	c.wantRows(check+"write", "Denied. The resource has ACLs, but none allows this operation for this principal and host.")
	c.wantRows(check+"create", "Allowed. CREATE on the cluster is enough. That resource has no ACL, and allow.everyone.if.no.acl.found is true.")
	c.wantRefusal(check+"read --topic other", "once for each")
	c.wantRefusal("acls check --principal alice --operation read", "no resource")
}

func TestOnboardingATenantPrintsNoWarning(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/operate/administration.md")
	commands := regexp.MustCompile(`(?m)^    admin (.*)$`).FindAllStringSubmatch(string(page), -1)
	if len(commands) < 4 {
		t.Fatalf("the manual has the commands %q: %v", commands, err)
	}

	c := newClusterWithAuthorizer(t)
	for _, match := range commands {
		line := strings.Replace(match[1], "users create", "users create --password-file "+fileWith(t, "secret"), 1)
		var result struct{ Warnings []string }
		if c.decode(line, &result); len(result.Warnings) > 0 {
			t.Errorf("%s: %q", line, result.Warnings)
		}
	}
}
