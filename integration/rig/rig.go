// Package rig gives a test a real Docker engine with Compose, and a real Kubernetes cluster.
//
//	rig.go                 starts and stops a rig, and runs commands in it
//	images.go              builds images, since no registry can be reached
//	systemd.go             boots Debian with systemd in a container
//	dial.go                connects the test to containers and pods
//	scripts/rig.sh         fetches the programs; creates, enters and removes the namespaces
//	scripts/docker.sh      Docker and the images
//	scripts/kubernetes.sh  the control plane and the nodes
//
// A rig has namespaces of its own. It has no route out, and changes no setting of the machine, so several can run side
// by side. Inside, the machine's files have their usual paths, except for those in /etc, /opt, /run, /usr/libexec,
// /var/lib and /var/log. No process, mount or cgroup outlives the test, even if that is killed.
//
// It needs root, cgroups v1, micromamba, and Debian 12 with the packages that .ci/soak installs. The first start
// fetches Kubernetes, Helm and Compose from conda-forge, and Docker, containerd and a registry from Debian, into the
// user's cache directory.
//
// To look into a rig while its test runs, use the command that the test logs.
package rig

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

//go:embed scripts
var scripts embed.FS

// startTimeout guards against a hub that never gets ready.
const startTimeout = 2 * time.Minute

// Rig is a running Docker engine, which StartKubernetes adds a cluster to. Any goroutine may use it.
type Rig struct {
	// Tools is the folder with the unpacked programs, in its subfolders conda and debian.
	Tools string

	// state is the folder with the rig's scripts, files and logs.
	state string
	// stop removes the rig. It does so only once.
	stop func() error
}

// Need skips the test unless this machine can run a rig.
func Need(t testing.TB) {
	t.Helper()
	if err := checkMachine(); err != nil {
		tier.Lacks(t, tier.Feature, "real containers need root, namespaces, cgroups v1 and micromamba: %v", err)
	}
}

var checkMachine = sync.OnceValue(func() error {
	if os.Geteuid() != 0 {
		return errors.New("the test does not run as root")
	}
	if _, err := exec.LookPath("micromamba"); err != nil {
		return err
	}

	// The scripts expect each controller in a hierarchy of its own, so a link such as cpu -> cpu,cpuacct does not do.
	const probe = `for name in cpu cpuacct cpuset memory devices freezer blkio pids systemd; do
		dir=/sys/fs/cgroup/$name
		[ -w $dir/tasks ] && [ ! -L $dir ] || { echo "$dir is no writable hierarchy of its own"; exit 1; }
	done`
	output, err := exec.Command("unshare", "--net", "--mount", "--cgroup", "--pid", "--fork", "sh", "-c", probe).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, bytes.TrimSpace(output))
	}
	return nil
})

// Start starts a rig with Docker and the image busybox, and stops it at the end of the test. It calls Need.
func Start(t testing.TB) *Rig {
	t.Helper()
	Need(t)

	state, err := os.MkdirTemp("", "yakt-rig-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(state) }) // in case the keeper never starts
	r := &Rig{state: state}
	if err := errors.Join(os.CopyFS(state, scripts), os.Chmod(r.scriptPath(), 0o755)); err != nil {
		t.Fatal(err)
	}
	r.Tools = output(t, r.script("tools"))

	r.startKeeper(t)
	t.Cleanup(func() {
		if t.Failed() {
			r.logDaemons(t)
		}
		r.Stop(t)
	})
	harness.Eventually(t, startTimeout, "the rig's namespaces exist", func() error {
		_, err := os.Stat(filepath.Join(state, "hub.ready"))
		return err
	})
	t.Logf("to run a command in the rig: RIG_STATE=%s %s run COMMAND", state, r.scriptPath())

	r.call(t, "start_docker")
	return r
}

// startKeeper starts the process that creates the rig, and removes it when its standard input ends. It must outlive a test
// that is killed. So it gets a session of its own, and is no process of the harness, which would die with the test.
func (r *Rig) startKeeper(t testing.TB) {
	t.Helper()
	log, err := os.Create(filepath.Join(r.state, "keeper.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()

	keeper := exec.Command("setsid", "env", "RIG_STATE="+r.state, r.scriptPath(), "keep")
	keeper.Dir = "/"
	keeper.Stdout = log
	keeper.Stderr = log
	lifeline, err := keeper.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := keeper.Start(); err != nil {
		t.Fatal(err)
	}

	r.stop = sync.OnceValue(func() error {
		lifeline.Close()
		if err := keeper.Wait(); err != nil {
			text, _ := os.ReadFile(log.Name())
			return fmt.Errorf("%w\n%s", err, text)
		}
		return nil
	})
}

// Stop ends all processes of the rig, and returns when its cgroups and files are gone.
func (r *Rig) Stop(t testing.TB) {
	t.Helper()
	if err := r.stop(); err != nil {
		t.Errorf("remove the rig: %v", err)
	}
}

// logDaemons shows the end of the log of each of the rig's own programs.
func (r *Rig) logDaemons(t testing.TB) {
	const linesPerLog = 3
	files, _ := filepath.Glob(filepath.Join(r.state, "*.log"))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		if len(text) == 0 {
			continue
		}
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		t.Logf("last lines of %s:\n%s", filepath.Base(file), strings.Join(lines[max(0, len(lines)-linesPerLog):], "\n"))
	}
}

// StartKubernetes starts a cluster with up to nine nodes, which are called node1, node2 and so on. Its default storage
// class has 24 volumes on each node, and a volume is never used again. The nodes have the image busybox:1.
func (r *Rig) StartKubernetes(t testing.TB, nodes int) {
	t.Helper()
	r.call(t, "start_kubernetes", strconv.Itoa(nodes))
}

// PowerOff ends a node with all its pods at once. It closes none of their connections.
func (r *Rig) PowerOff(t testing.TB, node int) {
	t.Helper()
	r.call(t, "power_off", strconv.Itoa(node))
}

// PowerOn starts a node again after PowerOff.
func (r *Rig) PowerOn(t testing.TB, node int) {
	t.Helper()
	r.call(t, "power_on", strconv.Itoa(node))
}

// Command returns a command that runs inside the rig, where it finds docker, kubectl and helm. Its Dir counts, but it sees
// no variables of the test; begin with env to set some. Use harness.StartProcess for a program that keeps running.
func (r *Rig) Command(words ...string) *exec.Cmd {
	return r.script(append([]string{"run"}, words...)...)
}

// NodeCommand is like Command for a command on a node.
func (r *Rig) NodeCommand(node int, words ...string) *exec.Cmd {
	return r.script(append([]string{"call", "on_node", strconv.Itoa(node)}, words...)...)
}

// Run runs a command inside the rig, and returns its standard output without the surrounding space. It must succeed.
func (r *Rig) Run(t testing.TB, words ...string) string {
	t.Helper()
	return output(t, r.Command(words...))
}

// call runs a function of the scripts inside the rig.
func (r *Rig) call(t testing.TB, function string, args ...string) {
	t.Helper()
	output(t, r.script(append([]string{"call", function}, args...)...))
}

func (r *Rig) scriptPath() string { return filepath.Join(r.state, "scripts", "rig.sh") }

func (r *Rig) script(args ...string) *exec.Cmd {
	return exec.Command("env", append([]string{"RIG_STATE=" + r.state, r.scriptPath()}, args...)...)
}

// output runs a command that must succeed, and returns its standard output.
func output(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := harness.RunProcess(t.Context(), cmd); err != nil {
		t.Fatalf("%s: %v\n%s%s", strings.Join(cmd.Args, " "), err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String())
}
