package quorum

import (
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestClientsStayOnTheirListener has three controllers that recognize each other by certificate.
// A second listener is for clients with a password. A client that knows one node finds the leader.
func TestClientsStayOnTheirListener(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca := harness.NewCA(t)
	q := harness.StartSecureQuorum(t, ca, append([]string{
		"controller.listener.names=CONTROLLER,ADMIN",
		"listeners=ADMIN://127.0.0.1:0",
		"listener.security.protocol.map=CONTROLLER:SSL,ADMIN:SASL_SSL",
		"listener.name.admin.sasl.enabled.mechanisms=PLAIN",
		"listener.name.admin.plain.sasl.jaas.config=" + plainLogin + `user_admin="admin-secret";`,
	}, withAuthorizer...)...)
	var addrs []string
	harness.Eventually(t, stepTimeout, "three endpoints for ADMIN", func() (err error) {
		addrs, err = q.Endpoints(t.Context(), "ADMIN")
		return err
	})
	for _, addr := range addrs {
		c, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DialTLSConfig(ca.Client(t, "")), kgo.RequestRetries(5),
			kgo.SASL(plain.Auth{User: "admin", Pass: "admin-secret"}.AsMechanism()))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_, err = kadm.NewClient(c).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
			{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "alice-secret"},
		})
		if err != nil {
			t.Errorf("a change through %s: %v", addr, err)
		}
	}
	web := http.Client{Transport: &http.Transport{TLSClientConfig: ca.Client(t, ""), DisableKeepAlives: true}}
	for password, want := range map[string]int{"": 401, "wrong": 401, "admin-secret": 200} {
		req, err := http.NewRequestWithContext(t.Context(), "GET", "https://"+addrs[0]+"/get_metadata", nil)
		if err != nil {
			t.Fatal(err)
		}
		if password != "" {
			req.SetBasicAuth("admin", password)
		}
		resp, err := web.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("HTTP with the password %q: status %d, want %d", password, resp.StatusCode, want)
		}
	}
	// On this listener, the certificate of a controller is no login.
	conn, err := harness.Login{TLS: ca.Client(t, "controller")}.Connect(t.Context(), addrs[0], "no-login")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if resp, err := conn.Request(kmsg.NewPtrMetadataRequest()); err == nil {
		t.Errorf("a response without a login: %+v", resp)
	}
}
