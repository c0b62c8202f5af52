package frame

// This file decodes the frame of a request. The header and the body are separate steps, so that a server
// can check the API and wait for memory before it decodes the body. The package comment has the layout.

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/bounded"
)

// MinRequestSize is the size of the fields that start every request header: the API key, the version
// and the correlation id.
const MinRequestSize = 2 + 2 + 4

// Header is the header of a request.
type Header struct {
	// Key identifies the API, and Version is the version of its request and response.
	Key, Version int16
	// CorrelationID is chosen by the client. The response repeats it.
	CorrelationID int32
	// ClientID is the name that the client gives itself. NewRequest sets it, and ParseHeader does not.
	ClientID string
}

// ParseHeader reads the header up to the correlation id, and returns the rest of the frame. The frame
// must have at least MinRequestSize bytes.
func ParseHeader(frame []byte) (Header, []byte) {
	header := Header{
		Key:           int16(binary.BigEndian.Uint16(frame)),
		Version:       int16(binary.BigEndian.Uint16(frame[2:])),
		CorrelationID: int32(binary.BigEndian.Uint32(frame[4:])),
	}
	return header, frame[MinRequestSize:]
}

// HasNullClientID reports whether the rest that ParseHeader has returned begins with null, and not with a client id.
// Header.ClientID does not tell null from an empty id.
func HasNullClientID(rest []byte) bool {
	reader := kbin.Reader{Src: rest}
	return reader.Int16() < 0
}

// NewRequest completes the header from the rest that ParseHeader has returned. It returns an empty
// request of the header's API and version, and the encoded body for DecodeRequest. kmsg must know the key.
//
// Most clients never change their id. A caller that sets ClientID to the id of the client's previous
// request saves an allocation.
func (h *Header) NewRequest(rest []byte) (req kmsg.Request, body []byte, err error) {
	req = kmsg.RequestForKey(h.Key)
	req.SetVersion(h.Version)

	reader := kbin.Reader{Src: rest}
	idLength := max(reader.Int16(), 0) // The length -1 stands for null, which counts as empty.
	clientID := reader.Span(int(idLength))
	if string(clientID) != h.ClientID {
		h.ClientID = string(clientID)
	}
	if !reader.Ok() {
		return req, nil, Malformed("request header is truncated within the client id")
	}

	if req.IsFlexible() {
		kmsg.SkipTags(&reader) // Kafka defines no tagged fields for request headers.
	}
	if !reader.Ok() {
		return req, nil, Malformed("header ends within its tags")
	}
	return req, reader.Src, nil
}

// DecodeRequest decodes a body into a request, within the limits of package bounded. It returns bounded.ErrTooManyEntries
// as it is, because the request can then get a refusal. Any other error is Malformed.
func DecodeRequest(req kmsg.Request, body []byte) error {
	err := bounded.Decode(req, body)
	if err == nil || errors.Is(err, bounded.ErrTooManyEntries) {
		return err
	}
	return MalformedBody(req, err)
}

// MalformedBody returns the reason to close a connection after an error of bounded.Decode.
func MalformedBody(req kmsg.Request, err error) Malformed {
	return Malformed(fmt.Sprintf("%s version %d %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err))
}
