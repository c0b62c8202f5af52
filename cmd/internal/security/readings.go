package security

import (
	"maps"
	"net"
	"slices"
	"sync/atomic"

	"yakt/cmd/internal/peers"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// A secret outside ASCII has two readings, see package config. Whoever set it at the other end may
// have used either.

// NewTLS is ssl.New for keys whose passwords have another reading in other. Each store may need
// its own. An error is that of keys.
func NewTLS(keys, other map[string]string, side ssl.Side) (*ssl.TLS, error) {
	tls, refused := ssl.New(keys, side)
	passwords := slices.DeleteFunc([]string{"ssl.keystore.password", "ssl.key.password", "ssl.truststore.password"},
		func(key string) bool { return other[key] == "" || other[key] == keys[key] })
	for choice := 1<<len(passwords) - 1; refused != nil && choice > 0; choice-- {
		mixed := maps.Clone(keys)
		for i, key := range passwords {
			if choice>>i&1 == 1 {
				mixed[key] = other[key]
			}
		}
		if tls, err := ssl.New(mixed, side); err == nil {
			return tls, nil
		}
	}
	return tls, refused
}

// Login is a client's credentials, in one or two readings.
type Login struct {
	readings []sasl.Login
	worked   atomic.Int32 // the index of the reading that was last accepted
}

// NewLogin returns a login that tries the readings in this order.
func NewLogin(readings ...sasl.Login) *Login { return &Login{readings: readings} }

// Dial calls dial, which connects and authenticates. A server closes the connection after wrong
// credentials, so the other reading needs a second call.
func (l *Login) Dial(dial func(sasl.Login) (net.Conn, error)) (conn net.Conn, err error) {
	first := int(l.worked.Load())
	for i := range l.readings {
		i = (first + i) % len(l.readings)
		if conn, err = dial(l.readings[i]); err == nil {
			l.worked.Store(int32(i))
			break
		}
		if wire.HungUp(err) || peers.TimedOut(err) { // that says nothing about the credentials
			break
		}
	}
	return conn, err
}

// is reports whether a principal is that of this login.
func (l *Login) is(principal string) bool {
	return slices.ContainsFunc(l.readings, func(r sasl.Login) bool { return principal == "User:"+r.User() })
}

// kafkas returns the reading that Apache's controllers accept.
func (l *Login) kafkas() sasl.Login { return l.readings[len(l.readings)-1] }

// User returns the name in Kafka's reading.
func (l *Login) User() string { return l.kafkas().User() }
