package quorum

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// secretValues maps the name of each planted secret to its bytes.
type secretValues map[string][]byte

// in returns the names of the secrets that a text contains, as they are or encoded.
func (s secretValues) in(text string) (found []string) {
	for name, value := range s {
		for _, form := range []string{
			string(value), hex.EncodeToString(value),
			base64.RawStdEncoding.EncodeToString(value), base64.RawURLEncoding.EncodeToString(value),
		} {
			if strings.Contains(text, form) {
				found = append(found, name)
				break
			}
		}
	}
	return found
}

// plant returns the secrets of a user, a token and two broker configs, after it has created them.
func plant(t *testing.T, admin *kadm.Client) secretValues {
	t.Helper()
	salt, salted := []byte("salt of alice"), bytes.Repeat([]byte("alice"), 13)[:sha512.Size]
	_, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
		{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Salt: salt, SaltedPassword: salted},
	})
	if err != nil {
		t.Fatal(err)
	}
	keyed := func(text string) []byte {
		mac := hmac.New(sha512.New, salted)
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	stored := sha512.Sum512(keyed("Client Key"))
	token, err := admin.CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{MaxLifetime: -1})
	if err != nil {
		t.Fatal(err)
	}
	password, plugin := "planted-store-password", "planted-plugin-token"
	altered, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "listener.name.internal.ssl.keystore.password", Value: &password},
	}, 1)
	if err != nil || altered[0].Err == nil || strings.Contains(altered[0].ErrMessage, password) {
		t.Fatal("a controller must refuse a store's password, and not repeat it:", err, altered)
	}
	altered, err = admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "my.plugin.ssl.keystore.password", Value: &password},
		{Name: "my.plugin.token", Value: &plugin},
	})
	if err != nil || altered[0].Err != nil {
		t.Fatal(err, altered)
	}
	return secretValues{
		"salt": salt, "stored key": stored[:], "server key": keyed("Server Key"), "token": token.HMAC,
		"store password": []byte(password), "plugin": []byte(plugin),
	}
}

// TestSecretsStayInTheLog plants secrets in the properties file, in the metadata and in requests.
// Then it searches all output of the program for them.
func TestSecretsStayInTheLog(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca := harness.NewCA(t)
	y := ca.Yakt(t, "controller", append([]string{
		"listener.security.protocol.map=CONTROLLER:SASL_SSL",
		"yakt.controller.principals=User:controller",
		"listener.name.other.ssl.key.password=planted-key-password",
		"delegation.token.secret.key=planted-token-key",
	}, plainUsers...)...)
	y.Args = append(y.Args, "--log-level", "debug")
	y.TLS = ca.Client(t, "controller")
	y.Start(t)
	anyone := ca.Client(t, "")
	admin := client(t, &harness.Quorum{Nodes: []*harness.Yakt{y}}, anyone,
		plain.Auth{User: "admin", Pass: "admin-secret"}.AsMechanism())
	inMetadata := plant(t, admin)
	all := secretValues{
		"user's password": []byte("admin-secret"), "controllers' password": []byte("among-us"),
		"key password": []byte("planted-key-password"), "token key": []byte("planted-token-key"),
		"wrong password": []byte("planted-guess"),
	}
	for name, value := range inMetadata {
		all[name] = value
	}
	check := func(output, text string) {
		t.Helper()
		if len(text) == 0 {
			t.Errorf("%s is empty", output)
		}
		if found := all.in(text); found != nil {
			t.Errorf("%s contains %q", output, found)
		}
	}

	for _, path := range []string{
		"/get_metadata", "/broker_mgmt/0", "/broker_mgmt/1", "/client_mgmt/0", "/client_mgmt/1", "/get_all_brokers",
		"/get_broker/101", "/get_topic/t", "/get_partitions", "/get_producer_ids", "/metrics", "/debug/pprof/cmdline",
	} {
		for _, user := range []string{"admin:admin-secret", "admin:planted-guess"} {
			text, err := askAs(anyone, user, "GET", "https://"+y.Addr+path, "")
			if err != nil {
				t.Fatal(err)
			}
			check(path, text)
		}
	}
	configs, err := admin.DescribeBrokerConfigs(t.Context(), 1)
	if err != nil || len(configs) != 1 {
		t.Fatal(err, configs)
	}
	described := ""
	for _, c := range configs[0].Configs {
		described += c.Key + "=" + c.MaybeValue() + "\n"
		for _, s := range c.Synonyms {
			if s.Value != nil {
				described += *s.Value + "\n"
			}
		}
	}
	check("DescribeConfigs", described)
	y.Stop(t)
	check("the log", y.Process().Output().String())

	out := filepath.Join(harness.TempDir(t), "out")
	for _, args := range [][]string{
		{"dump", y.Dir}, {"quorum", "recover", y.Dir}, {"export", y.Dir, "--to", out},
		{"dump", filepath.Join(out, "__cluster_metadata-0", "00000000000000000000.log")},
	} {
		text, err := harness.RunYakt(t, args...)
		if err != nil {
			t.Errorf("%v: %s", err, text)
		}
		check("yakt "+args[0], text)
	}
	text, err := harness.RunYakt(t, "dump", "--secrets", y.Dir)
	if found := inMetadata.in(text); err != nil || len(found) != len(inMetadata)-1 { // tokens are never stored
		t.Errorf("with --secrets, yakt dump shows only %q, %v", found, err)
	}
}

// TestErrorsOfAFileQuoteNoPasswords breaks single lines of a properties file.
func TestErrorsOfAFileQuoteNoPasswords(t *testing.T) {
	t.Parallel()
	const secret = "planted-password"
	for _, lines := range []string{
		`listener.name.controller.plain.sasl.jaas.config=` + plainLogin + `user_admin="` + secret + `"`,
		`listener.name.controller.plain.sasl.jaas.config=` + plainLogin + `user_admin="` + secret + `;`,
		`listener.name.controller.plain.sasl.jaas.config=` + plainLogin + secret + `;`,
		"listener.name.controller.plain.sasl.jaas.config=" + secret,
		"ssl.keystore.location=/none\nssl.keystore.password=" + secret,
		"ssl.keystore.key=" + secret + "\nssl.keystore.certificate.chain=" + secret,
		"ssl.keystore.pasword=" + secret,
	} {
		file := filepath.Join(t.TempDir(), "controller.properties")
		lines = "listener.security.protocol.map=CONTROLLER:SASL_SSL\nsasl.enabled.mechanisms=PLAIN\n" + lines
		if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := harness.RunYakt(t, "server", "--config", file, "-a", harness.FreeAddr(t), "-d", t.TempDir())
		if err == nil || strings.Contains(out, secret) {
			t.Errorf("%s\nleads to %v: %s", lines, err, out)
		}
	}
}
