package config_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/raftlog"
)

func TestLoopbackGetsAWarningOnlyIfItKeepsControllersApart(t *testing.T) {
	for name, test := range map[string]struct {
		host, listensOn, otherVoter string
		warns                       bool
	}{
		"a voter on another machine":  {"kafka1", "127.0.1.1", "192.0.2.2:9093", true},
		"a voter with the same name":  {"kafka1", "127.0.1.1", "kafka1:9094", false},
		"a voter on loopback":         {"kafka1", "127.0.1.1", "127.0.0.2:9093", false},
		"a reachable address":         {"kafka1", "192.0.2.1", "192.0.2.2:9093", false},
		"loopback was the own choice": {"localhost", "127.0.0.1", "192.0.2.2:9093", false},
	} {
		s := config.Settings{NodeID: 1, Listener: config.Listener{Addr: test.host + ":9093"}}
		s.Voters = []raftlog.Peer{{NodeID: 1, Addr: "192.0.2.1:9093"}, {NodeID: 2, Addr: test.otherVoter}}

		warning := s.LoopbackWarning(&net.TCPAddr{IP: net.ParseIP(test.listensOn), Port: 9093})
		if strings.Contains(warning, test.listensOn) != test.warns {
			t.Errorf("%s: the warning is %q, expected one: %v", name, warning, test.warns)
		}
	}
}

func TestListenerResolvesAsItsPortWould(t *testing.T) {
	port, err := net.Listen("tcp", "localhost:0")
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()

	s := config.Settings{Listener: config.Listener{Addr: fmt.Sprint("localhost:", port.Addr().(*net.TCPAddr).Port)}}
	if got := s.ResolveListener(); fmt.Sprint(got) != port.Addr().String() {
		t.Errorf("got %v, expected %v", got, port.Addr())
	}
}
