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
)

// initialBufferSize is the most memory that a connection gets for a length alone.
const initialBufferSize = 4 << 10

// MaxUnreserved is the length up to which Read needs no reservation.
const MaxUnreserved = 64 << 10

// tlsAlert is the first two bytes with which Kafka's TLS port answers a client without TLS.
const tlsAlert = 0x1503

// Malformed is an error that the peer caused, with invalid data or by being too slow.
type Malformed string

func (m Malformed) Error() string { return string(m) }

// Read reads one frame and returns it without its length field. It reads no byte after the frame. A
// length outside of least to most is Malformed.
//
// The buffer is at most twice as large as the data that has arrived. Before it grows beyond Small,
// Read calls reserve once with the length, unless reserve is nil.
func Read(r io.Reader, least, most int, reserve func(n int) error) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	n := int(int32(binary.BigEndian.Uint32(length[:])))
	if n>>16 == tlsAlert {
		return nil, Malformed("the port only accepts TLS; " +
			"use --command-config with security.protocol=SSL or SASL_SSL, and a trust store")
	}
	if n < least || n > most {
		return nil, Malformed(fmt.Sprintf("frame length %d is not within %d to %d", n, least, most))
	}
	frame := make([]byte, min(n, initialBufferSize))
	for have := 0; ; {
		if _, err := io.ReadFull(r, frame[have:]); err != nil {
			if errors.Is(err, io.EOF) { // which means an end between two frames
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		have = len(frame)
		if have == n {
			return frame, nil
		}
		size := min(n, 2*have)
		if reserve != nil && have <= MaxUnreserved && size > MaxUnreserved {
			if err := reserve(n); err != nil {
				return nil, err
			}
		}
		grown := make([]byte, size)
		copy(grown, frame)
		frame = grown
	}
}
