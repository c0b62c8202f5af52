// Package probe has the command that checks a controller on the same machine. An image without a
// shell and without curl needs it for its health check.
package probe

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
)

const timeout = 5 * time.Second

// Command is `yakt probe`.
type Command struct {
	Live bool `help:"Ask /livez instead of /readyz: succeed as long as the node runs, even without a quorum."`

	config.Flags
}

// Help implements kong.HelpProvider.
func (*Command) Help() string {
	return "Give it the flags, the file or the variables of the node. It finds the address in them, and needs " +
		"no credentials. The exit status is 0 if the node is ready, and otherwise 1, with the reason."
}

// Run implements cli.Command.
func (c *Command) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	s, err := config.LoadRunning(c.Flags)
	if err != nil {
		return nil, err
	}
	path := "/readyz"
	if c.Live {
		path = "/livez"
	}
	return nil, check(ctx, s, path)
}

// check asks the address for health checks if the node has one, and otherwise its first listener.
func check(ctx context.Context, s config.Settings, path string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch {
	case s.Health != "" && s.Health != config.HealthOff:
		return get(ctx, "http", s.Health, path)
	case s.HTTP == config.HTTPOff:
		return fmt.Errorf("the node serves no HTTP; give it an address with --health (%s)", config.HealthKey)
	case !strings.HasSuffix(s.Protocol, "SSL"):
		return get(ctx, "http", s.Addr, path)
	}
	if s.Health == "" {
		// Only a node that demands certificates has this address. Its listener would log each attempt.
		_, text, _ := net.SplitHostPort(s.Addr)
		port, _ := strconv.Atoi(text) // Load has checked it
		err := get(ctx, "http", node.DefaultHealthAddr(port), path)
		if failed := new(net.OpError); !errors.As(err, &failed) || failed.Op != "dial" {
			return err
		}
	}
	return get(ctx, "https", s.Addr, path)
}

func get(ctx context.Context, scheme, addr, path string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+config.Reachable(addr)+path, nil)
	if err != nil {
		return err
	}
	// The certificate is for the node's public name, and the request has nothing to protect.
	transport := http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("no answer from %s: %w", request.URL, err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	var problem struct{ Detail string }
	if json.NewDecoder(io.LimitReader(response.Body, 1<<16)).Decode(&problem) != nil || problem.Detail == "" {
		return fmt.Errorf("%s answers %s", request.URL, response.Status)
	}
	return fmt.Errorf("not ready: %s", problem.Detail)
}
