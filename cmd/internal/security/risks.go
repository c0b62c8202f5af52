package security

import (
	"slices"

	"yakt/cmd/internal/config"
	"yakt/wire/sasl"
)

// A Risk is a setting that lets unauthenticated clients in. Each start logs it.
type Risk struct{ Warning, Advice string }

// OnLoopback reports whether the settings let only this machine reach a listener.
func (l *Listener) OnLoopback() bool { return config.OnLoopback(l.Addr) }

// Risks returns the risks of a node. local reports whether only this machine reaches a listener.
func (n *Node) Risks(local func(*Listener) bool) (found []Risk) {
	s := n.settings
	authenticates := n.Authenticates()
	switch {
	case n.plaintext:
		found = append(found, Risk{"plain text accepted beside TLS; any host can join the quorum",
			"remove " + config.PlaintextKey + " once all brokers and controllers use TLS"})
	case authenticates:
	case n.TLS != nil:
		found = append(found, Risk{"clients need no certificate; any of them can join the quorum",
			"set ssl.client.auth=required and ssl.truststore.location"})
	case !local(n.Listener):
		found = append(found, Risk{"no authentication; any host can join the quorum",
			"set listener.security.protocol.map=" + s.ListenerName + ":SSL and ssl.client.auth=required"})
	}
	for _, l := range n.Others {
		if !l.Authenticates() && !local(l) {
			found = append(found, Risk{"listener " + l.ListenerName + " without authentication; any host can use it",
				"set listener.security.protocol.map=" + l.ListenerName + ":SSL and ssl.client.auth=required"})
		}
	}
	for _, l := range n.All() {
		if l.TLS != nil {
			for _, warning := range l.TLS.Warnings() {
				found = append(found, Risk{warning, "correct the settings of the listener " + l.ListenerName})
			}
		}
		if !l.Uses("SSL") && l.Uses("SASL") && slices.Contains(l.SASL.Mechanisms(), sasl.Plain) &&
			s.CleartextPlain() && !local(l) {
			found = append(found, Risk{"PLAIN without TLS; whoever reads the network learns the passwords",
				"set listener.security.protocol.map=" + l.ListenerName + ":SASL_SSL"})
		}
		if !l.Uses("SSL") && l.Uses("SASL") && slices.Contains(l.SASL.Mechanisms(), sasl.OAuthBearer) {
			found = append(found, Risk{"bearer tokens without TLS; whoever reads one on the network can use it",
				"set listener.security.protocol.map=" + l.ListenerName + ":SASL_SSL"})
		}
	}
	if n.login != nil && n.TLS != nil && n.TLS.AcceptsAnyHost() {
		found = append(found, Risk{"a client's certificate is enough to ask this node for the password of controllers",
			"remove ssl.endpoint.identification.algorithm, and add the names of controllers to their certificates"})
	}
	if authenticates && n.TLS != nil && n.TLS.AcceptsAnyHost() && n.certificateMayVote("") {
		found = append(found, Risk{"any certificate of the CA that answers at a voter's address can vote",
			"remove ssl.endpoint.identification.algorithm, or set " + config.ControllersKey})
	}
	if authenticates && n.TLS != nil && n.ofController(nameless) {
		found = append(found, Risk{"every certificate with an empty subject counts as a controller's",
			"give the certificates of controllers a subject"})
	}
	if s.Authorizer != nil && !authenticates {
		found = append(found, Risk{"authorization without authentication; every direct caller is User:ANONYMOUS",
			"limit ACLs for User:ANONYMOUS to the hosts of brokers and controllers"})
	}
	if s.Authorizer == nil && len(s.TokenKey) > 0 {
		found = append(found, Risk{"delegation tokens without authorization; any host can create them",
			"set authorizer.class.name, or let only trusted hosts reach the port"})
	}
	return found
}
