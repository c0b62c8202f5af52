package client

// This file explains why a server has closed a connection without a response. Kafka's protocol gives no reason.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"yakt/wire"
)

// ErrShadow marks the error of a command that needs a controller, and was given the address of a shadow.
var ErrShadow = errors.New("set --server to a controller")

// explainHangUp adds the likely causes to an error if the server has closed the connection. It returns any other error,
// and nil, unchanged.
func (c *Client) explainHangUp(addr string, err error) error {
	if !wire.HungUp(err) {
		return err
	}
	if !c.HasConfig {
		err = fmt.Errorf("%w; if the controller uses TLS or SASL, add --command-config; "+
			"if it is starting or waits for its quorum, its /readyz or `yakt migrate status` says why", err)
	}

	// With several servers, a diagnosis of this one would hide the errors of the others.
	if !slices.Equal(c.Servers, []string{addr}) {
		return err
	}
	return hangUpError{error: err, addr: addr, withoutLogin: &Client{TLS: c.TLS}}
}

// hangUpError is the error of a client whose only server has closed the connection.
type hangUpError struct {
	error
	addr         string
	withoutLogin *Client
}

func (e hangUpError) Unwrap() error { return e.error }

// Diagnose returns ErrShadow if the server is a shadow, which closes all connections except those for HTTP. It returns
// nil for any other server. cli.Execute calls it.
func (e hangUpError) Diagnose(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readinessTimeout)
	defer cancel()

	body, err := e.withoutLogin.Get(ctx, e.addr, "/v1/shadow", nil)
	if err != nil {
		return nil
	}
	body.Close()
	return fmt.Errorf("%s is a shadow (`yakt shadow`), which does not serve Kafka's protocol; %w", e.addr, ErrShadow)
}
