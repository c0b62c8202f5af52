// Package frame encodes and decodes the frames of Kafka's protocol, for servers and for clients. It
// knows lengths and headers, and leaves the bodies to kmsg. A request and its response look like
// this:
//
//	int32 length | int16 key | int16 version | int32 correlation | client id | tags | body
//	int32 length | int32 correlation | tags | body
//
// The client id is a nullable string. The tags exist if the version is flexible (KIP-482). Only the
// response of ApiVersions never has them: clients read it before they know the server's versions
// (KIP-511).
//
// A server calls [Read], [ParseHeader], [Header.NewRequest] and [DecodeRequest], and can apply its
// limits between these steps. It answers with [EncodeResponse]. A client calls [ReadResponse].
//
// Memory grows with the bytes that have arrived, never with a length that a peer only claims.
package frame

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// LengthSize is the size of the length field that starts each frame. The length does not include it.
	LengthSize = 4
	// MaxUnreserved is the length of the longest frame for which Read reserves no memory.
	MaxUnreserved = 64 << 10
	// initialBufferSize is the most memory that a peer gets for a length alone, before it has sent data.
	initialBufferSize = 4 << 10
	// tlsAlert is the first two bytes with which Kafka's TLS port answers a client without TLS.
	tlsAlert = 0x1503
)

// Malformed is an error that the peer caused, with invalid data or by being too slow.
type Malformed string

func (m Malformed) Error() string { return string(m) }

// These are the errors for the first bytes of another protocol.
const (
	ErrTLSOnly Malformed = "the port only accepts TLS; " +
		"use --command-config with security.protocol=SSL or SASL_SSL, and a trust store"
	ErrHTTPOnly Malformed = "the peer speaks HTTP instead of Kafka's protocol"
	ErrNotKafka Malformed = "the peer sends text instead of Kafka's protocol"
)

// Read reads one frame and returns it without its length field. It reads no byte after the frame. A
// length outside of minLength to maxLength is Malformed.
//
// Before the buffer grows beyond MaxUnreserved, Read calls reserve once with the length of the whole
// frame, unless reserve is nil. The caller can wait for memory there, or end the read with an error.
func Read(r io.Reader, minLength, maxLength int, reserve func(length int) error) ([]byte, error) {
	length, err := readLength(r, minLength, maxLength)
	if err != nil {
		return nil, err
	}

	// The buffer doubles each time that it is full. So it is at most twice as large as the data that
	// has arrived, and a peer cannot exhaust the memory by claiming a length.
	frame := make([]byte, min(length, initialBufferSize))
	received := 0
	for {
		if _, err := io.ReadFull(r, frame[received:]); err != nil {
			// To callers, io.EOF means that the connection has ended between two frames.
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		received = len(frame)
		if received == length {
			return frame, nil
		}

		nextSize := min(length, 2*received)
		outgrowsUnreserved := received <= MaxUnreserved && nextSize > MaxUnreserved
		if reserve != nil && outgrowsUnreserved {
			if err := reserve(length); err != nil {
				return nil, err
			}
		}

		grown := make([]byte, nextSize)
		copy(grown, frame)
		frame = grown
	}
}

// readLength reads the length field of a frame, and checks it.
func readLength(r io.Reader, minLength, maxLength int) (int, error) {
	var field [LengthSize]byte
	if _, err := io.ReadFull(r, field[:]); err != nil {
		return 0, err
	}
	length := int(int32(binary.BigEndian.Uint32(field[:])))
	if length >= minLength && length <= maxLength {
		return length, nil
	}

	// Another protocol looks like a huge length. An error about that length would not tell what is wrong.
	firstTwoBytes := length >> 16
	isText := !slices.ContainsFunc(field[:], func(b byte) bool { return b < ' ' || b > '~' })
	switch {
	case firstTwoBytes == tlsAlert:
		return 0, ErrTLSOnly
	case string(field[:]) == "HTTP":
		return 0, ErrHTTPOnly
	case isText:
		return 0, ErrNotKafka
	}
	return 0, Malformed(fmt.Sprintf("frame length %d is not within %d to %d", length, minLength, maxLength))
}
