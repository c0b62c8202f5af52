package apache

import (
	"os/exec"
	"path/filepath"
	"testing"

	"yakt/cmd/jvm"
	"yakt/integration/harness"
)

// releaseOf returns a release of Kafka, and downloads it if necessary.
func releaseOf(t testing.TB, version string) jvm.Release {
	t.Helper()
	release, err := jvm.FindRelease(LibsFor(t, version))
	if err != nil {
		t.Fatal(err)
	}
	return release
}

// archiveOptions returns the options with which a JVM maps Kafka's classes from a class data archive. That halves
// the start of a broker. Benchmarks go without, as Kafka's own scripts do.
func archiveOptions(t testing.TB, version string) []string {
	t.Helper()
	if _, benchmark := t.(*testing.B); benchmark || version != Current {
		return nil
	}
	// This is not the cache of `yakt dev`, whose archives lack the classes of Apache's controller.
	cache := filepath.Join(filepath.Dir(LibsFor(t, version)), "classes")
	installed, _ := findJava() // LibsFor has checked it
	archive, err := jvm.FindArchive(cache, installed, releaseOf(t, version))
	if err != nil {
		t.Logf("Kafka starts without a class data archive: %v", err)
		return nil
	}
	if archive.Use() == nil {
		writeArchive(t, archive, cache+".lock")
	}
	return archive.Use()
}

// writeArchive writes the classes that a node loads which is both broker and controller. If several processes call it at
// once, the others wait.
func writeArchive(t testing.TB, archive jvm.Archive, lockFile string) {
	t.Helper()
	lock, err := harness.LockFile(lockFile)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if archive.Use() != nil {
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
	list := filepath.Join(harness.TempDir(t), "classes")
	process := harness.StartProcess(t, "Apache Kafka", command(jvm.RecordClasses(list), brokerMain, node.file))
	waitStarted(t, process)
	process.Kill()
	if err := archive.Write([]string{list}, func(cmd *exec.Cmd) error { return harness.RunProcess(t.Context(), cmd) }); err != nil {
		t.Logf("cannot write a class data archive: %v", err)
	}
}
