package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/risks"
	"yakt/records"
)

func TestPreviewOfAnACLNamesTheTopicsWhoseLogsItHides(t *testing.T) {
	grant := func(principal string, patternType int8, name string) *records.AccessControlEntry {
		return &records.AccessControlEntry{
			ID: topicID(principal + name), ResourceType: int8(access.TopicType), ResourceName: name, PatternType: patternType,
			Principal: principal, Host: "*", Operation: int8(access.Read), PermissionType: int8(kmsg.ACLPermissionTypeAllow),
		}
	}
	for name, tc := range map[string]struct {
		restricted report.Permission
		created    *records.AccessControlEntry
		want       string
	}{
		"a topic":             {report.Denied, grant("User:app", image.ACLLiteral, "pay"), "topic pay out"},
		"a prefix":            {report.Denied, grant("User:app", image.ACLPrefixed, "pay"), "2 topics (pay, payments) out"},
		"all topics":          {report.Denied, grant("User:app", image.ACLLiteral, "*"), "3 topics (audit, pay, payments) out"},
		"no topic":            {report.Denied, grant("User:app", image.ACLLiteral, "other"), ""},
		"the controller":      {report.Denied, grant("User:c", image.ACLLiteral, "pay"), ""},
		"a super user":        {report.Allowed, grant("User:app", image.ACLLiteral, "pay"), ""},
		"a likely super user": {"", grant("User:app", image.ACLLiteral, "pay"), ""},
	} {
		c := newPlannedCluster()
		for _, topic := range []string{"audit", "pay", "payments"} {
			c.replay(topicOn(topic, 1, 101, 102, 103)...)
		}
		for id := range c.node.LogAccess {
			c.node.LogAccess[id] = report.LogAccess{Client: report.BrokerClient{Principal: "User:c"}, Open: report.Allowed, Restricted: tc.restricted}
		}

		preview := controller.Preview{Before: c.Image(), Records: []records.Record{tc.created}}
		planned := securityPlan{Preview: preview, before: viewer{image: c.Image()}}
		found := c.server(nil).aclRisks(t.Context(), planned, nil)
		got := withCode(found, risks.GuaranteeLost)
		if (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) || strings.Contains(fmt.Sprint(found), "nothing confirms") {
			t.Errorf("an ACL for %s: got %v, want %q", name, found, tc.want)
		}
	}
}
