package rehearsal

import (
	"net"
	"strings"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/integration/harness/fakelogs"
	"yakt/records"
)

func TestCheckSaysIfAnElectionCouldWaitForAccess(t *testing.T) {
	listen := func() (net.Listener, records.Endpoint) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { listener.Close() })
		return listener, records.Endpoint{Name: "A", Host: "127.0.0.1", Port: uint16(listener.Addr().(*net.TCPAddr).Port)}
	}
	serve := func() records.Endpoint {
		listener, endpoint := listen()
		go fakelogs.Serve(0)(t.Context(), listener, func() {})
		return endpoint
	}
	first, open := serve(), serve()
	withSASL := open
	withSASL.SecurityProtocol = 2 // SASL_PLAINTEXT
	listener, hangsUp := listen()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			conn.Close()
		}
	}()

	same, both := func(*config.Settings) {}, []int32{1, 2}
	for name, tc := range map[string]struct {
		second   records.Endpoint
		replicas []int32
		change   func(*config.Settings)
		says     bool
	}{
		"both answer":       {open, both, same, false},
		"a login is needed": {withSASL, both, same, true},
		"connections fail":  {hangsUp, both, same, true},
		"one replica":       {withSASL, []int32{2}, same, false},
		"unclean elections": {withSASL, both, func(s *config.Settings) { s.UncleanElection = true }, false},
		"recovery is off":   {withSASL, both, func(s *config.Settings) { s.UncleanRecovery = false }, false},
	} {
		edit := new(image.Image).Edit()
		for offset, record := range []records.Record{
			&records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{1}, EndPoints: []records.Endpoint{first}},
			&records.RegisterBroker{BrokerID: 2, IncarnationID: records.UUID{2}, EndPoints: []records.Endpoint{tc.second}},
			&records.Topic{Name: "orders", TopicID: records.UUID{1}},
			&records.Partition{TopicID: records.UUID{1}, Replicas: tc.replicas},
		} {
			edit.Replay(record, int64(offset))
		}
		settings := config.Default()
		tc.change(&settings)

		r := &Report{quorum: new(client.Quorum), image: edit.Image(), settings: Accepted(settings)}
		r.CheckLogAccess(t.Context())
		notes := strings.Join(r.Notes, " ")
		hasBothRemedies := strings.Contains(notes, "Connect the controllers") && strings.Contains(notes, "recovery.enable=false")
		if hasBothRemedies != tc.says || (notes != "") != tc.says || !r.Ready() {
			t.Errorf("%s: got the notes %q", name, notes)
		}
	}
}
