package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// While the feature is off, nothing updates the last known leader. An outdated one could win an
// election after the feature is turned on again.
func TestTurningELROffForgetsLastKnownLeaders(t *testing.T) {
	s := largeTopic(t, 1, 1)
	topic, _ := s.image.TopicByName("large")
	leaderless := records.NewPartitionChange(topic.ID, 0)
	leaderless.Leader = records.NoLeader
	leaderless.LastKnownELR = []int32{1}
	s.write(leaderless)

	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: records.FeatureELRVersion, UpgradeType: downgradeUnsafely},
	}
	if r := request(s, UpdateFeatures, req); r.Refusal != nil {
		t.Fatal(r.Refusal)
	}

	topic, _ = s.image.TopicByName("large")
	if p, _ := topic.Partition(0); len(p.LastKnownELR) > 0 {
		t.Errorf("the partition still has the last known leader %v", p.LastKnownELR)
	}
}
