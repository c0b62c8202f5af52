package controller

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
)

// envelope serves Envelope v0 (KIP-590). A broker forwards a client's request in it, with the
// client's principal and address. The inner request runs as if the client had sent it here. The
// response to a change waits until the brokers have fetched it, because the client reads from them.
//
// A panic becomes an error of the envelope. After a closed connection the broker would repeat the
// request until its timeout, and the requests of all its other clients would wait behind it.
func envelope(c *Controller, ctx context.Context, from access.Caller, req *kmsg.EnvelopeRequest) finishFunc {
	failed := func() (answer, error) {
		return answer{response: refuseRequest(req, writer.ErrPanicked)}, nil
	}

	var opened finishFunc
	if c.catchPanic(from, func() { opened = c.openEnvelope(ctx, from, req) }) {
		return failed
	}

	return func() (a answer, err error) {
		if c.catchPanic(from, func() { a, err = opened() }) {
			return failed()
		}
		return a, err
	}
}

// catchPanic does a part of the work for an envelope, and reports whether it has caught a panic.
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
func (c *Controller) openEnvelope(ctx context.Context, from access.Caller, req *kmsg.EnvelopeRequest) finishFunc {
	resp := req.ResponseKind().(*kmsg.EnvelopeResponse)
	refuse := func(e *kerr.Error, err error) finishFunc {
		c.logger.Warn("envelope refused", "broker", from.Host, "err", err)
		resp.ErrorCode = e.Code
		return func() (answer, error) { return answer{response: resp}, nil }
	}
	principal, token, err := decodePrincipal(req.RequestPrincipal)
	if err != nil {
		return refuse(kerr.PrincipalDeserializationFailure, err)
	}
	host, ok := netip.AddrFromSlice(req.ClientHostAddress)
	if !ok {
		return refuse(kerr.InvalidRequest, fmt.Errorf("the client's address has %d bytes", len(req.ClientHostAddress)))
	}
	inner, err := decodeForwarded(req.RequestData)
	if err != nil {
		return refuse(kerr.UnsupportedVersion, err)
	}
	if !apis[inner.request.Key()].forwardable {
		return refuse(kerr.InvalidRequest, fmt.Errorf("%s cannot be forwarded", kmsg.NameForKey(inner.request.Key())))
	}
	client := access.Caller{
		Principal: principal, TokenAuthenticated: token, Host: host.String(), ClientID: inner.clientID,
		Listener: from.Listener, Port: from.Port, Forwarder: from.Host, ForwarderPrincipal: from.Principal,
	}
	finish, _ := c.begin(ctx, client, inner.request)
	return func() (answer, error) {
		a, err := finish()
		switch {
		case err != nil:
			return answer{}, err
		case a.notController:
			resp.ErrorCode = kerr.NotController.Code
		default:
			c.observers.AwaitBrokers(ctx, a.end, brokerIDOf(from))
			resp.ResponseData = inner.encode(a.response)
			if resp.ResponseData == nil {
				// A closed connection would make the broker repeat the request, ahead of those of other clients.
				c.logger.Warn("forwarded response cannot be encoded",
					"broker", from.Host, "api", kmsg.NameForKey(inner.request.Key()))
				resp.ErrorCode = kerr.UnknownServerError.Code
			}
		}
		return answer{response: &envelopeResponse{resp, a.response}}, nil
	}
}

// envelopeResponse also has the response to the client, so that its errors count in the metrics.
type envelopeResponse struct {
	*kmsg.EnvelopeResponse
	inner kmsg.Response
}

// Forwarded returns the response to the client.
func (r *envelopeResponse) Forwarded() kmsg.Response { return r.inner }

// forwardedRequest is a request inside an envelope:
//
//	┌───────┬─────────┬───────────────┬─────────────────────┬──────────────┬──────┐
//	│ key   │ version │ correlation   │ client id           │ tags         │ body │
//	│ int16 │ int16   │ int32         │ int16 length, bytes │ if flexible  │      │
//	└───────┴─────────┴───────────────┴─────────────────────┴──────────────┴──────┘
type forwardedRequest struct {
	correlationID int32
	clientID      string
	request       kmsg.Request
}

var errShortHeader = errors.New("the header of the forwarded request is cut off")

// maxString is the length in bytes up to which Kafka's protocol allows a string.
const maxString = math.MaxInt16

// decodeForwarded decodes the request in an envelope. It refuses what package wire would refuse in a
// request that was sent directly.
func decodeForwarded(b []byte) (*forwardedRequest, error) {
	r := kbin.Reader{Src: b}
	key, version := r.Int16(), r.Int16()
	f := &forwardedRequest{correlationID: r.Int32()}
	if id := r.NullableString(); id != nil {
		f.clientID = *id
	}
	if !r.Ok() {
		return nil, errShortHeader
	}
	row, ok := apis[key]
	if !ok || version < row.minVersion || version > row.maxVersion {
		return nil, fmt.Errorf("%s v%d is not supported", kmsg.NameForKey(key), version)
	}
	f.request = kmsg.RequestForKey(key)
	f.request.SetVersion(version)
	if f.request.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	if !r.Ok() {
		return nil, errShortHeader
	}
	if err := f.request.ReadFrom(r.Src); err != nil {
		return nil, fmt.Errorf("decode %s v%d: %w", kmsg.NameForKey(key), version, err)
	}

	// kmsg decodes a string that is too long, but cannot encode it. No response could repeat it.
	if len(r.Src) > maxString && f.request.AppendTo(make([]byte, 0, len(r.Src))) == nil {
		return nil, fmt.Errorf("%s v%d contains a string of more than %d bytes", kmsg.NameForKey(key), version, maxString)
	}
	return f, nil
}

// encode returns the response with its header, as the broker sends it to the client. It returns nil if
// the response cannot be encoded.
func (f *forwardedRequest) encode(resp kmsg.Response) []byte {
	out := binary.BigEndian.AppendUint32(nil, uint32(f.correlationID))
	if resp.IsFlexible() {
		out = append(out, 0)
	}
	return resp.AppendTo(out)
}

var errPrincipal = errors.New("the principal does not have the form of Apache's default principal builder")

// decodePrincipal decodes a principal as Apache's default principal builder encodes it: version 0
// (int16), type, name, a flag for delegation tokens, tags. The flag tells that the client logged in
// with a token. A certificate without a subject gives an empty name.
func decodePrincipal(b []byte) (principal string, token bool, err error) {
	r := kbin.Reader{Src: b}
	version := r.Int16()
	kind, name := r.CompactString(), r.CompactString()
	token = r.Bool()
	kmsg.SkipTags(&r)
	if err := r.Complete(); err != nil || version != 0 || kind == "" {
		return "", false, errPrincipal
	}
	if len(kind) > maxString || len(name) > maxString {
		return "", false, errPrincipal
	}
	return kind + ":" + name, token, nil
}
