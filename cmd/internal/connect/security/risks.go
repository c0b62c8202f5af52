package security

// This file finds the settings that are valid, but leave a node more open than its operator may think. Each start logs
// them, and `yakt config` prints them. Risks only warn: nothing here refuses a setting or a client.

import (
	"slices"

	"yakt/cmd/internal/config"
	"yakt/controller/access"
	"yakt/wire"
	"yakt/wire/sasl"
)

// A Risk is a setting that lets unauthenticated clients in, or exposes credentials.
type Risk struct {
	// Warning says what others can do.
	Warning string
	// Advice says which setting prevents that.
	Advice string
}

// riskList collects risks in the order in which they are reported.
type riskList []Risk

func (r *riskList) add(warning, advice string) {
	*r = append(*r, Risk{Warning: warning, Advice: advice})
}

// OnLoopback reports whether the settings let only this machine reach a listener.
func (l *Listener) OnLoopback() bool { return config.OnLoopback(l.Addr) }

// Risks returns the risks of a node. isLocal reports whether only this machine can reach a listener. Some warnings do
// not apply to such a listener.
func (n *Node) Risks(isLocal func(*Listener) bool) []Risk {
	var risks riskList
	n.addOpenQuorumRisk(&risks, isLocal)

	for _, l := range n.Others {
		if !l.Authenticates() && !isLocal(l) {
			risks.add("listener "+l.ListenerName+" without authentication; any host can use it",
				"set listener.security.protocol.map="+l.ListenerName+":SSL and ssl.client.auth=required")
		}
	}
	for _, l := range n.All() {
		l.addTLSWarnings(&risks)
		n.addCleartextRisks(&risks, l, isLocal)
	}

	n.addImpostorRisks(&risks)
	n.addAuthorizationRisks(&risks)
	return risks
}

// addOpenQuorumRisk warns if the first listener, which controllers use, admits hosts without authentication.
func (n *Node) addOpenQuorumRisk(risks *riskList, isLocal func(*Listener) bool) {
	if n.acceptsPlaintext {
		risks.add("plain text accepted beside TLS; any host can join the quorum",
			"remove "+config.PlaintextKey+" once all brokers and controllers use TLS")
		return
	}
	if n.Authenticates() || !n.authorizer.Trusts(access.Caller{Principal: wire.Anonymous}) {
		return // With an authorizer, addAuthorizationRisks says what a host needs.
	}

	switch {
	case n.TLS != nil:
		risks.add("clients need no certificate; any of them can join the quorum",
			"set ssl.client.auth=required and ssl.truststore.location")
	case !isLocal(n.Listener):
		risks.add("no authentication; any host can join the quorum",
			"set listener.security.protocol.map="+n.settings.ListenerName+":SSL and ssl.client.auth=required")
	}
}

// addTLSWarnings passes on what package ssl has found in the settings of a listener.
func (l *Listener) addTLSWarnings(risks *riskList) {
	if l.TLS == nil {
		return
	}
	for _, warning := range l.TLS.Warnings() {
		risks.add(warning, "correct the settings of the listener "+l.ListenerName)
	}
}

// addCleartextRisks warns of the mechanisms of a SASL_PLAINTEXT listener that send the secret itself.
func (n *Node) addCleartextRisks(risks *riskList, l *Listener, isLocal func(*Listener) bool) {
	if l.Uses("SSL") || !l.Uses("SASL") {
		return
	}
	mechanisms := l.SASL.Mechanisms()
	advice := "set listener.security.protocol.map=" + l.ListenerName + ":SASL_SSL"

	acceptsRemotePlain := slices.Contains(mechanisms, sasl.Plain) && n.settings.CleartextPlain()
	if acceptsRemotePlain && !isLocal(l) {
		risks.add("PLAIN without TLS; whoever reads the network learns the passwords", advice)
	}
	if slices.Contains(mechanisms, sasl.OAuthBearer) {
		risks.add("bearer tokens without TLS; whoever reads one on the network can use it", advice)
	}
}

// addImpostorRisks warns of settings with which the owner of some other certificate can pass as a controller.
func (n *Node) addImpostorRisks(risks *riskList) {
	if n.TLS == nil {
		return
	}
	skipsHostCheck := n.TLS.AcceptsAnyHost()

	if n.login != nil && skipsHostCheck {
		risks.add("host names are not checked; any host with a certificate signed by the CA can obtain the controllers' password",
			"remove the empty ssl.endpoint.identification.algorithm, and add the controllers' host names to their certificates")
	}

	authorizesAnyCertificate := n.SASL == nil && n.authorizer == nil && len(n.listedPrincipals) == 0
	if n.Authenticates() && skipsHostCheck && authorizesAnyCertificate {
		risks.add("any host at a voter's address can vote if it has a certificate signed by the CA",
			"remove the empty ssl.endpoint.identification.algorithm, or set "+config.ControllersKey)
	}
}

// addAuthorizationRisks warns of an authorizer without authentication, and of delegation tokens without an authorizer.
func (n *Node) addAuthorizationRisks(risks *riskList) {
	hasAuthorizer := n.settings.Authorizer != nil

	if hasAuthorizer && !n.Authenticates() {
		risks.add("authorization without authentication; every client that connects directly is User:ANONYMOUS",
			"limit ACLs for User:ANONYMOUS to the hosts of brokers and controllers")
	}
	if !hasAuthorizer && len(n.settings.TokenKey) > 0 {
		risks.add("delegation tokens without authorization; any client of this port can create them",
			"set authorizer.class.name, or let only trusted hosts reach the port")
	}
}
