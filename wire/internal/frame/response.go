package frame

// This file encodes the frame of a response for a server, and reads one for a client. The package comment
// has the layout.
//
// Fetch and FetchSnapshot responses can have one long field: record batches, or a part of a snapshot.
// Thousands of brokers may wait for the same bytes, so that field is never copied. kmsg encodes the
// response with a short placeholder instead, and the frame is then cut at the placeholder.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	keyAPIVersions = int16(kmsg.ApiVersions)
	// minResponseSize is the size of the correlation id, which starts every response header.
	minResponseSize = 4
	// minLongField is the size from which a field is not copied. Shorter ones fit the buffer of a connection.
	minLongField = 12 << 10
)

// placeholder stands for the long field while kmsg encodes the rest of the response.
var placeholder = []byte("the long field goes here")

// Response is the frame of a response, in parts that are to be written in this order.
type Response struct {
	// Head is the frame up to the long field. Most responses have no such field, and are all in Head.
	Head []byte
	// Shared is the long field itself, not a copy. Other responses may use the same memory.
	Shared []byte
	// Tail is the rest of the frame after the long field.
	Tail []byte
	// CarriesLog says that the response has record batches or a part of a snapshot, however short.
	CarriesLog bool
}

// Size returns the number of bytes in all parts.
func (r Response) Size() int { return len(r.Head) + len(r.Shared) + len(r.Tail) }

// EncodeResponse encodes the response to the request with this header, and uses the memory of buf for
// the Head. It may change resp.
func EncodeResponse(buf []byte, header Header, resp kmsg.Response) (Response, error) {
	field := logField(resp)
	carriesLog := field != nil && len(*field) > 0

	var long []byte
	if carriesLog && len(*field) >= minLongField {
		long = *field
		*field = placeholder
	}

	frame, err := appendResponse(buf[:0], header, resp)
	if long == nil || err != nil {
		return Response{Head: frame, CarriesLog: carriesLog}, err
	}
	return insertLongField(frame, long, resp.IsFlexible())
}

// appendResponse appends the frame of a response to dst. The response gets the version of its request.
func appendResponse(dst []byte, header Header, resp kmsg.Response) ([]byte, error) {
	if resp.Key() != header.Key {
		return nil, fmt.Errorf("the response belongs to another API, %s", kmsg.NameForKey(resp.Key()))
	}
	resp.SetVersion(header.Version)
	clearNewerTags(resp, header.Version)

	start := len(dst)
	dst = append(dst, 0, 0, 0, 0) // This is room for the length, which is set below.
	dst = binary.BigEndian.AppendUint32(dst, uint32(header.CorrelationID))
	if headerHasTags(resp, header.Key) {
		dst = append(dst, 0) // The number of tagged fields is zero.
	}

	dst = resp.AppendTo(dst)
	if dst == nil {
		return nil, errors.New("response has a field that is too long to encode")
	}

	length := len(dst) - start - LengthSize
	if length > math.MaxInt32 {
		return nil, errTooLong(length)
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(length))
	return dst, nil
}

// headerHasTags reports whether the header of a response ends with tagged fields. That of ApiVersions
// never does, because clients read it before they know the server's versions (KIP-511).
func headerHasTags(resp kmsg.Response, key int16) bool {
	return resp.IsFlexible() && key != keyAPIVersions
}

// clearNewerTags removes the tagged fields that a version of a response does not have.
//
// It works around github.com/twmb/franz-go/pkg/kmsg v1.15.3. AppendTo writes a tagged field in every
// flexible version, although some fields exist only since a later one. Apache's brokers exit when they
// read such a tag. Delete this function and newertags_test.go when AppendTo checks the version.
func clearNewerTags(resp kmsg.Response, version int16) {
	// These are the first versions that have the fields, in Kafka's schemas.
	const (
		fetchBrokersSince      = 16
		snapshotEndpointsSince = 1
	)

	switch resp := resp.(type) {
	case *kmsg.FetchResponse:
		if version < fetchBrokersSince {
			resp.Brokers = nil
		}
	case *kmsg.FetchSnapshotResponse:
		if version < snapshotEndpointsSince {
			resp.NodeEndpoints = nil
		}
	}
}

// errTooLong returns the error for a response whose length does not fit into the length field.
func errTooLong(length int) error {
	return fmt.Errorf("response of %d bytes exceeds the maximum size of the Kafka protocol", length)
}

// logField returns the field of a response that can be long, or nil if there is none. It only looks at
// responses with one partition, as the metadata log has.
func logField(resp kmsg.Response) *[]byte {
	switch resp := resp.(type) {
	case *kmsg.FetchResponse:
		if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 {
			return &resp.Topics[0].Partitions[0].RecordBatches
		}
	case *kmsg.FetchSnapshotResponse:
		if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 {
			return &resp.Topics[0].Partitions[0].Bytes
		}
	}
	return nil
}

// insertLongField puts the long field in the place of the placeholder, without a copy. It corrects the
// length of the field and that of the frame.
func insertLongField(frame, long []byte, flexible bool) (Response, error) {
	start := bytes.Index(frame, placeholder)
	if start < 0 {
		return Response{}, errors.New("response lacks its long field")
	}
	out := Response{Shared: long, Tail: frame[start+len(placeholder):], CarriesLog: true}

	// The length of the placeholder stands just before it, and is overwritten. A flexible version has the
	// length plus one as a varint. That takes one byte for the placeholder, and a longer varint spills only
	// into the placeholder, not into the Tail. Other versions have an int32.
	const (
		placeholderVarintSize = 1
		int32Size             = 4
	)
	if flexible {
		out.Head = binary.AppendUvarint(frame[:start-placeholderVarintSize], uint64(len(long)+1))
	} else {
		out.Head = binary.BigEndian.AppendUint32(frame[:start-int32Size], uint32(len(long)))
	}

	length := out.Size() - LengthSize
	if length > math.MaxInt32 {
		return Response{}, errTooLong(length)
	}
	binary.BigEndian.PutUint32(frame, uint32(length)) // The Head starts with the same memory.
	return out, nil
}

// ReadResponse reads and decodes the response to a request with this correlation id. A frame of more
// than limit bytes is Malformed.
func ReadResponse(conn io.Reader, req kmsg.Request, correlationID int32, limit int) (kmsg.Response, error) {
	frame, err := Read(conn, minResponseSize, limit, nil)
	if err != nil {
		return nil, err
	}

	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())

	reader := kbin.Reader{Src: frame}
	answeredID := reader.Int32()
	if headerHasTags(resp, req.Key()) {
		kmsg.SkipTags(&reader)
	}
	if !reader.Ok() || answeredID != correlationID {
		return nil, errors.New("the peer sent no response to this request")
	}

	if err := decodeResponse(resp, reader.Src); err != nil {
		return nil, err
	}
	return resp, nil
}

// decodeResponse decodes the body of a response. No input is known to make kmsg panic. If one does, the panic becomes an
// error, so that only its connection ends and not the process.
func decodeResponse(resp kmsg.Response, body []byte) (err error) {
	defer func() {
		value := recover()
		if value != nil {
			err = fmt.Errorf("cannot be decoded: %v", value)
		}
	}()

	if err := resp.ReadFrom(body); err != nil {
		return Malformed("ends early, or contains a wrong length") // kmsg has only one error, so no detail is lost.
	}
	return nil
}
