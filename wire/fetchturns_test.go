package wire

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A pipe has no buffer, so a response stays in its turn until the peer reads it.
func TestOnlyTheLogWaitsForPeersThatDoNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Each Fetch gets as many bytes as it asks for.
		serve := func(_ context.Context, _ Caller, req kmsg.Request) (kmsg.Response, error) {
			partition := kmsg.FetchResponseTopicPartition{RecordBatches: make([]byte, req.(*kmsg.FetchRequest).MaxBytes)}
			topic := kmsg.FetchResponseTopic{Partitions: []kmsg.FetchResponseTopicPartition{partition}}
			return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{topic}}, nil
		}
		s := NewServer(Config{Handler: &handler{testVersions, serve, true}})
		t.Cleanup(func() { s.Shutdown(context.Background()) })
		fetch := func(bytes int32) []byte { return request(&kmsg.FetchRequest{MaxBytes: bytes}, 17, 1) }

		for range 3 * cap(s.fetchTurns) {
			send(t, connect(t, s), fetch(100))
		}
		synctest.Wait()

		answered := make(chan int32, 2)
		for _, bytes := range []int32{100, 0} {
			nc := connect(t, s)
			send(t, nc, fetch(bytes))
			go func() {
				receive(t, nc)
				answered <- bytes
			}()
			synctest.Wait()
		}

		if first, second := <-answered, <-answered; first != 0 {
			t.Errorf("the response with %d bytes came before the one with %d", first, second)
		}
	})
}
