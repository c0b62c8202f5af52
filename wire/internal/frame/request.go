package frame

// This file decodes the frame of a request. The header and the body are separate steps, so that a server
// can check the API and wait for memory before it decodes the body. The package comment has the layout.

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// MinRequestSize is the size of the fields that start every request header: the API key, the version
// and the correlation id.
const MinRequestSize = 2 + 2 + 4

// These errors describe a body. DecodeRequest puts the name of the API before them.
const (
	errTooShort   = Malformed("ends early, or contains a wrong length")
	errLongString = Malformed("contains a string of more than 32767 bytes")
)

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

// DecodeRequest decodes a body into a request. As in Apache, bytes after the last field have no
// meaning, and a string has at most 32,767 bytes.
func DecodeRequest(req kmsg.Request, body []byte) error {
	err := decodeBody(req, body)
	if err == nil && hasLongString(req, len(body)) {
		err = errLongString
	}
	if err != nil {
		return Malformed(fmt.Sprintf("%s version %d %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err))
	}
	return nil
}

// hasLongString reports whether a decoded request has a string that the protocol does not allow.
// kmsg decodes such a string but cannot encode it, so no response could repeat it.
func hasLongString(req kmsg.Request, bodySize int) bool {
	// Few requests are long enough to hold such a string, so few need the costly check below.
	if bodySize <= math.MaxInt16 {
		return false
	}

	// kmsg's encoder is the only code that visits each field. It returns nil if one is too long.
	encoded := req.AppendTo(make([]byte, 0, bodySize))
	return encoded == nil
}

// decodeBody decodes the body of a request or a response. No input is known to make kmsg panic. If
// one does, the panic becomes an error, so that only its connection ends and not the process.
func decodeBody(into interface{ ReadFrom([]byte) error }, body []byte) (err error) {
	defer func() {
		value := recover()
		if value != nil {
			err = fmt.Errorf("cannot be decoded: %v", value)
		}
	}()

	if err := into.ReadFrom(body); err != nil {
		return errTooShort // kmsg has only one error, so no detail is lost.
	}
	return nil
}
