package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// A part is the code of one package that gets mutants.
type part struct {
	dir   string
	files []string // nil means all files
	// alsoTestedIn lists the other packages whose tests check the part's rules. They run after the package's own tests.
	alsoTestedIn []string
}

// scope is the code that keeps data safe or checks permissions.
var scope = []part{
	{ // elections and ISR changes
		dir: "controller/plan",
		files: []string{
			"broker_crashes.go", "broker_demotions.go", "broker_earlyfencing.go", "broker_heartbeats.go", "broker_registration.go",
			"broker_transitions.go", "cluster_defaults.go", "config_minisrholds.go", "directory_assignment.go", "directory_lost.go",
			"directory_new.go", "election.go", "election_request.go", "election_unclean.go", "elr_clear.go", "elr_lastknown.go",
			"elr_recentisr.go", "partition_change.go", "partition_isr.go", "partition_reassignments.go", "restore_admission.go",
			"restore_elections.go", "restore_review.go",
		},
		alsoTestedIn: []string{"controller", "controller/internal/elections", "controller/internal/brokers/demotion", "controller/internal/balance"},
	},
	{dir: "controller/internal/elections", alsoTestedIn: []string{"controller", "controller/internal/balance"}},
	{dir: "controller/internal/rules/bestlog", alsoTestedIn: []string{"controller/internal/elections", "controller"}},
	{dir: "controller/internal/brokers/liveness", alsoTestedIn: []string{"controller"}},
	{dir: "controller/internal/writer", alsoTestedIn: []string{"controller"}},
	{dir: "controller/internal/brokers/demotion", alsoTestedIn: []string{"controller"}},
	{dir: "controller/internal/brokers/brokergate"},
	{
		dir: "controller/internal/brokers/brokerinfo",
		alsoTestedIn: []string{
			"controller/internal/elections", "controller/internal/brokers/demotion", "controller/internal/balance", "controller",
		},
	},

	// which brokers get records after a loss of metadata
	{dir: "controller/image", files: []string{"loss.go"}, alsoTestedIn: []string{"controller/plan", "controller"}},
	{dir: "controller/internal/observers", files: []string{"withheld.go", "witnesses.go"}, alsoTestedIn: []string{"controller"}},

	{dir: "raftlog", alsoTestedIn: []string{"raftlog/migrate"}},
	{dir: "raftlog/store", alsoTestedIn: []string{"raftlog/offline", "raftlog", "raftlog/migrate"}},
	{dir: "raftlog/link", alsoTestedIn: []string{"raftlog"}},

	// yakt can-stop
	{dir: "controller/report", files: []string{"predicates.go", "stops.go"}, alsoTestedIn: []string{"httpapi/health", "controller"}},
	{dir: "httpapi/health", files: []string{"stop.go", "stop_checks.go"}, alsoTestedIn: []string{"httpapi"}},
	{dir: "cmd/internal/cli/status", files: []string{"canstop.go"}},

	// permissions
	{dir: "controller/access", alsoTestedIn: []string{"controller/query", "controller/plan", "controller", "httpapi"}},
	{dir: "controller/query", files: []string{"acls.go", "permissions.go"}, alsoTestedIn: []string{"controller", "httpapi"}},
	{dir: "controller/plan", files: []string{"acl_create.go", "acl_delete.go", "acl_index.go"}, alsoTestedIn: []string{"controller", "httpapi"}},
	{dir: "controller", files: []string{"request_permissions.go"}, alsoTestedIn: []string{"httpapi"}},
	{dir: "httpapi", files: []string{"auth_permissions.go"}},

	// what an apply changes and removes
	{
		dir:   "controller/plan",
		files: []string{"apply.go", "apply_acls.go", "apply_claims.go", "apply_quotas.go", "apply_topics.go", "apply_users.go"},
	},

	// the risks of changes
	{dir: "httpapi/risks", alsoTestedIn: []string{"httpapi", "cmd/internal/cli/resources"}},
}

// Logging and metrics get no mutants: the files of these names, and the statements that onlyReports recognizes.
var (
	reportingFiles  = []string{"logger.go", "metrics.go"}
	reportingFields = []string{"logger", "counters", "traffic"}
)

// onlyReports reports whether a statement only calls a method of a logger or a counter, perhaps under a condition.
func onlyReports(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.ExprStmt:
		call, ok := s.X.(*ast.CallExpr)
		return ok && isReportingField(call.Fun)
	case *ast.BlockStmt:
		return len(s.List) > 0 && !slices.ContainsFunc(s.List, func(s ast.Stmt) bool { return !onlyReports(s) })
	case *ast.IfStmt:
		return s.Init == nil && onlyReports(s.Body) && (s.Else == nil || onlyReports(s.Else))
	}
	return false
}

// isReportingField reports whether a name such as w.cfg.Logger.Warn has one of reportingFields in it.
func isReportingField(x ast.Expr) bool {
	switch x := x.(type) {
	case *ast.Ident:
		return slices.Contains(reportingFields, strings.ToLower(x.Name))
	case *ast.SelectorExpr:
		return isReportingField(x.Sel) || isReportingField(x.X)
	}
	return false
}

// sources returns the part's files that are built on this platform.
func (p part) sources(root string) (packageName string, files []string, err error) {
	pkg, err := build.ImportDir(filepath.Join(root, p.dir), 0)
	if err != nil {
		return "", nil, err
	}
	if p.files != nil {
		return pkg.Name, p.files, nil
	}
	return pkg.Name, slices.DeleteFunc(pkg.GoFiles, func(name string) bool { return slices.Contains(reportingFiles, name) }), nil
}

// instrumentScope returns all mutants, and the files that put them behind switches, by their path from root.
func instrumentScope(root string, scope []part) ([]mutant, map[string]string, error) {
	var mutants []mutant
	overlay := map[string]string{}
	for _, p := range scope {
		packageName, files, err := p.sources(root)
		if err != nil {
			return nil, nil, err
		}
		for _, name := range files {
			file := path.Join(p.dir, name)
			source, err := os.ReadFile(filepath.Join(root, file))
			if err != nil {
				return nil, nil, err
			}
			text, found, err := instrument(file, string(source), len(mutants)+1)
			if err != nil {
				return nil, nil, err
			}
			for _, m := range found {
				m.packages = append([]string{p.dir}, p.alsoTestedIn...)
				mutants = append(mutants, m)
			}
			overlay[file] = text
		}
		overlay[path.Join(p.dir, "mutantswitches.go")] = fmt.Sprintf(switchesTemplate, packageName, len(mutants)+1)
	}
	return mutants, overlay, nil
}
