package resources

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
)

// endsAlike runs a command as a dry run and then for real, and expects both to fail with a reason, or for "" to succeed.
func (c *cluster) endsAlike(line, reason string) {
	c.t.Helper()
	before := c.controller.Image().NumTopics()
	for _, mode := range []string{" --dry-run", ""} {
		if reason == "" {
			c.wantRows(line + mode)
		} else {
			c.wantRefusal(line+mode, reason)
		}
		if mode != "" {
			c.wantTopics(before)
		}
	}
}

func TestDryRunOfSeveralTopicsEndsAsTheCommandDoes(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create a b -p 2 --dry-run", "a valid 2 3", "b valid 2 3")
	c.wantPreview("topics create a b -r 2", "NO_SPARE_REPLICA")
	c.wantPreview("topics create a b -c unclean.leader.election.enable=true", "GUARANTEE_LOST")
	c.endsAlike("topics create shop.order_lines shop.order.lines", `confuse topic "shop.order.lines" with "shop.order_lines"`)
	c.endsAlike("topics create twice other twice", "topic twice:")
	c.endsAlike("topics create again again other --if-not-exists", "")
	c.endsAlike("topics create x.y x_y --if-not-exists", "topic x_y:")
	c.endsAlike("topics delete twice twice --yes", "")

	// A topic that is refused takes no name.
	c.wantRows("topics create m.n")
	if _, err := c.run("topics", "create", "m_n", "m_n", "--dry-run"); err == nil || strings.Count(err.Error(), `with "m.n"`) != 2 {
		t.Errorf("want two collisions with the existing topic, got %v", err)
	}
}

func TestDryRunCountsEarlierTopicsAgainstThePolicies(t *testing.T) {
	for _, policy := range []string{"max.partitions", "max.partitions.per.broker"} {
		c := newCluster(t, config.Default())
		cluster, _ := client.Flags{Server: c.addr, Timeout: time.Minute}.HTTPClient()
		limit := api.PoliciesRequest{Set: api.ConfigValues{policy: 12_001}}
		if err := cluster.Change(t.Context(), "POST", "/v1/policies", limit, new(api.Policies)); err != nil {
			t.Fatal(err)
		}

		// The third topic is checked in a second step, which must remember the first.
		c.wantRows("topics create a b -p 6000 --dry-run")
		c.wantRefusal("topics create a b c -p 6000 --dry-run", "topic c: The policy "+policy)
		c.wantRefusal("topics create a b a -p 6000 --dry-run", "topic a: Topic 'a' is in the list twice")
	}
}

func TestPreviewOfATopicSaysIfNothingWouldChange(t *testing.T) {
	c := newClusterWithAuthorizer(t)
	c.wantRows("topics create orders -c retention.ms=1d")
	c.wantRows("topics alter orders --set retention.ms=24h --partitions 1 --dry-run", "There is nothing to change.")

	// That answer would confirm a guessed value to a caller who may not read it.
	c.wantRows("acls create --allow-principal * --operation all --topic orders --yes")
	c.wantRows("acls create --deny-principal * --operation describe-configs --topic orders --yes")
	cluster, _ := client.Flags{Server: c.addr, Timeout: time.Minute}.HTTPClient()
	guess := api.PatchTopicRequest{Configs: api.ConfigValues{"retention.ms": 86_400_000}}
	var preview api.ChangedTopic
	err := validateOnly(t.Context(), cluster, "PATCH", pathOfTopic("orders"), guess, &preview)
	if err != nil || preview.Changed != nil || preview.Changes != nil {
		t.Errorf("got %+v, %v", preview, err)
	}
}

func TestDryRunChecksTheFilesOfTheCommand(t *testing.T) {
	c := newCluster(t, config.Default())
	dir := t.TempDir()
	c.endsAlike("users create bob --password-file "+filepath.Join(dir, "missing"), "read the password")
	c.endsAlike("users create bob --password-file "+fileWith(t, "secret \n"), "space")

	c.wantRows("topics create orders -r 3")
	const move = "reassign start orders 0 103,102,101 --rollback-file "
	c.endsAlike(move+fileWith(t, "an earlier plan"), "choose another name")
	c.endsAlike(move+filepath.Join(dir, "missing", "back.json"), "cannot be written")
	c.wantRows(move + filepath.Join(dir, "back.json") + " --dry-run")
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("the dry run has left %v", left)
	}
}

func TestDryRunFailsIfACancellationWouldBeRefused(t *testing.T) {
	c := mock(t, func(r *http.Request) string {
		if r.Method == http.MethodPost {
			return `{"cancelled": 1, "failed": 2, "failures": ["Cannot cancel t-1."], "risks": []}`
		}
		return `{"next": null, "reassignments": [{"topic": "t"}, {"topic": "t", "partition": 1}, {"topic": "t", "partition": 2}]}`
	})
	c.wantRefusal("reassign cancel --all --dry-run", "would cancel 1 of 3", "Cannot cancel t-1.", "and 1 more")
	c.wantRefusal("reassign cancel --all", "cancelled 1 of 3", "Cannot cancel t-1.", "and 1 more")
}
