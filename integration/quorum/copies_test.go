package quorum

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// backedUp returns a running quorum with a broker, and its backup.
func backedUp(t *testing.T) (q *harness.Quorum, file string) {
	q, file = harness.ListedQuorum(t), filepath.Join(harness.TempDir(t), "metadata.backup")
	q.StartAll(t)
	register(t, q, q.Leader(t), 101)
	succeed(t, "backup", file, "--server", q.Nodes[0].Addr)
	return q, file
}

// TestRestoredClusterShowsNoReaderItsOriginal asks as a new broker does, from the first moment on.
func TestRestoredClusterShowsNoReaderItsOriginal(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q, file := backedUp(t)
	addr, dir := harness.FreeAddr(t), filepath.Join(harness.TempDir(t), "restored")
	succeed(t, "restore", file, "-d", dir, "-i", "1", "-a", addr, "--yes")
	y := harness.LaunchYakt(t, addr, dir)
	restored := &harness.Quorum{Nodes: []*harness.Yakt{y}}

	describe := kmsg.NewPtrDescribeClusterRequest()
	describe.Version, describe.EndpointType = 1, 2
	harness.Eventually(t, stepTimeout, "the controllers", func() error {
		resp, err := restored.Ask(t.Context(), 0, describe)
		if err != nil {
			return err
		}
		nodes := resp.(*kmsg.DescribeClusterResponse).Brokers
		if len(nodes) != 1 || !strings.HasSuffix(addr, fmt.Sprint(":", nodes[0].Port)) {
			t.Errorf("the controllers are %+v", nodes)
		}
		return nil
	})

	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.MaxBytes, fetch.ReplicaState.ID = 17, 1<<20, 102
	fetch.Topics = []kmsg.FetchRequestTopic{{TopicID: [16]byte{15: 1}, Partitions: make([]kmsg.FetchRequestTopicPartition, 1)}}
	harness.Eventually(t, stepTimeout, "a snapshot to begin with", func() error {
		resp, err := restored.Ask(t.Context(), 0, fetch)
		if err != nil {
			return err
		}
		p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if fetch.Topics[0].Partitions[0].CurrentLeaderEpoch = p.CurrentLeader.LeaderEpoch; len(p.RecordBatches) > 0 {
			t.Fatal("a new broker reads the log from its start")
		}
		text, err := os.ReadFile(filepath.Join(dir, "__cluster_metadata-0",
			fmt.Sprintf("%020d-%010d.checkpoint", p.SnapshotID.EndOffset, p.SnapshotID.Epoch)))
		for _, original := range q.Nodes {
			if id := directoryOf(t, original); bytes.Contains(text, id) {
				t.Errorf("the snapshot has the voter at %s", original.Addr)
			}
		}
		return err
	})
}

func directoryOf(t *testing.T, y *harness.Yakt) []byte {
	text, err := os.ReadFile(filepath.Join(y.Dir, "meta.properties"))
	_, rest, _ := strings.Cut(string(text), "directory.id=")
	id, err2 := base64.RawURLEncoding.DecodeString(strings.Fields(rest)[0])
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	return id
}

// TestRestoreOnEachControllerEndsAsOneQuorum follows the advice of the nodes that give way.
func TestRestoreOnEachControllerEndsAsOneQuorum(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q, file := backedUp(t)
	for i, y := range q.Nodes {
		y.Kill()
		y.Dir = filepath.Join(harness.TempDir(t), "restored")
		succeed(t, "restore", file, "-d", y.Dir, "-i", strconv.Itoa(i+1), "-a", y.Addr, "--yes")
	}
	for _, y := range q.Nodes {
		y.Launch()
	}
	var aside []*harness.Yakt
	harness.Eventually(t, stepTimeout, "two nodes give way", func() error {
		aside = nil
		for _, y := range q.Nodes {
			if err := y.Ready(); err != nil && strings.Contains(err.Error(), "CONTROLLER_SET_ASIDE") {
				aside = append(aside, y)
			}
		}
		if len(aside) != 2 {
			return fmt.Errorf("%d do", len(aside))
		}
		return nil
	})
	for _, y := range aside {
		if out, status := yakt(t, "status", "--server", y.Addr); status == 0 || !strings.Contains(out, "CONTROLLER_SET_ASIDE") {
			t.Errorf("status %d:\n%s", status, out)
		}
		y.Stop(t)
		y.Dir = filepath.Join(harness.TempDir(t), "empty")
		y.Start(t)
	}
	q.WaitVoters(t, 3)
	register(t, q, q.Leader(t), 102)
}
