package wire

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/wire/sasl"
)

// restarted is a node whose snapshot has users with the password "secret". Its log deletes them.
type restarted struct {
	sasl.Credentials
	replayed atomic.Bool
	listener *harness.PipeListener
}

func (n *restarted) User(context.Context, string, string) (sasl.Credential, bool, error) {
	if n.replayed.Load() {
		return sasl.Credential{}, false, nil
	}
	c := sasl.Credential{Salt: []byte("salt"), Iterations: 4096}
	salted, _ := pbkdf2.Key(sha256.New, "secret", c.Salt, c.Iterations, sha256.Size)
	key := func(name string) []byte { // RFC 5802
		mac := hmac.New(sha256.New, salted)
		mac.Write([]byte(name))
		return mac.Sum(nil)
	}
	stored := sha256.Sum256(key("Client Key"))
	c.StoredKey, c.ServerKey = stored[:], key("Server Key")
	return c, true, errors.New("not replayed")
}

// startRestarted serves until the test ends. It calls during for each request.
func startRestarted(t *testing.T, during func(*restarted)) *restarted {
	n := &restarted{listener: harness.NewPipeListener()}
	logins, err := sasl.New(sasl.Config{Mechanisms: []string{sasl.ScramSHA256}, Credentials: n})
	if err != nil {
		t.Fatal(err)
	}
	h := emptyResponses()
	h.handle = func(_ context.Context, _ Caller, req kmsg.Request) (kmsg.Response, error) {
		during(n)
		return req.ResponseKind(), nil
	}
	m, s := NewMux(n.listener, MuxConfig{SASL: logins}), NewServer(Config{Handler: h})
	go s.Serve(m.Kafka())
	t.Cleanup(func() {
		shutdown(t, s)
		m.Close()
	})
	return n
}

func (n *restarted) authenticate(t *testing.T, password string) (net.Conn, error) {
	login, err := sasl.ParseLogin(sasl.ScramSHA256, "org.apache.kafka.common.security.scram.ScramLoginModule "+
		`required username="eve" password="`+password+`";`)
	if err != nil {
		t.Fatal(err)
	}
	nc := n.listener.Dial()
	t.Cleanup(func() { nc.Close() })
	return nc, LogIn(t.Context(), nc, "test", login)
}

// TestReplayEndsSessionsOfDeletedUsers replays the log during the second of three requests.
func TestReplayEndsSessionsOfDeletedUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var handled atomic.Int32
		n := startRestarted(t, func(n *restarted) { n.replayed.Store(handled.Add(1) >= 2) })
		busy, busyErr := n.authenticate(t, "secret")
		idle, idleErr := n.authenticate(t, "secret")
		if err := errors.Join(busyErr, idleErr); err != nil {
			t.Fatal(err)
		}
		req := kmsg.NewPtrMetadataRequest()
		req.Version = 9
		for i, nc := range []net.Conn{busy, busy, idle} {
			if _, err := Ask(t.Context(), nc, "test", req); (err == nil) != (i == 0) {
				t.Errorf("request %d: %v", i+1, err)
			}
		}
		if got := handled.Load(); got != 2 {
			t.Errorf("the handler got %d requests, want 2", got)
		}
	})
}

func TestGuessesBeforeTheReplayAreDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startRestarted(t, nil)
		var took time.Duration
		for range 3 {
			start := time.Now()
			if _, err := n.authenticate(t, "guess"); !errors.Is(err, io.EOF) {
				t.Fatalf("got %v, want a closed connection", err)
			}
			took = time.Since(start)
		}
		if took <= refusalDelay {
			t.Errorf("the third guess took only %v", took)
		}
	})
}
