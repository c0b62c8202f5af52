package oddrequests

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// deliberatePanics makes requests for the topic "boom" panic: CreateTopics in its plan, and Metadata and
// DeleteTopics on the goroutine of their caller.
var deliberatePanics = harness.Defect{
	Name: "deliberate-panics",
	File: "controller/request_apis.go",
	Old:  "// changeAPI returns the row",
	New: `func init() {
		metadata, create, remove := apis[3], apis[19], apis[20]
		begin, decide := metadata.begin, create.plan
		explode := func(name *string) {
			if name != nil && *name == "boom" {
				panic("deliberate")
			}
		}
		metadata.begin = func(c *Controller, ctx context.Context, from access.Caller, req kmsg.Request) finishFunc {
			for _, t := range req.(*kmsg.MetadataRequest).Topics {
				explode(t.Topic)
			}
			return begin(c, ctx, from, req)
		}
		create.plan = func(v *plan.View, req kmsg.Request) plan.Result {
			for _, t := range req.(*kmsg.CreateTopicsRequest).Topics {
				explode(&t.Topic)
			}
			return decide(v, req)
		}
		remove.admit = func(c *Controller, op writer.Operation) {
			for _, t := range op.Request.(*kmsg.DeleteTopicsRequest).Topics {
				explode(t.Topic)
			}
			admitClient(c, op)
		}
	}

	// changeAPI returns the row`,
}

// buildWith returns the program with a defect.
func buildWith(t *testing.T, defect harness.Defect) string {
	dir := harness.TempDir(t)
	overlay, err := defect.Overlay(dir)
	if err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(dir, "yakt")
	output, err := harness.Go("", "build", "-overlay", overlay, "-o", path, "yakt/cmd/yakt").CombinedOutput()
	if err != nil {
		t.Fatalf("go build: %v\n%s", err, output)
	}
	return path
}

func TestPanicFailsOnlyItsRequestAndIsReported(t *testing.T) {
	tier.Soak(t, "odd_requests")
	c := startCluster(t, buildWith(t, deliberatePanics), withoutAuthorizer)
	c.yakt.Process().ExpectPanics()

	c.disconnect() // so that the query is sent only once
	query := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("boom")}}}
	if resp, err := c.request(query); err == nil {
		t.Errorf("the query got a response: %+v", resp)
	}

	change := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: "boom", NumPartitions: 1, ReplicationFactor: 1},
	}}
	resp, err := c.requestAsSuperUser(change)
	if err != nil || resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != kerr.UnknownServerError.Code {
		t.Errorf("the change: %+v, %v", resp, err)
	}

	page, err := c.yakt.Do("DELETE", "/v1/topics/boom", nil)
	if err != nil {
		t.Fatal(err)
	}
	page.Body.Close()
	if page.StatusCode != http.StatusInternalServerError {
		t.Errorf("the HTTP request: %s", page.Status)
	}

	if f := c.checkServing(); f != nil {
		t.Fatal(f)
	}
	metrics, err := c.yakt.Get("/metrics")
	if err != nil || !strings.Contains(string(metrics), "\nyakt_request_panics_total 3\n") {
		t.Errorf("the metrics do not count 3 panics: %v", err)
	}
	if !c.hasCheck("REQUEST_PANICKED") {
		t.Error("the status does not warn")
	}

	c.yakt.Stop(t)
	if !strings.Contains(c.yakt.Process().CaughtPanic(), "controller.(*Controller).begin") {
		t.Errorf("the harness sees no panic with its stack: %q", c.yakt.Process().CaughtPanic())
	}
	logged := checkLog(c.yakt.Process().Output().String())
	if len(logged) != 3 || logged[0].kind != panicCaught {
		t.Errorf("the generator sees %v, want 3 panics", logged)
	}

	c.start(withoutAuthorizer)
	if c.hasCheck("REQUEST_PANICKED") {
		t.Error("the status still warns after a restart")
	}
}

// hasCheck reports whether the status has a check with this code.
func (c *cluster) hasCheck(code string) bool {
	type check struct{ Code string }
	var health struct{ Checks []check }

	text, err := c.yakt.Get("/v1/health")
	if err == nil {
		err = json.Unmarshal(text, &health)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return slices.Contains(health.Checks, check{code})
}
