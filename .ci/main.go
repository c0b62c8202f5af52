// Command ci is the part of .ci/run and .ci/soak that a shell cannot do well.
//
//	go run ./.ci list gate|PART                   prints a folder, a tab and a test for each test of the gate or of a part of the soak
//	go test -json ... | go run ./.ci report FILE  prints the results, and fails unless each test of such a list has passed
package main

import (
	"errors"
	"fmt"
	"os"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "list":
		return list(os.DirFS("."), args[1], os.Stdout)
	case len(args) == 2 && args[0] == "report":
		wanted, err := os.ReadFile(args[1])
		if err != nil {
			return err
		}
		return printReport(os.Stdin, os.Stdout, string(wanted))
	default:
		return errors.New("use `list gate`, `list PART` or `report FILE`")
	}
}
