package harness

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Network gives each node its own network namespace on a bridge. A test can then separate nodes, as
// a broken cable or switch does. Their processes notice only lost packets.
//
//	test process, .254 ── namespace of the bridge ──┬── namespace of node 0, .1
//	                                                ├── namespace of node 1, .2
//	                                                └── namespace of node 2, .3
//
// It needs root and the ip command of Linux. The names contain the id of the test process, so that
// the next test can remove the network of a dead one. Only one goroutine may use a Network.
type Network struct {
	subnet string // "198.18.7."
	nodes  int
	moves  int         // calls of Renumber
	moved  map[int]int // the last byte of the address of each node that has moved
	lines  *delayLines // nil until a link is set
}

// nowhere is a hardware address that no interface on the bridge has.
const nowhere = "02:00:00:00:00:99"

// StartNetwork creates a network for some nodes. It returns an error where the system does not
// permit that.
func StartNetwork(t testing.TB, nodes int) (*Network, error) {
	t.Helper()
	if err := removeLeftovers(); err != nil {
		return nil, err
	}
	n := &Network{nodes: nodes, moved: map[int]int{}}
	t.Cleanup(func() {
		if n.lines != nil {
			n.lines.close()
		}
		if err := n.remove(); err != nil {
			t.Errorf("remove the test's network: %v", err)
		}
	})
	var err error
	if n.subnet, err = freeSubnet(); err != nil {
		return nil, err
	}
	hub, uplink := bridgeSpace(), uplinkName(os.Getpid())
	commands := []string{
		"netns add " + hub,
		"-n " + hub + " link add bridge0 up type bridge",
		"link add " + uplink + " up type veth peer name uplink netns " + hub,
		"addr add " + n.Outside() + "/24 dev " + uplink,
		"-n " + hub + " link set uplink master bridge0 up",
	}
	for i := range nodes {
		space, cable := spaceName(os.Getpid(), i), cableName(i)
		commands = append(commands,
			"netns add "+space,
			"-n "+hub+" link add "+cable+" type veth peer name eth0 address "+hardwareAddr(i).String()+" netns "+space,
			"-n "+hub+" link set "+cable+" master bridge0 up",
			"-n "+space+" addr add "+n.addr(i)+"/24 dev eth0",
			"-n "+space+" link set eth0 up",
			"-n "+space+" link set lo up",
		)
	}
	for _, c := range commands {
		if err := ip(c); err != nil {
			return nil, errors.Join(err, n.remove())
		}
	}
	return n, nil
}

// StartQuorum is like the function of the same name. Each node runs in its namespace.
func (n *Network) StartQuorum(t testing.TB, args ...string) *Quorum {
	t.Helper()
	return startQuorum(t, func(i int) *Yakt {
		_, prefix := n.Node(i)
		return &Yakt{Addr: n.Addr(i), Args: args, prefix: prefix}
	})
}

// StartYakt is like the function of the same name. The server runs in the namespace of a node.
func (n *Network) StartYakt(t testing.TB, i int, args ...string) *Yakt {
	t.Helper()
	y := NewYakt(t, args...)
	y.Addr = n.Addr(i)
	_, y.prefix = n.Node(i)
	y.Start(t)
	return y
}

// Addr returns the HOST:PORT for a server in the namespace of a node.
func (n *Network) Addr(i int) string { return n.addr(i) + ":5010" }

// Command returns a command that runs in the namespace of a node.
func (n *Network) Command(i int, command ...string) *exec.Cmd {
	return exec.Command("ip", append([]string{"netns", "exec", spaceName(os.Getpid(), i)}, command...)...)
}

// Node returns the address of a node, and the words that run a command in its namespace.
func (n *Network) Node(i int) (host string, prefix []string) {
	return n.addr(i), []string{"ip", "netns", "exec", spaceName(os.Getpid(), i)}
}

func (n *Network) addr(i int) string { return n.subnet + strconv.Itoa(cmp.Or(n.moved[i], i+1)) }

// Outside returns the IP address at which the nodes reach the test process.
func (n *Network) Outside() string { return n.subnet + "254" }

// Renumber gives a node another IP address, as a pod gets at each start.
func (n *Network) Renumber(i int) error {
	n.moved[i] = 50 + n.moves%200
	n.moves++
	space := spaceName(os.Getpid(), i)
	return errors.Join(ip("-n "+space+" -4 addr flush dev eth0"), ip("-n "+space+" addr add "+n.addr(i)+"/24 dev eth0"))
}

// Direction selects the packets that a node sends, or those that it receives.
type Direction bool

// The directions of packets.
const (
	Sent     Direction = true
	Received Direction = false
)

// Filter loses some packets between a node and the other nodes, until end is called. match selects
// them in the words of iptables, such as "-p tcp --syn". Packets of the test process always pass.
func (n *Network) Filter(i int, d Direction, match string) (end func() error, err error) {
	rule := "INPUT -i eth0 ! -s "
	if d == Sent {
		rule = "OUTPUT -o eth0 ! -d "
	}
	rule += n.Outside() + " " + match + " -j DROP"
	iptables := "netns exec " + spaceName(os.Getpid(), i) + " iptables --wait "
	return func() error { return ip(iptables + "-D " + rule) }, ip(iptables + "-A " + rule)
}

// Drop loses each packet from one node to another. Packets in the other direction still arrive, and
// so do those of the test process.
func (n *Network) Drop(from, to int) error {
	return ip(fmt.Sprintf("-n %s neigh replace %s lladdr %s dev eth0 nud permanent",
		spaceName(os.Getpid(), from), n.addr(to), nowhere))
}

// Cut loses the packets that a node sends to other nodes, those that it receives from them, or
// both. The test process still reaches all nodes.
func (n *Network) Cut(i int, sent, received bool) error {
	var errs []error
	for other := range n.nodes {
		if other == i {
			continue
		}
		if sent {
			errs = append(errs, n.Drop(i, other))
		}
		if received {
			errs = append(errs, n.Drop(other, i))
		}
	}
	return errors.Join(errs...)
}

// Unplug separates a node from the other nodes and from the test process.
func (n *Network) Unplug(i int) error {
	return ip("-n " + bridgeSpace() + " link set " + cableName(i) + " down")
}

// Slow limits the rate at which a node sends. Packets that wait longer than two seconds are lost.
// It returns an error if the kernel does not support that.
func (n *Network) Slow(i, kilobits int) error {
	return run("tc", "-n", spaceName(os.Getpid(), i), "qdisc", "replace", "dev", "eth0", "root", "tbf",
		"rate", strconv.Itoa(kilobits)+"kbit", "burst", "4kb", "latency", "2s")
}

// LimitReceiving limits the rate at which a node receives, from all senders together. Heal does not remove the
// limit. Any goroutine may call it. It returns an error if the kernel does not support that.
func (n *Network) LimitReceiving(i, kilobits int) error {
	return run("tc", "-n", bridgeSpace(), "qdisc", "replace", "dev", cableName(i), "root", "tbf",
		"rate", strconv.Itoa(kilobits)+"kbit", "burst", "64kb", "latency", "1s")
}

// SetCongestionControl replaces the machine's algorithm, such as "bbr" or "cubic", for new TCP connections of all nodes.
func (n *Network) SetCongestionControl(algorithm string) error {
	var errs []error
	for i := range n.nodes {
		errs = append(errs, ip("-n "+spaceName(os.Getpid(), i)+" route replace "+n.subnet+"0/24 dev eth0 congctl "+algorithm))
	}
	return errors.Join(errs...)
}

// Heal removes all faults, except those of Filter. The links keep their delay, bandwidth and loss.
func (n *Network) Heal() error {
	var errs []error
	for i := range n.nodes {
		space := spaceName(os.Getpid(), i)
		errs = append(errs,
			ip("-n "+bridgeSpace()+" link set "+cableName(i)+" up"),
			ip("-n "+space+" neigh flush dev eth0 nud permanent"))
		run("tc", "-n", space, "qdisc", "del", "dev", "eth0", "root") // fails if Slow was not used
	}
	return errors.Join(errs...)
}

// remove deletes the parts of the network that exist.
func (n *Network) remove() error { return removeNetwork(os.Getpid()) }

func spaceName(pid, i int) string { return fmt.Sprintf("yakt-%d-%d", pid, i) }
func bridgeSpace() string         { return fmt.Sprintf("yakt-%d-bridge", os.Getpid()) }
func cableName(i int) string      { return fmt.Sprint("cable", i) }
func uplinkName(pid int) string   { return fmt.Sprintf("yk%dup", pid) } // at most 15 bytes

// hardwareAddr returns the MAC address of a node, which it keeps when its IP address changes.
func hardwareAddr(i int) net.HardwareAddr { return net.HardwareAddr{2, 0, 0, 0, 1, byte(i)} }

// removeNetwork deletes the network of a test process. A namespace must have no processes; the ends
// of the cables in it go with it.
func removeNetwork(pid int) error {
	var errs []error
	spaces, err := filepath.Glob(fmt.Sprintf("/run/netns/yakt-%d-*", pid))
	errs = append(errs, err)
	for _, s := range spaces {
		err := ip("netns del " + filepath.Base(s))
		if _, statErr := os.Stat(s); statErr == nil { // Otherwise it is gone, maybe because another test process was quicker.
			errs = append(errs, err)
		}
	}
	uplink := uplinkName(pid)
	if err := ip("link del " + uplink); err != nil && exists(uplink) {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// exists reports whether an interface still exists. The kernel removes those of a deleted namespace
// with a delay.
func exists(name string) bool {
	_, err := net.InterfaceByName(name)
	return err == nil
}

// removeLeftovers deletes the networks of test processes that no longer exist.
func removeLeftovers() error {
	spaces, err := filepath.Glob("/run/netns/yakt-*-*")
	if err != nil {
		return err
	}
	var errs []error
	for _, s := range spaces {
		number, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(s), "yakt-"), "-")
		pid, err := strconv.Atoi(number)
		if err != nil {
			continue // not a name of this package
		}
		if _, err := os.Stat(fmt.Sprintf("/proc/%d", pid)); errors.Is(err, os.ErrNotExist) {
			errs = append(errs, removeNetwork(pid))
		}
	}
	return errors.Join(errs...)
}

// freeSubnet returns a subnet in which this machine has no address. The range is reserved for
// network tests (RFC 2544).
func freeSubnet() (string, error) {
	used, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}
	for i := range 512 {
		n := (os.Getpid() + i) % 512
		subnet := fmt.Sprintf("198.%d.%d.", 18+n/256, n%256)
		taken := false
		for _, a := range used {
			taken = taken || strings.HasPrefix(a.String(), subnet)
		}
		if !taken {
			return subnet, nil
		}
	}
	return "", errors.New("this machine uses every subnet of 198.18.0.0/15")
}

// ip runs an ip command.
func ip(args string) error { return run("ip", strings.Fields(args)...) }

func run(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
