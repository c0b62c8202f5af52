package status

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/node"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/httpapi/health"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog"
)

func at(addrs ...string) client.Flags {
	return client.Flags{Server: strings.Join(addrs, ","), Timeout: time.Minute}
}

// expect runs a command until it has an exit code and has printed some fragments.
func expect(t *testing.T, c cli.Command, code int, fragments ...string) {
	t.Helper()
	harness.Eventually(t, time.Minute, "the command says "+strings.Join(fragments, ", "), func() error {
		var out strings.Builder
		err := cmdtest.Execute(t, c, &out)
		exit, _ := errors.AsType[cli.Exit](err)
		text := out.String() + exit.Error()
		for _, fragment := range fragments {
			if exit.Code != code || !strings.Contains(text, fragment) || strings.Contains(text, "\x1b") {
				return errors.Join(errors.New(text), err)
			}
		}
		return nil
	})
}

// expectSteps runs `yakt status --json` until it has an exit code, and a check with steps such as "[{start broker [101]}]".
func expectSteps(t *testing.T, flags client.Flags, code int, check, steps string) {
	t.Helper()
	harness.Eventually(t, time.Minute, check+" has the steps "+steps, func() error {
		var out strings.Builder
		err := cli.Execute(t.Context(), &Status{Flags: flags, Format: cli.Format{JSON: true}}, &out, io.Discard, cli.Verbatim)
		exit, _ := errors.AsType[cli.Exit](err)

		var health health.Report
		if err := json.Unmarshal([]byte(out.String()), &health); err != nil {
			return err
		}
		for _, c := range health.Checks {
			if exit.Code == code && c.Code == check && fmt.Sprint(c.Steps) == steps {
				return nil
			}
		}
		return fmt.Errorf("exit code %d with the checks %+v", exit.Code, health.Checks)
	})
}

func fence(t *testing.T, n *node.Node, fenced bool) {
	change := plan.RegistrationChange{BrokerID: 101, Fenced: &fenced}
	r, err := n.Controller().Run(t.Context(), access.Caller{}, change)
	if err != nil || r.Refusal != nil {
		t.Errorf("%+v, %v", r, err)
	}
}

// writerFunc takes each piece of a stream.
type writerFunc func(string)

func (f writerFunc) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestCommandsFollowTheFailureOfABroker(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	broker := plan.ManualBroker{BrokerID: 101, Host: "h", Port: 1, Rack: new("a\x1b[2J")}
	if r, err := n.Controller().Run(t.Context(), access.Caller{}, broker); err != nil || r.Refusal != nil {
		t.Fatalf("%+v, %v", r, err)
	}
	cmdtest.CreateTopicOn(t, n.Controller(), "t", 101)
	flags := at(harness.FreeAddr(t), addr)
	expect(t, &Status{Flags: flags}, 0, "OK: ")
	expect(t, &CanStop{Flags: flags, IDs: []string{"1,101"}}, 2, "STOP_LOSES_MAJORITY", "partition t-0")
	expect(t, &CanStop{Flags: flags, IDs: []string{"01 +101"}}, 2, "STOP_LOSES_MAJORITY", "partition t-0")
	expect(t, &CanStop{Flags: flags, IDs: []string{"1", "0x10"}}, 3, `"0x10" is not a node id`)
	expect(t, &CanStop{Flags: flags, IDs: []string{"1"}}, 2, "STOP_LOSES_MAJORITY", "only one voter")
	expect(t, &CanStop{Flags: flags, IDs: []string{"7"}}, 3, "Node 7")
	expect(t, &Why{Flags: flags, Topic: "t", Partition: new(uint32(1))}, 3, "partition 1")
	expect(t, &Why{Flags: flags, Topic: "t-0"}, 3, "yakt why t 0")

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var lines []string
	watch := &Status{Flags: flags, Format: cli.Format{JSON: true}, Watch: true}
	err := cli.Execute(ctx, watch, writerFunc(func(l string) {
		if lines = append(lines, l); len(lines) == 1 {
			fence(t, n, true)
		} else {
			cancel()
		}
	}), io.Discard, cli.Verbatim)
	if err != nil || len(lines) != 2 || !strings.HasPrefix(lines[1], `{"verdict":"failure"`) {
		t.Errorf("--watch printed %q: %v", lines, err)
	}
	expectSteps(t, flags, 2, "PARTITIONS_OFFLINE", "[{start broker [101]}]")
	expect(t, &Status{Flags: flags}, 2, "[failure] PARTITIONS_OFFLINE", `rack a\x1b[2J, since 20`)
	expect(t, &Why{Flags: flags, Topic: "t"}, 2, "Start broker 101", " ago), offset ")

	err = cmdtest.Execute(t, &Status{Flags: flags, Wait: true}, writerFunc(func(text string) {
		if strings.HasPrefix(text, "waiting") {
			fence(t, n, false)
		}
	}))
	if err != nil {
		t.Errorf("--wait: %v", err)
	}
}

// TestEachNodeKnowsTheFaultsOfAll gives the controllers certificates for one day. The commands use
// the controllers' own file.
func TestEachNodeKnowsTheFaultsOfAll(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	properties := cmdtest.SecureFile(t, harness.NewCA(t))
	var nodes []*node.Node
	defer func() {
		for _, n := range nodes {
			cmdtest.StopNode(t, n)
		}
	}()
	for id := int32(1); id <= 3; id++ {
		s := cmdtest.Settings(t, properties)
		s.NodeID, s.DataDir = id, t.TempDir()
		if id > 1 {
			s.Peers = []raftlog.Peer{{NodeID: 1, Addr: nodes[0].Addr()}}
		}
		if id == 3 {
			s.HTTP = config.HTTPOff
		}
		n, _ := cmdtest.RunNode(t, s)
		nodes = append(nodes, n)
	}
	file := filepath.Join(t.TempDir(), "controller.properties")
	if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}
	of := func(i int) client.Flags {
		flags := at(nodes[i].Addr())
		flags.CommandConfig = file
		return flags
	}
	for i := range 2 {
		expectSteps(t, of(i), 1, "CERTIFICATE_EXPIRING", "[{renew-certificate controller [1 2 3]}]")
	}
	expect(t, &Status{Flags: of(2)}, 3, "--http=off")
	expect(t, &CanStop{Flags: of(1), IDs: []string{"1"}}, 0, "YES: ", "controller 1")
	stopLast := func() {
		cmdtest.StopNode(t, nodes[len(nodes)-1])
		nodes = nodes[:len(nodes)-1]
	}
	stopLast()
	expectSteps(t, of(1), 1, "CONTROLLER_DOWN", "[{start controller [3]}]")
	expect(t, &Status{Flags: of(1)}, 1, "NEXT_CONTROLLER_FAILURE", "1 or 2")
	expect(t, &CanStop{Flags: of(1), IDs: []string{"1"}}, 2, "STOP_LOSES_MAJORITY", "1 of 3")
	stopLast()
	expect(t, &Status{Flags: of(0)}, 2, "NO_QUORUM", "1 of 3")
}

// startAt starts a node at an address, and returns a function that stops it.
func startAt(t *testing.T, dir, addr string, args ...string) (n *node.Node, stop func()) {
	t.Helper()
	s := cmdtest.Settings(t, "", append(args, "-d", dir, "-a", addr, "--health", "off")...)
	n, err := node.Start(t.Context(), s, node.Options{})
	if err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { cmdtest.StopNode(t, n) })
	t.Cleanup(stop)
	return n, stop
}

func TestNodesThatHaveBegunTheirOwnClustersSaySo(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{"two ids": nil, "one id": {"--cluster-id", cmdtest.SomeClusterID}} {
		t.Run(name, func(t *testing.T) {
			dir, first, second := t.TempDir(), harness.FreeAddr(t), harness.FreeAddr(t)
			startAt(t, t.TempDir(), second, append(args, "-i", "2")...)
			_, stop := startAt(t, dir, first, append(args, "-i", "1")...)
			stop()
			n, _ := startAt(t, dir, first, "-i", "1", "-e", "1/"+first+",2/"+second)
			expect(t, &Status{Flags: at(first)}, 2, "OTHER_CLUSTER", "address "+second+": ", "node 2")
			expectSteps(t, at(first), 2, "OTHER_CLUSTER", "[{rejoin  []}]")
			harness.Eventually(t, time.Minute, "it is not ready", func() error {
				if err := n.Ready(); err == nil || !strings.Contains(err.Error(), "another cluster") {
					return fmt.Errorf("its readiness is %v", err)
				}
				return nil
			})
		})
	}
}

// A login over TLS and a request take this long between distant regions.
func TestStatusFindsADistantOtherCluster(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	dir, first, second := t.TempDir(), harness.FreeAddr(t), harness.FreeAddr(t)
	startAt(t, t.TempDir(), second, "-i", "2")
	distant := harness.StartSlowRelay(t, second, 7*150*time.Millisecond)
	_, stop := startAt(t, dir, first, "-i", "1")
	stop()

	startAt(t, dir, first, "-i", "1", "-e", "1/"+first+",2/"+distant)
	expect(t, &Status{Flags: at(first)}, 2, "OTHER_CLUSTER", "address "+distant+": ")
}

func TestFrozenNodeDoesNotDelayTheAnswer(t *testing.T) {
	t.Parallel()
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections, and nobody reads them
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	addr := harness.FreeAddr(t)
	startAt(t, t.TempDir(), addr, "-i", "1")
	flags := at(frozen.Addr().String(), addr)
	flags.Timeout = 24 * time.Hour // no share of it may pass first
	expect(t, &Status{Flags: flags}, 0, "1 (leader)")
}

func TestStatusOfACopyIsNotThatOfItsOriginal(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	dir, copied, first, second := t.TempDir(), t.TempDir(), harness.FreeAddr(t), harness.FreeAddr(t)
	startAt(t, t.TempDir(), first, "-i", "1")
	_, stop := startAt(t, dir, second, "-i", "2", "-e", "1/"+first)
	expect(t, &Status{Flags: at(first)}, 1, "1 (leader), 2 (voter)")
	stop()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	startAt(t, dir, second, "-i", "2", "-e", "1/"+first)
	staging := harness.FreeAddr(t)
	startAt(t, copied, staging, "-i", "2", "-e", "1/"+harness.FreeAddr(t))
	expect(t, &Status{Flags: at(staging)}, 2, "CONTROLLER_NOT_ADMITTED", "it runs at "+staging, "the flag -e")
}

// TestDiagnosticsWorkWithoutAMajority has a node that restarts alone before its first snapshot. The
// other voter has lost its directory, and waits to join.
func TestDiagnosticsWorkWithoutAMajority(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	dir, first, second := t.TempDir(), harness.FreeAddr(t), harness.FreeAddr(t)
	_, stopFirst := startAt(t, dir, first, "-i", "1")
	_, stopSecond := startAt(t, t.TempDir(), second, "-i", "2", "-e", "1/"+first)
	expect(t, &Status{Flags: at(first)}, 1, "1 (leader), 2 (voter)")
	stopSecond()
	stopFirst()
	startAt(t, dir, first, "-i", "1")
	expect(t, &Status{Flags: at(first)}, 2, "NO_QUORUM", "1 of 2")
	expectSteps(t, at(first), 2, "NO_QUORUM", "[{start controller [2]}]")
	expect(t, &CanStop{Flags: at(first), IDs: []string{"1"}}, 2, "NO_QUORUM")
	var out strings.Builder
	err := cmdtest.Execute(t, &Why{Flags: at(second, first), Topic: "t"}, &out)
	_ = cmdtest.Execute(t, &Status{Flags: at(first)}, &out)
	if text := fmt.Sprint(&out, err); strings.Contains(text, "--server") || strings.Contains(text, "Restore") {
		t.Errorf("the advice is for another fault: %s", text)
	}

	waiting := cmdtest.Settings(t, "", "-i", "2", "-d", t.TempDir(), "-a", second, "-e", "1/"+first, "--health", "off")
	var starting sync.WaitGroup
	t.Cleanup(starting.Wait)
	starting.Go(func() {
		if n, err := node.Start(t.Context(), waiting, node.Options{}); err == nil {
			cmdtest.StopNode(t, n)
		}
	})
	expect(t, &Status{Flags: at(first)}, 2, "2 (empty directory)", "yakt quorum recover")
}
