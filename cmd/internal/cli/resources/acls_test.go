package resources

import (
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
)

func newClusterWithAuthorizer(t *testing.T) *cluster {
	return newCluster(t, cmdtest.Settings(t,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nallow.everyone.if.no.acl.found=true"))
}

func (c *cluster) wantACLs(filter string, n int) {
	c.t.Helper()
	var listed struct{ ACLs []acl }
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

	c.wantRefusal("acls create --allow-principal a --allow-host 192.0.2.1,bad/9 --operation read --topic t --yes", "(1) have been created")
	c.wantACLs("", 8)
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
