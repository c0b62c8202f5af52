package manifests

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"yakt/cmd/internal/cli/password"
	"yakt/cmd/internal/cmdtest"
	"yakt/controller/image"
	"yakt/httpapi/api"
)

const scramUser = "authentication: {type: scram-sha-512}"

func TestDiffShowsDriftUntilItIsApplied(t *testing.T) {
	c := newCluster(t, cmdtest.WithAuthorizer)
	files := func(retention int, operations string) string {
		return topic("orders", fmt.Sprintf("partitions: 2, config: {retention.ms: %d}", retention)) + "---\nkind: Kustomization\n" +
			user("shop", "authorization: {acls: [{resource: {type: topic, name: ord, patternType: prefix}, operations: ["+operations+"]}]}")
	}
	c.write("f.yaml", files(86400000, "Read, Write"))
	c.want(exitDrift, "diff -f @f.yaml --owner a", "+ topic orders: numPartitions=2 replicationFactor=3 retention.ms=86400000\n",
		"+ ALLOW READ,WRITE on TOPIC prefix ord\n", "Skipped: 1 Kustomization.")
	c.want(0, "apply -f @f.yaml --owner a --yes --dry-run", "Not applied")
	c.wantTopics("")
	c.want(0, "apply -f @f.yaml --owner a --yes", "Applied: 2 created")
	c.want(0, "diff -f @f.yaml --owner a", "nothing to change")

	c.write("f.yaml", files(3600000, "Read"))
	c.want(exitDrift, "diff -f @f.yaml --owner a", "retention.ms: 86400000 -> 3600000\n", "- ALLOW WRITE on", " for topic orders: ", "Risk GRANT_REMOVED")
	c.want(1, "apply -f @f.yaml --owner a --accept grant_removed", "add --yes (or --accept RETENTION")
	c.want(0, "apply -f @f.yaml --owner a --yes", "2 updated")
	c.want(0, "apply -f @f.yaml --owner a", "nothing to change")
}

func TestRefusalsOfTheControllerHaveFileAndLine(t *testing.T) {
	c := newCluster(t, "")
	c.write("f.yaml", topic("good", "")+topic("bad", "config: {retention.ms: 6.048e8}")+user("u", "quotas: {producerByteRate: -1}")+user("new", scramUser))
	c.want(1, "apply -f @f.yaml --yes", "f.yaml:7: topic bad: ", "f.yaml:12: quotas of ", "f.yaml:17: user new: ", "--password-env")
	c.wantTopics("")

	out := c.want(1, "diff -f @f.yaml --json --save @plan.json", `"line": 7`)
	if strings.Count(out, `"refusals"`) != 1 {
		t.Errorf("want one list of refusals in %s", out)
	}
	c.want(1, "apply -f @f.yaml --plan @plan.json", "has no plan")
}

func TestYesAcceptsNeitherALargePruneNorALockout(t *testing.T) {
	c := newCluster(t, openAuthorizer)
	c.write("f.yaml", topic("a", "")+topic("b", "")+topic("c", ""))
	c.want(0, "apply -f @f.yaml --owner o")

	c.write("f.yaml", topic("a", ""))
	c.want(1, "apply -f @f.yaml --owner o --prune --yes --accept MANY_TOPICS_PRUNED", "- topic b", "add --prune-topics=b,c ")
	c.want(1, "apply -f @f.yaml --owner o --prune --yes --prune-topics b")
	c.wantTopics("a b c")
	c.want(0, "apply -f @f.yaml --owner o --prune --yes --prune-topics=b,c")
	c.wantTopics("a")

	c.write("f.yaml", user("other", "authorization: {acls: [{resource: {type: cluster}, operations: [Alter]}]}"))
	c.want(1, "apply -f @f.yaml --yes", "--accept CALLER_LOCKED_OUT")
	if out := c.want(1, "apply -f @f.yaml --dry-run", "--accept CALLER_LOCKED_OUT"); regexp.MustCompile(`Warning \w+_LOCKED_OUT`).MatchString(out) {
		t.Errorf("what stops the apply is called a warning:\n%s", out)
	}
	c.want(0, "apply -f @f.yaml --yes --accept BROKERS_LOCKED_OUT,CALLER_LOCKED_OUT --accept CONTROLLERS_LOCKED_OUT", "Applied")
}

func TestApplyIsTiedToAReviewedDiff(t *testing.T) {
	c := newCluster(t, "")
	c.write("f.yaml", topic("a", "config: {max.message.bytes: 2000000}"))
	c.want(exitDrift, "diff -f @f.yaml --save @plan.json")
	c.Send("POST", "/v1/topics", `{"name": "a"}`)
	c.want(1, "apply -f @f.yaml --plan @plan.json --yes", "review a new diff", "(not set) -> 2000000")

	text := c.want(exitDrift, "diff -f @f.yaml --save @plan.json")
	_, plan, _ := strings.Cut(text, "Plan: ")
	c.write("plan.txt", strings.ReplaceAll(text, "\n", "\r\n"))
	c.write("bare.txt", "\ufeff"+plan)
	for _, given := range []string{"@plan.txt", "@bare.txt", plan} {
		if out := c.want(0, "apply -f @f.yaml --dry-run --plan "+given, "1 to update"); strings.Contains(out, "review") {
			t.Errorf("the plan %s does not hold: %s", given, out)
		}
	}
	c.want(0, "apply -f @f.yaml --plan @plan.json --yes", "Applied")
	c.want(0, "apply -f @f.yaml --plan @plan.json --yes", "nothing to change")
	c.want(1, "apply -f @f.yaml --plan @missing.json", "missing.json")
}

func TestReviewedPruneIsNotDoneByAnotherRequest(t *testing.T) {
	c := newCluster(t, "")
	c.write("f.yaml", topic("a", "")+topic("b", ""))
	c.want(0, "apply -f @f.yaml --owner o")
	c.write("f.yaml", topic("a", ""))
	c.want(exitDrift, "diff -f @f.yaml --owner o --prune --save @plan.json")
	c.want(1, "apply -f @f.yaml --owner o --plan @plan.json --yes", "review a new diff")

	c.write("f.yaml", "")
	c.want(1, "apply -f @f.yaml --owner o --prune --yes", "lists no topic")
	c.want(1, "diff -f @f.yaml --owner o --prune", "lists no topic")
	c.want(0, "diff -f @f.yaml", "lists no topic")
	c.wantTopics("a b")
}

func TestEmptyFlagsAreRefused(t *testing.T) {
	c := &cluster{Cluster: &cmdtest.Cluster{T: t}, server: "unused:1", dir: t.TempDir()}
	for _, line := range []string{
		"apply -f @ --plan=", "apply -f @ --owner=", "apply -f @ --cluster=", "apply --file=", "diff -f @ --save=",
		"manifests --name=", "manifests --kind=", "manifests --backup=",
	} {
		c.want(1, line, "is empty")
	}
}

func TestChangeBetweenPreviewAndApplyIsJudgedAgain(t *testing.T) {
	c := newCluster(t, "")
	c.write("f.yaml", topic("a", "config: {retention.ms: 3600000}"))
	var applies atomic.Int32
	c.intercept(func(w http.ResponseWriter, target, _ string, forward func(http.ResponseWriter)) {
		if target == applyPath && applies.Add(1) == 1 {
			c.Send("POST", "/v1/topics", `{"name": "a"}`)
		}
		forward(w)
	})
	c.want(0, "apply -f @f.yaml --yes", "retention.ms: (not set) -> 3600000", "1 updated")
	if applies.Load() != 2 {
		t.Errorf("the command has sent %d applies, want 2", applies.Load())
	}
}

func TestLostResponseSaysToRepeat(t *testing.T) {
	c := newCluster(t, "")
	c.write("f.yaml", topic("a", ""))
	c.intercept(func(w http.ResponseWriter, target, _ string, forward func(http.ResponseWriter)) {
		if target == applyPath {
			forward(httptest.NewRecorder())
			panic(http.ErrAbortHandler)
		}
		forward(w)
	})
	c.want(1, "apply -f @f.yaml", "entirely or not at all; repeat")
	c.want(0, "apply -f @f.yaml", "nothing to change")
}

func TestControllerWithoutTheRoutesNeedsItsUpgrade(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"detail": "Unknown path."}`, http.StatusNotFound)
	}))
	defer old.Close()
	c := &cluster{Cluster: &cmdtest.Cluster{T: t}, server: old.Listener.Addr().String(), dir: t.TempDir()}
	for _, line := range []string{"apply -f @", "diff -f @", "manifests"} {
		c.want(1, line, "finish the upgrade")
	}
}

func TestPasswordChangesOnlyIfItDiffersAndIsNeverShown(t *testing.T) {
	c := newCluster(t, "")
	var sent []api.SaltedCredential
	c.intercept(func(w http.ResponseWriter, _, body string, forward func(http.ResponseWriter)) {
		var request api.ApplyRequest
		if strings.Contains(body, "-secret") || json.Unmarshal([]byte(body), &request) == nil && len(request.Users) > 1 {
			t.Errorf("the command has sent %s", body)
		}
		for _, u := range request.Users {
			sent = append(sent, u.Salted...)
		}
		forward(w)
	})
	salt := func() []byte {
		stored, _ := c.Image().ScramCredential("shop", image.ScramSHA512)
		return stored.Salt
	}
	c.Send("PUT", "/v1/users/shop", `{"password": "first-secret", "mechanism": "SCRAM-SHA-512", "iterations": 5000}`)
	firstSalt := salt()

	referring := user("shop", "authentication: {type: scram-sha-512, password: {valueFrom: {secretKeyRef: {name: s, key: k}}}}")
	c.write("f.yaml", referring)
	c.write("s.yaml", "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {k: first-secret}}")
	c.write("password", "\ufeffsecond-secret\r\n")
	t.Setenv("SHOP", "second-secret")
	shown := c.want(0, "apply -f @f.yaml", `Secret "s" is not in the input`, "nothing to change") +
		c.want(0, "apply -f @f.yaml -f @s.yaml", "nothing to change") +
		c.want(exitDrift, "diff -f @f.yaml -f @s.yaml --password-env shop=SHOP --save @plan", "SCRAM-SHA-512") +
		c.want(0, "apply -f @f.yaml --password-file shop=@password --plan @plan --yes --json", `"applied": true`) +
		c.want(0, "diff -f @f.yaml --password-env shop=SHOP") +
		c.want(1, "diff -f @f.yaml --password-env shop=typed-secret --password-file shop=typed-secret --password-env typed-secret",
			"is not set", "cannot read", "number 2")

	stored, _ := c.Image().ScramCredential("shop", image.ScramSHA512)
	if !c.hasPassword("shop", password.SHA512, "second-secret") || bytes.Equal(salt(), firstSalt) || stored.Iterations != 5000 {
		t.Errorf("want the second password with a new salt and the same iterations, got %d iterations", stored.Iterations)
	}
	saved, _ := os.ReadFile(c.path("plan"))
	shown += string(saved)
	for _, credential := range sent {
		if strings.Contains(shown, "-secret") || strings.Contains(shown, base64.StdEncoding.EncodeToString(credential.SaltedPassword)) {
			t.Fatalf("a password is shown in\n%s", shown)
		}
	}
	if len(sent) == 0 {
		t.Error("no credential was sent")
	}
}

func TestReaderLearnsNothingAboutAPassword(t *testing.T) {
	c := newCluster(t, openAuthorizer)
	c.Send("PUT", "/v1/users/shop", `{"password": "right", "mechanism": "SCRAM-SHA-512"}`)
	c.allowOnly("CLUSTER", "kafka-cluster", "DESCRIBE", "DESCRIBE_CONFIGS")
	c.write("f.yaml", user("shop", scramUser))
	t.Setenv("RIGHT", "right")
	t.Setenv("WRONG", "wrong")

	right := c.want(0, "diff -f @f.yaml --password-env shop=RIGHT", "not compared")
	if wrong := c.want(0, "diff -f @f.yaml --password-env shop=WRONG"); wrong != right {
		t.Errorf("the diffs differ:\n%s\n%s", right, wrong)
	}
	// A pipeline that rotates a leaked password must not succeed without doing so.
	c.want(1, "apply -f @f.yaml --password-env shop=WRONG --yes", "ALTER")
}

// allowOnly leaves the commands only some operations on a resource.
func (c *cluster) allowOnly(resourceType, name string, operations ...string) {
	var acls []string
	for _, operation := range operations {
		acls = append(acls, fmt.Sprintf(`{"resourceType": %q, "resourceName": %q, "principal": "User:ANONYMOUS", "operation": %q, "permissionType": "ALLOW"}`,
			resourceType, name, operation))
	}
	c.Send("POST", "/v1/acls/batch", `{"acls": [%s]}`, strings.Join(acls, ","))
}

func TestLongDiffKeepsAllThatCanDoHarm(t *testing.T) {
	c := newCluster(t, cmdtest.WithAuthorizer)
	var content strings.Builder
	for i := range maxHarmless + 10 {
		content.WriteString(topic(fmt.Sprintf("t%02d", i), "replicas: 1"))
		content.WriteString(user(fmt.Sprintf("u%02d", i), "authorization: {acls: [{resource: {type: group, name: g}, operations: [Read]}]}"))
	}
	c.write("f.yaml", content.String())
	if out := c.want(exitDrift, "diff -f @f.yaml", "GUARANTEE_LOST: and 50 more", "ACLs of User:u59", "120 to create"); strings.Count(out, "+ topic") != maxHarmless {
		t.Errorf("want %d topics in\n%s", maxHarmless, out)
	}
	c.want(0, "apply -f @f.yaml --owner o --yes --full", "+ topic t59")

	c.write("f.yaml", topic("t00", ""))
	c.want(1, "apply -f @f.yaml --owner o --prune --yes", "- topic t59", "- ACLs of User:u59", "--plan with a reviewed diff")
}

func TestWaitFollowsTheFactorsOfThisAndEarlierApplies(t *testing.T) {
	c := newCluster(t, "")
	c.Send("POST", "/v1/topics", `{"name": "a", "replicationFactor": 1}`)
	c.Send("POST", "/v1/topics", `{"name": "b", "replicationFactor": 1}`)
	c.write("f.yaml", topic("a", "replicas: 2"))
	c.want(0, "apply -f @f.yaml --yes", "replicationFactor: 1 -> 2")
	c.want(0, "manifests --name a", "replicas: 2")

	// The replicas of these brokers never catch up, so a pause is what ends the wait.
	c.Send("POST", "/v1/goals", `{"pause": true, "store": true}`)
	c.want(1, "apply -f @f.yaml --wait", "nothing to change", "paused")
	c.write("g.yaml", topic("b", "replicas: 1"))
	c.want(0, "apply -f @g.yaml --wait")
}
