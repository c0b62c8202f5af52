package frame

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

const keyAPIVersions = int16(kmsg.ApiVersions)

// Response is the frame of a response, to be written in the order of the fields. Most have only a
// Head.
type Response struct{ Head, Shared, Tail []byte }

// EncodeResponse encodes the response to the request with header h, and uses the memory of buf for
// the Head. It may change resp.
//
// Thousands of brokers may wait for the same batches. So long batches and long parts of a snapshot
// are not copied: Shared is that field of resp.
func EncodeResponse(buf []byte, h Header, resp kmsg.Response) (Response, error) {
	long := extractLongField(resp)
	head, err := appendResponse(buf[:0], h, resp)
	if long == nil || err != nil {
		return Response{Head: head}, err
	}
	return insertLongField(head, long, resp.IsFlexible())
}

// appendResponse appends the frame of a response to the request with header h.
func appendResponse(dst []byte, h Header, resp kmsg.Response) ([]byte, error) {
	if resp.Key() != h.Key {
		return nil, fmt.Errorf("the response belongs to another API, %s", kmsg.NameForKey(resp.Key()))
	}
	resp.SetVersion(h.Version)
	clearNewerTags(resp, h.Version)
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0) // the length, set below
	dst = binary.BigEndian.AppendUint32(dst, uint32(h.CorrelationID))
	if resp.IsFlexible() && h.Key != keyAPIVersions {
		dst = append(dst, 0)
	}
	dst = resp.AppendTo(dst)
	if dst == nil {
		return nil, errors.New("response has a field that is too long to encode")
	}
	n := len(dst) - start - 4
	if n > math.MaxInt32 {
		return nil, errTooLong(n)
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(n))
	return dst, nil
}

func errTooLong(n int) error {
	return fmt.Errorf("response of %d bytes is longer than a frame can be", n)
}

// ReadResponse reads and decodes the response to a request with this correlation id. A frame of more
// than limit bytes is Malformed.
func ReadResponse(conn io.Reader, req kmsg.Request, correlation int32, limit int) (kmsg.Response, error) {
	b, err := Read(conn, 4, limit, nil)
	if err != nil {
		return nil, err
	}
	r := kbin.Reader{Src: b}
	answered := r.Int32()
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if resp.IsFlexible() && req.Key() != keyAPIVersions {
		kmsg.SkipTags(&r)
	}
	if !r.Ok() || answered != correlation {
		return nil, errors.New("the peer sent no response to this request")
	}
	if err := decodeBody(resp, r.Src); err != nil {
		return nil, err
	}
	return resp, nil
}

// minLongField is the size from which a field is not copied. Shorter ones fit the buffer of a connection.
const minLongField = 12 << 10

// placeholder stands for the long field while kmsg encodes the rest of the response.
var placeholder = []byte("the long field goes here")

// extractLongField replaces the long field of a response by the placeholder. It returns nil if there is
// none.
func extractLongField(resp kmsg.Response) []byte {
	var field *[]byte
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
			field = &r.Topics[0].Partitions[0].RecordBatches
		}
	case *kmsg.FetchSnapshotResponse:
		if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
			field = &r.Topics[0].Partitions[0].Bytes
		}
	}
	if field == nil || len(*field) < minLongField {
		return nil
	}
	long := *field
	*field = placeholder
	return long
}

// insertLongField puts the long field into a frame that has the placeholder, without a copy.
func insertLongField(frame, long []byte, flexible bool) (Response, error) {
	at := bytes.Index(frame, placeholder)
	if at < 0 {
		return Response{}, errors.New("response lacks its long field")
	}
	out := Response{Shared: long, Tail: frame[at+len(placeholder):]}
	if flexible { // the length plus one, in one byte for the placeholder
		out.Head = binary.AppendUvarint(frame[:at-1], uint64(len(long)+1))
	} else {
		out.Head = binary.BigEndian.AppendUint32(frame[:at-4], uint32(len(long)))
	}
	n := len(out.Head) + len(long) + len(out.Tail) - 4
	if n > math.MaxInt32 {
		return Response{}, errTooLong(n)
	}
	binary.BigEndian.PutUint32(frame, uint32(n))
	return out, nil
}
