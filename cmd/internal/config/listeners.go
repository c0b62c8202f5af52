package config

// This file builds the listeners of a node from Kafka's keys (KIP-103), and checks them:
//
//	controller.listener.names        which listeners the node has
//	listeners                        the address on which each listens
//	advertised.listeners             the address of each for other nodes
//	listener.security.protocol.map   whether each has TLS and SASL
//
// The first listener is special. Controllers reach each other by it, it has defaults, and the flags apply to it alone.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/config/source"
	"yakt/controller/plan"
)

// Plaintext is the security protocol without TLS and SASL.
const Plaintext = "PLAINTEXT"

// protocolMapKey is the key that gives each listener its security protocol.
const protocolMapKey = "listener.security.protocol.map"

// Listener is an address at which a node accepts connections, with its own security.
type Listener struct {
	// Addr is the HOST:PORT to listen on. Port 0 selects a free port.
	Addr string
	// Advertise is the HOST:PORT for other nodes. If it is empty, they get the address of the open port.
	Advertise string
	// ListenerName is the name of the listener in upper case, such as CONTROLLER.
	ListenerName string
	// Protocol is the security protocol, one of plan.SecurityProtocols.
	Protocol string
}

// UsesTLS reports whether a security protocol, in upper case, is SSL or SASL_SSL.
func UsesTLS(protocol string) bool { return strings.HasSuffix(protocol, "SSL") }

// Uses reports whether the protocol of a listener includes a kind of security, which is "SSL" or "SASL".
func (l *Listener) Uses(security string) bool {
	return slices.Contains(strings.Split(l.Protocol, "_"), security)
}

// AllListeners returns pointers to the listeners in the settings. Controllers reach each other by the first one.
func (s *Settings) AllListeners() []*Listener {
	all := []*Listener{&s.Listener}
	for i := range s.OtherListeners {
		all = append(all, &s.OtherListeners[i])
	}
	return all
}

// isFirst reports whether an element of AllListeners is the first listener.
func (s *Settings) isFirst(listener *Listener) bool { return listener == &s.Listener }

// loadListeners takes the names and the addresses of the listeners from the properties. It stops at the first key with a
// mistake, because each key builds on the one before.
func (s *Settings) loadListeners() error {
	steps := []struct {
		key  string
		load func(value string) error
	}{
		{"controller.listener.names", s.loadListenerNames},
		{"listeners", s.loadAddrs},
		{"advertised.listeners", s.loadAdvertised},
	}
	for _, step := range steps {
		if err := step.load(s.Properties[step.key]); err != nil {
			s.inputs.badListeners = true
			return fmt.Errorf("%s: %w", step.key, err)
		}
	}
	return nil
}

// loadListenerNames names the first listener, and adds one for each further entry of controller.listener.names.
func (s *Settings) loadListenerNames(value string) error {
	names := SplitList(strings.ToUpper(value))
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return fmt.Errorf("it lists %s twice; remove one entry", name)
		}

		if i == 0 {
			s.ListenerName = name
		} else {
			s.OtherListeners = append(s.OtherListeners, Listener{ListenerName: name})
		}
	}
	return nil
}

// loadAddrs gives each listener its address from the key listeners. Only the first may be missing there, since it has a
// default. An entry that is no controller listener is an error.
func (s *Settings) loadAddrs(value string) error {
	unassigned, err := parseListeners(value)
	if err != nil {
		return err
	}

	for _, listener := range s.AllListeners() {
		addr, found := unassigned[listener.ListenerName]
		switch {
		case found:
			listener.Addr = addr
			delete(unassigned, listener.ListenerName)
		case !s.isFirst(listener):
			return fmt.Errorf("the controller listener %s is missing; add %[1]s://HOST:PORT", listener.ListenerName)
		}
	}

	if len(unassigned) > 0 {
		names := slices.Sorted(maps.Keys(unassigned))
		return fmt.Errorf("%s is not the controller listener %s; remove it, or correct controller.listener.names",
			names[0], s.ListenerName)
	}
	return nil
}

// loadAdvertised gives each listener its address from advertised.listeners. It ignores the listeners of brokers there,
// because nodes may share the file.
func (s *Settings) loadAdvertised(value string) error {
	addrs, err := parseListeners(value)
	if err != nil {
		return err
	}

	for _, listener := range s.AllListeners() {
		listener.Advertise = addrs[listener.ListenerName]
	}
	return nil
}

// parseListeners reads a list such as CONTROLLER://127.0.0.1:5010 into addresses by name. The names are turned into
// upper case, as in Kafka.
func parseListeners(text string) (map[string]string, error) {
	addrs := map[string]string{}
	for _, entry := range SplitList(text) {
		name, addr, found := strings.Cut(entry, "://")
		if !found || name == "" {
			return nil, fmt.Errorf("%q is not NAME://HOST:PORT; write it like CONTROLLER://127.0.0.1:5010", entry)
		}
		if _, _, err := SplitListener(addr); err != nil {
			return nil, err
		}

		name = strings.ToUpper(name)
		if _, repeated := addrs[name]; repeated {
			return nil, fmt.Errorf("the listener %s is listed twice; remove one entry", name)
		}
		addrs[name] = addr
	}
	return addrs, nil
}

// checkListeners returns the problems of all listeners, once the flags are applied and the addresses are derived.
func (s *Settings) checkListeners() (problems []error) {
	var earlierNames []string
	for _, listener := range s.AllListeners() {
		for _, err := range listener.check() {
			if !s.isFirst(listener) {
				err = fmt.Errorf("listener %s: %w", listener.ListenerName, err)
			}
			problems = append(problems, err)
		}

		// The names must differ in more than their case, because the prefixes of keys are in lower case.
		name := strings.ToLower(listener.ListenerName)
		if slices.Contains(earlierNames, name) {
			problems = append(problems, fmt.Errorf("two listeners are named %s; rename one", listener.ListenerName))
		}
		earlierNames = append(earlierNames, name)
	}
	return problems
}

// check returns the problems with the addresses and the name of one listener.
func (l *Listener) check() (problems []error) {
	for _, err := range []error{l.checkAddr(), l.checkAdvertise(), l.checkName()} {
		if err != nil {
			problems = append(problems, err)
		}
	}
	return problems
}

// checkAddr checks the address to listen on. A wildcard needs an advertised address, since nobody can connect to it.
func (l *Listener) checkAddr() error {
	host, _, err := SplitListener(l.Addr)
	if err != nil {
		return fmt.Errorf("-a (listeners): %w", err)
	}
	if isWildcard(host) && l.Advertise == "" {
		return fmt.Errorf("-a (listeners): %q listens on all interfaces; add --advertise HOST:PORT (advertised.listeners)",
			l.Addr)
	}
	return nil
}

// checkAdvertise checks that the advertised address, if there is one, names a host and a port to connect to.
func (l *Listener) checkAdvertise() error {
	if l.Advertise == "" {
		return nil
	}

	host, _, err := SplitAddr(l.Advertise)
	if err != nil {
		return fmt.Errorf("--advertise (advertised.listeners): %w", err)
	}
	if isWildcard(host) {
		return fmt.Errorf("--advertise (advertised.listeners): %q is a wildcard; use an address that brokers can connect to",
			l.Advertise)
	}
	return nil
}

// checkName refuses a name that is empty, or that has a blank or one of the separators in lists of addresses.
func (l *Listener) checkName() error {
	if l.ListenerName == "" || strings.ContainsAny(l.ListenerName, " \t,:/@") {
		return fmt.Errorf("the listener name %q is not valid; use the first name in the brokers' controller.listener.names",
			l.ListenerName)
	}
	return nil
}

// useProtocols gives each listener its security protocol. It stops at the first one for which the map has a mistake.
func (s *Settings) useProtocols() error {
	for _, listener := range s.AllListeners() {
		var err error
		listener.Protocol, err = s.protocolOf(listener.ListenerName)
		if err != nil {
			return fmt.Errorf("listener.security.protocol.map: %w", err)
		}
	}
	return nil
}

// protocolOf returns the security protocol of the listener with this name.
func (s *Settings) protocolOf(listener string) (string, error) {
	protocolMap := s.Properties[protocolMapKey]
	entries := SplitList(protocolMap)

	// Without a map, a name such as SSL is the protocol itself, and any other name means PLAINTEXT.
	if len(entries) == 0 {
		name := strings.ToUpper(listener)
		if isSecurityProtocol(name) {
			return name, nil
		}
		return Plaintext, nil
	}

	for _, entry := range entries {
		if !strings.Contains(entry, ":") {
			return "", fmt.Errorf("%q is not LISTENER:PROTOCOL; write it like CONTROLLER:SSL", entry)
		}
	}

	// A map must have the listener, as in Kafka.
	protocol, mapped := source.ProtocolOf(listener, protocolMap)
	if !mapped {
		return "", fmt.Errorf("the listener %s is missing; add %[1]s:SSL or %[1]s:PLAINTEXT", listener)
	}
	if !isSecurityProtocol(protocol) {
		return "", fmt.Errorf("the listener %s uses %q; map it to %s",
			listener, protocol, strings.Join(plan.SecurityProtocols[:], ", "))
	}
	return protocol, nil
}

func isSecurityProtocol(name string) bool { return slices.Contains(plan.SecurityProtocols[:], name) }

// listenerKeyPrefix begins each key that is for a single listener.
const listenerKeyPrefix = "listener.name."

// PrefixOf returns the prefix of the keys for one listener, such as "listener.name.controller.".
func PrefixOf(listener string) string { return listenerKeyPrefix + strings.ToLower(listener) + "." }

// OfListener returns the properties as one listener sees them. A key with its prefix appears without the prefix, and
// wins over the general key.
func (s *Settings) OfListener(name string) map[string]string {
	prefix := PrefixOf(name)
	properties := map[string]string{}
	for key, value := range s.Properties {
		if generalKey, ok := strings.CutPrefix(key, prefix); ok {
			properties[generalKey] = value
			continue
		}
		if _, overridden := s.Properties[prefix+key]; !overridden {
			properties[key] = value
		}
	}
	return properties
}
