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
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
)

const (
	// timeout limits the whole probe, with all addresses that it tries.
	timeout = 5 * time.Second
	// maxProblemBytes limits how much of an error response is read.
	maxProblemBytes = 1 << 16
)

// Command is `yakt probe`. It reads the node's own settings to find an address, and sends GET /readyz or /livez there.
type Command struct {
	cli.OwnFormat
	Live bool `help:"Check /livez instead of /readyz: succeed as long as the node runs, even without a quorum."`

	config.Flags
}

// Help implements kong.HelpProvider.
func (*Command) Help() string {
	return "Pass the node's own flags, properties file or environment variables. The command finds the address in them, and needs no " +
		"credentials. The exit code is 0 if the node is ready. Otherwise it is 1, and the command prints the reason."
}

// Run implements cli.Command. It has no result, and returns nil if the node is healthy.
func (c *Command) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	settings, err := config.LoadRunning(c.Flags)
	if err != nil {
		return nil, err
	}

	path := "/readyz"
	if c.Live {
		path = "/livez"
	}
	return nil, check(ctx, settings, path)
}

// check asks the address for health checks (--health) if the node has one, and otherwise its first listener.
func check(ctx context.Context, settings config.Settings, path string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	healthUnset := settings.Health == ""
	hasHealthAddr := !healthUnset && settings.Health != config.HealthOff
	if hasHealthAddr {
		return get(ctx, "http", settings.Health, path)
	}
	if settings.HTTP == config.HTTPOff {
		return fmt.Errorf("HTTP is disabled on this node; give it a health address with --health (%s)", config.HealthKey)
	}

	if !config.UsesTLS(settings.Protocol) {
		return get(ctx, "http", settings.Addr, path)
	}

	// Without --health, a node whose listener demands client certificates opens a default address for health checks.
	// That address comes first, because such a listener would log each attempt of the probe. Other nodes do not have
	// the address, so there the dial fails.
	if healthUnset {
		err := get(ctx, "http", defaultHealthAddr(settings.Addr), path)
		if !isDialError(err) {
			return err
		}
	}
	return get(ctx, "https", settings.Addr, path)
}

// defaultHealthAddr returns the default address for health checks that belongs to the address of a listener.
func defaultHealthAddr(listenerAddr string) string {
	// Loading the settings has checked the address.
	_, portText, _ := net.SplitHostPort(listenerAddr)
	port, _ := strconv.Atoi(portText)
	return node.DefaultHealthAddr(port)
}

// isDialError reports whether an error says that no connection came about.
func isDialError(err error) bool {
	opErr, ok := errors.AsType[*net.OpError](err)
	return ok && opErr.Op == "dial"
}

// get sends one GET request. It returns nil for the status 200, and otherwise an error with the node's reason.
func get(ctx context.Context, scheme, addr, path string) error {
	url := scheme + "://" + config.Reachable(addr) + path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}

	// The certificate is not verified. It is for the node's public name, which this local address need not match, and
	// the request has no credentials or other data to protect.
	transport := http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("no answer from %s: %w", request.URL, err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}

	// A node of YAKt gives its reason in the JSON field "detail".
	var problem struct{ Detail string }
	err = json.NewDecoder(io.LimitReader(response.Body, maxProblemBytes)).Decode(&problem)
	if err != nil || problem.Detail == "" {
		return fmt.Errorf("%s answers %s", request.URL, response.Status)
	}
	return fmt.Errorf("not ready: %s", problem.Detail)
}
