package httpapi

import (
	"cmp"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/go-chi/chi/v5/middleware"

	"yakt/records/histogram"
)

// Metrics describes the requests of a Server since its start.
type Metrics struct {
	Responses map[int]uint64   // by status
	Times     histogram.Values // from the header of a request to the end of its response, in microseconds
}

const maxStatus = 600

// counters holds the values behind Metrics.
type counters struct {
	responses [maxStatus]atomic.Uint64
	times     histogram.Histogram
}

// countResponses counts the responses of a handler.
func (c *counters) countResponses(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start, response := time.Now(), middleware.NewWrapResponseWriter(w, r.ProtoMajor)
		next.ServeHTTP(response, r)
		status := cmp.Or(response.Status(), http.StatusOK)
		c.responses[status%maxStatus].Add(1)
		if w.Header().Get("Content-Type") != eventStreamType { // it lasts as long as the client likes
			c.times.ObserveTime(time.Since(start))
		}
	})
}

// Metrics returns the present counts.
func (s *Server) Metrics() Metrics {
	m := Metrics{Responses: map[int]uint64{}, Times: s.counters.times.Values()}
	for status := range s.counters.responses {
		if n := s.counters.responses[status].Load(); n > 0 {
			m.Responses[status] = n
		}
	}
	return m
}
