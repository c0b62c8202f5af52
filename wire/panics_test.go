package wire

import (
	"context"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// panicking is a Handler that panics in the place that the software name of an ApiVersions request
// gives.
type panicking struct{ Handler }

// unencodable is a response that panics when it is encoded.
type unencodable struct{ kmsg.Response }

func (unencodable) AppendTo([]byte) []byte { panic("bug") }

func (panicking) Begin(_ context.Context, _ Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	place := req.(*kmsg.ApiVersionsRequest).ClientSoftwareName
	if place == "begin" {
		panic("bug")
	}
	finish := func() (kmsg.Response, error) {
		switch place {
		case "finish", "finish later":
			panic("bug")
		case "encode":
			return unencodable{req.ResponseKind()}, nil
		}
		return req.ResponseKind(), nil
	}
	return finish, place != "finish later"
}

func TestPanicOfTheHandlerClosesOnlyItsConnection(t *testing.T) {
	for _, place := range []string{"begin", "finish", "finish later", "encode"} {
		t.Run(place, func(t *testing.T) {
			stacks := make(chan string, 2)
			onPanic := func(request, _, _ string, _ any) { stacks <- request + " " + string(debug.Stack()) }
			s := NewServer(Config{Handler: panicking{emptyResponses()}, OnPanic: onPanic})
			_, addr := startServer(t, s)
			other := dial(t, addr)
			nc := dial(t, addr)
			harmless := request(kmsg.NewPtrApiVersionsRequest(), 3, 1)
			harmful := request(&kmsg.ApiVersionsRequest{ClientSoftwareName: place}, 3, 2)

			send(t, nc, append(harmless, harmful...))
			receive(t, nc)
			expectClosed(t, nc)

			send(t, other, harmless)
			receive(t, other)
			other.Close()
			shutdown(t, s)

			if len(stacks) != 1 {
				t.Fatalf("%d panics were reported, want 1", len(stacks))
			}
			stack := <-stacks
			if !strings.HasPrefix(stack, "ApiVersions ") || !strings.Contains(stack, "panic(") {
				t.Errorf("the report lacks the request or the place of the panic:\n%s", stack)
			}
			if held := s.Metrics().RequestBytes; held != 0 {
				t.Errorf("requests still hold %d bytes", held)
			}
		})
	}
}
