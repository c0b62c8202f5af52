// Command follow lists what a release of Apache Kafka has and YAKt lacks.
//
//	go run ./integration/follow 4.5.0
//
// It downloads the release through Maven, and Facts.java reads its requests, records, features and
// configs. The exit code is 0 if nothing is new, 1 if something is, and 2 after an error.
package main

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"yakt/integration/apache"
)

//go:embed Facts.java
var factsProgram []byte

func main() {
	if len(os.Args) != 2 || !regexp.MustCompile(`^\d+\.\d+\.\d+[\w.-]*$`).MatchString(os.Args[1]) {
		fmt.Fprintln(os.Stderr, "usage: go run ./integration/follow VERSION, with a version of Kafka such as", apache.Current)
		os.Exit(2)
	}
	version := os.Args[1]
	found, err := compare(version)
	if err != nil {
		fmt.Fprintln(os.Stderr, "follow:", err)
		os.Exit(2)
	}
	if len(found) == 0 {
		fmt.Fprintf(os.Stderr, "Kafka %s has nothing that YAKt lacks.\n", version)
		return
	}
	fmt.Println(strings.Join(found, "\n"))
	fmt.Fprintf(os.Stderr, "These are new or different in Kafka %s. CONTRIBUTING.md has the next steps.\n", version)
	os.Exit(1)
}

// compare returns a line for each fact of a release that is new to YAKt.
func compare(version string) ([]string, error) {
	facts, err := readFacts(version)
	followed := facts
	if err == nil && version != apache.Current {
		followed, err = readFacts(apache.Current)
	}
	if err != nil {
		return nil, err
	}
	return news(facts, followed), nil
}

// readFacts runs Facts.java with the jars of a release.
func readFacts(version string) (facts []fact, err error) {
	fmt.Fprintf(os.Stderr, "Reading Kafka %s...\n", version)
	libs, err := apache.Libs(version)
	if err != nil {
		return nil, fmt.Errorf("cannot download Kafka %s: %w", version, err)
	}
	dir, err := os.MkdirTemp("", "follow-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	program := filepath.Join(dir, "Facts.java")
	if err := os.WriteFile(program, factsProgram, 0o644); err != nil {
		return nil, err
	}
	var problems bytes.Buffer
	java := exec.Command("java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(libs, "*"), program)
	java.Stderr = &problems
	output, err := java.Output()
	if err != nil {
		return nil, fmt.Errorf("cannot run Facts.java with Kafka %s; if a class has moved, adapt the file: %w\n%s",
			version, err, &problems)
	}
	for line := range strings.Lines(string(output)) {
		facts = append(facts, fact(strings.TrimRight(line, "\r\n")))
	}
	return facts, nil
}
