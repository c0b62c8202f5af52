package perf

// This file has the systems that the benchmarks compare, and the flags that choose them.

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

// system is one of the compared programs. A JVM needs time to compile before it is fast.
type system struct {
	name   string
	start  func(testing.TB) *apache.Controllers
	warmUp time.Duration
	// startWith starts it on loopback, with some properties. It is nil for the floor.
	startWith func(testing.TB, ...string) *apache.Controllers
}

var (
	apacheSystem = system{"apache", startApache, 10 * time.Second, apache.StartApacheWith}
	floorSystem  = system{"floor", startFloor, time.Second, nil}
)

// systems has the YAKt that is measured, followed by the systems that it is compared with.
var systems = []system{{"yakt", startYakt, time.Second, apache.StartYaktWith}, apacheSystem}

func init() {
	flag.Func("commit", "commit or path of the YAKt to measure, instead of the working tree", func(name string) (err error) {
		systems[0], err = otherYakt(name)
		return err
	})
	flag.Func("against", "comma-separated systems to compare with: apache (default), floor, none, previous, commits, paths", setRivals)
}

// setRivals replaces the systems that YAKt is compared with.
func setRivals(names string) error {
	systems = systems[:1]
	for name := range strings.SplitSeq(names, ",") {
		switch name {
		case "none":
		case apacheSystem.name:
			systems = append(systems, apacheSystem)
		case floorSystem.name:
			systems = append(systems, floorSystem)
		default:
			s, err := otherYakt(name)
			if err != nil {
				return err
			}
			systems = append(systems, s)
		}
	}
	return nil
}

// otherYakt returns the system for the absolute path of a program, for anything that git resolves to a commit, or for the previous
// release. A commit is built with optimizations when it is first started.
func otherYakt(name string) (system, error) {
	if name == "previous" {
		name = harness.PreviousRelease()
	}
	var program string
	if filepath.IsAbs(name) {
		if _, err := os.Stat(name); err != nil {
			return system{}, err
		}
		program, name = name, filepath.Base(name)
	} else {
		// The harness caches a build under its name, so the name must not be one that moves, such as a branch.
		id, err := exec.Command("git", "rev-parse", "--verify", "--short=8", "--end-of-options", name+"^{commit}").Output()
		if err != nil {
			return system{}, errors.Join(fmt.Errorf("%q is neither a commit nor an absolute path", name), err)
		}
		name = strings.TrimSpace(string(id))
	}

	choose := func(t testing.TB) {
		if program == "" {
			program = harness.BinaryOf(t, name)
		}
		t.Setenv("YAKT_BINARY", program)
	}
	start := func(t testing.TB) *apache.Controllers {
		choose(t)
		return startYakt(t)
	}
	startWith := func(t testing.TB, properties ...string) *apache.Controllers {
		choose(t)
		return apache.StartYaktWith(t, properties...)
	}
	return system{name, start, time.Second, startWith}, nil
}
