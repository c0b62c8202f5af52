package frame

import (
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
	long := takeLong(resp)
	head, err := appendResponse(buf[:0], h, resp)
	if long == nil || err != nil {
		return Response{Head: head}, err
	}
	return withLong(head, long, resp.IsFlexible())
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
	dst = binary.BigEndian.AppendUint32(dst, uint32(h.Correlation))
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
