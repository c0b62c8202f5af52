package client_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/integration/harness"
)

func TestCommandConfigNeverFallsBackToPlainText(t *testing.T) {
	stores := strings.Join(harness.NewCA(t).Stores(t, "admin"), "\n") + "\n"
	load := func(text string) (secure bool, err error) {
		file := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := client.Flags{CommandConfig: file}.Client()
		return err == nil && c.TLS != nil, err
	}
	for text, want := range map[string]bool{
		stores + "security.protocol=SSL\nssl.keystore.filename=x":                                        true,
		stores + "security.protocol=PLAINTEXT\nsasl.mechanism=GSSAPI":                                    false,
		stores + "security.protocol=SSL\nsasl.jaas.config=${env:NO}\nsecurity.inter.broker.protocol=SSL": true,
		"ssl.endpoint.identification.algorithm=https":                                                    false,
		"security.protocol=PLAINTEXT":                                                                    false,
		"":                                                                                               false,
	} {
		if secure, err := load(text); secure != want || err != nil {
			t.Errorf("%s: %v, %v", text, secure, err)
		}
	}
	for text, want := range map[string]string{
		stores:                                     "add security.protocol=SSL",
		stores + "security.protocl=SSL":            "security.protocl",
		"security.protocol=SASL_SSL":               "sasl.mechanism",
		"sasl.mechanism=PLAIN":                     "sasl.mechanism",
		"security.protocol=SSL\nssl.key.pasword=x": "ssl.key.pasword: no such key",
		stores + "security.protocol=SSL\nssl.truststore.location=/none": "/none",
	} {
		_, err := load(text)
		cmdtest.CheckRefused(t, err, want)
	}
}

func TestStraySecurityProtocolInAControllersFileIsIgnored(t *testing.T) {
	ca := harness.NewCA(t)
	controller := controllerFileAt("127.0.0.1:3") + cmdtest.SecureFile(t, ca)
	for _, stray := range []string{"PLAINTEXT", "SSL", "SASL_SSL", "SASL_PLAINTEXT\nsasl.mechanism=PLAIN"} {
		file := writeProperties(t, controller+"security.protocol="+stray)
		c, err := client.Flags{CommandConfig: file}.OrLocal().Client()
		if err != nil || c.TLS == nil || c.Login != nil || c.Servers[0] != "127.0.0.1:3" {
			t.Errorf("with %q: %+v, %v", stray, c, err)
		}
	}

	// One file may deliberately serve a controller and a client.
	file := writeProperties(t, controller+"security.protocol=SASL_SSL\n"+scramOfAdmin+`"secret";`)
	if c, err := (client.Flags{CommandConfig: file}).Client(); err != nil || c.Login == nil {
		t.Errorf("with a client's login: %+v, %v", c, err)
	}
}

func TestStraySecurityProtocolNeedsNoJAASSectionForClients(t *testing.T) {
	jaas := writeProperties(t, `KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required `+
		`username="admin" password="pw" user_admin="pw"; };`)
	t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+jaas)

	file := writeProperties(t, controllerFileAt("127.0.0.1:3")+"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\n"+
		"sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.controller.protocol=PLAIN\nsecurity.protocol=SASL_PLAINTEXT\n")
	if c, err := (client.Flags{CommandConfig: file}).Client(); err != nil || c.Login == nil {
		t.Errorf("want the controller's login, got %+v, %v", c, err)
	}
}
