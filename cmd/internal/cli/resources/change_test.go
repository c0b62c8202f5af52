package resources

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// wantRisk runs a command that must print a risk and change nothing, and then confirms it.
func (c *cluster) wantRisk(line, risk string) {
	c.t.Helper()
	before := c.stored(line)
	out, err := c.run(strings.Fields(line)...)
	if !errors.Is(err, errNotConfirmed) || !strings.Contains(out, risk) {
		c.t.Fatalf("%s: want the risk %q, got %v and\n%s", line, risk, err, out)
	}
	c.wantRows(line+" --dry-run --yes", "Not applied. The command would:")
	if after := c.stored(line); after != before {
		c.t.Fatalf("%s: a preview has changed the cluster from\n%s\nto\n%s", line, before, after)
	}

	c.wantRows(line+" --yes", "Applied:")
	if after := c.stored(line); after == before {
		c.t.Fatalf("%s --yes has changed nothing", line)
	}
}

// listings has, for each group of commands, those that print the objects which the tests change with it.
var listings = map[string][]string{
	"topics": {"topics describe orders"}, "reassign": {"topics describe orders"}, "brokers": {"brokers configs", "brokers configs 101"},
	"acls": {"acls"}, "quotas": {"quotas"}, "users": {"users"}, "features": {"features"},
}

// stored returns the objects that a command line may change.
func (c *cluster) stored(line string) string {
	var all strings.Builder
	for _, listing := range listings[strings.Fields(line)[0]] {
		out, _ := c.run(strings.Fields(listing)...) // The object may not exist.
		all.WriteString(out)
	}
	return all.String()
}

// wantHarmless runs a command that must apply its change without --yes.
func (c *cluster) wantHarmless(line string) {
	c.t.Helper()
	c.wantRows(line, "Applied:")
}

func (c *cluster) wantRefusal(line string, fragments ...string) {
	c.t.Helper()
	_, err := c.run(strings.Fields(line)...)
	cmdtest.CheckRefused(c.t, err, fragments...)
}

func TestCommandsPrintWhatTheControllerFinds(t *testing.T) {
	addr := serve(t, func(w http.ResponseWriter, r *http.Request) {
		listsAllQuotas := r.URL.Path == quotasPath && !r.URL.Query().Has("user")
		isApplied := r.Method != http.MethodGet && !r.URL.Query().Has("validateOnly")
		if listsAllQuotas || isApplied || r.URL.Query().Has("include") {
			t.Errorf("unexpected request: %s %s", r.Method, r.URL)
		}
		io.WriteString(w, `{"configs": {}, "entities": [], "next": "", "features": [{"name": "group.version"}], "warnings": ["mild"],
			"risks": [{"code": "NEW", "message": "grave", "needsConsent": true}, {"code": "NEWER", "message": "mild"}]}`)
	})
	c := &cluster{t: t, flags: []string{"--server", addr, "--json"}}

	for _, line := range []string{
		"topics alter t -s retention.ms=1", "topics delete t", "brokers alter 1 -s log.retention.ms=1",
		"quotas set --user a producer_byte_rate=1", "quotas delete --user a", "features set group.version=1",
	} {
		out, err := c.run(strings.Fields(line)...)
		cmdtest.CheckRefused(t, err, "add --yes")
		const want = `"risks":["grave"],"warnings":["mild"],"riskCodes":["NEW","NEWER"]}`
		if !json.Valid([]byte(out)) || !strings.HasSuffix(strings.Join(strings.Fields(out), ""), want) {
			t.Errorf("%s: want %s, got\n%s", line, want, out)
		}
	}
}

func TestOrdinaryChangesHaveNoWarnings(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders")
	lines := []string{
		"topics create returns", "topics alter orders -s segment.ms=1d", "topics delete orders", "brokers alter --all -s log.roll.ms=1d",
		"quotas set --user a producer_byte_rate=1MiB", "quotas delete --user a", "features set share.version=2",
	}
	for _, line := range lines {
		var result findings
		if c.decode(line+" --dry-run", &result); len(result.Warnings) > 0 {
			t.Errorf("%s: want no warnings, got %q", line, result.Warnings)
		}
	}
}

func TestCreationCanBeValidatedAndRepeated(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders -r 2 --dry-run", "orders valid 1 2")
	c.wantRefusal("topics create orders -r 4 --dry-run", "topic orders:")
	c.wantTopics(0)

	c.wantRows("topics create orders")
	c.wantRefusal("topics create orders", "exists")
	c.wantRows("topics create orders returns --if-not-exists", "orders exists 1 3", "returns created 1 3")
	c.wantRefusal("topics create a/b --if-not-exists", "topic a/b:")
}

func TestExistingTopicIsComparedWithTheRequest(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders -p 2 -r 1 -c retention.ms=1d")
	warnings := func(flags string) []string {
		var result createdTopics
		c.decode("topics create orders --if-not-exists "+flags, &result)
		return result.Kept[0].Warnings
	}
	if got := warnings("-p 2 -r 1 -c retention.ms=24h"); len(got) > 0 {
		t.Errorf("the same request has the warnings %q", got)
	}
	if got := warnings("-p 4 -r 3 -c retention.ms=2d -c cleanup.policy=compact"); len(got) != 4 {
		t.Errorf("a request with four differences has the warnings %q", got)
	}
	c.wantRows("topics create orders --if-not-exists -r 3", "orders exists 2 1",
		"Warning: topic orders has partitions with 1 replica, not 3; preview the change with `yakt replicas orders 3`.")
}

func TestCreationSaysThatATopicWillGrow(t *testing.T) {
	tier.Gate(t)
	n, addr := cmdtest.RunNode(t, cmdtest.Settings(t, "", "-d", t.TempDir()))
	harness.StartFakeBrokerOf(t, n.Log().ClusterID(), 101, addr)
	c := &cluster{t: t, controller: n.Controller(), addr: addr, flags: []string{"--server", addr}}

	c.wantRows("topics create orders", "orders created 1 1",
		"Note: brokers are missing, so topic orders has fewer than 3 replicas. It gets the others automatically once those brokers run.")
	var chosen createdTopics
	if c.decode("topics create single -r 1", &chosen); chosen.Topics[0].fields.GrowsTo != 0 {
		t.Errorf("a topic with a chosen factor is said to grow: %+v", chosen.Topics[0].fields)
	}
}

func TestChangesNeverFollowFromAStandbyThatLags(t *testing.T) {
	addr := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.Header.Get("Yakt-Read-From") != "leader" {
			t.Errorf("a standby may answer GET %s", r.URL)
		}
		io.WriteString(w, `{"configs": {}, "partitions": [{"replicas": [1], "isr": [1]}],
			"acls": [], "entities": [], "reassignments": [], "next": ""}`)
	})
	c := &cluster{t: t, flags: []string{"--server", addr, "--dry-run"}}

	for _, line := range []string{
		"topics alter t --set retention.ms=1", "brokers alter 1 --set log.retention.ms=1", "quotas delete --user a",
		"acls create --allow-principal a --producer --topic t", "acls delete --topic t", "users create a",
		"reassign start t 0 1", "reassign cancel --all", "features set --release-version 4.3",
	} {
		_, _ = c.run(strings.Fields(line)...) // Only its requests matter.
	}
}
