// Package harness starts the built program and its surroundings for tests, and observes them from
// outside. Only tests import it.
//
//	process.go       any program: start, output, signals; killed when the test ends
//	build.go         the yakt binary of this checkout or of an earlier commit
//	yakt.go          a controller: start, kill, stop, restart
//	quorum.go        a quorum of three controllers
//	network.go       network namespaces that separate controllers from each other
//	links.go         the delay, bandwidth and packet loss between those namespaces
//	conditions.go    the profiles zones and regions, and controllers that run under them
//	disk_linux.go    a disk whose syncs are slow, hang or fail
//	wallclock.go     builds whose wall clock a test can set
//	certificates.go  a CA and its certificates
//	secure.go        the files that secure a whole cluster
//	metadata.go      the response of GET /get_metadata
//	conn.go          a connection for requests that no client library sends
//	login.go         the credentials of a test's connections
//	fakebroker.go    a broker without data: it registers and sends heartbeats
//	lifecycle.go     the timing and the requests of that broker
//	follower.go      how it fetches the metadata log, if it does
//	observer.go      a follower of the metadata log that checks each response
//	large.go         topics with more metadata than fits into a batch
//	images.go        differences between two metadata images
//	defects.go       builds with a deliberate mistake
//	pipes.go         a listener for virtual time
package harness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// Process is a program that a test started. Its methods may be called from any goroutine.
type Process struct {
	name   string
	cmd    *exec.Cmd
	output *Output
	exited chan struct{}
	err    error       // of Wait; read it after exited is closed
	ended  atomic.Bool // by the test itself

	// expectsPanics is set if the test makes requests panic on purpose.
	expectsPanics atomic.Bool
}

// StartProcess starts a program and kills it at the end of the test. If the test process itself
// dies, for example of a timeout, Linux kills the program. After a failed test, the log shows the
// output of each process that the test did not end itself. A command that already has a Stdout keeps
// its streams, and its Output stays empty.
func StartProcess(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	return startProcess(t, name, cmd, starts())
}

func startProcess(t testing.TB, name string, cmd *exec.Cmd, parent thread) *Process {
	t.Helper()
	p := &Process{name: name, cmd: cmd, output: newOutput(), exited: make(chan struct{})}
	if cmd.Stdout == nil {
		cmd.Stdout, cmd.Stderr = p.output, p.output
	}
	cmd.WaitDelay = 5 * time.Second
	cmd.SysProcAttr = ownGroup()
	if err := parent.run(cmd.Start); err != nil {
		t.Fatalf("start %s: %v", name, err)
	}
	go func() {
		p.err = cmd.Wait()
		p.output.close()
		close(p.exited)
	}()
	t.Cleanup(func() {
		wanted := p.ended.Load()
		p.Kill()
		if caught := p.CaughtPanic(); caught != "" && !p.expectsPanics.Load() {
			t.Errorf("%s has caught a panic:\n%s", name, caught)
		}
		if t.Failed() && !wanted && cmd.Stdout == p.output {
			t.Logf("last lines of %s (%v):\n%s", name, p.err, lastLines(p.output.String(), 60))
		}
	})
	return p
}

// CaughtPanic returns the first line in which the program reports the panic of a request, or "". Such
// a line fails the test, unless it has called ExpectPanics.
func (p *Process) CaughtPanic() string {
	for line := range strings.Lines(p.output.String()) {
		inText := strings.Contains(line, `msg="request panicked"`)
		inJSON := strings.Contains(line, `"msg":"request panicked"`)
		if inText || inJSON {
			return strings.NewReplacer(`\n`, "\n", `\t`, "\t").Replace(line)
		}
	}
	return ""
}

// ExpectPanics lets the test pass although the program has caught the panics of requests.
func (p *Process) ExpectPanics() { p.expectsPanics.Store(true) }

// Output returns the collected output of both streams.
func (p *Process) Output() *Output { return p.output }

// Exited returns a channel that is closed when the process has ended.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Kill ends the process and its children with SIGKILL and returns when the process is gone.
func (p *Process) Kill() {
	p.ended.Store(true)
	killGroup(p.cmd.Process)
	<-p.exited
}

// Stop sends SIGTERM and returns nil if the process exits with status 0. It kills the process after
// a timeout.
func (p *Process) Stop(within time.Duration) error {
	p.ended.Store(true)
	p.Signal(syscall.SIGTERM) // fails if it has ended
	return p.Wait(within)
}

// Wait waits until the process ends by itself. It kills the process after a timeout.
func (p *Process) Wait(within time.Duration) error {
	select {
	case <-p.exited:
		return p.err
	case <-time.After(within):
		p.Kill()
		p.ended.Store(false) // a failed test shows the output
		return fmt.Errorf("%s did not end within %v and was killed", p.name, within)
	}
}

// Signal sends a signal to the process, but not to its children.
func (p *Process) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// thread is a goroutine that keeps its thread as long as the test process lives.
type thread chan func()

func newThread() thread {
	work := make(thread)
	go func() {
		runtime.LockOSThread()
		for f := range work {
			f()
		}
	}()
	return work
}

func (t thread) run(f func() error) error {
	result := make(chan error)
	t <- func() { result <- f() }
	return <-result
}

// starts returns the thread that starts commands. With Pdeathsig, the kernel kills a child when the
// thread that started it ends.
var starts = sync.OnceValue(newThread)

// Output collects the output of a process. Any goroutine may use it.
type Output struct {
	mu      sync.Mutex
	text    bytes.Buffer
	ended   bool
	changed chan struct{} // closed and replaced at every change
}

func newOutput() *Output { return &Output{changed: make(chan struct{})} }

// Write implements io.Writer.
func (o *Output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text.Write(b)
	o.wake()
	return len(b), nil
}

func (o *Output) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ended = true
	o.wake()
}

func (o *Output) wake() {
	close(o.changed)
	o.changed = make(chan struct{})
}

// String returns everything written so far.
func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// Len returns the number of bytes written so far. Pass it to Since later.
func (o *Output) Len() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Len()
}

// Since returns the output after a length that Len returned.
func (o *Output) Since(from int) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return string(o.text.Bytes()[from:])
}

// WaitFor waits until the text satisfies a condition. It fails if the process ends first or ctx
// expires.
func (o *Output) WaitFor(ctx context.Context, enough func(text string) bool) error {
	for {
		o.mu.Lock()
		text, ended, changed := o.text.String(), o.ended, o.changed
		o.mu.Unlock()
		if enough(text) {
			return nil
		}
		if ended {
			return errors.New("the process ended first")
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// Eventually repeats f until it returns nil. After a timeout the test fails with the last error of
// f. Use it for the state of other processes, which no channel reports.
func Eventually(t testing.TB, within time.Duration, name string, f func() error) {
	t.Helper()
	if err := Poll(within, f); err != nil {
		t.Fatalf("%s: not within %v: %v", name, within, err)
	}
}

// Poll is Eventually for goroutines other than the test's. It returns the last error of f. The last
// call of f begins after the timeout, so that a stall of the machine during a call fails no test.
func Poll(within time.Duration, f func() error) error {
	deadline := time.Now().Add(within)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		last := time.Now().After(deadline)
		if err := f(); err == nil || last {
			return err
		}
		<-tick.C
	}
}

// Pause waits for a duration or until the context ends. It paces a load or holds a fault. To wait
// for a state, use Eventually.
func Pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// LockFile creates a file if necessary and waits until no other process has locked it. Close the
// file to unlock it.
func LockFile(path string) (io.Closer, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := lockFile(f); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", path, err), f.Close())
	}
	return f, nil
}

// TempDir is like t.TempDir, but the test does not fail if files remain. A killed JVM may still
// create some during the removal.
func TempDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "yakt-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// RunProcess runs a program to its end. It kills the program and its children when ctx expires.
func RunProcess(ctx context.Context, cmd *exec.Cmd) error {
	cmd.WaitDelay = 5 * time.Second
	cmd.SysProcAttr = ownGroup()
	if err := starts().run(cmd.Start); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { killGroup(cmd.Process) })
	defer stop()
	if err := cmd.Wait(); err != nil {
		return errors.Join(err, ctx.Err())
	}
	return nil
}
