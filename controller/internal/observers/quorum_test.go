package observers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

func TestPositionFromAnEarlierTermIsNotListed(t *testing.T) {
	s, _ := start(t)
	s.recordPosition(11, records.UUID{1}, 1)
	for epoch, want := range map[int32]int{1: 1, 3: 0} {
		out := kmsg.DescribeQuorumResponseTopicPartition{LeaderEpoch: epoch}
		s.addObservers(&out, s.clock())
		if len(out.Observers) != want {
			t.Errorf("the leader of epoch %d lists %v, want %d observers", epoch, out.Observers, want)
		}
	}
}
