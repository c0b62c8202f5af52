// Package integration checks the source code against the project's rules. The folders below it test
// the built program from outside.
//
//	top-level folders          TestTopLevelHoldsOnlyWhatIsKnown
//	imports                    TestImportsFollowTheHouse, TestLibrariesStayInTheirPackage
//	pure plans and queries     TestDecisionsArePureFunctions
//	no sleep in real time      TestOnlyVirtualTimeIsSlept
//	comments, length of files  TestPackagesAndExportedNamesAreExplained, TestFilesAreReadable
//	numbers of the own RPCs    rpckinds_test.go
//	the caller's settings      environment_test.go
//	links between documents    links_test.go
//	licenses of dependencies   licenses_test.go
//	the time of a build        generics_test.go
//
// These rules apply only to the files that git tracks; see files_test.go.
package integration

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "yakt"

// source is one parsed Go file. dir and file are relative to the module, with slashes.
type source struct {
	dir, file string
	test      bool
	text      []byte
	fset      *token.FileSet
	tree      *ast.File
}

// at returns a position as file:line, for messages.
func (s source) at(pos token.Pos) string {
	return s.file + ":" + strconv.Itoa(s.fset.Position(pos).Line)
}

// imports maps the path of each import to its name in the file.
func (s source) imports() map[string]string {
	all := map[string]string{}
	for _, spec := range s.tree.Imports {
		p, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			panic(err) // impossible after parsing
		}
		name := path.Base(p)
		if strings.HasPrefix(name, "v") && strings.Trim(name[1:], "0123456789") == "" {
			name = path.Base(path.Dir(p))
		}
		if spec.Name != nil {
			name = spec.Name.Name
		}
		all[p] = name
	}
	return all
}

// parsed has the result of parseSources, which takes two seconds, for all tests. They do not run in parallel.
var parsed []source

// sources returns every Go file of the module except test data. The caller must not change them.
func sources(t *testing.T) []source {
	t.Helper()
	if parsed == nil {
		parsed = parseSources(t)
	}
	return parsed
}

func parseSources(t *testing.T) []source {
	t.Helper()
	var all []source
	for _, file := range projectFiles(t) {
		if !strings.HasSuffix(file, ".go") {
			continue
		}
		s := source{file: file, dir: path.Dir(file), text: readProjectFile(t, file), fset: token.NewFileSet()}
		s.test = strings.HasSuffix(file, "_test.go")
		var err error
		if s.tree, err = parser.ParseFile(s.fset, file, s.text, parser.ParseComments); err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	if len(all) < 50 {
		t.Fatalf("found only %d Go files", len(all))
	}
	return all
}

// topLevel lists the files and folders at the top of the module.
var topLevel = []string{
	"cmd", "controller", "docs", "httpapi", "integration", "raftlog", "records", "wire",
	"CONTRIBUTING.md", "LICENSE", "README.md", "SECURITY.md", "go.mod", "go.sum", ".ci", ".gitignore",
	"Dockerfile", ".dockerignore", "compose.yaml", ".goreleaser.yaml", "Makefile", ".github",
}

func TestTopLevelHoldsOnlyWhatIsKnown(t *testing.T) {
	for _, file := range projectFiles(t) {
		if top, _, _ := strings.Cut(file, "/"); !slices.Contains(topLevel, top) {
			t.Errorf("%s is new at the top level; move %s into a package, or add it to topLevel", top, file)
		}
	}
}

// mayImport lists the packages of this module that each package may import.
var mayImport = map[string][]string{
	"records":            {},
	"records/histogram":  {},
	"records/properties": {},
	"wire": {
		"records/histogram", "records", "wire/internal/connlimit", "wire/internal/frame", "wire/sasl", "wire/shares",
		"wire/ssl", "wire/minrate",
	},
	"wire/internal/connlimit": {"wire/shares"},
	"wire/internal/frame":     {},
	"wire/internal/smallfile": {"records/properties"},
	"wire/sasl":               {"wire/internal/smallfile", "wire/shares", "wire/ssl"},
	"wire/minrate":            {},
	"wire/shares":             {},
	"wire/ssl":                {"wire/internal/smallfile", "wire/ssl/internal/keystore"},

	"wire/ssl/internal/keystore": {},

	"raftlog": {
		"records/histogram", "records", "raftlog/link", "raftlog/quorum", "raftlog/snapshot", "raftlog/store",
		"raftlog/internal/contact", "raftlog/internal/rpckind", "raftlog/internal/phrases", "raftlog/internal/meter",
	},
	"raftlog/internal/contact": {"records", "raftlog/link", "raftlog/quorum", "raftlog/internal/phrases"},
	"raftlog/internal/meter":   {},
	"raftlog/internal/rpckind": {},
	"raftlog/internal/phrases": {},

	"raftlog/link": {
		"records/histogram", "raftlog/internal/phrases", "wire/minrate", "raftlog/internal/meter",
	},
	"raftlog/quorum":     {"records", "raftlog/internal/rpckind", "raftlog/internal/phrases"},
	"raftlog/migrate":    {"records", "raftlog/offline", "raftlog/snapshot", "raftlog/store"},
	"raftlog/offline":    {"records", "raftlog/snapshot", "raftlog/store"},
	"raftlog/snapshot":   {"records", "raftlog/store"},
	"raftlog/store":      {"records/histogram", "records/properties", "records"},
	"controller/image":   {"records", "controller/image/internal/cow"},
	"controller/configs": {},
	"controller/access":  {"records", "controller/configs", "controller/image"},
	"controller/events": {
		"records", "controller/image", "controller/query", "controller/internal/goals", "controller/internal/printed",
		"controller/internal/shell", "controller/internal/ownstate",
	},
	"controller/plan": {
		"records", "controller/access", "controller/configs", "controller/image", "controller/internal/goals",
		"controller/internal/printed", "controller/internal/shell", "controller/internal/errortext",
		"controller/internal/dummies", "controller/internal/deferred", "controller/internal/bestlog",
		"controller/internal/lastknown", "controller/internal/minisr", "controller/internal/ownstate", "controller/internal/suspension",
	},
	"controller/query": {
		"records", "controller/access", "controller/configs", "controller/image", "controller/internal/goals",
		"controller/internal/printed", "controller/internal/shell", "controller/internal/dummies", "controller/internal/deferred",
		"controller/internal/minisr", "controller/internal/ownstate",
	},
	"controller": {
		"controller/configs", "controller/internal/workplan",
		"records/histogram", "records", "controller/access", "controller/image", "controller/plan", "controller/query",
		"controller/internal/fair", "controller/internal/observers", "controller/internal/shared", "wire/shares",
		"controller/internal/balance", "controller/internal/brokerinfo", "controller/internal/goals",
		"controller/internal/changes", "controller/internal/referrals", "controller/internal/writer",
		"controller/internal/liveness", "controller/internal/errortext", "controller/internal/brokerapis",
		"controller/internal/clients", "controller/internal/dummies", "controller/internal/deferred",
		"controller/internal/bestlog", "controller/internal/recovery", "controller/internal/lastknown",
		"controller/internal/demotion", "controller/internal/ownstate", "controller/internal/membership", "controller/internal/brokergate",
	},
	"controller/internal/demotion": {
		"records", "controller/image", "controller/plan", "controller/query", "controller/internal/brokerinfo",
		"controller/internal/goals", "controller/internal/printed",
	},
	"controller/internal/recovery": {
		"records", "controller/image", "controller/plan", "controller/query", "controller/internal/bestlog",
		"controller/internal/brokerinfo", "controller/internal/lastknown", "controller/internal/ownstate",
	},
	"controller/internal/collections": {}, // All packages below controller may import it.

	"controller/internal/brokerapis": {"records", "controller/image", "controller/query", "controller/internal/dummies"},
	"controller/internal/clients":    {"controller/access", "controller/image", "controller/query"},
	"controller/internal/dummies":    {"records", "controller/image"},
	"controller/internal/balance": {
		"records", "controller/image", "controller/plan", "controller/query", "controller/internal/goals", "controller/access",
		"controller/internal/planner", "controller/configs", "controller/internal/printed", "controller/internal/shell",
		"controller/internal/brokerinfo", "controller/internal/policies", "controller/internal/workplan", "controller/internal/bestlog",
		"controller/internal/ownstate",
	},
	"controller/internal/policies": {
		"controller/image", "controller/query", "controller/internal/brokerinfo", "controller/internal/goals",
		"controller/internal/planner", "controller/internal/printed", "controller/internal/shell", "controller/internal/workplan",
	},
	"controller/internal/workplan": {
		"records", "controller/configs", "controller/image", "controller/query", "controller/internal/brokerinfo",
		"controller/internal/goals", "controller/internal/planner", "controller/internal/minisr", "controller/internal/dummies",
	},
	"controller/internal/suspension": {"records", "controller/image", "controller/internal/ownstate"},
	"controller/internal/brokergate": {
		"records", "controller/image", "controller/internal/brokerinfo", "controller/internal/suspension", "wire/minrate",
		"controller/internal/signals",
	},
	"controller/internal/brokerinfo": {
		"records", "controller/image", "controller/query", "controller/internal/goals", "controller/internal/bestlog",
		"controller/internal/minisr", "controller/configs", "wire/minrate", "controller/internal/signals",
	},

	"controller/internal/bestlog":   {"records", "controller/image"},
	"controller/internal/errortext": {},
	"controller/internal/ownstate":  {"records", "controller/image"},
	"controller/internal/fair":      {},
	"controller/internal/minisr":    {"controller/configs", "controller/image"},
	"controller/internal/planner":   {},
	"controller/internal/printed":   {},
	"controller/internal/shell":     {},
	"controller/internal/signals":   {},
	"controller/internal/goals": {
		"records", "controller/image", "controller/internal/printed", "controller/internal/ownstate",
	},
	"controller/internal/deferred": {
		"records", "controller/image", "controller/internal/goals", "controller/internal/ownstate",
	},
	"controller/internal/lastknown": {"records", "controller/image", "controller/internal/ownstate"},
	"controller/internal/observers": {
		"records", "controller/access", "controller/image", "controller/internal/dummies", "controller/internal/shared",
		"controller/query", "wire/minrate",
	},
	"controller/internal/changes": {"records", "controller/image", "controller/internal/shared"},
	"controller/internal/shared": {
		"records", "controller/image", "controller/query", "controller/internal/fair", "wire/shares",
	},
	"controller/internal/referrals": {"records", "controller/access", "controller/image"},
	"controller/internal/writer": {
		"records", "records/histogram", "controller/access", "controller/events", "controller/image",
		"controller/plan", "controller/internal/fair", "controller/internal/ownstate",
	},
	"controller/internal/membership": {
		"records", "controller/access", "controller/image", "controller/plan", "controller/internal/errortext",
		"controller/internal/writer",
	},
	"controller/internal/liveness": {
		"records", "controller/image", "controller/plan", "controller/query", "controller/internal/observers",
		"controller/internal/writer", "controller/internal/goals", "controller/internal/brokergate",
	},
	"httpapi/internal/health": {
		"records", "controller/events", "controller/image", "controller/plan", "controller/query", // plan: in tests
		"controller/configs", "httpapi/internal/lint",
	},
	"httpapi/internal/health/codes": {"httpapi/internal/health", "controller/plan"}, // plan: in tests

	"httpapi/internal/effective": {"records", "controller/configs", "controller/image", "controller/query"},
	"httpapi/internal/lint":      {"records", "controller/access", "controller/image"},
	"httpapi/internal/page":      {},
	"httpapi/risks": {
		"httpapi/internal/lint", "records", "controller/access", "controller/configs", "controller/image", "controller/plan",
		"controller/query",
	},
	"httpapi": {
		"httpapi/risks",
		"httpapi/internal/effective", "httpapi/internal/health", "httpapi/internal/lint", "httpapi/internal/page",
		"records", "records/histogram", "controller", "controller/access", "controller/image", "controller/plan",
		"controller/configs", "controller/events", "controller/query",
		"wire/minrate", "wire/shares",
	},

	// Below cmd, a row only lists packages below cmd/internal. All may import the engine above, and
	// the packages collections, escape and peers.
	"cmd/internal/progress":      {},
	"cmd/internal/version":       {},
	"cmd/internal/release":       {},
	"cmd/internal/collections":   {},
	"cmd/internal/escape":        {},
	"cmd/internal/peers":         {},
	"cmd/internal/history":       {},
	"cmd/internal/oracle":        {},
	"cmd/internal/refusals":      {},
	"cmd/internal/samelog":       {},
	"cmd/internal/monitor":       {},
	"cmd/internal/tasks":         {},
	"cmd/internal/metrics":       {"monitor", "version"},
	"cmd/internal/config/source": {},
	"cmd/internal/config":        {"config/source", "datadir"},
	"cmd/internal/datadir":       {"progress"},
	"cmd/internal/security":      {"config", "config/source"},
	"cmd/internal/node": {
		"brokerclient", "client", "config", "datadir", "history", "metrics", "monitor", "refusals", "rescue", "security",
		"migration/agreement", "migration/combined", "migration/handback", "migration/oldcontrollers", "migration/takeover",
		"survey", "tasks", "version",
	},
	"cmd/internal/dialer":        {"config", "config/source", "security"},
	"cmd/internal/brokerclient":  {"config", "config/source", "dialer", "security"},
	"cmd/internal/client":        {"config", "config/source", "dialer", "security"},
	"cmd/internal/cli":           {},
	"cmd/internal/rescue":        {"datadir"},
	"cmd/internal/cli/events":    {"cli", "client"},
	"cmd/internal/cli/resources": {"cli", "client", "escape"},
	"cmd/internal/cli/remedy":    {"cli", "client"},
	"cmd/internal/cli/data":      {"cli", "client", "datadir", "progress", "rescue", "migration/logcopy"},
	"cmd/internal/cli/status":    {"cli", "client"},
	"cmd/internal/cli/quorum":    {"cli", "cli/data", "client", "config", "security"},
	"cmd/internal/cli/migration": {
		"cli", "client", "config", "datadir", "progress", "security", "migration/byhand", "migration/combined",
		"migration/election", "migration/handback",
		"migration/inspection", "migration/logcopy", "migration/rehearsal", "migration/signpost", "migration/takeover",
	},
	"cmd/internal/cli/settings":   {"brokerclient", "cli", "config", "datadir", "security"},
	"cmd/internal/cmdtest":        {"cli", "client", "config", "datadir", "node", "security"},
	"cmd/internal/cli/balance":    {"cli", "client"},
	"cmd/internal/cli/completion": {"cli", "cli/resources", "client"},
	"cmd/internal/cli/manpage":    {"cli", "version"},
	"cmd/internal/cli/probe":      {"cli", "config", "node"},
	"cmd/internal/javahome": {
		"config", "config/source", "datadir", "security", "version", "migration/agreement", "migration/takeover",
	},
	"cmd/yakt": {
		"cli/balance", "cli/events", "cli/remedy", "cli/resources", "cli/shadow",
		"cli", "cli/data", "cli/migration", "cli/quorum", "cli/settings", "config", "datadir", "node",
		"cli/completion", "cli/manpage", "cli/probe", "cli/status", "javahome", "monitor", "version",
	},

	"cmd/internal/survey":       {"client"},
	"cmd/internal/shadow/judge": {"datadir", "oracle", "cli"},
	"cmd/internal/shadow": {
		"brokerclient", "client", "config", "dialer", "history", "metrics", "monitor", "samelog", "security", "shadow/judge", "survey", "tasks",
	},
	"cmd/internal/cli/shadow": {"cli", "client", "config", "config/source", "security", "shadow", "shadow/judge"},

	"cmd/internal/migration/agreement": {},
	"cmd/internal/migration/election":  {},
	"cmd/internal/migration/leftovers": {},
	"cmd/internal/migration/combined": {
		"client", "config", "datadir", "progress", "samelog", "security",
		"migration/agreement", "migration/election", "migration/rehearsal", "migration/takeover",
	},
	"cmd/internal/migration/logcopy": {"client", "progress", "samelog"},
	"cmd/internal/migration/handback": {
		"client", "config", "datadir", "progress", "security",
		"migration/agreement", "migration/combined", "migration/leftovers", "migration/oldcontrollers", "migration/takeover",
	},
	"cmd/internal/migration/rehearsal": {"brokerclient", "client", "config", "datadir", "progress", "security", "migration/logcopy"},
	"cmd/internal/migration/signpost":  {"client", "config", "node", "security"},
	"cmd/internal/migration/inspection": {
		"client", "config", "migration/agreement", "migration/combined", "migration/handback", "migration/takeover",
	},
	"cmd/internal/migration/byhand": {
		"client", "config", "datadir", "progress", "samelog", "security",
		"migration/leftovers", "migration/logcopy", "migration/oldcontrollers", "migration/takeover",
	},
	"cmd/internal/migration/takeover": {
		"client", "config", "datadir", "progress", "security",
		"migration/agreement", "migration/oldcontrollers", "migration/rehearsal",
	},
	"cmd/internal/migration/oldcontrollers": {"datadir", "security"},

	".ci/decoy":                     {},
	".ci":                           {},
	"integration":                   {},
	"controller/image/internal/cow": {},
	"integration/harness/throttle":  {},
	"integration/harness/testenv":   {},

	"integration/harness": {"records", "controller/image", "integration/harness/testenv"},
	"integration/apache":  {"records", "controller/events", "integration/harness"},
	"integration/rig":     {"integration/harness"},
	"integration/strimzi": {"integration/apache", "integration/harness", "integration/rig"},
	"integration/install": {"integration/apache", "integration/harness", "integration/rig"},
	"integration/browser": {"integration/apache", "integration/harness"},
	"integration/clients": {"integration/harness"},
	"integration/quorum":  {"integration/harness"},
	"integration/perf":    {"records", "wire", "raftlog", "controller/configs", "controller/image", "integration/apache", "integration/harness"},
	"integration/http":    {"records", "controller", "controller/image", "httpapi", "integration/harness"},
	"integration/sim": {
		"records", "controller", "controller/access", "controller/image", "controller/plan", "controller/query",
		"controller/events", "httpapi", "integration/harness", "integration/linear/model", "integration/sim/policycheck",
	},
	"integration/sim/policycheck": {},
	"integration/yakttest":        {},

	"integration/upstream":     {"integration/apache", "integration/harness"},
	"integration/promises":     {"records", "controller/image", "integration/harness"},
	"integration/follow":       {"records", "controller", "controller/configs", "controller/query", "integration/apache"},
	"integration/mutate":       {},
	"integration/linear/model": {},
	"integration/linear/hunt":  {"integration/apache", "integration/harness"},
	"integration/linear":       {"integration/harness", "integration/linear/model"},

	"integration/harness/allocations": {},
	"integration/harness/fakeapache":  {},
	"integration/harness/fakelogs":    {"wire"},
	"integration/harness/handlerpool": {},
	"integration/harness/replication": {},
	"integration/oddrequests":         {"records", "integration/harness", "integration/harness/replay"},
	"integration/harness/generator":   {"records", "controller/configs", "controller/image"},
	"integration/harness/replay":      {"records", "controller/image", "integration/apache", "integration/harness"},
}

func TestImportsFollowTheHouse(t *testing.T) {
	for _, s := range sources(t) {
		allowed, ok := mayImport[s.dir]
		if !ok {
			t.Errorf("%s: add a row for the package %s to mayImport", s.file, s.dir)
			continue
		}
		for p := range s.imports() {
			own, ok := strings.CutPrefix(p, module+"/")
			// Tests may import their own package, its subpackages, and the harness.
			if s.test && (own == s.dir || strings.HasPrefix(own, s.dir+"/") || strings.HasPrefix(own, "integration/harness")) {
				continue
			}
			// An example may import whatever a program outside this module could.
			if path.Base(s.file) == "example_test.go" && !strings.Contains(own, "internal") {
				continue
			}
			if own == "controller/internal/collections" {
				continue
			}
			if strings.HasPrefix(s.dir, "cmd/") {
				below, inCmd := strings.CutPrefix(own, "cmd/internal/")
				if s.test || !inCmd && (!strings.HasPrefix(own, "integration") || path.Base(s.dir) == "cmdtest") {
					continue
				}
				if own = below; own == "collections" || own == "escape" || own == "peers" {
					continue
				}
			}
			if ok && !slices.Contains(allowed, own) {
				t.Errorf("%s imports %s: %s may import %q", s.file, own, s.dir, allowed)
			}
		}
	}
}

// libraries lists the folders that may import a library. Their subfolders may import it too.
var libraries = map[string][]string{
	"github.com/hashicorp/raft":         {"raftlog"},
	"github.com/cockroachdb/pebble":     {"raftlog", "cmd/internal/datadir"}, // the latter only for vfs.Default
	"github.com/go-chi/chi":             {"httpapi"},
	"github.com/alecthomas/kong":        {"cmd"},
	"github.com/twmb/franz-go/pkg/kgo":  {"integration", "wire"}, // only for tests, see below
	"github.com/twmb/franz-go/pkg/kadm": {"integration", "wire"},
	"github.com/twmb/franz-go/pkg/kmsg": {"cmd", "controller", "httpapi", "integration", "wire"},
	"github.com/tidwall/btree":          {"controller/image/internal/cow"},
	"github.com/xdg-go/scram":           {"wire/sasl"},
	"github.com/go-jose/go-jose":        {"wire/sasl"},

	"net/http": {
		"cmd/internal/client", "cmd/internal/cli/probe", "cmd/internal/metrics", "httpapi", "integration", "wire/sasl",
		"cmd/internal/cli/status", "cmd/internal/cli/events", "cmd/internal/config/source", "cmd/internal/cmdtest",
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
				within := func(dir string) bool { return s.dir == dir || strings.HasPrefix(s.dir, dir+"/") }
				if !slices.ContainsFunc(dirs, within) {
					t.Errorf("%s imports %s; only %q may import it", s.file, p, dirs)
				}
			}
			client := strings.HasSuffix(p, "/kgo") || strings.HasSuffix(p, "/kadm")
			if client && !s.test && !strings.HasPrefix(s.dir, "integration") {
				t.Errorf("%s imports %s; only tests may use a Kafka client", s.file, p)
			}
		}
	}
}

// TestDecisionsArePureFunctions checks that plans, queries and replay depend on their arguments
// alone. Otherwise a simulation could not be repeated, and nodes could replay the same records to
// different images.
func TestDecisionsArePureFunctions(t *testing.T) {
	pure := []string{
		"controller/access", "controller/configs", "controller/image", "controller/plan", "controller/query",
		"controller/internal/planner", "controller/internal/workplan", "controller/internal/minisr", "httpapi/internal/health",
		"cmd/internal/migration/election", "controller/internal/printed", "controller/internal/brokerapis",
		"controller/internal/dummies", "controller/internal/deferred", "controller/internal/bestlog", "httpapi/internal/lint",
		"controller/internal/lastknown", "controller/internal/suspension",
	}
	forbidden := []string{
		"net", "net/http", "os", "os/exec", "sync", "sync/atomic", "context", "log", "log/slog",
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

// TestOnlyVirtualTimeIsSlept forbids time.Sleep outside testing/synctest. A test that sleeps in
// real time is slow on one machine and fails on another. Virtual time is exact and costs nothing.
func TestOnlyVirtualTimeIsSlept(t *testing.T) {
	for _, s := range sources(t) {
		imports := s.imports()
		_, virtual := imports["testing/synctest"]
		if virtual && s.test || imports["time"] == "" {
			continue
		}
		ast.Inspect(s.tree, func(n ast.Node) bool {
			call, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if x, ok := call.X.(*ast.Ident); ok && x.Name == imports["time"] && call.Sel.Name == "Sleep" {
				t.Errorf("%s sleeps in real time; wait for the event itself", s.at(n.Pos()))
			}
			return true
		})
	}
}

func TestPackagesAndExportedNamesAreExplained(t *testing.T) {
	explained := map[string]bool{}
	for _, s := range sources(t) {
		explained[s.dir] = explained[s.dir] || s.tree.Doc != nil
		if s.test || s.tree.Name.Name == "main" {
			continue
		}
		for _, declaration := range s.tree.Decls {
			switch d := declaration.(type) {
			case *ast.FuncDecl:
				if d.Name.IsExported() && d.Doc == nil && needsComment(d) {
					t.Errorf("%s: %s has no comment", s.at(d.Pos()), d.Name.Name)
				}
			case *ast.GenDecl:
				if d.Doc != nil {
					continue // one comment may describe a group
				}
				for _, spec := range d.Specs {
					if name := unexplained(spec); name != "" {
						t.Errorf("%s: %s has no comment", s.at(spec.Pos()), name)
					}
				}
			}
		}
	}
	for dir, ok := range explained {
		if !ok {
			t.Errorf("the package %s has no comment", dir)
		}
	}
}

// needsComment reports whether a function needs a comment: it is no method, or its type is
// exported. Error, String and Unwrap need none.
func needsComment(d *ast.FuncDecl) bool {
	if d.Recv == nil {
		return true
	}
	if slices.Contains([]string{"Error", "String", "Unwrap"}, d.Name.Name) {
		return false
	}
	exported := false
	ast.Inspect(d.Recv.List[0].Type, func(n ast.Node) bool {
		if x, ok := n.(*ast.Ident); ok && !exported {
			exported = x.IsExported()
			return false
		}
		return true
	})
	return exported
}

// unexplained returns the first exported name of a declaration that has no comment.
func unexplained(spec ast.Spec) string {
	switch s := spec.(type) {
	case *ast.TypeSpec:
		if s.Name.IsExported() && s.Doc == nil && s.Comment == nil {
			return s.Name.Name
		}
	case *ast.ValueSpec:
		for _, name := range s.Names {
			if name.IsExported() && s.Doc == nil && s.Comment == nil {
				return name.Name
			}
		}
	}
	return ""
}
