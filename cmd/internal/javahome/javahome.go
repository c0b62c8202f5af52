// Package javahome lets Kafka's own scripts start YAKt. Those run $JAVA_HOME/bin/java, so a release has a folder
// java-home, whose bin/java is a link to the program. Under that name the program reads a JVM's command line:
//
//	kafka.tools.StorageTool format ...     formats the directory of a dedicated controller
//	kafka.docker.KafkaDockerWrapper setup  does so in the image apache/kafka
//	kafka.tools.StorageTool info ...       describes that directory
//	kafka.Kafka FILE ...                   runs a dedicated controller
//	anything else                          goes to the real Java
//
// Strimzi starts its nodes with those scripts too. See docs/install/java-home.md.
//
//	javahome.go   decides whose command line it is
//	jvm.go        splits the command line of a JVM
//	realjava.go   finds and starts the real Java
//	options.go    the options of `kafka-storage.sh format`
//	format.go     obeys them
//	release.go    chooses the metadata.version if they name none
//	directory.go  what a format leaves in the directory
//	server.go     chooses between a new cluster and a take-over
//	image.go      the format in the image apache/kafka
//	tools.go      the tools that read a controller's directory: info and add-controller
//	daemonlog.go  rotates the output of `kafka-server-start.sh -daemon`
package javahome

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
)

// These are the classes behind kafka-storage.sh, kafka-server-start.sh, kafka-metadata-quorum.sh and the image apache/kafka.
const (
	storageClass = "kafka.tools.StorageTool"
	serverClass  = "kafka.Kafka"
	quorumClass  = "org.apache.kafka.tools.MetadataQuorumCommand"
	imageClass   = "kafka.docker.KafkaDockerWrapper"
)

// Invoked reports whether a program that was started under this name is to act as Java.
func Invoked(program string) bool { return filepath.Base(program) == "java" }

// Run carries out the command line of a JVM. For a dedicated controller's server it returns the Server, which the caller
// has to run. If the command line is for the real Java, that replaces this process.
func Run(args, environ []string, stdout, stderr io.Writer) (*Server, error) {
	line := parseJVMLine(args)
	p := process{line: line, environ: environ}

	switch {
	case line.class == serverClass && startsServer(line.args):
		file := line.args[0]
		overrides, argsErr := parseOverrides(line.args[1:])
		isOurs, err := p.isDedicatedController(file, overrides)
		if err != nil {
			return nil, err
		}
		if isOurs {
			return &Server{process: p, File: file, overrides: overrides}, argsErr
		}

	case line.runs(storageClass, "format"):
		options, argsErr := parseFormatOptions(line.args[1:])
		if options.wantsHelp || options.file == "" {
			break // Kafka's tool explains its usage, and formats nothing.
		}
		isOurs, err := p.isDedicatedController(options.file, nil)
		if err != nil {
			return nil, err
		}
		if isOurs && argsErr != nil {
			return nil, argsErr
		}
		if isOurs {
			return nil, p.format(options, stdout)
		}

	case line.runs(imageClass, "setup"):
		if isOurs, err := p.setUpImage(stdout); isOurs || err != nil {
			return nil, err
		}

	case line.runs(storageClass, "info"):
		if isOurs, err := p.info(stdout); isOurs {
			return nil, err
		}

	case line.class == quorumClass && slices.Contains(line.args, "add-controller"):
		if isOurs, err := p.addController(stdout, stderr); isOurs {
			return nil, err
		}
	}
	return nil, runRealJava(args, environ, stderr)
}

// process has what this process was started with.
type process struct {
	line jvmLine
	// environ has the variables, in the form of os.Environ.
	environ []string
}

// startsServer reports whether the arguments of kafka.Kafka start a server, and do not only ask for some text.
func startsServer(args []string) bool {
	return len(args) > 0 && !slices.Contains(args, "--help") && !slices.Contains(args, "--version")
}

// parseOverrides returns each KEY=VALUE in the arguments that follow the file of kafka.Kafka. It goes on after an
// error, which only counts if the file is not a broker's.
func parseOverrides(args []string) (overrides []string, err error) {
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]

		if override, ok := strings.CutPrefix(arg, "--override="); ok {
			overrides = append(overrides, override)
		} else if arg == "--override" && len(args) > 0 {
			overrides = append(overrides, args[0])
			args = args[1:]
		} else {
			// The argument may be a part of a password, so the error does not repeat it.
			err = fmt.Errorf("only --override KEY=VALUE may follow the file; put flags of YAKt into %s", optsVariable)
		}
	}
	return overrides, err
}

// isDedicatedController reports whether properties have the role controller and no other. It fails rather than guess:
// the real Java would otherwise start Apache's controller, where the operator has asked for YAKt.
func (p process) isDedicatedController(file string, overrides []string) (bool, error) {
	info, err := os.Stat(file)
	if err != nil {
		return false, err
	}
	if !info.Mode().IsRegular() {
		return false, fmt.Errorf("%s is not a regular file, and YAKt must read it more than once; "+
			"write the properties into a regular file", file)
	}

	text, err := source.ReadKey(source.Input{File: file, Environ: p.environ, Overrides: overrides}, "process.roles")
	if err != nil {
		return false, err
	}
	roles := slices.Compact(config.SplitList(text))
	return slices.Equal(roles, []string{"controller"}), nil
}

// variable returns the value of a variable, or "" if it is not set.
func variable(environ []string, name string) string {
	for _, entry := range slices.Backward(environ) {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}

// withoutVariable returns a copy of the variables that lacks one of them.
func withoutVariable(environ []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
}
