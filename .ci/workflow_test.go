package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v2"
)

func TestWorkflowRunsEachStepOnce(t *testing.T) {
	want := stepsOfCI(t)[1:] // Each job runs the step install.

	var workflow struct {
		Jobs map[string]struct {
			Strategy struct{ Matrix struct{ Steps []string } }
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, "../.github/workflows/ci.yml")), &workflow); err != nil {
		t.Fatal(err)
	}
	got := strings.Fields(strings.Join(workflow.Jobs["check"].Strategy.Matrix.Steps, " "))

	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the workflow runs the steps %q, but .ci/run has %q", got, want)
	}
}

// The newest patch of a Go version has its security fixes. A toolchain line would make each first build download one.
func TestWorkflowAndImageFollowTheGoVersionOfTheModule(t *testing.T) {
	module := read(t, "../go.mod")
	version := regexp.MustCompile(`(?m)^go (\d+\.\d+)\.0$`).FindStringSubmatch(module)
	if version == nil || strings.Contains(module, "\ntoolchain ") {
		t.Fatal("go.mod must require the first patch of a Go version, and no toolchain")
	}

	for _, want := range []struct{ file, text string }{
		{"../.github/workflows/ci.yml", `go-version: "` + version[1] + `"`},
		{"../.github/workflows/ci.yml", "check-latest: true"},
		{"../.github/workflows/soak.yml", `go-version: "` + version[1] + `"`},
		{"../.github/workflows/release.yml", `go-version: "` + version[1] + `"`},
		{"../Dockerfile", "golang:" + version[1] + " "},
	} {
		if !strings.Contains(read(t, want.file), want.text) {
			t.Errorf("%s lacks %s", want.file, want.text)
		}
	}
}
