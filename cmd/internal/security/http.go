package security

import (
	"context"
	"errors"
	"net"
	"slices"

	"yakt/httpapi"
	"yakt/wire"
	"yakt/wire/sasl"
)

// HTTPSender returns the sender of the requests on an HTTP connection, by the rules of its
// listener.
func (n *Node) HTTPSender(nc net.Conn) httpapi.Sender {
	name := wire.PeerOf(nc).Listener
	for _, l := range n.Others {
		if l.ListenerName == name {
			return l.httpSender(nc)
		}
	}
	return n.httpSender(nc)
}

// httpSender returns the sender of the requests on an HTTP connection. With SASL, each request has
// its own credentials. Only controllers log in before the first one.
func (l *Listener) httpSender(nc net.Conn) httpapi.Sender {
	peer := wire.PeerOf(nc)
	if principal := peer.Principal(); principal != "" {
		return httpapi.Sender{Principal: principal, Controller: peer.Controller}
	}
	logins, host := &httpapi.Logins{Cleartext: peer.Cleartext()}, wire.NetworkOf(nc.RemoteAddr())
	isBearer := func(mechanism string) bool { return mechanism == sasl.OAuthBearer }
	mechanisms := l.SASL.Mechanisms()
	if slices.ContainsFunc(mechanisms, isBearer) {
		logins.Token = func(ctx context.Context, token string) (string, error) {
			return l.logIn(ctx, host, func() (sasl.Identity, error) { return l.SASL.BearerToken(ctx, token) })
		}
	}
	if len(slices.DeleteFunc(mechanisms, isBearer)) > 0 {
		logins.Password = func(ctx context.Context, name, password string) (string, error) {
			return l.logIn(ctx, host, func() (sasl.Identity, error) {
				return l.SASL.Password(ctx, host, name, password)
			})
		}
	}
	return httpapi.Sender{Logins: logins}
}

// logIn checks credentials, and returns the principal. Failures of a host delay its next logins.
func (l *Listener) logIn(ctx context.Context, host string, check func() (sasl.Identity, error)) (string, error) {
	if err := l.SASL.Delay(ctx, host); err != nil {
		return "", err
	}
	id, err := check()
	switch {
	case errors.Is(err, sasl.ErrUnconfirmed):
		l.SASL.Failed(host)
	case errors.Is(err, sasl.ErrRefused):
		l.SASL.Failed(host)
		err = httpapi.WrongCredentials{Err: err}
	}
	return id.Principal, err
}
