package apache

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestRoutesAgreeWithOpenAPI lets schemathesis generate valid and invalid requests from
// /openapi.json, and compare each response with it. The seed and the versions are fixed.
func TestRoutesAgreeWithOpenAPI(t *testing.T) {
	tier.Soak(t, "tools")
	t.Parallel()
	python := pythonWith(t, "schemathesis", "schemathesis==4.32.5", "hypothesis==6.178.0", "jsonschema_rs==0.60.3")
	y := harness.StartYakt(t, "--config", propertiesFile(t, authorized...))
	// With brokers and topics, lists have entries, and the simplest generated names exist.
	for _, request := range [][2]string{
		{"/register_broker", `{"brokerId":0,"brokerHost":"127.0.0.1","brokerPort":1,"rackId":"left"}`},
		{"/register_broker", `{"brokerId":101,"brokerHost":"127.0.0.1","brokerPort":1}`},
		{"/v1/topics", `{"name":"0","configs":{"retention.ms":1000}}`},
		{"/v1/topics", `{"name":"orders","numPartitions":3,"replicationFactor":2}`},
	} {
		resp, err := y.Do(http.MethodPost, request[0], strings.NewReader(request[1]))
		if err != nil || resp.Body.Close() != nil || resp.StatusCode/100 != 2 {
			t.Fatalf("%s: %v %v", request, resp, err)
		}
	}
	cmd := exec.CommandContext(t.Context(), python, "-m", "schemathesis.cli", "--no-color",
		"run", "--checks", "all", fmt.Sprintf("http://%s/openapi.json", y.Addr))
	cmd.Dir = t.TempDir() // it leaves files there
	cmd.Env = append(os.Environ(), "NO_PROXY=*", "no_proxy=*")
	if err := os.CopyFS(cmd.Dir, os.DirFS("testdata/schemathesis")); err != nil {
		t.Fatal(err)
	}
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	if err != nil || !regexp.MustCompile(`\d{4} generated`).Match(output) {
		t.Errorf("schemathesis has failed, or sent too few requests: %v", err)
	}
}
