package ssl

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// nodeWithRules returns a server with the subject CN=NAME,OU=kafka,O=example.
func nodeWithRules(t *testing.T, name, rules string) *TLS {
	properties := pemNode(t, harness.NewCA(t), name)
	properties["ssl.client.auth"] = "required"
	properties["ssl.principal.mapping.rules"] = rules
	return mustNew(t, properties)
}

func TestOnlySiblingsAreLikeTheOwnCertificate(t *testing.T) {
	const (
		byDomain = `RULE:^CN=[^.]*\.([^,]*),.*$/$1/`
		byPrefix = `RULE:^CN=([a-z]+)-.*$/$1/`
	)
	for _, c := range []struct {
		rules, own, other, unit string
		want                    bool
	}{
		{"DEFAULT", "controller", "controller", "kafka", true},
		{"DEFAULT", "controller-1", "controller-2", "kafka", false},
		{byCommonName, "kafka", "kafka", "shop", false},
		{byPrefix, "kafka-controller-1", "kafka-controller-12", "kafka", true},
		{byPrefix, "kafka-controller-1", "kafka-shop-1", "kafka", false},
		{byPrefix, "kafka-controller-1", "kafka-controller-1", "kafka2", false},
		{byDomain, "host1.example.org", "host7.example.org", "kafka", false},
		{`RULE:^.*$/ANONYMOUS/`, "host1", "host7", "kafka", false},
		{`RULE:^.*$/ANONYMOUS/`, "controller", "controller", "kafka", true},
		{`RULE:^.*$//`, "controller", "controller", "kafka", false},
	} {
		name := pkix.Name{CommonName: c.other, OrganizationalUnit: []string{c.unit}, Organization: []string{"example"}}
		raw, err := asn1.Marshal(name.ToRDNSequence())
		if err != nil {
			t.Fatal(err)
		}
		if got := nodeWithRules(t, c.own, c.rules).IsLikeOwn(&x509.Certificate{RawSubject: raw}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestNameOfEveryCertificateGetsAWarning(t *testing.T) {
	for rules, want := range map[string]bool{
		"DEFAULT":                       false,
		byCommonName:                    false,
		`RULE:^.*,OU=([^,]*),.*$/$1/`:   false,
		`RULE:^CN=controller,.*$/boss/`: false,
		`RULE:^CN=(.*?),?.*$/$1/`:       true,
		`RULE:.*/x/`:                    true,
		`RULE:^CN=.*,OU=.*,O=.*$/x/U`:   true,
	} {
		warnings := strings.Join(nodeWithRules(t, "controller", rules).Warnings(), "\n")
		if got := strings.Contains(warnings, "cannot tell them apart"); got != want {
			t.Errorf("%s: the warnings are %q", rules, warnings)
		}
	}
}
