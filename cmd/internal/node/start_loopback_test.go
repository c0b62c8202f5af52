package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
)

// The test opens the port itself, as if the host of the listener had resolved to a loopback address.
func TestNodeWithoutAQuorumSaysThatItsNameLeadsToLoopback(t *testing.T) {
	t.Parallel()
	for host, isSurprising := range map[string]bool{"controller-1.invalid": true, "localhost": false} {
		port, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		_, number, _ := net.SplitHostPort(port.Addr().String())
		missingVoter := harness.FreeAddr(t)
		s := cmdtest.Settings(t, "", "-d", t.TempDir(), "-i", "2", "-e", "1/"+missingVoter)
		s.Addr, s.Health = net.JoinHostPort(host, number), config.HealthOff

		ctx, cancel := context.WithCancel(t.Context())
		readiness := make(chan func() error, 1)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			live := func(ready func() error) { readiness <- ready }
			if _, err := node.Start(ctx, s, node.Options{Logger: slog.New(slog.DiscardHandler), Port: port, Live: live}); ctx.Err() == nil {
				t.Errorf("the start has ended with %v, expected a wait", err)
				live(func() error { return errors.New("it has ended") })
			}
		}()

		ready := <-readiness
		var reason string
		harness.Eventually(t, time.Minute, "the node waits for the other voter", func() error {
			if reason = fmt.Sprint(ready()); !strings.Contains(reason, missingVoter) {
				return errors.New(reason)
			}
			return nil
		})
		if named := strings.Contains(reason, port.Addr().String()); named != isSurprising {
			t.Errorf("with the host %s, the reason is: %s", host, reason)
		}
		cancel()
		<-ended
	}
}
