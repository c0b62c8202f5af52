package client

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestChangeIsOnlyRepeatedIfNothingWasChanged(t *testing.T) {
	for first, want := range map[int]int32{
		http.StatusServiceUnavailable: 3, http.StatusGatewayTimeout: 1, http.StatusConflict: 1,
	} {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			if requests.Add(1) <= 2 { // each of both servers
				w.WriteHeader(first)
			}
			fmt.Fprintf(w, `{"detail": "not now", "body": %s}`, body)
		}))
		addr := strings.TrimPrefix(server.URL, "http://")
		c := &Client{Servers: []string{addr, addr}, Timeout: time.Minute}
		var result struct{ Body string }
		err := c.Change(t.Context(), "POST", "/", "text", &result)
		server.Close()
		if repeated := want > 1; requests.Load() != want || (err == nil) != repeated || repeated && result.Body != "text" {
			t.Errorf("after status %d: %d requests, %+v, %v", first, requests.Load(), result, err)
		}
	}
}
