package upstream

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// complete is the exit status of a JVM that has run all its tests.
const complete = 74

// apachesController is what the agent takes in place of a binary, to leave the controller alone.
const apachesController = "apache"

// suite runs Apache's tests and collects their results in a folder.
type suite struct {
	libs  string // Kafka's jars
	agent string // the jar of the folder agent
	out   string
	jvms  int // that run at once
	known knownFailures
}

// isolated returns a command that has a network of its own and appends its output to a file. The
// shell stays its parent: Linux kills the shell with the test, and the agent then ends the JVM.
func isolated(log string, command ...string) *exec.Cmd {
	const script = `ip link set lo up && "$@" >>"$0" 2>&1; exit $?`
	return exec.Command("unshare", append([]string{"--map-root-user", "--net", "sh", "-c", script, log}, command...)...)
}

// newSuite downloads the tests and builds the agent, or skips the test.
func newSuite(t *testing.T, out string, jvms int) *suite {
	if output, err := isolated(os.DevNull, "true").CombinedOutput(); err != nil {
		tier.Lacks(t, tier.Feature, "Apache's tests need unshare, ip, and user and network namespaces: %v\n%s", err, output)
	}
	pom := strings.ReplaceAll(read(t, "pom.xml"), "${kafka.version}", apache.Current)
	libs := apache.Download(t, apache.Current+"-tests", []byte(pom))
	known, err := parseKnown(read(t, "known.txt"))
	if err != nil {
		t.Fatal(err)
	}
	dir := harness.TempDir(t)
	s := &suite{libs: libs, agent: filepath.Join(dir, "agent.jar"), out: out, jvms: jvms, known: known}
	classes, manifest := filepath.Join(dir, "classes"), filepath.Join(dir, "manifest")
	sources, err := filepath.Glob("agent/*.java")
	err = errors.Join(err, os.MkdirAll(out, 0o755), os.WriteFile(manifest, []byte("Premain-Class: upstream.Agent\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	tool(t, "javac", append([]string{"-J-XX:TieredStopAtLevel=1", "-proc:none", "-nowarn", "-cp", s.classpath(), "-d", classes},
		sources...)...)
	tool(t, "jar", "--create", "--file", s.agent, "--manifest", manifest, "-C", classes, ".", "-C", "agent", "META-INF")
	return s
}

// classpath begins with the core's test jar, because some tests expect its log levels.
func (s *suite) classpath() string {
	return filepath.Join(s.libs, "kafka_2.13-"+apache.Current+"-test.jar") + ":" + filepath.Join(s.libs, "*")
}

// clusterClasses returns all test classes in the jars that start a cluster.
func (s *suite) clusterClasses(t *testing.T) []string {
	jars, err := filepath.Glob(filepath.Join(s.libs, "*-test.jar"))
	if err != nil {
		t.Fatal(err)
	}
	return entries(tool(t, "java", append([]string{"-cp", s.agent + ":" + s.classpath(), "upstream.Classes"}, jars...)...))
}

// run runs the wanted tests that have no result in the file NAME.jsonl yet, and logs each result.
// It returns the results of all wanted tests.
func (s *suite) run(t *testing.T, name, controller string, wanted []string) []result {
	if len(wanted) == 0 {
		return nil
	}
	file, classes := filepath.Join(s.out, name), classesOf(wanted)
	var group sync.WaitGroup
	failures := make([]error, s.jvms)
	logged := len(readResults(t, file))
	for jvm := range s.jvms {
		work := harness.TempDir(t)
		group.Go(func() { failures[jvm] = s.runShare(t, jvm, work, file, controller, wanted) })
	}
	ended := make(chan struct{})
	go func() {
		group.Wait()
		close(ended)
	}()
	for running := true; running; {
		select {
		case <-ended:
			running = false
		case <-time.After(3 * time.Second):
		}
		for _, r := range readResults(t, file)[logged:] {
			logged++
			t.Logf("%s: test %d, class %d of %d: %s: %s (%.1f s)", name, logged,
				slices.Index(classes, classOf(r.Name))+1, len(classes), r.Name, s.known.judge(r), r.Seconds)
		}
	}
	if err := errors.Join(failures...); err != nil {
		t.Fatal(err)
	}
	all := readResults(t, file)
	for _, w := range wanted {
		if !slices.ContainsFunc(all, func(r result) bool { return related(r.Name, w) }) {
			t.Errorf("Kafka %s has no test %s, or marks it as flaky", apache.Current, w)
		}
	}
	return slices.DeleteFunc(all, func(r result) bool {
		return !slices.ContainsFunc(wanted, func(w string) bool { return related(r.Name, w) })
	})
}

// runShare runs one JVM's share of the tests. A test can end its JVM, and a new one continues.
func (s *suite) runShare(t *testing.T, jvm int, work, file, controller string, wanted []string) error {
	log, data := fmt.Sprintf("%s-jvm%d.log", file, jvm), filepath.Join(work, "data")
	command := []string{
		"java", "-Xmx2g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:ReservedCodeCacheSize=200m",
		"-javaagent:" + s.agent, "-cp", s.classpath(), "-Djava.io.tmpdir=" + data,
		"-Dupstream.controller=" + controller, "-Dupstream.results=" + file, "-Dupstream.work=" + work,
		fmt.Sprint("-Dupstream.jvm=", jvm), fmt.Sprint("-Dupstream.jvms=", s.jvms), fmt.Sprint("-Dupstream.dry=", *dry),
		"--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED",
	}
	for _, pkg := range []string{"io", "lang", "nio", "time", "util", "util.concurrent"} {
		command = append(command, "--add-opens=java.base/java."+pkg+"=ALL-UNNAMED")
	}
	command = append(command, "org.junit.platform.console.ConsoleLauncher", "execute", "--details=none",
		"--disable-banner", "--include-classname=.*", "--config=junit.jupiter.extensions.autodetection.enabled=true",
		"--config=junit.jupiter.execution.timeout.default=150s")
	for _, class := range classesOf(wanted) {
		command = append(command, "--select-class="+class)
	}
	for before := -1; ; {
		results, err := loadResults(file)
		if err == nil && len(results) == before {
			text, _ := os.ReadFile(log)
			return fmt.Errorf("the JVM has ended without a result; %s ends with:\n%s", log, text[max(0, len(text)-4000):])
		}
		before = len(results)
		var done []string
		for _, r := range results {
			done = append(done, r.ID)
		}
		err = errors.Join(err, os.RemoveAll(data), os.Mkdir(data, 0o700))
		for name, list := range map[string][]string{"wanted": wanted, "done": done, "going-on": s.known.goingOn()} {
			err = errors.Join(err, os.WriteFile(filepath.Join(work, name), []byte(strings.Join(list, "\n")), 0o600))
		}
		if err != nil {
			return err
		}
		cmd := isolated(log, command...)
		cmd.Dir = data
		err = harness.RunProcess(t.Context(), cmd)
		switch status := cmd.ProcessState.ExitCode(); {
		case status == complete:
			return nil
		case status < 0:
			return err
		}
	}
}

func tool(t *testing.T, program string, args ...string) string {
	t.Helper()
	var problems strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = &problems
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", program, err, &problems)
	}
	return string(output)
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
