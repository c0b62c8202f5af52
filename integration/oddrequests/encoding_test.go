package oddrequests

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// correlation is the correlation id of each request.
const correlation = 7

// request is a request whose strings need not be valid. kmsg refuses to write a string that is too
// long, and cannot write null where none is allowed. So it gets a placeholder for each odd string, which
// encode then replaces.
type request struct {
	kmsg.Request
	// texts has the string for each placeholder, by its number. Nil stands for null.
	texts []*string
}

// placeholder is long enough that no other bytes of a request look like it, or like its length.
func placeholder(number int) string { return fmt.Sprintf("placeholder %0200d", number) }

// setString sets a field of the type string or *string.
func (r *request) setString(place reflect.Value, text *string) {
	value := placeholder(len(r.texts))
	r.texts = append(r.texts, text)

	if place.Kind() == reflect.Pointer {
		place.Set(reflect.ValueOf(&value))
	} else {
		place.SetString(value)
	}
}

// encode returns the body of the request.
func (r *request) encode() []byte {
	body := r.AppendTo([]byte{})
	for number, text := range r.texts {
		written := appendString(nil, new(placeholder(number)), r.IsFlexible())
		wanted := appendString(nil, text, r.IsFlexible())
		if bytes.Count(body, written)*len(wanted) > maxBody {
			return nil
		}

		body = bytes.ReplaceAll(body, withSize(written), withSize(wanted)) // in a tagged field
		body = bytes.ReplaceAll(body, written, wanted)
	}
	if len(body) > maxBody {
		return nil
	}
	return body
}

// maxBody keeps a request below the controller's limit for a frame. encode returns nil for a longer one.
const maxBody = 7 << 20

func withSize(value []byte) []byte {
	return append(binary.AppendUvarint(nil, uint64(len(value))), value...)
}

// appendString writes any string. Before flexible versions its length has 16 bits, and overflows.
func appendString(dst []byte, text *string, flexible bool) []byte {
	length := -1
	content := ""
	if text != nil {
		length = len(*text)
		content = *text
	}

	if flexible {
		dst = binary.AppendUvarint(dst, uint64(length+1))
	} else {
		dst = binary.BigEndian.AppendUint16(dst, uint16(length))
	}
	return append(dst, content...)
}

// withHeader returns a body behind the header of its request.
func withHeader(req kmsg.Request, clientID *string, body []byte) []byte {
	out := binary.BigEndian.AppendUint16(nil, uint16(req.Key()))
	out = binary.BigEndian.AppendUint16(out, uint16(req.GetVersion()))
	out = binary.BigEndian.AppendUint32(out, correlation)
	out = appendString(out, clientID, false)
	if req.IsFlexible() {
		out = append(out, 0)
	}
	return append(out, body...)
}

// envelope returns the Envelope in which a broker forwards a request with its header for a user.
func envelope(user string, inner []byte) *kmsg.EnvelopeRequest {
	principal := appendString([]byte{0, 0}, new("User"), true)
	principal = appendString(principal, &user, true)
	principal = append(principal, 0, 0) // no delegation token, and no tags

	return &kmsg.EnvelopeRequest{RequestData: inner, RequestPrincipal: principal, ClientHostAddress: []byte{127, 0, 0, 1}}
}

// damage cuts a body off, or overwrites a few of its bytes. That reaches the lengths of lists and tags.
func damage(random *rand.Rand, req kmsg.Request, body []byte) (damaged []byte, how string) {
	at := random.IntN(len(body))

	// Overwritten bytes could turn a listener into the address of somebody else.
	hasListeners := reflect.ValueOf(req).Elem().FieldByName("Listeners").IsValid()
	if hasListeners || req.Key() == kmsg.Envelope.Int16() || random.IntN(4) == 0 {
		return body[:at], fmt.Sprintf("cut off after %d bytes", at)
	}

	patterns := [][]byte{{0}, {0xff}, {0x7f, 0xff, 0xff, 0xff}, {0xff, 0xff, 0xff, 0xff, 0x0f}}
	pattern := patterns[random.IntN(len(patterns))]
	copy(body[at:], pattern)
	return body, fmt.Sprintf("with %x at byte %d", pattern, at)
}

// isValid reports whether the protocol allows a body. The controller must answer such a request.
func isValid(req kmsg.Request, body []byte) bool {
	decoded := kmsg.RequestForKey(req.Key())
	decoded.SetVersion(req.GetVersion())
	return decoded.ReadFrom(body) == nil && decoded.AppendTo([]byte{}) != nil
}

// decodeResponse decodes a response with its header. It fails if a client could not read it.
func decodeResponse(req kmsg.Request, data []byte) (kmsg.Response, error) {
	body, ok := bytes.CutPrefix(data, binary.BigEndian.AppendUint32(nil, correlation))
	if !ok {
		return nil, errors.New("it lacks the correlation id")
	}

	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if resp.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		body, ok = bytes.CutPrefix(body, []byte{0})
		if !ok {
			return nil, errors.New("its header lacks the end of the tags")
		}
	}

	if err := resp.ReadFrom(body); err != nil {
		return nil, err
	}
	if again := resp.AppendTo([]byte{}); len(again) != len(body) {
		return nil, errors.New("it has a string that is too long, or bytes after its end")
	}
	return resp, nil
}
