package client_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"

	"yakt/integration/harness"
)

// clientWith returns a client with these properties, or without a file.
func clientWith(t *testing.T, properties ...string) *client.Client {
	t.Helper()
	var flags client.Flags
	if len(properties) > 0 {
		flags.CommandConfig = filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(flags.CommandConfig, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c, err := flags.Client()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func runNode(t *testing.T, s config.Settings) string {
	t.Helper()
	s.DataDir = t.TempDir()
	_, addr := cmdtest.RunNode(t, s)
	return addr
}

const scramOfAdmin = "sasl.mechanism=SCRAM-SHA-512\n" +
	`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password=`

func TestGetUsesTLSAndCredentials(t *testing.T) {
	ca := harness.NewCA(t)
	addr := runNode(t, cmdtest.Settings(t, strings.Join(append(ca.Stores(t, "controller"),
		"listener.security.protocol.map=CONTROLLER:SASL_SSL", "sasl.enabled.mechanisms=SCRAM-SHA-512"), "\n"),
		"--add-scram", "SCRAM-SHA-512=[name=admin,password=secret]"))
	stores := strings.Join(ca.Stores(t, "admin"), "\n")
	var got struct{ Offset int64 }
	get := func(properties ...string) error {
		return clientWith(t, properties...).GetJSON(t.Context(), addr, "/get_all_brokers", &got)
	}
	if err := get(stores, "security.protocol=SASL_SSL", scramOfAdmin+`"secret";`); err != nil || got.Offset == 0 {
		t.Errorf("offset %d, %v", got.Offset, err)
	}
	err := get(stores, "security.protocol=SASL_SSL", scramOfAdmin+`"wrong";`)
	cmdtest.CheckRefused(t, err, "refused the credentials in", "client.properties", "Authentication failed")
	if strings.Contains(err.Error(), "curl") {
		t.Errorf("the error has advice for curl: %v", err)
	}
	cmdtest.CheckRefused(t, get(stores, "security.protocol=SSL"), "requires authentication", "--command-config")
	cmdtest.CheckRefused(t, get(), "--command-config", "security.protocol=SSL")
}

func TestGetSaysWhyAServerLacksARoute(t *testing.T) {
	off := config.Default()
	off.HTTP = config.HTTPOff
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	current := runNode(t, config.Default())
	for addr, want := range map[string]string{
		runNode(t, off):                "--http=off",
		current:                        "older YAKt",
		other.Listener.Addr().String(): "not a YAKt controller",
	} {
		_, err := clientWith(t).Get(t.Context(), addr, "/v9/future", nil)
		if !errors.Is(err, client.ErrNoRoute) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	_, err := clientWith(t).Get(t.Context(), current, "/get_topic/none", nil)
	if p := new(client.Problem); !errors.As(err, &p) || p.Name != "UNKNOWN_TOPIC_OR_PARTITION" {
		t.Errorf("an unknown topic: %v", err)
	}
}

func TestClosedConnectionLeavesTheOutcomeOfAChangeOpen(t *testing.T) {
	off := config.Default()
	off.HTTP = config.HTTPOff // The node closes the connection, and answers the probe.
	c := &client.Client{Servers: []string{runNode(t, off)}, Timeout: time.Minute}

	err := c.Change(t.Context(), "POST", "/v9/future", nil, new(struct{}))
	cmdtest.CheckRefused(t, err, "may have been applied", "`yakt events`")

	_, err = c.Get(t.Context(), c.Servers[0], "/v9/future", nil)
	if err == nil || strings.Contains(err.Error(), "may have been applied") {
		t.Errorf("a read: %v", err)
	}
}

func TestFailureOfAProxyIsNotTakenForAWrongServer(t *testing.T) {
	for _, status := range []int{http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "no healthy upstream", status)
		}))
		_, err := clientWith(t).Get(t.Context(), proxy.Listener.Addr().String(), "/v1/status", nil)
		proxy.Close()

		cmdtest.CheckRefused(t, err, "is unavailable", "if it is a proxy")
		if errors.Is(err, client.ErrNoRoute) || client.Refused(err) {
			t.Errorf("status %d: %v", status, err)
		}
	}
}
