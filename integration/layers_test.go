package integration

// This file has the rules about imports.

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// layers lists the module's components from the bottom up. A component is a folder with all packages below it, except those that
// are components themselves. It may import only itself and the layers below it. Tests may import anything.
var layers = [][]string{
	{"records"},
	{"wire/bounded", "wire/minrate", "wire/reply", "wire/shares"},
	{"wire", "raftlog", "controller"},
	{"httpapi"},
	{"cmd"},
	testCode,
}

// controllerLayers does the same within the controller. What plans share is below them, and the rest of internal is above.
// The balancer is above that rest, so elections and queries to brokers never depend on it.
var controllerLayers = [][]string{
	{"controller/image", "controller/configs"},
	{"controller/access", "controller/transport", "controller/internal/stored"},
	{"controller/internal/rules"},
	{"controller/query", "controller/report"},
	{"controller/plan", "controller/events"},
	{"controller/internal"},
	{"controller/internal/balance"},
	{"controller"},
}

// testCode is the top layer, so the program cannot import it.
var testCode = []string{"integration", "cmd/internal/cmdtest", ".ci"}

// componentOf returns the innermost component that contains a package, and the index of its layer.
func componentOf(layers [][]string, dir string) (component string, layer int) {
	for i, components := range layers {
		for _, c := range components {
			if isWithin(dir, c) && len(c) > len(component) {
				component, layer = c, i
			}
		}
	}
	return component, layer
}

func isWithin(dir, folder string) bool { return dir == folder || strings.HasPrefix(dir, folder+"/") }

// ownImports returns the folders of the packages of this module that a file imports.
func (s source) ownImports() (dirs []string) {
	for p := range s.imports() {
		if dir, isOwn := strings.CutPrefix(p, module+"/"); isOwn {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// checkLayers fails if a file imports another component that is not below its own. It ignores packages outside the layers.
func checkLayers(t *testing.T, layers [][]string, s source) {
	component, layer := componentOf(layers, s.dir)
	if component == "" {
		return
	}
	for _, imported := range s.ownImports() {
		other, otherLayer := componentOf(layers, imported)
		if other != "" && other != component && otherLayer >= layer {
			t.Errorf("%s imports %s, but %s is not in a layer below %s", s.file, imported, other, component)
		}
	}
}

func TestImportsFollowTheHouse(t *testing.T) {
	for _, s := range sources(t) {
		component, _ := componentOf(layers, s.dir)
		if s.test || slices.Contains(testCode, component) {
			continue
		}
		checkLayers(t, layers, s)
		checkLayers(t, controllerLayers, s)
		for imported := range s.imports() {
			if isWithin(imported, "testing") {
				t.Errorf("%s imports %s; only tests and %q may", s.file, imported, testCode)
			}
		}
	}
}

// kafkaClientUsers may import a Kafka client: the commands that ask brokers with their caller's credentials, and tests. A node has none.
var kafkaClientUsers = []string{"cmd/internal/cli/brokeradmin", "cmd/internal/cli/groups", "integration", "wire"}

// libraries lists the folders that may import a library. Their subfolders may import it too.
var libraries = map[string][]string{
	"github.com/hashicorp/raft":         {"raftlog"},
	"github.com/cockroachdb/pebble":     {"raftlog", "cmd/internal/datadir", "cmd/internal/dev", "cmd/jvm"}, // in cmd only for vfs.Default
	"github.com/go-chi/chi":             {"httpapi"},
	"github.com/alecthomas/kong":        {"cmd"},
	"github.com/twmb/franz-go/pkg/kgo":  kafkaClientUsers,
	"github.com/twmb/franz-go/pkg/kadm": kafkaClientUsers,
	"github.com/twmb/franz-go/pkg/kmsg": {"cmd", "controller", "httpapi", "integration", "wire"},
	"github.com/tidwall/btree":          {"controller/image/internal/cow"},
	"go.yaml.in/yaml/v4":                {"cmd/internal/manifest"},
	"github.com/xdg-go/scram":           {"wire/sasl"},
	"github.com/go-jose/go-jose":        {"wire/sasl"},

	"net/http": {
		"cmd/internal/connect/client", "cmd/internal/cli/probe", "cmd/internal/observe/metrics", "httpapi", "integration", "wire/sasl",
		"cmd/internal/cli/status", "cmd/internal/cli/events", "cmd/internal/config/source", "cmd/internal/cmdtest", "cmd/internal/download",
	},

	"github.com/anishathalye/porcupine":    {"integration"},
	"github.com/prometheus/client_golang/": {"cmd"},
}

func TestLibrariesStayInTheirPackage(t *testing.T) {
	for _, s := range sources(t) {
		for p := range s.imports() {
			for library, dirs := range libraries {
				if p != library && !strings.HasPrefix(p, strings.TrimSuffix(library, "/")+"/") {
					continue
				}
				if s.test && library == "net/http" {
					continue // a test may need an HTTP client or server
				}
				within := func(dir string) bool { return isWithin(s.dir, dir) }
				if !slices.ContainsFunc(dirs, within) {
					t.Errorf("%s imports %s; only %q may import it", s.file, p, dirs)
				}
			}
			client := strings.HasSuffix(p, "/kgo") || strings.HasSuffix(p, "/kadm")
			if client && !s.test && isWithin(s.dir, "wire") {
				t.Errorf("%s imports %s; only the tests of wire may use a Kafka client", s.file, p)
			}
		}
	}
}

// pure lists the packages that decide, and all that they import. They read no clock and do no I/O.
var pure = []string{
	"controller/access", "controller/configs", "controller/image", "controller/plan", "controller/query", "controller/report",
	"controller/internal/rules/bestlog", "controller/internal/clients/brokerapis", "records/collections",
	"controller/internal/rules/dummies", "records/text/errortext", "controller/internal/stored/goals",
	"controller/internal/rules/minisr", "controller/internal/stored", "controller/internal/balance/planner", "records/text/printed",
	"records/text/shell", "wire/reply", "controller/internal/balance/workplan", "controller/internal/stored/owners",
	"httpapi/risks", "httpapi/health/guarantee", "httpapi/health", "httpapi/internal/lint", "cmd/internal/migration/combined/election",
}

// dataTypes lists what a pure package may import besides records, although that has locks or does I/O. It uses only their data types.
var dataTypes = map[string]string{
	"controller/image":                     "controller/image/internal/cow",
	"controller/internal/balance/workplan": "controller/internal/brokers/brokerinfo",
	"httpapi/health":                       "controller/events",
}

// TestDecisionsArePureFunctions checks that plans, queries and replay depend on their arguments
// alone. Otherwise a simulation could not be repeated, and nodes could replay the same records to
// different images.
func TestDecisionsArePureFunctions(t *testing.T) {
	forbidden := []string{
		"net", "net/http", "os", "os/exec", "sync/atomic", "context", "log", "log/slog",
		"crypto/rand", "math/rand",
	}
	localRandom := []string{"Rand", "Source", "PCG", "ChaCha8", "Zipf"}
	clock := []string{"Now", "Since", "Until", "After", "AfterFunc", "Sleep", "Tick", "NewTicker", "NewTimer"}
	for _, s := range sources(t) {
		if s.test || !slices.Contains(pure, s.dir) {
			continue
		}
		imports := s.imports()
		for _, p := range forbidden {
			if _, ok := imports[p]; ok {
				t.Errorf("%s imports %s", s.file, p)
			}
		}
		for _, imported := range s.ownImports() {
			if !slices.Contains(pure, imported) && imported != "records" && imported != dataTypes[s.dir] {
				t.Errorf("%s imports %s, which is not among the pure packages", s.file, imported)
			}
		}
		ast.Inspect(s.tree, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%s starts a goroutine", s.at(n.Pos()))
			case *ast.SelectStmt, *ast.SendStmt, *ast.ChanType:
				t.Errorf("%s uses a channel", s.at(n.Pos()))
			case *ast.SelectorExpr:
				x, ok := n.X.(*ast.Ident)
				if !ok || x.Obj != nil { // a variable may be called time
					break
				}
				if x.Name == imports["time"] && slices.Contains(clock, n.Sel.Name) {
					t.Errorf("%s reads the clock: time.%s", s.at(n.Pos()), n.Sel.Name)
				}
				// OnceValue only keeps the cost of a constant out of each start of the program.
				if x.Name == imports["sync"] && n.Sel.Name != "OnceValue" {
					t.Errorf("%s uses sync.%s", s.at(n.Pos()), n.Sel.Name)
				}
				// The types and constructors of math/rand are allowed. Its functions use the global
				// source.
				random := x.Name == imports["math/rand/v2"] && imports["math/rand/v2"] != ""
				if random && !strings.HasPrefix(n.Sel.Name, "New") && !slices.Contains(localRandom, n.Sel.Name) {
					t.Errorf("%s uses the global random source: rand.%s", s.at(n.Pos()), n.Sel.Name)
				}
			}
			return true
		})
	}
}
