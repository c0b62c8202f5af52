package peers

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/throttle"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/records"
	"yakt/wire/minrate"
)

const testRPC = RPC[bool, string](200)

// serveInBubble returns a caller that reaches a node with one handler, and a context with the usual timeout.
func serveInBubble(t *testing.T, respond func(context.Context) string) (context.Context, Caller) {
	handler := testRPC.Handler(func(ctx context.Context, _ bool, _ raftlog.Sender) *string { return new(respond(ctx)) })
	port := harness.NewPipeListener()
	serve := raftlog.ServeRPCs(map[byte]raftlog.Answerer{byte(testRPC): handler})
	conns := link.Listen(port, nil, Hello("", 1, records.ZeroUUID.String()), serve, link.Anyone, slog.New(slog.DiscardHandler))
	t.Cleanup(func() { conns.Close() })

	ctx, cancel := minrate.WithTimeout(t.Context(), Timeout)
	t.Cleanup(cancel)
	return ctx, Caller{Connect: Dialing(func(context.Context, string) (net.Conn, error) { return port.Dial(), nil })}
}

func TestLargeResponseMustKeepTheMinimumRate(t *testing.T) {
	throttle.Run(t, func(t *testing.T, rate int) bool {
		ctx, caller := serveInBubble(t, func(context.Context) string { return strings.Repeat("x", 4<<20) })
		return nil == Exchange(ctx, caller, "node", byte(testRPC), true, func(r io.Reader) error {
			return json.NewDecoder(throttle.Reader(r, rate)).Decode(new(string))
		})
	})
}

// copyLog returns a handler that copies a megabyte before it responds.
func copyLog(rate int) func(context.Context) string {
	return func(ctx context.Context) string {
		log := throttle.Reader(strings.NewReader(strings.Repeat("x", 1<<20)), rate)
		io.Copy(io.Discard, minrate.MeterReader(ctx, log))
		return "done"
	}
}

func TestCallerWaitsWhileTheHandlerKeepsTheMinimumRate(t *testing.T) {
	throttle.Run(t, func(t *testing.T, rate int) bool {
		ctx, caller := serveInBubble(t, copyLog(rate))
		response, _ := testRPC.Call(ctx, caller, "node", true)
		return response == "done"
	})
}

func TestOlderCallerSkipsKeepAlives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, caller := serveInBubble(t, copyLog(1<<20))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		var response string
		err := Exchange(ctx, caller, "node", byte(testRPC), true, func(r io.Reader) error { return json.NewDecoder(r).Decode(&response) })
		if response != "done" {
			t.Errorf("the response is %q: %v", response, err)
		}
	})
}
