package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/config/source"
	"yakt/controller/plan"
)

// Listener is an address at which a node accepts connections, with its own security.
type Listener struct {
	Addr         string // HOST:PORT; port 0 selects a free port
	Advertise    string // the address for other nodes; empty: the address of the open port
	ListenerName string
	Protocol     string // one of plan.SecurityProtocols
}

// loadListeners takes the names and the addresses of the listeners from the properties file.
func (s *Settings) loadListeners() error {
	for _, step := range []struct {
		key  string
		load func(value string) error
	}{
		{"controller.listener.names", s.loadListenerNames},
		{"listeners", s.loadAddrs},
		{"advertised.listeners", s.loadAdvertised},
	} {
		if err := step.load(s.Properties[step.key]); err != nil {
			s.badListeners = true
			return fmt.Errorf("%s: %w", step.key, err)
		}
	}
	return nil
}

// AllListeners returns the listeners. Controllers reach each other by the first one.
func (s *Settings) AllListeners() []*Listener {
	all := []*Listener{&s.Listener}
	for i := range s.OtherListeners {
		all = append(all, &s.OtherListeners[i])
	}
	return all
}

func (s *Settings) loadListenerNames(value string) error {
	names := SplitList(strings.ToUpper(value))
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return fmt.Errorf("it lists %s twice; remove one entry", name)
		}
		if i == 0 {
			s.ListenerName = name
			continue
		}
		s.OtherListeners = append(s.OtherListeners, Listener{ListenerName: name})
	}
	return nil
}

func (s *Settings) loadAddrs(value string) error {
	addrs, err := parseListeners(value)
	if err != nil {
		return err
	}
	for _, l := range s.AllListeners() {
		if addr, found := addrs[l.ListenerName]; found {
			l.Addr = addr
		} else if l != &s.Listener {
			return fmt.Errorf("the controller listener %s is missing; add %[1]s://HOST:PORT", l.ListenerName)
		}
		delete(addrs, l.ListenerName)
	}
	for _, name := range slices.Sorted(maps.Keys(addrs)) {
		return fmt.Errorf("%s is not the controller listener %s; remove it, or correct controller.listener.names",
			name, s.ListenerName)
	}
	return nil
}

// loadAdvertised ignores the listeners of brokers, because nodes may share the file.
func (s *Settings) loadAdvertised(value string) error {
	addrs, err := parseListeners(value)
	if err != nil {
		return err
	}
	for _, l := range s.AllListeners() {
		l.Advertise = addrs[l.ListenerName]
	}
	return nil
}

// parseListeners reads a list such as CONTROLLER://127.0.0.1:5010 into addresses by name.
func parseListeners(text string) (map[string]string, error) {
	addrs := map[string]string{}
	for _, entry := range SplitList(text) {
		name, addr, found := strings.Cut(entry, "://")
		name = strings.ToUpper(name) // as in Kafka
		if !found || name == "" {
			return nil, fmt.Errorf("%q is not NAME://HOST:PORT; write it like CONTROLLER://127.0.0.1:5010", entry)
		}
		if _, _, err := SplitListener(addr); err != nil {
			return nil, err
		}
		if _, repeated := addrs[name]; repeated {
			return nil, fmt.Errorf("the listener %s is listed twice; remove one entry", name)
		}
		addrs[name] = addr
	}
	return addrs, nil
}

// checkListeners returns the problems of all listeners. Their names must differ without regard to
// case, because the prefixes of keys are in lower case.
func (s *Settings) checkListeners() (problems []error) {
	var names []string
	for _, l := range s.AllListeners() {
		for _, err := range l.check() {
			if l != &s.Listener {
				err = fmt.Errorf("listener %s: %w", l.ListenerName, err)
			}
			problems = append(problems, err)
		}
		name := strings.ToLower(l.ListenerName)
		if slices.Contains(names, name) {
			problems = append(problems, fmt.Errorf("two listeners are named %s; rename one", l.ListenerName))
		}
		names = append(names, name)
	}
	return problems
}

func (l *Listener) check() (problems []error) {
	fail := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	host, _, err := SplitListener(l.Addr)
	if err != nil {
		fail("-a (listeners): %w", err)
	} else if l.Advertise == "" && isWildcard(host) {
		fail("-a (listeners): %q listens on all interfaces; add --advertise HOST:PORT (advertised.listeners)", l.Addr)
	}
	if l.Advertise != "" {
		host, _, err := SplitAddr(l.Advertise)
		if err != nil {
			fail("--advertise (advertised.listeners): %w", err)
		} else if isWildcard(host) {
			fail("--advertise (advertised.listeners): %q is a wildcard; use an address that brokers can connect to",
				l.Advertise)
		}
	}
	if l.ListenerName == "" || strings.ContainsAny(l.ListenerName, " \t,:/@") {
		fail("the listener name %q is not valid; use the first name in the brokers' controller.listener.names",
			l.ListenerName)
	}
	return problems
}

// Plaintext is the security protocol without TLS and SASL.
const Plaintext = "PLAINTEXT"

// useProtocols gives each listener its security protocol.
func (s *Settings) useProtocols() (err error) {
	for _, l := range s.AllListeners() {
		if l.Protocol, err = s.protocol(l.ListenerName); err != nil {
			return fmt.Errorf("listener.security.protocol.map: %w", err)
		}
	}
	return nil
}

// Uses reports whether the protocol of a listener includes SSL or SASL.
func (l *Listener) Uses(security string) bool {
	return slices.Contains(strings.Split(l.Protocol, "_"), security)
}

// PrefixOf returns the prefix of the keys for one listener.
func PrefixOf(listener string) string { return "listener.name." + strings.ToLower(listener) + "." }

// OfListener returns the keys for a listener, without its prefix. Those with the prefix win.
func (s *Settings) OfListener(name string) map[string]string {
	prefix := PrefixOf(name)
	keys := map[string]string{}
	for key, value := range s.Properties {
		if own, ok := strings.CutPrefix(key, prefix); ok {
			keys[own] = value
		} else if _, ok := s.Properties[prefix+key]; !ok {
			keys[key] = value
		}
	}
	return keys
}

// protocol returns the security protocol of a listener. Without a map, a name such as SSL is the
// protocol itself, and any other name means PLAINTEXT. A map must have the listener, as in Kafka.
func (s *Settings) protocol(listener string) (string, error) {
	protocolMap := s.Properties["listener.security.protocol.map"]
	entries := SplitList(protocolMap)
	for _, entry := range entries {
		if !strings.Contains(entry, ":") {
			return "", fmt.Errorf("%q is not LISTENER:PROTOCOL; write it like CONTROLLER:SSL", entry)
		}
	}
	protocol, mapped := source.ProtocolOf(listener, protocolMap)
	switch name := strings.ToUpper(listener); {
	case len(entries) == 0 && slices.Contains(plan.SecurityProtocols[:], name):
		return name, nil
	case len(entries) == 0:
		return Plaintext, nil
	case !mapped:
		return "", fmt.Errorf("the listener %s is missing; add %[1]s:SSL or %[1]s:PLAINTEXT", listener)
	case !slices.Contains(plan.SecurityProtocols[:], protocol):
		return "", fmt.Errorf("the listener %s uses %q; map it to %s",
			listener, protocol, strings.Join(plan.SecurityProtocols[:], ", "))
	}
	return protocol, nil
}
