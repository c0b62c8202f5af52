package apache

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness"
)

// BenchmarkRestoreOutage restores a backup under three brokers, accepts the loss, and restarts them together, as
// docs/recover/disasters.md says. It reports the longest wait of a producer with acks=all, also as a
// multiple of the time that the brokers need to start.
func BenchmarkRestoreOutage(b *testing.B) {
	y := harness.StartYakt(b)
	var brokers []*Broker
	for id := range int32(3) {
		brokers = append(brokers, StartBroker(b, Current, 101+id, y, ByBootstrapServers(y)))
	}
	for _, broker := range brokers {
		broker.WaitRunning(b)
	}
	steady := startSteadyProducer(b, brokers[0], 3, 3)
	must := func(_ string, err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		steady.waitFor(b, aFew)
		work := harness.TempDir(b)
		file := filepath.Join(work, "metadata.backup")
		must(harness.RunYakt(b, "backup", "--server", y.Addr, file))
		lost := filepath.Base(work)
		for _, broker := range brokers {
			checkTopics(b, broker, map[string]string{lost: createThrough(b, brokers[0], lost)})
		}
		steady.pause()
		y.Kill()
		y.Dir = filepath.Join(work, "new")
		must(harness.RunYakt(b, "restore", file, "-d", y.Dir, "--yes"))
		y.Launch()
		must("", harness.Poll(time.Minute, func() error { return checkAllAreAhead(b, y, brokers) }))
		must(harness.RunYakt(b, "accept-loss", "--yes", "--server", y.Addr))

		stopping := time.Now()
		for _, broker := range brokers {
			must("", broker.Process().Signal(syscall.SIGTERM))
		}
		for _, broker := range brokers {
			<-broker.Process().Exited()
			broker.discardMetadata(b)
		}
		starting := time.Now()
		for _, broker := range brokers {
			broker.Start(b)
		}
		for _, broker := range brokers {
			broker.WaitUnfenced(b)
		}
		start := time.Since(starting)
		steady.waitFor(b, aFew)
		outage := steady.pause()
		b.ReportMetric(starting.Sub(stopping).Seconds(), "stop-s")
		b.ReportMetric(start.Seconds(), "start-s")
		b.ReportMetric(outage.Seconds(), "outage-s")
		b.ReportMetric(outage.Seconds()/start.Seconds(), "outage/start")
	}
}

// checkAllAreAhead fails until the restored controller has noticed that each broker has newer metadata.
func checkAllAreAhead(t testing.TB, y *harness.Yakt, brokers []*Broker) error {
	status, err := harness.RunYakt(t, "quorum", "status", "--server", y.Addr)
	if err != nil {
		return err
	}
	for _, broker := range brokers {
		if !strings.Contains(status, fmt.Sprintf("broker %d gets no metadata", broker.ID)) {
			return fmt.Errorf("the quorum's status does not name broker %d:\n%s", broker.ID, status)
		}
	}
	return nil
}
