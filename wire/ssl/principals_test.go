package ssl

import (
	"crypto/x509"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// TestMappingRulesGiveKafkasResults has the results of Apache Kafka 4.3.0's SslPrincipalMapper.
func TestMappingRulesGiveKafkasResults(t *testing.T) {
	const subject = "CN=kafka-1.Example.org,OU=ops,O=x"
	for text, want := range map[string]string{
		`DEFAULT`:                               subject,
		`RULE:^CN=(.*?),.*$/$1/L`:               "kafka-1.example.org",
		`RULE:^CN=(.*?),OU=ops.*$/$1x/`:         "kafka-1.Example.orgx",
		`RULE:^(CN=)(.*?),.*$/$12/`:             "CN=2",
		`RULE:CN=(.*?),OU=ops/$1/,DEFAULT`:      subject,
		`RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2$3/U`: "KAFKA-1.EXAMPLE.ORG@OPS$3",
		`RULE:^CN=([^,]+),.*$/$1/,DEFAULT`:      "kafka-1.Example.org",
		`RULE:^CN=b$/x/ , RULE:^.*$/a\/b\$/`:    "a/b$",
		`RULE:^CN=b$/x/`:                        "",
		``:                                      "",
	} {
		parsed, err := parseRules(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		got := ""
		for _, r := range parsed {
			if name, ok := r.apply(subject); ok {
				got = name
				break
			}
		}
		if got != want {
			t.Errorf("%s gives %q, want %q", text, got, want)
		}
	}
}

func TestInvalidMappingRulesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		`RULE:^CN=(.*?),.*$/$1/X`: "is not a rule",
		`rule:x/y/`:               "is not a rule",
		`DEFAULTS`:                "is not a rule",
		`RULE:^.*$/a$/`:           "without a number",
		`RULE:^(?!CN).*$/x/`:      "no look-around",
		`RULE:\QCN=a/a/`:          `end each \Q`,
	} {
		if _, err := parseRules(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestReservedNamesAreRefused(t *testing.T) {
	parsed, err := parseRules(`RULE:^CN=([^,]*),.*$/$1/`)
	if err != nil {
		t.Fatal(err)
	}
	ca := harness.NewCA(t)
	for _, name := range []string{"*", ""} {
		c, _ := ca.Pair(t, name)
		if p, err := parsed.principal(c); err == nil {
			t.Errorf("CN=%s is %s", name, p)
		}
	}
	c, _ := ca.Pair(t, "alice")
	if p, err := parsed.principal(c); p != "User:alice" || err != nil {
		t.Errorf("CN=alice is %s, %v", p, err)
	}
}

func TestEmptySubjectIsAUserWithoutAName(t *testing.T) {
	empty := &x509.Certificate{RawSubject: []byte{0x30, 0}}
	for _, text := range []string{"DEFAULT", byCommonName + ",DEFAULT"} {
		parsed, err := parseRules(text)
		if err != nil {
			t.Fatal(err)
		}
		if p, err := parsed.principal(empty); p != "User:" || err != nil {
			t.Errorf("%s: %q, %v", text, p, err)
		}
	}
}
