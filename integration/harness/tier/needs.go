package tier

// This file lets a test skip itself on a machine that cannot run it, and checks that claim.

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// LacksPrefix begins the message of each skip by [Lacks]. The report of the gate and the soak accepts no other skip.
const LacksPrefix = "this machine lacks "

// A Need is something that a test needs and a machine may lack.
type Need struct {
	name string
	// isPresent checks the machine independently of the test, whose own attempt may have failed because of a bug.
	isPresent func() bool
}

var (
	// Program is a program or a download that `.ci/run install` or the test itself provides, such as a JVM, Kafka or Chromium.
	Program = Need{"a program", areProgramsRequired}
	// History is the commits of earlier releases.
	History = Need{"the project's history", func() bool { return areProgramsRequired() && isFullClone() }}
	// Root is the user root.
	Root = Need{"root", isRoot}
	// Namespaces is root with network namespaces and the program ip.
	Namespaces = Need{"root with network namespaces", hasNamespaces}
	// Feature is anything for which the test's own attempt is the only evidence, such as cgroups v1, loop devices, another
	// operating system, a user without privileges, or a checkout of Strimzi.
	Feature = Need{"a feature", func() bool { return false }}
)

// Lacks skips a test because the machine lacks something. The message says what, and how to get it. The test fails instead if the
// machine does have it, so that a broken helper cannot turn a test off.
func Lacks(t testing.TB, need Need, format string, args ...any) {
	t.Helper()
	reason := fmt.Sprintf(format, args...)
	if need.isPresent() {
		t.Fatalf("the test needs %s, and may not be skipped for that here: %s", need.name, reason)
	}
	t.Skipf("%s%s: %s", LacksPrefix, need.name, reason)
}

// areProgramsRequired reports whether the caller has promised the programs, as .ci/run and .ci/soak do.
func areProgramsRequired() bool { return os.Getenv("YAKT_REQUIRE_APACHE") == "1" }

func isFullClone() bool {
	output, err := exec.Command("git", "rev-parse", "--is-shallow-repository").Output()
	return err == nil && strings.TrimSpace(string(output)) == "false"
}

func isRoot() bool { return os.Geteuid() == 0 }

// hasNamespaces creates a named network namespace. The private /run keeps the name from outliving the attempt.
func hasNamespaces() bool {
	const script = "mount -t tmpfs tmpfs /run && ip netns add probe"
	return isRoot() && exec.Command("unshare", "--mount", "--net", "sh", "-c", script).Run() == nil
}
