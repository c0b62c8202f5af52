// Package jvm prepares the start of Apache Kafka's servers on this machine. The program uses it for `yakt dev` and for
// yakttest. It is not internal, because the tests in integration/apache start their brokers with it too.
//
//	java.go         finds Java
//	environment.go  runs it without the shell's locale and options
//	release.go      finds Kafka's jars, and the metadata.version that they support
//	cache.go        finds the releases that were downloaded
//	format.go       formats a log directory without a JVM
//	properties.go   writes a properties file
//	archive.go      caches Kafka's classes in a form that a JVM maps instead of loading them
//	private_*.go    checks that no other user can change that cache
package jvm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const (
	// minJava is the oldest version of Java that runs the brokers of Kafka 4.
	minJava = 17
	// versionTimeout ends a launcher that hangs. A JVM needs a tenth of a second to print its version.
	versionTimeout = time.Minute
)

// Java is an installation of Java.
type Java struct {
	// Path is the program itself, and not a launcher that would start it as a child.
	Path string
	// Version is the major version, such as 17.
	Version int
	// build tells installations apart that have had the same Path.
	build string
	// locale replaces that of the shell, unless it is empty. With it, Java decodes paths in pathEncoding.
	locale, pathEncoding string
}

// homebrewPrefixes has the default folders of Homebrew on macOS. A shell that is set up for it has HOMEBREW_PREFIX.
var homebrewPrefixes = []string{"/opt/homebrew", "/usr/local"}

// FindJava returns the Java that Kafka's scripts would use: the one in JAVA_HOME, or else the one on the PATH. If that on the
// PATH is missing or unusable, it returns Homebrew's.
func FindJava(ctx context.Context) (Java, error) {
	remedy := fmt.Sprintf("install Java %d or later, and set JAVA_HOME to its folder", minJava)

	if home := os.Getenv("JAVA_HOME"); home != "" {
		java, err := inspect(ctx, filepath.Join(home, "bin", "java"), fmt.Sprintf("JAVA_HOME is %s, which has no bin/java", home))
		if err != nil {
			return Java{}, fmt.Errorf("%w; %s", err, remedy)
		}
		return java, nil
	}

	java, pathErr := inspect(ctx, "java", "there is no java on the PATH")
	if pathErr == nil {
		return java, nil
	}
	for _, program := range homebrewJavas() {
		if java, err := inspect(ctx, program, "it is no program"); err == nil {
			return java, nil
		}
	}
	return Java{}, fmt.Errorf("%w; %s", pathErr, remedy)
}

// homebrewJavas returns the programs of Homebrew's packages, such as openjdk and openjdk@21. It puts none on the PATH.
func homebrewJavas() (programs []string) {
	prefixes := homebrewPrefixes
	if prefix := os.Getenv("HOMEBREW_PREFIX"); prefix != "" {
		prefixes = []string{prefix}
	}
	for _, prefix := range prefixes {
		found, _ := filepath.Glob(filepath.Join(prefix, "opt", "openjdk*", "bin", "java")) // A malformed pattern finds none.
		programs = append(programs, found...)
	}
	return programs
}

// inspect returns the Java behind a program, if it can run brokers. missing is the error for a program that does not exist.
func inspect(ctx context.Context, program, missing string) (Java, error) {
	launcher, err := exec.LookPath(program)
	if err != nil {
		return Java{}, errors.New(missing)
	}

	java, err := readSettings(ctx, Java{Path: launcher, locale: utf8Locale})
	lacksLocale := err == nil && java.pathEncoding == asciiEncoding // Older systems have only locales such as en_US.UTF-8.
	if lacksLocale {
		java, err = readSettings(ctx, Java{Path: launcher})
	}
	if err != nil {
		return Java{}, err
	}
	if java.Version < minJava {
		return Java{}, fmt.Errorf("%s is Java %d, which is too old", launcher, java.Version)
	}
	java.Path, err = filepath.Abs(java.Path)
	return java, err
}

// readSettings runs a launcher, and returns the Java that it starts.
func readSettings(ctx context.Context, launcher Java) (Java, error) {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	cmd := launcher.Command(ctx, "-XshowSettings:properties", "-version")
	cmd.WaitDelay = time.Second
	output, err := cmd.CombinedOutput()
	if err != nil {
		return Java{}, fmt.Errorf("%s does not run (%w): %.300q", launcher.Path, err, output)
	}

	java := parseSettings(launcher, string(output))
	if java.Version == 0 {
		return Java{}, fmt.Errorf("%s prints no version of Java, but %.300q", launcher.Path, output)
	}
	return java, nil
}

// parseSettings reads what a launcher has printed for -XshowSettings:properties and -version.
func parseSettings(launcher Java, output string) Java {
	settings := map[string]string{}
	for line := range strings.Lines(output) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " = ")
		settings[name] = value
	}
	java := launcher
	java.build = settings["java.vm.vendor"] + " " + settings["java.vm.version"]
	java.pathEncoding = settings["sun.jnu.encoding"]

	if home := settings["java.home"]; home != "" {
		if path, err := exec.LookPath(filepath.Join(home, "bin", "java")); err == nil {
			java.Path = path
		}
	}

	// The line is like `openjdk version "17.0.15"` or `"25-ea"`. Java 8 calls itself 1.8.
	_, version, _ := strings.Cut(output, ` version "`)
	version = strings.TrimPrefix(version, "1.")
	rest := strings.TrimLeft(version, "0123456789")
	java.Version, _ = strconv.Atoi(strings.TrimSuffix(version, rest))
	return java
}
