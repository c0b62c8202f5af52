package main

import (
	"log/slog"
	"net"
	"slices"

	"yakt/wire/sasl"
)

// risk is a setting that lets strangers in. Each start logs it.
type risk struct{ warning, advice string }

// risks returns the risks of a node that listens on an address.
func (s *Settings) risks(addr net.Addr) (found []risk) {
	tcp, ok := addr.(*net.TCPAddr)
	local := ok && tcp.IP.IsLoopback()
	authenticates := s.security.authenticates()
	switch {
	case s.security.plaintext:
		found = append(found, risk{"plain text accepted beside TLS; any host can join the quorum",
			"remove " + plaintextKey + " once all brokers and controllers use TLS"})
	case authenticates:
	case s.security.tls != nil:
		found = append(found, risk{"clients need no certificate; any of them can join the quorum",
			"set ssl.client.auth=required and ssl.truststore.location"})
	case !local:
		found = append(found, risk{"no authentication; any host can join the quorum",
			"set listener.security.protocol.map=" + s.ListenerName + ":SSL and ssl.client.auth=required"})
	}
	for _, l := range s.Further {
		if at, ok := l.port.Addr().(*net.TCPAddr); !l.security.authenticates() && !(ok && at.IP.IsLoopback()) {
			found = append(found, risk{"listener " + l.ListenerName + " without authentication; any host can use it",
				"set listener.security.protocol.map=" + l.ListenerName + ":SSL and ssl.client.auth=required"})
		}
	}
	for _, l := range s.all() {
		if !l.uses("SSL") && l.uses("SASL") && slices.Contains(l.security.sasl.Mechanisms(), sasl.OAuthBearer) {
			found = append(found, risk{"bearer tokens without TLS; whoever reads one on the network can use it",
				"set listener.security.protocol.map=" + l.ListenerName + ":SASL_SSL"})
		}
	}
	if s.security.login != nil && s.security.tls != nil && s.security.tls.AcceptsAnyHost() {
		found = append(found, risk{"a client's certificate is enough to ask this node for the password of controllers",
			"remove ssl.endpoint.identification.algorithm, and add the names of controllers to their certificates"})
	}
	if authenticates && s.security.tls != nil && s.security.ofController(nameless) {
		found = append(found, risk{"every certificate with an empty subject counts as a controller's",
			"give the certificates of controllers a subject"})
	}
	if s.Authorizer != nil && !authenticates {
		found = append(found, risk{"authorization without authentication; every direct caller is User:ANONYMOUS",
			"limit ACLs for User:ANONYMOUS to the hosts of brokers and controllers"})
	}
	if s.Authorizer == nil && len(s.TokenKey) > 0 {
		found = append(found, risk{"delegation tokens without authorization; any host can create them",
			"set authorizer.class.name, or let only trusted hosts reach the port"})
	}
	return found
}

func (s *Settings) logRisks(addr net.Addr, logger *slog.Logger) {
	warnOfOtherOwner(s.DataDir, logger)
	for _, r := range s.risks(addr) {
		logger.Warn(r.warning, "advice", r.advice)
	}
}
