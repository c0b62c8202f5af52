package controller

// This file serves Envelope (KIP-590). A broker forwards a client's request in it, with the client's principal and
// address. The inner request runs as if the client had sent it here, and the broker passes its response on.
//
// An envelope must not end the broker's connection. After a closed connection the broker would repeat the request until
// its timeout, and the requests of all its other clients would wait behind it. So a request that is malformed, panics
// or has a response that cannot be encoded gets an error in the envelope instead.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/writer"
	"yakt/wire/bounded"
	"yakt/wire/reply"
)

// envelope serves Envelope v0. It turns a panic in either phase of the inner request into an error of
// the envelope.
func envelope(c *Controller, ctx context.Context, from access.Caller, req *kmsg.EnvelopeRequest) finishFunc {
	answerPanic := func() (answer, error) {
		return answer{response: refuseRequest(req, writer.ErrPanicked)}, nil
	}

	var finish finishFunc
	panicked := c.catchPanic(from, func() { finish = c.openEnvelope(ctx, from, req) })
	if panicked {
		return answerPanic
	}

	return func() (a answer, err error) {
		panicked := c.catchPanic(from, func() { a, err = finish() })
		if panicked {
			return answerPanic()
		}
		return a, err
	}
}

// catchPanic does a part of the work for an envelope, and reports whether it has caught a panic. Without
// Config.OnPanic it catches none.
func (c *Controller) catchPanic(broker access.Caller, work func()) (caught bool) {
	if c.onPanic != nil {
		defer func() {
			value := recover()
			if value != nil {
				c.onPanic(kmsg.Envelope.Name(), broker.Principal, broker.Host, value)
				caught = true
			}
		}()
	}

	work()
	return false
}

// openEnvelope begins the request inside an envelope.
func (c *Controller) openEnvelope(ctx context.Context, broker access.Caller, req *kmsg.EnvelopeRequest) finishFunc {
	resp := req.ResponseKind().(*kmsg.EnvelopeResponse)

	client, inner, refusal := unpackEnvelope(broker, req)
	if refusal != nil {
		c.logger.Warn("envelope refused; cannot process a client's request that a broker has forwarded",
			"broker", broker.Host, "err", refusal.cause)
		resp.ErrorCode = refusal.err.Code
		return func() (answer, error) { return answer{response: resp}, nil }
	}

	finishInner := c.beginForwarded(ctx, client, inner)
	return func() (answer, error) {
		a, err := finishInner()
		if err != nil {
			return answer{}, err
		}

		if a.notController {
			// The broker learns only from the envelope that it has to look for the active controller.
			resp.ErrorCode = kerr.NotController.Code
		} else {
			// The client reads from the brokers, so the response to a change waits until they have fetched it.
			c.observers.AwaitBrokers(ctx, a.change, brokerIDOf(broker))
			c.putIntoEnvelope(resp, inner, a.response, broker.Host)
		}
		return answer{response: &reply.Forwarded{EnvelopeResponse: resp, Inner: a.response}}, nil
	}
}

// beginForwarded begins a request that another node has forwarded, or refuses it for its number of entries.
func (c *Controller) beginForwarded(ctx context.Context, client access.Caller, inner *forwardedRequest) finishFunc {
	if inner.tooManyEntries {
		c.logger.Warn("forwarded request refused: too many entries",
			"client", client.Host, "api", kmsg.NameForKey(inner.request.Key()), "limit", bounded.MaxEntries)
		return func() (answer, error) { return answer{response: RefuseEntries(inner.request)}, nil }
	}

	finish, _ := c.begin(ctx, client, inner.request)
	return finish
}

// envelopeRefusal says why the request in an envelope does not run.
type envelopeRefusal struct {
	// err is what the broker is told.
	err *kerr.Error
	// cause has the details for the controller's log.
	cause error
}

// unpackEnvelope returns the client for whom a broker has sent an envelope, and the client's request.
func unpackEnvelope(
	broker access.Caller, req *kmsg.EnvelopeRequest,
) (client access.Caller, inner *forwardedRequest, refusal *envelopeRefusal) {
	principal, usedToken, err := decodePrincipal(req.RequestPrincipal)
	if err != nil {
		return access.Caller{}, nil, &envelopeRefusal{kerr.PrincipalDeserializationFailure, err}
	}

	host, ok := netip.AddrFromSlice(req.ClientHostAddress)
	if !ok {
		cause := fmt.Errorf("the client's IP address has the invalid length of %d bytes, which no Kafka broker sends; "+
			"check which process has forwarded the request", len(req.ClientHostAddress))
		return access.Caller{}, nil, &envelopeRefusal{kerr.InvalidRequest, cause}
	}

	inner, err = decodeForwarded(req.RequestData)
	if err != nil {
		return access.Caller{}, nil, &envelopeRefusal{kerr.UnsupportedVersion, err}
	}
	key := inner.request.Key()
	if !apis[key].forwardable {
		cause := fmt.Errorf("%s cannot be forwarded", kmsg.NameForKey(key))
		return access.Caller{}, nil, &envelopeRefusal{kerr.InvalidRequest, cause}
	}

	client = access.Caller{
		Principal:          principal,
		TokenAuthenticated: usedToken,
		Host:               host.String(),
		ClientID:           inner.clientID,
		Listener:           broker.Listener,
		Port:               broker.Port,
		Forwarder:          broker.Host,
		ForwarderPrincipal: broker.Principal,
		Rights:             broker.Rights,
	}
	return client, inner, nil
}

// putIntoEnvelope encodes the response to a forwarded request into that of its envelope. If it cannot be
// encoded, the envelope gets an error.
func (c *Controller) putIntoEnvelope(
	outer *kmsg.EnvelopeResponse, inner *forwardedRequest, resp kmsg.Response, brokerHost string,
) {
	outer.ResponseData = inner.encode(resp)
	if outer.ResponseData == nil {
		c.logger.Warn("forwarded response cannot be encoded",
			"broker", brokerHost, "api", kmsg.NameForKey(inner.request.Key()))
		outer.ErrorCode = kerr.UnknownServerError.Code
	}
}

// forwardedRequest is a request inside an envelope. There it has the usual header of a request:
//
//	┌───────┬─────────┬───────────────┬─────────────────────┬──────────────┬──────┐
//	│ key   │ version │ correlation   │ client id           │ tags         │ body │
//	│ int16 │ int16   │ int32         │ int16 length, bytes │ if flexible  │      │
//	└───────┴─────────┴───────────────┴─────────────────────┴──────────────┴──────┘
type forwardedRequest struct {
	correlationID int32
	clientID      string
	request       kmsg.Request
	// tooManyEntries says that request has only the first entries of what the client has sent, and must not run.
	tooManyEntries bool
}

var errShortHeader = errors.New("the header of the forwarded request is cut off")

// maxString is the length in bytes up to which Kafka's protocol allows a string.
const maxString = math.MaxInt16

// decodeForwarded decodes the request in an envelope. It refuses what package wire would refuse in a
// request that was sent directly.
func decodeForwarded(data []byte) (*forwardedRequest, error) {
	reader := kbin.Reader{Src: data}
	key := reader.Int16()
	version := reader.Int16()
	f := &forwardedRequest{correlationID: reader.Int32()}
	clientID := reader.NullableString()
	if !reader.Ok() {
		return nil, errShortHeader
	}
	if clientID != nil {
		f.clientID = *clientID
	}

	const forwarded = true
	row, ok := apis[key]
	if !ok || !row.supports(version, forwarded) {
		return nil, fmt.Errorf("%s v%d is not supported", kmsg.NameForKey(key), version)
	}
	f.request = kmsg.RequestForKey(key)
	f.request.SetVersion(version)

	// Only the API and its version tell whether the header ends with tagged fields.
	if f.request.IsFlexible() {
		kmsg.SkipTags(&reader)
	}
	if !reader.Ok() {
		return nil, errShortHeader
	}

	err := bounded.Decode(f.request, reader.Src)
	f.tooManyEntries = errors.Is(err, bounded.ErrTooManyEntries)
	if err != nil && !f.tooManyEntries {
		return nil, fmt.Errorf("%s v%d %w", kmsg.NameForKey(key), version, err)
	}
	return f, nil
}

// encode returns the response with its header, as the broker sends it to the client. It returns nil if
// the response cannot be encoded.
func (f *forwardedRequest) encode(resp kmsg.Response) []byte {
	header := binary.BigEndian.AppendUint32(nil, uint32(f.correlationID))
	if resp.IsFlexible() {
		header = append(header, 0) // The header has no tagged fields.
	}
	return resp.AppendTo(header)
}

var errPrincipal = errors.New("the client's principal is not in the format of Kafka's default principal.builder.class, " +
	"the only one that YAKt reads")

// decodePrincipal decodes a principal as Apache's default principal builder encodes it: version 0
// (int16), type, name, a flag for delegation tokens, tags. The flag tells that the client logged in
// with a token.
func decodePrincipal(data []byte) (principal string, usedToken bool, err error) {
	reader := kbin.Reader{Src: data}
	version := reader.Int16()
	kind := reader.CompactString()
	name := reader.CompactString()
	usedToken = reader.Bool()
	kmsg.SkipTags(&reader)
	if err := reader.Complete(); err != nil {
		return "", false, errPrincipal
	}

	// The name may be empty, as it is for a certificate without a subject.
	if version != 0 || kind == "" {
		return "", false, errPrincipal
	}
	if len(kind) > maxString || len(name) > maxString {
		return "", false, errPrincipal
	}
	return kind + ":" + name, usedToken, nil
}
