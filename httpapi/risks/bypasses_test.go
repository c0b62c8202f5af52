package risks

import (
	"fmt"
	"strings"
	"testing"
)

func TestPermissionOnTheClusterIsReportedWhereItWins(t *testing.T) {
	const wins = "CLUSTER_PERMISSION_WINS"
	for list, want := range map[string]string{
		"+deny a delete t, allow a delete cluster":                                        "DENIAL_ADDED! " + wins,
		"+deny a delete t, allow b delete cluster":                                        "DENIAL_ADDED!",
		"+deny a write t, allow a all cluster":                                            "DENIAL_ADDED!",
		"+deny a read t, allow a cluster_action cluster":                                  "DENIAL_ADDED! " + wins,
		"+deny * create t+, allow b all cluster, deny b create cluster":                   "DENIAL_ADDED!",
		"+deny * delete t, allow root delete cluster":                                     "DENIAL_ADDED!",
		"+deny a delete t 10.0.0.1, allow a delete cluster 10.0.0.2":                      "DENIAL_ADDED!",
		"+deny a delete t 10.0.0.0/8, allow a all cluster 10.1.0.0/16":                    "DENIAL_ADDED! " + wins,
		"+deny a delete t 10.0.0.0/8, allow a all cluster, deny a all cluster 10.0.0.0/9": "DENIAL_ADDED! " + wins,
		"+deny a delete t 10.0.0.0/9, allow a all cluster, deny a all cluster 10.0.0.0/9": "DENIAL_ADDED!",
		"-allow a delete t, allow a delete cluster":                                       "GRANT_REMOVED! " + wins,
		"+allow a delete t, deny a delete t, allow a delete cluster":                      "",
		"+allow a delete cluster, deny * delete t, allow b all cluster":                   wins,
		"+allow c alter cluster, deny * delete t, allow b all cluster":                    "",
		"-deny a all cluster, deny a delete t, allow a delete cluster":                    "DENIAL_REMOVED! " + wins,
		"+allow a write t, deny a describe t":                                             "ACL_OVERRIDDEN",
	} {
		wantSecurityCodes(t, list, aclChangeOf(list+", allow z read *", false).Risks(), want)
	}
}

func TestDenialWithAWayAroundItPromisesNoLossOfAccess(t *testing.T) {
	for name, test := range map[string]struct {
		list   string
		change func(*ACLChange)
		want   string
	}{
		"the cluster's ACL":     {list: "+deny a delete t+, allow a all cluster", want: "`yakt protect 't*'`"},
		"the cluster's default": {list: "+deny a create t", want: "because there is no ACL on the cluster"},
		"an idempotent write":   {list: "+deny a idempotent_write cluster", want: "WRITE on any topic"},
		"a hidden default":      {"+deny a create t", func(c *ACLChange) { c.Security.SeesSettings = false }, "if allow.everyone"},
		"hidden ACLs":           {"+deny a delete t", func(c *ACLChange) { *c = ACLChange{Created: c.Created} }, "DELETE on the cluster wins"},
		"a broker":              {"+deny a read t", func(c *ACLChange) { c.Security.BrokersWithoutAuthorizer = []int32{7} }, "on broker 7"},
		"a hidden broker": {"+deny a read t", func(c *ACLChange) {
			c.Security.BrokersWithoutAuthorizer = []int32{7}
			c.Security.SeesSettings = false
		}, "on at least one broker,"},
		"inner quotes": {list: `+deny "CN=app,O=shop" read t`, want: "remove them"},
		"other quotes": {list: "+deny 'app' read t", want: "remove them"},
	} {
		c := aclChangeOf(test.list, true)
		if test.change != nil {
			test.change(&c)
		}
		found := fmt.Sprint(c.Risks())
		if !strings.Contains(found, test.want) || strings.Contains(found, "loses access") {
			t.Errorf("%s: want %q and no promise, got %s", name, test.want, found)
		}
	}
}

func TestSearchThatGivesUpPromisesNoLossOfAccess(t *testing.T) {
	c := aclChangeOf("+deny a delete t, allow a delete cluster", false)
	search := c.Security.searchBypasses(c.After)
	search.checks = maxBypassChecks
	found := append(c.creationRisks(c.Created[0], search), c.Security.generalWarnings(search)...)
	wantSecurityCodes(t, "too many ACLs", found, "DENIAL_ADDED! NOT_CHECKED")
	if !strings.Contains(found[0].Message, "DELETE on the cluster wins") {
		t.Errorf("want the rule, got %v", found)
	}
}
