package quorum

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/report"
)

// testQuorum returns a quorum with node 1 as the leader and a broker. Each voter had the whole log
// the given number of milliseconds ago.
func testQuorum(caughtUpAgo ...int64) *client.Quorum {
	q := &client.Quorum{Cluster: cmdtest.SomeClusterID, Leader: 1, Epoch: 3, End: 100,
		Brokers: []report.StopRisk{{Broker: 101}}}
	for i, ago := range caughtUpAgo {
		q.Members = append(q.Members, client.Member{
			ID:        int32(i + 1),
			Directory: "d",
			Votes:     true,
			Leads:     i == 0,
			End:       100,
			CaughtAgo: ago,
			Endpoints: []string{"CONTROLLER://k:1"},
		})
	}
	q.Members = append(q.Members, client.Member{ID: 101, End: 90, Lag: 10, CaughtAgo: 60_000})
	q.Assess()
	q.JudgeStops(map[int32]bool{1: true, 2: true, 3: true, 4: true, 5: true})
	return q
}

func TestSafeStopLeavesAMajorityCaughtUp(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		caughtUpAgo []int64
		want        string // y or n for each voter
	}{
		"one":                      {[]int64{0}, "n"},
		"two":                      {[]int64{0, 10}, "nn"},
		"three":                    {[]int64{0, 10, 4999}, "yyy"},
		"three, one behind":        {[]int64{0, 10, 5000}, "nny"},
		"three, one never seen":    {[]int64{0, 10, -1}, "nny"},
		"three, two behind":        {[]int64{0, 9000, -1}, "nnn"},
		"four, one behind":         {[]int64{0, 10, 10, -1}, "nnny"},
		"five, one behind":         {[]int64{0, 10, 10, 10, -1}, "yyyyy"},
		"five, two behind":         {[]int64{0, 10, 10, 9000, -1}, "nnnyy"},
		"the leader is up to date": {[]int64{-1, 10, 10}, "yyy"},
	} {
		q := testQuorum(test.caughtUpAgo...)
		got := ""
		for _, m := range q.Members[:len(test.caughtUpAgo)] {
			got += map[bool]string{true: "y", false: "n"}[m.SafeToStop]
		}
		if got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

func TestVoterThatHasJustStoppedCountsForNoMajority(t *testing.T) {
	t.Parallel()
	q := testQuorum(0, 10, 10)
	q.JudgeStops(map[int32]bool{1: true, 2: true})
	if q.Members[0].SafeToStop || q.Members[1].SafeToStop || !q.Members[2].SafeToStop {
		t.Errorf("%+v", q.Members)
	}
}

func TestStatusPrintsATable(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	quorumState{Quorum: testQuorum(0, 10, -1)}.Text(&out)
	for _, want := range []string{
		"cluster " + cmdtest.SomeClusterID + ", leader 1, epoch 3, high watermark 100\n",
		"1     leader    100      0    0s ago     no            d          CONTROLLER://k:1  ok\n",
		"3     voter     100      0    never      yes           d          CONTROLLER://k:1  behind\n",
		"101   observer  90       10   1m0s ago   unknown",
		"\nnot safe to stop node 1: without it, only 1 of 3 voters would remain healthy, but the quorum needs 2\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, out.String())
		}
	}
}

func TestStatusOfALeaderThatIsNotListedSaysUnknown(t *testing.T) {
	t.Parallel()
	log := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: 1}
	for _, id := range []int32{2, 3, 4} {
		voter := kmsg.DescribeQuorumResponseTopicPartitionReplicaState{ReplicaID: id, LastFetchTimestamp: 9, LastCaughtUpTimestamp: 9}
		log.CurrentVoters = append(log.CurrentVoters, voter)
	}
	topic := kmsg.DescribeQuorumResponseTopic{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{log}}
	q := new(client.Quorum)
	if err := q.Fill(&kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{topic}}); err != nil {
		t.Fatal(err)
	}

	// Voter 4 does not respond, so the two others are needed however far they are.
	q.JudgeStops(map[int32]bool{1: true, 2: true, 3: true})
	for i, wantStop := range []string{"no", "no", "unknown"} {
		cells := strings.Split(tableRow(q.Members[i]), "\t")
		caughtUp, stop, state := cells[4], cells[5], cells[8]
		if caughtUp != "unknown" || stop != wantStop || !strings.HasPrefix(state, "unknown") {
			t.Errorf("the row is %q, want an unknown age and state, and %q as safe to stop", cells, wantStop)
		}
	}
}

func TestMovedVoterRemindsOfTheBrokers(t *testing.T) {
	var added, moved bytes.Buffer
	membership{ID: 3, Votes: true}.Text(&added)
	membership{ID: 3, Votes: true, movedFrom: "old:1"}.Text(&moved)
	if strings.Contains(added.String(), "brokers") || !strings.Contains(moved.String(), "yakt signpost -a old:1") {
		t.Errorf("a new voter gets %q, and a moved one %q", &added, &moved)
	}
}

func TestMembersAreFoundByName(t *testing.T) {
	t.Parallel()
	q := testQuorum(0, 10)
	q.Members = append(q.Members, client.Member{ID: 2, Directory: "e"})
	for name, want := range map[string]string{
		"1": "", "1/d": "", "2/e": "",
		"2":   "2/d",
		"2/x": "has no node 2/x",
		"7":   "has no node 7",
	} {
		parsed, err := parseMemberName(name)
		if err != nil {
			t.Fatal(err)
		}
		_, err = parsed.findIn(q)
		if want != "" {
			cmdtest.CheckRefused(t, err, want)
		} else if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestUnreachableServerIsNamed(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close() // now the port refuses connections
	flags := client.Flags{Server: l.Addr().String(), Timeout: time.Minute}
	transfer := &Transfer{Flags: flags, To: -1}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, transfer, io.Discard), flags.Server, "set --server")
	remove := &Remove{Flags: flags, Node: "1"}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, remove, io.Discard), flags.Server, "set --server")
	add := &Add{Flags: flags, Node: "2/" + flags.Server}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, add, io.Discard), "check that it runs at "+flags.Server)
	mistyped := &Remove{Flags: flags, Node: "x"} // refused without a connection
	cmdtest.CheckRefused(t, cmdtest.Execute(t, mistyped, io.Discard), `"x" is not ID or ID/DIRECTORY`)
}
