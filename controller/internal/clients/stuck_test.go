package clients

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// library is how a client names itself.
type library struct{ clientID, software, version string }

var (
	java       = library{"adminclient-1", Java, "4.4.0"}
	franz      = library{"kgo", "kgo", "v1.22.4"}
	librdkafka = library{"orders", "confluent-kafka-python", "2.16.2-rdkafka-2.16.0"}
)

const remote = "192.0.2.7"

var onlyNodes = &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}}

// visitor is one connection.
type visitor struct {
	*Visitors
	ctx  context.Context
	from access.Caller
}

func connect(t *testing.T, v *Visitors, l library, host string) visitor {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	c := visitor{v, ctx, access.Caller{Host: host, ClientID: l.clientID}}
	c.send(&kmsg.ApiVersionsRequest{ClientSoftwareName: l.software, ClientSoftwareVersion: l.version})
	return c
}

func (c visitor) send(req kmsg.Request) { c.Note(c.ctx, c.from, req) }

// ask sends Metadata, and reports whether the client counts as stuck.
func (c visitor) ask(req *kmsg.MetadataRequest) bool {
	c.send(req)
	return c.KeepsComingBack(c.ctx, c.from, req)
}

// The times of the stuck clients are those of real ones whose connections to the brokers were rejected or dropped.
func TestOnlyRetriesOnOneConnectionShowAStuckClient(t *testing.T) {
	for name, tc := range map[string]struct {
		library
		reconnects bool
		millis     []int64
		stuck      bool
	}{
		"Java, rejected":                {java, false, []int64{0, 100}, true},
		"Java, dropped":                 {java, false, []int64{0, 12_000}, true},
		"franz-go, rejected":            {franz, false, []int64{0, 500, 1300, 2600}, true},
		"Java's tools in a row":         {java, true, []int64{0, 2000, 4000, 6000, 8000}, false},
		"librdkafka's clients in a row": {librdkafka, true, []int64{0, 60, 1000, 2000, 3000, 4000, 35_000}, false},
		"franz-go's clients in a row":   {franz, true, []int64{0, 500, 1300, 2600, 4000, 44_500}, false},
		"franz-go in a loop":            {franz, false, []int64{0, 2, 4, 6, 8, 10}, false},
		"franz-go that refreshes":       {franz, false, []int64{0, 10_000, 20_000, 30_000, 60_000}, false},
		"a loop that stalls":            {franz, false, []int64{0, 900, 910, 1800, 1810, 2900}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var now time.Time
			v := &Visitors{Clock: func() time.Time { return now }}
			c := connect(t, v, tc.library, remote)
			for i, millis := range tc.millis {
				now = time.UnixMilli(1e12 + millis)
				if tc.reconnects {
					c = connect(t, v, tc.library, remote)
				}
				want := tc.stuck && i == len(tc.millis)-1
				if got := c.ask(onlyNodes); got != want {
					t.Fatalf("at %d ms, stuck is %v", millis, got)
				}
			}

			if connect(t, v, tc.library, remote).ask(onlyNodes) {
				t.Error("another client with the same address and client id counts as stuck")
			}
			now = now.Add(stuckFor)
			if c.ask(onlyNodes) {
				t.Error("the client counts as stuck for ever")
			}
		})
	}
}

func TestClientsThatWantMoreThanTheNodesAreNotStuck(t *testing.T) {
	now := time.UnixMilli(1e12)
	v := &Visitors{Clock: func() time.Time { return now }}
	producer, consumer := connect(t, v, franz, remote), connect(t, v, franz, remote)
	consumer.send(&kmsg.FindCoordinatorRequest{})

	for range 10 {
		now = now.Add(time.Second)
		if producer.ask(onlyNodes) || producer.ask(&kmsg.MetadataRequest{Version: 12}) {
			t.Fatal("a client that also asks for topics counts as stuck")
		}
		if consumer.ask(onlyNodes) {
			t.Fatal("a consumer counts as stuck")
		}
	}
}

func TestConsumerOfLibrdkafkaIsRecognizedBeforeItsFirstAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := &Visitors{Clock: time.Now}
		consumer, admin, other := connect(t, v, librdkafka, remote), connect(t, v, librdkafka, remote), connect(t, v, franz, remote)
		time.AfterFunc(20*time.Millisecond, func() {
			consumer.send(&kmsg.FindCoordinatorRequest{})
			other.send(&kmsg.FindCoordinatorRequest{})
		})

		if !v.IsLibrdkafkaConsumer(consumer.ctx, consumer.from) {
			t.Error("the consumer is not recognized")
		}
		if v.IsLibrdkafkaConsumer(admin.ctx, admin.from) || v.IsLibrdkafkaConsumer(other.ctx, other.from) {
			t.Error("another client is taken for it")
		}
	})
}
