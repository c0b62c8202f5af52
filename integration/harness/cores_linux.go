package harness

// This file keeps a benchmark's clients and its servers on different cores.

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"yakt/integration/harness/tier"
)

// SeparateCores gives half of the cores to this process, and the rest to some servers, until undo is called. On shared cores, a
// client that never pauses keeps a server's thread waiting for a time slice of the kernel, and that wait counts as the server's.
func SeparateCores(t testing.TB, servers []*Process) (undo func()) {
	t.Helper()
	var all unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		t.Fatal(err)
	}
	if all.Count() < 2 {
		tier.Lacks(t, tier.Feature, "the clients and the servers need a core each")
	}

	var ofClients unix.CPUSet
	ofServers := all
	for core := 0; ofClients.Count() < all.Count()/2; core++ {
		if all.IsSet(core) {
			ofClients.Set(core)
			ofServers.Clear(core)
		}
	}

	assign := func(ofClients, ofServers *unix.CPUSet) {
		pin(t, os.Getpid(), ofClients)
		for _, server := range servers {
			pin(t, server.cmd.Process.Pid, ofServers)
		}
	}
	assign(&ofClients, &ofServers)
	return func() { assign(&all, &all) }
}

// pin restricts all threads of a process to some cores. New threads inherit that.
func pin(t testing.TB, pid int, cores *unix.CPUSet) {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		err := unix.SchedSetaffinity(id, cores)
		if hasEnded := errors.Is(err, unix.ESRCH); err != nil && !hasEnded {
			t.Fatal(err)
		}
	}
}
