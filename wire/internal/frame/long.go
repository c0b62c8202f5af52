package frame

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// longField is the size from which a field is not copied. Shorter ones fit the buffer of a connection.
const longField = 12 << 10

// placeholder stands for the long field while kmsg encodes the rest of the response.
var placeholder = []byte("the long field goes here")

// takeLong replaces the long field of a response by the placeholder. It returns nil if there is
// none.
func takeLong(resp kmsg.Response) []byte {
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
	if field == nil || len(*field) < longField {
		return nil
	}
	long := *field
	*field = placeholder
	return long
}

// withLong puts the long field into a frame that has the placeholder, without a copy.
func withLong(frame, long []byte, flexible bool) (Response, error) {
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
