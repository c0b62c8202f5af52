package client

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/cmd/internal/security"
	"yakt/controller/plan"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// load reads a file that Kafka's tools take as --command-config, or that of a controller.
func (c *Client) load(file string, environ []string, warnings io.Writer) error {
	list, err := source.Read(source.Input{File: file, Environ: environ, Client: true})
	if err != nil {
		return err
	}
	if isControllers(config.NewValues(list).Properties()) {
		flags := config.Flags{Config: file, Sources: config.Sources{Environ: environ}, BrokersToo: true}
		if config.InImage(environ) { // the variables complete the file, as for the node
			flags.Environment = true
		}
		if s, err := config.LoadRunning(flags); err == nil {
			return c.actAs(s)
		}
	}
	return c.use(list, warnings)
}

// use applies the properties of a client.
func (c *Client) use(list *source.List, warnings io.Writer) error {
	values := config.NewValues(list)
	keys := values.Properties()
	unused, err := removeUnused(keys)
	if err = errors.Join(list.Check(unused), err); err == nil {
		err = c.secure(keys, values.InUTF8())
	}
	for _, warning := range values.Warnings {
		fmt.Fprintln(warnings, "warning:", warning)
	}
	return values.Mask(err)
}

const protocolKey = "security.protocol"

// removeUnused removes and returns the keys that the security protocol does not need. A file with
// such keys must name its protocol, so that a key for a secure connection never leads to a plain one
// by mistake.
func removeUnused(keys map[string]string) (unused []string, err error) {
	protocol := strings.ToUpper(keys[protocolKey])
	if protocol != "" && !slices.Contains(plan.SecurityProtocols[:], protocol) {
		return nil, fmt.Errorf("%s=%s does not exist; use SASL_SSL, SSL or PLAINTEXT", protocolKey, protocol)
	}
	var problems []error
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		kind, _, _ := strings.Cut(key, ".")
		switch {
		case key == protocolKey:
		case protocol != "" && isUnknown(key) && !config.Misspelt(key):
			unused = append(unused, key)
			delete(keys, key)
		case kind == "sasl" && strings.HasPrefix(protocol, "SASL_"):
			if _, err := sasl.Check(key, keys[key]); err != nil {
				problems = append(problems, fmt.Errorf("%s: %w", key, err))
			}
		case kind == "ssl" && strings.HasSuffix(protocol, "SSL"), strings.Contains(key, ".sasl.oauthbearer.allowed."):
		case protocol == "" && keys[key] != "" && asksForSecurity(key):
			problems = append(problems, fmt.Errorf("%s has no effect; add %s=SSL, SASL_SSL, SASL_PLAINTEXT or PLAINTEXT",
				key, protocolKey))
		default:
			unused = append(unused, key)
			delete(keys, key)
		}
	}
	return unused, errors.Join(problems...)
}

// isUnknown reports whether a key is neither one of TLS nor one of SASL.
func isUnknown(key string) bool {
	_, notTLS := ssl.Check(key)
	_, notSASL := sasl.Check(key, "")
	return notTLS != nil && notSASL != nil
}

// asksForSecurity reports whether a key names credentials or a store, or is a misspelt protocol.
func asksForSecurity(key string) bool {
	return slices.ContainsFunc([]string{"security.", "sasl.mechanism", "sasl.jaas.", "ssl.keystore.",
		"ssl.truststore."},
		func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// secure sets up SASL and TLS. other has the second reading of the secrets.
func (c *Client) secure(keys, other map[string]string) (err error) {
	protocol := strings.ToUpper(keys[protocolKey])
	if strings.HasPrefix(protocol, "SASL_") {
		login, err := sasl.NewLogin(keys)
		readings := []sasl.Login{login}
		if err != nil {
			readings = nil
		}
		differs := func(key string) bool { return strings.HasPrefix(key, "sasl.") && keys[key] != other[key] }
		if slices.ContainsFunc(slices.Collect(maps.Keys(keys)), differs) {
			if second, err := sasl.NewLogin(other); err == nil {
				readings = append(readings, second)
			}
		}
		if readings == nil {
			return fmt.Errorf("authentication with sasl.mechanism=%s: %w", keys["sasl.mechanism"], err)
		}
		c.Login = security.NewLogin(readings...)
	}
	if strings.HasSuffix(protocol, "SSL") {
		maps.DeleteFunc(keys, func(key, _ string) bool { return !strings.HasPrefix(key, "ssl.") })
		c.TLS, err = security.NewTLS(keys, other, ssl.Client)
	}
	return err
}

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
	c.TLS, c.Login, c.own = node.TLS, node.Login(), config.Reachable(cmp.Or(s.Advertise, s.Addr))
	return nil
}

// useContainer finds the node of this container by its file and its variables. Without a
// --command-config, the client also acts as that node.
func (c *Client) useContainer() error {
	s, err := config.LoadRunning(config.Flags{Sources: config.Sources{Environment: true}, BrokersToo: true})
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
	if s.Properties["listeners"] != "" || s.Beside != nil { // otherwise a flag may have given the node the usual address
		c.Servers = nil
	}
	c.Servers = append([]string{config.Reachable(addr)}, c.Servers...)
	return nil
}
