package integration

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The files that number the RPCs between controllers. There are two, because cmd cannot import raftlog/internal.
const (
	kindsOfLog  = "raftlog/internal/protocol/rpckind/rpckind.go"
	kindsOfNode = "cmd/internal/connect/peers/kinds.go"
)

// firstRequest is the lowest kind that is not reserved for requests about the quorum.
const firstRequest = 128

// TestRPCKindsAreUniqueAndDocumented compares the constants of both files with the table in docs/design/formats.md.
func TestRPCKindsAreUniqueAndDocumented(t *testing.T) {
	declared := declaredKinds(t)
	names := map[int][]string{}
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		kind := declared[name]
		names[kind] = append(names[kind], name)
		if strings.HasPrefix(name, "peers.") && kind < firstRequest {
			t.Errorf("%s is %d, but the kinds below %d belong to the quorum", name, kind, firstRequest)
		}
	}

	// Both uses of 162 are released, so neither can change. No node answers both at the same time.
	releasedPair := []string{"peers.KindCombined", "rpckind.Contact"}
	for kind, users := range names {
		isException := kind == 162 && slices.Equal(users, releasedPair)
		if len(users) > 1 && !isException {
			t.Errorf("%v share the kind %d; give the new RPC a free one", users, kind)
		}
	}

	if documented := documentedKinds(t); !maps.Equal(declared, documented) {
		t.Errorf("the code has the kinds\n%v\nbut docs/design/formats.md has\n%v", declared, documented)
	}
}

// TestRPCKindsAreNumberedInTheirTables looks for constants of the types of kinds that have a number of their own.
func TestRPCKindsAreNumberedInTheirTables(t *testing.T) {
	typeOfKind := regexp.MustCompile(`^((peers\.)?RPC\[|(quorum\.)?RequestKind$)`)
	fromTable := regexp.MustCompile(`^(peers\.Kind|rpckind\.)\w+$`)
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		for _, spec := range constants(s) {
			if spec.Type == nil || !typeOfKind.MatchString(types.ExprString(spec.Type)) {
				continue
			}
			for _, value := range spec.Values {
				if !fromTable.MatchString(types.ExprString(value)) {
					t.Errorf("%s: take the number from %s or %s", s.at(value.Pos()), kindsOfLog, kindsOfNode)
				}
			}
		}
	}
}

// declaredKinds returns the constants of both files, by PACKAGE.NAME.
func declaredKinds(t *testing.T) map[string]int {
	kinds := map[string]int{}
	for _, s := range sources(t) {
		if s.file != kindsOfLog && s.file != kindsOfNode {
			continue
		}
		for _, spec := range constants(s) {
			if len(spec.Values) != 1 {
				t.Fatalf("%s: write one kind on each line, with its number", s.at(spec.Pos()))
			}
			kind, err := strconv.ParseUint(types.ExprString(spec.Values[0]), 10, 8)
			if err != nil {
				t.Fatalf("%s: a kind is a plain number that fits a byte: %v", s.at(spec.Pos()), err)
			}
			kinds[s.tree.Name.Name+"."+spec.Names[0].Name] = int(kind)
		}
	}
	if len(kinds) == 0 {
		t.Fatalf("found no kinds in %s and %s", kindsOfLog, kindsOfNode)
	}
	return kinds
}

// documentedKinds returns the rows of the table in docs/design/formats.md, by PACKAGE.NAME.
func documentedKinds(t *testing.T) map[string]int {
	page, err := os.ReadFile("../docs/design/formats.md")
	if err != nil {
		t.Fatal(err)
	}

	kinds := map[string]int{}
	row := regexp.MustCompile("(?m)^\\| (\\d+) \\| `((?:rpckind|peers)\\.\\w+)` \\|")
	for _, cells := range row.FindAllStringSubmatch(string(page), -1) {
		kind, err := strconv.Atoi(cells[1])
		if err != nil {
			t.Fatal(err)
		}
		kinds[cells[2]] = kind
	}
	return kinds
}

// constants returns the declarations of a file's top-level constants.
func constants(s source) []*ast.ValueSpec {
	var all []*ast.ValueSpec
	for _, decl := range s.tree.Decls {
		group, ok := decl.(*ast.GenDecl)
		if !ok || group.Tok != token.CONST {
			continue
		}
		for _, spec := range group.Specs {
			all = append(all, spec.(*ast.ValueSpec))
		}
	}
	return all
}
