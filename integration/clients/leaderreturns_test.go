package clients

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestLeadersReturnBeforeTheTimerByDefault restarts a dummy broker twice. Only the second time does it have to wait.
func TestLeadersReturnBeforeTheTimerByDefault(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y := harness.StartYakt(t, "--dummy-brokers", "3", "--dummy-catch-up", "0s")
	y.Send(t, "POST", "/v1/topics", `{"name": "orders", "numPartitions": 6, "replicationFactor": 3}`)
	restart := func() {
		changeRegistration(t, y, 101, true)
		changeRegistration(t, y, 101, false)
	}

	restart()
	harness.Eventually(t, 2*time.Minute, "the preferred replicas lead", func() error {
		topic, _ := y.MustMetadata(t).Topic("orders")
		for _, p := range topic.Partitions {
			if p.Leader != p.Replicas[0] {
				return fmt.Errorf("a partition is %+v", p)
			}
		}
		return nil
	})

	restart()
	harness.Eventually(t, 2*time.Minute, "the status is OK, and explains the wait", func() error {
		out, err := harness.RunYakt(t, "status", "--server", y.Addr)
		if !strings.Contains(out, "LEADERS_AWAY") || !strings.Contains(out, "next periodic election") {
			return errors.New(out)
		}
		return err
	})
}
