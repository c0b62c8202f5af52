package wire

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// versionsWithName returns the frame of an ApiVersions v3 request whose software name has n bytes.
// kmsg would not encode a long one.
func versionsWithName(n int) []byte {
	request := []byte{0, 18, 0, 3, 0, 0, 0, 1, 0xff, 0xff, 0}
	request = binary.AppendUvarint(request, uint64(n+1))
	request = append(request, bytes.Repeat([]byte{'a'}, n)...)
	request = append(request, 2, '1', 0) // the software version and the tags

	return append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)
}

func TestStringBeyondTheLimitClosesOnlyItsConnection(t *testing.T) {
	var log logBuffer
	s, addr := start(t, Config{Handler: emptyResponses(), Logger: log.logger()})
	other := dial(t, addr)
	nc := dial(t, addr)

	send(t, nc, versionsWithName(math.MaxInt16))
	receive(t, nc)
	send(t, nc, versionsWithName(math.MaxInt16+1))
	expectClosed(t, nc)

	send(t, other, request(kmsg.NewPtrApiVersionsRequest(), 0, 5))
	receive(t, other)
	other.Close()
	shutdown(t, s)

	const want = "ApiVersions version 3 contains a string of more than 32767 bytes"
	if !strings.Contains(log.String(), want) {
		t.Errorf("logged %q, want %q", log.String(), want)
	}
}
