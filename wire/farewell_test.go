package wire

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/reply"
)

// sendsAway returns a Handler that takes some time for each request, and sends its client away.
func sendsAway(delay time.Duration) *handler {
	handle := func(_ context.Context, _ Caller, req kmsg.Request) (kmsg.Response, error) {
		time.Sleep(delay)
		return emptyResponse(req), reply.CloseWhenIdle{Reason: "ask another node"}
	}
	return &handler{versions: testVersions, handle: handle}
}

func TestClientThatIsSentAwayGetsItsPipelinedResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nc := pipe(t, Config{Handler: sendsAway(3 * farewellInterval)})
		send(t, nc, request(metadata("first"), 12, 0))
		receive(t, nc)

		// These were on their way while the first response was.
		time.Sleep(farewellInterval / 2)
		for i := range int32(3) {
			send(t, nc, request(metadata("pipelined"), 12, 1+i))
			time.Sleep(2 * farewellInterval)
		}
		for i := range int32(3) {
			if correlation, _ := receive(t, nc); correlation != 1+i {
				t.Fatalf("response %d belongs to request %d", 1+i, correlation)
			}
		}

		began := time.Now()
		if n, err := io.Copy(io.Discard, nc); n != 0 || err != nil || time.Since(began) > farewellInterval {
			t.Errorf("%d more bytes, then %v after %v of virtual time", n, err, time.Since(began))
		}
	})
}

func TestClientThatIsNeverIdleIsSentAwayToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nc := pipe(t, Config{Handler: sendsAway(farewellInterval)})
		go io.Copy(io.Discard, nc)

		for sent := 0; ; sent++ {
			if _, err := nc.Write(request(metadata("again"), 12, 0)); err != nil {
				break
			}
			if sent > 10*maxFarewellChecks {
				t.Fatal("the connection stays open")
			}
			time.Sleep(farewellInterval / 2)
		}
	})
}
