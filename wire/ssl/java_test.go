package ssl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// propertiesOf reads a line of testdata/cases.txt.
func propertiesOf(line string) (properties map[string]string, host string) {
	properties = map[string]string{}
	for word := range strings.FieldsSeq("host=localhost client.auth=required " +
		"keystore.location=node.pem truststore.location=cas.pem " + line) {
		key, value, _ := strings.Cut(word, "=")
		if strings.HasSuffix(key, ".location") {
			value = filepath.Join("testdata", "stores", value)
		}
		properties["ssl."+key] = value
	}
	for _, store := range []string{"ssl.keystore", "ssl.truststore"} {
		if strings.HasSuffix(properties[store+".location"], ".pem") && properties[store+".type"] == "" {
			properties[store+".type"] = "PEM"
		}
	}
	host = properties["ssl.host"]
	delete(properties, "ssl.host")
	delete(properties, "ssl.extra")
	return properties, host
}

// TestStoresAndCertificatesWorkAsInKafka compares with the verdicts that testdata/make.sh has
// recorded.
func TestStoresAndCertificatesWorkAsInKafka(t *testing.T) {
	verdicts, err := os.ReadFile("testdata/java17.txt")
	if err != nil || len(verdicts) == 0 {
		t.Fatal("no verdicts: ", err)
	}
	for line := range strings.Lines(string(verdicts)) {
		line, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		if strings.Contains(line, "extra=yes") {
			want = "CN=node"
		}
		properties, host := propertiesOf(line)
		got := "refused"
		node, err := New(properties, Server)
		if err == nil {
			var principal string
			if principal, err = connect(t, node, node, host); err == nil {
				got = strings.TrimPrefix(principal, "User:")
			}
		}
		if got != want {
			t.Errorf("%s: %s (%v), want %s", line, got, err, want)
		}
	}
}

func TestFlawsOfStoresAndListsAreNamed(t *testing.T) {
	const locked, unmarked = "truststore.location=trust.pkcs12", "truststore.location=unmarked.p12"
	for _, test := range []struct {
		line, want string
		starts     bool
	}{
		{locked, "add ssl.truststore.password", false},
		{locked + " client.auth=none", "add ssl.truststore.password", true},
		{unmarked + " truststore.password=store-pw", "keytool -importcert", false},
		{"keystore.location=both.jks keystore.password=x", "correct ssl.keystore.password", false},
		{"keystore.location=both.pkcs12", "add ssl.keystore.password", false},
		{"keystore.location=key-password.pkcs12 keystore.password=store-pw", "check ssl.key.password", false},
		{"keystore.type=JKS keystore.password=x", "set ssl.keystore.type=PEM", false},
		{"", "a certificate cannot be read, and is not trusted", true},
		{"enabled.protocols=TLSv1.2,TLSv1", "left out: TLSv1", true},
		{"cipher.suites=TLS_AES_256_GCM_SHA384", "cannot be turned off", true},
		{"endpoint.identification.algorithm=none", "counts as https", true},
		{"principal.mapping.rules=RULE:CN=admin/admin/", "own certificate has no principal", true},
	} {
		properties, _ := propertiesOf(test.line)
		node, err := New(properties, Server)
		var said string
		if err != nil {
			said = err.Error()
		} else {
			said = strings.Join(node.Warnings(), "\n")
		}
		if !strings.Contains(said, test.want) || (err == nil) != test.starts {
			t.Errorf("%s: %q, want %q; started: %t", test.line, said, test.want, err == nil)
		}
	}
}

func TestPasswordsFitInBothEncodings(t *testing.T) {
	for _, password := range []string{"pässword", "pÃ¤ssword", "pässword \t"} {
		properties, _ := propertiesOf("keystore.location=umlaut.jks")
		properties["ssl.keystore.password"] = password
		if _, err := New(properties, Server); err != nil {
			t.Errorf("%q: %v", password, err)
		}
	}
}
