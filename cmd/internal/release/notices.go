package main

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

const preface = `YAKt contains the following software of others. The texts of their licenses follow the list.
The source of each module is unchanged; "go mod download MODULE@VERSION" fetches it.

The image also has the root certificates of Mozilla's NSS, under MPL-2.0, as the module
golang.org/x/crypto/x509roots/fallback distributes them.

`

// legalFile matches the names of files that must accompany a copy of a module.
var legalFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)`)

// module is a dependency of the program.
type module struct{ path, version, dir string }

// notices returns the list of the program's dependencies, followed by their licenses.
func notices() ([]byte, error) {
	modules, err := dependencies()
	if err != nil {
		return nil, err
	}
	list := bytes.NewBufferString(preface)
	table := tabwriter.NewWriter(list, 0, 0, 2, ' ', 0)
	var texts bytes.Buffer
	for _, m := range modules {
		files, err := legalFiles(os.DirFS(m.dir))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.path, err)
		}
		licenses := map[string]bool{}
		for _, name := range slices.Sorted(maps.Keys(files)) {
			fmt.Fprintf(&texts, "\n==== %s: %s\n\n%s", m.path, name, files[name])
			for _, match := range licensecheck.Scan(files[name]).Match {
				if !match.IsURL && match.ID != "GooglePatentsFile" {
					licenses[match.ID] = true
				}
			}
		}
		if len(licenses) == 0 {
			return nil, fmt.Errorf("%s has no known license; replace the module", m.path)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", m.path, m.version, strings.Join(slices.Sorted(maps.Keys(licenses)), ", "))
	}
	err = table.Flush()
	return append(list.Bytes(), texts.Bytes()...), err
}

// dependencies returns the modules that are linked into the program on any platform.
func dependencies() ([]module, error) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}\t{{.Version}}\t{{.Dir}}{{end}}{{end}}"
	var lines []string
	for _, system := range []string{"linux", "darwin", "windows"} {
		list := exec.Command("go", "list", "-deps", "-f", format, "yakt/cmd/yakt")
		list.Env, list.Stderr = append(os.Environ(), "GOOS="+system, "GOARCH=amd64", "CGO_ENABLED=0"), os.Stderr
		output, err := list.Output()
		if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		lines = append(lines, strings.Split(string(output), "\n")...)
	}
	slices.Sort(lines)
	var modules []module
	for _, line := range slices.Compact(lines) {
		if fields := strings.Split(line, "\t"); len(fields) == 3 {
			modules = append(modules, module{fields[0], fields[1], fields[2]})
		}
	}
	// Distributions move the license out of GOROOT. The modules of the Go project have the same.
	i := slices.IndexFunc(modules, func(m module) bool { return strings.HasPrefix(m.path, "golang.org/x/") })
	return append(modules, module{"Go's standard library", runtime.Version(), modules[i].dir}), nil
}

// legalFiles reads the licenses and notices of a module, including those of code that it has
// copied into its folders.
func legalFiles(dir fs.FS) (map[string][]byte, error) {
	files := map[string][]byte{}
	return files, fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.IsDir() && entry.Name() == "testdata":
			return fs.SkipDir
		case !entry.IsDir() && legalFile.MatchString(entry.Name()) && !strings.HasSuffix(name, ".go"):
			files[name], err = fs.ReadFile(dir, name)
		}
		return err
	})
}
