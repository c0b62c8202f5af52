package security

// This file authenticates HTTP requests. HTTP shares the port of a listener with Kafka's protocol, and accepts the same
// users. But only YAKt's nodes and commands log in with SASL before they speak HTTP. With other clients, each request
// carries a password or a bearer token.

import (
	"context"
	"errors"
	"net"
	"slices"

	"yakt/httpapi"
	"yakt/wire"
	"yakt/wire/sasl"
)

// HTTPSender returns the sender of the requests on an HTTP connection, by the rules of the listener that has
// accepted it.
func (n *Node) HTTPSender(conn net.Conn) httpapi.Sender {
	name := wire.PeerOf(conn).Listener
	listener := n.Listener
	for _, l := range n.Others {
		if l.ListenerName == name {
			listener = l
		}
	}

	sender := listener.httpSender(conn)
	sender.Rights = n.Users
	return sender
}

// httpSender returns the principal of a connection if it has one, and otherwise the functions that check the
// credentials in each request. Only a listener with SASL has connections without a principal.
func (l *Listener) httpSender(conn net.Conn) httpapi.Sender {
	peer := wire.PeerOf(conn)
	if peer.Login != nil && !peer.Controller {
		// The connection can stay open for long, and must not outlive its user.
		return httpapi.Sender{Logins: &httpapi.Logins{Session: sessionOf(peer.Login), Cleartext: peer.Cleartext()}}
	}
	if principal := peer.Principal(); principal != "" {
		return httpapi.Sender{Principal: principal, Controller: peer.Controller, Cleartext: peer.Cleartext()}
	}

	logins := &httpapi.Logins{Cleartext: peer.Cleartext()}
	host := wire.NetworkOf(conn.RemoteAddr())
	mechanisms := l.SASL.Mechanisms()

	if slices.Contains(mechanisms, sasl.OAuthBearer) {
		logins.Token = func(ctx context.Context, token string) (string, error) {
			check := func() (sasl.Identity, error) { return l.SASL.BearerToken(ctx, token) }
			return l.checkHTTPLogin(ctx, host, check)
		}
	}

	usesPassword := func(mechanism string) bool { return mechanism != sasl.OAuthBearer }
	if slices.ContainsFunc(mechanisms, usesPassword) {
		logins.Password = func(ctx context.Context, name, password string) (string, error) {
			check := func() (sasl.Identity, error) { return l.SASL.Password(ctx, host, name, password) }
			return l.checkHTTPLogin(ctx, host, check)
		}
	}
	return httpapi.Sender{Logins: logins}
}

// sessionOf returns httpapi.Logins.Session for a SASL login.
func sessionOf(login *sasl.Identity) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		if err := login.CheckForHTTP(ctx); err != nil {
			return "", httpapi.WrongCredentials{Err: err}
		}
		return login.Principal, nil
	}
}

// checkHTTPLogin runs the check of some credentials, and returns their principal. Each failure delays the next logins
// from the same host, which slows down the guessing of passwords.
func (l *Listener) checkHTTPLogin(ctx context.Context, host string, check func() (sasl.Identity, error)) (string, error) {
	if err := l.SASL.Delay(ctx, host); err != nil {
		return "", err
	}

	identity, err := check()
	switch {
	case errors.Is(err, sasl.ErrUnconfirmed):
		// This node's users may be outdated. The attempt counts as a guess, but the client is not told that it is wrong.
		l.SASL.Failed(host)
	case errors.Is(err, sasl.ErrRefused):
		l.SASL.Failed(host)
		err = httpapi.WrongCredentials{Err: err}
	}
	return identity.Principal, err
}
