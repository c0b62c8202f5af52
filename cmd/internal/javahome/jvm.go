package javahome

// This file splits the command line of a JVM, which is `java OPTIONS CLASS ARGUMENTS`.

import (
	"slices"
	"strings"

	"yakt/cmd/internal/config"
)

// jvmLine is the command line of a JVM.
type jvmLine struct {
	// all has the whole line, without the name of the program.
	all []string
	// options has the options of the JVM that are a single argument, such as -DNAME=VALUE.
	options   []string
	classPath string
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
	line.all = args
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
		case strings.HasPrefix(arg, "-"), strings.HasPrefix(arg, "@"): // @FILE has further options.
			line.options = append(line.options, arg)
		default:
			line.class = arg
			line.args = args
			return line
		}
	}
	return line
}

// runs reports whether the line runs a subcommand of a class.
func (l jvmLine) runs(class, subcommand string) bool {
	return l.class == class && len(l.args) > 0 && l.args[0] == subcommand
}

// findValue returns the value of an option of the class, and the index in all of the argument that ends with it. The value is
// empty if no option has one of these names.
func (l jvmLine) findValue(names ...string) (value string, index int) {
	for i := len(l.all) - 1; i >= len(l.all)-len(l.args); i-- {
		if slices.Contains(names, l.all[i-1]) {
			return l.all[i], i
		}
		if name, value, hasValue := splitOption(l.all[i]); hasValue && slices.Contains(names, name) {
			return value, i
		}
	}
	return "", 0
}

// droppedOptionWarnings names the options of a JVM on which monitoring or security may depend, and that YAKt cannot obey.
func droppedOptionWarnings(options []string) (warnings []string) {
	const useMetrics = "for metrics, set " + config.HealthKey + " and scrape /metrics there"
	for _, option := range options {
		name, _, _ := strings.Cut(option, "=") // The arguments of an agent may have a secret.
		switch {
		case name == "-Dcom.sun.management.jmxremote.port":
			warnings = append(warnings, "JMX_PORT ("+name+") has no effect, because YAKt has no JMX; "+useMetrics)
		case strings.HasPrefix(name, "-javaagent:"), strings.HasPrefix(name, "-agent"):
			warnings = append(warnings, name+" has no effect, because YAKt runs no Java agent; "+useMetrics)
		case strings.HasPrefix(name, "@"):
			warnings = append(warnings, "cannot read the options in "+name+"; put system properties into KAFKA_OPTS")
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}
