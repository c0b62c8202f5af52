package quorum

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// A workstation is a network namespace from which no controller can be dialed. It runs its calls on its own thread.
type workstation chan func()

func startWorkstation(t *testing.T) workstation {
	w := make(workstation)
	go func() {
		runtime.LockOSThread() // It stays locked, so the thread and its namespace end with the goroutine.
		for call := range w {
			call()
		}
	}()
	t.Cleanup(func() { close(w) })

	var err error
	w.do(func() { err = syscall.Unshare(syscall.CLONE_NEWNET) })
	if err != nil {
		tier.Lacks(t, tier.Namespaces, "create the namespace of a workstation: %v", err)
	}
	if out, err := w.run(t, "ip", "link", "set", "lo", "up"); err != nil {
		tier.Lacks(t, tier.Namespaces, "run ip in a workstation: %v: %s", err, out)
	}
	return w
}

func (w workstation) do(call func()) {
	done := make(chan struct{})
	w <- func() {
		defer close(done)
		call()
	}
	<-done
}

func (w workstation) run(t *testing.T, program string, args ...string) (out string, err error) {
	w.do(func() {
		var raw []byte
		raw, err = exec.CommandContext(t.Context(), program, args...).CombinedOutput()
		out = string(raw)
	})
	return out, err
}

// listen opens a port of the workstation. Without a call of Accept, it is an address that hangs.
func (w workstation) listen(t *testing.T) (l net.Listener) {
	var err error
	// FreeAddr keeps the port apart from those that the controllers advertise.
	addr := harness.FreeAddr(t)
	w.do(func() { l, err = net.Listen("tcp", addr) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// forward returns an address of the workstation that leads to a controller, as with `ssh -L`.
func (w workstation) forward(t *testing.T, target string) string {
	l := w.listen(t)
	pass := func(from net.Conn) {
		defer from.Close()
		to, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		go func() {
			io.Copy(to, from)
			to.Close()
		}()
		io.Copy(from, to)
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go pass(conn)
		}
	}()
	return l.Addr().String()
}

// dropPackets makes an address a black hole for the workstation.
func (w workstation) dropPackets(t *testing.T, addr string) {
	_, port, _ := net.SplitHostPort(addr)
	if out, err := w.run(t, "iptables", "-A", "INPUT", "-p", "tcp", "--dport", port, "-j", "DROP"); err != nil {
		tier.Lacks(t, tier.Feature, "a black hole needs iptables: %v: %s", err, out)
	}
}

// remoteCommands has the commands that talk to a cluster, each with a part of its output. They run in this order.
var remoteCommands = []struct{ line, want string }{
	{"status", "3 of 3 active"},
	{"can-stop {other}", ""},
	{"topics create orders", "orders"},
	{"topics list", "orders"},
	{"topics describe orders", "orders"},
	{"why orders", "orders"},
	{"brokers", "101"},
	{"quotas list", ""},
	{"users list", ""},
	{"features list", "metadata.version"},
	{"reassign list", ""},
	{"events", "orders"},
	{"elect", ""},
	{"rebalance", ""},
	{"goals", ""},
	{"policy", ""},
	{"topics delete orders --yes", "orders"},
	{"drain 103 --yes --wait", "103"},
	{"quorum status", "leader {leader}"},
	{"backup {file}", "3 brokers"},
	{"migrate status", "Next: Nothing"},
	{"migrate out", "READY. Nothing has changed"},
	{"quorum readmit {other}/{otherAddr}", "not quarantined"},
	{"quorum transfer {leader}", "already the leader"},
	{"quorum remove {other}", "no longer in the quorum"},
	{"quorum add {other}/{otherAddr}", "now a voter"},
	{"quorum transfer {standby}", "now the leader"},
}

func TestCommandsWorkThroughOneForwardedAddress(t *testing.T) {
	tier.Soak(t, "quorum")
	for name, c := range map[string]struct{ toLeader, secure, dropped, hungFirst, leaderFirst bool }{
		"leader":                         {toLeader: true},
		"standby behind a hung address":  {hungFirst: true},
		"SASL_SSL with dropped packets":  {secure: true, dropped: true},
		"advertised address in the list": {dropped: true, leaderFirst: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := startWorkstation(t)
			// Each command only ends before the test's own timeout if it waits for no hung address.
			flags := []string{"--timeout", "1h"}
			file := filepath.Join(t.TempDir(), "controller.properties")
			nodeFlags := []string{"--dummy-brokers", "3"}
			start := harness.StartQuorum
			if c.secure {
				secured := harness.NewSecured(t, "scram")
				flags = append(flags, "--command-config", secured.File("admin"))
				file, start = secured.File("controller"), secured.StartQuorum
			} else {
				nodeFlags = append(nodeFlags, "--config", file)
			}
			properties, _ := os.ReadFile(file) // Only a secured quorum has some.
			if err := os.WriteFile(file, append(properties, harness.SteadyLeader...), 0o600); err != nil {
				t.Fatal(err)
			}
			q := start(t, nodeFlags...)
			waitRegistered(t, q) // A drain is refused until each voter has registered its release.
			leader := q.Leader(t)
			standby, other := (leader+1)%3, (leader+2)%3

			servers := w.forward(t, q.Nodes[standby].Addr)
			if c.toLeader {
				servers = w.forward(t, q.Nodes[leader].Addr)
			}
			if c.dropped {
				for _, node := range q.Nodes {
					w.dropPackets(t, node.Addr)
				}
			}
			if c.leaderFirst {
				servers = q.Nodes[leader].Addr + "," + servers
			}
			if c.hungFirst {
				servers = w.listen(t).Addr().String() + "," + servers
			}

			placeholders := strings.NewReplacer("{leader}", fmt.Sprint(leader+1), "{standby}", fmt.Sprint(standby+1),
				"{other}", fmt.Sprint(other+1), "{otherAddr}", q.Nodes[other].Addr, "{file}", filepath.Join(t.TempDir(), "backup"))
			for _, command := range remoteCommands {
				args := append(strings.Fields(placeholders.Replace(command.line)), "--server", servers)
				out, err := w.run(t, harness.Binary(t), append(args, flags...)...)
				if strings.Contains(out, "CERTIFICATE_EXPIRING") {
					err = nil // The test's certificates last for a day, so `yakt status` exits with a warning.
				}
				if want := placeholders.Replace(command.want); err != nil || !strings.Contains(out, want) {
					t.Errorf("%s: %v; want %q in:\n%s", command.line, err, want, out)
				}
			}
		})
	}
}
