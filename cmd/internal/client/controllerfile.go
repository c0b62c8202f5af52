package client

import (
	"cmp"
	"net"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/security"
)

// isControllers reports whether these keys are those of a controller, and not of a client.
func isControllers(keys map[string]string) bool {
	roles, hasRoles := keys["process.roles"]
	return keys[protocolKey] == "" && (strings.Contains(roles, "controller") ||
		!hasRoles && keys["controller.listener.names"]+keys["listener.security.protocol.map"] != "")
}

// actAs takes the TLS and the credentials with which a controller connects to the others.
func (c *Client) actAs(s config.Settings) error {
	node, err := security.Load(s)
	if err != nil {
		return err
	}
	c.TLS, c.Login, c.own = node.TLS, node.Login(), cmp.Or(s.Advertise, s.Addr)
	if host, port, _ := net.SplitHostPort(c.own); host == "" || net.ParseIP(host).IsUnspecified() {
		c.own = net.JoinHostPort("127.0.0.1", port)
	}
	return nil
}
