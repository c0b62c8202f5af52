package status

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/peers"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records/sleep"
)

// TestBrokerThatOnlyAStandbySeesFailsTheStatus has a new quorum, and a broker that keeps asking its former leader.
func TestBrokerThatOnlyAStandbySeesFailsTheStatus(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	first, second := harness.FreeAddr(t), harness.FreeAddr(t)
	startAt(t, t.TempDir(), first, "-i", "1")
	startAt(t, t.TempDir(), second, "-i", "2", "-e", "1/"+first)

	position := kmsg.NewFetchRequestTopicPartition()
	position.CurrentLeaderEpoch, position.LastFetchedEpoch, position.FetchOffset = 70, 70, 1000
	metadataTopicID := [16]byte{15: 1}
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaState.ID = 17, 101
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: metadataTopicID, Partitions: []kmsg.FetchRequestTopicPartition{position}}}

	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	var broker sync.WaitGroup
	t.Cleanup(broker.Wait)
	broker.Go(func() {
		for sleep.For(t.Context(), 200*time.Millisecond) {
			_, _ = peers.Request(t.Context(), dial, second, "raft-client-101", req) // A broker asks again after a failure.
		}
	})

	expectSteps(t, at(first), 2, "BROKER_KNOWS_LOST_RECORDS", "[{reset-metadata broker [101]}]")
}
