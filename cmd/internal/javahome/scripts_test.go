package javahome

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
)

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// fill gives a formatted controller the data of a node that has run, and returns the directory id of that node.
func (c *controller) fill(t *testing.T) string {
	n := cmdtest.RunFixedNode(t, filepath.Join(c.dir, "yakt"))
	defer cmdtest.StopNode(t, n)
	if err := removeFirstStart(c.dir); err != nil {
		t.Fatal(err)
	}
	return n.Log().DirectoryID().String()
}

func TestPlaybookReadsTheDirectory(t *testing.T) {
	c := newController(t, alone)
	info := []string{storageClass, "info", "-c", c.file}
	marker := filepath.Join(c.dir, "meta.properties")
	expect := func(want string) {
		t.Helper()
		var said strings.Builder
		if _, err := Run(info, nil, &said, io.Discard); err != nil || !strings.Contains(said.String(), want) {
			t.Errorf("info prints %q, want %s: %v", &said, want, err)
		}
		if text := read(t, marker); !strings.HasSuffix(text, "\nversion=99\ncluster.id=id\nnode.id=1\n") {
			t.Errorf("meta.properties has %q", text)
		}
	}

	_, err := Run(info, nil, io.Discard, io.Discard)
	cmdtest.CheckRefused(t, err, "is not formatted")
	c.mustFormat(t, "-t", "id")
	expect("cluster.id=id")

	directory := c.fill(t)
	write(t, marker, "version=99\n") // as an earlier release has left it
	c.mustLoad(t)
	expect("directory.id=" + directory)
}

func TestNodeOnAnotherVolumeBeginsNoCluster(t *testing.T) {
	moved := func(voters string) *controller {
		c := newController(t, voters)
		c.mustFormat(t, "-t", "id")
		c.fill(t)
		write(t, c.file, read(t, c.file)+"\nmetadata.log.dir="+filepath.ToSlash(t.TempDir()))
		return c
	}

	sole := moved(alone)
	cmdtest.CheckRefused(t, sole.format("-t", "id", "-g"), "is in "+sole.dir)
	_, err := sole.load(t)
	cmdtest.CheckRefused(t, err, "is in "+sole.dir)

	member := moved(threeVoters)
	member.mustFormat(t, "-t", "id", "-g")
	if !member.mustLoad(t).TakeOver {
		t.Error("three such nodes would begin an empty cluster")
	}
}

func TestDroppedOptionsOfTheJVMAreNamed(t *testing.T) {
	c := newController(t, alone)
	c.mustFormat(t, "-t", "id")
	if warnings := c.mustLoad(t).Values.Warnings; len(warnings) > 0 {
		t.Errorf("a plain start warns %q", warnings)
	}

	args := []string{"-Dcom.sun.management.jmxremote.port=9", "-javaagent:a.jar=hunter", serverClass, c.file}
	server, err := Run(args, []string{"JAVA_TOOL_OPTIONS=-javaagent:b.jar"}, io.Discard, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	settings, err := server.Load(t.Context())
	warnings := fmt.Sprint(settings.Values.Warnings)
	for _, want := range []string{"JMX_PORT", "a.jar", "b.jar"} {
		if err != nil || !strings.Contains(warnings, want) || strings.Contains(warnings, "hunter") {
			t.Errorf("got %s, want %s and no secret: %v", warnings, want, err)
		}
	}
}

func TestDaemonKeepsItsNewestLines(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "kafkaServer.out")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	outputWith := func(logDir string) io.Writer {
		server := Server{process: process{line: parseJVMLine([]string{"-Dkafka.logs.dir=" + logDir})}}
		return server.LogOutput(file)
	}
	if outputWith(t.TempDir()) != file {
		t.Error("a file of the operator is rotated")
	}

	log := outputWith(dir).(*daemonLog)
	log.limit = 2
	for letter := 'a'; letter <= 'z'; letter++ {
		fmt.Fprintf(log, "%c", letter)
	}
	names, _ := filepath.Glob(path + "*")
	var kept string
	for _, name := range names {
		kept = read(t, name) + kept
	}
	if kept != "ghijklmnopqrstuvwxyz" {
		t.Errorf("%q have %q", names, kept)
	}

	write(t, filepath.Join(path+".0", "obstacle"), "")
	fmt.Fprint(log, "!")
	if text := read(t, path); !strings.HasPrefix(text, "yzyakt: cannot rotate") || !strings.HasSuffix(text, "!") {
		t.Errorf("after a failed rotation the log has %q", text)
	}
}
