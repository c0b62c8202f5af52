// Package bounded decodes the body of a request within the limits that hold for all requests, also inside an Envelope.
// It stands apart from package wire, which handlers do not import.
//
// The length of a request does not bound its memory. An entry of two bytes decodes into a struct of fifty, and gets a
// larger one in the response. So the entries are counted in the encoded body, before anything is allocated for them.
package bounded

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// MaxEntries limits the entries of all lists in a request together, such as its topics and their partitions. It has room for
// a million partitions in half a million topics. The ids in a list of replicas do not count.
const MaxEntries = 1_500_000

const (
	// entriesPerTag is what a tagged field counts for. kmsg allocates a map of over 300 bytes for an unknown one.
	entriesPerTag = 4
	// minTagBytes is the size of a tagged field without content. Nothing counts for more with fewer bytes.
	minTagBytes = 2
)

// ErrTooManyEntries is the error for a request beyond MaxEntries.
var ErrTooManyEntries = fmt.Errorf("has more than %d entries", MaxEntries)

var (
	errTooShort   = errors.New("ends early, or contains a wrong length")
	errLongString = fmt.Errorf("contains a string of more than %d bytes", math.MaxInt16)
)

// Decode decodes a body into an empty request that has its version. As in Apache, bytes after the last field have no
// meaning, and a string has at most 32,767 bytes. An error continues a sentence that begins with the name of the API.
//
// With ErrTooManyEntries, the request has only the first entry of each list. It must not run. Its use is to build the
// refusal, because many responses have no other place for an error than their entries.
func Decode(req kmsg.Request, body []byte) error {
	mayHaveTooMany := len(body)/minTagBytes*entriesPerTag > MaxEntries
	if mayHaveTooMany {
		layout := layoutOf(req.Key(), req.GetVersion())
		entries, complete := layout.count(body)
		if !complete {
			return errTooShort
		}
		if entries > MaxEntries {
			if err := decode(req, layout.firstEntries(body)); err != nil {
				return err
			}
			return ErrTooManyEntries
		}
	}
	return decode(req, body)
}

// decode decodes a body with any number of entries. No input is known to make kmsg panic. If one does, the panic becomes
// an error, so that it does not end the process.
func decode(req kmsg.Request, body []byte) (err error) {
	defer func() {
		value := recover()
		if value != nil {
			err = fmt.Errorf("cannot be decoded: %v", value)
		}
	}()

	if err := req.ReadFrom(body); err != nil {
		return errTooShort // kmsg has only one error, so no detail is lost.
	}
	if hasLongString(req, len(body)) {
		return errLongString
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
