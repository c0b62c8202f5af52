package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/integration/harness"
	"yakt/wire"
	"yakt/wire/sasl"
)

func TestFailedLoginIsNotBlamedOnTheServer(t *testing.T) {
	c := &Client{Servers: []string{"controller.invalid:9093"}}
	for cause, blamesServer := range map[error]bool{
		errors.New("connection refused"): true, kerr.SaslAuthenticationFailed: false, sasl.ErrNoToken: false,
	} {
		err := c.Ask(t.Context(), func(context.Context, string) error { return &net.OpError{Op: "dial", Err: cause} })
		if strings.Contains(err.Error(), "--server") != blamesServer {
			t.Errorf("%v: %v", cause, err)
		}
	}
}

func TestFailedConnectionToTheIssuerIsNotBlamedOnTheServer(t *testing.T) {
	ofIssuer := fmt.Errorf("%w: issuer.invalid: %w", sasl.ErrNoToken, syscall.ECONNREFUSED)
	err := new(Client).explain("controller.invalid:9093", &net.OpError{Op: "dial", Err: ofIssuer})
	if Unanswered(err) || err.Error() != ofIssuer.Error() {
		t.Errorf("got %v, want %v", err, ofIssuer)
	}
}

func TestUnknownHostIsNamed(t *testing.T) {
	err := new(Client).explain("controller.invalid:9093", &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host"}})
	if !Unanswered(err) || !strings.Contains(err.Error(), "cannot resolve the host name in controller.invalid:9093") {
		t.Error(err)
	}
}

// Go's HTTP server, which several proxies use, waits for the end of a line. A request in Kafka's protocol times out there.
func TestProxyThatWaitsForALineIsRecognized(t *testing.T) {
	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	c := &Client{Servers: []string{proxy.Listener.Addr().String()}}

	if err := c.ExplainRequest(c.Servers[0], context.DeadlineExceeded); !errors.As(err, new(symptom)) {
		t.Errorf("a timeout gets no diagnosis: %v", err)
	}
	if err := c.diagnoseServers(t.Context()); !errors.Is(err, wire.ErrHTTPOnly) {
		t.Errorf("got %v, want wire.ErrHTTPOnly", err)
	}
}

func TestDiagnosisKeepsTheErrorUnlessEachServerIsExplained(t *testing.T) {
	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	hangsUp := httptest.NewUnstartedServer(nil)
	hangsUp.Config.ConnState = func(conn net.Conn, _ http.ConnState) { conn.Close() }
	hangsUp.Start()
	defer hangsUp.Close()

	for name, servers := range map[string][]string{
		"one server may fit":         {proxy.Listener.Addr().String(), hangsUp.Listener.Addr().String()},
		"the server has stopped now": {harness.FreeAddr(t)},
	} {
		if err := (&Client{Servers: servers}).diagnoseServers(t.Context()); err != nil {
			t.Errorf("%s: got %v, want no diagnosis", name, err)
		}
	}
}

func TestFileOfLibrdkafkaGetsAWarning(t *testing.T) {
	file := filepath.Join(t.TempDir(), "kcat.conf")
	if err := os.WriteFile(file, []byte("security.protocol=ssl\nssl.ca.location=ca.pem"), 0o600); err != nil {
		t.Fatal(err)
	}
	var warnings strings.Builder
	if err := new(Client).loadCommandConfig(file, nil, &warnings); err != nil || !strings.Contains(warnings.String(), "librdkafka") {
		t.Errorf("got %v and the warnings %q", err, &warnings)
	}
}
