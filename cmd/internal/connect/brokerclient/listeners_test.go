package brokerclient_test

import (
	"crypto/tls"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/brokerclient"
	"yakt/integration/harness"
)

// clientOfNode returns the client of a node that has a certificate for "sizer", and the listener's protocol.
func clientOfNode(t *testing.T, ca *harness.CA, protocol, more string) *brokerclient.Client {
	t.Helper()
	file := "listeners=CONTROLLER://127.0.0.1:0\ncontroller.listener.names=CONTROLLER\nlistener.security.protocol.map=CONTROLLER:" +
		protocol + "\n" + strings.Join(ca.Stores(t, "sizer"), "\n") + "\n" + more
	client, err := logDirs(t, file, "")
	if err != nil {
		t.Fatal(err)
	}
	client.UseOwnTLS(cmdtest.Security(t, file))
	return client
}

func TestSSLListenerGetsTheNodesOwnCertificateButNoPassword(t *testing.T) {
	const controllersLogin = "sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.controller.protocol=PLAIN\n" +
		"listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule " +
		`required username="c" password="hush-hush" user_c="hush-hush";` + "\n"
	ca := harness.NewCA(t)
	for protocol, more := range map[string]string{"SSL": "", "SASL_SSL": controllersLogin, "PLAINTEXT": ""} {
		withSASL, without := mockListener{tls: ca.Client(t, "broker")}, mockListener{tls: ca.Client(t, "broker")}
		b := brokerAt(withSASL.start(t, "A", saslSSL), without.start(t, "B", ssl))
		client := clientOfNode(t, ca, protocol, more)
		if _, err := client.AskDisks(t.Context(), b); err != nil {
			t.Errorf("a node with %s: %v", protocol, err)
		}
		if got := without.received(); !strings.Contains(got, "sizer") || strings.Contains(got, "hush") {
			t.Errorf("a node with %s sends %q", protocol, got)
		}

		b.EndPoints = b.EndPoints[:1]
		_, err := client.AskDisks(t.Context(), b)
		cmdtest.CheckRefused(t, err, "no PLAINTEXT or SSL listener")
		if got := withSASL.received(); got != "" {
			t.Errorf("the listener with SASL got %q", got)
		}
	}
}

func TestIgnoredListenerGetsNoConnection(t *testing.T) {
	const ignoring = config.IgnoredListenersKey + "=a,b\n"
	var plain, open mockListener
	secured := mockListener{tls: harness.NewCA(t).Client(t, "broker")}
	b := brokerAt(plain.start(t, "A", plaintext), secured.start(t, "B", ssl), open.start(t, "C", plaintext))
	client, err := logDirs(t, ignoring, "")
	if err != nil {
		t.Fatal(err)
	}
	client.Cluster = clusterOf(b)

	if _, err := client.AskDisks(t.Context(), b); err != nil {
		t.Error(err)
	}
	new(brokerclient.Certificates).Poll(t.Context(), client, time.Now())
	wantRuns(t, client, b, true)
	wantRuns(t, client, brokerAt(b.EndPoints[:2]...), false)
	if got := plain.received() + secured.received(); got != "" {
		t.Errorf("the ignored listeners got %q", got)
	}

	_, err = logDirs(t, ignoring+config.BrokerClientListenerKey+"=B\n", "")
	cmdtest.CheckRefused(t, err, "no query could reach a broker")
}

func TestOwnCertificateReachesNoUnverifiedBroker(t *testing.T) {
	ca := harness.NewCA(t)
	for name, server := range map[string]*tls.Config{"of another CA": harness.NewCA(t).Client(t, "broker"), "with another name": ca.Elsewhere(t)} {
		m := mockListener{tls: server}
		_, err := clientOfNode(t, ca, "SSL", "").AskDisks(t.Context(), brokerAt(m.start(t, "A", ssl)))
		if got := m.received(); got != "connection" || err == nil {
			t.Errorf("a broker %s got %q: %v", name, got, err)
		}
	}
}

func TestQueriesTakeOnlyThePreferredRoute(t *testing.T) {
	ca := harness.NewCA(t)
	secured, open := mockListener{tls: ca.Client(t, "broker")}, mockListener{}
	b := brokerAt(secured.start(t, "A", ssl), open.start(t, "B", plaintext))
	client := clientOfNode(t, ca, "SSL", "")
	if routes := client.Routes(b); !slices.Equal(routes, []brokerclient.Route{"", "A"}) {
		t.Errorf("got the routes %q, want PLAINTEXT first", routes)
	}

	client.Prefer(b.ID, "A")
	if _, err := client.AskDisks(t.Context(), b); err != nil || open.received() != "" {
		t.Errorf("got %v, or the query has taken the other route", err)
	}

	named := clientOfNode(t, ca, "SSL", onInternal)
	cmdtest.CheckRefused(t, named.CanAsk(b), "no listener INTERNAL")
	b.EndPoints[0].Name = "INTERNAL"
	if _, err := named.AskDisks(t.Context(), b); err != nil {
		t.Errorf("the name of an SSL listener needs a file: %v", err)
	}
}

func TestStoresThatOnlyBrokersHaveDoNotKeepANodeFromStarting(t *testing.T) {
	var m mockListener
	client := clientOfNode(t, harness.NewCA(t), "PLAINTEXT", "ssl.keystore.location=/nowhere/broker.pem\n")
	cmdtest.CheckRefused(t, client.CanAsk(brokerAt(m.start(t, "A", ssl))), "/nowhere/broker.pem")
}
