package apache

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestCordonEndsWithItsDirectory takes the cordoned directories of a broker away, one at a time. The broker snapshots its
// metadata often, so each process starts from a snapshot with the former cordon.
func TestCordonEndsWithItsDirectory(t *testing.T) {
	tier.Soak(t, "crashes")
	needJava(t)
	root := harness.TempDir(t)
	a, b, c := filepath.Join(root, "a"), filepath.Join(root, "b"), filepath.Join(root, "c")
	y := harness.StartYakt(t, "--override", "broker.session.timeout.ms=3600000")
	broker := StartBroker(t, Current, 101, y, ByBootstrapServers(y), "log.dirs="+a+","+b+","+c, "metadata.log.max.snapshot.interval.ms=1000")
	broker.WaitUnfenced(t)

	y.Send(t, "POST", "/v1/topics", `{"name": "orders", "numPartitions": 3, "replicationFactor": 1}`)
	waitPrinted(t, y, "101 online 0B "+b, "topics", "describe", "orders", "--disks")
	Tool(t, Current, configsTool, "--bootstrap-server", broker.Addr, "--alter", "--broker", "101",
		"--add-config", "cordoned.log.dirs=["+b+","+c+"]")
	waitPrinted(t, y, "101 online true", "disks", "101")

	for i, step := range []struct{ logDirs, cordon string }{{a + "," + c, c}, {a, ""}} {
		broker.Stop(t)
		properties, err := os.ReadFile(broker.file)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(broker.file, fmt.Appendf(properties, "log.dirs=%s\n", step.logDirs), 0o644); err != nil {
			t.Fatal(err)
		}
		broker.Start(t)
		broker.WaitUnfenced(t)

		limit := fmt.Sprint(5_000_000 + i)
		y.Send(t, "PATCH", "/v1/cluster/configs", `{"configs": {"message.max.bytes": `+limit+`}}`)
		waitPrinted(t, y, "message.max.bytes "+limit+" DYNAMIC_DEFAULT_BROKER_CONFIG 101", "brokers", "describe", "101")
		harness.Eventually(t, runningTimeout, "only the cordon of the remaining directory is stored", func() error {
			out, err := harness.RunYakt(t, "brokers", "configs", "101", "--json", "--server", y.Addr)
			var stored struct{ Configs map[string]string }
			if err != nil || json.Unmarshal([]byte(out), &stored) != nil {
				return fmt.Errorf("%s: %w", out, err)
			}
			if stored.Configs["cordoned.log.dirs"] != step.cordon || strings.Contains(out, "suspended") {
				return errors.New(out)
			}
			return nil
		})
	}
}
