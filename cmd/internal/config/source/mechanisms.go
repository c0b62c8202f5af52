package source

// This file finds out which security protocols and SASL mechanisms the properties use. KAFKA_OPTS applies only to
// those. Nothing is validated here; package config does that later.

import (
	"cmp"
	"strings"

	"yakt/controller/configs"
	"yakt/wire/sasl"
)

// mechanismUse is a SASL mechanism that one listener offers, or the one with which a client logs in.
type mechanismUse struct {
	// listener is the name of the listener in lower case. It is empty for a client.
	listener string
	// mechanism is the name of the mechanism, such as PLAIN.
	mechanism string
}

func (u mechanismUse) isClient() bool { return u.listener == "" }

// keys returns the forms in which a key can apply to this use. An earlier form wins over a later one.
func (u mechanismUse) keys(key string) []string {
	if u.isClient() {
		return []string{key}
	}

	listenerPrefix := "listener.name." + u.listener + "."
	mechanismPrefix := strings.ToLower(u.mechanism) + "."
	return []string{
		listenerPrefix + mechanismPrefix + key,
		mechanismPrefix + key,
		listenerPrefix + key,
		key,
	}
}

// lookUp returns the value of a key for this use: that of the first of its forms that is not empty.
func (u mechanismUse) lookUp(l *List, key string) (Value, bool) {
	for _, form := range u.keys(key) {
		if v := l.values[form]; v.Text != "" {
			return v, true
		}
	}
	return Value{}, false
}

// listenerProtocol is a controller listener with its security protocol.
type listenerProtocol struct {
	// listener is the name in lower case. It is empty for a client.
	listener string
	// protocol is the name in upper case, such as SASL_SSL.
	protocol string
}

// protocols returns the security protocol of each controller listener, or the one of a client.
func (l *List) protocols(in Input) []listenerProtocol {
	if in.Client {
		return []listenerProtocol{{protocol: strings.ToUpper(l.text("security.protocol"))}}
	}

	names := cmp.Or(l.text("controller.listener.names"), "controller")
	listeners := splitList(strings.ToLower(names))
	if in.Listener != "" && len(listeners) > 0 {
		listeners[0] = strings.ToLower(in.Listener)
	}

	var all []listenerProtocol
	for _, listener := range listeners {
		protocol, mapped := ProtocolOf(listener, l.text("listener.security.protocol.map"))
		if !mapped {
			protocol = strings.ToUpper(listener) // A listener with a name such as SASL_SSL needs no entry.
		}
		all = append(all, listenerProtocol{listener: listener, protocol: protocol})
	}
	return all
}

// ProtocolOf looks a listener up in a listener.security.protocol.map, which has entries of the form NAME:PROTOCOL. If
// several have its name, the last one counts.
func ProtocolOf(listener, protocolMap string) (protocol string, mapped bool) {
	for _, entry := range splitList(protocolMap) {
		name, value, _ := strings.Cut(entry, ":")
		if strings.EqualFold(configs.Trim(name), listener) {
			protocol = strings.ToUpper(configs.Trim(value))
			mapped = true
		}
	}
	return protocol, mapped
}

// mechanismsInUse returns the uses of SASL that may need a login module. For a server, those are PLAIN and OAUTHBEARER.
// SCRAM needs none there, because its users are in the metadata.
func (l *List) mechanismsInUse(in Input) []mechanismUse {
	var uses []mechanismUse
	for _, p := range l.protocols(in) {
		if p.protocol != "SASL_SSL" && p.protocol != "SASL_PLAINTEXT" {
			continue
		}
		if in.Client {
			return []mechanismUse{{mechanism: l.text("sasl.mechanism")}}
		}

		for _, mechanism := range l.enabledMechanisms(p.listener) {
			if mechanism == sasl.Plain || mechanism == sasl.OAuthBearer {
				uses = append(uses, mechanismUse{listener: p.listener, mechanism: mechanism})
			}
		}
	}
	return uses
}

// enabledMechanisms returns the SASL mechanisms of a listener. The key with its prefix wins over the general one.
func (l *List) enabledMechanisms(listener string) []string {
	const key = "sasl.enabled.mechanisms"
	list := l.text("listener.name." + listener + "." + key)
	if list == "" {
		list = l.text(key)
	}
	return splitList(list)
}
