package wire

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/sasl"
)

// TestOnlyFailedLoginsLikeABrokersCountAsSuch asks for a mechanism that the port lacks, with the headers of several
// programs.
func TestOnlyFailedLoginsLikeABrokersCountAsSuch(t *testing.T) {
	logins, err := sasl.New(sasl.Config{Mechanisms: []string{sasl.Plain}, Passwords: map[string]string{"alice": "secret"}})
	if err != nil {
		t.Fatal(err)
	}

	failures := make(chan FailedLogin, 100)
	l := listen(t)
	m := NewMux(l, MuxConfig{SASL: logins, OnFailedLogin: func(failed FailedLogin) { failures <- failed }})
	s := NewServer(Config{Handler: emptyResponses()})
	served := make(chan error)
	go func() { served <- s.Serve(m.Kafka()) }()
	t.Cleanup(func() {
		shutdown(t, s)
		if err := errors.Join(<-served, m.Close()); err != nil {
			t.Error(err)
		}
	})

	nullID := kmsg.NewRequestFormatter()
	for _, test := range []struct {
		program     string
		header      *kmsg.RequestFormatter
		correlation int32
		want        bool
	}{
		{"a broker", nullID, firstReservedCorrelationID, true},
		{"Java's admin client", kmsg.NewRequestFormatter(kmsg.FormatterClientID("")), firstReservedCorrelationID, false},
		{"Java's producer", kmsg.NewRequestFormatter(kmsg.FormatterClientID("producer-1")), firstReservedCorrelationID, false},
		{"another library", nullID, 1, false},
	} {
		hello := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "GSSAPI"}
		nc := dial(t, l.Addr().String())
		send(t, nc, test.header.AppendRequest(nil, hello, test.correlation))
		receive(t, nc)
		expectClosed(t, nc)

		if failed := <-failures; failed.KafkaNode != test.want {
			t.Errorf("%s: got %+v", test.program, failed)
		}
	}
}
