package node_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
)

// A Kafka client that does not read its response delays the shutdown until the timeout. The HTTP
// server must stop at the same time as the Kafka server. Otherwise it would accept requests that
// the timeout interrupts.
func TestHTTPStopsTogetherWithKafka(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		l := harness.NewPipeListener()
		s := config.Default()
		s.DataDir = dir
		n, err := startOnPipe(t, s, l, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		kafka, web := l.Dial(), l.Dial()
		defer kafka.Close()
		defer web.Close()
		frame := kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)
		if _, err := kafka.Write(frame); err != nil {
			t.Fatal(err)
		}
		if err := binary.Read(kafka, binary.BigEndian, new(int32)); err != nil { // the rest stays unread
			t.Fatal(err)
		}
		if _, err := io.WriteString(web, "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		response := make([]byte, 4<<10)
		k, err := web.Read(response)
		if err != nil || !bytes.HasPrefix(response[:k], []byte("HTTP/1.1 200")) {
			t.Fatalf("%q, %v", response[:k], err)
		}
		synctest.Wait()
		begin := time.Now()
		stopped := make(chan error, 1)
		go func() {
			stopped <- n.Close()
		}()
		if rest, err := io.ReadAll(web); err != nil || strings.Contains(string(rest), "HTTP") {
			t.Errorf("%q, %v", rest, err)
		}
		if d := time.Since(begin); d >= node.ShutdownTimeout {
			t.Errorf("the idle HTTP connection was closed after %v", d)
		}
		if err := <-stopped; err != nil {
			t.Error(err)
		}
		if d := time.Since(begin); d < node.ShutdownTimeout {
			t.Errorf("the shutdown took %v and did not wait for the Kafka client", d)
		}
	})
}
