package wire

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness/throttle"
	"yakt/wire/internal/frame"
)

// largeTransfer takes two minutes at the minimum rate.
const largeTransfer = 4 << 20

func TestLargeRequestMustKeepTheMinimumRate(t *testing.T) {
	req := kmsg.NewPtrMetadataRequest()
	const nameLength = 16 << 10
	for range largeTransfer / nameLength {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: new(strings.Repeat("x", nameLength))})
	}

	throttle.Run(t, func(t *testing.T, rate int) bool {
		_, nc := pipe(t, Config{Handler: emptyResponses()})
		if _, err := io.Copy(nc, throttle.Reader(bytes.NewReader(request(req, 9, 1)), rate)); err != nil {
			return false
		}
		receive(t, nc)
		return true
	})
}

// askForLargeResponse returns a connection on which a large response waits.
func askForLargeResponse(t *testing.T) net.Conn {
	_, nc := pipe(t, Config{Handler: &largeResponses{emptyResponses(), largeTransfer, new(int)}})
	send(t, nc, request(metadata("x"), 9, 1))
	return nc
}

func TestReaderOfALargeResponseMustKeepTheMinimumRate(t *testing.T) {
	throttle.Run(t, func(t *testing.T, rate int) bool {
		_, err := frame.Read(throttle.Reader(askForLargeResponse(t), rate), 0, 2*largeTransfer, nil)
		return err == nil
	})
}

func TestReaderThatStallsAfterAQuickStartLosesItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nc := askForLargeResponse(t)
		if _, err := io.CopyN(io.Discard, nc, largeTransfer*3/4); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		expectClosed(t, nc)
	})
}

func TestObserverWaitsForALeaderThatKeepsTheMinimumRate(t *testing.T) {
	throttle.Run(t, func(t *testing.T, rate int) bool {
		part := kmsg.FetchSnapshotResponseTopicPartition{Size: largeTransfer, Bytes: make([]byte, largeTransfer)}
		resp := &kmsg.FetchSnapshotResponse{
			Topics: []kmsg.FetchSnapshotResponseTopic{{Partitions: []kmsg.FetchSnapshotResponseTopicPartition{part}}},
		}

		client, controller := net.Pipe()
		defer client.Close()
		go respondOnce(controller, resp)

		o := &observation{observer: new(Observer)}
		file := checkpointFile{observation: o, ctx: t.Context(), conn: throttle.Conn(client, rate), request: o.snapshotRequest(1, 1, 1)}
		return file.fetchPart() == nil
	})
}
