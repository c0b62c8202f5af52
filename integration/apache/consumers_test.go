package apache

import (
	"bytes"
	"context"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

// TestNoLibrdkafkaConsumerHangs starts 500 consumers, which all have the same host and client id. They bootstrap
// at a YAKt that answers later than the broker, and each must get its partition.
//
// If YAKt lists a node that the broker does not, librdkafka drops that node at the broker's first response.
// A request for the subscribed topic that is under way there is lost, and is repeated only after five minutes.
func TestNoLibrdkafkaConsumerHangs(t *testing.T) {
	const topic = "subscribed-topic"
	needClients(t)
	python := pythonWithLibrdkafka(t)

	// YAKt advertises the proxy, so that it is also slow as a node of its own response.
	proxy, err := net.Listen("tcp", harness.FreeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { proxy.Close() })
	y := harness.NewYakt(t, "--advertise", proxy.Addr().String())
	go serveSlowly(t.Context(), proxy, y.Addr, topic)
	y.Start(t)

	broker := StartBroker(t, Current, 101, y, ByBootstrapServers(y))
	broker.WaitRunning(t)
	if err := createOn(t.Context(), broker.Client(t), topic, broker.ID); err != nil {
		t.Fatal(err)
	}

	var out strings.Builder
	cmd := exec.Command(python, filepath.Join(applicationDir, "consumers.py"), proxy.Addr().String(), topic, "500")
	cmd.Stdout, cmd.Stderr = &out, &out
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	err = harness.RunProcess(ctx, cmd)
	if err != nil || !strings.Contains(out.String(), "500 consumers got a partition") {
		t.Fatalf("want a partition for each of 500 consumers: %v\n%s", err, &out)
	}
}

// serveSlowly passes connections on to an address until the listener is closed.
func serveSlowly(ctx context.Context, l net.Listener, to, topic string) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			server, err := net.Dial("tcp", to)
			if err != nil {
				return
			}
			go func() {
				defer server.Close()
				io.Copy(server, client)
			}()
			io.Copy(lateWriter{ctx: ctx, to: client, topic: []byte(topic)}, server)
		}()
	}
}

// lateWriter delays responses. Those about its topic wait longest, so that the broker overtakes them.
type lateWriter struct {
	ctx   context.Context
	to    io.Writer
	topic []byte
}

func (w lateWriter) Write(response []byte) (int, error) {
	delay := 10 * time.Millisecond
	if bytes.Contains(response, w.topic) {
		delay = 200 * time.Millisecond
	}
	harness.Pause(w.ctx, delay)
	return w.to.Write(response)
}
