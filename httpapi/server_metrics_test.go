package httpapi

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestMetricsCountResponsesByStatus(t *testing.T) {
	s := newServer(Config{Controller: &fakeController{}})
	for _, path := range []string{"/livez", "/get_metadata", "/nowhere"} {
		s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil))
	}
	m := s.Metrics()
	if want := map[int]uint64{200: 2, 404: 1}; !maps.Equal(m.Responses, want) || m.Times.Count != 3 {
		t.Errorf("%v, %d times, want %v", m.Responses, m.Times.Count, want)
	}
}
