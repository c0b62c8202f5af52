package main

import (
	"path"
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

func TestReleaseWaitsForTheGateAndPartsOfTheSoak(t *testing.T) {
	var workflow struct {
		Jobs map[string]struct {
			Uses  string
			Needs []string
			With  struct{ Parts string }
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, "../.github/workflows/release.yml")), &workflow); err != nil {
		t.Fatal(err)
	}
	var awaited, parts []string
	for _, job := range workflow.Jobs["publish"].Needs {
		awaited = append(awaited, path.Base(workflow.Jobs[job].Uses))
		parts = append(parts, strings.Fields(workflow.Jobs[job].With.Parts)...)
	}
	if !slices.Contains(awaited, "ci.yml") || !slices.Contains(awaited, "soak.yml") {
		t.Errorf("publishing waits only for %q", awaited)
	}

	for _, required := range []string{"migrations", "releases", "packages"} {
		if !slices.Contains(parts, required) {
			t.Errorf("a release does not need the part %s", required)
		}
	}
	existing, _ := shell(t, "", ".ci/soak --list")
	for _, part := range parts {
		if !slices.Contains(strings.Fields(existing), part) {
			t.Errorf("a release needs the part %s, which does not exist", part)
		}
	}
}

// A tag in a registry can be pulled at once, so the image needs the same checks as the release, and the smoke test too.
func TestRegistryWaitsForASmokeTestThatCannotSkip(t *testing.T) {
	type conditions struct {
		If              string
		ContinueOnError string `yaml:"continue-on-error"`
	}
	var workflow struct {
		Jobs map[string]struct {
			Conditions conditions `yaml:",inline"`
			Needs      []string
			Steps      []struct {
				Conditions conditions `yaml:",inline"`
				Run        string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, "../.github/workflows/release.yml")), &workflow); err != nil {
		t.Fatal(err)
	}
	for _, job := range []string{"check", "soak", "qualify", "smoke"} {
		if !slices.Contains(workflow.Jobs["registry"].Needs, job) {
			t.Errorf("the job registry does not wait for %s", job)
		}
	}

	smoke := workflow.Jobs["smoke"]
	for _, step := range smoke.Steps {
		if strings.HasPrefix(step.Run, ".ci/smoke ") && step.Conditions == (conditions{}) && smoke.Conditions == (conditions{}) {
			return
		}
	}
	t.Error("the job smoke must run .ci/smoke without conditions")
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
