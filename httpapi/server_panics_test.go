package httpapi

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
)

func TestPanicFailsOnlyItsRequest(t *testing.T) {
	var reported []string
	s := newServer(Config{
		Controller: &fakeController{},
		OnPanic:    func(request, _, _ string, _ any) { reported = append(reported, request) },
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.Header.Get("Place") {
			case "before the response":
				panic("bug")
			case "within the response":
				w.Write([]byte("half"))
				panic("bug")
			case "abort":
				panic(http.ErrAbortHandler)
			}
		}),
	})
	get := func(place string) (status int, aborted bool) {
		defer func() { aborted = recover() == http.ErrAbortHandler }()
		w := httptest.NewRecorder()
		r := httptest.NewRequest("GET", "http://localhost/metrics", nil)
		r.Header.Set("Place", place)
		s.ServeHTTP(w, r)
		return w.Code, false
	}

	if status, _ := get("before the response"); status != http.StatusInternalServerError {
		t.Errorf("status %d after a panic, want 500", status)
	}
	if _, aborted := get("within the response"); !aborted {
		t.Error("half a response counts as a whole one")
	}
	if _, aborted := get("abort"); !aborted {
		t.Error("a handler cannot close its connection")
	}
	if status, _ := get("nowhere"); status != http.StatusOK {
		t.Errorf("status %d after the panics, want 200", status)
	}

	want := []string{"HTTP /metrics", "HTTP /metrics"}
	if !slices.Equal(reported, want) {
		t.Errorf("reported %q, want %q", reported, want)
	}
}
