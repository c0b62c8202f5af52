package httpapi

// This file counts and times the responses of a Server. The node turns these figures into series of /metrics.

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/go-chi/chi/v5/middleware"

	"yakt/records/histogram"
)

// Metrics describes the requests of a Server since its start.
type Metrics struct {
	// Responses counts the responses by their status.
	Responses map[int]uint64
	// Times has the times from the header of a request to the end of its response, in microseconds.
	Times histogram.Values
}

// maxStatus is above each status that HTTP defines.
const maxStatus = 600

// counters holds the values behind Metrics. Any goroutine may update them.
type counters struct {
	// responses counts the responses. The index is their status.
	responses [maxStatus]atomic.Uint64
	// times has the durations of all requests, except streams of events.
	times histogram.Histogram
}

// countResponses returns a handler that counts and times the responses of next.
func (c *counters) countResponses(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start := time.Now()
		response := middleware.NewWrapResponseWriter(w, r.ProtoMajor) // The wrapper remembers the status.
		next.ServeHTTP(response, r)

		status := response.Status()
		if status == 0 {
			status = http.StatusOK // That is what net/http sends if the handler has written nothing.
		}
		c.responses[status%maxStatus].Add(1) // The remainder keeps any status within the array.

		// A stream of events lasts as long as the client likes, so its duration says nothing about this node.
		isEventStream := w.Header().Get("Content-Type") == eventStreamType
		if !isEventStream {
			c.times.ObserveTime(time.Since(start))
		}
	})
}

// Metrics returns the present counts.
func (s *Server) Metrics() Metrics {
	m := Metrics{Responses: map[int]uint64{}, Times: s.counters.times.Values()}
	for status := range s.counters.responses {
		count := s.counters.responses[status].Load()
		if count > 0 {
			m.Responses[status] = count
		}
	}
	return m
}
