package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// takeRequests returns the addresses that the page has requested since the last call.
func (c *chromium) takeRequests() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := c.requests
	c.requests = nil
	return taken
}

func TestPageShowsSizesAndEffectiveConfigsOfRealBrokers(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t, harness.WithKafkasDefaults("--override", "broker.session.timeout.ms=3600000")...)
	first := apache.StartBroker(t, apache.Current, 101, y, apache.ByBootstrapServers(y),
		"log.retention.ms=3600000", "ssl.key.password=secret")
	second := apache.StartBroker(t, apache.Current, 102, y, apache.ByBootstrapServers(y))
	first.WaitUnfenced(t)
	second.WaitUnfenced(t)
	y.Send(t, "POST", "/v1/topics", `{"name":"orders","numPartitions":1,"replicationFactor":2,"configs":{"segment.ms":86400000}}`)
	ask(t, y, "test", topics(102, "audit", "visits"))

	producer, err := kgo.NewClient(kgo.SeedBrokers(first.Addr), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(waitTimeout)) // The brokers may not know the topics yet.
	check(t, err)
	defer producer.Close()
	check(t, producer.ProduceSync(t.Context(),
		&kgo.Record{Topic: "orders", Value: make([]byte, 300<<10)}, &kgo.Record{Topic: "visits", Value: make([]byte, 100<<10)}).FirstErr())

	c.open(t, "http://"+y.Addr+"/")
	c.click(t, "#topics", "Show sizes")
	c.waitText(t, `#topics [data-key="orders"]`, "300.1\u00a0KiB", "600.1\u00a0KiB")
	c.waitText(t, "#topics", "Measured", "ago")
	c.click(t, "#topics thead", "Size")
	c.waitRows(t, "#topics", "orders,visits,audit")
	c.click(t, "#topics thead", "Size")
	c.waitRows(t, "#topics", "audit,visits,orders")
	c.click(t, "#brokers thead", "Size")
	c.waitRows(t, "#brokers", "102,101")
	c.waitText(t, `#brokers [data-key="102"]`, "400.1\u00a0KiB")
	c.checkLayout(t, "sizes", "#brokers")

	c.click(t, "#topics", "orders")
	c.waitText(t, "#topic", "300.1\u00a0KiB, and 600.1\u00a0KiB with all replicas")
	c.waitText(t, `#topic [data-key="segment.ms"]`, "86400000 (1 day)", "Topic override")
	c.waitText(t, `#topic [data-key="retention.ms"]`, "Brokers disagree")
	c.waitText(t, "#topic .configs", "3600000 (1 hour)", "Static config on broker 101", "(7 days)", "Kafka’s default on broker 102")
	c.checkLayout(t, "topic", "#topic-detail")
	c.click(t, "#topic", "with Kafka’s default")
	c.waitText(t, `#topic [data-key="preallocate"]`, "false")

	c.open(t, "http://"+y.Addr+"/?node=101")
	c.waitText(t, "#broker", "300.1\u00a0KiB")
	c.waitText(t, `#broker section[data-key="Disks"]`, "/data", "Online", "% full", "300.1\u00a0KiB")
	c.waitText(t, `#broker [data-key="log.retention.ms"]`, "3600000", "Static config")
	c.waitText(t, `#broker [data-key="ssl.key.password"]`, "hidden")
	c.checkLayout(t, "broker", "#broker-detail")
	c.click(t, "#broker", "with Kafka’s default")
	c.checkLayout(t, "broker-defaults", "#broker details")
}

// TestPageAsksTheBrokersOnlyForAnOpenView uses brokers without a process, so all that they could tell is unknown.
func TestPageAsksTheBrokersOnlyForAnOpenView(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	const markup = `<img src=x><b>&amp;</b>`
	c := startChromium(t, profile{})
	y := harness.StartYakt(t, harness.WithKafkasDefaults()...)
	register(t, y, 101, "left")
	register(t, y, 102, "right")
	y.Send(t, "POST", "/v1/topics", `{"name":"orders","replicationFactor":2,"configs":{"retention.bytes":1073741824}}`)
	y.Send(t, "PATCH", "/v1/cluster/configs", `{"configs":{"errors.deadletterqueue.topic.name.prefix":"`+markup+`"}}`)

	// refresh waits until the page has loaded its lists again, and checks that it has asked for nothing more.
	refresh := func(topic string) {
		t.Helper()
		ask(t, y, "test", topics(101, topic))
		c.waitText(t, "#topics", topic)
		for _, address := range c.takeRequests() {
			asksBrokers := strings.Contains(address, "include=") || strings.HasSuffix(address, "/v1/goals")
			if asksBrokers {
				t.Errorf("the page has requested %s", address)
			}
		}
	}
	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, "#brokers", "101", "102")
	refresh("first")
	c.checkLayout(t, "first-screen", "body")

	c.click(t, "#brokers", "Show sizes")
	c.waitText(t, `#brokers [data-key="101"]`, "unknown")
	c.waitText(t, `#topics [data-key="orders"]`, "unknown")
	c.checkLayout(t, "unknown-sizes", "#brokers")
	c.click(t, "#topics thead", "Size")
	c.click(t, "#topics", "Hide sizes")
	c.waitText(t, "#topics thead", "Replication factor")

	c.click(t, "#topics", "orders")
	c.waitText(t, `#topic [data-key="retention.ms"]`, "unknown")
	c.waitText(t, `#topic [data-key="retention.bytes"]`, "1073741824 (1\u00a0GiB)", "Topic override")
	c.checkLayout(t, "unknown-topic", "#topic-detail")
	y.Send(t, "PATCH", "/v1/topics/orders", `{"configs":{"retention.ms":-1}}`)
	c.waitText(t, `#topic [data-key="retention.ms"]`, "-1", "Topic override")
	c.press(t, "Escape")

	c.click(t, `#brokers [data-key="101"]`, "101")
	c.waitText(t, "#broker", markup, "Cluster default", "This may be incomplete.")
	c.waitFor(t, "document.querySelectorAll('img, b').length", "0")
	c.checkLayout(t, "unknown-broker", "#broker-detail")
	c.press(t, "Escape")
	c.waitFor(t, "location.search", "")

	// A return to the tab wakes all pollers.
	c.takeRequests()
	c.run(t, "document.dispatchEvent(new Event('visibilitychange'))")
	refresh("second")

	if out, err := harness.RunYakt(t, "demote", "102", "--yes", "--server", y.Addr, "--timeout", "2m"); err != nil {
		t.Fatal(err, out)
	}
	c.waitText(t, `#brokers [data-key="102"]`, "Demoted")
	c.click(t, `#brokers [data-key="102"]`, "102")
	c.waitText(t, "#broker", "Demoted by", "an operator")
}

func TestPageReturnsToTheFirstPageWhenItsSizesAreGone(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t)
	register(t, y, 101, "left")
	var names []string
	for i := range 20 {
		names = append(names, fmt.Sprintf("t%02d", i))
	}
	ask(t, y, "test", topics(101, names...))

	c.open(t, "http://"+y.Addr+"/?sort=-size")
	c.click(t, "#topics", "Next")
	c.waitText(t, "#topics", "t19", "Page 2 of 2")
	y.Kill()
	c.waitVerdict(t, "No answer")
	y.Start(t)
	c.waitText(t, "#topics", "t00", "Page 1 of 2")
}
