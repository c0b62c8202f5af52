package wire

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/bounded"
)

// tooManyEntries returns the frame of a request beyond the limit, with the correlation id 1.
func tooManyEntries() []byte {
	topic := kmsg.ElectLeadersRequestTopic{Partitions: make([]int32, bounded.MaxEntries)}
	return request(&kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{topic}}, 2, 1)
}

// onlyAPIVersions returns a Handler that fails the test for any other request.
func onlyAPIVersions(t *testing.T) Handler {
	h := emptyResponses()
	h.handle = func(_ context.Context, _ Caller, req kmsg.Request) (kmsg.Response, error) {
		if req.Key() != keyAPIVersions {
			t.Errorf("%s has reached the Handler", apiName(req.Key()))
		}
		return emptyResponse(req), nil
	}
	return h
}

func TestRequestWithTooManyEntriesGetsItsRefusalAndNeverRuns(t *testing.T) {
	_, addr := start(t, Config{Handler: onlyAPIVersions(t), RefuseEntries: emptyResponse})
	nc := dial(t, addr)

	send(t, nc, tooManyEntries())
	send(t, nc, request(kmsg.NewPtrApiVersionsRequest(), 0, 2))
	for want := int32(1); want <= 2; want++ {
		if got, _ := receive(t, nc); got != want {
			t.Errorf("response to request %d, want %d", got, want)
		}
	}
}

func TestRequestWithTooManyEntriesAndNoRefusalClosesItsConnection(t *testing.T) {
	var log logBuffer
	noRefusal := func(kmsg.Request) kmsg.Response { return nil }
	s, addr := start(t, Config{Handler: onlyAPIVersions(t), RefuseEntries: noRefusal, Logger: log.logger()})
	nc := dial(t, addr)

	send(t, nc, tooManyEntries())
	expectClosed(t, nc)
	shutdown(t, s)

	const want = "ElectLeaders version 2 has more than 1500000 entries"
	if !strings.Contains(log.String(), want) {
		t.Errorf("logged %q, want %q", log.String(), want)
	}
}
