package node_test

import (
	"bytes"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestHealthAddressIsForNodesWithClientCertificates(t *testing.T) {
	t.Parallel()
	secure := cmdtest.SecureFile(t, harness.NewCA(t))
	at := func(port int) net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: port} }
	for _, test := range []struct {
		file string
		args []string
		port int
		want string
	}{
		{"", nil, 5010, ""},
		{secure, nil, 5010, "127.0.0.1:15010"},
		{secure, nil, 60000, "127.0.0.1:50000"},
		{secure + "ssl.client.auth=requested", nil, 5010, ""},
		{secure, []string{"--http", "off"}, 5010, ""},
		{secure, []string{"--health", "off"}, 5010, ""},
		{secure + "yakt.health.address=0.0.0.0:8080", nil, 5010, "0.0.0.0:8080"},
		{"yakt.health.address=0.0.0.0:8080", []string{"--health", ":8081"}, 5010, ":8081"},
	} {
		s := cmdtest.Settings(t, test.file, test.args...)
		if got := node.HealthAddr(s, cmdtest.Security(t, test.file), at(test.port)); got != test.want {
			t.Errorf("%.30q %q: %q, want %q", test.file, test.args, got, test.want)
		}
	}
	_, err := cmdtest.ParseSettings(t, "yakt.health.address=8080")
	cmdtest.CheckRefused(t, err, "yakt.health.address", "not HOST:PORT")
	_, err = cmdtest.ParseSettings(t, "yakt.helth.address=off")
	cmdtest.CheckRefused(t, err, "yakt.helth.address: no such key")
}

func TestOnlyAnAddressThatWasAskedForHasTheMetrics(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	file := cmdtest.SecureFile(t, harness.NewCA(t))
	for _, test := range []struct {
		args   []string
		status int
	}{
		{nil, http.StatusForbidden},
		{[]string{"--health", "127.0.0.1:0"}, http.StatusOK},
		{[]string{"--health", "127.0.0.1:0", "--health-probes-only"}, http.StatusForbidden},
	} {
		// The default address follows from the node's port, and another process may have it.
		var health string
		for attempt := 0; health == "" && attempt < 5; attempt++ {
			s := cmdtest.Settings(t, file, append(test.args, "-d", t.TempDir(), "-a", "127.0.0.1:0")...)
			n, err := node.Start(t.Context(), s, node.Options{Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = n.Close() })
			health = n.HealthAddr()
		}

		for path, status := range map[string]int{"/livez": http.StatusOK, "/metrics": test.status} {
			if err := answers("GET", "http://"+health+path, status, ""); err != nil {
				t.Errorf("with %q: %v", test.args, err)
			}
		}
	}
}

// TestOnlyTheDefaultHealthAddressIsOptional has another process on the port.
func TestOnlyTheDefaultHealthAddressIsOptional(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := taken.Addr().(*net.TCPAddr).Port
	at := &net.TCPAddr{Port: port - node.HealthPortOffset}
	if at.Port <= 0 {
		at.Port = port + node.HealthPortOffset
	}
	var log bytes.Buffer
	file := cmdtest.SecureFile(t, harness.NewCA(t))
	s, secure := cmdtest.Settings(t, file), cmdtest.Security(t, file)
	l, err := node.ListenHealth(s, secure, at, slog.New(slog.NewTextHandler(&log, nil)))
	if l != nil || err != nil || !strings.Contains(log.String(), "no address for health checks") {
		t.Errorf("%v, %v, %s", l, err, log.String())
	}
	s.Health = taken.Addr().String()
	_, err = node.ListenHealth(s, secure, at, slog.New(slog.DiscardHandler))
	cmdtest.CheckRefused(t, err, "--health (yakt.health.address)", "choose another address")
}
