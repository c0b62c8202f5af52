package rig

// These tests check the rig's own promises.

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const timeout = 5 * time.Minute

// victimVariable makes TestKilledTestLeavesNothingBehind play the test that gets killed.
const victimVariable = "YAKT_TEST_CHILD"

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// serve returns a command for busybox that serves a text on port 80.
func serve(text string) string {
	return "echo " + text + " >/tmp/index.html; exec httpd -f -h /tmp"
}

func waitForPage(t *testing.T, r *Rig, url, want string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DialContext: r.Dial, DisableKeepAlives: true}, Timeout: 5 * time.Second}
	harness.Eventually(t, timeout, url+" serves "+want, func() error {
		harness.Pause(t.Context(), 200*time.Millisecond)
		response, err := client.Get(url)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if err != nil || strings.TrimSpace(string(text)) != want {
			return fmt.Errorf("it serves %q: %v", text, err)
		}
		return nil
	})
}

func TestRigsAreCutOffFromEachOtherAndFromTheMachine(t *testing.T) {
	tier.Soak(t, "containers")
	Need(t)
	rigs := map[string]*Rig{"first": Start(t), "second": Start(t)}
	for name, r := range rigs {
		r.Run(t, "docker", "run", "--detach", "--publish", "127.0.0.1:80:80", "busybox", "sh", "-c", serve(name))
	}

	for name, r := range rigs {
		waitForPage(t, r, "http://localhost/", name)
		for route := range strings.Lines(r.Run(t, "ip", "route")) {
			if !strings.Contains(route, " dev docker0 ") || strings.HasPrefix(route, "default") {
				t.Errorf("the rig has the route %s", route)
			}
		}
		r.Run(t, "test", "!", "-w", "/proc/sys/vm/overcommit_memory")
	}

	rigs["first"].Stop(t)
	waitForPage(t, rigs["second"], "http://localhost/", "second")
}

// startVictim runs a test with a rig in another process. It returns that process and the rig's folder.
func startVictim(t *testing.T) (*harness.Process, string) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^TestKilledTestLeavesNothingBehind$")
	cmd.Env = append(os.Environ(), victimVariable+"=1")
	victim := harness.StartProcess(t, "victim", cmd)

	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := victim.Output().WaitFor(ctx, func(text string) bool { return strings.HasSuffix(text, " runs\n") }); err != nil {
		t.Fatal(err)
	}
	return victim, strings.TrimSuffix(victim.Output().String(), " runs\n")
}

// tracesOf returns the paths that exist only while a rig does: its folder, its cgroups and its processes.
func tracesOf(t *testing.T, state string) []string {
	t.Helper()
	cgroups := strings.Fields(output(t, exec.Command("cat", filepath.Join(state, "hub.cgroups"))))
	pids := output(t, exec.Command("find", cgroups[0], "-name", "cgroup.procs", "-exec", "cat", "{}", "+"))

	traces := append(cgroups, state)
	for pid := range strings.FieldsSeq(pids) {
		traces = append(traces, filepath.Join("/proc", pid, "ns/net")) // A zombie has no namespaces.
	}
	return traces
}

func waitUntilGone(t *testing.T, paths []string) {
	t.Helper()
	harness.Eventually(t, timeout, "the rig is gone", func() error {
		for _, path := range paths {
			if _, err := os.Stat(path); err == nil {
				return fmt.Errorf("%s exists", path)
			}
		}
		return nil
	})
}

func TestKilledTestLeavesNothingBehind(t *testing.T) {
	tier.Soak(t, "containers")
	Need(t)
	if os.Getenv(victimVariable) != "" {
		r := Start(t)
		container := r.Run(t, "docker", "run", "--detach", "busybox", "sleep", "1d")
		r.Run(t, "docker", "pause", container) // SIGKILL alone does not end it.
		fmt.Println(r.state, "runs")
		harness.Pause(t.Context(), timeout)
		return
	}

	victim, state := startVictim(t)
	traces := tracesOf(t, state)
	if mounts := output(t, exec.Command("cat", "/proc/self/mountinfo")); strings.Contains(mounts, state) {
		t.Errorf("the machine sees mounts of the rig:\n%s", mounts)
	}
	victim.Kill()
	waitUntilGone(t, traces)
}

func TestNextRigRemovesWhatAKilledKeeperHasLeft(t *testing.T) {
	tier.Soak(t, "containers")
	Need(t)
	victim, state := startVictim(t)
	traces := tracesOf(t, state)

	var pid int
	hub := output(t, exec.Command("cat", filepath.Join(state, "hub.pid")))
	if _, err := fmt.Sscan(output(t, exec.Command("cut", "-d ", "-f4", "/proc/"+hub+"/stat")), &pid); err != nil {
		t.Fatal(err)
	}
	keeper, err := os.FindProcess(pid)
	if err != nil {
		t.Fatal(err)
	}
	if err := keeper.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	waitUntilGone(t, []string{"/proc/" + hub + "/ns/net"})
	victim.Kill()

	Start(t)
	waitUntilGone(t, traces)
}

func TestPodsHaveNamesAndReturnAfterAPowerLoss(t *testing.T) {
	tier.Soak(t, "containers")
	Need(t)
	r := Start(t)
	r.BuildYakt(t, "yakt:1", harness.Binary(t))
	r.StartKubernetes(t, 1)
	r.Load(t, "yakt:1")

	r.Run(t, "kubectl", "run", "web", "--image=busybox:1", "--port=80", "--expose", "--", "sh", "-c", serve("hello"))
	r.Run(t, "kubectl", "run", "yakt", "--image=yakt:1")
	const url = "http://web.default.svc.cluster.local/"
	waitForPage(t, r, url, "hello")
	harness.Eventually(t, timeout, "YAKt is ready in its pod", func() error {
		harness.Pause(t.Context(), time.Second)
		return harness.RunProcess(t.Context(), r.Command("kubectl", "exec", "yakt", "--", "yakt", "probe"))
	})

	r.PowerOff(t, 1)
	if err := harness.RunProcess(t.Context(), r.NodeCommand(1, "true")); err == nil {
		t.Error("the node still runs commands")
	}
	r.PowerOn(t, 1)
	waitForPage(t, r, url, "hello")
}
