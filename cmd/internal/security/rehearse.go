package security

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/controller/image"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// Rehearse connects to a voter, which may be one of Apache's, as this node will. The error says
// what would fail, and which line of the properties mends it.
func (l *Listener) Rehearse(ctx context.Context, addr string) error {
	if !l.recognizesControllers() {
		return errUnrecognizable
	}
	conn, err := Connect(ctx, addr, l.TLS)
	if err != nil {
		return l.withRemedy(err)
	}
	defer conn.Close()
	// With TLS 1.3, the refusal of this node's certificate arrives with the first response.
	if _, err := wire.Ask(ctx, conn, peers.ClientID, kmsg.NewPtrApiVersionsRequest()); err != nil {
		return l.withRemedy(err)
	}
	switch {
	case l.login != nil:
		if err := wire.LogIn(ctx, conn, peers.ClientID, l.login.kafkas()); err != nil {
			return l.withRemedy(err)
		}
	case l.Authenticates():
		return l.rehearseCertificate(conn.(*ssl.Conn))
	}
	return nil
}

// rehearseCertificate checks that the certificate of a voter will count as a controller's, also
// when that voter calls.
func (l *Listener) rehearseCertificate(conn *ssl.Conn) error {
	principal, _ := conn.Principal() // checkCertificate reports the error
	if err := l.checkCertificate(conn); err != nil {
		return err
	}
	usages := conn.ConnectionState().PeerCertificates[0].ExtKeyUsage
	serverOnly := len(usages) > 0 &&
		!slices.Contains(usages, x509.ExtKeyUsageClientAuth) && !slices.Contains(usages, x509.ExtKeyUsageAny)
	if serverOnly && l.SASL == nil && !l.ofController(principal) {
		return fmt.Errorf("the certificate of %s is only for servers, so it calls with another one; "+
			"list the principals of both in %s=%[1]s;…", principal, config.ControllersKey)
	}
	return nil
}

// withRemedy adds the line that mends a failed connection.
func (l *Listener) withRemedy(err error) error {
	var (
		name     x509.HostnameError
		issuer   x509.UnknownAuthorityError
		invalid  *tls.CertificateVerificationError
		network  *net.OpError
		protocol = "correct " + l.ListenerName + ":" + string(l.Protocol) + " in listener.security.protocol.map"
		remedy   string
	)
	for inner := err; errors.As(inner, &network); inner = network.Err {
		if network.Op != "dial" {
			break
		}
	}
	switch {
	case errors.As(err, &name):
		remedy = "add " + name.Host + " to its certificate, " +
			"or set ssl.endpoint.identification.algorithm= without a value"
	case errors.As(err, &issuer):
		remedy = "add its CA to the store in ssl.truststore.location"
	case errors.As(err, &invalid):
		remedy = "replace the certificate in its ssl.keystore.location"
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		remedy = fmt.Sprintf(`add user_%s="PASSWORD" to its %splain.sasl.jaas.config`,
			l.login.User(), config.PrefixOf(l.ListenerName))
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		remedy = "add PLAIN to its sasl.enabled.mechanisms"
	case network != nil && network.Op == "remote error":
		remedy = "it refuses this node; compare ssl.keystore.location, ssl.enabled.protocols and " +
			"ssl.cipher.suites with its trust store and its settings"
	case network != nil && network.Op == "dial" && !wire.HungUp(err), errors.Is(err, context.DeadlineExceeded):
		remedy = "start it, or run the check on the machine of a controller"
	default:
		remedy = protocol
	}
	return fmt.Errorf("%w; %s", err, remedy)
}

// LoginAtApache returns the credentials with which Apache's controller would authenticate at the
// others, or nil if it needs none or the settings lack them.
func (n *Node) LoginAtApache() *Login {
	if n.login != nil {
		return NewLogin(n.login.kafkas())
	}
	mechanism := n.settings.Properties["sasl.mechanism.controller.protocol"]
	keys := ofMechanism(mechanism, n.settings.OfListener(n.ListenerName))
	keys["sasl.mechanism"] = mechanism
	login, err := sasl.NewLogin(keys)
	if n.SASL == nil || err != nil { // the refusal of the other controller then names the cause
		return nil
	}
	return NewLogin(login)
}

// AddAddresses names further controllers than the settings do. Call it before a port is served.
func (n *Node) AddAddresses(more func() []string) { n.moreAddresses = more }

// SetFallbackImage sets the image with the users for the time before the controller has one.
func (u *Users) SetFallbackImage(img *image.Image) { u.fallback.Store(img) }
