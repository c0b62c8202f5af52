package writer

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"yakt/records"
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

func TestOnlyADefectivePlanIsLoggedAsABug(t *testing.T) {
	for cause, isBug := range map[error]bool{errUnreplayable: true, records.ErrBatchFull: false, records.ErrInvalidString: false} {
		var log strings.Builder
		w := &Writer{cfg: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
		w.refuseUnwritable(&Operation{Ctx: t.Context()}, 1, cause)
		if strings.Contains(log.String(), "advice=") != isBug {
			t.Errorf("for the cause %v, the log has: %s", cause, &log)
		}
	}
}
