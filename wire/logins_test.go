package wire

import (
	"context"
	"errors"
	"sync/atomic"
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

// noUsers is a source of credentials that has none.
type noUsers struct{}

func (noUsers) User(context.Context, string, string) (sasl.Credential, bool, error) {
	return sasl.Credential{}, false, nil
}

func (noUsers) Token(context.Context, string) (sasl.Token, bool, error) {
	return sasl.Token{}, false, nil
}

func TestOnlyAClientsSCRAMLoginCallsBeforeLogin(t *testing.T) {
	logins, err := sasl.New(sasl.Config{
		Mechanisms: []string{sasl.Plain, sasl.ScramSHA256, sasl.ScramSHA512}, Passwords: map[string]string{"alice": "secret"},
		Credentials: noUsers{},
	})
	if err != nil {
		t.Fatal(err)
	}

	var calls atomic.Int32
	l := listen(t)
	m := NewMux(l, MuxConfig{SASL: logins})
	s := NewServer(Config{Handler: emptyResponses(), BeforeLogin: func(context.Context, string) { calls.Add(1) }})
	served := make(chan error)
	go func() { served <- s.Serve(m.Kafka()) }()
	t.Cleanup(func() {
		shutdown(t, s)
		if err := errors.Join(<-served, m.Close()); err != nil {
			t.Error(err)
		}
	})

	client, kafkaNode := kmsg.NewRequestFormatter(kmsg.FormatterClientID("app")), kmsg.NewRequestFormatter()
	for _, test := range []struct {
		login, prefix, mechanism string
		header                   *kmsg.RequestFormatter
		want                     int32
	}{
		{"a client with SHA-256", "", sasl.ScramSHA256, client, 1},
		{"a client with SHA-512", "", sasl.ScramSHA512, client, 1},
		{"a client with PLAIN", "", sasl.Plain, client, 0},
		{"a broker", "", sasl.ScramSHA512, kafkaNode, 0},
		{"another controller", LoginMagic, sasl.ScramSHA512, client, 0},
	} {
		hello := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: test.mechanism}
		nc := dial(t, l.Addr().String())
		send(t, nc, append([]byte(test.prefix), test.header.AppendRequest(nil, hello, firstReservedCorrelationID)...))
		receive(t, nc)
		nc.Close()

		if got := calls.Swap(0); got != test.want {
			t.Errorf("%s has caused %d calls before the response, want %d", test.login, got, test.want)
		}
	}
}
