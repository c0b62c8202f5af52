package controller

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/harness"
	"yakt/records"
)

func TestCredentialsFollowTheSnapshotThatABrokerSkipsTo(t *testing.T) {
	const users = 1001 // The rewrite takes two steps.
	c, l := start(t)
	register(t, c, 101)
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for i := range users {
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: fmt.Sprint(i), Mechanism: image.ScramSHA256, Iterations: plan.MinScramIterations,
			Salt: []byte("salt"), SaltedPassword: make([]byte, 32),
		})
	}
	handle[*kmsg.AlterUserSCRAMCredentialsResponse](t, c, req)
	snapshot, err := l.snapshot()
	if err != nil {
		t.Fatal(err)
	}

	// A new broker has no older users that the snapshot could replace.
	onLoop(c, func() {
		fetchOnce(t, c, fetchRequest(18, 1, 0, 0))
		if skipped := c.observers.TakeSkippedTo(); skipped != 0 {
			t.Errorf("a new broker counts as skipping to offset %d", skipped)
		}
	})

	fetchOnce(t, c, fetchRequest(18, 1, 2, 1))
	harness.Eventually(t, time.Minute, "each credential follows the snapshot, in a delta of its own", func() error {
		var credentials, transactions int
		rest, err := l.Read(snapshot.EndOffset, math.MaxInt)
		if err != nil {
			return err
		}
		for len(rest) > 0 {
			var batch records.Batch
			batch, rest, _ = records.ParseBatch(rest)
			recs, _ := batch.Decode()
			for _, r := range recs {
				switch r.(type) {
				case *records.UserScramCredential:
					credentials++
				case *records.BeginTransaction:
					transactions++
				}
			}
		}
		if credentials != users || transactions != 2 {
			return fmt.Errorf("the log has %d credentials in %d transactions", credentials, transactions)
		}
		return nil
	})
}
