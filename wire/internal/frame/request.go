package frame

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// MinRequestSize is the length of the fields that start every request header.
const MinRequestSize = 2 + 2 + 4

// Header is the header of a request.
type Header struct {
	Key, Version  int16
	CorrelationID int32
	ClientID      string
}

// ParseHeader reads the header up to the correlation id, and returns the rest of the frame. The frame
// must have at least MinRequest bytes.
func ParseHeader(frame []byte) (Header, []byte) {
	return Header{
		Key:           int16(binary.BigEndian.Uint16(frame)),
		Version:       int16(binary.BigEndian.Uint16(frame[2:])),
		CorrelationID: int32(binary.BigEndian.Uint32(frame[4:])),
	}, frame[MinRequestSize:]
}

// NewRequest reads the rest of the header, and returns an empty request with its encoded body. kmsg
// must know the key. If ClientID is already that of the request, it is not allocated again.
func (h *Header) NewRequest(rest []byte) (req kmsg.Request, body []byte, err error) {
	req = kmsg.RequestForKey(h.Key)
	req.SetVersion(h.Version)
	r := kbin.Reader{Src: rest}
	id := r.Span(int(max(r.Int16(), 0))) // -1 stands for null
	if string(id) != h.ClientID {        // most clients never change it
		h.ClientID = string(id)
	}
	if !r.Ok() {
		return req, nil, Malformed("header ends within the client id")
	}
	if req.IsFlexible() {
		kmsg.SkipTags(&r) // Kafka defines none for request headers
	}
	if !r.Ok() {
		return req, nil, Malformed("header ends within its tags")
	}
	return req, r.Src, nil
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
//
// kmsg's encoder is the only code that visits each field. Few requests are long enough to need it.
func hasLongString(req kmsg.Request, bodyBytes int) bool {
	if bodyBytes <= math.MaxInt16 {
		return false
	}
	return req.AppendTo(make([]byte, 0, bodyBytes)) == nil
}

// decodeBody decodes a body. No input is known to make kmsg panic. If one does, only its connection
// ends.
func decodeBody(into interface{ ReadFrom([]byte) error }, body []byte) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("cannot be decoded: %v", r)
		}
	}()
	if into.ReadFrom(body) != nil { // kmsg has only one error
		return errTooShort
	}
	return nil
}

const (
	errTooShort   = Malformed("ends early, or contains a wrong length")
	errLongString = Malformed("contains a string of more than 32767 bytes")
)

// This file works around github.com/twmb/franz-go/pkg/kmsg v1.15.3. AppendTo writes a tagged field
// in every flexible version, although some fields exist only since a later one. Apache's brokers
// exit when they read such a tag. Delete this file and its test when AppendTo checks the version.

// clearNewerTags removes the tagged fields that a version of a response does not have.
func clearNewerTags(resp kmsg.Response, version int16) {
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		if version < 16 {
			r.Brokers = nil
		}
	case *kmsg.FetchSnapshotResponse:
		if version < 1 {
			r.NodeEndpoints = nil
		}
	}
}
