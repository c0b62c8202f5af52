// Package client connects commands to running controllers, which may be Apache's or YAKt's. All
// such commands have the same Flags. A Client sends single requests and describes the quorum.
// ask.go has how it tries each server, and how it waits for a leader.
//
// BrokerClient is the client with which a controller asks brokers.
package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// Flags are the flags of every command that talks to a cluster. A command can explain --server
// in its own words with the kong variable server_help.
type Flags struct {
	Server        string        `aliases:"from" placeholder:"HOST:PORT,…" help:"${server_help}"`
	Timeout       time.Duration `default:"30s" help:"Fail after this time without a leader (default: 30s)."`
	CommandConfig string        `placeholder:"FILE" help:"Properties file for TLS and SASL, as for Kafka's tools."`

	local bool // Server is the default
}

// OrLocal returns flags whose server defaults to the controller whose own file is the
// --command-config, to the node of this container, or to a node that runs here without flags.
func (f Flags) OrLocal() Flags {
	f.local = f.local || f.Server == ""
	f.Server = cmp.Or(f.Server, config.Default().Addr)
	return f
}

// HTTPClient is OrLocal().Client() for a command that asks the HTTP API, and waits for --timeout.
func (f Flags) HTTPClient() (*Client, error) {
	if f.Timeout <= 0 {
		return nil, errors.New("--timeout must be positive, such as 30s")
	}
	return f.OrLocal().Client()
}

// Client talks to the controllers of one cluster.
type Client struct {
	Servers []string
	Timeout time.Duration
	TLS     *ssl.TLS        // nil: plain text
	Login   *security.Login // nil: no SASL
	Waiting io.Writer       // gets a line if Describe has to wait; may be nil

	HasConfig bool   // there is a --command-config
	own       string // the address in a controller's own file
}

// Client checks the flags and reads the file of --command-config.
func (f Flags) Client() (*Client, error) {
	c := &Client{Servers: config.List(f.Server), Timeout: f.Timeout, HasConfig: f.CommandConfig != ""}
	if f.Server != "" && len(c.Servers) == 0 { // such as "$A,$B" in a script that sets neither
		return nil, ErrNoServer
	}
	for _, addr := range c.Servers {
		if _, _, err := config.SplitAddr(addr); err != nil {
			return nil, fmt.Errorf("--server: %w", err)
		}
	}
	if c.HasConfig {
		if err := c.load(f.CommandConfig, os.Environ(), os.Stderr); err != nil {
			return nil, fmt.Errorf("--command-config %s: %w", f.CommandConfig, err)
		}
	}
	if f.local && c.own != "" {
		c.Servers = []string{c.own}
	} else if f.local && config.InImage(os.Environ()) {
		if err := c.useContainer(); err != nil {
			return nil, fmt.Errorf("cannot find the node of this container; add --server: %w", err)
		}
	}
	return c, nil
}

// hint adds the remedy to the error of a plain connection that the controller has closed.
func (c *Client) hint(err error) error {
	if !c.HasConfig && wire.HungUp(err) {
		return fmt.Errorf("%w; if the controller uses TLS, add --command-config; "+
			"if it is starting or waits for its quorum, its /readyz or `yakt migrate status` says why", err)
	}
	return err
}

// Dial opens a connection for Kafka's protocol.
func (c *Client) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return c.connect(ctx, addr, "")
}

// WithConnection calls use with a connection for the protocol between controllers. Reads and writes
// fail once ctx ends.
func (c *Client) WithConnection(ctx context.Context, addr string, use func(net.Conn) error) error {
	conn, err := c.connect(ctx, addr, wire.LoginMagic)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	return c.hint(use(conn))
}

// Caller returns this client as the sender of questions.
func (c *Client) Caller() peers.Caller { return peers.Caller{Connect: c.WithConnection, TLS: c.TLS} }

// Request sends one Kafka request to a controller and returns the response.
func (c *Client) Request(ctx context.Context, addr string, req kmsg.Request) (kmsg.Response, error) {
	resp, err := peers.Request(ctx, c.Dial, addr, "yakt-quorum", req)
	return resp, c.hint(err)
}

// connect opens a connection to a controller. Before a login, it sends the bytes of first, which a
// connection for another protocol than Kafka's needs.
func (c *Client) connect(ctx context.Context, addr, first string) (net.Conn, error) {
	if c.Login == nil {
		return security.Connect(ctx, addr, c.TLS)
	}
	return c.Login.Dial(func(login sasl.Login) (net.Conn, error) {
		conn, err := security.Connect(ctx, addr, c.TLS)
		if err != nil {
			return nil, err
		}
		if _, err = conn.Write([]byte(first)); err == nil {
			err = wire.LogIn(ctx, conn, "yakt", login)
		}
		if err != nil {
			conn.Close()
			return nil, security.DialError(conn, err)
		}
		return conn, nil
	})
}

// Follow passes the log of the quorum to log. See wire.Observer.
func (c *Client) Follow(ctx context.Context, log wire.MetadataLog) error {
	if len(c.Servers) == 0 {
		return ErrNoServer
	}
	return c.hint((&wire.Observer{Servers: c.Servers, Dial: c.Dial, Patience: c.Timeout}).Follow(ctx, log))
}
