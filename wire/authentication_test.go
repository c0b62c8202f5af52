package wire

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"yakt/wire/sasl"
)

// startLogins serves a port on which alice and bob log in with PLAIN. from receives the callers.
func startLogins(t *testing.T, session time.Duration) (addr string, from chan Caller) {
	t.Helper()
	l := listen(t)
	return l.Addr().String(), startLoginsOn(t, l, session)
}

func startLoginsOn(t *testing.T, l net.Listener, session time.Duration) (from chan Caller) {
	t.Helper()
	logins, err := sasl.New(sasl.Config{
		Mechanisms: []string{sasl.Plain},
		Passwords:  map[string]string{"alice": "secret", "bob": "secret"},
		MaxSession: session,
	})
	if err != nil {
		t.Fatal(err)
	}
	h := emptyResponses()
	answer := h.handle
	from = make(chan Caller, 100)
	h.handle = func(ctx context.Context, caller Caller, req kmsg.Request) (kmsg.Response, error) {
		select {
		case from <- caller:
		default:
		}
		return answer(ctx, caller, req)
	}
	m := NewMux(l, MuxConfig{SASL: logins})
	s := NewServer(Config{Handler: h})
	served := make(chan error)
	go func() { served <- s.Serve(m.Kafka()) }()
	t.Cleanup(func() {
		shutdown(t, s)
		if err := errors.Join(<-served, m.Close()); err != nil {
			t.Error(err)
		}
	})
	return from
}

func loginOf(t *testing.T, user string) sasl.Login {
	t.Helper()
	login, err := sasl.ParseLogin(sasl.Plain, "org.apache.kafka.common.security.plain.PlainLoginModule "+
		`required username="`+user+`" password="secret";`)
	if err != nil {
		t.Fatal(err)
	}
	return login
}

func TestClientsLogIn(t *testing.T) {
	addr, from := startLogins(t, 0)
	for password, want := range map[string]error{"secret": nil, "wrong": kerr.SaslAuthenticationFailed} {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RequestRetries(0),
			kgo.SASL(plain.Auth{User: "alice", Pass: password}.AsMechanism()))
		if err != nil {
			t.Fatal(err)
		}
		_, err = kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
		client.Close()
		if !errors.Is(err, want) {
			t.Errorf("password %s: %v", password, err)
		}
	}
	principals := map[string]bool{}
	for len(from) > 0 {
		principals[(<-from).Principal] = true
	}
	if !principals["User:alice"] || len(principals) > 2 { // ApiVersions comes before the login
		t.Errorf("callers %v", principals)
	}
}

func TestRequestsWithoutLoginCloseTheConnection(t *testing.T) {
	addr, from := startLogins(t, 0)
	nc := dial(t, addr)
	send(t, nc, request(kmsg.NewPtrMetadataRequest(), 9, 1))
	expectClosed(t, nc)
	if len(from) > 0 {
		t.Error("the handler got a request")
	}
}

func TestRefusedLoginsHaveAReason(t *testing.T) {
	addr, _ := startLogins(t, 0)
	ask := func(nc net.Conn, req kmsg.Request) kmsg.Response {
		t.Helper()
		resp, err := Ask(t.Context(), nc, "test", req)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Version, hello.Mechanism = 1, "GSSAPI"
	nc := dial(t, addr)
	answer := ask(nc, hello).(*kmsg.SASLHandshakeResponse)
	if answer.ErrorCode != kerr.UnsupportedSaslMechanism.Code ||
		!slices.Equal(answer.SupportedMechanisms, []string{sasl.Plain}) {
		t.Errorf("GSSAPI: %+v", answer)
	}
	expectClosed(t, nc)
	nc = dial(t, addr)
	early := ask(nc, kmsg.NewPtrSASLAuthenticateRequest()).(*kmsg.SASLAuthenticateResponse)
	if early.ErrorCode != kerr.IllegalSaslState.Code {
		t.Errorf("without a handshake: %+v", early)
	}
	expectClosed(t, nc)
}

// TestSessionsEnd logs in again as another user and as the same one, and then lets the session end.
func TestSessionsEnd(t *testing.T) { synctest.Test(t, sessionsEnd) }

func sessionsEnd(t *testing.T) {
	const session = time.Minute
	l := newHosts()
	from := startLoginsOn(t, l, session)
	nc := l.dial("127.0.0.1")
	defer nc.Close()
	alice := loginOf(t, "alice")
	for range 2 {
		if err := LogIn(t.Context(), nc, "test", alice); err != nil {
			t.Fatal(err)
		}
		if _, err := Ask(t.Context(), nc, "test", fetchRequest()); err != nil {
			t.Fatal(err)
		}
		if caller := <-from; caller.Principal != "User:alice" {
			t.Errorf("%+v", caller)
		}
	}
	other := l.dial("127.0.0.1")
	defer other.Close()
	if err := LogIn(t.Context(), other, "test", alice); err != nil {
		t.Fatal(err)
	}
	if err := LogIn(t.Context(), other, "test", loginOf(t, "bob")); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("another principal on the same connection: %v", err)
	}
	expectClosed(t, other)

	time.Sleep(session / 2) // virtual
	if _, err := Ask(t.Context(), nc, "test", fetchRequest()); err != nil {
		t.Errorf("during the session: %v", err)
	}
	time.Sleep(session) // virtual
	if _, err := Ask(t.Context(), nc, "test", fetchRequest()); err == nil {
		t.Error("the session does not end")
	}
}

// TestOtherProtocolsFollowALogin logs in before the first bytes of raft, as controllers and tools
// do.
func TestOtherProtocolsFollowALogin(t *testing.T) {
	logins, err := sasl.New(sasl.Config{
		Mechanisms: []string{sasl.Plain}, Passwords: map[string]string{"alice": "secret"},
	})
	if err != nil {
		t.Fatal(err)
	}
	l := listen(t)
	m := NewMux(l, MuxConfig{Name: "SECURE", SASL: logins, Controller: func(p Peer) bool { return p.Login != nil }})
	defer m.Close()
	nc := dial(t, l.Addr().String())
	defer nc.Close()
	send(t, nc, []byte(LoginMagic))
	if err := LogIn(t.Context(), nc, "test", loginOf(t, "alice")); err != nil {
		t.Fatal(err)
	}
	send(t, nc, []byte(raftMagic))
	got, err := m.Raft().Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer got.Close()
	if p := PeerOf(got); p.Principal() != "User:alice" || !p.Controller || p.Listener != "SECURE" {
		t.Errorf("%+v", p)
	}
}

// TestKafkaFollowsALogin logs in before the first bytes of Kafka's protocol, as controllers do.
func TestKafkaFollowsALogin(t *testing.T) {
	addr, _ := startLogins(t, 0)
	nc := dial(t, addr)
	defer nc.Close()
	send(t, nc, []byte(LoginMagic))
	for range 2 { // the second one renews the session
		if err := LogIn(t.Context(), nc, "test", loginOf(t, "alice")); err != nil {
			t.Fatal(err)
		}
	}

	s := NewServer(Config{Handler: emptyResponses()})
	defer shutdown(t, s)
	client, server := net.Pipe()
	defer client.Close()
	c := newConn(s, &muxConn{Conn: server, peer: Peer{Login: &sasl.Identity{Principal: "User:alice", Token: true}}})
	defer c.releaseSlot()
	defer c.closeWith(errShutdown)
	if c.caller.Principal != "User:alice" || !c.caller.Token {
		t.Errorf("a client with a delegation token is %+v", c.caller)
	}
}

// TestRefusedLoginsAreLogged guesses a password, within Kafka's protocol and before it.
func TestRefusedLoginsAreLogged(t *testing.T) {
	logins, err := sasl.New(sasl.Config{
		Mechanisms: []string{sasl.Plain}, Passwords: map[string]string{"alice": "another"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, first := range []string{"", LoginMagic} {
		var log logBuffer
		l := listen(t)
		m := NewMux(l, MuxConfig{SASL: logins, Logger: log.logger()})
		s := NewServer(Config{Handler: emptyResponses(), Logger: log.logger()})
		served := make(chan error)
		go func() { served <- s.Serve(m.Kafka()) }()
		nc := dial(t, l.Addr().String())
		send(t, nc, []byte(first))
		if err := LogIn(t.Context(), nc, "test", loginOf(t, "alice")); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("after %q: %v", first, err)
		}
		expectClosed(t, nc)
		expectLine(t, &log, "authentication failed")
		shutdown(t, s)
		if err := errors.Join(<-served, m.Close()); err != nil {
			t.Error(err)
		}
	}
}

// TestHTTPConnectionsOutliveNoSession logs in before the first bytes of HTTP. Only controllers may,
// because nothing would end such a session.
func TestHTTPConnectionsOutliveNoSession(t *testing.T) {
	addr, _ := startLogins(t, time.Hour)
	nc := dial(t, addr)
	send(t, nc, []byte(LoginMagic))
	if err := LogIn(t.Context(), nc, "test", loginOf(t, "alice")); err != nil {
		t.Fatal(err)
	}
	send(t, nc, []byte("GET /get_metadata HTTP/1.1\r\n"))
	expectClosed(t, nc)
}

func TestPasswordsNeedEncryption(t *testing.T) {
	logins, err := sasl.New(sasl.Config{
		Mechanisms: []string{sasl.Plain}, Passwords: map[string]string{"alice": "secret"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		ip        string
		encrypted bool
		allowed   bool
		want      int
	}{
		{"127.0.0.1", false, false, 1},
		{"::1", false, false, 1},
		{"10.0.0.1", false, false, 0},
		{"10.0.0.1", true, false, 1},
		{"10.0.0.1", false, true, 1},
	} {
		m := &Mux{config: MuxConfig{SASL: logins, Cleartext: test.allowed}}
		peer := m.newPeer(&net.TCPAddr{IP: net.ParseIP(test.ip)})
		peer.Encrypted = test.encrypted
		if got := newSession(peer).mechanisms(); len(got) != test.want {
			t.Errorf("%+v: %v", test, got)
		}
	}
}

func fetchRequest() kmsg.Request {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 17
	return req
}
