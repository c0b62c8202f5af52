package quorum

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/report"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog"
)

// matchesAll returns an error unless a text matches each pattern.
func matchesAll(text string, patterns ...string) error {
	for _, p := range patterns {
		if !regexp.MustCompile("(?m)" + p).MatchString(text) {
			return fmt.Errorf("no match of %q in:\n%s", p, text)
		}
	}
	return nil
}

func TestStatusProtectsPartitions(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	s := cmdtest.SettingsIn(t.TempDir())
	s.SessionTimeout = 2 * time.Second
	n, addr := cmdtest.RunNode(t, s)
	y := &harness.Yakt{Addr: addr, ClusterID: n.Log().ClusterID()}
	defer harness.StartFakeBroker(t, y, 101).Stop()
	idle := harness.StartFakeBroker(t, y, 102)
	cmdtest.CreateTopicOn(t, n.Controller(), "a", 101)
	cmdtest.CreateTopicOn(t, n.Controller(), "b", 101)
	backup := &data.Backup{File: filepath.Join(t.TempDir(), "backup"),
		Flags: client.Flags{Server: addr, Timeout: time.Minute}}
	if err := cmdtest.Execute(t, backup, io.Discard); err != nil {
		t.Fatal(err)
	}
	idle.Stop()

	var out strings.Builder
	harness.Eventually(t, time.Minute, "the status is complete", func() error {
		out.Reset()
		if err := cmdtest.Execute(t, &Status{Flags: client.Flags{Server: addr, Timeout: time.Minute}},
			&out); err != nil {
			return err
		}
		return matchesAll(out.String(), `^101 +observer .* no `, `^102 +observer +- +- +never +yes .* fenced`,
			`^not safe to stop node 1: it is the only voter$`,
			`^not safe to stop node 101: without it, 2 partitions would have no in-sync replica$`)
	})
	if strings.Contains(out.String(), "214748364") {
		t.Errorf("the backup is an observer:\n%s", &out)
	}
}

func TestStatusNoticesAStoppedControllerAtOnce(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	nodes, addr := cmdtest.RunQuorum(t, cmdtest.SettingsIn(t.TempDir()))
	status := func(patterns ...string) error {
		var out strings.Builder
		err := cmdtest.Execute(t, &Status{Flags: client.Flags{Server: addr, Timeout: time.Minute}}, &out)
		return errors.Join(err, matchesAll(out.String(), patterns...))
	}
	harness.Eventually(t, time.Minute, "each can stop", func() error {
		return status(`^1 .* yes `, `^2 .* yes `, `^3 .* yes `)
	})
	cmdtest.StopNode(t, nodes[2])
	if err := status(`^1 .* no `, `^2 .* no `, `^3 .*unreachable$`); err != nil {
		t.Error(err)
	}
}

// statusOf returns the status for a leader's observers. Without brokers, the leader is one that does not report them.
func statusOf(t *testing.T, brokers string, observers ...[3]int64) (*client.Quorum, string) {
	t.Helper()
	resp := leaderResponse(observers...)
	if brokers != "" {
		resp.UnknownTags.Set(report.StopRisksTag, []byte(brokers))
	}
	return statusFrom(t, resp)
}

// leaderResponse returns the response of a leader with some observers, given as id, end and time since the last fetch.
func leaderResponse(observers ...[3]int64) *kmsg.DescribeQuorumResponse {
	const now = 1_000_000
	p := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: 1, HighWatermark: 100}
	for _, o := range append([][3]int64{{1, 100, 0}}, observers...) {
		p.Observers = append(p.Observers, kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			ReplicaID: int32(o[0]), LogEndOffset: o[1], LastFetchTimestamp: now - o[2], LastCaughtUpTimestamp: now - o[2],
		})
	}
	p.CurrentVoters, p.Observers = p.Observers[:1], p.Observers[1:]
	resp := &kmsg.DescribeQuorumResponse{Topics: make([]kmsg.DescribeQuorumResponseTopic, 1)}
	resp.Topics[0].Partitions = append(resp.Topics[0].Partitions, p)
	return resp
}

// statusFrom returns the status for a leader's response, and its text.
func statusFrom(t *testing.T, resp *kmsg.DescribeQuorumResponse) (*client.Quorum, string) {
	t.Helper()
	q := new(client.Quorum)
	var out strings.Builder
	if err := q.Fill(resp); err != nil {
		t.Fatal(err)
	}
	q.JudgeStops(map[int32]bool{1: true})
	quorumState{Quorum: q}.Text(&out)
	return q, out.String()
}

func TestStatusNeverSaysYesWithoutKnowing(t *testing.T) {
	t.Parallel()
	fetching, waiting := [3]int64{101, 100, 10}, [3]int64{102, -1, 10}
	for reason, test := range map[string]struct {
		brokers   string
		observers [][3]int64
	}{
		"Apache's controller":                       {"", [][3]int64{fetching, {math.MaxInt32, 90, 10}}},
		"does not report which brokers are healthy": {`[{"id":101},{"id":102}]`, [][3]int64{fetching, waiting}},
	} {
		q, out := statusOf(t, test.brokers, test.observers...)
		if err := matchesAll(out, `^101 .* unknown `, "node 101: .*"+reason); err != nil {
			t.Error(err)
		}
		if q.Members[1].SafeToStop || q.Members[len(q.Members)-1].ID > 102 {
			t.Errorf("%s: %+v", reason, q.Members)
		}
	}
}

func TestStatusShowsTheProgressOfASnapshot(t *testing.T) {
	t.Parallel()
	transfers, _ := json.Marshal(map[int32]raftlog.SnapshotTransfer{2: {Sent: 1 << 20, Size: 4 << 20}, 3: {Sent: 4 << 20, Size: 4 << 20}})
	resp := leaderResponse([3]int64{2, 0, 60_000}, [3]int64{3, 0, 60_000}, [3]int64{4, 0, 60_000})
	resp.UnknownTags.Set(client.SnapshotsTag, transfers)

	_, out := statusFrom(t, resp)
	if err := matchesAll(out, `^2 .* snapshot$`, `^4 .* silent$`, `^node 2 .*receiving.* 25% of 4.0 MiB$`, `^node 3 .*loading`); err != nil {
		t.Error(err)
	}
}

func TestStatusNamesTheStateOfEachBroker(t *testing.T) {
	t.Parallel()
	_, out := statusOf(t, `[{"id":101,"offline":1,"belowMinIsr":7},{"id":102,"fenced":true},{"id":103},{"id":104}]`,
		[3]int64{101, 100, 10}, [3]int64{102, 100, 60_000}, [3]int64{103, -1, 10}, [3]int64{104, -1, 60_000})
	err := matchesAll(out, `^101 +observer +100 +0 .* no .* ok$`, `^102 +observer +100 +- .* fenced,silent$`,
		`^103 .* waiting$`, `^104 .* silent$`, `^broker 103 gets no metadata, .*log of node 1`,
		`node 101: without it, 8 of its partitions would have too few`)
	if err != nil || strings.Contains(out, "broker 104") {
		t.Error(err, out)
	}
}
