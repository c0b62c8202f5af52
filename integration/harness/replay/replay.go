// Package replay passes metadata logs to Apache Kafka's own code, and reports what a broker could not
// replay or apply.
//
// Replay.java loads a log batch by batch with MetadataBatchLoader, and passes each change to the
// broker's publishers of configs, quotas, ACLs, credentials and tokens. It also writes the image as a
// snapshot, and starts a second broker from that. To check the log of a running server:
//
//	findings := replay.Start(t).Replay(t, replay.Fetch(t, y), replay.Broker{ID: 1})
package replay

import (
	"bufio"
	"bytes"
	_ "embed"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

//go:embed Replay.java
var source []byte

// replayTimeout limits the replay of one log. The first one includes the start of the JVM.
const replayTimeout = 5 * time.Minute

// Broker describes the broker that follows a log.
type Broker struct {
	// ID is its node.id, which selects the configs of one broker and its partitions.
	ID int32

	// SkipBrokerConfigs leaves out the dynamic configs of brokers. Set it if the test has sent such
	// changes in an Envelope: the controller then relies on the check of the forwarding broker.
	SkipBrokerConfigs bool
}

// JVM replays one log after another. Several goroutines can share it.
type JVM struct {
	mu     sync.Mutex
	input  *os.File
	output *os.File
	stderr string // the path of the file with the JVM's standard error
}

// Start starts a JVM, which ends with the test. Like each test with Kafka's classes, the test may not be
// a quick one, and is skipped without Java.
func Start(t testing.TB) *JVM {
	t.Helper()
	classpath := apache.Classpath(t)
	dir := harness.TempDir(t)
	program := writeFile(t, dir, "Replay.java", source)
	// A quota can name a host. With this file, the JVM asks no name server for it.
	hosts := writeFile(t, dir, "hosts", []byte("127.0.0.1 localhost\n"))

	stderr, err := os.Create(filepath.Join(dir, "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer stderr.Close()
	stdin, input := pipe(t)
	defer stdin.Close()
	output, stdout := pipe(t)
	defer stdout.Close()

	cmd := exec.Command("java", "-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
		"-Xlog:disable", "-Xlog:all=warning:stderr", "-Djdk.net.hosts.file="+hosts, "-cp", classpath, program)
	cmd.Stdin = stdin
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	harness.StartProcess(t, "Kafka's replay", cmd)
	return &JVM{input: input, output: output, stderr: stderr.Name()}
}

func writeFile(t testing.TB, dir, name string, content []byte) (path string) {
	t.Helper()
	path = filepath.Join(dir, name)
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// pipe returns a pipe that is closed at the end of the test.
func pipe(t testing.TB) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	return r, w
}

// Replay returns a line for each thing in the log that the broker cannot replay or apply, and for
// partitions that it ends up seeing otherwise than the controller. It fails the test only if the JVM
// does not answer.
func (j *JVM) Replay(t testing.TB, log Log, broker Broker) (findings []string) {
	t.Helper()
	texts, snapshot, err := j.exchange(log, broker)
	if err != nil {
		stderr, _ := os.ReadFile(j.stderr)
		t.Errorf("Kafka's replay does not answer: %v\n%s", err, stderr)
		return nil
	}

	for _, text := range texts {
		findings = append(findings, string(text))
	}
	if len(findings) > 0 {
		return findings // a difference would only be their consequence
	}
	if err := comparePartitions(log, snapshot); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// exchange sends a log to Replay.java, and returns its findings and the records of its final snapshot.
func (j *JVM) exchange(log Log, broker Broker) (findings, snapshot [][]byte, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	deadline := time.Now().Add(replayTimeout)
	j.input.SetDeadline(deadline)
	j.output.SetDeadline(deadline)

	var request bytes.Buffer
	binary.Write(&request, binary.BigEndian, broker.ID)
	binary.Write(&request, binary.BigEndian, !broker.SkipBrokerConfigs)
	for _, part := range [][]byte{log.Checkpoint, log.Batches} {
		binary.Write(&request, binary.BigEndian, int32(len(part)))
		request.Write(part)
	}
	if _, err := request.WriteTo(j.input); err != nil {
		return nil, nil, fmt.Errorf("send the log: %w", err)
	}

	answer := bufio.NewReader(j.output)
	findings, err = readList(answer)
	if err != nil {
		return nil, nil, fmt.Errorf("read the findings: %w", err)
	}
	snapshot, err = readList(answer)
	if err != nil {
		return nil, nil, fmt.Errorf("read the snapshot: %w", err)
	}
	return findings, snapshot, nil
}

// readList reads what Replay.writeAll has written.
func readList(r io.Reader) ([][]byte, error) {
	var count int32
	if err := binary.Read(r, binary.BigEndian, &count); err != nil {
		return nil, err
	}
	var items [][]byte
	for range count {
		var length int32
		if err := binary.Read(r, binary.BigEndian, &length); err != nil {
			return nil, err
		}
		item := make([]byte, length)
		if _, err := io.ReadFull(r, item); err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}
