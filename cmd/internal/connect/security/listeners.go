// Package security loads TLS and SASL for the listeners of a node. It decides who counts as a
// controller, connects to other controllers, and authenticates HTTP requests. docs/operate/security.md is the operator's view.
//
//	listeners.go     loads TLS and SASL of each listener
//	certificates.go  reports expired certificates and refused stores
//	risks.go         warns of settings that leave a node open
//	users.go         looks up SCRAM users and delegation tokens in the metadata
//	http.go          authenticates HTTP requests
//	controllers.go   decides whether the other end of a connection is a controller
//	own.go           refuses a start if this node would not count as one
//	owner.go         lets the commands of such a single node in, by a key in its data directory
//	hosts.go         decides by the host who is a controller, if there is an authorizer but no authentication
//	voters.go        recognizes controllers that have a credential each, by who answers at their addresses
//	connect.go       opens connections, to anybody and to other controllers
//	resolver.go      keeps controllers reachable while DNS fails
//	apache.go        recognizes Apache's controllers, and logs in at them
//	rehearse.go      tries a connection before a migration, and names the setting at fault
package security

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/config"
	"yakt/controller/access"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

const (
	// jaasKey is the property with the login module of a SASL mechanism, which has its users and passwords.
	jaasKey = "sasl.jaas.config"
	// controllerMechanismKey is the property with the SASL mechanism by which controllers log in at each other.
	controllerMechanismKey = "sasl.mechanism.controller.protocol"
)

// Node is the security of one node.
type Node struct {
	// Listener is the first of controller.listener.names. Controllers talk to each other only there, so its methods
	// for controllers are those of the node.
	*Listener
	// Others are the further listeners. They serve brokers and clients only.
	Others []*Listener
	// Users has the SCRAM users and the delegation tokens, for all listeners.
	Users *Users

	settings config.Settings
	// moreAddresses returns addresses of controllers that the settings lack. It is nil unless AddAddresses was called.
	moreAddresses func() []string
	// quorum is nil until the log is open.
	quorum atomic.Pointer[Quorum]
	// probes, lookups and callBacks find out about unknown callers: which credentials answer at the controllers'
	// addresses, which IP addresses their hosts have, and from which ones they call.
	probes, lookups, callBacks prober
	// sources has the results of callBacks.
	sources sourceTable
}

// Listener secures the connections of one listener.
type Listener struct {
	config.Listener
	// TLS encrypts the connections. It is nil for plain text.
	TLS *ssl.TLS
	// SASL checks the logins of clients. It is nil if they need not log in.
	SASL *sasl.Server

	// The remaining fields are about other controllers, so they are set only in a node's first listener.

	// login is the PLAIN user with which this node logs in at other controllers. It is nil if controllers recognize
	// each other by certificate, or not at all.
	login *sasl.Login
	// acceptsOwnLogin says that the user and password of login are among those that this listener accepts.
	acceptsOwnLogin bool
	// resolver dials other controllers by host name.
	resolver resolver
	// authorizer knows the super users. It is nil without authorization, and then trusts everybody.
	authorizer *access.Authorizer
	// listedPrincipals is yakt.controller.principals. If it has any entry, no other principal is recognized by its
	// address, apart from this node's own.
	listedPrincipals []string
	// voters recognizes controllers that have credentials of their own.
	voters *voterCredentials
	// acceptsPlaintext is yakt.accept.plaintext, for the time in which a cluster turns on TLS. The listener then
	// accepts plain text beside TLS, and uses it for a controller that has no TLS yet.
	acceptsPlaintext bool
}

// Load reads the stores and login modules of all listeners. Its error has no secret from a config provider.
func Load(s config.Settings) (*Node, error) {
	n := newNode(s)
	if err := n.loadListeners(); err != nil {
		return nil, s.Mask(err)
	}
	if err := n.checkControllerSettings(); err != nil {
		return nil, s.Mask(err)
	}
	return n, nil
}

// newNode returns a node whose listeners have neither TLS nor SASL yet.
func newNode(s config.Settings) *Node {
	n := &Node{
		Listener: &Listener{
			Listener:         s.Listener,
			resolver:         resolver{lookupIP: net.DefaultResolver.LookupNetIP},
			authorizer:       s.Authorizer,
			listedPrincipals: s.ControllerPrincipals,
			acceptsPlaintext: s.AcceptPlaintext,
		},
		Users:    &Users{tokenKey: s.TokenKey},
		settings: s,
	}
	n.voters = &voterCredentials{addresses: n.controllerAddresses, byAddress: map[string]credential{}}

	for _, l := range s.OtherListeners {
		n.Others = append(n.Others, &Listener{Listener: l})
	}
	return n
}

// checkControllerSettings refuses settings for the connections between controllers that would have no effect.
func (n *Node) checkControllerSettings() error {
	s := &n.settings
	switch {
	case n.acceptsPlaintext && n.TLS == nil:
		return fmt.Errorf("%s has no effect on the listener %s; map it to SSL or SASL_SSL, or remove the key",
			config.PlaintextKey, s.ListenerName)
	case len(n.listedPrincipals) > 0 && !n.Authenticates():
		return fmt.Errorf("%s has no effect without authentication; map the listener to SSL, and add ssl.client.auth=required",
			config.ControllersKey)
	}
	return nil
}

// All returns the listeners, beginning with the first one.
func (n *Node) All() []*Listener { return append([]*Listener{n.Listener}, n.Others...) }

// Authenticates reports whether connections have a principal, by SASL or by a client certificate.
func (l *Listener) Authenticates() bool { return l.SASL != nil || l.checksCertificates() }

// checksCertificates reports whether the listener recognizes clients by their certificates.
func (l *Listener) checksCertificates() bool { return l.TLS != nil && l.TLS.Authenticates() }

// loadListeners sets up SASL and TLS of each listener.
func (n *Node) loadListeners() error {
	for _, l := range n.All() {
		if err := n.loadListener(l); err != nil {
			return fmt.Errorf("the listener %s uses %s: %w", l.ListenerName, l.Protocol, err)
		}
	}
	return nil
}

// loadListener sets up SASL and TLS of one listener, as far as its protocol uses them.
//
// Here and below, properties are those for this listener, without its prefix.
func (n *Node) loadListener(l *Listener) error {
	properties := n.settings.OfListener(l.ListenerName)

	// SASL comes first, because TLS depends on it, and because loadTLS deletes the keys of SASL.
	if l.Uses("SASL") {
		if err := n.loadSASL(l, properties); err != nil {
			return err
		}
	}
	if l.Uses("SSL") {
		return n.loadTLS(l, properties)
	}
	return nil
}

// loadTLS reads the key store and the trust store of a listener. It deletes all other keys from properties.
func (n *Node) loadTLS(l *Listener, properties map[string]string) (err error) {
	// As in Kafka, clients of a listener with SASL need no certificate, unless ssl.client.auth has the listener's prefix.
	side := ssl.Server
	_, hasOwnClientAuth := n.settings.Properties[config.PrefixOf(l.ListenerName)+"ssl.client.auth"]
	if l.SASL != nil && !hasOwnClientAuth {
		side = ssl.SASLServer
	}

	// Package config has checked the keys that package ssl does not know.
	maps.DeleteFunc(properties, func(key, _ string) bool {
		_, err := ssl.Check(key)
		return err != nil
	})

	l.TLS, err = ssl.New(properties, side)
	if err != nil {
		return err
	}

	// With this, a reload refuses stores that would cut the node off from the other voters.
	if l == n.Listener {
		l.TLS.HasPeers = n.Users.hasPeers
	}
	return nil
}

// loadSASL sets up the SASL mechanisms of a listener. For the first listener, that includes the node's own login at
// other controllers.
func (n *Node) loadSASL(l *Listener, properties map[string]string) (err error) {
	server := sasl.Config{
		Mechanisms:  config.SplitList(properties["sasl.enabled.mechanisms"]),
		Credentials: n.Users,
		Secret:      n.Users.saltSecret,
		MaxSessions: map[string]time.Duration{},
	}
	if len(server.Mechanisms) == 0 {
		return errors.New("sasl.enabled.mechanisms is missing; set it, for example to SCRAM-SHA-512")
	}

	for _, mechanism := range server.Mechanisms {
		own := mechanismProperties(mechanism, properties)
		jaas := own[jaasKey]

		// SCRAM needs no case, because its users are in the metadata.
		switch mechanism {
		case sasl.Plain:
			err = n.loadPlain(l, jaas, &server)
		case sasl.OAuthBearer:
			server.Bearer, err = sasl.NewBearer(own, jaas)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", mechanism, err)
		}

		if value := own[config.MaxSessionKey]; value != "" {
			server.MaxSessions[mechanism], err = parseMaxSession(value)
			if err != nil {
				return err
			}
		}
	}

	l.SASL, err = sasl.New(server)
	return err
}

// mechanismProperties returns the properties that apply to one SASL mechanism, without its prefix. A key with the
// prefix, such as plain.sasl.jaas.config, wins over the same key without it.
func mechanismProperties(mechanism string, properties map[string]string) map[string]string {
	prefix := strings.ToLower(mechanism) + "."
	own := map[string]string{}
	for key, value := range properties {
		keyMechanism, rest := sasl.SplitMechanism(key)
		_, overridden := properties[prefix+key]

		switch {
		case keyMechanism == mechanism:
			own[rest] = value
		case keyMechanism == "" && !overridden:
			own[key] = value
		}
	}
	return own
}

// parseMaxSession parses the longest time for which a login is valid, in milliseconds.
func parseMaxSession(value string) (time.Duration, error) {
	const maxMillis = math.MaxInt64 / int64(time.Millisecond) // More would overflow a time.Duration.
	millis, err := config.ParseNumber(value, 0, maxMillis)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", config.MaxSessionKey, err)
	}
	return time.Duration(millis) * time.Millisecond, nil
}

// loadPlain puts the users of PLAIN into server. If controllers use PLAIN among each other, and this is their
// listener, it also takes the node's own login from the same login module.
func (n *Node) loadPlain(l *Listener, jaas string, server *sasl.Config) (err error) {
	server.Passwords, err = sasl.Users(jaas)
	if err != nil {
		return err
	}

	controllersUsePlain := n.settings.Properties[controllerMechanismKey] == sasl.Plain
	if l != n.Listener || !controllersUsePlain {
		return nil
	}

	login, err := sasl.ParseLogin(sasl.Plain, jaas)
	if err != nil {
		return err
	}
	n.login = &login
	n.acceptsOwnLogin = isListedIn(login, server.Passwords)
	return nil
}

// isListedIn reports whether a PLAIN login matches a table of passwords by user name.
func isListedIn(login sasl.Login, passwords map[string]string) bool {
	// A sasl.Login does not reveal its password. But the first message of PLAIN is NUL, user, NUL, password.
	_, message, _ := login.Start()
	user := login.User()
	return string(message) == "\x00"+user+"\x00"+passwords[user]
}
