package peers

import (
	"context"
	"errors"
	"net"
	"testing"

	"yakt/raftlog"
)

func TestOnlyAControllerMayForwardForDummies(t *testing.T) {
	for name, c := range map[string]struct {
		from          raftlog.Sender
		enabled, want bool
	}{
		"a controller":    {enabled: true, want: true},
		"an operator":     {from: raftlog.Sender{Stranger: errors.New("no controller"), Operator: true, Trusted: true}, enabled: true},
		"without dummies": {},
	} {
		caller, callee := net.Pipe()
		echo := func(_ context.Context, request []byte) ([]byte, error) { return request, nil }
		go func() {
			defer callee.Close()
			StandbyAnswerer(func() bool { return c.enabled }, echo)(t.Context(), callee, c.from)
		}()

		for _, request := range []string{"first", "second"} {
			_ = writeMessage(caller, []byte(request)) // After an error, the read fails too.
			response, err := readMessage(caller)
			if answered := string(response) == request; answered != c.want {
				t.Errorf("%s: the %s request got %q and %v", name, request, response, err)
			}
		}
		caller.Close()
	}
}
