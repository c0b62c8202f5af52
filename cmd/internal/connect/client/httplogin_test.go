package client_test

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/integration/harness"
	"yakt/wire"
)

// runSCRAMNode starts a node without TLS, whose user admin has the password "secret".
func runSCRAMNode(t *testing.T) string {
	t.Helper()
	return runNode(t, cmdtest.Settings(t, "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-512",
		"--add-scram", "SCRAM-SHA-512=[name=admin,password=secret]"))
}

// adminAt returns a client of a server with SASL_PLAINTEXT, unless the further properties say otherwise.
func adminAt(t *testing.T, addr, password string, further ...string) *client.Client {
	t.Helper()
	c := clientWith(t, append([]string{"security.protocol=SASL_PLAINTEXT", scramOfAdmin + `"` + password + `";`}, further...)...)
	c.Servers, c.Timeout = []string{addr}, time.Minute
	return c
}

func listUsers(t *testing.T, c *client.Client) error {
	return c.GetJSON(t.Context(), c.Servers[0], "/v1/users", new(struct{}))
}

func setPassword(t *testing.T, c *client.Client, user string) error {
	return c.ChangeOnce(t.Context(), "PUT", "/v1/users/"+user, map[string]string{"password": "another"}, new(struct{}))
}

func TestForwardedPortCarriesNoSCRAMPassword(t *testing.T) {
	node := runSCRAMNode(t)
	carried := make(chan string, 2)
	proxy := harness.ServeTCP(t, "127.0.0.1:0", func(near net.Conn) {
		var sent strings.Builder
		defer func() { carried <- sent.String() }()
		far, err := net.Dial("tcp", node)
		if err != nil {
			return
		}
		defer far.Close()
		go io.Copy(near, far)
		_, _ = io.Copy(io.MultiWriter(far, &sent), near)
	})

	c := adminAt(t, proxy, "secret")
	if err := errors.Join(listUsers(t, c), setPassword(t, c, "bob")); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if sent := <-carried; strings.Contains(sent, "secret") || strings.Contains(sent, "Authorization") || !strings.Contains(sent, "/v1/users") {
			t.Errorf("the proxy has carried %q", sent)
		}
	}
}

func TestOtherProgramGetsTheSCRAMPasswordOnlyIfItsHostIsVerified(t *testing.T) {
	ca := harness.NewCA(t)
	withTLS := append(ca.Stores(t, "admin"), "security.protocol=SASL_SSL")
	for name, c := range map[string]struct {
		properties []string
		want       bool
	}{
		"without TLS":    {nil, false},
		"with any host":  {append(withTLS[:len(withTLS):len(withTLS)], "ssl.endpoint.identification.algorithm="), false},
		"with this host": {withTLS, true},
	} {
		var gotPassword, gotChange atomic.Bool
		other := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			gotPassword.CompareAndSwap(false, r.Header.Get("Authorization") != "")
			gotChange.CompareAndSwap(false, r.Method != http.MethodGet)
			_, _ = io.WriteString(w, "{}")
		}))
		if c.properties == nil {
			other.Start()
		} else {
			other.TLS = ca.Client(t, "other")
			other.StartTLS()
		}

		admin := adminAt(t, other.Listener.Addr().String(), "secret", c.properties...)
		_ = listUsers(t, admin)
		changeErr := setPassword(t, admin, "admin")
		other.Close()
		if gotPassword.Load() != c.want || gotChange.Load() != c.want || (changeErr == nil) != c.want {
			t.Errorf("%s: it has got the password: %v, and the change: %v, with the error %v", name, gotPassword.Load(), gotChange.Load(), changeErr)
		}
	}
}

func TestFailedSASLBeforeHTTPNamesItsCause(t *testing.T) {
	node := runSCRAMNode(t)
	for want, c := range map[string]*client.Client{
		"refused the credentials in":           adminAt(t, node, "wrong"),
		"enabled mechanisms are SCRAM-SHA-512": adminAt(t, node, "secret", "sasl.mechanism=SCRAM-SHA-256"),
	} {
		err := listUsers(t, c)
		cmdtest.CheckRefused(t, err, want)
		if !client.Refused(err) {
			t.Errorf("a command would retry after %v", err)
		}
	}

	proxy := httptest.NewServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node}))
	defer proxy.Close()
	behindProxy := adminAt(t, proxy.Listener.Addr().String(), "secret")
	cmdtest.CheckRefused(t, listUsers(t, behindProxy), "speaks only HTTP", "SASL_SSL")
	cmdtest.CheckRefused(t, setPassword(t, behindProxy, "bob"), "speaks only HTTP", "SASL_SSL")

	off := cmdtest.Settings(t, "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-512",
		"--add-scram", "SCRAM-SHA-512=[name=admin,password=secret]", "--http=off")
	cmdtest.CheckRefused(t, listUsers(t, adminAt(t, runNode(t, off), "secret")), "--http=off")
}

// A shadow is such a server.
func TestSCRAMClientReadsFromAServerWithoutSASL(t *testing.T) {
	c := adminAt(t, runNode(t, config.Default()), "secret")
	if err := listUsers(t, c); err != nil {
		t.Error(err)
	}
	cmdtest.CheckRefused(t, setPassword(t, c, "bob"), "does not use SASL", "security.protocol=PLAINTEXT")
}

func TestHTTPConnectionDoesNotOutliveItsPassword(t *testing.T) {
	node := runSCRAMNode(t)
	admin := adminAt(t, node, "secret")
	conn, err := net.Dial("tcp", node)
	if err == nil {
		_, err = wire.LogInAtController(t.Context(), conn, "test", *admin.Login)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	responses := bufio.NewReader(conn)
	status := func() int {
		_, _ = io.WriteString(conn, "GET /v1/users HTTP/1.1\r\nHost: localhost\r\n\r\n")
		resp, err := http.ReadResponse(responses, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp.StatusCode
	}
	before := status()
	if err := setPassword(t, admin, "admin"); err != nil {
		t.Fatal(err)
	}
	if after := status(); before != http.StatusOK || after != http.StatusUnauthorized {
		t.Errorf("the status is %d before the change, and %d after it", before, after)
	}
}
