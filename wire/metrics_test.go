package wire

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
	"yakt/wire/reply"
)

// measured passes a response through the timing of a request.
func measured(c *apiCounters, resp kmsg.Response) {
	t := startTiming()
	t.markBegun(c, 7, 100)
	t.markAnswered(resp)
	t.markSent()
}

func TestMetricsCountEachErrorOfAResponse(t *testing.T) {
	created := kmsg.NewPtrCreateTopicsResponse()
	for _, code := range []int16{0, 36, 36, -1} {
		created.Topics = append(created.Topics, kmsg.CreateTopicsResponseTopic{ErrorCode: code})
	}
	c := newCounters([]APIVersions{{Key: created.Key()}}).apis[created.Key()]
	measured(c, created)
	measured(c, kmsg.NewPtrMetadataResponse()) // of another type: it has no known errors
	measured(c, reply.Encoded{Body: encodedResponse{created}})
	m := c.metrics()
	if want := map[int16]uint64{0: 1, 36: 2, -1: 1, 42: 1}; !maps.Equal(m.Errors, want) {
		t.Errorf("errors %v, want %v", m.Errors, want)
	}
	if m.Versions[7] != 3 || m.Bytes.Sum != 300 || m.Total.Count != 3 || m.Sent.Count != 3 || m.Answered.Count != 3 {
		t.Errorf("metrics %+v", m)
	}
}

func TestForwardedRequestsCountForTheirAPI(t *testing.T) {
	create := kmsg.NewPtrCreateTopicsResponse()
	create.Topics = []kmsg.CreateTopicsResponseTopic{{ErrorCode: 36}}
	envelope := kmsg.NewPtrEnvelopeRequest()
	counters := newCounters([]APIVersions{{Key: create.Key()}, {Key: envelope.Key()}})
	for _, data := range [][]byte{{0, byte(create.Key()), 0, 7}, {0, 99, 0, 7}, nil} {
		envelope.RequestData = data
		timing := startTiming()
		api, version := counters.forRequest(frame.Header{Key: envelope.Key()}, envelope)
		timing.markBegun(api, version, 100)
		timing.markAnswered(&reply.Forwarded{EnvelopeResponse: kmsg.NewPtrEnvelopeResponse(), Inner: create})
	}
	m := counters.apis[create.Key()].metrics()
	if !maps.Equal(m.Versions, map[int16]uint64{7: 1}) || !maps.Equal(m.Errors, map[int16]uint64{36: 1}) {
		t.Errorf("versions %v, errors %v", m.Versions, m.Errors)
	}
	if m := counters.apis[envelope.Key()].metrics(); m.Versions[0] != 2 {
		t.Errorf("%v envelopes without a known request, want 2", m.Versions)
	}
}

// encodedResponse names its error codes itself.
type encodedResponse struct{ kmsg.Response }

func (encodedResponse) EachErrorCode(f func(code int16)) { f(42) }

func TestMeasuringARequestAllocatesNothing(t *testing.T) {
	resp := kmsg.NewPtrBrokerHeartbeatResponse()
	c := newCounters([]APIVersions{{Key: resp.Key()}}).apis[resp.Key()]
	if n := testing.AllocsPerRun(100, func() { measured(c, resp) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkMeasureHeartbeat(b *testing.B) {
	resp := kmsg.NewPtrBrokerHeartbeatResponse()
	c := newCounters([]APIVersions{{Key: resp.Key()}}).apis[resp.Key()]
	for b.Loop() {
		measured(c, resp)
	}
}
