// Package client is how a command talks to running controllers, which may be Apache's or YAKt's:
//
//	client.go         the flags of all such commands, and connections for Kafka's protocol
//	servers.go        finds the servers: in the flag, in a variable, or on this host
//	commandconfig.go  TLS and SASL from the file of --command-config
//	namedcluster.go   refuses a change if that file is for another cluster
//	printed.go        adds --server and --command-config to the commands in advice
//	brokers.go        connections to brokers
//	ask.go            tries one server after the other, and retries
//	probes.go         skips an address that hangs
//	routes.go         reaches advertised addresses from behind a forwarded port
//	http.go           requests to the HTTP API
//	httplogin.go      authenticates them, without sending a SCRAM password
//	shadowtoken.go    repeats them for a shadow that demands its token
//	causes.go         turns a failed connection into its cause and a remedy
//	diagnosis.go      asks a server again if the error does not show the cause
//	describe.go       finds the leader, and asks it for the state of the quorum
//	view.go           reads a response to DescribeQuorum
//	quorum.go         the state of the quorum as a value
//	roles.go          what one controller says about itself
//	release.go        whether YAKt supports the release of a controller
//	stops.go          whether each member is safe to stop
package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// clientID is the client id in the Kafka requests of a command.
const clientID = "yakt-quorum"

// Flags are the flags of every command that talks to a cluster. A command can explain --server
// in its own words with the kong variable server_help.
type Flags struct {
	Server        string        `aliases:"from" placeholder:"HOST:PORT,…" help:"${server_help}"`
	Timeout       time.Duration `default:"30s" help:"Fail if no controller is active within this time (default: 30s)."`
	CommandConfig string        `placeholder:"FILE" help:"Properties file for TLS and SASL, as for Kafka's tools (default: $YAKT_COMMAND_CONFIG)."`

	// serverIsDefault says that the user gave no --server, so that Client may replace it with a better guess.
	serverIsDefault bool
	// serverIsVariable says that Server comes from YAKT_SERVER.
	serverIsVariable bool
	// readOnly says that the command changes nothing.
	readOnly bool
	// fallback gets the packaged controller if a client uses that. It is nil without TrackConnection, and shared by all copies.
	fallback *connection
}

// HTTPClient returns the client for a command that uses the HTTP API. Such a command defaults to the local node, and
// needs a positive --timeout.
func (f Flags) HTTPClient() (*Client, error) {
	if f.Timeout <= 0 {
		return nil, errors.New("--timeout must be positive, such as 30s")
	}
	return f.OrLocal().Client()
}

// Client talks to the controllers of one cluster.
type Client struct {
	// Servers are the addresses of controllers, in the order in which they are tried.
	Servers []string
	// Timeout is the value of --timeout: how long a command waits for a leader.
	Timeout time.Duration
	// TLS secures the connections. It is nil for plain text.
	TLS *ssl.TLS
	// Login has the credentials for SASL. It is nil without SASL.
	Login *sasl.Login
	// Waiting gets one line of text if Describe has to wait for a leader. It may be nil.
	Waiting io.Writer

	// ReadFromLeader has a standby forward reads over HTTP to the active controller.
	ReadFromLeader bool

	// HasConfig says that the user gave a --command-config.
	HasConfig bool
	// configFile is the value of --command-config. It may be empty.
	configFile string
	// controllerAddr is the address of the controller whose credentials this client uses. It is empty if the client
	// has credentials of its own, or none.
	controllerAddr string
	// namedControllers has the entries of bootstrap.controllers in a client's file.
	namedControllers []string
	// tlsFromURL says that only an https:// in the address has turned TLS on.
	tlsFromURL bool
	// connectHint is added to the error of a server that does not answer. It says why that server was tried.
	// It may be empty.
	connectHint string
	// routes is nil unless the client was made from flags. Without it, the client just dials each address.
	routes *routes
}

// Client checks the flags, reads the file of --command-config, and returns a client. It opens no connection, except to
// find out whether the default server of a read-only command answers, or whether that of a change is in the file's cluster.
func (f Flags) Client() (*Client, error) {
	configOrigin := "--command-config"
	if file := strings.TrimSpace(os.Getenv(commandConfigVariable)); file != "" && f.CommandConfig == "" {
		f.CommandConfig = file
		configOrigin = commandConfigVariable
	}

	// In one of Strimzi's pods, the node's own file has the only credentials that its controllers accept.
	if file := config.StrimziFile(os.Environ()); file != "" && f.CommandConfig == "" {
		f.CommandConfig = file
		f = f.OrLocal()
	}

	servers, needsTLS, err := f.parseServers()
	if err != nil {
		return nil, err
	}
	c := &Client{Servers: servers, Timeout: f.Timeout, HasConfig: f.CommandConfig != "", configFile: f.CommandConfig}

	if c.HasConfig {
		if err := c.loadCommandConfig(f.CommandConfig, os.Environ(), os.Stderr); err != nil {
			return nil, fmt.Errorf("%s %s: %w", configOrigin, f.CommandConfig, err)
		}
	}
	if needsTLS {
		if err := c.requireTLS(); err != nil {
			return nil, err
		}
	}

	switch {
	case f.serverIsVariable:
		c.connectHint = serverVariable + " has this address"
	case f.serverIsDefault && c.controllerAddr != "":
		c.Servers = []string{c.controllerAddr}
	case f.serverIsDefault && config.InImage(os.Environ()):
		if err := c.useContainerNode(); err != nil {
			return nil, fmt.Errorf("cannot determine the address of this container's controller; add --server: %w", err)
		}
	case f.serverIsDefault:
		if c.considerPackagedFile(packagedFile, f.readOnly, os.Stderr) && f.fallback != nil {
			*f.fallback = connection{server: c.Servers[0], commandConfig: packagedFile} // A pasted change would not fall back.
		}
	}

	// This comes before the routes, since a detour would lead the file's addresses to the default server.
	if f.serverIsDefault && !f.readOnly {
		if err := c.checkNamedCluster(); err != nil {
			return nil, err
		}
	}
	c.routes = newRoutes(c.Servers)
	return c, nil
}

// Dial opens a connection for Kafka's protocol.
func (c *Client) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if err := c.skipIfStarting(ctx, addr); err != nil {
		return nil, err
	}
	return c.connect(ctx, addr, "")
}

// WithConnection opens a connection for the protocol between controllers, calls use with it, and closes it. Reads
// and writes fail once ctx ends.
func (c *Client) WithConnection(ctx context.Context, addr string, use func(net.Conn) error) error {
	conn, err := c.connect(ctx, addr, wire.LoginMagic)
	if err != nil {
		return c.ExplainRequest(addr, err)
	}
	defer conn.Close()

	// A deadline in the past interrupts the reads and writes that are in progress.
	stopWatching := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stopWatching()

	return c.ExplainRequest(addr, use(conn))
}

// Caller returns this client as the sender of YAKt's own RPCs.
func (c *Client) Caller() peers.Caller { return peers.Caller{Connect: c.WithConnection, Open: c.open} }

// ProbeApache is security.ProbeApache with the TLS and the routes of this client.
func (c *Client) ProbeApache(ctx context.Context, addr string) (bool, error) {
	return security.ProbeApacheWith(ctx, c.open, addr)
}

// Request sends one Kafka request to a controller and returns the response.
func (c *Client) Request(ctx context.Context, addr string, req kmsg.Request) (kmsg.Response, error) {
	resp, err := peers.Request(ctx, c.Dial, addr, clientID, req)
	return resp, c.ExplainRequest(addr, err)
}

// Follow fetches the metadata log of the quorum as an observer, and passes it to log. See wire.Observer.
func (c *Client) Follow(ctx context.Context, log wire.MetadataLog) error {
	if len(c.Servers) == 0 {
		return ErrNoServer
	}

	anyConnected := false
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := c.Dial(ctx, addr)
		anyConnected = anyConnected || err == nil
		return conn, err
	}
	observer := &wire.Observer{Servers: c.Servers, Dial: dial, LeaderTimeout: c.Timeout}
	err := observer.Follow(ctx, log)
	if !anyConnected {
		err = WithServerAdvice(err)
	}

	// The observer joins the errors of a search for the leader. One that stands alone comes from the leader that it has found.
	for cause := err; cause != nil; cause = errors.Unwrap(cause) {
		if unreachable, ok := cause.(*UnreachableError); ok && !security.AuthenticationFailed(unreachable) {
			return fmt.Errorf("%w; %w", unreachable, ErrLeaderUnreachable)
		}
	}
	return c.markForDiagnosis(err) // The error may come from any of the observer's connections, so it cannot be reworded.
}

// connect opens a connection, and logs in if the client uses SASL. See dialer.LogIn for loginPrefix.
func (c *Client) connect(ctx context.Context, addr, loginPrefix string) (net.Conn, error) {
	open := func() (net.Conn, error) { return c.open(ctx, addr) }
	conn, err := dialer.LogIn(ctx, open, c.Login, loginPrefix)
	return conn, c.explain(addr, err)
}
