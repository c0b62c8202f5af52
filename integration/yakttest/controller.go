package yakttest

// This file runs the process of one controller.

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"time"
)

// A controller is a node of the quorum. It outlives its processes.
type controller struct {
	id     int32
	binary string
	args   []string
	// addr has port 0 until the first process has chosen a free port.
	addr string
	// log watches the output of its processes, and the file at logPath gets all of it.
	log     *processLog
	logPath string

	// process is nil while the controller is killed. exited is closed when that process has ended.
	process *os.Process
	stdin   io.Closer
	exited  chan struct{}
	// freezer is nil unless the process is frozen.
	freezer *freezer
}

func newController(id int32, binary, dataDir string, moreArgs []string) *controller {
	args := []string{"server", "--node-id", fmt.Sprint(id), "--data-dir", dataDir, "--log-format", "json"}
	return &controller{
		id: id, binary: binary, args: append(args, moreArgs...), addr: "127.0.0.1:0",
		log: new(processLog), logPath: dataDir + ".log",
	}
}

// start starts a process, and returns when it listens.
func (c *controller) start() error {
	file, err := os.OpenFile(c.logPath, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	address := c.log.nextAddress()
	cmd := exec.Command(c.binary, slices.Concat(c.args, []string{"--addr", c.addr})...)
	cmd.Stdout = io.MultiWriter(c.log, file)
	cmd.Stderr = cmd.Stdout

	// The system closes this pipe if the test's process dies without its cleanup, as after a timeout. The controller then exits.
	cmd.Env = append(slices.DeleteFunc(os.Environ(), controllerVariable.MatchString), "YAKT_EXIT_WITH_STDIN=1")
	stdin, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		file.Close()
		return fmt.Errorf("cannot start controller %d: %w", c.id, err)
	}

	exited := make(chan struct{})
	go func() {
		cmd.Wait() // The log says why it has ended.
		file.Close()
		close(exited)
	}()
	c.process = cmd.Process
	c.stdin = stdin
	c.exited = exited

	select {
	case addr := <-address:
		if addr != c.addr { // A restart writes nothing, because a parallel test may be reading the address.
			c.addr = addr
		}
		return nil
	case <-exited:
		return c.unexpectedExit()
	case <-time.After(waitLimit):
		return fmt.Errorf("controller %d does not listen after %v", c.id, waitLimit)
	}
}

// controllerVariable matches the environment variables that configure a controller. A developer's shell may have them for a
// real cluster, which a test's controllers must not join or take over, or for other Java programs.
var controllerVariable = regexp.MustCompile(`^(YAKT_\w*|KAFKA_\w*OPTS|\w*JAVA_\w*OPTIONS)=`)

// kill ends the process, if there is one, and waits until it has released its port and its files.
func (c *controller) kill() {
	if c.killed() {
		return
	}
	if c.freezer != nil {
		c.process.Kill() // It would not notice the end of its input.
		c.freezer.abandon()
		c.freezer = nil
	}
	// At the end of its input, a controller exits as in a crash, except that it first writes the queued lines of its log.
	// A signal would lose those lines, which explain why a test has just failed.
	c.stdin.Close()
	select {
	case <-c.exited:
	case <-time.After(waitLimit):
		c.process.Kill() // An error means that it has ended already.
		<-c.exited
	}
	c.process = nil
}

func (c *controller) killed() bool { return c.process == nil }

// isDown reports whether the test has killed or frozen the controller.
func (c *controller) isDown() bool { return c.killed() || c.freezer != nil }

// unexpectedExit returns an error if the process has ended by itself.
func (c *controller) unexpectedExit() error {
	select {
	case <-c.exited:
		return fmt.Errorf("controller %d has exited: %s", c.id, c.log.lastLine())
	default:
		return nil
	}
}
