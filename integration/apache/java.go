package apache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

// toolTimeout limits one run of a tool. On a busy machine, the JVM needs most of it to start.
const toolTimeout = 2 * time.Minute

// The classes behind Kafka's scripts.
const (
	topicsTool      = "org.apache.kafka.tools.TopicCommand"
	featuresTool    = "org.apache.kafka.tools.FeatureCommand"
	producerTool    = "org.apache.kafka.tools.ConsoleProducer"
	consumerTool    = "org.apache.kafka.tools.consumer.ConsoleConsumer"
	perfProducer    = "org.apache.kafka.tools.ProducerPerformance"
	dumpTool        = "org.apache.kafka.tools.DumpLogSegments"
	metadataShell   = "org.apache.kafka.shell.MetadataShell"
	storageTool     = "kafka.tools.StorageTool"
	brokerMain      = "kafka.Kafka"
	logToStdout     = "SYSTEM_OUT"
	logToStderr     = "SYSTEM_ERR"
	brokerHeap      = "-Xmx384m"
	toolHeap        = "-Xmx256m"
	brokerLogLevel  = "info"
	toolLogLevel    = "warn"
	shortLivedFlags = "-XX:TieredStopAtLevel=1" // a test ends before the optimizing compiler would help
)

// logConfig is a Log4j configuration with verbs for the stream and the log level. Without one,
// Kafka logs nothing. The two loggers at level warn would otherwise print Kafka's whole
// configuration, in hundreds of lines.
const logConfig = `<Configuration status="ERROR"><Appenders><Console name="C" target="%s">` +
	`<PatternLayout pattern="%%d %%p %%c{1} %%m%%n"/></Console></Appenders>` +
	`<Loggers><Logger name="org.apache.kafka.common.config" level="warn"/>` +
	`<Logger name="kafka.server.KafkaConfig" level="warn"/>` +
	`<Root level="%s"><AppenderRef ref="C"/></Root></Loggers></Configuration>`

// java returns a command that runs a class of Kafka. The first of args is the class, or JVM options
// before the class.
func java(t testing.TB, version, heap, level, stream string, args ...string) *exec.Cmd {
	t.Helper()
	return plainJava(t, version, heap, level, stream, append(archiveOptions(t, version), args...)...)
}

// plainJava is java without a class data archive.
func plainJava(t testing.TB, version, heap, level, stream string, args ...string) *exec.Cmd {
	t.Helper()
	path := releaseOf(t, version).ClassPath()
	installed, _ := findJava() // releaseOf has checked it
	config := filepath.Join(harness.TempDir(t), "log4j2.xml")
	content := fmt.Sprintf(logConfig, stream, level)
	if err := os.WriteFile(config, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	options := []string{heap, "-XX:+UseSerialGC", "-Dlog4j2.configurationFile=" + config, "-cp", path}
	return exec.Command(installed.Path, append(options, args...)...)
}

// stopJVM sends SIGTERM and waits for the end.
func stopJVM(p *harness.Process, within time.Duration) error {
	err := p.Stop(within)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 143 { // a JVM's code for that signal
		return nil
	}
	return err
}

// ServerCommand returns the command of a broker or controller of the version Current, for a test that
// starts the process itself. file has the properties, and jvm further options of the JVM.
func ServerCommand(t testing.TB, file string, jvm ...string) *exec.Cmd {
	t.Helper()
	args := slices.Concat(jvm, []string{shortLivedFlags, brokerMain, file})
	return java(t, Current, brokerHeap, brokerLogLevel, logToStdout, args...)
}

// Format assigns the empty directory of such a server to a cluster.
func Format(t testing.TB, clusterID, file string) {
	t.Helper()
	Tool(t, Current, storageTool, "format", "-t", clusterID, "-c", file)
}

// Tool runs one of Kafka's tools, which must succeed, and returns its standard output.
func Tool(t testing.TB, version, class string, args ...string) string {
	t.Helper()
	return ToolWithInput(t, version, "", class, args...)
}

// ToolWithInput is like Tool, and sends input to the tool's standard input.
func ToolWithInput(t testing.TB, version, input, class string, args ...string) string {
	t.Helper()
	out, errs, err := runTool(t, version, input, class, args...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s\n%s", class, strings.Join(args, " "), err, out, errs)
	}
	return out
}

// runTool runs one of Kafka's tools and returns an error if it fails. A test may expect that.
func runTool(t testing.TB, version, input, class string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), toolTimeout)
	defer cancel()
	cmd := java(t, version, toolHeap, toolLogLevel, logToStderr, append([]string{shortLivedFlags, class}, args...)...)
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &errs
	err = harness.RunProcess(ctx, cmd)
	return out.String(), errs.String(), err
}

// ToolCommand returns the command of a tool of the version Current, for a benchmark that runs it itself. Its heap has room
// for the metadata of a large cluster.
func ToolCommand(t testing.TB, class string, args ...string) *exec.Cmd {
	t.Helper()
	return java(t, Current, "-Xmx1g", toolLogLevel, logToStderr, append([]string{shortLivedFlags, class}, args...)...)
}

// SourceCommand returns the command that runs a Java source file with the classes of the version Current. It logs only errors.
func SourceCommand(t testing.TB, file string) *exec.Cmd {
	t.Helper()
	return java(t, Current, brokerHeap, "error", logToStdout, shortLivedFlags, file)
}
