// Package reply has what a handler of Kafka's protocol may return beside kmsg's responses and plain errors. It stands apart from
// package wire, which handlers do not import.
package reply

import "github.com/twmb/franz-go/pkg/kmsg"

// Body is a response with its own encoding. It has no fields in which the metrics could look for error codes.
type Body interface {
	kmsg.Response
	// EachErrorCode calls f with each error code of the response. One that is not built yet may do so later.
	EachErrorCode(f func(code int16))
}

// Encoded is a response of which parts are encoded already.
type Encoded struct{ Body }

// Deferred is a response whose AppendTo may wait, until the context of its request ends. The server continues to read
// meanwhile, so that it notices when the client leaves.
type Deferred struct{ Body }

// Forwarded is the response to an Envelope whose request has run.
type Forwarded struct {
	*kmsg.EnvelopeResponse
	// Inner is the response for the broker's client. Its errors are those that count.
	Inner kmsg.Response
}

// CloseWhenIdle is an error beside a response. The server answers the requests that the client has sent meanwhile, for at
// most two seconds, before it closes the connection.
type CloseWhenIdle struct{ Reason string }

func (e CloseWhenIdle) Error() string { return e.Reason }
