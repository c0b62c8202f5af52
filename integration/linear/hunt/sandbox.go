//go:build linux

package hunt

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// A hunt runs in a second test process, with namespaces of its own for the network, the mounts and
// the process ids. So it can use fixed ports and its own name server, and reaches nothing outside.
// However that process ends, the kernel removes all that it has started or mounted.
var unshare = []string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"}

// ordersVariable has the orders of that process, as JSON.
const ordersVariable = "YAKT_TEST_CHILD"

// needSandbox skips a test unless this machine can run a hunt.
func needSandbox(t *testing.T) {
	t.Helper()
	if runtime.GOARCH != "amd64" {
		tier.Lacks(t, tier.Feature, "a hunt needs amd64, for its hook into the wall clock")
	}
	if out, err := tryInSandbox("ip link add probe type bridge"); err != nil {
		tier.Lacks(t, tier.Namespaces, "cannot create the sandbox: %v %s", err, out)
	}
	if _, err := exec.LookPath("iptables"); err != nil {
		tier.Lacks(t, tier.Program, "%v", err)
	}
	if out, err := tryInSandbox("iptables -A INPUT -m length --length 1 -j DROP"); err != nil {
		tier.Lacks(t, tier.Feature, "a hunt needs a kernel that filters packets by length: %v %s", err, out)
	}
	if _, err := harness.NewDisk(); err != nil {
		tier.Lacks(t, tier.Feature, "a hunt needs seccomp: %v", err)
	}
}

// needSlowLinks skips a test if its schedule has distant controllers, and this machine cannot delay their packets.
func needSlowLinks(t *testing.T, s schedule) {
	t.Helper()
	if !slices.ContainsFunc(s.layouts, func(l layout) bool { return l.distance != local }) {
		return
	}
	out, err := tryInSandbox("ip tuntap add probe mode tap && tc qdisc add dev lo clsact && " +
		"tc filter add dev lo ingress protocol ip u32 match u32 0 0 action mirred egress redirect dev probe")
	if err != nil {
		tier.Lacks(t, tier.Feature,
			"slow links need TAP devices, and tc with clsact, u32 and mirred; -cluster local needs none: %v %s", err, out)
	}
}

// tryInSandbox runs a shell script in namespaces of its own, and returns its output.
func tryInSandbox(script string) ([]byte, error) {
	return exec.Command("unshare", append(unshare, "sh", "-c", script)...).CombinedOutput()
}

// runInSandbox builds and downloads what a hunt needs, and runs it in the test of the given name. It
// returns an error after a finding.
func runInSandbox(t *testing.T, test string, o orders, catalog []*kind, output io.Writer) error {
	t.Helper()
	s, err := newSchedule(o, catalog)
	if err != nil {
		t.Fatal(err)
	}
	needSlowLinks(t, s)
	if !o.NoBrokers {
		apache.Classpath(t)
	}
	o.Programs = build(t, o, s)
	text, err := json.Marshal(o)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("unshare", append(unshare, os.Args[0], "-test.v", "-test.run=^"+test+"$")...)
	cmd.Env = append(os.Environ(), ordersVariable+"="+string(text), "TMPDIR="+harness.TempDir(t))
	cmd.Stdout, cmd.Stderr = output, output
	return harness.RunProcess(t.Context(), cmd)
}

// programs are the paths of what a hunt runs.
type programs struct {
	Yakt         string
	Releases     map[string]string // by commit
	ClockLibrary string            // for Apache's controllers
}

func build(t *testing.T, o orders, s schedule) programs {
	t.Helper()
	if o.Apache {
		return programs{ClockLibrary: harness.WallClockLibrary(t)}
	}
	p := programs{Yakt: harness.BinaryWithWallClock(t, o.Commit), Releases: map[string]string{}}
	for _, k := range s.kinds {
		if k.release != "" {
			p.Releases[k.release] = harness.BinaryOf(t, k.release)
		}
	}
	return p
}

// furnishSandbox gives the sandbox its own files for names and namespaces, and temporary files in
// memory. It returns the path by which to write /etc/resolv.conf.
func furnishSandbox() (resolvConf string, err error) {
	if os.Getpid() != 1 {
		return "", fmt.Errorf("%s is set outside of the hunt's namespaces", ordersVariable)
	}
	const spaces = "/run/netns"
	resolvConf, nsswitch := filepath.Join(os.TempDir(), "resolv.conf"), filepath.Join(os.TempDir(), "nsswitch.conf")
	return resolvConf, errors.Join(
		exec.Command("ip", "link", "set", "lo", "up").Run(),
		os.MkdirAll(spaces, 0o755),
		syscall.Mount("spaces", spaces, "tmpfs", 0, ""),
		syscall.Mount("temporary", os.TempDir(), "tmpfs", 0, ""),
		os.Chdir(os.TempDir()), // git may remove the package's folder meanwhile, and no JVM starts there
		os.WriteFile(resolvConf, nil, 0o644),
		os.WriteFile(nsswitch, []byte("hosts: files dns\n"), 0o644),
		syscall.Mount(resolvConf, "/etc/resolv.conf", "", syscall.MS_BIND, ""),
		syscall.Mount(nsswitch, "/etc/nsswitch.conf", "", syscall.MS_BIND, ""),
	)
}
