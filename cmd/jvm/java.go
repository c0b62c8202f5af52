// Package jvm prepares the start of Apache Kafka's servers on this machine. The program uses it for `yakt dev` and for
// yakttest. It is not internal, because the tests in integration/apache start their brokers with it too.
//
//	java.go        finds Java
//	release.go     finds Kafka's jars, and the metadata.version that they support
//	format.go      formats a log directory without a JVM
//	properties.go  writes a properties file
//	archive.go     caches Kafka's classes in a form that a JVM maps instead of loading them
//	private_*.go   checks that no other user can change that cache
package jvm

import (
	"context"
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
}

// FindJava returns the Java that Kafka's scripts would use: the one in JAVA_HOME, or else the one on the PATH.
func FindJava(ctx context.Context) (Java, error) {
	remedy := fmt.Sprintf("install Java %d or later, and set JAVA_HOME to its folder", minJava)

	program, missing := "java", "there is no java on the PATH"
	if home := os.Getenv("JAVA_HOME"); home != "" {
		program, missing = filepath.Join(home, "bin", "java"), fmt.Sprintf("JAVA_HOME is %s, which has no bin/java", home)
	}
	launcher, err := exec.LookPath(program)
	if err != nil {
		return Java{}, fmt.Errorf("%s; %s", missing, remedy)
	}

	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, launcher, "-XshowSettings:properties", "-version")
	cmd.WaitDelay = time.Second
	output, err := cmd.CombinedOutput()
	if err != nil {
		return Java{}, fmt.Errorf("%s does not run (%w): %.300q; %s", launcher, err, output, remedy)
	}

	java := parseSettings(launcher, string(output))
	if java.Version == 0 {
		return Java{}, fmt.Errorf("%s prints no version of Java, but %.300q; %s", launcher, output, remedy)
	}
	if java.Version < minJava {
		return Java{}, fmt.Errorf("%s is Java %d, which is too old; %s", launcher, java.Version, remedy)
	}
	java.Path, err = filepath.Abs(java.Path)
	return java, err
}

// parseSettings reads what a launcher has printed for -XshowSettings:properties and -version.
func parseSettings(launcher, output string) Java {
	settings := map[string]string{}
	for line := range strings.Lines(output) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " = ")
		settings[name] = value
	}
	java := Java{Path: launcher, build: settings["java.vm.vendor"] + " " + settings["java.vm.version"]}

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
