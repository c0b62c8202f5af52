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
	c.TLS, c.Login, c.own = node.TLS, node.Login(), reachable(cmp.Or(s.Advertise, s.Addr))
	return nil
}

// useContainer finds the node of this container by its file and its variables. Without a
// --command-config, the client also acts as that node.
func (c *Client) useContainer() error {
	s, err := config.LoadRunning(config.Flags{Sources: config.Sources{Environment: true}})
	if err == nil && !c.HasConfig {
		err = c.actAs(s)
	}
	if err != nil {
		return err
	}
	addr := s.Addr
	if c.TLS != nil { // the certificate is for the advertised name
		addr = cmp.Or(s.Advertise, addr)
	}
	if s.Properties["listeners"] != "" { // otherwise a flag may have given the node the usual address
		c.Servers = nil
	}
	c.Servers = append([]string{reachable(addr)}, c.Servers...)
	return nil
}

// reachable turns an address of all interfaces into one to connect to.
func reachable(addr string) string {
	if host, port, _ := net.SplitHostPort(addr); host == "" || net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return addr
}
