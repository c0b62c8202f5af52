//go:build unix

package dev

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// watchdogScript prints a line when it is ready, and kills its own process group at the end of its input. It ignores
// SIGHUP, which the kernel sends to a group with a frozen member when the parent dies.
const watchdogScript = `trap '' HUP INT TERM; echo; read _; kill -s KILL 0`

// startWithoutOrphans starts a command that cannot outlive this process. Call release when the command has ended.
//
// Only Linux can signal a child at its parent's death. So the command joins the process group of a shell, which reads from a
// pipe. The kernel closes that pipe when this process ends, even after kill -9. The separate group also keeps Ctrl-C from
// the child, so that this process decides the order of the shutdown.
func startWithoutOrphans(cmd *exec.Cmd) (release func(), err error) {
	watchdog := exec.Command("/bin/sh", "-c", watchdogScript)
	watchdog.Env = []string{}
	watchdog.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, inputErr := watchdog.StdinPipe()
	output, outputErr := watchdog.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	if err := watchdog.Start(); err != nil {
		return nil, fmt.Errorf("its watchdog: %w", err)
	}
	release = func() {
		input.Close()
		watchdog.Wait() // It kills itself.
	}

	if _, err := output.Read(make([]byte, 1)); err != nil {
		release()
		return nil, fmt.Errorf("its watchdog: %w", err)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: watchdog.Process.Pid}
	if err := cmd.Start(); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// terminate asks a process to shut down, and thaws it so that it can. A process that has ended is no error.
func terminate(p *os.Process) error {
	err := p.Signal(syscall.SIGTERM)
	if err == nil {
		err = thaw(p)
	}
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

func freeze(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }

func thaw(p *os.Process) error { return p.Signal(syscall.SIGCONT) }
