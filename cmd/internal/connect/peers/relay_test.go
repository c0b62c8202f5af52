package peers

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"testing"

	"yakt/raftlog"
	"yakt/records"
)

// callerAt is a connection of which only the other end's address is used.
type callerAt struct {
	net.Conn
	ip string
}

func (c callerAt) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip)} }

// listenAsEndpoint opens a port, and returns it as the endpoint of a voter.
func listenAsEndpoint(t *testing.T) (net.Listener, records.VoterEndpoint) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l, records.VoterEndpoint{Name: "CONTROLLER", Host: "127.0.0.1", Port: uint16(l.Addr().(*net.TCPAddr).Port)}
}

func TestRelayOnlyConnectsOperatorsToVoters(t *testing.T) {
	first, firstEndpoint := listenAsEndpoint(t)
	second, secondEndpoint := listenAsEndpoint(t)
	secondEndpoint.Name = "INTERNAL"
	stranger, _ := listenAsEndpoint(t)
	stopped, stoppedEndpoint := listenAsEndpoint(t)
	stopped.Close()
	voters := []records.Voter{
		{ID: 1, Endpoints: []records.VoterEndpoint{firstEndpoint, secondEndpoint}},
		{ID: 2, Endpoints: []records.VoterEndpoint{stoppedEndpoint}},
	}

	for name, c := range map[string]struct {
		operator bool
		callerIP string
		to       net.Listener
		want     relayStatus
	}{
		"an operator":              {true, "127.0.0.1", first, relayConnected},
		"a caller without ALTER":   {false, "127.0.0.1", first, relayDenied},
		"no voter's address":       {true, "127.0.0.1", stranger, relayNoVoter},
		"a voter's other listener": {true, "127.0.0.1", second, relayNoVoter},
		"a stopped voter":          {true, "127.0.0.1", stopped, relayVoterDown},
		"loopback from elsewhere":  {true, "192.0.2.1", first, relayNoVoter},
	} {
		from := raftlog.Sender{Operator: c.operator}
		conn, status := dialVoter(t.Context(), callerAt{ip: c.callerIP}, from, voters, c.to.Addr().String())
		if conn != nil {
			conn.Close()
		}
		if status != c.want {
			t.Errorf("%s: got status %d, want %d", name, status, c.want)
		}
	}
}

func TestIdentifyDialsNothingForACallerWithoutAlter(t *testing.T) {
	for _, operator := range []bool{false, true} {
		dialed := false
		answer := IdentifyAnswerer(func(context.Context, string) (net.Conn, error) {
			dialed = true
			return nil, net.ErrClosed
		})

		caller, node := net.Pipe()
		go func() {
			json.NewEncoder(caller).Encode("node:5010")
			io.Copy(io.Discard, caller)
		}()
		answer(t.Context(), node, raftlog.Sender{Operator: operator})
		node.Close()
		if dialed != operator {
			t.Errorf("with ALTER %v, the node has dialed: %v", operator, dialed)
		}
	}
}
