package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness/throttle"
	"yakt/wire/minrate"
)

func TestServerThatKeepsTheMinimumRateMayExceedItsShareOfTheTimeout(t *testing.T) {
	throttle.Run(t, func(t *testing.T, rate int) bool {
		c := &Client{Servers: []string{"a", "b", "c"}}
		ctx, cancel := minrate.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()

		return nil == c.Ask(ctx, func(ctx context.Context, _ string) error {
			response := throttle.Reader(strings.NewReader(strings.Repeat("x", 2<<20)), rate)
			io.Copy(io.Discard, minrate.MeterReader(ctx, response))
			return ctx.Err()
		})
	})
}

func TestOnlyASuccessCountsAsProgress(t *testing.T) {
	const body = `{"detail": "text"}`
	for status, want := range map[int]int{http.StatusOK: len(body), http.StatusServiceUnavailable: 0} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}))
		got := 0
		ctx := minrate.OnProgress(t.Context(), func(bytes int) { got += bytes })
		new(Client).GetJSON(ctx, server.Listener.Addr().String(), "/", new(any))
		server.Close()
		if got != want {
			t.Errorf("with status %d, %d bytes count as progress, expected %d", status, got, want)
		}
	}
}
