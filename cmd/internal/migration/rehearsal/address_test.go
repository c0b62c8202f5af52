package rehearsal

import (
	"net"
	"os"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

// reportWith returns a report on one static voter at an address, and one broker that advertises some hosts.
func reportWith(voterAddr string, brokerHosts ...string) *Report {
	broker := &records.RegisterBroker{BrokerID: 101, IncarnationID: records.UUID{1}}
	for _, host := range brokerHosts {
		broker.EndPoints = append(broker.EndPoints, records.Endpoint{Host: host, Port: 9092})
	}
	edit := new(image.Image).Edit()
	edit.Replay(broker, 0)

	voter := client.Member{ID: 1, Votes: true, Endpoints: []string{"CONTROLLER://" + voterAddr}}
	return &Report{image: edit.Image(), quorum: &client.Quorum{Members: []client.Member{voter}}}
}

func TestLoopbackIsRefusedOnlyIfItCutsABrokerOff(t *testing.T) {
	const elsewhere = "203.0.113.77" // Nothing connects to it.
	machine, _ := os.Hostname()
	for _, test := range []struct {
		listen, advertise string
		brokerHosts       []string
		ready             bool
	}{
		{":9093", "localhost:9093", []string{elsewhere}, false},
		{":9093", "[::1]:9093", []string{"localhost", elsewhere}, false},
		{"", "", []string{elsewhere}, false}, // without a file
		{"", "", []string{"localhost"}, true},
		{":9093", "localhost:9093", []string{"127.0.0.1"}, true},
		{":9093", "localhost:9093", []string{machine}, true},
		{"127.0.0.1:9093", "", []string{elsewhere}, true},         // a public address in front of one machine
		{":9093", "203.0.113.1:9093", []string{elsewhere}, false}, // Apache's controller still runs with the old file
	} {
		r := reportWith("localhost:9093", test.brokerHosts...)
		if test.listen != "" {
			r.settings = Accepted(config.Settings{Listener: config.Listener{Addr: test.listen, Advertise: test.advertise}})
		}
		r.checkLoopback()
		if r.Ready() != test.ready {
			t.Errorf("%+v: the problems are %q", test, r.Problems)
		}
	}

	corrected := reportWith("203.0.113.1:9093", elsewhere)
	corrected.checkLoopback()
	if !corrected.Ready() {
		t.Errorf("after the restart with a real address, the problems are %q", corrected.Problems)
	}
}

func TestAddressOfTheOnlyVoterMustAnswer(t *testing.T) {
	open, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()

	for addr, ready := range map[string]bool{open.Addr().String(): true, harness.FreeAddr(t): false} {
		r := reportWith(addr, "localhost")
		r.checkOnlyVoter(t.Context())
		if r.Ready() != ready {
			t.Errorf("%s: want ready: %t, got the problems %q", addr, ready, r.Problems)
		}
	}
}

func TestFencedBrokerStopsTheCheckButNoTakeOver(t *testing.T) {
	for _, takeOver := range []bool{false, true} {
		r := reportWith("localhost:9093", "203.0.113.77")
		edit := r.image.Edit()
		edit.Replay(&records.BrokerRegistrationChange{BrokerID: 101, Fenced: 1}, 1)
		r.image = edit.Image()
		r.settings = Accepted(config.Settings{TakeOver: takeOver, Listener: config.Listener{Addr: ":9093", Advertise: "localhost:9093"}})

		r.checkLoopback()
		if r.Ready() != takeOver || len(r.Problems)+len(r.Notes) != 1 {
			t.Errorf("in a take-over (%t), the problems are %q, and the notes %q", takeOver, r.Problems, r.Notes)
		}
	}
}
