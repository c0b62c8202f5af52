package client

// This file gives a Client its TLS and SASL. They come from one of two kinds of properties:
//
//   - Those of a client, as Kafka's tools take them with --command-config.
//   - Those of a controller. The command then connects as that controller does, and defaults to its address. In
//     YAKt's image, that also happens without any flag.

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

// protocolKey is the property with which a client chooses between PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL.
const protocolKey = "security.protocol"

// loadCommandConfig reads the properties file of a client or of a controller, and applies it.
func (c *Client) loadCommandConfig(file string, environ []string, warnings io.Writer) error {
	// An error here may only concern a client, such as a JAAS file without a section for one.
	list, clientErr := source.Read(source.Input{File: file, Environ: environ, Client: true})

	properties := config.NewValues(list).Properties()
	if isControllerConfig(properties) {
		// In the image, the KAFKA_* variables complete the file, as they do for the node.
		sources := config.Sources{Environ: environ}
		if config.InImage(environ) {
			sources.Environment = true
		}

		settings, err := config.LoadRunning(config.Flags{Config: file, Sources: sources, BrokersToo: true})
		if err == nil {
			return c.actAsController(settings)
		}
		// A file that is not valid for a controller is read as that of a client.
	}

	if clientErr != nil {
		return clientErr
	}
	return c.applyClientProperties(list, warnings)
}

// isControllerConfig reports whether properties look like those of a controller, and not like those of a client.
func isControllerConfig(properties map[string]string) bool {
	isForClients := properties[protocolKey] != ""
	if roles, ok := properties["process.roles"]; ok {
		// Servers ignore security.protocol, so it is a common stray line in their files. It only counts with a client's login.
		hasClientLogin := isForClients && properties["sasl.mechanism"] != "" && properties["sasl.jaas.config"] != ""
		return strings.Contains(roles, "controller") && !hasClientLogin
	}
	if isForClients {
		return false
	}
	return properties["controller.listener.names"] != "" || properties["listener.security.protocol.map"] != ""
}

// actAsController takes the TLS and the credentials with which a controller connects to the others.
func (c *Client) actAsController(settings config.Settings) error {
	node, err := security.Load(settings)
	if err != nil {
		return err
	}

	c.TLS = node.TLS
	c.Login = node.Login()
	c.controllerAddr = config.Reachable(advertisedAddr(settings))
	return nil
}

// useContainerNode finds the node of this container by its file and its variables, and makes it the first server.
// Without a --command-config, the client also takes that node's credentials.
func (c *Client) useContainerNode() error {
	settings, err := config.LoadRunning(config.Flags{Sources: config.Sources{Environment: true}, BrokersToo: true})
	if err != nil {
		return err
	}
	if !c.HasConfig {
		if err := c.actAsController(settings); err != nil {
			return err
		}
	}

	addr := settings.Addr
	if c.TLS != nil {
		addr = advertisedAddr(settings) // The node's certificate is for that name.
	}

	// The node's flags cannot be seen from here. Unless its properties decide the address, a flag may have given it
	// the usual one, so that stays in the list as the second choice.
	propertiesDecideAddr := settings.Properties["listeners"] != "" || settings.Beside != nil
	if propertiesDecideAddr {
		c.Servers = nil
	}
	c.Servers = append([]string{config.Reachable(addr)}, c.Servers...)
	return nil
}

// advertisedAddr returns the address that a node advertises, which defaults to the one on which it listens.
func advertisedAddr(settings config.Settings) string {
	return cmp.Or(settings.Advertise, settings.Addr)
}

// applyClientProperties checks the properties of a client, and sets up SASL and TLS from them. Its error has no
// secret from a config provider.
func (c *Client) applyClientProperties(list *source.List, warnings io.Writer) error {
	values := config.NewValues(list)
	properties := values.Properties()

	unused, keysErr := removeUnusedKeys(properties)
	referencesErr := list.Check(unused)
	err := errors.Join(referencesErr, keysErr)
	if err == nil {
		err = c.setUpSecurity(properties, values.InUTF8())
	}

	for _, warning := range values.Warnings {
		fmt.Fprintln(warnings, "warning:", warning)
	}
	return values.Mask(err)
}

// removeUnusedKeys deletes the keys that the security protocol does not need from properties, and returns them. Its
// error lists the mistakes in the others.
func removeUnusedKeys(properties map[string]string) (unused []string, err error) {
	protocol := strings.ToUpper(properties[protocolKey])
	if protocol != "" && !slices.Contains(plan.SecurityProtocols[:], protocol) {
		return nil, fmt.Errorf("%s=%s does not exist; use SASL_SSL, SSL or PLAINTEXT", protocolKey, protocol)
	}

	var problems []error
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		keep, err := checkClientKey(key, properties[key], protocol)
		if err != nil {
			problems = append(problems, err)
		}
		if !keep {
			unused = append(unused, key)
			delete(properties, key)
		}
	}
	return unused, errors.Join(problems...)
}

// checkClientKey decides whether a key of a client matters under a security protocol, and whether it is a mistake.
// The protocol is empty if the file names none.
func checkClientKey(key, value, protocol string) (keep bool, err error) {
	family, _, _ := strings.Cut(key, ".")
	switch {
	case key == protocolKey:
		return true, nil

	// The file may serve Kafka's tools too, which have many more keys. A likely typo in a key for security is not
	// dropped here, so that the checks below can refuse it.
	case protocol != "" && !isSecurityKey(key) && !config.Misspelt(key):
		return false, nil

	case family == "sasl" && usesSASL(protocol):
		if _, err := sasl.Check(key, value); err != nil {
			return true, fmt.Errorf("%s: %w", key, err)
		}
		return true, nil

	case family == "ssl" && config.UsesTLS(protocol):
		return true, nil // Package ssl checks it when it loads the stores.

	case strings.Contains(key, ".sasl.oauthbearer.allowed."):
		return true, nil

	// A file with such a key must name its protocol. Otherwise a user who wants a secure connection, and forgets
	// that line, would get a plain one.
	case protocol == "" && value != "" && asksForSecurity(key):
		return true, fmt.Errorf("%s has no effect; add %s=SSL, SASL_SSL, SASL_PLAINTEXT or PLAINTEXT", key, protocolKey)
	}
	return false, nil
}

// usesSASL reports whether a security protocol, in upper case, is SASL_PLAINTEXT or SASL_SSL.
func usesSASL(protocol string) bool { return strings.HasPrefix(protocol, "SASL_") }

// isSecurityKey reports whether package ssl or package sasl knows a key.
func isSecurityKey(key string) bool {
	_, tlsErr := ssl.Check(key)
	_, saslErr := sasl.Check(key, "")
	return tlsErr == nil || saslErr == nil
}

// asksForSecurity reports whether a key names credentials or a store, or may be a misspelt security.protocol.
func asksForSecurity(key string) bool {
	prefixes := []string{"security.", "sasl.mechanism", "sasl.jaas.", "ssl.keystore.", "ssl.truststore."}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// setUpSecurity sets Login and TLS, as far as the security protocol needs them. It may delete keys from properties.
//
// Kafka reads a file as ISO 8859-1, so a secret outside ASCII has a second reading as UTF-8, and either may be the
// right one. inUTF8 is a copy of the properties with that reading of the secrets.
func (c *Client) setUpSecurity(properties, inUTF8 map[string]string) (err error) {
	protocol := strings.ToUpper(properties[protocolKey])

	if usesSASL(protocol) {
		c.Login, err = newLogin(properties, inUTF8)
		if err != nil {
			return err
		}
	}

	if config.UsesTLS(protocol) {
		maps.DeleteFunc(properties, func(key, _ string) bool { return !strings.HasPrefix(key, "ssl.") })
		c.TLS, err = security.NewTLS(properties, inUTF8, ssl.Client)
	}
	return err
}

// newLogin returns the credentials in each reading that is valid, Kafka's first. If neither is, the error is that of
// Kafka's reading.
func newLogin(properties, inUTF8 map[string]string) (*security.Login, error) {
	var readings []sasl.Login
	kafkaReading, kafkaErr := sasl.NewLogin(properties)
	if kafkaErr == nil {
		readings = append(readings, kafkaReading)
	}

	if saslKeysDiffer(properties, inUTF8) {
		if utf8Reading, err := sasl.NewLogin(inUTF8); err == nil {
			readings = append(readings, utf8Reading)
		}
	}

	if len(readings) == 0 {
		return nil, fmt.Errorf("authentication with sasl.mechanism=%s: %w", properties["sasl.mechanism"], kafkaErr)
	}
	return security.NewLogin(readings...), nil
}

// saslKeysDiffer reports whether any sasl.* key of properties has another value in inUTF8.
func saslKeysDiffer(properties, inUTF8 map[string]string) bool {
	for key, value := range properties {
		if strings.HasPrefix(key, "sasl.") && value != inUTF8[key] {
			return true
		}
	}
	return false
}
