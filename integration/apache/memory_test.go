package apache

import (
	"testing"
	"time"

	"yakt/integration/harness"
)

// BenchmarkResidentWithBroker reports the controller's resident memory after a minute with one
// broker. Run it once (-benchtime 1x).
func BenchmarkResidentWithBroker(b *testing.B) {
	for b.Loop() {
		y := harness.StartYakt(b)
		broker := StartBroker(b, Current, 101, y, ByBootstrapServers(y))
		broker.WaitUnfenced(b)
		<-time.After(size(time.Minute, time.Second))
		resident, err := y.Process().ResidentBytes()
		if err != nil {
			b.Skipf("cannot read the memory of a process on this system: %v", err)
		}
		b.ReportMetric(float64(resident)/(1<<20), "MiB")
		broker.Kill()
		y.Kill()
	}
}
