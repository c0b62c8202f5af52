package query

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client with SASL settings that connects to a listener without SASL gets a clear error. Apache's
// PLAINTEXT listeners answer in the same way.

// SASLHandshake (v0-1) refuses the mechanism.
func SASLHandshake(_ *Context, req *kmsg.SASLHandshakeRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.ErrorCode = kerr.IllegalSaslState.Code
	return resp
}

// SASLAuthenticate (v0-2) refuses the credentials.
func SASLAuthenticate(_ *Context, req *kmsg.SASLAuthenticateRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	message := "SASL is not enabled on this listener; connect without it."
	resp.ErrorCode, resp.ErrorMessage = kerr.IllegalSaslState.Code, &message
	return resp
}
