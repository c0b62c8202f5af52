package client

// This file finds the servers of a command: in --server, in the variable YAKT_SERVER, or on this host.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
)

const (
	// serverVariable stands in for --server.
	serverVariable = "YAKT_SERVER"
	// packagedFile is the properties file of the controller that the Debian and RPM packages install.
	packagedFile = "/etc/yakt/controller.properties"
)

// OrVariable returns flags that take a missing --server from YAKT_SERVER. A command must not call this where the mere
// presence of --server selects another operation, since a variable that is exported for other commands would then do that.
func (f Flags) OrVariable() Flags {
	if f.Server == "" {
		f.Server = strings.TrimSpace(os.Getenv(serverVariable))
		f.serverIsVariable = f.Server != ""
	}
	return f
}

// OrLocal returns flags for which --server is optional. Without it, the client talks to the first of these:
//
//   - the servers in YAKT_SERVER,
//   - the controller whose own properties file is the --command-config, which is the default in Strimzi's pods,
//   - the node of this container,
//   - a node that runs on this machine without flags,
//   - with ReadOnly, the packaged controller of this machine.
func (f Flags) OrLocal() Flags {
	f = f.OrVariable()
	if f.Server == "" {
		f.Server = config.Default().Addr
		f.serverIsDefault = true
	}
	return f
}

// ReadOnly returns the flags of a command that changes nothing. Only such a command may fall back to the packaged controller:
// a change that was meant for a stopped test node must never reach a production cluster.
func (f Flags) ReadOnly() Flags {
	f.readOnly = true
	return f
}

// CheckServer returns an error if --server has a malformed address.
func (f Flags) CheckServer() error {
	_, _, err := f.parseServers()
	return err
}

// parseServers returns each server of the flags as HOST:PORT, and whether any of them is an https:// URL.
func (f Flags) parseServers() (addrs []string, needsTLS bool, _ error) {
	origin := "--server"
	if f.serverIsVariable {
		origin = serverVariable
	}

	for _, server := range config.SplitList(f.Server) {
		addr, isHTTPS, err := parseServer(server)
		if err != nil {
			return nil, false, fmt.Errorf("%s: %w", origin, err)
		}
		addrs = append(addrs, addr)
		needsTLS = needsTLS || isHTTPS
	}

	// The list may have nothing but commas, as from "$A,$B" in a script that sets neither variable.
	if f.Server != "" && len(addrs) == 0 {
		if f.serverIsVariable {
			return nil, false, fmt.Errorf("%s has no address; correct it or unset it", serverVariable)
		}
		return nil, false, ErrNoServer
	}
	return addrs, needsTLS, nil
}

// defaultPorts has the schemes that a server's URL may have.
var defaultPorts = map[string]string{"http": "80", "https": "443"}

// voterID matches the start of an entry of controller.quorum.voters, such as 1@localhost:9093.
var voterID = regexp.MustCompile(`^\d+@`)

// parseServer reads HOST:PORT, ID@HOST:PORT, or the URL of a controller's web page. Its errors do not quote a URL, which
// may have a password.
func parseServer(server string) (addr string, isHTTPS bool, _ error) {
	addr = voterID.ReplaceAllString(server, "")
	if strings.Contains(server, "://") {
		parsed, err := url.Parse(server)
		switch {
		case err != nil || defaultPorts[parsed.Scheme] == "" || parsed.Hostname() == "":
			return "", false, errors.New("the URL is not valid; use HOST:PORT without a listener name, " +
				"or the http:// or https:// URL of a YAKt node")
		case parsed.User != nil:
			return "", false, errors.New("the URL has credentials; put them into the file of --command-config")
		case parsed.Path != "" && parsed.Path != "/":
			return "", false, errors.New("the URL has a path; remove everything after the port")
		}
		addr = net.JoinHostPort(parsed.Hostname(), cmp.Or(parsed.Port(), defaultPorts[parsed.Scheme]))
		isHTTPS = parsed.Scheme == "https"
	}

	if !strings.Contains(addr, ":") { // The server may be one of Apache's controllers, which have another usual port.
		return "", false, fmt.Errorf("%q is not HOST:PORT; add the port of the controller's listener, usually 9093, or 5010 by default", addr)
	}
	_, _, err := config.SplitAddr(addr)
	return addr, isHTTPS, err
}

// requireTLS makes sure that a client with an https:// URL sends nothing in plain text. Without TLS in its
// --command-config, it trusts the store that Java's options name, or else the CAs of the system.
func (c *Client) requireTLS() error {
	if c.TLS != nil {
		return nil
	}
	list, err := source.Read(source.Input{Overrides: []string{dialer.ProtocolKey + "=SSL"}, Environ: os.Environ(), Client: true})
	if err != nil {
		return err
	}
	d, err := dialer.FromProperties(list, os.Stderr)
	c.TLS, c.tlsFromURL = d.TLS, true
	return err
}

// considerPackagedFile is for a client whose only server is the default one, on a host that may have a packaged controller.
// If the default does not answer, a read-only client uses that controller, and says so in notices. Any other client names
// the file in its errors.
func (c *Client) considerPackagedFile(file string, readOnly bool, notices io.Writer) (isUsed bool) {
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return false
	}

	hint := "to connect to the local controller, run the command with --command-config " + file
	if readOnly && !c.answers(c.Servers[0]) {
		defaultAddr := c.Servers[0]
		err := c.useControllerOf(file)
		if err == nil {
			fmt.Fprintf(notices, "no controller answers at %s; trying %s from %s\n", defaultAddr, c.Servers[0], file)
			return true
		}

		// This is no reason to give up: the default may be about to start, and the command may wait for it.
		hint = fmt.Sprintf("cannot use the local controller's settings in %s: %v", file, err)
	}
	c.connectHint = hint
	return false
}

// answers reports whether this client can talk to a node at an address. A node that is slow or refuses the request counts.
func (c *Client) answers(addr string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), readinessTimeout)
	defer cancel()

	withoutLogin := &Client{TLS: c.TLS} // /livez needs no credentials.
	body, err := withoutLogin.Get(ctx, addr, "/livez", nil)
	if err == nil {
		body.Close()
		return true
	}
	return Status(err) != 0 || errors.Is(err, ErrNoRoute) || Ended(ctx)
}

// RefuseBrokers returns an error if all servers are brokers. A command calls it before Follow, to which a broker looks like a
// controller that knows no leader.
func (c *Client) RefuseBrokers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, peers.ShortTimeout)
	defer cancel()

	var refusals []error
	for _, addr := range c.Servers {
		if _, err := security.ProbeApacheWith(ctx, c.openDirect, addr); !errors.Is(err, security.ErrBroker) {
			return nil
		}
		refusals = append(refusals, brokerError(addr))
	}
	return errors.Join(refusals...)
}

// brokerError returns the error for a server that is a broker.
func brokerError(addr string) error {
	return fmt.Errorf("%s is a broker; set --server to a controller", addr)
}

// useControllerOf makes the controller with a properties file the only server. Without a --command-config, the client also
// takes that controller's credentials.
func (c *Client) useControllerOf(file string) error {
	settings, err := config.LoadRunning(config.Flags{Config: file, BrokersToo: true})
	if err != nil {
		return err
	}
	if !c.HasConfig {
		if err := c.actAsController(settings); err != nil {
			return err
		}
	}
	c.Servers = []string{config.Reachable(advertisedAddr(settings))}
	return nil
}

// withConnectHint adds the client's hint, if it has one, to the error of a server that has not answered.
func (c *Client) withConnectHint(err error) error {
	if err == nil || c.connectHint == "" {
		return err
	}
	return fmt.Errorf("%w (%s)", err, c.connectHint)
}
