package byhand

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/cmdtest"
	"yakt/integration/harness"
)

// The TLS handshake and the question each fit into probeTimeout, but not both together.
func TestProberReachesADistantController(t *testing.T) {
	harness.Slow(t)
	ca := harness.NewCA(t)
	_, addr := cmdtest.RunNode(t, cmdtest.Settings(t, cmdtest.SecureFile(t, ca), "-d", t.TempDir()))
	distant := startSlowRelay(t, addr, probeTimeout*6/10)

	file := filepath.Join(t.TempDir(), "client.properties")
	properties := append(ca.Stores(t, "admin"), "security.protocol=SSL")
	if err := os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := client.Flags{Server: distant, CommandConfig: file}.Client()
	if err != nil {
		t.Fatal(err)
	}

	p := newProber(c)
	defer p.close()
	harness.Eventually(t, 30*time.Second, "the controller answers", func() error { return p.ask(t.Context(), distant).err })
}

// startSlowRelay returns an address that leads to a server, whose bytes arrive there with a delay.
func startSlowRelay(t *testing.T, server string, delay time.Duration) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(t.Context(), near, server, delay)
		}
	}()
	return listener.Addr().String()
}

func relay(ctx context.Context, near net.Conn, server string, delay time.Duration) {
	defer near.Close()
	far, err := net.Dial("tcp", server)
	if err != nil {
		return
	}
	go func() {
		io.Copy(far, near)
		far.Close()
	}()

	type chunk struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan chunk, 100)
	go func() {
		defer close(inFlight)
		for {
			data := make([]byte, 4096)
			size, err := far.Read(data)
			if err != nil {
				return
			}
			inFlight <- chunk{data[:size], time.Now().Add(delay)}
		}
	}()
	for c := range inFlight {
		harness.Pause(ctx, time.Until(c.due))
		near.Write(c.data)
	}
}
