package peers

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/records"
)

// serve returns the address of a node that has these answerers.
func serve(t *testing.T, all map[byte]raftlog.Answerer) string {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	anybody := func(net.Conn) raftlog.Sender { return raftlog.Sender{} }
	self := Hello("", 1, records.ZeroUUID.String())
	conns := link.Listen(port, nil, self, raftlog.ServeRPCs(all), anybody, slog.New(slog.DiscardHandler))
	t.Cleanup(func() { conns.Close() })
	return port.Addr().String()
}

var plain = Caller{Connect: Dialing(func(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
})}

func TestQuestionsHaveTheBytesThatReleasesExpect(t *testing.T) {
	expect := func(want string) raftlog.Answerer {
		return func(_ context.Context, c net.Conn, _ raftlog.Sender) {
			got := make([]byte, len(want))
			_, err := io.ReadFull(c, got)
			fmt.Fprintln(c, err == nil && string(got) == want)
		}
	}
	addr := serve(t, map[byte]raftlog.Answerer{200: expect("\x01"), 160: expect("\"state\"\n")})
	if same, err := RPC[bool, bool](200).Call(t.Context(), plain, addr, true); !same {
		t.Errorf("a flag is not one byte: %v", err)
	}
	if same, err := RPC[string, bool](160).Call(t.Context(), plain, addr, "state"); !same {
		t.Errorf("a word is not JSON: %v", err)
	}
}

func TestCallerTellsAnUnknownQuestionFromItsOwnTimeout(t *testing.T) {
	const known, slow, unknown = RPC[int32, int32](130), RPC[int32, int32](131), RPC[int32, int32](132)
	ctx, cancel := context.WithCancel(t.Context())
	addr := serve(t, map[byte]raftlog.Answerer{
		byte(known): known.Handler(func(_ context.Context, q int32, _ raftlog.Sender) *int32 { return new(2 * q) }),
		byte(slow): slow.Handler(func(context.Context, int32, raftlog.Sender) *int32 {
			cancel()
			return nil
		}),
	})
	if a, err := known.Call(ctx, plain, addr, 21); a != 42 {
		t.Errorf("the answer is %d: %v", a, err)
	}
	if _, err := unknown.Call(ctx, plain, addr, 0); err != ErrUnknownRPC {
		t.Errorf("an unknown question: %v", err)
	}
	if _, err := slow.Call(ctx, plain, addr, 0); err != context.Canceled {
		t.Errorf("a question that the caller has given up: %v", err)
	}
}

func TestStaggeredPassesASilentPeerAndEndsItsCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, ended := time.Now(), false
		names := []string{"silent", "guide"}
		var got []string
		for name := range Staggered(t.Context(), &names, time.Second, func(ctx context.Context, name string) string {
			if name == "silent" {
				<-ctx.Done()
				ended = true
			}
			return name
		}) {
			if got = append(got, name); name == "leader" {
				break
			}
			names = append(names, "leader", "spare")
		}
		if !slices.Equal(got, []string{"guide", "leader"}) || !ended || time.Since(began) != time.Second {
			t.Errorf("got %q after %v; the first call has ended: %v", got, time.Since(began), ended)
		}
	})
}
