// Command report turns the output of `go test -json` into readable text, with the output of failed
// tests only. It also counts the tests of one package that ran. Tests that are skipped, or that no
// longer exist, pass silently in `go test`. Here they are a failure.
//
//	go test -json ./... | go run .ci/report.go -expect yakt/integration/apache=15
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// event is a line of test2json.
type event struct {
	Action, Package, Test, Output string
}

// test identifies a test of a package.
type test struct{ pkg, name string }

func main() {
	expect := flag.String("expect", "", "PACKAGE=N: N tests of a package must pass, with subtests, none skipped")
	flag.Parse()
	wanted, text, _ := strings.Cut(*expect, "=")
	least, err := strconv.Atoi(text)
	if *expect != "" && err != nil {
		fmt.Fprintf(os.Stderr, "-expect %s: %v\n", *expect, err)
		os.Exit(2)
	}

	output := map[test]*strings.Builder{} // of running tests
	passed, failed, packages := 0, false, 0
	var skipped, reasons []string
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Println(lines.Text()) // output of the go command itself
			continue
		}
		id := test{e.Package, e.Test}
		switch e.Action {
		case "build-output":
			fmt.Print(e.Output)
		case "output":
			if e.Test == "" {
				if e.Output != "PASS\n" {
					fmt.Print(e.Output)
				}
				break
			}
			if output[id] == nil {
				output[id] = new(strings.Builder)
			}
			output[id].WriteString(e.Output)
		case "fail", "build-fail":
			failed = true
			if e.Test != "" {
				show(output[id])
				reasons = append(reasons, e.Test+": "+reason(output[id]))
			} else { // output of the tests that still ran
				for id, o := range output {
					if id.pkg == e.Package {
						show(o)
					}
				}
			}
			delete(output, id)
		case "pass", "skip":
			delete(output, id)
			if e.Test == "" {
				packages++
			} else if e.Package == wanted && e.Action == "pass" {
				passed++
			} else if e.Package == wanted {
				skipped = append(skipped, e.Test)
			}
		}
	}
	if err := lines.Err(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		failed = true
	}
	switch {
	case failed:
		fmt.Println("there were failures")
		fmt.Println(strings.Join(reasons, "\n"))
	case packages == 0:
		fmt.Println("no package had tests")
		failed = true
	case wanted != "" && (passed < least || len(skipped) > 0):
		fmt.Printf("%s: %d tests passed, want %d; skipped: %q\n", wanted, passed, least, skipped)
		failed = true
	case wanted != "":
		fmt.Printf("%s: %d tests ran and passed\n", wanted, passed)
	}
	if failed {
		os.Exit(1)
	}
}

func show(output *strings.Builder) {
	if output != nil {
		fmt.Print(output.String())
	}
}

// reason returns the last lines that a failed test has printed before the logs of its processes.
// Those are long, and would hide the error.
func reason(output *strings.Builder) string {
	if output == nil {
		return ""
	}
	own, _, _ := strings.Cut(output.String(), ": last lines of ")
	lines := strings.Split(own, "\n")
	end := len(lines) - 1 // the last line is empty or cut
	return strings.Join(lines[max(0, end-8):end], "\n")
}
