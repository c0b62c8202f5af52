package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire"
)

// quorumFlags are the flags of the commands for the quorum.
type quorumFlags struct {
	Server  string        `default:"127.0.0.1:5010" placeholder:"HOST:PORT" help:"${quorum_server_help}"`
	Timeout time.Duration `default:"30s" help:"Time limit for the command (default: 30s)."`

	clientFlags
}

// clientFlags are the flags of all commands that talk to a running controller.
type clientFlags struct {
	CommandConfig string `placeholder:"FILE" help:"${command_config_help}"`
}

// runWithTimeout runs a command with the time limit of --timeout.
func (f quorumFlags) runWithTimeout(run func(ctx context.Context, stdout io.Writer) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), f.Timeout)
	defer cancel()
	err := run(ctx, os.Stdout)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("no result within %v: %w", f.Timeout, err)
	}
	return err
}

// unreachable adds a hint to the error if there is no connection to the controller of --server.
func (f quorumFlags) unreachable(err error) error {
	var failed *net.OpError
	if errors.As(err, &failed) && failed.Op == "dial" {
		return fmt.Errorf("%w; set --server to a running controller", err)
	}
	return err
}

// dial connects to a controller, as the file of --command-config demands. See
// clientSecurity.connect for first.
func (f clientFlags) dial(ctx context.Context, addr, first string) (net.Conn, error) {
	client, err := f.client()
	if err != nil {
		return nil, err
	}
	return client.connect(ctx, addr, first)
}

func (f clientFlags) client() (clientSecurity, error) {
	if f.CommandConfig == "" {
		return clientSecurity{}, nil
	}
	client, err := loadClient(f.CommandConfig)
	if err != nil {
		return client, fmt.Errorf("--command-config %s: %w", f.CommandConfig, err)
	}
	return client, nil
}

// hint adds the remedy to the error of a plain connection that the controller has closed.
func (f clientFlags) hint(err error) error {
	if f.CommandConfig == "" && wire.HungUp(err) {
		return fmt.Errorf("%w; if the controller uses TLS, add --command-config; "+
			"if it is starting or waits for its quorum, its /readyz says why", err)
	}
	return err
}

// withConnection calls use with a connection between controllers. Reads and writes fail once ctx
// ends.
func (f quorumFlags) withConnection(ctx context.Context, addr string, use func(net.Conn) error) error {
	conn, err := f.dial(ctx, addr, wire.LoginMagic)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	return f.hint(use(conn))
}

// request sends one Kafka request to a controller and returns the response.
func (f quorumFlags) request(ctx context.Context, addr string, req kmsg.Request) (kmsg.Response, error) {
	conn, err := f.dial(ctx, addr, "")
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	resp, err := wire.Ask(ctx, conn, "yakt-quorum", req)
	return resp, f.hint(err)
}

// pause waits before the next attempt. It fails when ctx ends.
func pause(ctx context.Context) error {
	select {
	case <-time.After(100 * time.Millisecond):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
