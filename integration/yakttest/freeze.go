package yakttest

// This file freezes and thaws a controller.

import (
	"errors"
	"fmt"
	"io"
	"os/exec"
	"runtime"
)

// freezerScript stops a process, prints a line, and lets the process continue at the end of its input.
const freezerScript = `trap '' HUP INT QUIT TERM; kill -s STOP "$1" && echo && read _; kill -s CONT "$1"`

// A freezer is a shell that keeps a process stopped. If the test sent the signals itself and then died, the controller would
// stay for ever. The shell's input ends with the test, so the controller is thawed, and notices the end of its own input.
type freezer struct {
	shell *exec.Cmd
	input io.Closer
}

// freeze implements Cluster.Freeze.
func (c *controller) freeze() error {
	if runtime.GOOS == "windows" {
		return errors.New("there are no signals on Windows to freeze a process")
	}
	if err := c.checkHasProcess(); err != nil || c.freezer != nil {
		return err
	}

	shell := exec.Command("/bin/sh", "-c", freezerScript, "freezer", fmt.Sprint(c.process.Pid))
	input, inputErr := shell.StdinPipe()
	output, outputErr := shell.StdoutPipe()
	err := errors.Join(inputErr, outputErr)
	if err == nil {
		err = shell.Start()
	}
	if err == nil {
		c.freezer = &freezer{shell: shell, input: input}
		_, err = output.Read(make([]byte, 1))
	}
	if err != nil {
		return fmt.Errorf("cannot freeze controller %d: %w", c.id, err)
	}
	return nil
}

// thaw implements Cluster.Thaw.
func (n *nodes) thaw(c *controller, logf logFunc) error {
	if err := c.checkHasProcess(); err != nil || c.freezer == nil {
		return err
	}
	c.freezer.input.Close()
	err := c.freezer.shell.Wait()
	c.freezer = nil
	if err != nil {
		return fmt.Errorf("cannot thaw controller %d: %w", c.id, err)
	}
	if n.hasMajority() {
		return n.awaitDummies(logf)
	}
	return nil
}

// abandon ends the shell without a further signal, which could reach another process with the same id.
func (f *freezer) abandon() {
	f.shell.Process.Kill() // An error means that it has ended already.
	f.shell.Wait()
}

func (c *controller) checkHasProcess() error {
	if c.killed() {
		return fmt.Errorf("controller %d is not running; restart it first", c.id)
	}
	return c.unexpectedExit()
}
