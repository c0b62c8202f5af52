package apache

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

// believedOnlyForItself registers a second broker with the address of a real one, which must be the only broker so
// far. The answers at that address must count for the real one, and not for the other.
func believedOnlyForItself(t *testing.T, y *harness.Yakt, b *Broker) {
	other := harness.StartFakeBrokerAt(t, y, b.ID+1, b.Addr)
	defer other.Stop()

	// A preview names the lowest broker that does not tell its sizes.
	want := fmt.Sprintf("cannot fetch the disk usage of broker %d (another broker answers at %s", other.ID, b.Addr)
	harness.Eventually(t, time.Minute, "a preview names the cause", func() error {
		page, _ := harness.RunYakt(t, "rebalance", "--server", y.Addr)
		if !strings.Contains(strings.Join(strings.Fields(page), " "), want) {
			return fmt.Errorf("it lacks %q: %s", want, page)
		}
		return nil
	})
}
