package quorum

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// askAs sends an HTTP request with a user and a password, like USER:PASSWORD. It returns the status
// and the body.
func askAs(config *tls.Config, user, method, url, body string) (string, error) {
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	if name, password, ok := strings.Cut(user, ":"); ok {
		r.SetBasicAuth(name, password)
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: config}
	client := http.Client{Timeout: stepTimeout, Transport: transport}
	resp, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, text), err
}

// TestHTTPTakesTheUsersOfTheCluster changes the cluster through each node. All but the leader
// forward the request, with the user's principal.
func TestHTTPTakesTheUsersOfTheCluster(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca := harness.NewCA(t)
	q := harness.StartSASLQuorum(t, ca, plainUsers...)
	anyone := ca.Client(t, "") // no certificate
	admin := client(t, q, anyone, plain.Auth{User: "admin", Pass: "admin-secret"}.AsMechanism())
	_, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
		{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "alice-secret"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, y := range q.Nodes {
		body := fmt.Sprintf(`{"brokerId": %d, "brokerHost": "127.0.0.1", "brokerPort": 9092}`, 101+i)
		for user, want := range map[string]string{
			"": "401", "alice:wrong": "401", "alice:alice-secret": "403", "admin:admin-secret": "200",
		} {
			harness.Eventually(t, stepTimeout, fmt.Sprintf("%q gets %s from node %d", user, want, i+1), func() error {
				got, err := askAs(anyone, user, "POST", "https://"+y.Addr+"/register_broker", body)
				if err == nil && !strings.HasPrefix(got, want) {
					err = fmt.Errorf("%s", got)
				}
				return err
			})
		}
		if got, err := askAs(anyone, "", "GET", "https://"+y.Addr+"/livez", ""); err != nil || got != "200 ok\n" {
			t.Errorf("/livez: %s, %v", got, err)
		}
	}
}

// TestProbesNeedNoCertificate uses the separate address of a node that demands certificates.
func TestProbesNeedNoCertificate(t *testing.T) {
	t.Parallel()
	ca := harness.NewCA(t)
	y := ca.Yakt(t, "controller", withAuthorizer...)
	health := harness.FreeAddr(t)
	y.Args = append(y.Args, "--health", health)
	y.Start(t)
	if got := harness.BannerField(y.Process().Output().String(), "health"); got != health {
		t.Errorf("the banner shows %q, not %s", got, health)
	}
	for path, want := range map[string]string{
		"/livez": "200", "/readyz": "200", "/metrics": "200", "/get_metadata": "404", "/debug/pprof/": "404",
	} {
		if got, err := askAs(nil, "", "GET", "http://"+health+path, ""); err != nil || !strings.HasPrefix(got, want) {
			t.Errorf("%s: %.200s, %v", path, got, err)
		}
	}
	if got, err := askAs(ca.Client(t, ""), "", "GET", "https://"+y.Addr+"/livez", ""); err == nil {
		t.Errorf("a client without a certificate got %s", got)
	}
	y.Stop(t)
}
