package sim

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/linear/model"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// readMetadata asks a node for all topics. The response may be old, but it must show one committed
// state. A process must never answer from an earlier state than before.
func (a *admin) readMetadata() {
	w := a.w
	n := w.randomNode()
	if !n.up || n.paused() {
		return
	}
	req := kmsg.NewMetadataRequest()
	req.Version = 12
	answer, err := n.ctl.Handle(context.Background(), access.Caller{Principal: "User:" + a.conn.name}, &req)
	if err != nil {
		violate(invariant.ReadsAreOfOneState, "node %d cannot answer the Metadata of %s: %v", n.id, a.conn.name, err)
	}
	offset := n.ctl.Image().EndOffset()
	img, ok := w.oracle.images[offset]
	if !ok && offset < w.oracle.firstImage {
		return
	}
	if !ok {
		violate(invariant.PublishedIsCommitted,
			"node %d publishes offset %d, expected the end of a committed batch", n.id, offset)
	}
	var resp kmsg.MetadataResponse
	resp.Version = req.Version
	if err := resp.ReadFrom(answer.AppendTo(nil)); err != nil {
		violate(invariant.ReadsAreOfOneState, "node %d sends a malformed Metadata response: %v", n.id, err)
	}
	w.count("reads")
	listed := map[string]bool{}
	for _, t := range resp.Topics {
		listed[*t.Topic] = true
		n.checkRead(img, &t)
	}
	for _, name := range topicNames {
		if listed[name] {
			continue
		}
		n.reads.NoTopic(name)
		if _, ok := img.TopicByName(name); ok {
			violate(invariant.ReadsAreOfOneState, "node %d at %d does not list topic %s, which exists", n.id, offset, name)
		}
	}
}

// checkRead compares a topic in a Metadata response with the committed image.
func (n *node) checkRead(img *image.Image, t *kmsg.MetadataResponseTopic) {
	topic, ok := img.TopicByName(*t.Topic)
	if !ok {
		violate(invariant.ReadsAreOfOneState,
			"node %d at %d lists topic %s, which does not exist", n.id, img.EndOffset(), *t.Topic)
	}
	if topic.ID != t.TopicID || topic.NumPartitions() != len(t.Partitions) {
		violate(invariant.ReadsAreOfOneState,
			"node %d at %d lists topic %s with id %x and %d partitions, expected id %x and %d",
			n.id, img.EndOffset(), *t.Topic, t.TopicID, len(t.Partitions), topic.ID, topic.NumPartitions())
	}
	var seen []model.SeenPartition
	for _, p := range t.Partitions {
		want, _ := topic.Partition(p.Partition)
		// Until its review, a partition keeps a leader that is fenced. Clients are not sent there.
		if img.Restore().IsUnreviewed(&want) && p.Leader == records.NoLeader && slices.Contains(p.OfflineReplicas, want.Leader) {
			want.Leader = records.NoLeader
		}
		if p.Leader != want.Leader && want.HasLeader() || p.LeaderEpoch != want.LeaderEpoch ||
			!slices.Equal(p.Replicas, want.Replicas) || !slices.Equal(p.ISR, want.ISR) {
			violate(invariant.ReadsAreOfOneState, "node %d at %d describes %s-%d as %+v, expected %+v",
				n.id, img.EndOffset(), *t.Topic, p.Partition, p, want)
		}
		seen = append(seen, model.SeenPartition{ID: p.Partition, LeaderEpoch: p.LeaderEpoch})
	}
	if err := n.reads.Topic(*t.Topic, t.TopicID, seen); err != nil {
		violate(invariant.ReadsNeverGoBack, "node %d answers from an earlier state: %v", n.id, err)
	}
}
