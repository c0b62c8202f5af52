package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/access"
	"yakt/integration/harness"
)

func TestFactsShowSettingsOnlyWithThePermissionForConfigs(t *testing.T) {
	t.Parallel()
	n, _ := cmdtest.RunNode(t, cmdtest.Settings(t, cmdtest.WithAuthorizer+"super.users=User:root", "-d", t.TempDir()))
	mayDescribe := kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeCluster, ResourceName: "kafka-cluster", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:monitor", Host: "*", Operation: kmsg.ACLOperationDescribe, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
	create := &kmsg.CreateACLsRequest{Version: 1, Creations: []kmsg.CreateACLsRequestCreation{mayDescribe}}
	if _, err := n.Controller().Handle(t.Context(), access.Caller{Internal: true}, create); err != nil {
		t.Fatal(err)
	}

	factsFor := func(principal string) (facts string) {
		const factsTag = 0x59414c
		finish, _ := n.Begin(t.Context(), access.Caller{Principal: principal}, client.NewDescribeQuorum(factsTag))
		resp, err := finish()
		if err != nil {
			t.Fatal(err)
		}
		resp.(*kmsg.DescribeQuorumResponse).UnknownTags.Each(func(_ uint32, value []byte) { facts += string(value) })
		return facts
	}
	harness.Eventually(t, time.Minute, "a super user sees the settings", func() error {
		if facts := factsFor("User:root"); !strings.Contains(facts, "User:root") {
			return fmt.Errorf("the facts are %s", facts)
		}
		return nil
	})
	if facts := factsFor("User:monitor"); facts == "" || strings.Contains(facts, "User:root") {
		t.Errorf("want facts without settings, got %q", facts)
	}
}
