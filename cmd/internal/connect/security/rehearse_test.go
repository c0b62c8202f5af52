package security_test

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/security"
	"yakt/integration/harness"
)

// startVoter answers ApiVersions on each connection, with TLS unless config is nil.
func startVoter(t *testing.T, config *tls.Config) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			if config != nil {
				conn = tls.Server(conn, config)
			}
			request := make([]byte, 1<<16)
			if _, err := conn.Read(request); err == nil && request[0] == 0 {
				conn.Write([]byte{0, 0, 0, 10, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0})
			}
			conn.Close()
		}
	}()
	return l.Addr().String()
}

func TestRehearsalNamesTheLineThatMendsAConnection(t *testing.T) {
	ca := harness.NewCA(t)
	node := cmdtest.Security(t, strings.Join(append(ca.Stores(t, "c1"),
		"listener.security.protocol.map=CONTROLLER:SSL", "ssl.client.auth=required",
		"ssl.principal.mapping.rules=RULE:^CN=([^,]+),.*$/$1/",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:c1;User:c2"), "\n"))
	if err := node.Rehearse(t.Context(), startVoter(t, ca.Client(t, "c2"))); err != nil {
		t.Errorf("a super user: %v", err)
	}
	outdated := ca.Client(t, "c2")
	outdated.MinVersion, outdated.MaxVersion = tls.VersionTLS10, tls.VersionTLS11
	for want, addr := range map[string]string{
		"User:c3 is not a controller; if it should be one, add it to super.users": startVoter(t, ca.Client(t, "c3")),

		"add its CA to the store in ssl.truststore.location":       startVoter(t, harness.NewCA(t).Client(t, "c2")),
		"replace the certificate in its ssl.keystore.location":     startVoter(t, ca.Expired(t, "c2")),
		"correct CONTROLLER:SSL in listener.security.protocol.map": startVoter(t, nil),
		"ssl.enabled.protocols":                                    startVoter(t, outdated),
		"start that controller":                                    harness.FreeAddr(t),
	} {
		if err := node.Rehearse(t.Context(), addr); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestPlainWithoutTLSGetsAWarningUnlessItIsRefused(t *testing.T) {
	const file = "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n" +
		"listener.name.controller.plain.sasl.jaas.config=" +
		`org.apache.kafka.common.security.plain.PlainLoginModule required user_k="p";` + "\n"
	for line, want := range map[string]int{
		"": 1, "yakt.allow.cleartext.passwords=true": 1, "yakt.allow.cleartext.passwords=false": 0,
	} {
		risks := cmdtest.Security(t, file+line).Risks(func(*security.Listener) bool { return false })
		if len(risks) != want || want == 1 && !strings.Contains(risks[0].Warning, "PLAIN without TLS") {
			t.Errorf("%q: %v", line, risks)
		}
	}
}
