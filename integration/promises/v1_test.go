package promises

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// readsOfV1 has the reads for which the released manual has no example. By then, the topic
// hello is offline and kept-1 is under-replicated.
var readsOfV1 = []request{
	{"GET", "/", ""},
	{"GET", "/v1/brokers/210", ""},
	{"GET", "/v1/health", ""},
	{"GET", "/v1/why/hello", ""},
	{"GET", "/v1/why/kept-1?partition=0", ""},
	{"GET", "/v1/can-stop?ids=1,210", ""},
	{"GET", "/v1/events?since=1h&limit=1000", ""},
	{"GET", "/v1/events?topic=kept-1&broker=211&type=broker", ""},
}

// TestReleasedCodesAndFieldsAreInTheSource covers those that only appear in rare situations.
func TestReleasedCodesAndFieldsAreInTheSource(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	current := sourceTree(t, today, "cmd", "controller", "httpapi")
	const code, field = `"([A-Z]+(?:_[A-Z]+)+)"`, `json:"(\w+)`
	source := harness.KeptSourceOf(t, previous)

	codes := matches(t, code, sourceTree(t, source, "httpapi/health"))
	codes.keptIn(t, matches(t, code, current), "no check has the code")

	results := sourceTree(t, source, "cmd/internal/cli", "cmd/internal/connect/client", "cmd/internal/migration", "cmd/internal/shadow")
	matches(t, field, results).keptIn(t, matches(t, field, current), "no result has the field")
	matches(t, field, sourceTree(t, source, "raftlog/migrate")).
		keptIn(t, matches(t, field, sourceTree(t, today, "raftlog/migrate")), "no note of a migration has the field")
}

// addResultsOfRunning adds the fields of the commands that ask a running node.
func (n names) addResultsOfRunning(t *testing.T, p program, y *harness.Yakt) {
	for _, command := range []string{
		"status", "why hello", "can-stop 1 210", "events", "migrate status", "migrate out", "backup FILE",
	} {
		n.addResult(t, p, command+" --server ADDR", "ADDR", y.Addr, "FILE", y.Dir+".backup")
	}
}

// addResultsOfStopped adds the fields of the commands that work on files, after addResultsOfRunning.
func (n names) addResultsOfStopped(t *testing.T, p program, y *harness.Yakt) {
	out := newDir(t)
	for _, command := range []string{
		"config --override num.partitions=2 --config PROPERTIES", "export DIR --to NEW", "quorum recover DIR",
		"restore FILE -d NEW --yes", "migrate out DIR --to OUT -c 1@127.0.0.1:1 --yes",
		"migrate in APACHE -d NEW --yes", "migrate seal APACHE",
	} {
		n.addResult(t, p, command, "DIR", y.Dir, "FILE", y.Dir+".backup", "NEW", newDir(t),
			"PROPERTIES", writeProperties(t, []string{"node.id=1", "log.dirs=" + out}),
			"OUT", out, "APACHE", filepath.Join(out, "1"))
	}
}

// addResult runs a command with --json, after it has replaced the placeholders of some pairs.
func (n names) addResult(t *testing.T, p program, command string, pairs ...string) {
	args := strings.Fields(command + " --json")
	for i, arg := range args {
		args[i] = strings.NewReplacer(pairs...).Replace(arg)
	}
	stdout, stderr, err := p.try(t, args...) // some exit codes are verdicts
	if stdout == "" {
		t.Fatalf("%s %s prints no result: %v\n%s", p, command, err, stderr)
	}
	n.addFields(t, "yakt "+command, stdout)
}

// schema has the parts of OpenAPI's schemas that callers rely on.
type schema struct {
	Ref          string `json:"$ref"`
	Type         string
	Enum         []*string
	AllOf, AnyOf []schema
	Items        *schema
	Properties   map[string]schema
}

// addOpenAPI adds each route with its parameters, and the fields of its body and its successes.
func (n names) addOpenAPI(t *testing.T, y *harness.Yakt) {
	type body struct {
		Content map[string]struct{ Schema schema }
	}
	var document struct {
		Paths map[string]map[string]struct {
			Parameters  []struct{ Name, In string }
			RequestBody body
			Responses   map[string]body
		}
		Components struct{ Schemas map[string]schema }
	}
	_, text := call(t, y, "GET", "/openapi.json", "")
	must(t, json.Unmarshal([]byte(text), &document))

	var add func(path string, s schema)
	add = func(path string, s schema) {
		n[path] = true
		if s.Ref != "" {
			s = document.Components.Schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")]
		}
		if s.Type != "" {
			n[path+" of type "+s.Type] = true
		}
		for _, value := range s.Enum {
			if value != nil {
				n[path+" with the value "+*value] = true
			}
		}
		for _, part := range slices.Concat(s.AllOf, s.AnyOf) {
			add(path, part)
		}
		if s.Items != nil {
			add(path+"[]", *s.Items)
		}
		for name, field := range s.Properties {
			add(path+"."+name, field)
		}
	}
	for path, operations := range document.Paths {
		for method, op := range operations {
			route := fmt.Sprintf("OpenAPI: %s %s", method, path)
			for _, p := range op.Parameters {
				n[fmt.Sprintf("%s, parameter %s in %s", route, p.Name, p.In)] = true
			}
			op.Responses["request"] = op.RequestBody
			for status, b := range op.Responses {
				for mediaType, content := range b.Content {
					add(fmt.Sprintf("%s, %s as %s: ", route, status, mediaType), content.Schema)
				}
			}
		}
	}
}
