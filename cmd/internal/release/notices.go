package main

// This file writes THIRD-PARTY.txt: a table of the modules that are linked into the program, followed by the licenses
// and notices that must accompany them. A module without a known license fails the release.

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/google/licensecheck"
)

// preface is the text before the table.
const preface = `YAKt contains the following software of others. The texts of their licenses follow the list.
The source of each module is unchanged; "go mod download MODULE@VERSION" fetches it.

The image also has the root certificates of Mozilla's NSS, under MPL-2.0, as the module
golang.org/x/crypto/x509roots/fallback distributes them.

`

// columnGap is the number of spaces between two columns of the table.
const columnGap = 2

// legalFile matches the names of files that must accompany a copy of a module.
var legalFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)`)

// module is a dependency of the program.
type module struct {
	path    string
	version string
	// dir is the folder with the module's source on this machine.
	dir string
}

// notices returns the list of the program's dependencies, followed by their licenses.
func notices() ([]byte, error) {
	modules, err := dependencies()
	if err != nil {
		return nil, err
	}

	list := bytes.NewBufferString(preface)
	table := tabwriter.NewWriter(list, 0, 0, columnGap, ' ', 0)
	var texts bytes.Buffer
	for _, m := range modules {
		files, err := legalFiles(os.DirFS(m.dir))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.path, err)
		}
		licenses := licensesIn(files)
		if len(licenses) == 0 {
			return nil, fmt.Errorf("%s has no known license; replace the module", m.path)
		}

		fmt.Fprintf(table, "%s\t%s\t%s\n", m.path, m.version, strings.Join(licenses, ", "))
		for _, name := range slices.Sorted(maps.Keys(files)) {
			fmt.Fprintf(&texts, "\n==== %s: %s\n\n%s", m.path, name, files[name])
		}
	}

	err = table.Flush()
	return append(list.Bytes(), texts.Bytes()...), err
}

// licensesIn returns the sorted ids of the licenses whose texts are in some files. A mere link to a license does not
// count, and neither does Google's grant of patents.
func licensesIn(files map[string][]byte) []string {
	ids := map[string]bool{}
	for _, text := range files {
		for _, match := range licensecheck.Scan(text).Match {
			if !match.IsURL && match.ID != "GooglePatentsFile" {
				ids[match.ID] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// dependencies returns the modules that are linked into the program on any platform, sorted by path. The last
// element stands for Go's standard library.
func dependencies() ([]module, error) {
	var lines []string
	for _, system := range []string{"linux", "darwin", "windows"} {
		listed, err := listModules(system)
		if err != nil {
			return nil, err
		}
		lines = append(lines, listed...)
	}
	slices.Sort(lines)
	lines = slices.Compact(lines)

	var modules []module
	for _, line := range lines {
		fields := strings.Split(line, "\t")
		if len(fields) == 3 {
			modules = append(modules, module{path: fields[0], version: fields[1], dir: fields[2]})
		}
	}

	// Distributions move the license out of GOROOT. The modules of the Go project have the same, so one stands in.
	ofGoProject := slices.IndexFunc(modules, func(m module) bool { return strings.HasPrefix(m.path, "golang.org/x/") })
	standardLibrary := module{path: "Go's standard library", version: runtime.Version(), dir: modules[ofGoProject].dir}
	return append(modules, standardLibrary), nil
}

// listModules runs `go list` for one operating system. Each package of a dependency yields a line with the path, the
// version and the folder of its module, separated by tabs. Other lines are empty.
func listModules(system string) ([]string, error) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}\t{{.Version}}\t{{.Dir}}{{end}}{{end}}"
	list := exec.Command("go", "list", "-deps", "-f", format, "yakt/cmd/yakt")
	list.Env = append(os.Environ(), "GOOS="+system, "GOARCH=amd64", "CGO_ENABLED=0")
	list.Stderr = os.Stderr

	output, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	return strings.Split(string(output), "\n"), nil
}

// legalFiles reads the licenses and notices of a module by their paths, including those of code that it has
// copied into its folders.
func legalFiles(dir fs.FS) (map[string][]byte, error) {
	files := map[string][]byte{}
	err := fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			if entry.Name() == "testdata" {
				return fs.SkipDir
			}
			return nil
		}

		isSource := strings.HasSuffix(name, ".go") // The pattern also matches a file such as license.go.
		if legalFile.MatchString(entry.Name()) && !isSource {
			files[name], err = fs.ReadFile(dir, name)
		}
		return err
	})
	return files, err
}
