package integration

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/licensecheck"

	"yakt/integration/harness/tier"
)

// permissive lists the licenses that any dependency may have, by their SPDX names.
var permissive = []string{"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "ISC", "MIT"}

// alsoAccepted lists the modules that may have another license. The Mozilla license asks for the
// source of changed files, and this project changes none.
var alsoAccepted = map[string]string{
	"github.com/hashicorp/go-immutable-radix": "MPL-2.0",
	"github.com/hashicorp/golang-lru":         "MPL-2.0",
	"github.com/hashicorp/raft":               "MPL-2.0",
	"pgregory.net/rapid":                      "MPL-2.0",
}

// licenseFile matches the names of files with a license.
var licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying)`)

// TestDependenciesHaveAcceptedLicenses reads the licenses of all modules in go.mod. They include
// the dependencies of tests and tools, and those for other platforms.
func TestDependenciesHaveAcceptedLicenses(t *testing.T) {
	tier.Gate(t)
	command := exec.Command("go", "mod", "download", "-json") // prints where the modules are
	command.Stderr = os.Stderr
	output, err := command.Output()
	if err != nil {
		t.Fatalf("cannot list the modules: %v", err)
	}
	n := 0
	for modules := json.NewDecoder(bytes.NewReader(output)); modules.More(); n++ {
		var m struct{ Path, Dir string }
		if err := modules.Decode(&m); err != nil {
			t.Fatal(err)
		}
		if err := checkLicenses(m.Dir, alsoAccepted[m.Path]); err != nil {
			t.Errorf("%s: %v; replace the module, or accept its license in this test", m.Path, err)
		}
	}
	if n < 20 {
		t.Errorf("found only %d modules", n)
	}
}

// checkLicenses returns an error if a folder has no license, or one that is not accepted. It also
// reads the folders below, because they can contain the code of others.
func checkLicenses(dir, alsoAccepted string) error {
	files := 0
	err := filepath.WalkDir(dir, func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && entry.Name() == "testdata" {
			return filepath.SkipDir
		}
		if entry.IsDir() || !licenseFile.MatchString(entry.Name()) || strings.HasSuffix(file, ".go") {
			return nil
		}
		files++
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		found := licensecheck.Scan(text)
		if found.Percent < 75 { // pkg.go.dev has the same limit
			return fmt.Errorf("%s has an unknown license", file)
		}
		for _, m := range found.Match {
			if m.ID != alsoAccepted && !slices.Contains(permissive, m.ID) {
				return fmt.Errorf("%s has the license %s", file, m.ID)
			}
		}
		return nil
	})
	if err == nil && files == 0 {
		return errors.New("there is no license")
	}
	return err
}

func TestOtherLicensesAreRefused(t *testing.T) {
	tier.Gate(t)
	const gpl = "This program is free software: you can redistribute it and/or modify it under the terms of the " +
		"GNU General Public License as published by the Free Software Foundation, either version 3 of the License, " +
		"or (at your option) any later version."
	apache, err := os.ReadFile("../LICENSE")
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ file, text, want string }{
		{"LICENSE", string(apache), "<nil>"},
		{"COPYING", gpl, "has the license GPL"},
		{"vendored/License.txt", gpl, "has the license GPL"},
		{"LICENSE", "All rights reserved. Do not use this.", "unknown license"},
		{"README.md", string(apache), "no license"},
	} {
		dir := t.TempDir()
		file := filepath.Join(dir, test.file)
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(test.text), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		if err := checkLicenses(dir, ""); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s with %.20q: %v, want %s", test.file, test.text, err, test.want)
		}
	}
}
