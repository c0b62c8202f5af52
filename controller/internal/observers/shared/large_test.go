package shared

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer/fair"
	"yakt/wire/shares"
)

func TestLargeResponseWaitsForOtherKindsOfWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := shares.Processors().Limit()
		for range limit {
			if err := shares.TakeProcessor(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		var built atomic.Bool
		empty := kmsg.NewPtrMetadataResponse()
		large := &LargeResponse{Response: empty, Ctx: t.Context(), Gate: new(fair.Gate), Build: func() kmsg.Response {
			built.Store(true)
			return empty
		}}
		go large.AppendTo(nil)
		synctest.Wait()
		early := built.Load()
		for range limit {
			shares.ReturnProcessor()
		}
		synctest.Wait()
		if early || !built.Load() {
			t.Errorf("built without a free processor: %v, with one: %v", early, built.Load())
		}
	})
}
