package wire

// This file counts the connections and requests of a Server, and measures how long requests take. It runs for
// each request, so counting uses only atomics and allocates nothing. Server.Metrics copies the counts into
// plain structs.

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records/histogram"
	"yakt/wire/internal/connlimit"
	"yakt/wire/internal/frame"
	"yakt/wire/reply"
	"yakt/wire/shares"
)

// Metrics holds the counts of a Server since its start.
type Metrics struct {
	// Open is the number of connections that are open now.
	Open int64
	// Accepted counts the connections that the server has begun to serve.
	Accepted uint64
	// Refused counts the connections that were refused or evicted because there were too many.
	Refused uint64
	// Malformed counts the connections that were closed because the peer sent invalid data or was too slow.
	Malformed uint64
	// Failed counts the connections that were closed by an error of the Handler.
	Failed uint64
	// BytesIn counts the bytes of the requests that have arrived completely.
	BytesIn uint64
	// BytesOut counts the bytes of responses that were written.
	BytesOut uint64
	// Responses counts the responses that were sent.
	Responses uint64
	// APIs has an entry for each API that has had a request, by API key. A request that a broker forwards
	// counts for its own API, and not for Envelope.
	APIs map[int16]APIMetrics

	// RequestBytes is the memory held now by requests that are arriving, or that have no response yet.
	RequestBytes int64
	// FreeRequestBytes is the memory that the limits leave for further requests.
	FreeRequestBytes int64
	// UnreadBytes is the memory held now by responses that peers have not read yet.
	UnreadBytes int64
}

// APIMetrics describes the requests of one API. Times are in microseconds.
type APIMetrics struct {
	// Versions counts the requests of each version.
	Versions map[int16]uint64
	// Errors counts how often each error code was in a response, including 0 for success.
	Errors map[int16]uint64

	// Bytes has the length of each request that reached the Handler.
	Bytes histogram.Values
	// Begun has the times from the arrival of the whole request until Handler.Begin has returned.
	Begun histogram.Values
	// Answered has the times from the return of Handler.Begin until the response is there. That includes the
	// wait for earlier responses of the connection.
	Answered histogram.Values
	// Sent has the times from the response being there until the network has taken it.
	Sent histogram.Values
	// Total has the times from the arrival of the whole request until the network has taken its response.
	Total histogram.Values
}

const (
	// maxVersions is the number of counters for the versions of an API. No API has as many versions.
	maxVersions = 32
	// maxErrorCodes is the number of counters for error codes. Kafka has far fewer codes.
	maxErrorCodes = 256
	// lowestErrorCode is that of UNKNOWN_SERVER_ERROR. It has the first counter.
	lowestErrorCode = -1

	// keyAndVersionSize is the size of the API key and the version, with which each request starts.
	keyAndVersionSize = 4
)

// counters holds the values behind Metrics. Most fields have the meaning of the same name there.
type counters struct {
	open      atomic.Int64
	accepted  atomic.Uint64
	malformed atomic.Uint64
	failed    atomic.Uint64
	bytesIn   atomic.Uint64
	bytesOut  atomic.Uint64
	// refused only counts the connections that Limits.PerIP has kept out. Server.connLimit counts evictions.
	refused atomic.Uint64
	// apis has an entry for each served API, by key. The map never changes, so it needs no lock.
	apis map[int16]*apiCounters
}

// apiCounters holds the values behind APIMetrics. The histograms have the meaning of the same name there.
type apiCounters struct {
	// codes finds the error codes in a response of this API.
	codes *errorCodes
	// countError counts one error code. A response may keep this function and call it later, so it is created
	// once, and not for each response.
	countError func(code int16)

	// versions counts the requests, by version.
	versions [maxVersions]atomic.Uint64
	// errors counts the error codes, from lowestErrorCode on.
	errors [maxErrorCodes]atomic.Uint64

	bytes, begun, answered, sent, total histogram.Histogram
}

// newCounters returns the counters for a server of these APIs.
func newCounters(served []APIVersions) *counters {
	c := &counters{apis: make(map[int16]*apiCounters, len(served))}
	for _, versions := range served {
		api := &apiCounters{codes: errorCodesOf(versions.Key)}
		api.countError = func(code int16) {
			// The remainder keeps any code within the array.
			index := uint(code-lowestErrorCode) % maxErrorCodes
			api.errors[index].Add(1)
		}
		c.apis[versions.Key] = api
	}
	return c
}

// forRequest returns the counters for a request, and its version. A request that a broker forwards counts
// for its own API and not for Envelope, as in Apache. It counts for Envelope if its API is not served.
func (c *counters) forRequest(header frame.Header, req kmsg.Request) (api *apiCounters, version int16) {
	envelope, isEnvelope := req.(*kmsg.EnvelopeRequest)
	if isEnvelope && len(envelope.RequestData) >= keyAndVersionSize {
		innerKey := int16(binary.BigEndian.Uint16(envelope.RequestData))
		innerVersion := int16(binary.BigEndian.Uint16(envelope.RequestData[2:]))
		if inner, served := c.apis[innerKey]; served {
			return inner, innerVersion
		}
	}
	return c.apis[header.Key], header.Version
}

// timing follows one request through the server. It reads the clock only four times, because that costs
// more than all counters.
type timing struct {
	// api is nil until markBegun. A request that never reaches the Handler, such as one of SASL, is not measured.
	api *apiCounters
	// arrived, begun and answered are the values of connlimit.Uptime at startTiming, markBegun and markAnswered.
	arrived, begun, answered time.Duration
}

// startTiming starts to measure a request when its frame is complete.
func startTiming() timing { return timing{arrived: connlimit.Uptime()} }

// markBegun counts a request that the Handler has begun, with its version and its length.
func (t *timing) markBegun(api *apiCounters, version int16, length int) {
	t.api = api
	t.begun = connlimit.Uptime()

	// Nothing has checked the version inside an Envelope yet. The remainder keeps it within the array.
	api.versions[uint(version)%maxVersions].Add(1)
	api.bytes.Observe(int64(length))
	api.begun.ObserveTime(t.begun - t.arrived)
}

// markAnswered records that the Handler has returned the response, and counts its error codes.
func (t *timing) markAnswered(resp kmsg.Response) {
	if t.api == nil {
		return
	}

	t.answered = connlimit.Uptime()
	t.api.answered.ObserveTime(t.answered - t.begun)

	// For a forwarded request, the errors that count are those in the response inside the Envelope.
	if envelope, ok := resp.(*reply.Forwarded); ok {
		resp = envelope.Inner
	}
	t.api.codes.each(resp, t.api.countError)
}

// markSent records that the response has left.
func (t *timing) markSent() {
	if t.api == nil {
		return
	}

	now := connlimit.Uptime()
	t.api.sent.ObserveTime(now - t.answered)
	t.api.total.ObserveTime(now - t.arrived)
}

// Metrics returns the present counts. It reads one after another, so they need not add up exactly.
func (s *Server) Metrics() Metrics {
	c := s.counters
	m := Metrics{
		Open:      c.open.Load(),
		Accepted:  c.accepted.Load(),
		Refused:   c.refused.Load() + s.connLimit.Evicted(),
		Malformed: c.malformed.Load(),
		Failed:    c.failed.Load(),
		BytesIn:   c.bytesIn.Load(),
		BytesOut:  c.bytesOut.Load(),
		APIs:      map[int16]APIMetrics{},
	}

	for _, pool := range []*shares.Shares{s.receivePool, s.pending.small, s.pending.medium, s.pending.long} {
		free := pool.Free()
		m.RequestBytes += pool.Limit() - free
		m.FreeRequestBytes += free
	}
	m.UnreadBytes = s.unread.totalBytes()

	for key, api := range c.apis {
		ofAPI := api.metrics()
		m.Responses += ofAPI.Total.Count
		if ofAPI.Bytes.Count > 0 {
			m.APIs[key] = ofAPI
		}
	}
	return m
}

// metrics returns the present counts of one API. It leaves out the versions and codes that have not occurred.
func (a *apiCounters) metrics() APIMetrics {
	m := APIMetrics{Bytes: a.bytes.Values()}
	if m.Bytes.Count == 0 {
		return m // The API has had no request.
	}

	m.Versions = map[int16]uint64{}
	for version := range a.versions {
		count := a.versions[version].Load()
		if count > 0 {
			m.Versions[int16(version)] = count
		}
	}

	m.Errors = map[int16]uint64{}
	for index := range a.errors {
		count := a.errors[index].Load()
		if count > 0 {
			m.Errors[int16(index)+lowestErrorCode] = count
		}
	}

	m.Begun = a.begun.Values()
	m.Answered = a.answered.Values()
	m.Sent = a.sent.Values()
	m.Total = a.total.Values()
	return m
}
