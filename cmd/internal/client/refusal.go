package client

// This file tells the failures of a request to a broker that only an operator can mend from those that may pass. An
// election waits only for the latter. In doubt a failure may pass, since a needless wait loses no records.

import (
	"crypto/tls"
	"errors"
	"net"

	"github.com/twmb/franz-go/pkg/kerr"
)

// refusalError is a failure that each further attempt would repeat.
type refusalError struct{ error }

// Refused is the method by which the controller recognizes such an error.
func (refusalError) Refused() bool { return true }

func (e refusalError) Unwrap() error { return e.error }

// RejectsCredentials reports whether a connection has failed because one end does not accept the other one's
// certificate or login.
func RejectsCredentials(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	loginFailed := errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism)
	return untrusted || loginFailed || isTLSAlert(err)
}

// isTLSAlert reports whether the other end has sent an alert, which crypto/tls calls a remote error.
func isTLSAlert(err error) bool {
	failed, found := errors.AsType[*net.OpError](err)
	return found && (failed.Op == "remote error" || isTLSAlert(failed.Err))
}
