package dev

// This file has what the nodes need from the user's machine, and what they must not get from the user's shell.

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"yakt/cmd/jvm"
)

// controllerVariable matches the environment variables that configure a controller. A shell may have them for a real cluster,
// which these controllers must not join or take over, or for other Java programs.
var controllerVariable = regexp.MustCompile(`^(YAKT_\w*|KAFKA_\w*OPTS|\w*JAVA_\w*OPTIONS)=`)

// checkJava returns an error if Java cannot open the release or the cluster's directory. It reports the options that the
// brokers will not get.
func checkJava(java jvm.Java, release jvm.Release, dir string, report func(line string)) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	for _, path := range []string{release.Home, dir} {
		if err := java.CheckPath(path); err != nil {
			return err
		}
	}

	if ignored := jvm.IgnoredVariables(); len(ignored) > 0 {
		report(fmt.Sprintf("The brokers ignore %s. They take options from %s.", strings.Join(ignored, " and "), jvm.OptionsVariable))
	}
	return nil
}
