package security

// This file tries the connections between controllers before a migration, while Apache's controllers still run. A
// mistake in TLS or SASL then shows while it does no harm, together with the line of the properties that mends it.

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
	"yakt/cmd/internal/connect/peers"
	"yakt/wire"
	"yakt/wire/ssl"
)

// Rehearse connects to a voter, which may be one of Apache's, with the TLS and the credentials that this node will use.
// The error says what would fail, and which line of the properties mends it.
func (l *Listener) Rehearse(ctx context.Context, addr string) error {
	if err := l.checkOwnAuthorization(); err != nil {
		return err
	}

	conn, err := Connect(ctx, addr, l.TLS)
	if err != nil {
		return l.withRemedy(err)
	}
	defer conn.Close()

	// The handshake alone is no proof: with TLS 1.3, a refusal of this node's certificate arrives with the first response.
	if _, err := wire.Ask(ctx, conn, peers.ClientID, kmsg.NewPtrApiVersionsRequest()); err != nil {
		return l.withRemedy(err)
	}

	switch {
	case l.login != nil:
		if err := wire.LogIn(ctx, conn, peers.ClientID, *l.login); err != nil {
			return l.withRemedy(err)
		}
	case l.Authenticates():
		// Without a login, checkOwnAuthorization has shown that the listener has TLS.
		return l.rehearseCertificate(conn.(*ssl.Conn))
	}
	return nil
}

// rehearseCertificate checks that the voter at the other end will count as a controller by its certificate: both when
// this node calls it, and when it calls this node.
func (l *Listener) rehearseCertificate(conn *ssl.Conn) error {
	c, err := l.serverCredential(conn)
	if err != nil {
		return err
	}

	// If the voter cannot use this certificate as a client, it calls with another one. That one never answers at its
	// address, so this node would not recognize it by the address.
	if isServerOnly(c.certificate) && !l.isIdentifiedAnywhere(c) {
		return fmt.Errorf("the certificate of %s is only for servers (no clientAuth usage), "+
			"so that controller connects with another certificate; "+
			"list the principals of both in %s=%[1]s;…", c.principal, config.ControllersKey)
	}
	return nil
}

// isServerOnly reports whether the extended key usage of a certificate forbids its use by a client.
func isServerOnly(certificate *x509.Certificate) bool {
	usages := certificate.ExtKeyUsage
	if len(usages) == 0 {
		return false
	}
	return !slices.Contains(usages, x509.ExtKeyUsageClientAuth) && !slices.Contains(usages, x509.ExtKeyUsageAny)
}

// withRemedy adds to the error of a connection what the operator has to change.
func (l *Listener) withRemedy(err error) error { return fmt.Errorf("%w; %s", err, l.remedyFor(err)) }

// remedyFor returns the change that probably mends a failed connection. In its text, "it" is the other voter.
func (l *Listener) remedyFor(err error) string {
	// This node has refused the voter's certificate. The last of these errors wraps the other two.
	if wrongHost, ok := errors.AsType[x509.HostnameError](err); ok {
		return "add " + wrongHost.Host + " to its certificate, " +
			"or set ssl.endpoint.identification.algorithm= without a value, which lets any certificate of the CA pass for that host"
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "add its CA to the store in ssl.truststore.location"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "replace the certificate in its ssl.keystore.location"
	}

	// The voter has refused this node's login.
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		return fmt.Sprintf(`add user_%s="PASSWORD" to its %splain.sasl.jaas.config`,
			l.login.User(), config.PrefixOf(l.ListenerName))
	}
	if errors.Is(err, kerr.UnsupportedSaslMechanism) {
		return "add PLAIN to its sasl.enabled.mechanisms"
	}

	// The voter has refused the handshake. That is how crypto/tls names an alert from the other end.
	operation := failedOperation(err)
	if operation == "remote error" {
		return "that controller rejects the TLS handshake; check that it trusts this node's certificate (ssl.keystore.location), " +
			"and that ssl.enabled.protocols and ssl.cipher.suites match"
	}

	unreachable := operation == "dial" && !wire.HungUp(err)
	if unreachable || errors.Is(err, context.DeadlineExceeded) {
		return "start that controller, or run the check on a controller's machine"
	}

	// The voter runs, but does not understand this node, as when only one of the two uses TLS.
	return "correct " + l.ListenerName + ":" + string(l.Protocol) + " in listener.security.protocol.map"
}

// failedOperation returns the network operation that has caused an error, such as "dial" or "read", or "" if there is
// none. DialError labels any failure of a handshake as "dial", so this looks below that label for another operation.
func failedOperation(err error) string {
	operation := ""
	for {
		opErr, ok := errors.AsType[*net.OpError](err)
		if !ok {
			return operation
		}

		operation = opErr.Op
		if operation != "dial" {
			return operation
		}
		err = opErr.Err
	}
}
