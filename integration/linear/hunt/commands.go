//go:build linux

package hunt

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"yakt/integration/harness"
)

const (
	// commandTimeout is how long a command waits for an active controller.
	commandTimeout = 10 * time.Second
	// commandLimit ends a command that hangs in spite of that.
	commandLimit = 40 * time.Second
)

// execute runs a command, and returns its standard output. An error has all of its output.
func (c *cluster) execute(cmd *exec.Cmd) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.ctx, commandLimit)
	defer cancel()

	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.Env = append(cmd.Environ(), c.operatorClock.Variable())
	if err := harness.RunProcess(ctx, cmd); err != nil {
		return stdout.Bytes(), fmt.Errorf("%w: %.600s", err, oneLine(stderr.String()+stdout.String()))
	}
	return stdout.Bytes(), nil
}

// yakt runs a command that needs no running controller.
func (c *cluster) yakt(args ...string) ([]byte, error) {
	return c.execute(exec.Command(c.Programs.Yakt, args...))
}

// connectionFlags returns the flags of a command that talks to some controllers.
func (c *cluster) connectionFlags(servers string) []string {
	return []string{"--server", servers, "--command-config", c.commandConfig, "--timeout", commandTimeout.String()}
}

// yaktRemotely runs a command on the operator's own machine, with the addresses of all controllers.
func (c *cluster) yaktRemotely(args ...string) error {
	_, err := c.yakt(slices.Concat(args, c.connectionFlags(c.addressList(c.controllers)))...)
	if err != nil {
		err = fmt.Errorf("`yakt %s` fails: %w", strings.Join(args, " "), err)
		c.logEvent("%v", err)
		return err
	}
	c.logEvent("the operator has run `yakt %s`", strings.Join(args, " "))
	return nil
}

// yaktAt runs a command on the machine of a controller. That is where `status` and `can-stop` work in
// each layout, because they send a password to another machine only over TLS.
func (c *cluster) yaktAt(m *machine, args ...string) ([]byte, error) {
	flags := c.connectionFlags(fmt.Sprint("127.0.0.1:", m.address().Port()))
	out, err := c.execute(c.network.Command(m.host, slices.Concat([]string{c.Programs.Yakt}, args, flags)...))
	if err != nil {
		return out, fmt.Errorf("`yakt %s` at %v fails: %w", strings.Join(args, " "), m, err)
	}
	return out, nil
}

// status returns what `yakt status` says on the machine of a controller.
func (c *cluster) status(m *machine) (health, error) {
	out, commandErr := c.yaktAt(m, "status", "--json") // It also fails after a warning.
	var h health
	if json.Unmarshal(out, &h) != nil || h.Verdict == "" {
		return h, fmt.Errorf("no status: %w", commandErr)
	}
	return h, nil
}

// addToQuorum makes a running controller a voter. It succeeds if the controller is one already.
func (c *cluster) addToQuorum(m *machine, address string) error {
	return c.yaktRemotely("quorum", "add", fmt.Sprint(m.id, "/", address))
}

// removeFromQuorum also succeeds if an earlier attempt has removed the controller without saying so.
func (c *cluster) removeFromQuorum(m *machine) error {
	err := c.yaktRemotely("quorum", "remove", fmt.Sprint(m.id))
	if err != nil && strings.Contains(err.Error(), "the quorum has no node") {
		return nil
	}
	return err
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
