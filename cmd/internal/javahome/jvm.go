package javahome

// This file splits the command line of a JVM, which is `java OPTIONS CLASS ARGUMENTS`.

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// jvmLine is the command line of a JVM. Options that mean nothing to YAKt, such as the size of the heap, are left out.
type jvmLine struct {
	// properties has each option -DNAME=VALUE.
	properties []string
	classPath  string
	// class is the main class. It is empty if the JVM would run none that the line names, as with -version or -jar.
	class string
	// args are the arguments of the class.
	args []string
}

var (
	// classPathOptions take the class path as their next argument.
	classPathOptions = []string{"-cp", "-classpath", "--class-path"}
	// optionsWithValue take another value as their next argument, which must not be mistaken for the class.
	optionsWithValue = []string{
		"-p", "--module-path", "--upgrade-module-path", "--add-modules", "--limit-modules", "--add-reads",
		"--add-exports", "--add-opens", "--patch-module", "--enable-native-access",
	}
	// optionsWithoutClass make the JVM print something and exit, or run another kind of program.
	optionsWithoutClass = []string{
		"-version", "--version", "-help", "--help", "-h", "-?", "--dry-run", "-jar", "-m", "--module", "--source",
	}
)

// parseJVMLine reads the arguments of java.
func parseJVMLine(args []string) (line jvmLine) {
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		hasNext := len(args) > 0

		switch {
		case slices.Contains(optionsWithoutClass, arg):
			return line
		case slices.Contains(classPathOptions, arg) && hasNext:
			line.classPath = args[0]
			args = args[1:]
		case slices.Contains(optionsWithValue, arg) && hasNext:
			args = args[1:]
		case strings.HasPrefix(arg, "-D"):
			line.properties = append(line.properties, arg)
		case strings.HasPrefix(arg, "-"), strings.HasPrefix(arg, "@"): // @FILE has further options.
		default:
			line.class = arg
			line.args = args
			return line
		}
	}
	return line
}

// serverJar matches the name of the jar with Kafka's server. Its group is the release, such as 4.3.
var serverJar = regexp.MustCompile(`^kafka_2\.\d+-(\d+\.\d+)\..*jar$`)

// kafkaRelease returns the release of Kafka on the class path, such as 4.3, or "" if it has none.
func (l jvmLine) kafkaRelease() string {
	for _, entry := range filepath.SplitList(l.classPath) {
		jars, _ := filepath.Glob(entry) // An entry may end with a star. One that is no valid pattern has no match.
		for _, jar := range jars {
			if groups := serverJar.FindStringSubmatch(filepath.Base(jar)); groups != nil {
				return groups[1]
			}
		}
	}
	return ""
}
