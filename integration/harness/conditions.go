package harness

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"yakt/integration/harness/tier"
)

// Conditions describes the network between controllers, and their disks. Start applies all of it. A test that has
// its own Network and Disks calls their SetLinks and SetLatency instead.
type Conditions struct {
	Name  string
	Link  Link          // between each pair of controllers
	Fsync time.Duration // added to each fsync and fdatasync
	TLS   bool
}

// The profiles: controllers in the availability zones of one region, and in different regions.
var (
	Zones = Conditions{
		Name: "zones", Link: Link{RoundTrip: 2 * time.Millisecond}, Fsync: 5 * time.Millisecond, TLS: true,
	}
	Regions = Conditions{
		Name: "regions", Link: Link{RoundTrip: 60 * time.Millisecond, BitsPerSecond: 50e6, Loss: 0.001},
		Fsync: 5 * time.Millisecond, TLS: true,
	}
	Profiles = []Conditions{Zones, Regions}
)

// Profile returns the profile with a name.
func Profile(name string) (Conditions, error) {
	for _, c := range Profiles {
		if c.Name == name {
			return c, nil
		}
	}
	return Conditions{}, fmt.Errorf("%q is neither zones nor regions", name)
}

// Sites are places for controllers under some Conditions. Each is a node of the Network, whose faults work as usual.
// The test process reaches each site without delay, so its clients and brokers are always beside the active controller.
type Sites struct {
	*Network
	Properties []string // that a controller needs here, YAKt's or Apache's
	Login      Login    // of the test's connections
	CA         *CA      // nil without TLS
	Program    string   // of the controllers from NewYakt; empty: Binary

	parent thread // its children have slow disks
}

// Start creates some sites, or skips the test if the machine does not permit that.
// A test process can have only one Network at a time.
func (c Conditions) Start(t testing.TB, sites int) *Sites {
	t.Helper()
	network, err := StartNetwork(t, sites)
	if err != nil {
		tier.Lacks(t, tier.Namespaces, "%v", err)
	}
	if err := network.SetLinks(c.Link); err != nil {
		tier.Lacks(t, tier.Feature, "TAP devices, and tc with clsact, u32 and mirred, for slow links: %v", err)
	}
	s := &Sites{Network: network}
	if s.parent, err = onSlowDisk(c.Fsync); err != nil {
		tier.Lacks(t, tier.Feature, "seccomp, for slow disks: %v", err)
	}
	if !c.TLS {
		return s
	}

	var hosts []string
	for i := range sites {
		hosts = append(hosts, network.addr(i))
	}
	s.CA = NewCAFor(t, 24*time.Hour, hosts...)
	s.Properties = s.CA.mutualTLS(t, "controller")
	s.Login = Login{TLS: s.CA.Client(t, "admin")}
	return s
}

// Len returns the number of sites.
func (s *Sites) Len() int { return s.nodes }

// StartProcess is the function of the same name, with a slow disk. The command comes from Network.Command.
func (s *Sites) StartProcess(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	return startProcess(t, name, cmd, s.parent)
}

// NewYakt returns a controller for a site, with further properties that Configure can replace.
// It has no node id yet, and has not been started.
func (s *Sites) NewYakt(t testing.TB, site int, properties ...string) *Yakt {
	t.Helper()
	file := propertiesFile(t, s.Properties)
	_, prefix := s.Node(site)
	y := &Yakt{
		Addr: s.Addr(site), Dir: filepath.Join(TempDir(t), "yakt"), Args: []string{"--config", file}, Login: s.Login,
		Program: s.Program, prefix: prefix, parent: s.parent, life: t,
	}
	y.Configure(t, properties...)
	return y
}

// StartQuorum starts controllers at the first sites, with further properties. It returns when all of them vote.
func (s *Sites) StartQuorum(t testing.TB, size int, properties ...string) *Quorum {
	t.Helper()
	return startQuorumOf(t, size, func(i int) *Yakt { return s.NewYakt(t, i, properties...) })
}
