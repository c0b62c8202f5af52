package wire

// This file reports on logins, for the health checks: which ones fail, and whether the client of an open connection
// could log in again. A login is all that comes before the first request: the TLS handshake, and SASL.

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"math"
	"net"

	"yakt/wire/internal/frame"
	"yakt/wire/sasl"
)

// firstReservedCorrelationID begins the correlation ids that Kafka's SaslClientAuthenticator keeps for itself.
const firstReservedCorrelationID = math.MaxInt32 - 7

// errUnexpectedTLS closes a connection with TLS at a port without it.
const errUnexpectedTLS = frame.Malformed("first byte 0x16 starts a TLS handshake, and this port has no TLS")

// These are the reasons for which a client fails whose security protocol is not that of the listener.
var (
	errMissingSASL    = errors.New("the listener demands SASL, and the client does not use it")
	errUnexpectedSASL = errors.New("the client uses SASL, and the listener does not")
)

// FailedLogin is a connection that was refused for its credentials or its security protocol. The client has chosen all
// of it but the host, so none of it is proof.
type FailedLogin struct {
	// Host is the IP address of the client.
	Host string
	// Principal is the user as whom the client has tried to log in. It is empty unless that user exists.
	Principal string
	// ClientID is the client id of the latest request. It may be empty.
	ClientID string
	// KafkaNode says that the client logs in as only the nodes of Apache Kafka do: with Java's code, and with null as
	// its client id.
	KafkaNode bool
	// TLS says that the failure came before any request, so that nothing but the host is known.
	TLS bool
	// Err is the reason. It may quote the client.
	Err error
}

// RecheckLogin returns an error if the certificate or the SCRAM user with which the sender has logged in is no longer
// the one that this node accepts. The error may be sasl.ErrCredentialChanged or sasl.ErrUserDeleted. It also works
// after the connection has ended.
func (c Caller) RecheckLogin(ctx context.Context) error {
	if c.exchange != nil {
		if err := c.exchange.Recheck(ctx); err != nil {
			return err
		}
	}
	if c.tls != nil {
		return c.tls.RecheckClient()
	}
	return nil
}

// isFromKafkaNode reports whether the header of a SASL request is like those of Apache's brokers and controllers.
// rest is the frame after the correlation id.
//
// An empty client id does not count. Java's admin client sends that during its login unless client.id is set, so a
// wrong password in one of Kafka's tools would raise a warning about brokers.
func isFromKafkaNode(header frame.Header, rest []byte) bool {
	return frame.HasNullClientID(rest) && header.CorrelationID >= firstReservedCorrelationID
}

// claimedPrincipal returns the existing user that the client has named in an exchange that has not succeeded, or "".
func (c *conn) claimedPrincipal() string {
	if c.session == nil || c.session.exchange == nil {
		return ""
	}
	return c.session.exchange.ClaimedPrincipal()
}

// reportFailedLogin passes the failure of a Kafka client to MuxConfig.OnFailedLogin. Only the reader calls it.
func (c *conn) reportFailedLogin(reason error) {
	// A node that may lack the newest users fails correct logins too, until it has caught up.
	if errors.Is(reason, sasl.ErrUnconfirmed) {
		return
	}

	fromMux := muxConnOf(c.netConn)
	if fromMux == nil || fromMux.onFailedLogin == nil {
		return
	}
	fromMux.onFailedLogin(FailedLogin{
		Host:      c.caller.Host,
		Principal: c.claimedPrincipal(),
		ClientID:  c.caller.ClientID,
		KafkaNode: c.kafkaNode,
		Err:       reason,
	})
}

// reportFailedTLS passes the reason why a connection was dropped to MuxConfig.OnFailedLogin, if TLS was refused.
func (c *muxConn) reportFailedTLS(reason error) {
	if c.onFailedLogin == nil || !isTLSRefusal(reason) {
		return
	}
	host, _ := splitAddr(c.RemoteAddr())
	c.onFailedLogin(FailedLogin{Host: host, TLS: true, Err: reason})
}

// isTLSRefusal reports whether one side has refused the TLS of the other, or its lack of TLS. A connection that merely
// breaks or times out is a fault of the network, and must not be blamed on a certificate.
func isTLSRefusal(reason error) bool {
	if errors.Is(reason, errUnexpectedTLS) {
		return true
	}
	failed, ok := errors.AsType[handshakeError](reason)
	if !ok {
		return false
	}

	if _, ok := errors.AsType[*tls.CertificateVerificationError](failed.error); ok {
		return true
	}
	if opErr, ok := errors.AsType[*net.OpError](failed.error); ok {
		return opErr.Op == "remote error" // That is how package tls reports an alert of the client.
	}
	return !errors.Is(failed.error, io.ErrUnexpectedEOF) && !errors.Is(failed.error, context.DeadlineExceeded)
}
