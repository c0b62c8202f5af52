package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

// recordedApache has the directories of three of Apache's controllers with static voters. The third
// one lacks the last record.
const recordedApache = "../apache/testdata/controllers"

// apacheHosts are three hosts on which Apache's controllers have stopped.
type apacheHosts struct {
	t                  *testing.T
	addrs, dirs, files []string
	flags              []string // further ones
	nodes              []*harness.Yakt
}

func newApacheHosts(t *testing.T) *apacheHosts {
	h := apacheHostsIn(t, harness.TempDir(t), []string{harness.FreeAddr(t), harness.FreeAddr(t), harness.FreeAddr(t)})
	for i, dir := range h.dirs {
		h.must(os.CopyFS(dir, os.DirFS(filepath.Join(recordedApache, fmt.Sprint("c", i+1)))))
	}
	return h
}

// apacheHostsIn writes the properties of three hosts with these addresses, whose directories are below root.
func apacheHostsIn(t *testing.T, root string, addrs []string) *apacheHosts {
	h := &apacheHosts{t: t, addrs: addrs, nodes: make([]*harness.Yakt, 3)}
	for i, addr := range h.addrs {
		dir, file := filepath.Join(root, fmt.Sprint("host", i+1), "kafka"), filepath.Join(harness.TempDir(t), "controller.properties")
		h.dirs, h.files = append(h.dirs, dir), append(h.files, file)
		h.must(os.WriteFile(file, fmt.Appendf(nil, "node.id=%d\nlisteners=CONTROLLER://%s\nlog.dirs=%s\n"+
			"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@%s,2@%s,3@%s\n",
			i+1, addr, filepath.ToSlash(dir), h.addrs[0], h.addrs[1], h.addrs[2]), 0o600))
	}
	return h
}

func (h *apacheHosts) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// start runs the nodes with these indexes, and does not wait.
func (h *apacheHosts) start(indexes ...int) {
	for _, i := range indexes {
		p := harness.StartServer(h.t, append([]string{"--config", h.files[i], "--take-over"}, h.flags...)...)
		h.nodes[i] = harness.Login{}.Adopt(h.t, p, h.addrs[i], filepath.Join(h.dirs[i], "yakt"))
	}
}

func (h *apacheHosts) waitServing(indexes ...int) {
	h.t.Helper()
	for _, i := range indexes {
		h.nodes[i].WaitReady(h.t)
	}
}

// waitUnready waits until /readyz of a node gives a reason.
func (h *apacheHosts) waitUnready(i int, reason string) {
	h.t.Helper()
	harness.Eventually(h.t, time.Minute, "/readyz says: "+reason, func() error {
		if err := h.nodes[i].Ready(); err == nil || !strings.Contains(err.Error(), reason) {
			return fmt.Errorf("it says: %w", err)
		}
		return nil
	})
}

func (h *apacheHosts) waitStatus(i int, text string) {
	h.t.Helper()
	harness.Eventually(h.t, time.Minute, "the status has: "+text, func() error {
		if page, _ := harness.RunYakt(h.t, "migrate", "status", "--server", h.addrs[i]); !strings.Contains(page, text) {
			return errors.New(page)
		}
		return nil
	})
}

func (h *apacheHosts) sealed(i int) bool {
	text, _ := os.ReadFile(filepath.Join(h.dirs[i], "meta.properties"))
	return strings.Contains(string(text), "version=99")
}

// winners returns the indexes of the nodes that have continued their own log.
func (h *apacheHosts) winners() (all []int) {
	for i, dir := range h.dirs {
		if _, err := os.Stat(filepath.Join(dir, "yakt", "old-controllers.json")); err == nil {
			all = append(all, i)
		}
	}
	return all
}

func TestTakeOverContinuesTheNewestLog(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	h := newApacheHosts(t)
	h.start(2) // it lags
	h.waitUnready(2, h.addrs[0]+" does not answer")
	if h.sealed(2) {
		t.Error("a node has sealed its directory without a rehearsal or a majority")
	}
	h.start(1)
	h.waitServing(1, 2)
	h.waitStatus(2, "Start the controller at "+h.addrs[0])
	h.start(0)
	h.waitServing(0)
	if won := h.winners(); len(won) != 1 || won[0] != 1 || !h.sealed(0) || !h.sealed(1) || !h.sealed(2) {
		t.Errorf("the winners are %v, or a directory is not sealed", won)
	}

	h.nodes[1].Stop(t)
	page, err := harness.RunYakt(t, "migrate", "seal", h.dirs[1], "--undo")
	if err == nil || !strings.Contains(page, "migrate out") || !h.sealed(1) {
		t.Errorf("the directory was given back after the take-over: %v: %s", err, page)
	}
	if page, err = harness.RunYakt(t, "server", "--config", h.files[1]); !strings.Contains(page, "--take-over again") {
		t.Errorf("a start without the flag: %v: %s", err, page)
	}
	h.start(1) // the flag stays
	h.waitServing(1)

	// Without their data, the nodes must not agree on the old logs a second time.
	for _, y := range h.nodes {
		y.Kill()
		h.must(os.RemoveAll(y.Dir))
	}
	h.start(0, 1, 2)
	for i := range h.nodes {
		h.waitUnready(i, h.addrs[(i+1)%3]+": waiting")
		h.waitUnready(i, "only joins a running quorum")
	}
}

func TestWaitingNodeKeepsApachesDirectoryLocked(t *testing.T) {
	t.Parallel()
	h := newApacheHosts(t)
	h.start(0)
	h.waitUnready(0, h.addrs[1]+" does not answer")
	for _, args := range [][]string{{"migrate", "seal", h.dirs[0]}, {"migrate", "seal", h.dirs[0], "--undo"}} {
		if page, err := harness.RunYakt(t, args...); err == nil || !strings.Contains(page, "is using") {
			t.Errorf("%v beside the node: %v: %s", args, err, page)
		}
	}
	for want, args := range map[string][]string{
		"waits to take over":       {"migrate", "check", "--server", h.addrs[0]},
		"stop Apache's controller": {"server", "--config", h.files[0], "--take-over"}, // its port is in use
	} {
		if page, err := harness.RunYakt(t, args...); err == nil || !strings.Contains(page, want) {
			t.Errorf("%v: want %q: %v: %s", args, want, err, page)
		}
	}
}

func TestTakeOverTidiesAfterAKill(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	h := newApacheHosts(t)
	left := []string{filepath.Join(h.dirs[0], "yakt-rehearsal"), filepath.Join(h.dirs[0], "yakt.yakt-part")}
	for _, dir := range left {
		h.must(os.MkdirAll(dir, 0o700))
		h.must(os.WriteFile(filepath.Join(dir, "half-written"), nil, 0o600))
	}
	h.start(0, 1)
	h.waitServing(0, 1)
	for _, dir := range left {
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%s is left", dir)
		}
	}

	h.nodes[1].Kill()
	h.must(os.Remove(filepath.Join(h.dirs[1], "meta.properties"))) // as between the two renames of a seal
	h.start(1)
	if h.waitServing(1); !h.sealed(1) {
		t.Error("Apache's image would format the directory")
	}
}

func TestEmptyDirectoriesOnlyJoin(t *testing.T) {
	t.Parallel()
	h := newApacheHosts(t)
	h.must(os.RemoveAll(filepath.Join(h.dirs[0], "__cluster_metadata-0"))) // formatted again
	h.must(os.Rename(h.dirs[1], h.dirs[1]+".volume"))
	h.start(0, 1, 2)
	h.waitUnready(0, "does not count towards a majority")
	h.waitUnready(1, "does not count towards a majority")
	h.waitUnready(2, h.addrs[0]+": waiting")
	h.waitUnready(2, h.addrs[1]+": waiting")
	if len(h.winners()) > 0 || h.sealed(2) {
		t.Fatal("one log has counted as a majority")
	}
	h.nodes[1].Stop(t)
	h.must(os.Rename(h.dirs[1]+".volume", h.dirs[1]))
	h.start(1)
	h.waitServing(0, 1, 2)
	if !h.sealed(0) {
		t.Error("Apache could start on the formatted directory")
	}
}

func TestTakeOverIgnoresANewClusterWithTheSameID(t *testing.T) {
	t.Parallel()
	h := newApacheHosts(t)
	harness.LaunchYakt(t, h.addrs[0], harness.TempDir(t), "--cluster-id", "recordedAAAAAAAAAAAAAA").WaitReady(t)
	h.start(1)
	h.waitUnready(1, "did not import this log")
	if h.sealed(1) {
		t.Error("the node has sealed its directory for that cluster")
	}
}

func TestTakeOverRefusesAWrongFile(t *testing.T) {
	t.Parallel()
	h := newApacheHosts(t)
	trial := harness.StartYakt(t)
	trial.Stop(t)
	for want, args := range map[string][]string{
		"add --config":            {},
		"belongs to node 2":       {"--config", h.files[0], "--override", "log.dirs=" + h.dirs[1]},
		"correct CLUSTER_ID":      {"--config", h.files[0], "--cluster-id", "another"},
		"yakt migrate seal":       {"--config", h.files[0], "-d", trial.Dir},
		"belongs to Apache Kafka": {"--config", h.files[0], "-d", h.dirs[0]},
		"Mount its volume": {"--config", h.files[0], "--override", "log.dirs=" + harness.TempDir(t),
			"--override", "controller.quorum.voters=1@" + h.addrs[0]},
	} {
		page, err := harness.RunYakt(t, append([]string{"server", "--take-over"}, args...)...)
		if err == nil || !strings.Contains(page, want) || h.sealed(0) || h.sealed(1) {
			t.Errorf("%v: want %q, and no seal: %v: %s", args, want, err, page)
		}
	}
}

// TestWinnerIsFoundAfterARestart stops the winner while no other node has joined it.
func TestWinnerIsFoundAfterARestart(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	h := newApacheHosts(t)
	h.start(0, 2)
	h.waitServing(0, 2)
	for _, i := range []int{0, 2} {
		h.nodes[i].Kill()
	}
	// This is the state after its victory: the winner's directory is unused, and the other one is empty.
	h.must(os.RemoveAll(h.nodes[0].Dir))
	h.must(os.RemoveAll(h.nodes[2].Dir))
	file := filepath.Join(h.dirs[0], "take-over.json")
	text, err := os.ReadFile(file)
	h.must(err)
	h.must(os.WriteFile(file, []byte(strings.Replace(string(text), `"done"`, `"won"`, 1)), 0o600))
	for range 2 {
		h.start(0)
		h.waitUnready(0, "waits for the voters [2 3] to join")
		h.nodes[0].Kill()
	}
	h.start(0, 2)
	h.waitServing(0, 2)
}

// TestTakeOverSurvivesKills starts all nodes at once, and kills them at random moments.
func TestTakeOverSurvivesKills(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	random := testenv.Rand()
	for round := range 6 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			h := newApacheHosts(t)
			h.start(0, 1, 2)
			for range 12 {
				i := random.IntN(3)
				<-time.After(time.Duration(random.Int64N(int64(120 * time.Millisecond))))
				h.nodes[i].Kill()
				h.start(i)
			}
			h.waitServing(0, 1, 2)
			if won := h.winners(); len(won) != 1 || won[0] == 2 {
				t.Errorf("the winners are %v", won)
			}
		})
	}
}

// showHighWatermark sends a waiting node the Fetch of a broker that has more than any recorded log.
func (h *apacheHosts) showHighWatermark(i int) {
	h.t.Helper()
	conn, err := harness.DialKafka(h.t.Context(), h.addrs[i], "raft-client-101")
	h.must(err)
	defer conn.Close()
	req := harness.FetchMetadata("recordedAAAAAAAAAAAAAA", 101, 1, 5000, 1)
	req.Version, req.MaxWaitMillis, req.Topics[0].Partitions[0].HighWatermark = 18, 0, 5000
	_, err = conn.Request(req)
	h.must(err)
}

func TestOldCopiesDoNotWinAgainstABrokersHighWatermark(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	const veto = "broker 101 reports that the log is committed up to offset 5000"
	h := newApacheHosts(t)
	h.start(0)
	h.waitUnready(0, h.addrs[1]+" does not answer")
	h.showHighWatermark(0)
	h.start(1)
	h.waitUnready(1, veto) // it has that from its peer
	h.nodes[0].Kill()
	h.start(0, 2)
	h.waitUnready(2, veto)
	h.waitStatus(0, "start each waiting node with --accept-loss")
	if won := h.winners(); len(won) > 0 {
		t.Fatalf("the nodes %v have won", won)
	}

	h.flags = []string{"--accept-loss"}
	for _, i := range []int{0, 1} {
		h.nodes[i].Kill()
		h.start(i)
		if i == 0 {
			h.waitUnready(0, veto) // one node is no majority
		}
	}
	h.waitServing(0, 1)
	awaitLog(t, h.nodes[h.winners()[0]], "is missing committed records")
	h.waitUnready(2, "has imported a log that ends before that")
	h.nodes[2].Kill()
	h.start(2)
	h.waitServing(2)
}

// formatStandalone gives a directory the log of a quorum in which its node is the only voter.
func (h *apacheHosts) formatStandalone(i int) {
	h.t.Helper()
	id, out := fmt.Sprint(i+1), filepath.Join(harness.TempDir(h.t), "out")
	y := harness.StartYakt(h.t, "--cluster-id", "recordedAAAAAAAAAAAAAA")
	y.Stop(h.t)
	page, err := harness.RunYakt(h.t, "migrate", "out", y.Dir, "--to", out, "-c", id+"@"+h.addrs[i], "--yes")
	if err != nil {
		h.t.Fatal(page, err)
	}
	h.must(errors.Join(os.RemoveAll(h.dirs[i]), os.Rename(filepath.Join(out, id), h.dirs[i])))
}

func TestStandaloneLogNeitherWinsNorCounts(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	h := newApacheHosts(t)
	h.formatStandalone(0)
	h.start(0)
	h.waitUnready(0, h.addrs[1]+" does not answer")
	h.waitUnready(0, "has a single voter")
	h.start(2)
	h.waitUnready(2, h.addrs[0]+": waiting")
	h.start(1)
	h.waitServing(1, 2)
	h.waitUnready(0, "shares no voter")
	if won := h.winners(); len(won) != 1 || won[0] != 1 || h.sealed(0) {
		t.Errorf("the winners are %v, or the formatted directory is sealed", won)
	}
	h.nodes[0].Kill()
	h.must(os.RemoveAll(h.dirs[0]))
	h.start(0)
	h.waitServing(0)
}

// TestNodeWithAnUnfitLogStillJoins ends one log inside a metadata transaction.
func TestNodeWithAnUnfitLogStillJoins(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	h := newApacheHosts(t)
	segment := filepath.Join(h.dirs[0], firstSegment)
	log, err := os.ReadFile(segment)
	h.must(err)
	const noOpBytes, beginTransaction = 72, 23
	last := log[len(log)-noOpBytes:]
	last[noOpBytes-4] = beginTransaction
	binary.BigEndian.PutUint32(last[17:], crc32.Checksum(last[21:], crc32.MakeTable(crc32.Castagnoli)))
	h.must(os.WriteFile(segment, log, 0o600))
	h.start(0)
	h.waitUnready(0, "unfinished metadata transaction")
	h.start(1)
	h.waitUnready(1, h.addrs[0]+": waiting, but cannot take part in the take-over: the log has an unfinished metadata transaction")
	h.start(2)
	h.waitServing(0, 1, 2)
	if won := h.winners(); len(won) != 1 || won[0] != 1 {
		t.Errorf("the winners are %v", won)
	}
}
