package node_test

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
	"yakt/wire"
	"yakt/wire/sasl"
)

// scramSettings returns the settings of a node with SCRAM that other controllers can join.
func scramSettings(t *testing.T, args ...string) config.Settings {
	t.Helper()
	return cmdtest.Settings(t, `listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN
sasl.mechanism.controller.protocol=PLAIN
listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
  required username="controller" password="among-us" user_controller="among-us";
`, append(args, "-d", t.TempDir())...)
}

// logInAsStranger tries a login with an unknown name, in the way of `yakt quorum`.
func logInAsStranger(t *testing.T, addr string) error {
	t.Helper()
	login, err := sasl.ParseLogin(sasl.ScramSHA512,
		`org.apache.kafka.common.security.scram.ScramLoginModule required username="nobody" password="x";`)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, wire.LoginMagic); err != nil {
		t.Fatal(err)
	}
	return wire.LogIn(t.Context(), conn, "stranger", login)
}

// TestLoginBeforeTheLogIsOpen has a node that waits to join a quorum. It knows no users yet, so it
// closes the connection without a refusal.
func TestLoginBeforeTheLogIsOpen(t *testing.T) {
	t.Parallel()
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l
	}
	l, silent := listen(), listen()
	s := scramSettings(t, "-i", "2", "-e", "1/"+silent.Addr().String())
	ended := make(chan error, 1)
	go func() {
		_, err := node.Start(t.Context(), s, node.Options{Port: l})
		ended <- err
	}()
	t.Cleanup(func() {
		if <-ended == nil {
			t.Error("the node has started without a quorum")
		}
	})
	if err := logInAsStranger(t, l.Addr().String()); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want a closed connection", err)
	}
}

func TestRunningNodeRefusesStrangers(t *testing.T) {
	t.Parallel()
	_, addr := cmdtest.RunNode(t, scramSettings(t))
	if err := logInAsStranger(t, addr); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("got %v, want a refusal", err)
	}
}
