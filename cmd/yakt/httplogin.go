package main

import (
	"context"
	"errors"
	"net"
	"slices"

	"yakt/httpapi"
	"yakt/wire"
	"yakt/wire/sasl"
)

// httpSender returns the sender of the requests on an HTTP connection, by the rules of its
// listener.
func (s *Settings) httpSender(nc net.Conn) httpapi.Sender {
	name := wire.PeerOf(nc).Listener
	for _, l := range s.Further {
		if l.ListenerName == name {
			return l.security.httpSender(nc)
		}
	}
	return s.security.httpSender(nc)
}

// httpSender returns the sender of the requests on an HTTP connection. With SASL, each request has
// its own credentials. Only controllers log in before the first one.
func (s security) httpSender(nc net.Conn) httpapi.Sender {
	peer := wire.PeerOf(nc)
	if principal := peer.Principal(); principal != "" {
		return httpapi.Sender{Principal: principal, Controller: peer.Controller}
	}
	logins, host := &httpapi.Logins{Cleartext: peer.Cleartext()}, wire.NetworkOf(nc.RemoteAddr())
	isBearer := func(mechanism string) bool { return mechanism == sasl.OAuthBearer }
	mechanisms := s.sasl.Mechanisms()
	if slices.ContainsFunc(mechanisms, isBearer) {
		logins.Token = func(ctx context.Context, token string) (string, error) {
			return s.logIn(ctx, host, func() (sasl.Identity, error) { return s.sasl.BearerToken(ctx, token) })
		}
	}
	if len(slices.DeleteFunc(mechanisms, isBearer)) > 0 {
		logins.Password = func(ctx context.Context, name, password string) (string, error) {
			return s.logIn(ctx, host, func() (sasl.Identity, error) {
				return s.sasl.Password(ctx, host, name, password)
			})
		}
	}
	return httpapi.Sender{Logins: logins}
}

// logIn checks credentials, and returns the principal. Failures of a host delay its next logins.
func (s security) logIn(ctx context.Context, host string, check func() (sasl.Identity, error)) (string, error) {
	if err := s.sasl.Delay(ctx, host); err != nil {
		return "", err
	}
	id, err := check()
	switch {
	case errors.Is(err, sasl.ErrUnconfirmed):
		s.sasl.Failed(host)
	case errors.Is(err, sasl.ErrRefused):
		s.sasl.Failed(host)
		err = httpapi.WrongCredentials{Err: err}
	}
	return id.Principal, err
}
