package testcluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestModulePinsThePackageAndTheProgram runs the commands of the manual. Its git address leads to a repository on this machine.
func TestModulePinsThePackageAndTheProgram(t *testing.T) {
	tier.Soak(t, "dummies")
	m := newUserModule(t, "module example\n\ngo 1.23\n")
	m.write("go.sum", read(t, root, "go.sum"))
	m.write("main_test.go", strings.Replace(exampleWith(t, "func TestMain"), "example/internal/yakttest", "yakt/integration/yakttest", 1))
	shell := func(script string) string {
		t.Helper()
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = m.dir
		cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOWORK=off", "ROOT="+root)
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, output)
		}
		return strings.TrimSpace(string(output))
	}

	// The repository gets the working tree. The modules and the program go into caches that end with the test.
	temp := harness.TempDir(t)
	downloads := "file://" + filepath.ToSlash(shell("go env GOMODCACHE")) + "/cache/download"
	for name, value := range map[string]string{
		"REPOSITORY": filepath.Join(temp, "yakt.git"), "GIT_CONFIG_GLOBAL": filepath.Join(temp, "gitconfig"),
		"GOPROXY": downloads + "," + shell("go env GOPROXY"), "GOFLAGS": shell("go env GOFLAGS") + " -modcacherw",
		"GOCACHE": shell("go env GOCACHE"), "GOMODCACHE": filepath.Join(temp, "modules"), "XDG_CACHE_HOME": filepath.Join(temp, "cache"),
	} {
		t.Setenv(name, value)
	}
	commit := shell(`
		git config --global protocol.allow never
		git config --global protocol.file.allow always
		git config --global user.name test
		git config --global user.email test@git.example
		git config --global "url.file://$REPOSITORY.insteadOf" https://git.example/team/yakt
		git init --quiet --bare --initial-branch main "$REPOSITORY"
		export GIT_DIR="$REPOSITORY" GIT_WORK_TREE="$ROOT"
		cd "$ROOT"
		git add --all
		git commit --quiet --message source
		git rev-parse HEAD`)

	commands := regexp.MustCompile("(?s)```sh\n(export GOPRIVATE.*?)```").FindStringSubmatch(read(t, root, "docs/start/test-cluster.md"))[1]
	shell(strings.Replace(commands, "COMMIT", commit, 1))
	if goMod := read(t, m.dir, "go.mod"); !strings.Contains(goMod, commit[:12]) {
		t.Errorf("go.mod does not pin the commit %s:\n%s", commit, goMod)
	}
	// Running the tool would compile all of its dependencies a second time.
	if tool := shell("go list -f '{{.ImportPath}} {{.DefaultGODEBUG}}' tool"); tool != "yakt/cmd/yakt x509negativeserial=1" {
		t.Errorf("the module's tool is %q, want the program with the godebug line of its go.mod", tool)
	}

	// Another yakt on the PATH must not replace the pinned one.
	if err := os.WriteFile(filepath.Join(temp, "yakt"), []byte("#!/bin/sh\necho another release; exit 1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	m.path = temp + string(os.PathListSeparator) + m.path
	m.expectPasses(1)
}
