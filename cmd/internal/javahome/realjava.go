package javahome

// This file passes a command line on to the real Java. JAVA_HOME no longer says where that is, so it is the one in
// YAKT_JAVA_HOME, or else the first one on the PATH.

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"yakt/cmd/internal/version"
)

const (
	// realHomeVariable names the home of the real Java.
	realHomeVariable = "YAKT_JAVA_HOME"
	// triedVariable lists the programs that this command line has been passed to. One of them may be a copy of YAKt, or a
	// script that calls it. Without the list, the two would call each other for ever.
	triedVariable = "YAKT_JAVA_TRIED"
)

// runRealJava replaces this process by the real Java. Without one, it can only answer -version.
func runRealJava(args, environ []string, stderr io.Writer) error {
	java, err := findRealJava(environ)
	asksForVersion := len(args) == 1 && (args[0] == "-version" || args[0] == "--version")
	if err != nil && asksForVersion {
		fmt.Fprintf(stderr, "%s\nThis java is YAKt, which only runs Kafka's dedicated controllers. "+
			"It has found no real Java for other programs.\n",
			version.Current())
		return nil
	}
	if err != nil {
		return err
	}

	err = syscall.Exec(java, append([]string{java}, args...), environForJava(java, environ))
	return fmt.Errorf("cannot start %s: %w", java, err)
}

// realJavaCommand returns a command that runs the real Java as a child of this process.
func realJavaCommand(args, environ []string) (*exec.Cmd, error) {
	java, err := findRealJava(environ)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(java, args...)
	cmd.Env = environForJava(java, environ)
	return cmd, nil
}

// findRealJava returns the path of the first java that is not this program, and that has not been tried yet.
func findRealJava(environ []string) (string, error) {
	folders := filepath.SplitList(variable(environ, "PATH"))
	where := "the PATH"
	if home := variable(environ, realHomeVariable); home != "" {
		folders = []string{filepath.Join(home, "bin")}
		where = folders[0]
	}

	tried := filepath.SplitList(variable(environ, triedVariable))
	for _, folder := range folders {
		candidate, err := filepath.Abs(filepath.Join(folder, "java"))
		if err != nil || slices.Contains(tried, candidate) || isThisProgram(candidate) {
			continue
		}
		if _, err := exec.LookPath(candidate); err == nil {
			return candidate, nil
		}
	}
	return "", fmt.Errorf("this java is YAKt, which only formats and runs dedicated controllers, and %s has no real "+
		"Java for this command; set %s to a Java installation", where, realHomeVariable)
}

// isThisProgram reports whether a path leads to the file of the running program.
func isThisProgram(path string) bool {
	self, err := os.Executable()
	if err != nil {
		return false
	}
	selfInfo, selfErr := os.Stat(self)
	info, err := os.Stat(path)
	return selfErr == nil && err == nil && os.SameFile(selfInfo, info)
}

// environForJava returns the variables for the real Java. Its JAVA_HOME does not name YAKt, because a launcher such as
// that of macOS would follow it back here.
func environForJava(java string, environ []string) []string {
	tried := append(filepath.SplitList(variable(environ, triedVariable)), java)
	home := variable(environ, realHomeVariable)

	environ = withoutVariable(environ, triedVariable)
	environ = append(environ, triedVariable+"="+strings.Join(tried, string(filepath.ListSeparator)))

	environ = withoutVariable(environ, "JAVA_HOME")
	if home != "" {
		environ = append(environ, "JAVA_HOME="+home)
	}
	return environ
}
