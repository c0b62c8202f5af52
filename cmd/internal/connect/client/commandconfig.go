package client

// This file gives a Client its TLS and SASL. They come from one of two kinds of properties:
//
//   - Those of a client, as Kafka's tools take them with --command-config.
//   - Those of a controller. The command then connects as that controller does, and defaults to its address. In
//     YAKt's image, that also happens without any flag.

import (
	"cmp"
	"errors"
	"io"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/security"
)

// commandConfigVariable stands in for --command-config.
const commandConfigVariable = "YAKT_COMMAND_CONFIG"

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
		if errors.Is(err, source.ErrJavaOption) {
			return err
		}
		// A file that is not valid for a controller is read as that of a client.
	}

	if clientErr != nil {
		return clientErr
	}
	c.namedControllers = config.SplitList(properties[bootstrapControllersKey])
	d, err := dialer.FromProperties(list, warnings)
	c.TLS, c.Login = d.TLS, d.Login
	return err
}

// isControllerConfig reports whether properties look like those of a controller, and not like those of a client.
func isControllerConfig(properties map[string]string) bool {
	isForClients := properties[dialer.ProtocolKey] != ""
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

	c.controllerAddr = config.Reachable(advertisedAddr(settings))
	c.TLS, c.Login, err = node.ForCommands()
	return err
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
