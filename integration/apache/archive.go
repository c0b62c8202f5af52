package apache

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"yakt/integration/harness"
)

// archiveOptions returns the options with which a JVM maps Kafka's classes from a class data archive. That halves
// the start of a broker. Benchmarks go without, as Kafka's own scripts do.
func archiveOptions(t testing.TB, version string) []string {
	t.Helper()
	if _, benchmark := t.(*testing.B); benchmark || version != Current {
		return nil
	}
	libs := filepath.Dir(classpath(t, version))
	archive := filepath.Join(filepath.Dir(libs), fmt.Sprintf("classes-%08x.jsa", javaBuild()))
	if _, err := os.Stat(archive); err != nil {
		writeArchive(t, archive)
	}
	// A JVM that cannot use the archive loads the jars, and must not say so among a tool's output.
	return []string{"-XX:SharedArchiveFile=" + archive, "-Xlog:cds*=off"}
}

// javaBuild tells JVMs apart, since an archive only fits the one that has written it.
var javaBuild = sync.OnceValue(func() uint32 {
	output, _ := exec.Command("java", "-version").CombinedOutput() // checkJava has succeeded
	return crc32.ChecksumIEEE(output)
})

// writeArchive starts and stops a node that is both broker and controller. Its JVM then writes the classes that
// it has loaded. If several processes call it at once, the others wait.
func writeArchive(t testing.TB, archive string) {
	t.Helper()
	lock, err := harness.LockFile(archive + ".lock")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if _, err := os.Stat(archive); err == nil {
		return
	}
	addr, controller := harness.FreeAddr(t), harness.FreeAddr(t)
	node := newBroker(t, Current, 1, "controller.quorum.voters=1@"+controller, "process.roles=broker,controller",
		"listeners=PLAINTEXT://"+addr+",CONTROLLER://"+controller)
	command := func(args ...string) *exec.Cmd {
		return plainJava(t, Current, brokerHeap, brokerLogLevel, logToStdout, append([]string{shortLivedFlags}, args...)...)
	}
	if out, err := command(storageTool, "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", node.file).CombinedOutput(); err != nil {
		t.Fatalf("format a directory for Apache Kafka: %v\n%s", err, out)
	}
	part := archive + ".part"
	process := harness.StartProcess(t, "Apache Kafka", command("-XX:ArchiveClassesAtExit="+part, brokerMain, node.file))
	waitStarted(t, process)
	if err := stopJVM(process, 3*time.Minute); err != nil {
		t.Fatal(err)
	}
	if err = os.Rename(part, archive); errors.Is(err, os.ErrNotExist) { // this JVM writes none, so do not try again
		err = os.WriteFile(archive, nil, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}
