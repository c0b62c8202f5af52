package testcluster

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/yakttest"
)

func TestEachTestGetsTheWholeSharedCluster(t *testing.T) {
	tier.Gate(t)
	temp := t.TempDir()
	options := yakttest.Options{Controllers: 3, Binary: harness.Binary(t), Args: []string{"--override", harness.SteadyLeader}}
	t.Setenv("TMPDIR", temp)
	shared, err := yakttest.StartShared(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(shared.Stop)

	t.Run("a test that leaves no quorum", func(t *testing.T) {
		cluster := shared.Use(t)
		create(t, cluster, "first")
		leader := cluster.Leader()
		cluster.Kill(102)
		cluster.Kill(leader)
		cluster.Kill(leader%3 + 1)
	})
	t.Run("parallel tests", func(t *testing.T) {
		for i := range 2 {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				t.Parallel()
				cluster := shared.Use(t)
				cluster.Leader()
				create(t, cluster, fmt.Sprint("parallel-", i)) // It needs three active brokers.
			})
		}
	})

	if got, want := listTopics(t, shared.Use(t)).Names(), []string{"first", "parallel-0", "parallel-1"}; !slices.Equal(got, want) {
		t.Errorf("the topics are %q, want %q", got, want)
	}

	shared.Stop()
	for _, addr := range shared.Addrs() {
		if conn, err := net.Dial("tcp", addr); err == nil {
			conn.Close()
			t.Errorf("a controller still listens at %s", addr)
		}
	}
	expectEmpty(t, temp)
}

func TestSharedClusterThatCannotStartLeavesNothing(t *testing.T) {
	temp := t.TempDir()
	options := yakttest.Options{Binary: harness.Binary(t), Args: []string{"--no-such-flag"}}
	t.Setenv("TMPDIR", temp)
	if _, err := yakttest.StartShared(options); err == nil || !strings.Contains(err.Error(), "--no-such-flag") {
		t.Errorf("got %v, want the controller's complaint", err)
	}
	expectEmpty(t, temp)
}

func expectEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the cluster has left %v: %v", left, err)
	}
}
