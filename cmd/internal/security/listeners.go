// Package security loads TLS and SASL for the listeners of a node. It decides who counts as a
// controller, connects to other controllers, and authenticates HTTP requests.
package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// Node is the security of one node. Its methods for controllers are those of its first listener.
type Node struct {
	*Listener
	Others []*Listener
	Users  *Users

	settings      config.Settings
	moreAddresses func() []string // see AddAddresses
}

// Listener secures the connections of one listener.
type Listener struct {
	config.Listener
	TLS  *ssl.TLS     // nil: plain text
	SASL *sasl.Server // nil: clients need not authenticate

	// Only the first listener has these.
	login           *Login // at other controllers; nil: the certificate is enough
	acceptsOwnLogin bool
	resolver        resolver
	controllers     []string // principals of other controllers
	voters          *voters  // recognizes controllers with credentials of their own
	plaintext       bool     // accepted beside TLS, and used if another controller has no TLS yet
}

// Load reads the stores and login modules of all listeners.
func Load(s config.Settings) (_ *Node, err error) {
	defer func() { err = s.Mask(err) }()
	n := &Node{
		Listener: &Listener{Listener: s.Listener, controllers: s.ControllerPrincipals, plaintext: s.AcceptPlaintext},
		Users:    &Users{tokenKey: s.TokenKey, otherKey: s.OtherTokenKey},
		settings: s,
	}
	n.resolver.lookupIP = net.DefaultResolver.LookupNetIP
	n.voters = &voters{authorizer: s.Authorizer, addresses: n.controllerAddresses, answered: map[string]credential{}}
	for _, l := range s.OtherListeners {
		n.Others = append(n.Others, &Listener{Listener: l})
	}
	for _, l := range n.All() {
		if err := n.secure(l); err != nil {
			return nil, fmt.Errorf("the listener %s uses %s: %w", l.ListenerName, l.Protocol, err)
		}
	}
	switch {
	case n.plaintext && n.TLS == nil:
		return nil, fmt.Errorf("%s has no effect on the listener %s; map it to SSL or SASL_SSL, or remove the key",
			config.PlaintextKey, s.ListenerName)
	case len(n.controllers) > 0 && !n.Authenticates():
		return nil, fmt.Errorf("%s has no effect without authentication; add ssl.client.auth=required",
			config.ControllersKey)
	case len(s.Peers)+len(s.Voters) > 1 && !n.recognizesControllers():
		return nil, errUnrecognizable
	}
	return n, nil
}

// All returns the listeners, beginning with the first one.
func (n *Node) All() []*Listener { return append([]*Listener{n.Listener}, n.Others...) }

// Authenticates reports whether connections have a principal.
func (l *Listener) Authenticates() bool {
	return l.SASL != nil || l.TLS != nil && l.TLS.Authenticates()
}

// secure loads TLS and SASL of a listener.
func (n *Node) secure(l *Listener) error {
	inUTF8 := n.settings
	inUTF8.Properties = n.settings.Values.InUTF8()
	keys, other := n.settings.OfListener(l.ListenerName), inUTF8.OfListener(l.ListenerName)
	if l.Uses("SASL") {
		if err := n.loadSASL(l, keys, other); err != nil {
			return err
		}
	}
	if l.Uses("SSL") {
		return n.loadTLS(l, keys, other)
	}
	return nil
}

// loadTLS reads the stores. With SASL, clients need no certificate, as in Kafka, unless a key for
// this listener demands it.
func (n *Node) loadTLS(l *Listener, keys, other map[string]string) (err error) {
	side := ssl.Server
	_, demanded := n.settings.Properties[config.PrefixOf(l.ListenerName)+"ssl.client.auth"]
	if l.SASL != nil && !demanded {
		side = ssl.SASLServer
	}
	maps.DeleteFunc(keys, func(key, _ string) bool { // package config has judged the others
		_, err := ssl.Check(key)
		return err != nil
	})
	l.TLS, err = NewTLS(keys, other, side)
	if err == nil && l == n.Listener {
		l.TLS.HasPeers = n.Users.hasPeers
	}
	return err
}

// loadSASL reads the mechanisms of a listener. Those of the first one include the login at other
// controllers.
func (n *Node) loadSASL(l *Listener, keys, other map[string]string) (err error) {
	server := sasl.Config{
		Mechanisms:  config.SplitList(keys["sasl.enabled.mechanisms"]),
		Credentials: n.Users,
		Secret:      n.Users.secret,
		MaxSessions: map[string]time.Duration{},
	}
	if len(server.Mechanisms) == 0 {
		return errors.New("sasl.enabled.mechanisms is missing; set it, for example to SCRAM-SHA-512")
	}
	for _, mechanism := range server.Mechanisms {
		own := ofMechanism(mechanism, keys)
		jaas := own["sasl.jaas.config"]
		otherJAAS := cmp.Or(ofMechanism(mechanism, other)["sasl.jaas.config"], jaas)
		switch mechanism {
		case sasl.Plain:
			err = n.loadPlain(l, jaas, otherJAAS, &server)
		case sasl.OAuthBearer:
			if server.Bearer, err = sasl.NewBearer(own, otherJAAS); err != nil { // it may name a trust store
				server.Bearer, err = sasl.NewBearer(own, jaas)
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", mechanism, err)
		}
		if value := own[config.MaxSessionKey]; value != "" {
			ms, err := config.ParseNumber(value, 0, math.MaxInt64/int64(time.Millisecond))
			if err != nil {
				return fmt.Errorf("%s: %w", config.MaxSessionKey, err)
			}
			server.MaxSessions[mechanism] = time.Duration(ms) * time.Millisecond
		}
	}
	l.SASL, err = sasl.New(server)
	return err
}

// ofMechanism returns the keys for a mechanism, without its prefix. Those with the prefix win.
func ofMechanism(mechanism string, keys map[string]string) map[string]string {
	own := map[string]string{}
	for key, value := range keys {
		if of, rest := sasl.SplitMechanism(key); of == mechanism {
			own[rest] = value
		} else if _, ok := keys[strings.ToLower(mechanism)+"."+key]; !ok && of == "" {
			own[key] = value
		}
	}
	return own
}

// loadPlain reads the users of PLAIN. Controllers log in with it if they use it among each other.
func (n *Node) loadPlain(l *Listener, jaas, otherJAAS string, server *sasl.Config) (err error) {
	if server.Passwords, err = sasl.Users(jaas); err != nil {
		return err
	}
	server.OtherPasswords, _ = sasl.Users(otherJAAS) // a mistake there leaves Kafka's reading alone
	if l != n.Listener || n.settings.Properties["sasl.mechanism.controller.protocol"] != sasl.Plain {
		return nil
	}
	login, err := sasl.ParseLogin(sasl.Plain, jaas)
	if err != nil {
		return err
	}
	n.login = NewLogin(login)
	if other, err := sasl.ParseLogin(sasl.Plain, otherJAAS); err == nil && otherJAAS != jaas {
		n.login = NewLogin(other, login) // each YAKt with the same file accepts the first one
	}
	n.acceptsOwnLogin = slices.ContainsFunc(n.login.readings, func(own sasl.Login) bool {
		_, message, _ := own.Start() // PLAIN sends the user and the password
		return slices.ContainsFunc([]map[string]string{server.Passwords, server.OtherPasswords}, func(of map[string]string) bool {
			return string(message) == "\x00"+own.User()+"\x00"+of[own.User()]
		})
	})
	return nil
}

// Expiries returns when the first certificate in the chain of each listener with TLS expires, by listener name.
func (n *Node) Expiries() map[string]time.Time {
	all := map[string]time.Time{}
	for _, l := range n.All() {
		if l.TLS != nil {
			all[l.ListenerName] = l.TLS.Expiry()
		}
	}
	return all
}

// CheckCertificates returns an error if a certificate in use has expired.
func (n *Node) CheckCertificates() error {
	for _, l := range n.All() {
		if l.TLS != nil && time.Now().After(l.TLS.Expiry()) {
			return fmt.Errorf("a certificate in the chain of the listener %s expired at %s; replace its key store",
				l.ListenerName, l.TLS.Expiry().Format(time.RFC3339))
		}
	}
	return nil
}

// WatchCertificates loads changed files and logs an expiry, until ctx ends. A quiet node has no handshakes for
// days, and would otherwise see the steps of a CA rotation as one change.
func (n *Node) WatchCertificates(ctx context.Context, logger *slog.Logger) {
	for expired := false; len(n.Expiries()) > 0; {
		err := n.CheckCertificates()
		if err != nil && !expired {
			logger.Error("certificate expired; new connections fail", "err", err)
		}
		expired = err != nil
		if !peers.Pause(ctx, time.Second) {
			return
		}
	}
}

// RefusedFiles returns why a listener does not use its changed stores, or nothing.
func (n *Node) RefusedFiles() string {
	for _, l := range n.All() {
		if l.TLS != nil && l.TLS.Refusal() != "" {
			return fmt.Sprintf("listener %s: %s", l.ListenerName, l.TLS.Refusal())
		}
	}
	return ""
}
