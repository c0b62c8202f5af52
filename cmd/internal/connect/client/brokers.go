package client

// This file opens a command's connections to brokers, with the same TLS and login as those to controllers.

import (
	"context"
	"errors"
	"net"

	"yakt/cmd/internal/connect/dialer"
)

// BrokerProtocol returns the security protocol of DialBroker, such as SASL_SSL. It refuses the login of a controller,
// because a broker that learned that password could vote in the quorum.
func (c *Client) BrokerProtocol() (string, error) {
	switch {
	case c.Login == nil:
		return c.transport(), nil
	case c.controllerAddr != "":
		return "", errors.New("this command asks the brokers, which never get the password of a controller; " +
			"set --command-config to the file of a client")
	}
	return "SASL_" + c.transport(), nil
}

// DialBroker opens a connection for Kafka's protocol. It takes no detour, since controllers relay nothing to brokers.
func (c *Client) DialBroker(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := dialer.Dialer{TLS: c.TLS, Login: c.Login}.Dial(ctx, addr)
	return conn, c.explain(addr, err)
}
