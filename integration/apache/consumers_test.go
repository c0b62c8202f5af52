package apache

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestNoLibrdkafkaConsumerHangs starts 500 consumers, which all have the same host and client id. They bootstrap
// at a YAKt that answers later than the broker, and each must get its partition.
//
// If YAKt lists a node that the broker does not, librdkafka drops that node at the broker's first response.
// A request for the subscribed topic that is under way there is lost, and is repeated only after five minutes.
func TestNoLibrdkafkaConsumerHangs(t *testing.T) {
	tier.Soak(t, "clients")
	const topic = "subscribed-topic"
	needJava(t)
	python := pythonWithLibrdkafka(t)

	// YAKt advertises the proxy, so that it is also slow as a node of its own response.
	proxy := harness.FreeAddr(t)
	y := harness.NewYakt(t, "--advertise", proxy)
	startSlowProxy(t, proxy, y.Addr, topic, 200*time.Millisecond)
	y.Start(t)

	broker := StartBroker(t, Current, 101, y, ByBootstrapServers(y))
	broker.WaitRunning(t)
	if err := createOn(t.Context(), broker.Client(t), topic, broker.ID); err != nil {
		t.Fatal(err)
	}

	var out strings.Builder
	cmd := exec.Command(python, filepath.Join(applicationDir, "consumers.py"), proxy, topic, "500")
	cmd.Stdout, cmd.Stderr = &out, &out
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	err := harness.RunProcess(ctx, cmd)
	if err != nil || !strings.Contains(out.String(), "500 consumers got a partition") {
		t.Fatalf("want a partition for each of 500 consumers: %v\n%s", err, &out)
	}
}

// TestLibrdkafkaConsumerOutlivesATimeWithoutBrokers starts a consumer before any broker, and has YAKt list the controller as the only
// node that it knows. It refreshes its metadata while the only broker is still fenced, and must find a later one.
func TestLibrdkafkaConsumerOutlivesATimeWithoutBrokers(t *testing.T) {
	tier.Soak(t, "clients")
	const topic = "awaited-topic"
	needJava(t)
	y := harness.StartYakt(t, "--list-controller")
	program := exec.Command(pythonWithLibrdkafka(t), filepath.Join(applicationDir, "early_consumer.py"))
	consumer := startApplication(t, topic, program, y.Addr)
	waitForNodes := func(want string) {
		harness.Eventually(t, applicationTimeout, "the consumer sees the nodes "+want, func() error {
			nodes, err := consumer.ask(t, "refresh")
			if err == nil && nodes != want {
				return fmt.Errorf("it sees %q", nodes)
			}
			return err
		})
	}
	waitForNodes("1")

	fenced := harness.NewFakeBroker(t, harness.NewFollower(y.ClusterID, 102, "102", y.Addr))
	fenced.StartLogRecovery(t)
	const refreshes = 10 // the consumer survives some of the responses that can disconnect it
	for range refreshes {
		harness.Eventually(t, applicationTimeout, "the consumer gets a response without nodes", func() error {
			if nodes, _ := consumer.ask(t, "refresh"); nodes != "" {
				return fmt.Errorf("it sees %q", nodes)
			}
			return nil
		})
	}

	broker := StartBroker(t, Current, 101, y, ByBootstrapServers(y), "auto.create.topics.enable=false")
	broker.WaitRunning(t)
	client := broker.Client(t)
	if err := createOn(t.Context(), client, topic, broker.ID); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("first")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	waitForNodes("101")

	consumer.produced = []string{"first"}
	consumer.waitConsumed(t)
}

// startSlowProxy passes the connections at one address on to another, and delays the responses.
func startSlowProxy(t *testing.T, addr, to, topic string, topicDelay time.Duration) {
	harness.ServeTCP(t, addr, func(client net.Conn) {
		server, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		go func() {
			defer server.Close()
			io.Copy(server, client)
		}()
		io.Copy(lateWriter{ctx: t.Context(), to: client, topic: []byte(topic), topicDelay: topicDelay}, server)
	})
}

// lateWriter delays responses. Those about its topic wait longest, so that the broker overtakes them.
type lateWriter struct {
	ctx        context.Context
	to         io.Writer
	topic      []byte
	topicDelay time.Duration
}

func (w lateWriter) Write(response []byte) (int, error) {
	delay := 10 * time.Millisecond
	if bytes.Contains(response, w.topic) {
		delay = w.topicDelay
	}
	harness.Pause(w.ctx, delay)
	return w.to.Write(response)
}
