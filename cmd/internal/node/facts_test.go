package node_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/access"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestFactsOfANodeNeedThePermissionToDescribe(t *testing.T) {
	t.Parallel()
	const factsTag = 0x59414c // as released
	n, _ := cmdtest.RunNode(t, cmdtest.Settings(t, cmdtest.WithAuthorizer, "-d", t.TempDir()))
	tagsFor := func(from access.Caller) int {
		req := client.NewDescribeQuorum()
		req.UnknownTags.Set(factsTag, []byte{1})
		req.UnknownTags.Set(client.StopsTag, nil)
		finish, _ := n.Begin(t.Context(), from, req)
		resp, _ := finish()
		return resp.(*kmsg.DescribeQuorumResponse).UnknownTags.Len()
	}
	harness.Eventually(t, time.Minute, "a controller gets both fields", func() error {
		if got := tagsFor(access.Caller{Internal: true}); got != 2 {
			return fmt.Errorf("it gets %d", got)
		}
		return n.Ready()
	})
	if got := tagsFor(access.Caller{Principal: "User:nobody"}); got != 0 {
		t.Errorf("a caller without permissions gets %d fields", got)
	}
}

func TestRemovedControllerReportsThatItIsNoVoter(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	nodes, _ := cmdtest.RunQuorum(t, cmdtest.SettingsIn(t.TempDir()))
	last := nodes[len(nodes)-1]
	harness.Eventually(t, time.Minute, "the node counts itself a voter", func() error {
		if last.OwnFacts().NotVoter {
			return errors.New("it does not")
		}
		return nil
	})

	harness.Eventually(t, time.Minute, "the node no longer does", func() error {
		if last.OwnFacts().NotVoter {
			return nil
		}
		var errs []error
		for _, n := range nodes { // Only the leader succeeds.
			errs = append(errs, n.Log().RemoveVoter(t.Context(), last.Controller().NodeID(), last.Log().DirectoryID()))
		}
		return fmt.Errorf("the removals end with %v", errs)
	})
}
