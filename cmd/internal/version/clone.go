package version

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// inferCommit stands in for a commit that Go has not recorded, as after `go run`, in a worktree and
// with -buildvcs=false. Such a program still knows where its source was, and the clone there knows
// what was checked out when the program's file was written. That says nothing about uncommitted
// changes, and a copy of the file can be younger than the build, so the result is only a hint.
func inferCommit() (commit, clone string) {
	_, source, _, _ := runtime.Caller(0)
	clone, ok := strings.CutSuffix(source, "/cmd/internal/version/clone.go")
	if !ok || !filepath.IsAbs(clone) { // built with -trimpath
		return "", ""
	}
	program, _ := os.Executable()
	file, err := os.Stat(program)
	if err != nil {
		return "", ""
	}
	return checkedOut(clone, file.ModTime()), clone
}

// reflogEntry matches a move of HEAD, with the new commit and the time.
var reflogEntry = regexp.MustCompile(`(?m)^[0-9a-f]+ ([0-9a-f]{40,64}) [^>\n]*> (\d+) `)

// checkedOut returns the commit that a clone or a worktree had at a time, or "".
func checkedOut(clone string, at time.Time) (commit string) {
	dir := filepath.Join(clone, ".git")
	if link, err := os.ReadFile(dir); err == nil { // a worktree or a submodule
		if dir = strings.TrimSpace(strings.TrimPrefix(string(link), "gitdir:")); !filepath.IsAbs(dir) {
			dir = filepath.Join(clone, dir)
		}
	}
	reflog, _ := os.ReadFile(filepath.Join(dir, "logs", "HEAD"))
	for _, entry := range reflogEntry.FindAllStringSubmatch(string(reflog), -1) {
		if seconds, _ := strconv.ParseInt(entry[2], 10, 64); seconds <= at.Unix() {
			commit = entry[1]
		}
	}
	return commit
}
