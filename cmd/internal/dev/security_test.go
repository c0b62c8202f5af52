package dev

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestOpenListenerNeedsAuthenticationOrConsent(t *testing.T) {
	for name, test := range map[string]struct {
		listen          string
		security        Security
		insecure, opens bool
	}{
		"all interfaces":     {listen: "0.0.0.0:1"},
		"those of IPv6":      {listen: "[::]:1"},
		"one interface":      {listen: "192.0.2.1:1"},
		"only encryption":    {listen: "0.0.0.0:1", security: Security{TLS: ServerTLS}},
		"loopback":           {listen: "127.0.0.1:1", opens: true},
		"users":              {listen: "0.0.0.0:1", security: Security{User: NodeUser}, opens: true},
		"certificates":       {listen: "0.0.0.0:1", security: Security{TLS: MutualTLS}, opens: true},
		"explicitly without": {listen: "0.0.0.0:1", insecure: true, opens: true},
	} {
		// The forbidden property ends each start that gets past the check, before anything listens.
		options := Options{Dir: t.TempDir(), Listen: netip.MustParseAddrPort(test.listen), Security: test.security,
			Properties: map[string]string{"listener.name.external.ssl.client.auth": "none"}}
		want := "--insecure if the cluster is to be open"
		if test.opens {
			want = "demands the same login as the others"
		}
		if err := (Cluster{Options: options, Insecure: test.insecure}).Run(t.Context(), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestEachBrokerAdvertisesItsOwnAddress(t *testing.T) {
	bound := []string{"0.0.0.0:7000", "0.0.0.0:7001"}
	for text, want := range map[string]string{
		"host.docker.internal": "host.docker.internal:7000 host.docker.internal:7001",
		"my_host:9000":         "my_host:9000 my_host:9001",
		"2001:db8::1":          "[2001:db8::1]:7000 [2001:db8::1]:7001",
		"[2001:db8::1]:9000":   "[2001:db8::1]:9000 [2001:db8::1]:9001",

		"0.0.0.0": "", "[::]:9000": "", ":9000": "", "a:0": "", "a:65535": "", "a,b": "", "a:1,b:2": "", "tcp://a": "", "josé": "", "fe80::1%eth0": "",
	} {
		bs := someBrokers(t, "4.4", Options{Brokers: 2})
		bs.external.bound = bound
		advertised, err := ParseAdvertised(text)
		if err == nil {
			err = bs.Advertise(advertised.addrsFor(bound))
		}
		if got := strings.Join(bs.external.advertised, " "); got != want || (err == nil) != (want != "") {
			t.Errorf("%s: got %q and %v, want %q", text, got, err, want)
		}
	}

	bs := someBrokers(t, "4.4", Options{Brokers: 2})
	bs.external.bound = bound
	if bs.Advertise([]string{"a:1", "a:1"}) == nil {
		t.Error("two brokers may advertise one address")
	}
}

func TestRefusedUserShowsNoPassword(t *testing.T) {
	for _, text := range []string{
		"hush", "hush=", "=hush", "a;User:b=hush", "josé=hush", NodeUser + "=hush", "a=hush ", "a=hush\nx=y", "a=hush\xff", "a=" + strings.Repeat("hush", 64),
	} {
		if _, err := ParseUser(text); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %v", text, err)
		}
	}
	if got, err := ParseUser(`a.b@c=x="y" \é`); err != nil || got != (User{"a.b@c", `x="y" \é`}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestNoPasswordCrossesANetworkInTheClear(t *testing.T) {
	listen := netip.MustParseAddrPort("0.0.0.0:1")
	for name, test := range map[string]struct {
		listen      netip.AddrPort
		tls         TLSMode
		allowsPlain bool
	}{
		"only loopback":        {allowsPlain: true},
		"external with TLS":    {listen, ServerTLS, true},
		"external without TLS": {listen, NoTLS, false},
	} {
		bs := someBrokers(t, "4.4", Options{Brokers: 1, Dir: t.TempDir(), Listen: test.listen, Users: []User{{"alice", "hush"}},
			Security: Security{User: NodeUser, Password: "x", TLS: test.tls}})
		bs.external = externalAddrs{bound: []string{"a:1"}, advertised: []string{"a:1"}}
		_, err := bs.options.Security.PrepareControllers(bs.options.Dir)
		if err := errors.Join(err, bs.writeClientFiles()); err != nil {
			t.Fatal(err)
		}
		file, _ := os.ReadFile(filepath.Join(bs.options.Dir, librdkafkaFile))
		sends := strings.Contains(string(file), "sasl.mechanism=PLAIN")
		accepts := strings.Contains(fmt.Sprint(bs.properties(bs.brokers[0])), "hush")
		if sends != test.allowsPlain || accepts != test.allowsPlain {
			t.Errorf("%s: the client sends PLAIN: %v; the broker accepts it: %v", name, sends, accepts)
		}
	}
}

func TestEachAuthorizerAdmitsTheNodes(t *testing.T) {
	own := map[string]string{authorizerKey: "Standard", superUsersKey: "User:root"}
	for want, got := range map[string]map[string]string{
		"":                     Security{User: "node"}.withAuthorizer(nil),
		"User:alice;User:node": Security{User: "node", SuperUsers: []string{"node", "alice"}}.withAuthorizer(nil),
		"User:node;User:root":  Security{User: "node"}.withAuthorizer(own),
		"User:root":            Security{TLS: ServerTLS}.withAuthorizer(own), // The nodes are as anonymous as any client.
		"User:CN=broker;User:CN=controller;User:root": Security{TLS: MutualTLS}.withAuthorizer(own),
	} {
		if got[superUsersKey] != want {
			t.Errorf("the super users are %q, want %q", got[superUsersKey], want)
		}
	}
}

func TestCAOfAnEarlierStartAcceptsTheBrokersAtANewHost(t *testing.T) {
	dir, security := t.TempDir(), Security{TLS: MutualTLS}
	start := func(host string) (ca []byte, broker *x509.Certificate) {
		if _, err := security.PrepareControllers(dir); err != nil {
			t.Fatal(err)
		}
		stores, err := security.brokerStores(dir, []string{host})
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode([]byte(stores["ssl.keystore.certificate.chain"]))
		if broker, err = x509.ParseCertificate(block.Bytes); err != nil {
			t.Fatal(err)
		}
		ca, _ = os.ReadFile(tlsPath(dir, caFile))
		return ca, broker
	}
	firstCA, _ := start("old.example")
	_, broker := start("new.example")

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(firstCA)
	for host, isValid := range map[string]bool{"new.example": true, "127.0.0.1": true, "localhost": true, "old.example": false} {
		if _, err := broker.Verify(x509.VerifyOptions{Roots: roots, DNSName: host}); (err == nil) != isValid {
			t.Errorf("%s: %v", host, err)
		}
	}

	files, _ := filepath.Glob(tlsPath(dir, "*"))
	for _, file := range files {
		if info, _ := os.Stat(file); runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
			t.Errorf("%s has the mode %v", file, info.Mode())
		}
	}
}
