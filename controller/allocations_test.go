package controller

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness/allocations"
)

// TestAllocationsOfMetadata repeats the most common request of clients. In virtual time no periodic task runs meanwhile.
func TestAllocationsOfMetadata(t *testing.T) {
	allocations.SkipIfInstrumented(t)
	synctest.Test(t, func(t *testing.T) {
		client := visit(t, startWithOrders(t, func(*Config) {}), elsewhere, "app", "kgo")
		req := &kmsg.MetadataRequest{
			Version: 12, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}},
		}
		first := client.ask(req).(*kmsg.MetadataResponse)
		if len(first.Brokers) != 1 || len(first.Topics) != 1 || len(first.Topics[0].Partitions) != 1 {
			t.Fatalf("got %+v, want one broker and one partition", first)
		}
		want := first.AppendTo(nil)
		synctest.Wait()

		const requests = 2000
		var buffer []byte
		allocations.Check(t, allocations.Budget{Bytes: 968, Objects: 11}, requests, func() {
			for range requests {
				finish, _ := client.c.Begin(client.ctx, client.from, req)
				resp, err := finish()
				buffer = resp.AppendTo(buffer[:0])
				if err != nil || !bytes.Equal(buffer, want) {
					t.Fatalf("got %x and %v, want %x", buffer, err, want)
				}
			}
		})
	})
}
