package promises

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

type request struct{ method, path, body string }

// undocumented has the routes and fields for which the released manual has no example.
var undocumented = []request{
	{"GET", "/livez", ""},
	{"GET", "/debug/pprof/", ""},
	{"GET", "/debug/pprof/heap", ""},
	{"GET", "/debug/pprof/symbol", ""},
	{"GET", "/debug/pprof/profile?seconds=1", ""},
	{"GET", "/debug/pprof/trace?seconds=0.01", ""},
	{"GET", "/broker_mgmt/0?limit=1", ""},
	{"POST", "/register_broker", `{"brokerId":104,"brokerHost":"b.invalid","brokerPort":9092,"securityProtocol":1}`},
	{"PUT", "/broker_registration_change", `{"brokerId":104,"inControlledShutdown":true}`},
	{"PUT", "/broker_registration_change", `{"brokerId":104,"logDirs":["1GgEfXkLRLKbSvP2HECzhQ"]}`},
}

// TestReleasedRoutesFieldsAndMetricsAreServed sends the examples of the released manual to both
// programs. Today's must answer with the same status and at least the same fields and metrics.
func TestReleasedRoutesFieldsAndMetricsAreServed(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	curl := regexp.MustCompile(`curl (?:-X (\w+) )?"?http://127.0.0.1:5010([^\s"]+)"?(?:[\s\\]+-d '([^']*)')?`)
	const manual = withRecovery // Later manuals leave most examples to /openapi.json.
	var requests []request
	for _, match := range curl.FindAllStringSubmatch(referencePage(t, manual, "http.md"), -1) {
		requests = append(requests, request{cmp.Or(match[1], "GET"), match[2], match[3]})
	}
	requests = append(requests, undocumented...)

	old := observe(t, programOf(t, previous), requests)
	old.keptIn(t, observe(t, todaysProgram(t), requests), "today's program lacks")

	// /openapi.json has all routes and fields, but some metrics appear only in rare situations.
	matches(t, `"((?:yakt|kafka)_\w+)"`, sourceFiles(t, harness.KeptSourceOf(t, previous), "cmd/internal/observe/metrics/*.go")).
		keptIn(t, matches(t, `"(\w+)"`, sourceTree(t, today, "cmd")), "today's source lacks the metric")
}

// observe returns what the scripts for a release can rely on in the answers of a program.
func observe(t *testing.T, p program, requests []request) names {
	facts := names{}
	// With this minimum, the topics are outside the guarantee in each release, so their descriptions have reasons.
	y := p.serve(t, newDir(t), append([]string{"min.insync.replicas=1"}, withSecurity...)...)
	send := func(r request) {
		status, body := call(t, y, r.method, r.path, r.body)
		name := fmt.Sprintf("%s %s %s: status %d", r.method, r.path, r.body, status)
		facts[name] = true
		if strings.HasPrefix(body, "{") {
			facts.addFields(t, name, body)
		}
	}
	for _, r := range requests {
		send(r)
	}
	changeTopics(t, y, 1)
	changeSecurity(t, y, 1)
	harness.StartFakeBroker(t, y, 300)
	harness.StartObserver(t, y, 300).WaitFor(t, y.MustMetadata(t).Offset)
	send(request{"GET", "/get_metadata", ""})
	var page string
	harness.Eventually(t, time.Minute, "the metrics have the first report on the health", func() error {
		_, page = call(t, y, "GET", "/metrics", "")
		if !strings.Contains(page, "yakt_quorum_spare_controllers") {
			return fmt.Errorf("the page of %s lacks the spare controllers", p)
		}
		return nil
	})
	facts.addMetrics(t, page)
	facts.addFields(t, "quorum status", p.run(t, "quorum", "status", "--json", "--server", y.Addr))
	for _, r := range readsOfV1 {
		send(r)
	}
	facts.addOpenAPI(t, y)
	facts.addResultsOfRunning(t, p, y)
	y.Stop(t)
	facts.addFields(t, "dump", p.run(t, "dump", y.Dir))
	facts.addResultsOfStopped(t, p, y)

	// A NoOpRecord with an unknown tagged field, and a value that is too short.
	hex := exec.CommandContext(t.Context(), string(p), "dump", "--hex")
	hex.Stdin = strings.NewReader("011400010501ff\n01\n")
	out, _ := hex.Output() // the second line is an error
	facts.addFields(t, "dump --hex", string(out))
	return facts
}

// addFields adds the path and the type of each value in JSON documents.
func (n names) addFields(t *testing.T, origin, text string) {
	index := regexp.MustCompile(`\[\d+\]`)
	walkJSON(t, text, func(path string, value any) {
		field := origin + ", field " + index.ReplaceAllString(path, "[]")
		n[field] = true
		if value != nil {
			n[fmt.Sprintf("%s of type %T", field, value)] = true
		}
	})
}

// addMetrics adds the type and the labels of each metric. The values of labels count too, unless
// they differ from run to run.
func (n names) addMetrics(t *testing.T, page string) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(page))
	must(t, err)
	for name, family := range families {
		n[fmt.Sprintf("metric %s of type %v", name, family.GetType())] = true
		for _, metric := range family.GetMetric() {
			for _, label := range metric.GetLabel() {
				n[fmt.Sprintf("metric %s{%s}", name, label.GetName())] = true
				if !strings.HasSuffix(name, "_info") && !slices.Contains([]string{"error", "code"}, label.GetName()) {
					n[fmt.Sprintf("metric %s{%s=%q}", name, label.GetName(), label.GetValue())] = true
				}
			}
		}
	}
}
