package httpapi

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"yakt/wire/shares"
)

// More clients than may encode at the same time read nothing of their responses.
func TestUnreadResponsesStopNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := serveInBubble(t, serverOf(&fakeController{image: fullImage()}))
		limit := shares.Processors().Limit()
		for i := range limit + 2 {
			nc := l.dial()
			defer nc.Close()
			if _, err := io.WriteString(nc, "GET /get_metadata HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
				t.Fatal(err)
			}
			if i <= limit {
				continue
			}
			response, err := http.ReadResponse(bufio.NewReader(nc), nil)
			if err != nil || response.StatusCode != http.StatusOK {
				t.Errorf("the client that reads got %v, %v", response, err)
			}
		}
	})
}

// Other work takes all processors, for one second at a time.
func TestLongResponseSharesTheProcessorsWithOtherWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var turns atomic.Int64
		var others sync.WaitGroup
		ctx, cancel := context.WithCancel(t.Context())
		limit := shares.Processors().Limit()
		for range limit {
			others.Go(func() {
				for shares.TakeProcessor(ctx) == nil {
					time.Sleep(time.Second)
					turns.Add(1)
					shares.ReturnProcessor()
				}
			})
		}
		synctest.Wait()
		stream(httptest.NewRecorder(), func(o *objectWriter) {
			for range 100 {
				o.field("piece", strings.Repeat("x", streamBuffer))
			}
		})
		if got := turns.Load(); got < 1 || got > limit {
			t.Errorf("the response has waited for %d turns of other work, want 1 to %d", got, limit)
		}
		cancel()
		others.Wait()
	})
}
