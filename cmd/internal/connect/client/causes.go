package client

// This file turns a failed connection into its cause and a remedy, for all commands, over HTTP and over Kafka's protocol.
// It only reads the error. diagnosis.go sends further requests if an error does not show its cause.

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/connect/dialer"
	"yakt/records/text/escape"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// ErrMismatch marks the error of a server that runs, but whose protocol, certificate or login does not fit the client's
// settings. The error has its own remedy, and a start of that server would not help.
var ErrMismatch = errors.New("the client's settings do not fit the server")

// errLoginRequired says that a listener with SASL has closed the connection of a client without a login.
var errLoginRequired = errors.New("the listener requires a login")

// errLoginUnconfirmed says that a node which serves requests has closed the connection during a login.
var errLoginUnconfirmed = errors.New("the node cannot confirm the login")

// connectionError is a failed connection whose cause is known.
type connectionError struct {
	// text has the cause. For a mismatch, it also has the remedy.
	text       string
	isMismatch bool
	err        error
}

func (e *connectionError) Error() string { return e.text }
func (e *connectionError) Unwrap() error { return e.err }

// Is makes a mismatch an ErrMismatch.
func (e *connectionError) Is(target error) bool { return target == ErrMismatch && e.isMismatch }

// explain rewords the error of a connection to an address as its cause and a remedy. It returns nil, an error that it has
// explained before, and one whose cause it does not know, unchanged.
//
// An address at which nothing answers gets no remedy here, because another server may answer. See WithServerAdvice.
func (c *Client) explain(addr string, err error) error {
	if err == nil || errors.As(err, new(*connectionError)) {
		return err
	}
	unanswered := func(cause string) error { return &connectionError{text: cause, err: err} }
	mismatch := func(cause, remedy string) error {
		return &connectionError{text: cause + "; " + remedy, isMismatch: true, err: err}
	}

	dnsErr, isDNSErr := errors.AsType[*net.DNSError](err)
	refusal, isServerRefused := errors.AsType[*tls.CertificateVerificationError](err)
	alert := dialer.TLSAlert(err)
	isUnauthorized := Status(err) == http.StatusUnauthorized

	switch {
	// This comes first, because it may wrap a failed connection to the issuer of tokens, which is not the server's fault.
	case errors.Is(err, sasl.ErrNoToken):
		return &connectionError{text: reasonOf(err), isMismatch: true, err: err}

	case isDNSErr:
		return unanswered(fmt.Sprintf("cannot resolve the host name in %s (%s)", addr, dnsErr.Err))
	case errors.Is(err, syscall.ECONNREFUSED):
		return unanswered("nothing listens at " + addr + " (connection refused)")

	case errors.Is(err, wire.ErrHTTPOnly):
		return mismatch(addr+" speaks only HTTP, as a proxy or a health check port does, but this command needs Kafka's protocol",
			"set --server to a controller's own port, or to a TCP proxy for it")
	case errors.Is(err, wire.ErrNotKafka):
		return mismatch(addr+" speaks another protocol than Kafka's",
			"set --server to a controller's own port, and not to an HTTP proxy or another service")

	case errors.Is(err, wire.ErrTLSOnly):
		return mismatch(addr+" accepts only TLS", c.adviseSetting("security.protocol=SSL or SASL_SSL, and ssl.truststore.location"))
	case errors.As(err, new(tls.RecordHeaderError)):
		return mismatch(addr+" does not use TLS", c.advisePlaintext())
	case errors.Is(err, ssl.ErrNoHandshake):
		return mismatch(addr+" closed the connection during the TLS handshake, as a port without TLS does",
			c.advisePlaintext()+"; if it does use TLS, check that the controller behind it runs")

	case isServerRefused:
		return mismatch(c.explainCertificate(addr, refusal))
	case refusesClientCertificate(err):
		return mismatch(fmt.Sprintf("%s requires a client certificate that it trusts (%v)", addr, alert),
			c.adviseSetting("ssl.keystore.location to a key store with such a certificate"))
	case alert != nil:
		return mismatch(fmt.Sprintf("%s refused the TLS handshake (%v)", addr, alert),
			"compare ssl.enabled.protocols and ssl.cipher.suites with the controller's, "+
				"and set ssl.keystore.location if it requires a client certificate")

	case errors.Is(err, errLoginRequired), isUnauthorized && c.Login == nil:
		return mismatch(addr+" requires authentication",
			c.adviseSetting("security.protocol=SASL_"+c.transport()+", sasl.mechanism and sasl.jaas.config"))
	case errors.Is(err, kerr.SaslAuthenticationFailed), isUnauthorized:
		return mismatch(fmt.Sprintf("%s refused the credentials in %s (%s)", addr, c.origin(), reasonOf(err)),
			"correct sasl.jaas.config there")
	case errors.Is(err, errLoginUnconfirmed):
		return mismatch(addr+" has not accepted the login, and its users may be out of date, as they are without an active controller",
			"check sasl.jaas.config in "+c.origin()+", or ask another controller")
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return mismatch(fmt.Sprintf("%s refused the login (%s)", addr, reasonOf(err)), c.adviseSetting("sasl.mechanism to one of them"))
	case errors.Is(err, kerr.IllegalSaslState):
		return mismatch(addr+" does not use SASL", c.adviseSetting("security.protocol="+c.transport()))
	}
	return err
}

// refusesClientCertificate reports whether a server has ended a connection because of the client's certificate, or the
// lack of one. It goes by the text, since crypto/tls does not export the type of an alert.
func refusesClientCertificate(err error) bool {
	alert := dialer.TLSAlert(err)
	return alert != nil && strings.Contains(alert.Error(), "certificate")
}

// explainCertificate returns why this client has refused the certificate of a server, and the remedy.
func (c *Client) explainCertificate(addr string, refusal *tls.CertificateVerificationError) (cause, remedy string) {
	leaf := refusal.UnverifiedCertificates[0]
	subject := "the certificate of " + addr
	wrongName, hasWrongName := errors.AsType[x509.HostnameError](refusal)
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](refusal)

	switch {
	case errors.As(refusal, new(x509.UnknownAuthorityError)), errors.As(refusal, new(x509.SystemRootsError)):
		return fmt.Sprintf("%s is signed by an unknown authority, %q", subject, leaf.Issuer),
			c.adviseSetting("ssl.truststore.location to a trust store with that CA") + "; a PEM file also needs ssl.truststore.type=PEM"

	case hasWrongName:
		cause = subject + " is not valid for " + wrongName.Host
		remedy = "issue it again with " + wrongName.Host + " as a subject alternative name"
		if names := alternativeNames(leaf); len(names) > 0 {
			cause += ", only for " + strings.Join(names, ", ")
			remedy = "connect to a host that the certificate names, or " + remedy
		}
		return cause, remedy

	case isInvalid && invalid.Reason == x509.Expired:
		return fmt.Sprintf("%s has expired or is not valid yet (%s)", subject, invalid.Detail),
			"renew it, or correct the clock of this machine"
	}
	return fmt.Sprintf("%s is not valid (%v)", subject, refusal.Err), "replace it in the controller's key store"
}

// alternativeNames returns the host names and IP addresses for which a certificate is valid.
func alternativeNames(certificate *x509.Certificate) []string {
	names := slices.Clone(certificate.DNSNames)
	for _, ip := range certificate.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// reasonOf returns the text of a failed login without the address.
func reasonOf(err error) string {
	if problem, ok := errors.AsType[*Problem](err); ok {
		reason, _, _ := strings.Cut(problem.Detail, ". Send a ") // The rest is advice for users of curl.
		return escape.Text(reason)
	}
	if failed, ok := err.(*net.OpError); ok {
		return failed.Err.Error()
	}
	return err.Error()
}

// adviseSetting returns the advice to give the client some properties. A controller's file is no place for them.
func (c *Client) adviseSetting(properties string) string {
	if c.configFile == "" || c.controllerAddr != "" {
		return "add --command-config with a client's file that sets " + properties
	}
	return "in the --command-config " + c.configFile + ", set " + properties
}

// advisePlaintext returns the advice to turn the client's TLS off.
func (c *Client) advisePlaintext() string {
	switch {
	case c.tlsFromURL:
		return "write http:// instead of https://"
	case c.Login != nil:
		return c.adviseSetting("security.protocol=SASL_PLAINTEXT")
	}
	return c.adviseSetting("security.protocol=PLAINTEXT")
}

// transport returns the client's security protocol without SASL.
func (c *Client) transport() string {
	if c.TLS != nil {
		return "SSL"
	}
	return "PLAINTEXT"
}

// origin names the place from which the client has its credentials.
func (c *Client) origin() string {
	if c.configFile == "" {
		return "the local controller's settings"
	}
	return c.configFile
}

// Unanswered reports whether an error, which may join those of several servers, says that no server could be reached.
func Unanswered(err error) bool {
	// If the failed dial is that of the leader, the server that named it has answered.
	anyAnswered := errors.Is(err, ErrMismatch) || Status(err) != 0 || mayPass(err)
	return DialFailed(err) && !anyAnswered
}

// WithServerAdvice adds the remedy to an error that is Unanswered. It returns any other error, and nil, unchanged.
func WithServerAdvice(err error) error {
	if !Unanswered(err) {
		return err
	}
	return fmt.Errorf("%w; set --server to a running controller", err)
}
