package dev

// This file runs a child process, whose output goes to a log file. The child ends with this process, however that ends.

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

const (
	// stopTimeout is how long a process may take for a controlled shutdown before it is killed.
	stopTimeout = time.Minute
	// tailLines is how much of a log an error shows, and tailBytes how much is read for that.
	tailLines = 25
	tailBytes = 64 << 10
)

// A process is one run of a program.
type process struct {
	// name is for messages, such as "broker 101".
	name string
	log  string
	cmd  *exec.Cmd
	// exited is closed when the process has ended. Its port and its files are then free.
	exited chan struct{}
}

// startProcess starts a command, and appends its output to a log.
func startProcess(name, log string, cmd *exec.Cmd) (*process, error) {
	output, err := os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer output.Close()
	cmd.Stdout, cmd.Stderr = output, output

	release, err := startWithoutOrphans(cmd)
	if err != nil {
		return nil, fmt.Errorf("cannot start %s: %w", name, err)
	}
	p := &process{name: name, log: log, cmd: cmd, exited: make(chan struct{})}
	go func() {
		cmd.Wait() // exitError has the result.
		release()
		close(p.exited)
	}()
	return p, nil
}

func (p *process) hasExited() bool { return isClosed(p.exited) }

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// kill ends the process as a crash would, and waits for that.
func (p *process) kill() {
	p.cmd.Process.Kill() // An error means that it has ended already.
	<-p.exited
}

// wait returns when the process has ended. It kills the process if ctx ends first, and then returns the cause.
func (p *process) wait(ctx context.Context) error {
	select {
	case <-p.exited:
		return nil
	case <-ctx.Done():
		p.kill()
		return context.Cause(ctx)
	}
}

// stop asks for a controlled shutdown, and waits for the end. After an error, the process has been killed instead.
func (p *process) stop(ctx context.Context) error {
	if err := terminate(p.cmd.Process); err != nil && !p.hasExited() {
		p.kill()
		return fmt.Errorf("%s was killed: %w", p.name, err)
	}
	tooSlow := fmt.Errorf("%s has not shut down within %v, and was killed", p.name, stopTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, stopTimeout, tooSlow)
	defer cancel()
	return p.wait(ctx)
}

// exitError describes the end of a process that should still run. The log follows an empty line, as an example does.
func (p *process) exitError() error {
	return fmt.Errorf("%s has exited (%v); its log %s ends with:\n\n%s", p.name, p.cmd.ProcessState, p.log, tail(p.log))
}

// tail returns the last lines of a log. It leaves out the frames of Java's stack traces, which would push out their causes.
func tail(log string) string {
	file, err := os.Open(log)
	if err != nil {
		return err.Error()
	}
	defer file.Close()
	file.Seek(-tailBytes, io.SeekEnd) // This fails for a shorter log, which is then read from its start.
	content, err := io.ReadAll(file)
	if err != nil {
		return err.Error()
	}

	var lines []string
	for line := range strings.Lines(string(content)) {
		if !strings.HasPrefix(line, "\tat ") && !strings.HasPrefix(line, "\t... ") {
			lines = append(lines, line)
		}
	}
	return strings.TrimSpace(strings.Join(lines[max(0, len(lines)-tailLines):], ""))
}
