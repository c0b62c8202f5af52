package promises

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// TestCopyOfCombinedNodesOfTheReleaseContinues upgrades a node that waits beside a combined node. It must extend its copy of the log.
func TestCopyOfCombinedNodesOfTheReleaseContinues(t *testing.T) {
	tier.Soak(t, "releases")
	combinedCopy.checkLive(t)
}

var combinedCopy = format{name: "combined", since: withPolicies, write: writeCombinedCopy, check: checkCombinedCopy}

func writeCombinedCopy(t *testing.T, s sample) {
	log := []records.Batch{firstBatch(t, 1), registration(t, 2)}
	y := startBeside(t, s, s.release, log...)
	awaitCopy(t, s, log...)
	y.Kill()
}

// checkCombinedCopy serves a first batch with another timestamp, which reveals a node that discards its copy and fetches it again.
// A node that keeps its copy compares only the last batch with the leader's.
func checkCombinedCopy(t *testing.T, s sample) {
	startBeside(t, s, todaysProgram(t), firstBatch(t, 2), registration(t, 2), registration(t, 3))
	awaitCopy(t, s, firstBatch(t, 1), registration(t, 2), registration(t, 3))
}

// combinedVersion is Kafka 4.0's metadata version, which each release with this format knows.
const combinedVersion = 25

func firstBatch(t *testing.T, timestamp int64) records.Batch {
	level := &records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: combinedVersion}
	return batchOf(t, 0, timestamp, level, &records.RegisterBroker{BrokerID: 1, Fenced: true})
}

// registration returns the batch that registers a broker, at the offset that equals its id.
func registration(t *testing.T, id int32) records.Batch {
	return batchOf(t, int64(id), 1, &records.RegisterBroker{BrokerID: id, Fenced: true})
}

func batchOf(t *testing.T, offset, timestamp int64, recs ...records.Record) records.Batch {
	builder := records.NewBatchBuilder(offset, 1, timestamp)
	for _, r := range recs {
		must(t, builder.Add(r, records.VersionOf(r, combinedVersion)))
	}
	return builder.Batch()
}

// startBeside starts a combined node that leads a log, and node 11 with its properties. It does not wait.
func startBeside(t *testing.T, s sample, p program, log ...records.Batch) *harness.Yakt {
	kafka := harness.StartFakeCombined(t, 1, harness.CombinedState{Cluster: scriptedCluster, Epoch: 1, Leads: true, Log: log})
	file := writeProperties(t, []string{
		"process.roles=broker,controller", "node.id=1", "controller.listener.names=CONTROLLER",
		"controller.quorum.bootstrap.servers=" + kafka.Addr,
	})
	addr := s.addr(t, "node")
	return harness.Login{}.Adopt(t, p.launch(t, "--config", file, "--take-over", "-i", "11", "-a", addr, "-d", s.node()), addr, s.node())
}

// awaitCopy waits until a node has the note of the voters and exactly these batches.
func awaitCopy(t *testing.T, s sample, want ...records.Batch) {
	t.Helper()
	harness.Eventually(t, waitTimeout, "the copy of the log", func() error {
		var copied []byte
		for _, segment := range sourceFiles(t, s.node(), ".yakt-copy", "__cluster_metadata-0", "*.log") {
			batches, _ := os.ReadFile(segment) // The node may just have deleted it.
			copied = append(copied, batches...)
		}
		if !bytes.Equal(copied, slices.Concat(want...)) {
			return fmt.Errorf("it has the bytes %x", copied)
		}
		_, err := os.Stat(s.path("node", ".yakt-copy", "voters.json"))
		return err
	})
}
