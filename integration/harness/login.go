package harness

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Login has the credentials of a test's connections. Without any, they are plain text.
type Login struct {
	TLS  *tls.Config
	User *url.Userinfo // with a password, for SCRAM-SHA-512; nil: no SASL

	plain bool // PLAIN instead of SCRAM
}

// WithPlain returns the login with a user of PLAIN.
func (l Login) WithPlain(user, password string) Login {
	l.User, l.plain = url.UserPassword(user, password), true
	return l
}

// WithSCRAM returns the login with a user of SCRAM-SHA-512.
func (l Login) WithSCRAM(user, password string) Login {
	l.User, l.plain = url.UserPassword(user, password), false
	return l
}

// Connect opens a connection for requests of Kafka's protocol.
func (l Login) Connect(ctx context.Context, addr, clientID string) (*Conn, error) {
	var conn net.Conn
	var err error
	if l.TLS != nil {
		conn, err = (&tls.Dialer{Config: l.TLS}).DialContext(ctx, "tcp", addr)
	} else {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	if err != nil {
		return nil, err
	}
	c := newConn(conn, clientID)
	if l.User == nil {
		return c, nil
	}
	defer context.AfterFunc(ctx, func() { c.Close() })() // a frozen server accepts, and never answers
	if err := c.LogIn(ctx, l.mechanism()); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (l Login) mechanism() sasl.Mechanism {
	password, _ := l.User.Password()
	if l.plain {
		return plain.Auth{User: l.User.Username(), Pass: password}.AsMechanism()
	}
	return scram.Auth{User: l.User.Username(), Pass: password}.AsSha512Mechanism()
}

// LogIn authenticates a connection that has served no other request yet.
func (c *Conn) LogIn(ctx context.Context, mechanism sasl.Mechanism) error {
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Version, hello.Mechanism = 1, mechanism.Name()
	resp, err := c.Request(hello)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.SASLHandshakeResponse).ErrorCode); err != nil {
		return err
	}
	session, message, err := mechanism.Authenticate(ctx, c.RemoteAddr().String())
	for done := false; err == nil && !done; {
		message, err = c.authenticate(message)
		if err == nil {
			done, message, err = session.Challenge(message)
		}
	}
	return err
}

// authenticate sends one message of a login and returns the answer.
func (c *Conn) authenticate(message []byte) ([]byte, error) {
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.Version, req.SASLAuthBytes = 2, message
	resp, err := c.Request(req)
	if err != nil {
		return nil, err
	}
	answer := resp.(*kmsg.SASLAuthenticateResponse)
	return answer.SASLAuthBytes, kerr.ErrorForCode(answer.ErrorCode)
}

// Options returns the credentials for a Go client.
func (l Login) Options() []kgo.Opt {
	var options []kgo.Opt
	if l.TLS != nil {
		options = append(options, kgo.DialTLSConfig(l.TLS))
	}
	if l.User != nil {
		options = append(options, kgo.SASL(l.mechanism()))
	}
	return options
}

// StartFakeBrokerOf is the function of the same name, for controllers that need a login.
func (l Login) StartFakeBrokerOf(t testing.TB, cluster string, id int32, controllers ...string) *FakeBroker {
	t.Helper()
	return startFakeBroker(t, l, cluster, id, fakeAddr(id), controllers...)
}

// NewFollower is the function of the same name, for controllers that need a login.
func (l Login) NewFollower(cluster string, id int32, clientID string, controllers ...string) *Follower {
	f := NewFollower(cluster, id, clientID, controllers...)
	f.login = l
	return f
}
