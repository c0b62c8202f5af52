package takeover

// This file deposes a leader that is left among Apache's controllers after this node has won. It leads without a majority,
// and would keep its brokers until it notices that. With a long fetch timeout, YAKt would fence them meanwhile.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/peers"
	"yakt/controller/image"
)

// depose calls an election among the controllers that still run Apache Kafka, and does not wait for their answers.
// A Vote request of a later epoch ends a leader's term at once.
//
// The election is in Apache's next epoch, not in YAKt's. This node cannot win it, since the request shows an empty log.
// Nor can the others elect one of themselves afterwards, since a majority of their directories is sealed.
func (t *Takeover) depose(ctx context.Context) {
	f := t.snapshot()
	apache := t.apacheClient(f)
	for addr, known := range f.peers {
		t.background.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
			defer cancel()
			if !t.runsApache(ctx, addr, known) {
				return
			}
			if _, err := apache.Request(ctx, addr, electionRequest(f)); err != nil {
				t.logger.Info("cannot trigger an election at Apache's controller; if it leads, stop it to release its brokers",
					"address", addr, "err", err)
			}
		})
	}
}

// runsApache asks an address whose role is unknown. A node can win before a busy JVM has answered its first request.
func (t *Takeover) runsApache(ctx context.Context, addr string, known peer) bool {
	if known.status.Role != "" || known.isSelf {
		return known.status.Role == Apache
	}
	status, err := t.askPeer(ctx, addr, false)
	return err == nil && status.Role == Apache
}

// electionRequest returns the winner's Vote request.
func electionRequest(f facts) *kmsg.VoteRequest {
	// The winner's state file has the highest epoch that any sealed directory has heard of. A leader's epoch is not above it,
	// because the majority that elected the leader overlaps the sealed one.
	nextApacheEpoch := f.stored.Epoch + 1
	candidate := kmsg.VoteRequestTopicPartition{CandidateEpoch: nextApacheEpoch, CandidateID: f.log.Node}

	req := kmsg.NewPtrVoteRequest()
	req.ClusterID = &f.cluster
	req.Topics = []kmsg.VoteRequestTopic{{
		Topic:      image.MetadataTopic,
		Partitions: []kmsg.VoteRequestTopicPartition{candidate},
	}}
	return req
}
