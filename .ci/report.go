package main

// This file turns the output of `go test -json` into readable text, with the output of failed tests only. Tests that are skipped,
// or that no longer exist, pass silently in `go test`. Here they are a failure if they are listed, unless tier.Lacks has skipped them.

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

const module = "yakt"

const (
	// leftOut begins a line about a test that has not run. The scripts repeat these lines at their end.
	leftOut = "left out: "
	// lacks begins the message of tier.Lacks.
	lacks = "this machine lacks "
)

// event is a line of test2json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// test identifies a test of a package.
type test struct{ pkg, name string }

// report collects the results of a run.
type report struct {
	out      io.Writer
	wanted   map[test]bool   // top-level tests; true once they have ended
	output   map[test]string // of running tests
	problems []string
	ended    []event // of the wanted tests
}

// printReport reads the events. It returns an error unless all tests pass and the listed ones have run.
func printReport(events io.Reader, out io.Writer, list string) error {
	r := report{out: out, wanted: map[test]bool{}, output: map[test]string{}}
	for line := range strings.Lines(list) {
		dir, name, _ := strings.Cut(strings.TrimSpace(line), "\t")
		r.wanted[test{module + "/" + dir, name}] = false
	}
	if len(r.wanted) == 0 {
		return errors.New("the list has no tests")
	}
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(out, lines.Text()) // output of the go command itself
			continue
		}
		r.add(e)
	}
	if err := lines.Err(); err != nil {
		return err
	}
	var missing []string
	for id, ended := range r.wanted {
		if !ended {
			missing = append(missing, fmt.Sprintf("%s of %s did not run to its end", id.name, id.pkg))
		}
	}
	slices.Sort(missing)
	if all := append(missing, r.problems...); len(all) > 0 {
		return errors.New("there were failures\n" + strings.Join(all, "\n"))
	}
	fmt.Fprintf(out, "all %d listed tests have run\n", len(r.wanted))
	r.printSlowest()
	return nil
}

// printSlowest shows where to begin with making the checks faster.
func (r *report) printSlowest() {
	const shown = 15
	if len(r.ended) <= shown {
		return
	}
	slices.SortFunc(r.ended, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	fmt.Fprintln(r.out, "the slowest:")
	for _, e := range r.ended[:shown] {
		fmt.Fprintf(r.out, "%9.0f s  %s of %s\n", e.Elapsed, e.Test, e.Package)
	}
}

func (r *report) add(e event) {
	id := test{e.Package, e.Test}
	top, _, isSubtest := strings.Cut(e.Test, "/")
	_, wanted := r.wanted[test{e.Package, top}]
	switch {
	case e.Action == "build-output", e.Action == "output" && e.Test == "":
		if e.Output != "PASS\n" {
			fmt.Fprint(r.out, e.Output)
		}
		return
	case e.Action == "output":
		r.output[id] += e.Output
		return
	case e.Action == "fail" && e.Test == "":
		for running, output := range r.output {
			if running.pkg == e.Package {
				fmt.Fprint(r.out, output)
			}
		}
		r.problems = append(r.problems, e.Package+" failed")
	case e.Action == "fail":
		fmt.Fprint(r.out, r.output[id])
		r.problems = append(r.problems, e.Test+": "+reason(r.output[id]))
	case e.Action == "skip" && wanted:
		r.recordSkip(id)
	case e.Action != "pass" && e.Action != "skip":
		return
	}
	delete(r.output, id)
	if wanted && !isSubtest {
		r.wanted[id], r.ended = true, append(r.ended, e)
		fmt.Fprintf(r.out, "%s %4.0f s  %s\n", e.Action, e.Elapsed, e.Test)
	}
}

// recordSkip accepts or rejects the skip of a listed test.
func (r *report) recordSkip(id test) {
	output := r.output[id]
	for line := range strings.Lines(output) {
		if message := sourcePosition.ReplaceAllString(strings.TrimSpace(line), ""); strings.HasPrefix(message, lacks) {
			fmt.Fprintf(r.out, "%s%s: %s\n", leftOut, id.name, message)
			return
		}
	}
	r.problems = append(r.problems, id.name+" was skipped: "+reason(output))
}

// sourcePosition is what package testing puts before a message.
var sourcePosition = regexp.MustCompile(`^\w+\.go:\d+: `)

// reason returns the last lines that a test has printed before the logs of its processes. Those are
// long, and would hide the error.
func reason(output string) string {
	own, _, _ := strings.Cut(output, ": last lines of ")
	lines := strings.Split(own, "\n")
	end := len(lines) - 1 // the last line is empty or cut
	return strings.Join(lines[max(0, end-8):end], "\n")
}
