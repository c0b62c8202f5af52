package writer

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestRequestsThatUseTheReserve keeps the names in mayUseReserve in step with those of Kafka's APIs.
func TestRequestsThatUseTheReserve(t *testing.T) {
	want := []kmsg.Key{
		kmsg.DeleteTopics, kmsg.ElectLeaders, kmsg.AlterPartition, kmsg.BrokerRegistration, kmsg.BrokerHeartbeat,
		kmsg.AllocateProducerIDs, kmsg.ControllerRegistration, kmsg.AssignReplicasToDirs,
	}
	for key := range int16(kmsg.MaxKey + 1) {
		if kmsg.RequestForKey(key) == nil {
			continue
		}
		op := &Operation{Ctx: t.Context(), Request: kmsg.RequestForKey(key)}
		if op.mayUseReserve() != slices.Contains(want, kmsg.Key(key)) {
			t.Errorf("%s uses the reserve: %t", op.api(), op.mayUseReserve())
		}
	}
}
