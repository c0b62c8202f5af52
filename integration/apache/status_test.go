package apache

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestStatusExplainsFaults causes one fault after another. Before each, `yakt can-stop` predicts it.
// Afterwards, `yakt status` names the cause, and `yakt why` the broker that has to return.
func TestStatusExplainsFaults(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	q := harness.StartQuorum(t, harness.WithKafkasDefaults()...)
	first := StartBroker(t, Current, 101, q.Nodes[0], ByBootstrapServers(q.Nodes...))
	second := StartBroker(t, Current, 102, q.Nodes[0], ByBootstrapServers(q.Nodes...))
	first.WaitUnfenced(t)
	second.WaitUnfenced(t)
	expect := func(command string, code int, fragment string) {
		t.Helper()
		args := slices.Insert(strings.Fields(command), 1, "--server", q.Nodes[0].Addr) // a later one wins
		harness.Eventually(t, 3*time.Minute, "yakt "+command+" says "+fragment, func() error {
			out, err := harness.RunYakt(t, args...)
			got := 0
			if exit, ok := errors.AsType[*exec.ExitError](err); ok {
				got = exit.ExitCode()
			}
			if got != code || !strings.Contains(out, fragment) {
				return fmt.Errorf("exit code %d: %s", got, out)
			}
			return nil
		})
	}
	create := func(body string) {
		t.Helper()
		resp, err := q.Nodes[0].Do("POST", "/create_topic", strings.NewReader(body))
		if err != nil || resp.StatusCode != 201 {
			t.Fatalf("%+v, %v", resp, err)
		}
		resp.Body.Close()
	}
	create(`{"name": "pair", "numPartitions": 1, "replicationFactor": 2}`)
	expect("can-stop 101 3", 0, "YES")
	expect("can-stop 101 102", 2, "partition pair-0")
	create(`{"name": "strict", "numPartitions": 1, "replicationFactor": 2, "configs": {"min.insync.replicas": "2"}}`)
	create(`{"name": "single", "numPartitions": 256, "replicationFactor": 1}`)

	type says struct {
		command  string
		code     int
		fragment string
	}
	for _, step := range []struct {
		before says
		fault  func()
		after  []says
	}{{
		says{"can-stop 102", 2, "STOP_TAKES_OFFLINE: 128 "},
		second.Kill,
		[]says{
			{"status", 2, "128 partitions have no leader, waiting for broker 102"},
			{"why single", 2, "Only broker 102 has all acknowledged records, and it is fenced"},
			{"why single", 2, " ago), offset "},
			{"why strict 0", 2, "producers with acks=all fail: broker 102 is fenced"},
			{"why pair", 1, "1 partition is under-replicated, waiting for broker 102"},
		},
	}, {
		says{"can-stop 101", 2, "STOP_TAKES_OFFLINE: 130 "},
		func() { first.Stop(t) },
		[]says{{"status", 2, "PARTITIONS_OFFLINE: 258 "}, {"why pair 0", 2, "Start broker 101 with the same data"}},
	}, {
		says{"why pair 0", 2, "It would not help"},
		func() { second.Start(t) },
		[]says{{"why pair 0", 2, "Broker 102 would lead, although it is out of sync"}},
	}, {
		says{"can-stop 3", 0, "YES"},
		func() { first.Start(t) },
		[]says{{"status", 0, "OK: "}},
	}, {
		says{"can-stop 3", 0, "YES"},
		q.Nodes[2].Kill,
		[]says{{"status", 1, "CONTROLLER_DOWN: Controller 3"}},
	}, {
		says{"can-stop 2", 2, "STOP_LOSES_MAJORITY"},
		q.Nodes[1].Kill,
		[]says{{"status", 2, "[failure] NO_QUORUM"}, {"why pair", 1, "no active controller"}},
	}} {
		expect(step.before.command, step.before.code, step.before.fragment)
		step.fault()
		for _, s := range step.after {
			expect(s.command, s.code, s.fragment)
		}
	}
	expect("status --server "+first.Addr, 3, "is a broker")
	if out, err := harness.RunYakt(t, "migrate", "check", "--server", first.Addr); !strings.Contains(out, "is a broker") {
		t.Error(out, err)
	}
}

// waitCheck waits until `yakt status` fails with a code.
func waitCheck(t *testing.T, y *harness.Yakt, code string, flags ...string) {
	t.Helper()
	args := append([]string{"status", "--server", y.Addr}, flags...)
	harness.Eventually(t, time.Minute, "yakt status has "+code, func() error {
		if out, err := harness.RunYakt(t, args...); err == nil || !strings.Contains(out, code) {
			return errors.New(out)
		}
		return nil
	})
}
