package wire

import (
	"encoding/binary"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records/histogram"
	"yakt/wire/internal/connlimit"
	"yakt/wire/internal/frame"
	"yakt/wire/shares"
)

// Metrics holds the counts of a Server since its start.
type Metrics struct {
	Open      int64                // connections that are open now
	Accepted  uint64               // connections accepted
	Refused   uint64               // connections closed because there were too many
	Malformed uint64               // connections closed because the peer sent invalid data or was too slow
	Failed    uint64               // connections closed by an error of the Handler
	BytesIn   uint64               // complete requests
	BytesOut  uint64               // responses
	Responses uint64               // responses that were sent
	APIs      map[int16]APIMetrics // by API key; see counters.forRequest

	RequestBytes     int64 // held by requests that arrive or have no response yet
	FreeRequestBytes int64 // that further requests may hold
	UnreadBytes      int64 // of responses that peers have not read yet
}

// APIMetrics describes the requests of one API. Times are in microseconds.
type APIMetrics struct {
	Versions map[int16]uint64 // requests by version
	Errors   map[int16]uint64 // error codes in responses, 0 included

	Bytes    histogram.Values // length of each request that reached the Handler
	Begun    histogram.Values // from the whole request until Handler.Begin has returned
	Answered histogram.Values // from there to the response; includes the wait for earlier responses
	Sent     histogram.Values // from there until the network has taken it
	Total    histogram.Values // all of that
}

const (
	maxVersions   = 32  // no API has as many
	maxErrorCodes = 256 // Kafka's codes start at -1 and end far below
)

// counters holds the values behind Metrics.
type counters struct {
	open                                           atomic.Int64
	refused                                        atomic.Uint64 // by Limits.PerIP
	accepted, malformed, failed, bytesIn, bytesOut atomic.Uint64
	apis                                           map[int16]*apiCounters // one for each served API
}

// apiCounters holds the values behind APIMetrics.
type apiCounters struct {
	codes                               *errorCodes
	countError                          func(code int16) // exists once, because a response can keep it
	versions                            [maxVersions]atomic.Uint64
	errors                              [maxErrorCodes]atomic.Uint64 // by code + 1
	bytes, begun, answered, sent, total histogram.Histogram
}

func newCounters(list []APIVersions) *counters {
	c := &counters{apis: make(map[int16]*apiCounters, len(list))}
	for _, v := range list {
		api := &apiCounters{codes: errorCodesOf(v.Key)}
		api.countError = func(code int16) { api.errors[uint(code+1)%maxErrorCodes].Add(1) }
		c.apis[v.Key] = api
	}
	return c
}

// forRequest returns the counters for a request, and its version. A request that a broker forwards counts
// for its own API and not for Envelope, as in Apache.
func (c *counters) forRequest(h frame.Header, req kmsg.Request) (api *apiCounters, version int16) {
	if e, ok := req.(*kmsg.EnvelopeRequest); ok && len(e.RequestData) >= 4 {
		key, version := binary.BigEndian.Uint16(e.RequestData), binary.BigEndian.Uint16(e.RequestData[2:])
		if api := c.apis[int16(key)]; api != nil {
			return api, int16(version)
		}
	}
	return c.apis[h.Key], h.Version
}

// timing follows one request through the server. It reads the clock four times, because that costs
// more than all counters. The zero value belongs to no API and measures nothing.
type timing struct {
	api                      *apiCounters
	arrived, begun, answered time.Duration // by connlimit.Uptime
}

// startTiming starts to measure a request when its frame is complete.
func startTiming() timing { return timing{arrived: connlimit.Uptime()} }

// markBegun counts a request that the Handler has begun.
func (t *timing) markBegun(api *apiCounters, version int16, bytes int) {
	t.api, t.begun = api, connlimit.Uptime()
	api.versions[uint(version)%maxVersions].Add(1)
	api.bytes.Observe(int64(bytes))
	api.begun.ObserveTime(t.begun - t.arrived)
}

// markAnswered notes the response.
func (t *timing) markAnswered(resp kmsg.Response) {
	if t.api == nil {
		return
	}
	t.answered = connlimit.Uptime()
	t.api.answered.ObserveTime(t.answered - t.begun)
	if f, ok := resp.(interface{ Forwarded() kmsg.Response }); ok {
		resp = f.Forwarded()
	}
	t.api.codes.each(resp, t.api.countError)
}

// markSent notes that the response has left.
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
		Open: c.open.Load(), Accepted: c.accepted.Load(), Refused: c.refused.Load() + s.connLimit.Evicted(),
		Malformed: c.malformed.Load(), Failed: c.failed.Load(), BytesIn: c.bytesIn.Load(),
		BytesOut: c.bytesOut.Load(), APIs: map[int16]APIMetrics{},
	}
	for _, part := range []*shares.Shares{s.receivePool, s.pending.small, s.pending.medium, s.pending.long} {
		free := part.Free()
		m.RequestBytes, m.FreeRequestBytes = m.RequestBytes+part.Limit()-free, m.FreeRequestBytes+free
	}
	s.unread.mu.Lock()
	m.UnreadBytes = s.unread.total
	s.unread.mu.Unlock()
	for key, api := range c.apis {
		one := api.metrics()
		m.Responses += one.Total.Count
		if one.Bytes.Count > 0 {
			m.APIs[key] = one
		}
	}
	return m
}

func (a *apiCounters) metrics() APIMetrics {
	m := APIMetrics{Bytes: a.bytes.Values()}
	if m.Bytes.Count == 0 {
		return m
	}
	m.Versions, m.Errors = map[int16]uint64{}, map[int16]uint64{}
	for version := range a.versions {
		if n := a.versions[version].Load(); n > 0 {
			m.Versions[int16(version)] = n
		}
	}
	for i := range a.errors {
		if n := a.errors[i].Load(); n > 0 {
			m.Errors[int16(i)-1] = n
		}
	}
	m.Begun, m.Answered = a.begun.Values(), a.answered.Values()
	m.Sent, m.Total = a.sent.Values(), a.total.Values()
	return m
}

// errorCodes knows where the responses of one API have their error codes: in the response itself
// and in its lists. kmsg has a type for each response and no method for its errors.
type errorCodes struct {
	response reflect.Type
	errorFields
}

// errorFields holds the indexes of the fields of one struct that contain error codes.
type errorFields struct {
	code  int // -1: none
	lists []errorList
}

type errorList struct {
	field    int
	elements errorFields
}

// errorCodesOf returns the error codes of an API. It leaves out those of partitions in responses
// that list whole topics, because they would take too long to count.
func errorCodesOf(key int16) *errorCodes {
	depth := 2
	if key == int16(kmsg.Metadata) || key == int16(kmsg.DescribeTopicPartitions) {
		depth = 1
	}
	response := reflect.TypeOf(kmsg.ResponseForKey(key))
	fields, _ := findErrors(response.Elem(), depth)
	return &errorCodes{response, fields}
}

func findErrors(in reflect.Type, depth int) (found errorFields, any bool) {
	found.code = -1
	for i := range in.NumField() {
		f := in.Field(i)
		switch {
		case f.Name == "ErrorCode" && f.Type.Kind() == reflect.Int16:
			found.code = i
		case depth > 0 && f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
			if elements, any := findErrors(f.Type.Elem(), depth-1); any {
				found.lists = append(found.lists, errorList{i, elements})
			}
		}
	}
	return found, found.code >= 0 || len(found.lists) > 0
}

// each calls f with each error code of a response, including 0 for success. A response of another
// type than kmsg's can have a method for that.
func (c *errorCodes) each(resp kmsg.Response, f func(code int16)) {
	if own, ok := resp.(interface{ EachErrorCode(f func(code int16)) }); ok {
		own.EachErrorCode(f)
		return
	}
	if v := reflect.ValueOf(resp); v.Type() == c.response && !v.IsNil() {
		c.visit(v.Elem(), f)
	}
}

func (e *errorFields) visit(v reflect.Value, f func(int16)) {
	if e.code >= 0 {
		f(int16(v.Field(e.code).Int()))
	}
	for i := range e.lists {
		l := &e.lists[i]
		list := v.Field(l.field)
		for n := range list.Len() {
			l.elements.visit(list.Index(n), f)
		}
	}
}
