package jvm

// This file makes a JVM independent of the shell that starts it: of its locale, and of its options for other Java programs.

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// OptionsVariable has the user's options for these JVMs. They override all others.
	OptionsVariable = "YAKT_DEV_JAVA_OPTIONS"
	// utf8Locale lets Java open any path. Without a locale, or with one that is not installed, it decodes paths as ASCII.
	utf8Locale = "C.UTF-8"
	// asciiEncoding is the C library's name for ASCII.
	asciiEncoding = "ANSI_X3.4-1968"
)

// sharedVariables have options for all JVMs of a shell. A collector there would conflict with ours, and the port of a
// debugger or of JMX would stop all brokers but the first.
var sharedVariables = []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"}

// IgnoredVariables returns the names of the variables with options that are set, but that Command does not pass on.
func IgnoredVariables() []string {
	return slices.DeleteFunc(slices.Clone(sharedVariables), func(name string) bool { return os.Getenv(name) == "" })
}

// Command returns the command that runs this Java with some arguments. It is killed when ctx ends.
func (j Java) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, j.Path, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(sharedVariables, strings.ToUpper(name)) // Windows ignores the case.
	})
	if options := os.Getenv(OptionsVariable); options != "" {
		cmd.Env = append(cmd.Env, "_JAVA_OPTIONS="+options)
	}
	if j.locale != "" {
		cmd.Env = append(cmd.Env, "LC_ALL="+j.locale)
	}
	return cmd
}

// CheckPath returns an error if this Java cannot open a path. The JVM would only say that a file or a class is missing.
func (j Java) CheckPath(path string) error {
	isASCII := !strings.ContainsFunc(path, func(r rune) bool { return r > unicode.MaxASCII })
	switch {
	case j.pathEncoding == "UTF-8" && !utf8.ValidString(path):
		return fmt.Errorf("Java cannot open %q, which is not valid UTF-8; rename the folder", path)
	case j.pathEncoding == asciiEncoding && !isASCII:
		return fmt.Errorf("Java cannot open %s, which has characters outside ASCII; set LC_ALL to a UTF-8 locale that `locale -a` lists", path)
	}
	return nil
}
