package config_test

import (
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller"
	"yakt/raftlog"
	"yakt/records"
)

func TestDefaultsMatchTheDocumentedFlags(t *testing.T) {
	got := cmdtest.Settings(t, "")
	want := cmdtest.Settings(t, "", "-i", "1", "-a", "127.0.0.1:5010", "-d", "yakt-data/1")
	if !reflect.DeepEqual(got.Derived(), want.Derived()) {
		t.Errorf("without arguments: %+v,\nwith the documented ones: %+v", got, want)
	}
	if got.MetadataVersion != records.DefaultMetadataVersion || got.ListenerName != "CONTROLLER" ||
		got.ClusterID != "" || got.Advertise != "" || got.ListController != controller.ListIfNeeded {
		t.Errorf("defaults: %+v", got)
	}
}

func TestDefaultDataDirectoryContainsTheNodeID(t *testing.T) {
	if s := cmdtest.Settings(t, "", "-i", "7"); s.DataDir != filepath.Join("yakt-data", "7") {
		t.Errorf("data directory %q", s.DataDir)
	}
}

func TestFlagsOverrideTheFileAndTheFileOverridesDefaults(t *testing.T) {
	const file = `
node.id=5
listeners=CTRL://127.0.0.1:6000
advertised.listeners=CTRL://example.net:6001
controller.listener.names=CTRL
log.dirs=/data/from/file
`
	s := cmdtest.Settings(t, file)
	if s.NodeID != 5 || s.Addr != "127.0.0.1:6000" || s.Advertise != "example.net:6001" ||
		s.ListenerName != "CTRL" || s.DataDir != "/data/from/file" {
		t.Errorf("from the file: %+v", s)
	}
	if s.MetadataVersion.String() != "4.3-IV0" || s.SessionTimeout != 9*time.Second {
		t.Errorf("defaults with a file: %+v", s)
	}
	s = cmdtest.Settings(t, file, "-i", "6", "-a", "127.0.0.1:7000", "--advertise", "example.org:7001",
		"--listener-name", "FLAG", "-d", "/data/from/flag", "--cluster-id", cmdtest.SomeClusterID,
		"--metadata-version", "4.0-IV3", "--list-controller=false")
	if s.NodeID != 6 || s.Addr != "127.0.0.1:7000" || s.Advertise != "example.org:7001" ||
		s.ListenerName != "FLAG" || s.DataDir != "/data/from/flag" || s.ClusterID != cmdtest.SomeClusterID ||
		s.MetadataVersion.String() != "4.0-IV3" || s.ListController != controller.ListNever {
		t.Errorf("with flags: %+v", s)
	}
}

func TestNetworksForTheControllerAcceptCIDRAndAddresses(t *testing.T) {
	s := cmdtest.Settings(t, "yakt.list.controller.networks=10.1.2.3/16, 192.0.2.7,::ffff:192.0.2.8,2001:db8::/32")
	if got, want := fmt.Sprint(s.ListControllerFor), "[10.1.0.0/16 192.0.2.7/32 192.0.2.8/32 2001:db8::/32]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestInvalidFlagsAreRefusedWithAdvice(t *testing.T) {
	for name, test := range map[string]struct {
		args []string
		want []string
	}{
		"wildcard address":      {[]string{"-a", "0.0.0.0:5010"}, []string{"--advertise HOST:PORT"}},
		"IPv6 wildcard address": {[]string{"-a", "[::]:5010"}, []string{"--advertise HOST:PORT"}},
		"empty host":            {[]string{"-a", ":5010"}, []string{"--advertise HOST:PORT"}},
		"no port":               {[]string{"-a", "127.0.0.1"}, []string{"not HOST:PORT", "127.0.0.1:5010"}},
		"port out of range":     {[]string{"-a", "127.0.0.1:70000"}, []string{"70000", "invalid port"}},
		"advertised wildcard":   {[]string{"--advertise", "0.0.0.0:5010"}, []string{"is a wildcard"}},
		"advertised port 0":     {[]string{"--advertise", "localhost:0"}, []string{"localhost:0", "invalid port"}},
		"host name as network":  {[]string{"--override", "yakt.list.controller.networks=admin"}, []string{"CIDR"}},
		"catch-up without unit": {[]string{"--dummy-catch-up", "5"}, []string{"--dummy-catch-up", "500ms"}},
		"negative catch-up":     {[]string{"--dummy-catch-up=-1s"}, []string{"--dummy-catch-up", "0 or more"}},
		"negative node id":      {[]string{"--node-id=-3"}, []string{"at least 0"}},
		"two listener names":    {[]string{"--listener-name", "A,B"}, []string{`the listener name "A,B"`}},
		"empty listener name":   {[]string{"--listener-name", ""}, []string{`the listener name ""`}},
		"long cluster id":       {[]string{"--cluster-id", strings.Repeat("a", 256)}, []string{"limit is 255"}},
		"unknown version":       {[]string{"--metadata-version", "9.9-IV9"}, []string{"9.9-IV9", "to 4.4-IV2"}},
		"version before 3.3":    {[]string{"--metadata-version", "3.0-IV0"}, []string{"3.0-IV0", "use 3.3-IV3"}},
		"unreleased version":    {[]string{"--metadata-version", "4.5-IV0"}, []string{"4.5-IV0", "to 4.4-IV2"}},
		"peer with invalid id":  {[]string{"-e", "x/k:5011"}, []string{`"x/k:5011" is not ID/HOST:PORT`}},
		"peer without port":     {[]string{"-e", "2/127.0.0.1"}, []string{`"127.0.0.1" is not HOST:PORT`}},
		"peer listed twice":     {[]string{"-e", "2/127.0.0.1:5011,2/127.0.0.1:5012"}, []string{"node 2 twice"}},
		"peer without host":     {[]string{"-e", "2/:5011"}, []string{"has no host"}},
		"no peers":              {[]string{"-e", ""}, []string{"ID/HOST:PORT"}},
		"invalid --http":        {[]string{"--http", "on"}, []string{`--http: "on"`, "off, read or full"}},
		"missing file":          {[]string{"--config", "/nowhere/file"}, []string{"/nowhere/file"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := cmdtest.ParseSettings(t, "", test.args...)
			cmdtest.CheckRefused(t, err, test.want...)
		})
	}
}

func TestPeersAreParsed(t *testing.T) {
	s := cmdtest.Settings(t, "", "-i", "3", "-a", "127.0.0.1:5030", "-e", "1/127.0.0.1:5010,2/k2.example.net:5020")
	if want := []raftlog.Peer{{NodeID: 1, Addr: "127.0.0.1:5010"},
		{NodeID: 2, Addr: "k2.example.net:5020"}}; !slices.Equal(s.Peers, want) {
		t.Errorf("peers %v, want %v", s.Peers, want)
	}
}

func TestPeersMayIncludeThisNode(t *testing.T) {
	const list = "1/127.0.0.1:5010,2/localhost:5020"
	s := cmdtest.Settings(t, "", "-i", "2", "-a", "127.0.0.1:5020", "-e", list)
	if want := []raftlog.Peer{{NodeID: 1, Addr: "127.0.0.1:5010"}}; !slices.Equal(s.Peers, want) {
		t.Errorf("peers %v, want %v", s.Peers, want)
	}
	if err := s.CheckFirstStart(); err != nil {
		t.Error(err)
	}
}

// With data, these nodes start. The checks are only for empty directories.
func TestFirstStartNeedsAnotherPeerAndTheRightAddress(t *testing.T) {
	for want, args := range map[string][]string{
		"choose another id with -i": {"-i", "2", "-a", "127.0.0.1:5030", "-e", "1/127.0.0.1:5010,2/localhost:5020"},
		"lists only this node":      {"-e", "1/127.0.0.1:5010"},
		"omit -e":                   {"-e", "1/127.0.0.1:5010", "--wait"},
	} {
		s := cmdtest.Settings(t, "", args...)
		cmdtest.CheckRefused(t, s.CheckFirstStart(), want)
	}
}

func TestWildcardAddressWorksWithAnAdvertisedOne(t *testing.T) {
	s := cmdtest.Settings(t, "", "-a", "0.0.0.0:5010", "--advertise", "k1.example.net:5010")
	if s.Advertise != "k1.example.net:5010" {
		t.Errorf("%+v", s)
	}
}

func TestAllProblemsAreReportedAtOnce(t *testing.T) {
	_, err := cmdtest.ParseSettings(t, "num.partitions=none\nssl.keystore.locaton=/k", "--node-id=-1", "-a", "nonsense")
	cmdtest.CheckRefused(t, err, "num.partitions", "ssl.keystore.location", "--node-id: -1", "nonsense")
	if lines := strings.Count(err.Error(), "\n") + 1; lines != 4 {
		t.Errorf("%d lines, want 4:\n%v", lines, err)
	}
}

func TestIgnoredKeysAreListed(t *testing.T) {
	s := cmdtest.Settings(t, `
num.partition=3
auto.create.topics.enable=false
num.partitions=3
log.retention.ms=1000
`)
	if want := []string{"auto.create.topics.enable", "num.partition"}; !slices.Equal(s.Ignored, want) {
		t.Errorf("ignored keys %q, want %q", s.Ignored, want)
	}
	if s.NumPartitions != 3 {
		t.Errorf("num.partitions is %d", s.NumPartitions)
	}
	if s.Properties["log.retention.ms"] != "1000" {
		t.Errorf("the default of retention.ms is %q", s.Properties["log.retention.ms"])
	}
}
