package main

import (
	"bytes"
	"io"
	"math"
	"net"
	"strings"
	"testing"

	"yakt/controller/query"
)

// testQuorum returns a quorum with node 1 as the leader and a broker. Each voter had the whole log
// the given number of milliseconds ago.
func testQuorum(caughtUpAgo ...int64) *quorum {
	q := &quorum{Cluster: someClusterID, Leader: 1, Epoch: 3, End: 100, brokers: []query.StopRisk{{Broker: 101}}}
	for i, ago := range caughtUpAgo {
		q.Members = append(q.Members, member{
			ID:        int32(i + 1),
			Directory: "d",
			Votes:     true,
			Leads:     i == 0,
			End:       100,
			CaughtAgo: ago,
			Endpoints: []string{"CONTROLLER://k:1"},
		})
	}
	q.Members = append(q.Members, member{ID: 101, End: 90, Lag: 10, CaughtAgo: 60_000})
	q.addBrokers()
	q.checkStops()
	return q
}

func TestSafeStopLeavesAMajorityCaughtUp(t *testing.T) {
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
		if broker := q.Members[len(test.caughtUpAgo)]; !broker.SafeToStop {
			t.Errorf("%s: the broker is not safe to stop", name)
		}
	}
}

func TestStatusPrintsATable(t *testing.T) {
	var out bytes.Buffer
	if err := testQuorum(0, 10, -1).print(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"cluster " + someClusterID + ", leader 1, epoch 3, high watermark 100\n",
		"1     leader    100      0    0s ago     no            d          CONTROLLER://k:1  ok\n",
		"3     voter     100      0    never      yes           d          CONTROLLER://k:1  ok\n",
		"101   observer  90       10   1m0s ago   yes",
		"\nnot safe to stop node 1: without it, 1 of 3 voters have caught up; a majority is 2\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, out.String())
		}
	}
}

func TestMembersAreFoundByName(t *testing.T) {
	q := testQuorum(0, 10)
	q.Members = append(q.Members, member{ID: 2, Directory: "e"})
	for name, want := range map[string]string{
		"1": "", "1/d": "", "2/e": "",
		"2":   "several directories",
		"2/x": "has no node 2/x",
		"7":   "has no node 7",
	} {
		parsed, err := parseMemberName(name)
		if err != nil {
			t.Fatal(err)
		}
		_, err = q.findByName(parsed)
		if want != "" {
			checkRefused(t, err, want)
		} else if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestUnreachableServerIsNamed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close() // now the port refuses connections
	flags := quorumFlags{Server: l.Addr().String()}
	transfer := &quorumTransferCmd{flags, -1}
	checkRefused(t, transfer.run(t.Context(), io.Discard), flags.Server, "set --server")
	remove := &quorumRemoveCmd{flags, "1"}
	checkRefused(t, remove.run(t.Context(), io.Discard), flags.Server, "set --server")
	add := &quorumAddCmd{flags, "2/" + flags.Server}
	checkRefused(t, add.run(t.Context(), io.Discard), "check that it runs at "+flags.Server)
	mistyped := &quorumRemoveCmd{flags, "x"} // refused without a connection
	checkRefused(t, mistyped.run(t.Context(), io.Discard), `"x" is not ID or ID/DIRECTORY`)
}

func TestErrorsNameTheSubcommand(t *testing.T) {
	for command, want := range map[string]string{
		"server":                       "yakt",
		"dump":                         "yakt dump",
		"dump <file>":                  "yakt dump",
		"quorum add <ID/HOST:PORT>":    "yakt quorum add",
		"quorum transfer [<ID>]":       "yakt quorum transfer",
		"quorum remove <ID>/DIRECTORY": "yakt quorum remove",
	} {
		if got := commandName(command); got != want {
			t.Errorf("%s: %q, want %q", command, got, want)
		}
	}
}

func TestVersionNamesTheGoRelease(t *testing.T) {
	if got := version(); !strings.HasPrefix(got, "yakt ") || !strings.Contains(got, "go1.") {
		t.Error(got)
	}
}

func TestSuggestedBrokerIDIsValid(t *testing.T) {
	for id, want := range map[int32]string{1: "node.id=101", math.MaxInt32: "node.id=2147483547"} {
		if got := (banner{nodeID: id}).brokerProperties(); got[1] != want {
			t.Errorf("%q, want %q", got[1], want)
		}
	}
}

func TestWaitNeedsPeers(t *testing.T) {
	if s := mustSettings(t, "", "-i", "2", "-e", "1/127.0.0.1:5010", "--wait"); !s.Wait {
		t.Error("--wait has no effect")
	}
	_, err := settingsOf(t, "", "--wait")
	checkRefused(t, err, "--wait needs -e")
}
