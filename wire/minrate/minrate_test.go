package minrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"yakt/integration/harness/throttle"
)

const timeout = 10 * time.Second

func TestQuickStartBuysNoLongStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewDeadline(timeout)
		d.Received(1 << 30)
		if left := time.Until(d.At()); left != timeout {
			t.Errorf("a receiver may stall for %v", left)
		}

		d.Sent(1 << 30)
		d.Received(1)
		if left := time.Until(d.At()); left != bufferTime {
			t.Errorf("a sender may stall for %v", left)
		}
	})
}

func TestProgressReachesAllEnclosingTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outer, cancelOuter := WithTimeout(t.Context(), timeout)
		defer cancelOuter()
		inner, cancelInner := WithTimeout(outer, timeout/2)
		defer cancelInner()
		child, cancelChild := context.WithCancel(inner)
		defer cancelChild()

		for range 100 {
			time.Sleep(time.Second)
			Progress(child, BytesPerSecond)
		}
		if err := child.Err(); err != nil {
			t.Fatalf("a transfer at the minimum rate ends with %v", err)
		}

		<-child.Done()
		if child.Err() != context.DeadlineExceeded || outer.Err() != nil {
			t.Errorf("after a stall, the inner error is %v and the outer one %v", child.Err(), outer.Err())
		}
	})
}

func TestProgressDoesNotMoveAFixedTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		fixed, cancelFixed := context.WithTimeout(t.Context(), timeout)
		defer cancelFixed()
		ctx, cancel := WithTimeout(fixed, time.Hour)
		defer cancel()

		Progress(ctx, 1<<30)
		deadline, _ := ctx.Deadline()
		<-ctx.Done()
		if time.Since(began) != timeout || !deadline.Equal(time.Now()) || ctx.Err() != context.DeadlineExceeded {
			t.Errorf("it ends after %v with %v, and its deadline was %v", time.Since(began), ctx.Err(), deadline.Sub(began))
		}
	})
}

func TestProgressDoesNotUndoAnInterruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, peer := net.Pipe()
		defer conn.Close()
		go io.Copy(io.Discard, peer)

		w := NewWriter(conn, timeout)
		w.SetWriteDeadline(time.Now())
		w.recordSent(maxWriteBytes)
		if _, err := w.Write([]byte("more")); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the write ends with %v", err)
		}
	})
}

func TestLargeHTTPChunkMustKeepTheMinimumRate(t *testing.T) {
	const size = 1 << 20
	chunked := fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", size, strings.Repeat("x", size))

	throttle.Run(t, func(t *testing.T, rate int) bool {
		ctx, cancel := WithTimeout(t.Context(), timeout)
		defer cancel()
		body := httputil.NewChunkedReader(throttle.Reader(strings.NewReader(chunked), rate))
		_, err := io.ReadFull(MeterReader(ctx, body), make([]byte, size))
		return err == nil && ctx.Err() == nil
	})
}
